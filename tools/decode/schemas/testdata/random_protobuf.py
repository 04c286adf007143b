"""Random Protobuf files and messages. What is shown must parse back to the deserialized message."""
import base64
import importlib
import json
from decimal import Decimal

from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from google.protobuf import descriptor_pool, json_format, message_factory
from google.protobuf.descriptor_pb2 import FieldDescriptorProto as Field
from google.protobuf.descriptor_pb2 import FileDescriptorProto

import registry
from random_values import double, integer, text

GOOGLE_TYPES = "calendar_period color date datetime dayofweek decimal expr fraction interval latlng money month phone_number postal_address quaternion timeofday"
BUILT_IN = [importlib.import_module(name + "_pb2").DESCRIPTOR for name in (
    [f"google.type.{n}" for n in GOOGLE_TYPES.split()] + [f"google.protobuf.{n}" for n in "any duration empty struct timestamp wrappers".split()]
    + ["confluent_kafka.schema_registry.confluent.type.decimal"])]
SCALARS = "double float int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool string bytes".split()
POOL = descriptor_pool.Default()


def set_type(field, kind):
    if isinstance(kind, str):
        field.type = Field.Type.Value("TYPE_" + kind.upper())
    else:
        field.type, field.type_name = kind


def random_file(rng, package, imports):
    """Returns a file and the names of its messages."""
    file = FileDescriptorProto(name=f"{package}/f.proto", package=package, syntax=rng.choice(["proto3", "proto3", "proto2"]))
    file.dependency.extend(i.name for i in imports)
    enum = file.enum_type.add(name="E")
    for number in (0, 1, -5):
        enum.value.add(name=f"V{abs(number)}", number=number)
    named = [(Field.TYPE_ENUM, f".{package}.E")]
    for i in imports:
        named += [(Field.TYPE_MESSAGE, "." + m.full_name) for m in i.message_types_by_name.values()]
        named += [(Field.TYPE_ENUM, "." + e.full_name) for e in i.enum_types_by_name.values() if e.name not in ("E", "NullValue")]  # Python cannot parse a list of those
    messages = []

    def add_message(siblings, scope, depth):
        m = siblings.add(name=f"M{len(messages)}")
        full = f"{scope}.{m.name}"
        messages.append(full)
        named.append((Field.TYPE_MESSAGE, "." + full))
        for number in sorted(rng.sample(range(1, 300), rng.randrange(8))):
            if depth < 2 and rng.random() < 0.15:
                add_message(m.nested_type, full, depth + 1)
            field = m.field.add(name=f"f_{number}", number=number, label=Field.LABEL_OPTIONAL)
            kind, shape = rng.choice(rng.choice([SCALARS, named])), rng.choice(["one", "one", "repeated", "map", "oneof"])
            set_type(field, kind)
            if shape == "map":
                entry = m.nested_type.add(name=f"F{number}Entry")
                entry.options.map_entry = True
                set_type(entry.field.add(name="key", number=1, label=Field.LABEL_OPTIONAL), rng.choice(SCALARS[2:-1]))
                set_type(entry.field.add(name="value", number=2, label=Field.LABEL_OPTIONAL), kind)
                set_type(field, (Field.TYPE_MESSAGE, f".{full}.{entry.name}"))
            if shape in ("map", "repeated"):
                field.label = Field.LABEL_REPEATED
            elif shape == "oneof":
                field.oneof_index = len(m.oneof_decl)
                m.oneof_decl.add(name=f"choice{number}")

    for _ in range(rng.randint(1, 3)):
        add_message(file.message_type, package, 0)
    return file, messages


def as_text(file, map_syntax):
    """With map_syntax, as people write a file; without, as a registry prints a descriptor."""

    def type_of(field):
        return field.type_name or Field.Type.Name(field.type)[5:].lower()

    def message(m):
        entries = {n.name: n for n in m.nested_type if n.options.map_entry and map_syntax}
        lines = ["option map_entry = true;"] * m.options.map_entry
        maps = {f.type_name.rsplit(".")[-1]: f for f in m.field}
        for f in m.field:
            line = f'{type_of(f)} {f.name} = {f.number} [(not.imported) = "x"];'
            if f.HasField("oneof_index"):
                lines.append(f"oneof {m.oneof_decl[f.oneof_index].name} {{ {line} }}")
            elif f.type_name.rsplit(".")[-1] not in entries:
                lines.append(("repeated " if f.label == Field.LABEL_REPEATED else "optional " * (file.syntax == "proto2")) + line)
        for n in m.nested_type:
            f = maps.get(n.name)
            lines.append(f"map<{type_of(n.field[0])}, {type_of(n.field[1])}> {f.name} = {f.number};" if n.name in entries else message(n))
        return f"message {m.name} {{ {' '.join(lines)} }}"

    return "\n".join([f'syntax = "{file.syntax}"; package {file.package};', *(f'import "{d}";' for d in file.dependency),
                      "enum E { V0 = 0; V1 = 1; V5 = -5; }", *map(message, file.message_type)])


