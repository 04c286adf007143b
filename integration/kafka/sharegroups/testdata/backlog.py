"""backlog.py BROKER TOPIC PARTITIONS RECORDS PREFIX MODE...: prints each mode's records by partition, as JSON."""
import json
import sys

from confluent_kafka import AcknowledgeType, ShareConsumer

broker, topic, partitions, wanted, prefix, *modes = sys.argv[1:]


def consume(mode: str) -> list[int]:
    acknowledgement, commit, _ = mode.split("-")
    counts = [0] * int(partitions)
    config = {"bootstrap.servers": broker, "group.id": f"{prefix}-{mode}", "share.acknowledgement.mode": acknowledgement}
    with ShareConsumer(config) as consumer:
        consumer.subscribe([topic])
        while sum(counts) < int(wanted):
            messages = consumer.poll(0.1)
            for m in messages:
                assert m.error() is None, m.error()
                counts[m.partition()] += 1
                if acknowledgement == "explicit":
                    consumer.acknowledge(m, AcknowledgeType.ACCEPT)
            if messages and commit == "sync":
                consumer.commit_sync()
            elif messages and commit == "async":
                consumer.commit_async()
    return counts


print(json.dumps({mode: consume(mode) for mode in modes}))
