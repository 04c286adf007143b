# differs: Help texts, network errors and line ends can differ.
# differs: `kafka-consumer-groups --describe --members` prints no heading for a group without members.
# differs: `kafka-topics --alter` and `kafka-consumer-groups --reset-offsets` change nothing.
setup barnabas topic create small --partitions 2
setup barnabas topic create large --partitions 4
options=(--bootstrap-server "$BOOTSTRAP" --timeout 120000 --group billing)
run kafka-consumer-groups "${options[@]}" --reset-offsets --topic small --to-earliest --execute | wc -l
run kafka-consumer-groups "${options[@]}" --describe --members | table
kafka-topics --bootstrap-server "$BOOTSTRAP" --alter --topic 'small|large' --partitions 3 2>&1 | grep -o InvalidPartitionsException | sort -u
