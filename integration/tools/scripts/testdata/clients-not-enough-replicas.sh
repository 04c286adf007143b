# Below min.insync.replicas, the console producer gives up after its retries.
# differs: A tool that drops input, or does not make a change that it was asked for, exits with 1.
# brokers: 2
setup barnabas kafka-topics --bootstrap-server "$BOOTSTRAP" --create --topic lines --replica-assignment 1:2 --config min.insync.replicas=2
echo stored | eventually barnabas produce lines
cluster stop 2
shrunk() { barnabas kafka-topics --bootstrap-server "$BROKER1" --describe --under-min-isr-partitions | grep -q lines; }
eventually shrunk
echo lost | run kafka-console-producer --bootstrap-server "$BROKER1" --topic lines --request-timeout-ms 60000 2>errors
grep -o 'org.apache.kafka.common.errors.NotEnoughReplicasException' errors

begin native barnabas produce lines <<<lost
await native err NOT_ENOUGH_REPLICAS
signal INT native
finish native grep -o NOT_ENOUGH_REPLICAS
