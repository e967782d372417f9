"""Writes or checks records with the serializers of confluent-kafka, for schemas_test.go.

Usage: schema_judge.py write|check BOOTSTRAP REGISTRY PREFIX

Each topic PREFIX-FORMAT-PLACE gets one record from "write". "check" expects two more there with the same content.
"""

import functools
import json
import sys
from datetime import date, datetime, timezone
from decimal import Decimal
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
    prefix_schema_id_serializer,
    topic_subject_name_strategy,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format, timestamp_pb2
from google.type import money_pb2

# A value, its serializer and its deserializer.
Case = tuple[Any, Any, Any]

CUSTOMER = {"id": 7, "name": "Zoë"}
NAMING = {"subject.name.strategy": topic_subject_name_strategy}

# Descriptors instead of .proto files, so that the test needs no protoc. The message indexes of Order are [1, 0].
PROTO_FILES = [
    """name: "shop/customer.proto" package: "shop" syntax: "proto3"
    message_type { name: "Customer"
        field { name: "id" number: 1 type: TYPE_INT32 } field { name: "name" number: 2 type: TYPE_STRING } }""",
    """name: "shop/order.proto" package: "shop" syntax: "proto3"
    dependency: ["shop/customer.proto", "google/protobuf/timestamp.proto", "google/type/money.proto"]
    message_type { name: "Other" field { name: "order" number: 1 type: TYPE_MESSAGE type_name: ".shop.Events.Order" } }
    message_type { name: "Events" nested_type { name: "Order"
        field { name: "order_id" number: 1 type: TYPE_INT64 }
        field { name: "customer" number: 2 type: TYPE_MESSAGE type_name: ".shop.Customer" }
        field { name: "at" number: 3 type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" }
        field { name: "price" number: 4 type: TYPE_MESSAGE type_name: ".google.type.Money" }
        field { name: "sizes" number: 5 type: TYPE_SINT32 label: LABEL_REPEATED } } }""",
]


def with_reference(registry: SchemaRegistryClient, kind: str, outer: object, name: str, inner: object) -> Schema:
    """Registers the inner schema, and returns the outer one with a reference to it."""
    registry.register_schema(name, Schema(json.dumps(inner), kind))
    return Schema(json.dumps(outer), kind, [SchemaReference(name, name, 1)])


def avro_record(name: str, fields: dict[str, object]) -> dict[str, object]:
    return {"type": "record", "name": name, "fields": [{"name": field, "type": kind} for field, kind in fields.items()]}


def avro_case(registry: SchemaRegistryClient, conf: dict[str, Any]) -> Case:
    fields = {
        "id": ("long", 2**53 + 1),
        "customer": (["null", "shop.Customer"], CUSTOMER),
        "at": ({"type": "long", "logicalType": "timestamp-millis"}, datetime(2026, 1, 31, 9, tzinfo=timezone.utc)),
        "day": ({"type": "int", "logicalType": "date"}, date(1969, 12, 31)),
        "price": ({"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}, Decimal("-19.90")),
        "raw": ("bytes", b"\x00\xff"),
        "code": (["null", "long", "string"], "7"),
        "limits": ({"type": "map", "values": {"type": "array", "items": "double"}}, {"z": [0.1, float("inf")], "a": []}),
    }
    order = avro_record("shop.Order", {name: kind for name, (kind, _) in fields.items()})
    customer = avro_record("shop.Customer", {"id": "int", "name": "string"})
    schema = with_reference(registry, "AVRO", order, "shop.Customer", customer)
    value = {name: content for name, (_, content) in fields.items()}
    return value, AvroSerializer(registry, schema, conf=conf), AvroDeserializer(registry, conf=NAMING)


@functools.cache
def order_class() -> Any:
    pool = descriptor_pool.Default()
    for text in PROTO_FILES:
        pool.Add(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()))
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Events.Order"))


def protobuf_case(registry: SchemaRegistryClient, conf: dict[str, Any]) -> Case:
    order = order_class()
    value = order(
        order_id=2**53 + 1,
        customer=CUSTOMER,
        at=timestamp_pb2.Timestamp(seconds=1769850000),
        price=money_pb2.Money(currency_code="EUR", units=-19),
        sizes=[-1, 2],
    )
    return value, ProtobufSerializer(order, registry, conf), ProtobufDeserializer(order, NAMING, registry)


def json_case(registry: SchemaRegistryClient, conf: dict[str, Any]) -> Case:
    order = {"title": "Order", "type": "object", "properties": {"customer": {"$ref": "customer.json"}}}
    schema = with_reference(registry, "JSON", order, "customer.json", {"type": "object", "required": ["id"]})
    value = {"id": 2**53 + 1, "customer": {"id": 7}}
    deserializer = JSONDeserializer(None, schema_registry_client=registry, conf=NAMING)
    return value, JSONSerializer(schema, registry, conf=conf), deserializer


def write(bootstrap: str, topic: str, case: Case) -> None:
    content, serialize, _ = case
    headers: list[tuple[str, bytes]] = []
    key = serialize(content, SerializationContext(topic, MessageField.KEY, headers))
    value = serialize(content, SerializationContext(topic, MessageField.VALUE, headers))
    producer = Producer({"bootstrap.servers": bootstrap})
    producer.produce(topic, key=key, value=value, headers=headers)
    if producer.flush(60):
        sys.exit(f"{topic}: the record was not written")


def check(bootstrap: str, topic: str, case: Case) -> None:
    want, _, deserialize = case
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    own, typed, imported = consumer.consume(3, 60)
    consumer.close()
    for record in (typed, imported):
        where = f"{topic} at offset {record.offset()}"
        for field, data in ((MessageField.KEY, record.key()), (MessageField.VALUE, record.value())):
            got = deserialize(data, SerializationContext(topic, field, record.headers()))
            if got != want:
                sys.exit(f"{where}: {field} = {got!r}, want {want!r}")
        if stored(record) != stored(own):
            sys.exit(f"{where}: bytes = {stored(record)}, want {stored(own)}")


def stored(record: Any) -> tuple[bytes, bytes, list[tuple[str, bytes]]]:
    return record.key(), record.value(), sorted(record.headers() or [])


def main() -> None:
    action, bootstrap, url, prefix = sys.argv[1:]
    for name, make in {"avro": avro_case, "protobuf": protobuf_case, "json": json_case}.items():
        for place, id_serializer in {"prefix": prefix_schema_id_serializer, "header": header_schema_id_serializer}.items():
            case = make(SchemaRegistryClient({"url": url}), {**NAMING, "schema.id.serializer": id_serializer})
            {"write": write, "check": check}[action](bootstrap, f"{prefix}-{name}-{place}", case)


if __name__ == "__main__":
    main()
