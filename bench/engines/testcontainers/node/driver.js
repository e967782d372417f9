// Runs an image with the Kafka module of Testcontainers for Node. ../../testcontainers_test.go describes the drivers.
const fs = require("node:fs");
const { text } = require("node:stream/consumers");
const { KafkaContainer } = require("@testcontainers/kafka");

async function main(image, mode) {
  const container = new KafkaContainer(image); // the tag decides between KRaft and ZooKeeper
  let port = 9093;
  if (mode === "login") {
    port = 9096;
    container.withSaslSslListener({
      port,
      sasl: { mechanism: "SCRAM-SHA-512", user: { name: "app", password: "top secret" } },
      keystore: { content: fs.readFileSync("broker.p12"), passphrase: "store" },
    });
  }
  const started = await container.start();
  console.log("ready", started.getId(), `${started.getHost()}:${started.getMappedPort(port)}`);
  await text(process.stdin);
  await started.stop();
}

main(...process.argv.slice(2));
