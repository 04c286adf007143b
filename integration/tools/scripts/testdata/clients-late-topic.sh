# The console tools start before their topic is created. A producer gives up after max.block.ms.
# differs: A tool that drops input, or does not make a change that it was asked for, exits with 1.
printf 'a\nb\nc\n' >input
begin producer kafka-console-producer --bootstrap-server "$BOOTSTRAP" --topic late --max-block-ms 600000 <input
begin consumer kafka-console-consumer --bootstrap-server "$BOOTSTRAP" --topic late --from-beginning --max-messages 3
await producer err UNKNOWN_TOPIC_OR_PARTITION
await consumer err UNKNOWN_TOPIC_OR_PARTITION
setup barnabas topic create late --partitions 1
finish producer
finish consumer
echo lost | run kafka-console-producer --bootstrap-server "$BOOTSTRAP" --topic never --max-block-ms 1000 2>errors
grep -o 'TimeoutException: .*' errors
echo lost | run kafka-console-producer --bootstrap-server "$BOOTSTRAP" --topic never --max-block-ms 1000 --sync
