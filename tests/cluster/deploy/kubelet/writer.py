# SPDX-License-Identifier: Apache-2.0
"""writer.py SETTINGS STOP-FILE: a default producer writes to 'events' until the file exists, and then reads its records back.

It prints a line of JSON for each error, each new longest wait and each second with a slow write, and one with the result.
"""
import json
import os
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition

settings, stop = json.loads(sys.argv[1]), sys.argv[2]
acked, slow_seconds, longest = set(), set(), 0.0


def report(**line):
    print(json.dumps({'time': time.strftime('%T'), **line}), flush=True)


def delivered(error, message):
    global longest
    if error:
        report(error=str(error))
        return
    acked.add((message.partition(), message.offset(), message.value()))
    if message.latency() > longest or (message.latency() > 1 and int(time.time()) not in slow_seconds):
        longest = max(longest, message.latency())
        slow_seconds.add(int(time.time()))
        report(wait=message.latency(), partition=message.partition())


producer, sent = Producer(settings), 0
while not os.path.exists(stop):
    producer.produce('events', b'%d' % sent, b'%d' % sent, on_delivery=delivered)
    sent += 1
    producer.poll(0)
    time.sleep(0.05)
producer.flush(60)

missing, deadline = set(acked), time.monotonic() + 60
consumer = Consumer({**settings, 'group.id': 'check', 'enable.auto.commit': False})
consumer.assign([TopicPartition('events', partition, OFFSET_BEGINNING) for partition in {record[0] for record in acked}])
while missing and time.monotonic() < deadline:
    missing -= {(m.partition(), m.offset(), m.value()) for m in consumer.consume(1000, 0.2)}
consumer.close()
report(sent=sent, acked=len(acked), lost=len(missing), longest=longest)
