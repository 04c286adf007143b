"""Runs the commands of clients_test.go and admins_test.go, one for each line of the input."""
import sys

from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, OffsetSpec

PATIENCE = 180


class Client:
    def __init__(self, bootstrap: str, name: str) -> None:
        self.name = name
        self.consumer_config = {"bootstrap.servers": bootstrap, "group.id": name, "enable.auto.commit": False}
        self.producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": name, "transaction.timeout.ms": 600000})
        self.consumer = Consumer(self.consumer_config)
        self.admin = AdminClient({"bootstrap.servers": bootstrap})

    def run(self, command: str, arg: str) -> None:
        if command == "init":
            self.producer.init_transactions(PATIENCE)
            self.producer.list_topics(self.name, PATIENCE)  # or the first record waits for a periodic refresh
        elif command == "begin":
            self.producer.begin_transaction()
        elif command == "send":
            self.send(arg)
        elif command == "commit":
            self.producer.commit_transaction(PATIENCE)
        elif command == "abort":
            self.producer.abort_transaction(PATIENCE)
        elif command == "offset":
            self.producer.send_offsets_to_transaction(self.offsets(arg), self.consumer.consumer_group_metadata(), PATIENCE)
        elif command == "join":
            self.join(arg or "classic")
        elif command == "leave":
            self.consumer.close()
        elif command == "store":
            self.consumer.commit(offsets=self.offsets(arg), asynchronous=False)
        elif command == "connect":
            ends = {TopicPartition(topic, 0): OffsetSpec.latest() for topic in (self.name, "__consumer_offsets")}
            for future in self.admin.list_offsets(ends).values():
                future.result(PATIENCE)
        elif command == "alter":
            self.alter(arg)
        elif command == "delete":
            self.admin.delete_consumer_groups([self.name])[self.name].result(PATIENCE)
        else:
            raise ValueError(command)

    def join(self, protocol: str) -> None:
        self.consumer.close()
        self.consumer = Consumer({**self.consumer_config, "group.protocol": protocol})
        self.consumer.subscribe([self.name])
        while not self.consumer.assignment():
            self.consumer.poll(0.05)

    def send(self, value: str) -> None:
        results: list[KafkaError | None] = []
        self.producer.produce(self.name, value, on_delivery=lambda error, _: results.append(error))
        self.producer.flush(PATIENCE)
        if results != [None]:
            raise KafkaException(results)

    def alter(self, offset: str) -> None:
        futures = self.admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(self.name, self.offsets(offset))])
        if error := futures[self.name].result(PATIENCE).topic_partitions[0].error:
            raise KafkaException(error)

    def offsets(self, offset: str) -> list[TopicPartition]:
        return [TopicPartition(self.name, 0, int(offset))]


def main(bootstrap: str) -> None:
    for line in sys.stdin:
        command, _, arg = line.rstrip("\n").partition(" ")
        try:
            if command == "open":
                client = Client(bootstrap, arg)
            else:
                client.run(command, arg)
            print("result ok", flush=True)
        except Exception as error:  # a fatal error can surface as a SystemError
            print("result", error, flush=True)


main(sys.argv[1])
