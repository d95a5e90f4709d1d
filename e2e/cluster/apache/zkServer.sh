#!/bin/bash
# Runs Apache's server, or asks for its mode.
set -euf
case ${1:-} in
    start-foreground)
        # shellcheck disable=SC2086 # several words
        exec /opt/java/bin/java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -Xmx256m ${SERVER_JVMFLAGS:-} ${JVMFLAGS:-} \
            -Dorg.slf4j.simpleLogger.showDateTime=true -Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS \
            -cp '/opt/apache/lib/*' org.apache.zookeeper.server.quorum.QuorumPeerMain "${2:-$ZOO_CONF_DIR/zoo.cfg}" ;;
    status) nc -w 3 127.0.0.1 "${ZOO_PORT_NUMBER:-2181}" <<< srvr | grep Mode: ;;
    *) echo "usage: zkServer.sh start-foreground [ZOO_CFG] | status" >&2; exit 2 ;;
esac
