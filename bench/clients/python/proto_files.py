"""Prints the files of googleapis-common-protos as JSON, each after its imports: as text, and as protoc's descriptor."""

import base64
import importlib
import importlib.metadata
import json

texts = {str(path): path for path in importlib.metadata.files("googleapis-common-protos") if path.suffix == ".proto"}
files = {}


def add(descriptor):
    for imported in descriptor.dependencies:
        add(imported)
    files[descriptor.name] = {
        "name": descriptor.name,
        "text": texts[descriptor.name].read_text() if descriptor.name in texts else "",
        "descriptor": base64.b64encode(descriptor.serialized_pb).decode(),
    }


for name in sorted(texts):
    add(importlib.import_module(name.removesuffix(".proto").replace("/", ".") + "_pb2").DESCRIPTOR)
for name in "meta", "types.decimal":
    add(importlib.import_module(f"confluent_kafka.schema_registry.confluent.{name}_pb2").DESCRIPTOR)
print(json.dumps(list(files.values())))
