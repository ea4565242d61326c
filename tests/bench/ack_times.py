# SPDX-License-Identifier: Apache-2.0
"""kafka/AckTimes.java with librdkafka. Usage: ack_times.py BOOTSTRAP TOPIC PARTITIONS [PERIOD_MS [RECORD_BYTES]]"""
import functools
import select
import sys
import time

import confluent_kafka


def report(sent, error, message):
    if not error:
        print(message.partition(), sent, time.monotonic_ns(), flush=True)


def main(bootstrap, topic, partitions, period_ms=5, record_bytes=1):
    config = {'bootstrap.servers': bootstrap}
    producer = confluent_kafka.Producer(config)
    while True:
        if select.select([sys.stdin], [], [], 0)[0] and (line := sys.stdin.readline()):
            producer.purge(blocking=False)
            producer = confluent_kafka.Producer(config | dict(word.split('=', 1) for word in line.split()))
            producer.list_topics(topic, 30)
            print('renewed', flush=True)
        for partition in range(int(partitions)):
            producer.produce(topic, b'v' * int(record_bytes), partition=partition, on_delivery=functools.partial(report, time.monotonic_ns()))
        due = time.monotonic() + int(period_ms) / 1000
        while (left := due - time.monotonic()) > 0:
            producer.poll(max(left, 0.001))


if __name__ == '__main__':
    main(*sys.argv[1:])
