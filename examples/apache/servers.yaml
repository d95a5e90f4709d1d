# Three of Apache's servers, on the volumes of volumes.yaml. Apply it only after the copy. It needs Kubernetes 1.28.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: apache-zk
spec:
  replicas: 3
  serviceName: apache-zk-headless
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: apache-zk}
  template:
    metadata:
      labels: {app: apache-zk}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: zookeeper
          image: zookeeper:3.9.5
          env:
            - name: ZOO_MY_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: ZOO_SERVERS # Curator takes these names from the servers, also in other namespaces.
              value: >-
                server.0=apache-zk-0.apache-zk-headless.$(NAMESPACE).svc:2888:3888;2181
                server.1=apache-zk-1.apache-zk-headless.$(NAMESPACE).svc:2888:3888;2181
                server.2=apache-zk-2.apache-zk-headless.$(NAMESPACE).svc:2888:3888;2181
            - {name: ZOO_DATA_LOG_DIR, value: /data} # The copy has snapshots and logs in one folder.
            - {name: ZOO_INIT_LIMIT, value: "10"}
            - {name: ZOO_SYNC_LIMIT, value: "5"}
            - {name: ZOO_AUTOPURGE_PURGEINTERVAL, value: "1"}
            - {name: ZOO_4LW_COMMANDS_WHITELIST, value: "srvr,mntr"}
            # Add the keys of your spec.config, such as maxSessionTimeout or extendedTypesEnabled.
            - {name: ZOO_CFG_EXTRA, value: quorumListenOnAllIPs=true}
            # Apache takes this one only as a flag. It cannot load a znode that is larger.
            - {name: JVMFLAGS, value: -Djute.maxbuffer=1048575}
          ports: [{name: client, containerPort: 2181}]
          readinessProbe:
            exec: {command: [sh, -c, echo srvr | nc -w 2 localhost 2181 | grep Mode]}
            periodSeconds: 3
            timeoutSeconds: 5
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
