"""Runs an image with the Kafka module of Testcontainers for Python. ../../testcontainers_test.go describes the drivers."""

import sys

from testcontainers.community.kafka import KafkaContainer

image, mode = sys.argv[1:]
container = KafkaContainer(image)
if mode == "kraft":
    container.with_kraft()
with container:
    print("ready", container.get_wrapped_container().id, container.get_bootstrap_server(), flush=True)
    sys.stdin.read()
