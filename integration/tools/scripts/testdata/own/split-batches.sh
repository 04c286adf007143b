# Batches that a topic refuses for their size are split, also in a transaction. Only a record that is too
# large by itself is a finding.
# state: no records
setup barnabas topic create small --partitions 2 --config max.message.bytes=5000
findings() { barnabas doctor | grep -c '] client_records_too_large'; }
seq -f '%099g' 2000 | run kafka-console-producer --bootstrap-server "$BOOTSTRAP" --topic small --request-timeout-ms 60000
kafka-producer-perf-test --topic small --num-records 3000 --record-size 100 --throughput -1 --transaction-duration-ms 20 \
	--producer-props "bootstrap.servers=$BOOTSTRAP" | tail -1 | cut -d, -f1
kafka-console-consumer --bootstrap-server "$BOOTSTRAP" --topic small --from-beginning --isolation-level read_committed \
	--max-messages 5000 --timeout-ms 60000 | wc -l
findings
printf 'a\n%06000d\nb\n' 0 | kafka-console-producer --bootstrap-server "$BOOTSTRAP" --topic small --request-timeout-ms 60000 2>&1 |
	grep -c RecordTooLargeException
findings
true
