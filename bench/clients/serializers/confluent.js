// Uses a schema registry with @confluentinc/schemaregistry, for registry_test.go. Usage: confluent.js USER:PASSWORD URL...
"use strict";

const assert = require("assert/strict");
const sr = require("@confluentinc/schemaregistry");
const { create, createFileRegistry, fromJson } = require("@bufbuild/protobuf");
const { FileDescriptorProtoSchema, file_google_protobuf_timestamp } = require("@bufbuild/protobuf/wkt");

const [login, ...urls] = process.argv.slice(2);
let turn = 0;

// registry returns a new client for the next broker, so that no cache hides what a broker lacks.
function registry(userInfo = login) {
  const basicAuthCredentials = { credentialsSource: "USER_INFO", userInfo };
  return new sr.SchemaRegistryClient({ baseURLs: [urls[turn++ % urls.length]], basicAuthCredentials, maxRetries: 0 });
}

const record = (name, field, type) => JSON.stringify({ type: "record", name, fields: [{ name: field, type }] });
const plain = (value) => JSON.parse(JSON.stringify(value, (_, part) => (typeof part === "bigint" ? String(part) : part)));

async function roundTrip(format, topic, value, conf, descriptor) {
  for (const schemaIdSerializer of [sr.PrefixSchemaIdSerializer, sr.HeaderSchemaIdSerializer]) {
    const serializer = new sr[`${format}Serializer`](registry(), sr.SerdeType.VALUE, { ...conf, schemaIdSerializer });
    const deserializer = new sr[`${format}Deserializer`](registry(), sr.SerdeType.VALUE, {});
    if (descriptor) {
      serializer.registry.add(descriptor);
    }
    const headers = {};
    const bytes = await serializer.serialize(topic, value, headers);
    assert.equal("__value_schema_id" in headers, schemaIdSerializer === sr.HeaderSchemaIdSerializer);
    assert.deepEqual(plain(await deserializer.deserialize(topic, bytes, headers)), plain(value));
    assert.deepEqual(await registry().getAllVersions(`${topic}-value`), [1]);
  }
}

async function withReference(format, schema, name, inner) {
  const [schemaType, topic, value] = [format.toUpperCase(), `js-${format}`, { customer: { id: 7 } }];
  await registry().register(name, { schemaType, schema: inner });
  await registry().register(`${topic}-value`, { schemaType, schema, references: [{ name, subject: name, version: 1 }] });
  await roundTrip(format, topic, value, { useLatestVersion: true });
  await roundTrip(format, `${topic}-derived`, value, { autoRegisterSchemas: true });
}

async function protobuf() {
  const file = (name, dependency, message) => fromJson(FileDescriptorProtoSchema, { name, dependency, package: "js", syntax: "proto3", messageType: [message] });
  const field = (name, number, type, typeName = null) => ({ name, jsonName: name, number, label: "LABEL_OPTIONAL", type, typeName });
  const imports = {
    "js/customer.proto": file("js/customer.proto", [], { name: "Customer", field: [field("id", 1, "TYPE_INT32")] }),
    "google/protobuf/timestamp.proto": file_google_protobuf_timestamp,
  };
  const fields = [field("customer", 1, "TYPE_MESSAGE", ".js.Customer"), field("at", 2, "TYPE_MESSAGE", ".google.protobuf.Timestamp")];
  const files = createFileRegistry(file("js/order.proto", Object.keys(imports), { name: "Order", field: fields }), (name) => imports[name]);
  const order = files.getMessage("js.Order");
  for (const conf of [{ autoRegisterSchemas: true }, {}, { useLatestVersion: true }]) {
    await roundTrip("Protobuf", "js-Protobuf", create(order, { customer: { id: 7 }, at: { seconds: 9n } }), conf, order);
  }
}

async function administration() {
  const subject = "js/a b";
  const [first, other] = ["int", "string"].map((type) => ({ schema: record("Js", "amount", type) }));
  await assert.rejects(registry(`${login}wrong`).getAllSubjects(), { status: 401 });
  await assert.rejects(registry().getLatestSchemaMetadata(subject), { errorCode: 40401 });
  assert.equal(await registry().register(subject, first), await registry().getId(subject, first));
  await assert.rejects(registry().register(subject, other), { status: 409, message: /amount/ });
  await registry().updateCompatibility(subject, "NONE");
  assert.equal(await registry().register(subject, other), (await registry().getLatestSchemaMetadata(subject)).id);
  assert.deepEqual(await registry().deleteSubject(subject), [1, 2]);
}

async function main() {
  await withReference("Avro", record("js.Order", "customer", "js.Customer"), "js.Customer", record("js.Customer", "id", "int"));
  await withReference("Json", '{"type":"object","properties":{"customer":{"$ref":"js.json"}}}', "js.json", '{"type":"object"}');
  await protobuf();
  await administration();
}

main();
