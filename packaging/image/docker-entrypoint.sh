#!/bin/bash
# Runs the container's command. Debezium's and Ubuntu's images also take words that are not programs.
set -e

fail() {
	echo "$1" >&2
	exit 1
}

# The broker of Debezium's commands: KAFKA_BROKER, that of docker run --link, or this container's.
linked=$(env | sed -n 's,^[^=]*_PORT_9092_TCP=tcp://,,p' | head -n 1)
broker=(--bootstrap-server "${KAFKA_BROKER:-${linked:-${HOSTNAME:-localhost}:9092}}")

case "${1:-}" in
start | "")
	exec /etc/confluent/docker/run
	;;
*.properties | --override*)
	if [ "$1" = /etc/kafka/server.properties ] && [ ! -e "$1" ]; then shift; fi # Ubuntu's own file
	exec /opt/kafka/bin/barnabas container start "$@"
	;;
list-topics)
	exec kafka-topics "${broker[@]}" --list
	;;
create-topic)
	shift
	declare -A given
	while getopts p:r:c: option; do
		[ "$option" != "?" ] || fail "usage: create-topic [-p PARTITIONS] [-r REPLICAS] [-c CLEANUP.POLICY] TOPIC"
		given[$option]=$OPTARG
	done
	exec kafka-topics "${broker[@]}" --create --topic "${!OPTIND:?a topic is needed}" --partitions "${given[p]:-1}" \
		--replication-factor "${given[r]:-1}" --config "cleanup.policy=${given[c]:-delete}"
	;;
watch-topic)
	shift
	options=()
	while getopts akm: option; do
		case $option in
		a) options+=(--from-beginning) ;;
		k) options+=(--property print.key=true) ;;
		m) options+=(--consumer-property "fetch.min.bytes=$OPTARG") ;;
		*) fail "usage: watch-topic [-a] [-k] [-m MIN_BYTES] TOPIC" ;;
		esac
	done
	shift $((OPTIND - 1))
	exec kafka-console-consumer "${broker[@]}" "${options[@]}" --topic "${1:?a topic is needed}" "${@:2}"
	;;
esac
exec "$@"
