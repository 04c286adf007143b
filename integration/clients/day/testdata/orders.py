"""orders.py BOOTSTRAP PAUSE ACKS READS: writes numbers to orders and reads payments, with default configs.

The files ACKS and READS get a line "VALUE PARTITION OFFSET" for each record.
"""
import itertools
import sys
import time

from confluent_kafka import Consumer, Producer

servers = {"bootstrap.servers": sys.argv[1]}
acks, reads = (open(path, "a", buffering=1) for path in sys.argv[3:])


def note(journal, error, message):
    if error:
        print(error, file=sys.stderr)
    else:
        journal.write(f"{message.value().decode()} {message.partition()} {message.offset()}\n")


producer = Producer(servers)
consumer = Consumer({**servers, "group.id": "librdkafka"})
consumer.subscribe(["payments"])
for number in itertools.count(1):
    producer.produce("orders", str(number), on_delivery=lambda error, message: note(acks, error, message))
    time.sleep(float(sys.argv[2]))
    producer.poll(0)
    while (payment := consumer.poll(0)) is not None:
        note(reads, payment.error(), payment)
