// Uses a schema registry with @kafkajs/confluent-schema-registry, for registry_test.go. Usage: kafkajs.js USER:PASSWORD URL...
"use strict";

const assert = require("assert/strict");
const { SchemaRegistry } = require("@kafkajs/confluent-schema-registry");

const [login, ...urls] = process.argv.slice(2);
const [username, password] = login.split(":");
let turn = 0;

// registry returns a new client for the next broker, so that no cache hides what a broker lacks.
const registry = (auth = { username, password }) => new SchemaRegistry({ host: urls[turn++ % urls.length], auth, retry: { retries: 0 } });

const record = (name, field, type) => JSON.stringify({ type: "record", namespace: "kjs", name, fields: [{ name: field, type }] });

// Each schema refers to its inner one, whose field has the given type.
const cases = [
  {
    type: "AVRO",
    name: "kjs.Customer",
    inner: (type = "int") => record("Customer", "amount", type),
    schema: record("Order", "customer", "kjs.Customer"),
  },
  {
    type: "PROTOBUF",
    name: "kjs/customer.proto",
    inner: (type = "int32") => `syntax = "proto3"; package kjs; message Customer { ${type} amount = 1; }`,
    schema: 'syntax = "proto3"; package kjs; import "kjs/customer.proto"; message Order { Customer customer = 1; }',
  },
  {
    type: "JSON",
    name: "urn:kjs:customer",
    inner: (type = "integer") => JSON.stringify({ $id: "urn:kjs:customer", type: "object", properties: { amount: { type } } }),
    schema: JSON.stringify({ type: "object", properties: { customer: { $ref: "urn:kjs:customer" } } }),
  },
];

async function main() {
  for (const { type, name, inner, schema } of cases) {
    const [subject, innerSubject, value] = [`kjs-${type}-value`, `kjs-${type}-customer`, { customer: { amount: 7 } }];
    const customer = await registry().register({ type, schema: inner() }, { subject: innerSubject });
    assert.equal(await registry().getRegistryIdBySchema(innerSubject, { type, schema: inner() }), customer.id);
    await assert.rejects(registry().register({ type, schema: inner("string") }, { subject: innerSubject }), { status: 409, message: /amount/ });

    const order = { type, schema, references: [{ name, subject: innerSubject, version: 1 }] };
    const { id } = await registry().register(order, { subject, compatibility: "FULL" });
    assert.equal((await registry().register(order, { subject, compatibility: "FULL" })).id, id);
    assert.equal(await registry().getLatestSchemaId(subject), id);
    assert.equal(JSON.stringify(await registry().decode(await registry().encode(id, value))), JSON.stringify(value));
    await assert.rejects(registry({ username, password: "wrong" }).getSchema(id), { status: 401 });
  }
}

main();
