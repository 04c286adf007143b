"""clients.py BOOTSTRAP TOPIC:PARTITION...: a librdkafka producer and consumer for each partition.

Prints "write TOPIC PARTITION OFFSET VALUE" for each acknowledgement, and "read TOPIC PARTITION 0 -"
each time that it has read the first record. See stockClients for why the timeouts are short.
"""
import itertools
import os
import sys
import threading
import time

from confluent_kafka import Consumer, Producer, TopicPartition

PAUSE = 1
COMMON = {
    "bootstrap.servers": sys.argv[1], "log_level": 0, "socket.timeout.ms": 3000,
    "socket.connection.setup.timeout.ms": 1000, "reconnect.backoff.max.ms": 1000,
    "topic.metadata.refresh.interval.ms": 2000, "metadata.max.age.ms": 900000,
    "retry.backoff.ms": 500, "topic.metadata.refresh.fast.interval.ms": 500,
}


def report(*fields):
    os.write(1, (" ".join(map(str, fields)) + "\n").encode())  # one write, so that lines do not mix


def write(topic, partition):
    def delivered(error, message):
        if error:
            print(topic, partition, error, file=sys.stderr)
        else:
            offset = message.offset()
            report("write", topic, partition, -1 if offset is None else offset, message.value().decode())

    producer = Producer({**COMMON, "enable.idempotence": True, "request.timeout.ms": 2000, "message.timeout.ms": 0})
    for number in itertools.count():
        producer.produce(topic, f"rd{partition:02}{number:08}", partition=partition, on_delivery=delivered)
        producer.flush()
        time.sleep(PAUSE)


def read(topic, partition):
    consumer = Consumer({**COMMON, "group.id": "unused", "enable.auto.commit": False, "fetch.wait.max.ms": 1000})
    first = TopicPartition(topic, partition, 0)
    consumer.assign([first])
    while True:
        message = consumer.poll()
        if not message.error() and message.offset() == 0:
            report("read", topic, partition, 0, "-")
            time.sleep(PAUSE)
            consumer.seek(first)


for name in sys.argv[2:]:
    topic, partition = name.split(":")
    for work in write, read:
        threading.Thread(target=work, args=(topic, int(partition))).start()
