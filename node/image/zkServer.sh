#!/bin/bash
# The commands of Apache's script that containers use. Bitnami's run.sh and healthcheck.sh are links to it.
set -e
# shellcheck source=environment
. /usr/share/zookeeper/environment

case ${0##*/} in
    run.sh) set -- start-foreground "$@" ;;
    healthcheck.sh) set -- alive ;;
esac
if [[ $1 = --config && -n $2 ]]; then
    ZOOCFGDIR=$2
    shift 2
fi
read_java_options
zoo_cfg=${2:-${ZOOCFG:-zoo.cfg}}
[[ $zoo_cfg = */* ]] || zoo_cfg=$ZOOCFGDIR/$zoo_cfg

case $1 in
    start-foreground) exec /zookeeper-node serve "$zoo_cfg" ;;
    status | alive) exec /zookeeper-node image "$1" "$zoo_cfg" ;;
    version) exec /zookeeper-node --version ;;
    *)
        echo "usage: zkServer.sh [--config FOLDER] start-foreground|status|alive|version [ZOO_CFG]" >&2
        echo "The server runs only in the foreground. To stop or restart it, do that to its container." >&2
        exit 2 ;;
esac
