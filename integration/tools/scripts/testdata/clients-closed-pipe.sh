# The reader of the output has gone. The console consumer leaves its group.
# differs: At a closed pipe, it leaves its group without a last commit
setup barnabas topic create lines --partitions 1
seq 3 | setup barnabas produce lines
setup barnabas group reset readers --topic lines --to-offset 1 --yes
unread kafka-console-consumer --bootstrap-server "$BOOTSTRAP" --topic lines --group readers
barnabas kafka-consumer-groups --bootstrap-server "$BOOTSTRAP" --describe --group readers --state | grep -o Empty
echo 4 | unread kafka-console-producer --bootstrap-server "$BOOTSTRAP" --topic lines --request-timeout-ms 60000
echo 5 >payloads
unread kafka-producer-perf-test --topic lines --num-records 1 --throughput -1 --payload-file payloads --producer-props "bootstrap.servers=$BOOTSTRAP"
unread kafka-consumer-perf-test --bootstrap-server "$BOOTSTRAP" --topic lines --group perf --messages 5 --timeout 600000
