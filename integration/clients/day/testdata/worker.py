"""worker.py BOOTSTRAP JOURNAL: a member of the share group workers; see queue_linux_test.go.

JOURNAL gets a line of JSON for each delivery.
"""
import json
import sys
import time

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer


def outcome(number, count):
    if number % 20 == 0:
        return AcknowledgeType.REJECT
    if number % 20 == 1 or number % 5 == 2 and count == 1:
        return AcknowledgeType.RELEASE
    return AcknowledgeType.ACCEPT


journal = open(sys.argv[2], "a", buffering=1)
consumer = ShareConsumer({"bootstrap.servers": sys.argv[1], "group.id": "workers", "share.acknowledgement.mode": "explicit"})
consumer.subscribe(["tasks"])
began = 0
while True:
    previous, began = began, time.time_ns()
    tasks, confirmed = [], {}
    try:
        tasks = [m for m in consumer.poll(1) if not m.error()]
        for m in tasks:
            consumer.acknowledge(m, outcome(int(m.value()), m.delivery_count()))
        if tasks:
            confirmed = {tp.partition: time.time_ns() for tp, error in consumer.commit_sync().items() if error is None}
    except KafkaException as e:
        print(e, file=sys.stderr)
    for m in tasks:
        journal.write(json.dumps({"Number": int(m.value()), "Partition": m.partition(), "Offset": m.offset(), "Count": m.delivery_count(),
                                  "AfterNs": previous, "ConfirmedNs": confirmed.get(m.partition(), 0)}) + "\n")
