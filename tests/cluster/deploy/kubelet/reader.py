# SPDX-License-Identifier: Apache-2.0
"""reader.py TOPIC RACK: reads a topic as a consumer in that rack, and prints the broker that it is sent to."""
import json
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

topic, rack = sys.argv[1:]
states = []
consumer = Consumer({'bootstrap.servers': 'kraft:9092', 'group.id': 'near', 'client.rack': rack, 'log_level': 0, 'statistics.interval.ms': 100,
                     'stats_cb': lambda text: states.append(json.loads(text)['topics'].get(topic, {}).get('partitions', {}).get('0'))})
consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
deadline = time.monotonic() + 60
while time.monotonic() < deadline:
    consumer.poll(0.1)
    state = states[-1] if states else None
    if state and state['rxmsgs'] > 0 and state['broker'] not in (-1, state['leader']):
        print(state['broker'])
        break
consumer.close()
