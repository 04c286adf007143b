# One partition is offline. The listings have the others.
# brokers: 2
# config: offsets.topic.replication.factor=2
setup barnabas kafka-topics --bootstrap-server "$BOOTSTRAP" --create --topic orders --replica-assignment 1,2,1
seq 3 | eventually barnabas produce orders:0
cluster stop 2
offline() { barnabas kafka-topics --bootstrap-server "$BROKER1" --describe --unavailable-partitions | grep -q orders; }
eventually offline
printf 'default.api.timeout.ms=15000\nrequest.timeout.ms=15000\n' >short.properties
run kafka-get-offsets --bootstrap-server "$BROKER1" --command-config short.properties --topic orders 2>errors
grep -o 'Skip getting offsets for topic-partition orders-[0-9]' errors
