# The volumes of Apache's servers. Give each the size of a member's volumes together, and your storage class.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-apache-zk-0}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-apache-zk-1}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data-apache-zk-2}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
