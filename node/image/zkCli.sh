#!/bin/bash
# Apache's command line, for one command or those on standard input.
set -e
# shellcheck source=environment
. /usr/share/zookeeper/environment
read_java_options
SERVER_JVMFLAGS=$CLIENT_JVMFLAGS exec /zookeeper-node image cli -- "$@"
