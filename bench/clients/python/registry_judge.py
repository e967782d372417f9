"""Uses a schema registry with confluent-kafka, for registry_test.go.

Usage: registry_judge.py USER:PASSWORD URL...

Each step uses a new client and the next URL, so no cache hides what a broker lacks.
"""

import contextlib
import itertools
import json
import sys
from collections.abc import Iterator
from typing import Any

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, SchemaRegistryError, header_schema_id_serializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format
from schema_judge import Case, avro_case, avro_record, json_case, protobuf_case

LOGIN = sys.argv[1]
URLS = itertools.cycle(sys.argv[2:])

# The descriptors of schema_judge.py as text, which Java's clients and troupe schema send.
CUSTOMER_PROTO = 'syntax = "proto3"; package shop; message Customer { int32 id = 1; string name = 2; }'
ORDER_PROTO = """syntax = "proto3"; package shop;
import "shop/customer.proto"; import "google/protobuf/timestamp.proto"; import "google/type/money.proto";
message Other { Events.Order order = 1; }
message Events { message Order {
    int64 order_id = 1; Customer customer = 2; google.protobuf.Timestamp at = 3; google.type.Money price = 4; repeated sint32 sizes = 5;
} }"""

# A nested message after a map, as a file and as the descriptor that protoc makes of it.
LABELLED_PROTO = 'syntax = "proto3"; message Labelled { map<bool, bool> labels = 1; message Paid { int32 cents = 1; } }'
LABELLED_DESCRIPTOR = """name: "labelled.proto" syntax: "proto3" message_type { name: "Labelled"
    field { name: "labels" number: 1 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".Labelled.LabelsEntry" }
    nested_type { name: "LabelsEntry" options { map_entry: true }
        field { name: "key" number: 1 type: TYPE_BOOL } field { name: "value" number: 2 type: TYPE_BOOL } }
    nested_type { name: "Paid" field { name: "cents" number: 1 type: TYPE_INT32 } } }"""

LOOK_UP = {"auto.register.schemas": False}
LATEST = {**LOOK_UP, "use.latest.version": True}


def registry(login: str = LOGIN) -> SchemaRegistryClient:
    return SchemaRegistryClient({"url": next(URLS), "basic.auth.user.info": login, "max.retries": 0})


def expect(got: object, want: object) -> None:
    if got != want:
        raise AssertionError(f"got {got!r}, want {want!r}")


@contextlib.contextmanager
def refused(code: int, text: str = "") -> Iterator[None]:
    try:
        yield
    except SchemaRegistryError as error:
        if error.error_code != code or text not in error.error_message:
            raise
    else:
        raise AssertionError(f"no error, want {code}")


def top_level_case(client: SchemaRegistryClient, conf: dict[str, Any]) -> Case:
    """Wraps the message of protobuf_case. With use.latest.version, the serializer finds no nested message."""
    order, _, _ = protobuf_case(client, conf)
    other = message_factory.GetMessageClass(order.DESCRIPTOR.file.message_types_by_name["Other"])
    return other(order=order), ProtobufSerializer(other, client, conf), ProtobufDeserializer(other, None, client)


def round_trip(make: Any, topic: str, conf: dict[str, Any]) -> None:
    """Reads a value at another broker than the one at which it was written. The subject must keep its only version."""
    context = SerializationContext(topic, MessageField.VALUE, [])
    value, serialize, _ = make(registry(), conf)
    _, _, deserialize = make(registry(), conf)
    expect(deserialize(serialize(value, context), context), value)
    expect(registry().get_versions(f"{topic}-value"), [1])


def serializers() -> None:
    in_header = {"schema.id.serializer": header_schema_id_serializer}
    for make in (avro_case, top_level_case, json_case):
        for conf in ({}, LOOK_UP, LATEST, {"normalize.schemas": True}, in_header, in_header | LOOK_UP, in_header | LATEST):
            round_trip(make, f"python-{make.__name__}", conf)
    round_trip(top_level_case, "python-imports", {"skip.known.types": False})


def protobuf_as_text() -> None:
    name = "shop/customer.proto"
    registry().register_schema(name, Schema(CUSTOMER_PROTO, "PROTOBUF"))
    expect(registry().get_versions(name), [1])
    registry().register_schema("python-text-value", Schema(ORDER_PROTO, "PROTOBUF", [SchemaReference(name, name, 1)]))
    for conf in (LATEST, LOOK_UP, {}):
        round_trip(top_level_case, "python-text", conf)


def protobuf_with_map() -> None:
    """A lookup finds the file. A registration adds a version, in which the nested message has Python's index."""
    pool = descriptor_pool.Default()
    pool.Add(text_format.Parse(LABELLED_DESCRIPTOR, descriptor_pb2.FileDescriptorProto()))
    registry().register_schema("python-map-value", Schema(LABELLED_PROTO, "PROTOBUF"))
    context = SerializationContext("python-map", MessageField.VALUE, [])
    for name, fields, conf, versions in (("Labelled", {"labels": {True: True}}, LOOK_UP, [1]), ("Labelled.Paid", {"cents": 5}, {}, [1, 2])):
        kind = message_factory.GetMessageClass(pool.FindMessageTypeByName(name))
        data = ProtobufSerializer(kind, registry(), conf | {"normalize.schemas": True})(kind(**fields), context)
        expect(ProtobufDeserializer(kind, None, registry())(data, context), kind(**fields))
        expect(registry().get_versions("python-map-value"), versions)


def administration() -> None:
    subject = "python/a b"
    first, wider, other = (Schema(json.dumps(avro_record("Python", {"amount": kind})), "AVRO") for kind in ("int", "long", "string"))
    with refused(401):
        registry(LOGIN + "wrong").get_subjects()
    with refused(40401):
        registry().get_latest_version(subject)
    first_id = registry().register_schema(subject, first)
    expect(subject in registry().get_subjects(), True)
    expect([registry().test_compatibility(subject, schema) for schema in (wider, other)], [True, False])
    with refused(409, "amount"):
        registry().register_schema(subject, other)
    with refused(40403):
        registry().lookup_schema(subject, wider)
    registry().set_compatibility(subject, "NONE")
    expect(registry().get_compatibility(subject), "NONE")
    expect(registry().register_schema(subject, other), registry().get_latest_version(subject).schema_id)
    registry().update_mode(subject, "READONLY")
    with refused(42205):
        registry().register_schema(subject, wider)
    registry().delete_mode(subject)
    expect(registry().delete_version(subject, 1), 1)
    expect(json.loads(registry().get_schema(first_id).schema_str), json.loads(first.schema_str))
    expect(registry().delete_subject(subject), [2])
    expect(registry().delete_subject(subject, permanent=True), [1, 2])


if __name__ == "__main__":
    serializers()
    protobuf_as_text()
    protobuf_with_map()
    administration()
