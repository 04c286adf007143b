# Over a distant link, the console producer stores each line once and in order, whatever its options.
# distant: on
# state: no records
seq -f '%099g' 10000 >lines
store() {
	local topic=$1
	shift
	setup barnabas topic create "$topic" --partitions 1
	run kafka-console-producer --bootstrap-server "$DISTANT" --topic "$topic" --request-timeout-ms 60000 "$@" <lines
	barnabas kafka-console-consumer --bootstrap-server "$BOOTSTRAP" --topic "$topic" --from-beginning --max-messages 10000 --timeout-ms 60000 |
		cmp - lines && echo "$topic has the lines"
	barnabas kafka-get-offsets --bootstrap-server "$BOOTSTRAP" --topic "$topic"
}
store all
store leader --request-required-acks 1 --batch-size 16384
store none --request-required-acks 0
