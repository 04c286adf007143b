#!/bin/sh
# start-server.sh NAME broker|zookeeper USAGE [ARGUMENT...]: kafka-server-start.sh or zookeeper-server-start.sh with -name NAME.
name=$1 script=$2
shift 3
[ "$script" = broker ] && script=kafka
exec "$(dirname "$(readlink -f "$0" 2>/dev/null || echo "$0")")/barnabas.sh" "$script-server-start" -name "$name" "$@"
