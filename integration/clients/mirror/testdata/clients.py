"""clients.py LIBRARY COMMAND BOOTSTRAP ARGUMENT...: the commands produce and consume of Clients.java."""
import sys


def librdkafka_produce(bootstrap, topic, value):
    from confluent_kafka import Producer
    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "message.timeout.ms": 0})
    producer.produce(topic, value, on_delivery=lambda error, _: print(error or "ok"))
    producer.flush()


def librdkafka_consume(bootstrap, group, last, protocol="classic"):
    from confluent_kafka import Consumer
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False,
                         "isolation.level": "read_committed", "fetch.wait.max.ms": 200, "check.crcs": True, "group.protocol": protocol})
    consumer.subscribe(["orders"])
    values = []
    while values[-1:] != [last]:
        if (message := consumer.poll(1)) is not None:
            values.append(str(message.error() or message.value().decode()))
    consumer.commit(message, asynchronous=False)
    consumer.close()
    print(*values)


def kafka_python_consume(bootstrap, group, last, _protocol=None):
    from kafka import KafkaConsumer
    consumer = KafkaConsumer("orders", bootstrap_servers=bootstrap.split(","), group_id=group, auto_offset_reset="earliest",
                             enable_auto_commit=False, isolation_level="read_committed", fetch_max_wait_ms=200, session_timeout_ms=60000,
                             request_timeout_ms=120000)
    values = []
    while values[-1:] != [last]:
        values.append(next(consumer).value.decode())
    consumer.commit()
    consumer.close()
    print(*values)


globals()[f"{sys.argv[1]}_{sys.argv[2]}"](*sys.argv[3:])
