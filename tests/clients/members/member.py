# SPDX-License-Identifier: Apache-2.0
"""A group member in one of the Python clients: member.py LIBRARY BOOTSTRAP TOPIC GROUP [KEY=VALUE...].

Like the other programs here it prints each value as a line before committing it, and leaves the group on SIGTERM."""
import asyncio
import signal
import sys
import threading

library, bootstrap, topic, group, *settings = sys.argv[1:]
stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
OPTIONS = {'bootstrap_servers': bootstrap.split(','), 'group_id': group, 'auto_offset_reset': 'earliest', 'auto_commit_interval_ms': 200,
           'session_timeout_ms': 6000, 'heartbeat_interval_ms': 300}


def confluent():
    from confluent_kafka import Consumer
    consumer = Consumer({'bootstrap.servers': bootstrap, 'group.id': group, 'enable.auto.offset.store': False, **dict(s.split('=') for s in settings)})
    consumer.subscribe([topic])
    while not stopping.is_set():
        message = consumer.poll(0.2)
        if message is not None and not message.error():
            print(message.value().decode(), flush=True)
            consumer.store_offsets(message)
    consumer.close()


def show(batches):
    for messages in batches.values():
        print('\n'.join(m.value.decode() for m in messages), flush=True)


def kafka_python():
    from kafka import KafkaConsumer
    consumer = KafkaConsumer(topic, **OPTIONS)
    while not stopping.is_set():
        show(consumer.poll(1000))
    consumer.close()


async def aiokafka():
    from aiokafka import AIOKafkaConsumer
    async with AIOKafkaConsumer(topic, **OPTIONS) as consumer:
        while not stopping.is_set():
            show(await consumer.getmany(timeout_ms=200))


{'confluent': confluent, 'kafka-python': kafka_python, 'aiokafka': lambda: asyncio.run(aiokafka())}[library]()
