#!/bin/sh
# stop-server.sh NAME broker|zookeeper: kafka-server-stop.sh or zookeeper-server-stop.sh with -name NAME.
script=$2
[ "$script" = broker ] && script=kafka
exec "$(dirname "$(readlink -f "$0" 2>/dev/null || echo "$0")")/barnabas.sh" "$script-server-stop" -name "$1"
