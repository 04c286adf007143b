"""For each line "ADDRESS TOPIC FACTOR", creates the topic with librdkafka, writes a record and prints what a group reads."""
import sys

from confluent_kafka import Consumer, Producer
from confluent_kafka.admin import AdminClient, NewTopic


def round_trip(address, topic, factor):
    config = {"bootstrap.servers": address}
    admin = AdminClient(config)
    admin.create_topics([NewTopic(topic, 1, int(factor))])[topic].result()
    producer = Producer(config)
    producer.produce(topic, b"world")
    assert producer.flush(60) == 0
    consumer = Consumer({**config, "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    record = consumer.poll(120)
    consumer.close()
    return record.error() or record.value().decode()


print("ready", flush=True)
for line in sys.stdin:
    print(round_trip(*line.split()), flush=True)
