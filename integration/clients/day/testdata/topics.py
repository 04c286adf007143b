"""topics.py BOOTSTRAP NAME: creates a topic, writes to it, deletes it, and creates it again."""
import sys
import time

from confluent_kafka import KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic

servers, name = {"bootstrap.servers": sys.argv[1]}, sys.argv[2]
admin = AdminClient(servers)


def create():
    while True:
        try:
            return admin.create_topics([NewTopic(name, 2)])[name].result()
        except KafkaException as e:
            if e.args[0].code() != KafkaError.TOPIC_ALREADY_EXISTS:  # a deletion ends in the background
                raise
        time.sleep(0.2)


def write():
    """Writes 100 records. The producer ends, or it would create the topic again."""
    results = []
    producer = Producer(servers)
    for _ in range(100):
        producer.produce(name, "row", partition=0, on_delivery=lambda e, m: results.append((e, m.offset())))
    producer.flush()
    assert len(results) == 100 and not any(error for error, _ in results), results


create()
write()
admin.delete_topics([name])[name].result()
create()
write()
