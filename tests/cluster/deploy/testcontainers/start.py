# SPDX-License-Identifier: Apache-2.0
"""Starts the image with Testcontainers for Python, prints its address, and stops it when standard input ends."""
import sys

from testcontainers.community.kafka import KafkaContainer

container = KafkaContainer("kraft:0.8.0")
container.ports = dict.fromkeys(container.ports, ('127.0.0.1', None))
with container as kafka:
    servers = kafka.get_bootstrap_server()
    print('servers', servers, flush=True)
    sys.stdin.read()
