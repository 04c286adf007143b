# The reader of a console consumer takes five lines and leaves. The records in the pipe are not committed.
# state: no records
setup barnabas topic create lines --partitions 1
seq -f '%099g' 5000 | setup barnabas produce lines
setup barnabas group reset peek --topic lines --to-earliest --yes
kafka-console-consumer --bootstrap-server "$BOOTSTRAP" --topic lines --group peek --consumer-property auto.commit.interval.ms=600000 |
	head -5 | wc -l
barnabas group describe peek --no-findings -o json | grep -E '"(state|current_offset)"'
barnabas consume lines --group peek | head -5 | wc -l
barnabas group describe peek --no-findings -o json | grep -E '"(state|current_offset)"'
