"""Random Avro schemas. Each type makes values, and compares a deserialized one with what is shown."""
import datetime as dt
import json
import re
import struct
import uuid
from collections import namedtuple
from decimal import Decimal

from confluent_kafka.schema_registry import Schema, SchemaReference
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer

import registry
from random_values import double, integer, text

# make(depth) returns a value; same(written, deserialized, shown) says whether the last two agree.
Type = namedtuple("Type", "schema name make same")


def plain(schema, make, read=lambda shown: shown, name=None):
    def same(_written, got, shown):
        return repr(read(shown)) == repr(got)  # tells 1 from True and 0.0 from -0.0, and equates NaNs

    return Type(schema, name or (schema if isinstance(schema, str) else schema["type"]), lambda _depth: make(), same)


def whole(shown):
    assert isinstance(shown, Decimal) and shown.as_tuple().exponent == 0
    return int(shown)


class Generator:
    def __init__(self, rng, prefix):
        self.rng, self.prefix, self.count, self.named, self.open = rng, prefix, 0, [], []

    def name(self):
        self.count += 1
        return f"{self.prefix}.{self.rng.choice(['a', 'b-c'])}.{self.rng.choice(['T', 'my-type'])}{self.count}"

    def scalar(self):
        rng = self.rng

        def logical(kind, name, make, read):
            return plain({"type": kind, "logicalType": name}, make, read)

        def moment(unit, zone=None):
            at = dt.datetime(1970, 1, 1, tzinfo=zone) + dt.timedelta(microseconds=rng.randint(-6 * 10**16, 25 * 10**16) >> rng.randrange(9))
            return at.replace(microsecond=at.microsecond // unit * unit)

        return rng.choice([
            plain("boolean", lambda: rng.random() < 0.5),
            plain("int", lambda: integer(rng, 32), whole),
            plain("long", lambda: integer(rng, 64), whole),
            plain("float", lambda: double(rng, "f"), lambda s: struct.unpack("f", struct.pack("f", float(s)))[0]),
            plain("double", lambda: double(rng), float),
            plain("string", lambda: text(rng)),
            plain("bytes", lambda: rng.randbytes(rng.randrange(6)), lambda s: s.encode("latin-1")),
            logical("long", "not-known", lambda: integer(rng, 64), whole),
            logical("string", "date", lambda: text(rng), str),
            logical("string", "uuid", lambda: uuid.UUID(int=rng.getrandbits(128)), uuid.UUID),
            logical("int", "date", lambda: moment(1).date(), dt.date.fromisoformat),
            logical("int", "time-millis", lambda: moment(1000).time(), dt.time.fromisoformat),
            logical("long", "time-micros", lambda: moment(1).time(), dt.time.fromisoformat),
            logical("long", "timestamp-millis", lambda: moment(1000, dt.UTC), dt.datetime.fromisoformat),
            logical("long", "timestamp-micros", lambda: moment(1, dt.UTC), dt.datetime.fromisoformat),
            logical("long", "local-timestamp-millis", lambda: moment(1000), dt.datetime.fromisoformat),
            logical("long", "local-timestamp-micros", lambda: moment(1), dt.datetime.fromisoformat),
        ])

    def decimal(self):
        rng = self.rng
        precision = rng.randint(1, 38)
        scale = rng.randint(0, precision)
        base = rng.choice([{"type": "bytes"}, {"type": "fixed", "name": self.name(), "size": 16}])
        schema = dict(base, logicalType="decimal", precision=precision, scale=scale)
        return plain(schema, lambda: Decimal(f"{rng.randint(1 - 10**precision, 10**precision - 1)}E-{scale}"), name=base.get("name"))

    def define(self, t):
        self.named.append(t._replace(schema=t.name))
        return t

    def record(self, depth):
        name, fields = self.name(), {}
        t = Type(name, name, lambda d: {k: f.make(d + 1) for k, f in fields.items()},
                 lambda w, g, s: list(s) == list(fields) and all(f.same(w[k], g[k], s[k]) for k, f in fields.items()))
        self.open.append(t)
        for field in self.rng.sample(["id", "to", "price", "first-name", "x", "y"], self.rng.randrange(depth == 0, 6)):
            fields[field] = self.any(depth + 1)
        self.open.pop()
        namespace, short = name.rsplit(".", 1)
        naming = self.rng.choice([{"name": name}, {"name": short, "namespace": namespace}])
        return self.define(t._replace(schema=dict(naming, type="record", fields=[{"name": k, "type": f.schema} for k, f in fields.items()])))

    def union(self, depth):
        rng, branches = self.rng, {"null": plain("null", lambda: None)}
        for _ in range(rng.randint(1, 4)):
            before = len(self.named)
            t = rng.choice([lambda: self.record(depth), lambda: self.any(depth + 1, False), lambda: rng.choice(self.open)])()
            if branches.setdefault(t.name, t) is not t:
                del self.named[before:]
        order = list(branches.values())
        order.insert(rng.randrange(len(order)), order.pop(0))

        def make(d):
            t = branches["null"] if d > 5 else rng.choice(order)
            return t.name, t.make(d + 1)

        def same(written, got, shown):
            name, value = written
            if isinstance(got, tuple):
                assert got[0] == name
                got = got[1]
            if isinstance(shown, dict) and list(shown) == [name]:
                shown = shown[name]
            elif isinstance(shown, dict):  # must be the only branch that is an object
                assert sum(isinstance(t.make(9), dict) for t in order) == 1
            return branches[name].same(value, got, shown)

        return Type([t.schema for t in order], "union", make, same)

    def any(self, depth, union=True):
        rng = self.rng
        kind = rng.choice(["scalar"] * 5 + ["decimal", "enum", "fixed", "again"] + (["record", "array", "map"] + ["union"] * 3 * union) * (depth < 4))
        if kind == "enum":
            name = self.name()
            return self.define(plain({"type": kind, "name": name, "symbols": ["A", "B", "c"]}, lambda: rng.choice("ABc"), name=name))
        if kind == "fixed":
            name, size = self.name(), rng.randrange(1, 5)
            return self.define(plain({"type": kind, "name": name, "size": size}, lambda: rng.randbytes(size), lambda s: s.encode("latin-1"), name))
        if kind in ("array", "map"):
            t = self.any(depth + 1)
            if kind == "array":
                return Type({"type": kind, "items": t.schema}, kind, lambda d: [t.make(d + 1) for _ in range(rng.randrange(3))],
                            lambda w, g, s: all(t.same(*each) for each in zip(w, g, s, strict=True)))
            return Type({"type": kind, "values": t.schema}, kind, lambda d: {text(rng): t.make(d + 1) for _ in range(rng.randrange(3))},
                        lambda w, g, s: list(g) == list(s) and all(t.same(w[k], g[k], s[k]) for k in g))
        if kind == "again" and self.named:
            return rng.choice(self.named)
        if kind in ("record", "union"):
            return getattr(self, kind)(depth)
        return self.decimal() if kind == "decimal" else self.scalar()


def case(rng, writer, reader, conf, name):
    generator, references = Generator(rng, name), []
    if rng.random() < 0.4:
        shared = generator.record(1)
        generator.named = generator.named[-1:] * 3
        writer.register_schema(shared.name, Schema(json.dumps(shared.schema), "AVRO"))
        references = [SchemaReference(shared.name, shared.name, 1)]
    root = generator.record(0)
    schema = json.dumps(root.schema)
    # fastavro refuses invalid defaults, which Java's serializers have registered for years.
    registry.SERVED_AS[schema] = re.sub(r'\{"name": "(id|to)", ', r'\g<0>"default": [7], ', schema)

    def check(written, got, shown):
        assert not shown["Warning"]
        assert root.same(written, got, json.loads(shown["JSON"], parse_float=Decimal, parse_int=Decimal)), got

    naming = {"subject.name.strategy.type": "TOPIC"}
    deserializer = AvroDeserializer(reader, return_record_name=True, conf=naming)
    serializer = AvroSerializer(writer, Schema(schema, "AVRO", references), conf=conf)
    # The deserializer refuses a header's schema ID if the value has up to 5 bytes; Avro ignores padding.
    return serializer, lambda data, context: deserializer(data + bytes(6), context), lambda: root.make(0), check
