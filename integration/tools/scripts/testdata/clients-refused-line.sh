# A compacted topic refuses the one line without a key. Without idempotence, its batch of 16 KiB may fail with it.
# differs: With idempotence, a record that a broker refuses for its content or size fails alone
# state: no records
seq -f '%099g' 5000 | sed '2000!s/.*/&\t&/' >lines
store() {
	local topic=$1 lost
	shift
	setup barnabas topic create "$topic" --partitions 1 --config cleanup.policy=compact
	kafka-console-producer --bootstrap-server "$BOOTSTRAP" --topic "$topic" --request-timeout-ms 60000 \
		--property parse.key=true --property ignore.error=true "$@" <lines 2>errors
	grep -om1 InvalidRecordException errors
	lost=$((4999 - $(barnabas kafka-get-offsets --bootstrap-server "$BOOTSTRAP" --topic "$topic" | cut -d: -f3)))
	((lost < 80)) && echo "$topic lacks at most one batch"
	[ "$topic" = plain ] || ((lost > 0)) || echo "$topic lacks no valid line"
}
store idempotent
store plain --request-required-acks 1
