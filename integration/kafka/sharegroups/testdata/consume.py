"""consume.py PREFIX BROKER: reads the queue PREFIX-MODE in each acknowledgement mode."""
import sys

from confluent_kafka import AcknowledgeType, ShareConsumer

prefix, broker = sys.argv[1:]
types = {1: AcknowledgeType.REJECT, 2: AcknowledgeType.RELEASE}
for mode, deliveries in ("implicit", 5), ("explicit", 9):
    name, polls = f"{prefix}-{mode}", []
    config = {"bootstrap.servers": broker, "group.id": name, "share.acknowledgement.mode": mode, "fetch.wait.max.ms": 50}
    with ShareConsumer(config) as consumer:
        consumer.subscribe([name])
        while deliveries > 0:
            messages = consumer.poll(0.1)
            for m in messages:
                assert m.error() is None, m.error()
                assert m.value() == b"value%d" % m.offset(), m.value()
                if mode == "explicit":
                    consumer.acknowledge(m, types.get(m.offset(), AcknowledgeType.ACCEPT))
            if messages:
                deliveries -= len(messages)
                polls.append("[" + ", ".join(f"{m.offset()}#{m.delivery_count()}" for m in messages) + "]")
                errors = list(consumer.commit_sync().values())
                assert errors == [None], errors
    print(mode, *polls)
