# The admin tools do not wait for a topic, so scripts poll.
# differs: A tool that drops input, or does not make a change that it was asked for, exits with 1.
begin describe kafka-topics --bootstrap-server "$BOOTSTRAP" --describe --topic orders
begin configs kafka-configs --bootstrap-server "$BOOTSTRAP" --alter --topic orders --add-config retention.ms=1000000
begin groups kafka-consumer-groups --bootstrap-server "$BOOTSTRAP" --timeout 120000 --reset-offsets --group billing --topic orders --to-earliest --execute
finish describe
finish configs
finish groups grep -o 'UnknownTopicOrPartitionException' -m1
begin poll bash -c 'until kafka-topics --bootstrap-server "$BOOTSTRAP" --list | grep -qx orders; do echo waiting >&2; sleep 0.1; done; echo found'
await poll err waiting
setup barnabas topic create orders --partitions 1
finish poll
