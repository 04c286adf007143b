"""serializers.py SEED SCHEMAS: compares the console's decoding with confluent-kafka's deserializers.

Prints the URL of a registry, then one line for each record that a serializer wrote. Reads back how
each is shown, and fails if that is not what the deserializer gives.
"""
import base64
import json
import random
import sys

from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

import random_avro
import random_protobuf
import registry
from random_values import double, integer, text

RECORDS = 10  # of each schema


def random_json(rng, depth=0):
    """Returns a JSON Schema and a function that makes its values."""
    kind = rng.choice(["integer", "number", "string", "boolean", "null"] + ["object", "array", "oneOf"] * (depth < 3))
    if depth == 0 or kind == "object":
        fields = {f"{text(rng)}{i}": random_json(rng, depth + 1) for i in range(rng.randrange(6))}
        schema = {"type": "object", "title": "T", "properties": {k: s for k, (s, _) in fields.items()}}
        return schema, lambda: {k: make() for k, (_, make) in fields.items() if rng.random() < 0.9}
    if kind == "array":
        items, make = random_json(rng, depth + 1)
        return {"type": kind, "items": items}, lambda: [make() for _ in range(rng.randrange(4))]
    if kind == "oneOf":
        choices = [random_json(rng, depth + 1) for _ in range(2)]
        return {"anyOf": [s for s, _ in choices]}, lambda: rng.choice(choices)[1]()
    return {"type": kind}, {
        "integer": lambda: integer(rng, 64), "number": lambda: double(rng, finite=True), "string": lambda: text(rng),
        "boolean": lambda: rng.random() < 0.5, "null": lambda: None}[kind]


def json_case(rng, writer, reader, conf, _name):
    schema, make = random_json(rng)

    def check(_written, got, shown):
        assert not shown["Warning"]
        assert json.dumps(json.loads(shown["JSON"])) == json.dumps(got)

    return JSONSerializer(json.dumps(schema), writer, conf=conf), JSONDeserializer(None, schema_registry_client=reader, conf=NAMING), make, check


NAMING = {"subject.name.strategy.type": "TOPIC"}


def main(seed, count):
    url = registry.start()
    print(json.dumps({"URL": url + "/as-text"}), flush=True)
    reader = SchemaRegistryClient({"url": url})
    writers = [reader] + [SchemaRegistryClient({"url": f"{url}/contexts/{c}"}) for c in (".a", ".b")]  # their IDs collide
    for n in range(seed, seed + count):
        rng, topic = random.Random(n), f"topic{n}"
        conf = dict(NAMING, **({"schema.id.serializer": header_schema_id_serializer} if rng.random() < 0.2 else {}))
        case = [random_avro.case, random_protobuf.case, json_case][n % 3]
        serialize, deserialize, make, check = case(rng, rng.choice(writers), reader, conf, topic)
        for _ in range(RECORDS):
            written, context = make(), SerializationContext(topic, MessageField.VALUE, [])
            data = serialize(written, context)
            header = dict(context.headers).get("__value_schema_id", b"")
            print(json.dumps({"Subject": topic + "-value", "Data": base64.b64encode(header + data).decode()}), flush=True)
            shown = json.loads(sys.stdin.readline())
            try:
                assert not shown["Error"]
                check(written, deserialize(data, context), shown)
            except Exception:
                print(f"seed {n}: wrote {written!r}\nshown as {shown}", file=sys.stderr)
                raise


main(int(sys.argv[1]), int(sys.argv[2]))
