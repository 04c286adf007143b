"""Takes 2.5 s between two polls, and then commits. Arguments: the broker, and max.poll.interval.ms."""
import os
import sys
import time

from confluent_kafka import Consumer, KafkaException, TopicPartition

consumer = Consumer({"bootstrap.servers": sys.argv[1], "client.id": "slow", "group.id": "reports", "enable.auto.commit": False,
                     "max.poll.interval.ms": sys.argv[2], "session.timeout.ms": sys.argv[2], "heartbeat.interval.ms": 200})
consumer.subscribe(["empty"])
while not consumer.assignment():
    consumer.poll(0.1)
time.sleep(2.5)
try:
    consumer.commit(offsets=[TopicPartition("empty", 0, 0)], asynchronous=False)
except KafkaException as error:
    print(error, flush=True)
    os._exit(1)  # the consumer's destructor would hang
consumer.close()
