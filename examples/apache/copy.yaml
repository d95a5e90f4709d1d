# Copies the files of a stopped member. The guide puts the names of two PVCs in place of the capitals below.
apiVersion: v1
kind: Pod
metadata:
  name: apache-zk-copy
spec:
  restartPolicy: Never
  securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: copy
      image: zookeeper:3.9.5
      command: [sh, -c, cp -R /from/version-2 /to && sync]
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts:
        - {name: from, mountPath: /from, readOnly: true}
        - {name: to, mountPath: /to}
  volumes:
    - {name: from, persistentVolumeClaim: {claimName: FROM, readOnly: true}}
    - {name: to, persistentVolumeClaim: {claimName: TO}}
