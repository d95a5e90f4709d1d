# An ensemble with the user, mounts, variables and probes of Bitnami's chart.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: zk}
spec:
  replicas: 3
  serviceName: zk
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: zk}}
  template:
    metadata: {labels: {app: zk}}
    spec:
      securityContext: {fsGroup: 1001}
      containers:
        - name: zookeeper
          image: IMAGE
          securityContext:
            runAsUser: 1001
            runAsGroup: 1001
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          command:
            - /bin/bash
            - -ec
            - |
              host=$(hostname -s)
              export ZOO_SERVER_ID=$(cat /bitnami/zookeeper/data/myid || echo $((${host##*-} + 1)))
              exec /entrypoint.sh /run.sh
          env:
            - {name: ZOO_SERVERS, value: "zk-0.DOMAIN:2888:3888::1 zk-1.DOMAIN:2888:3888::2 zk-2.DOMAIN:2888:3888::3 "}
            - {name: ZOO_DATA_LOG_DIR, value: ""}
            - {name: ZOO_PORT_NUMBER, value: "2181"}
            - {name: ZOO_4LW_COMMANDS_WHITELIST, value: "srvr, mntr, ruok"}
            - {name: ZOO_LISTEN_ALLIPS_ENABLED, value: "no"}
            - {name: ZOO_AUTOPURGE_INTERVAL, value: "1"}
            - {name: ZOO_ENABLE_AUTH, value: "no"}
            - {name: ZOO_ENABLE_QUORUM_AUTH, value: "no"}
            - {name: ALLOW_ANONYMOUS_LOGIN, value: "yes"}
            - {name: ZOO_HEAP_SIZE, value: "1024"}
            - {name: ZOO_LOG_LEVEL, value: INFO}
            - {name: JVMFLAGS, value: -Dsun.net.inetaddr.ttl=1}
          readinessProbe:
            exec: {command: [/bin/bash, -ec, ZOO_HC_TIMEOUT=3 /opt/bitnami/scripts/zookeeper/healthcheck.sh]}
            periodSeconds: 3
            timeoutSeconds: 5
          livenessProbe:
            exec: {command: [/bin/bash, -c, echo ruok | timeout 4 nc -w 4 -q 1 localhost 2181 | grep imok]}
            initialDelaySeconds: 30
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /bitnami/zookeeper}
            - {name: empty, mountPath: /opt/bitnami/zookeeper/conf, subPath: conf}
            - {name: empty, mountPath: /tmp, subPath: tmp}
      volumes:
        - {name: empty, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