def scalar(rng, f):
    kind = Field.Type.Name(f.type)[5:].lower()
    if kind[-2:] in ("32", "64"):
        return integer(rng, int(kind[-2:]), kind[0] in "is")
    if kind == "enum":
        return rng.choice(f.enum_type.values).number if f.enum_type.is_closed or rng.random() < 0.9 else 77
    return {"double": double(rng), "float": double(rng, "f"), "bool": rng.random() < 0.5, "string": text(rng), "bytes": rng.randbytes(rng.randrange(5))}[kind]


def fill(rng, m, root, depth=0):
    name = m.DESCRIPTOR.full_name.removeprefix("google.protobuf.")
    m.SetInParent()
    if name in ("Timestamp", "Duration"):
        m.FromNanoseconds(integer(rng, 64))
    elif name in ("Struct", "Value", "ListValue"):
        value = [None, True, double(rng, finite=True), {text(rng): text(rng)}]
        json_format.ParseDict({"Struct": {"k": value}, "Value": rng.choice(value), "ListValue": value}[name], m)
    elif name == "Any":
        m.Pack(fill(rng, root(), root, depth + 2))
    elif depth < 4:
        for f in m.DESCRIPTOR.fields:
            if rng.random() < 0.2:
                continue
            value = getattr(m, f.name)
            if f.message_type and f.message_type.GetOptions().map_entry:
                key, of = f.message_type.fields
                for k in [scalar(rng, key) for _ in range(2)]:
                    fill(rng, value[k], root, depth + 1) if of.message_type else value.update({k: scalar(rng, of)})
            elif f.is_repeated:
                for _ in range(2):
                    fill(rng, value.add(), root, depth + 1) if f.message_type else value.append(scalar(rng, f))
            elif f.message_type:
                fill(rng, value, root, depth + 1)
            else:
                setattr(m, f.name, scalar(rng, f))
    return m


def check_decimal(fields):
    if "@decimal" in fields:
        unscaled = int.from_bytes(base64.b64decode(fields["value"]), "big", signed=True)
        assert Decimal(fields.pop("@decimal")) == Decimal(f"{unscaled}E{-int(fields['scale'])}")
    return fields


def case(rng, writer, _reader, conf, name):
    style, imports = rng.choice(["descriptor", "printed", "written"]), []
    for package in [name + "_shared"] * rng.randrange(2) + [name]:
        file, messages = random_file(rng, package, imports + rng.sample(BUILT_IN, 4))
        imports = [POOL.AddSerializedFile(file.SerializeToString())]
        if style != "descriptor":
            registry.SERVED_AS[base64.b64encode(imports[0].serialized_pb).decode()] = as_text(file, style == "written")
    root = message_factory.GetMessageClass(POOL.FindMessageTypeByName(rng.choice(messages)))

    def check(_written, got, shown):
        if style == "written" and root.DESCRIPTOR.containing_type and "count map entries" in shown["Warning"]:
            return
        assert not shown["Warning"]
        fields = json.loads(shown["JSON"], object_hook=check_decimal, parse_float=Decimal, parse_int=lambda s: -0.0 if s == "-0" else int(s))
        parsed = json_format.Parse(json.dumps(fields, default=float), root())
        assert json_format.MessageToJson(parsed, sort_keys=True) == json_format.MessageToJson(got, sort_keys=True)

    # Without a registry, since it cannot load a schema that imports one of the newer google/type files.
    deserializer = ProtobufDeserializer(root, {"subject.name.strategy.type": "TOPIC"})
    return ProtobufSerializer(root, writer, conf), deserializer, lambda: fill(rng, root(), root), check
