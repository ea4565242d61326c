# SPDX-License-Identifier: Apache-2.0
"""A member of the share group "workers" on librdkafka: worker.py BOOTSTRAP.

Like the other workers here, it takes numbers from the topic "jobs". It rejects those that end in 3, releases those that end
in 7 on their first delivery and those that end in 99 always, and accepts the rest. It prints "accepting N" before it sends an
acceptance, and "accepted N DELIVERIES POLLED CONFIRMED" once the broker has confirmed it, with times in milliseconds."""
import sys
import time

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer


def verdict(number, deliveries):
    if number % 10 == 3:
        return AcknowledgeType.REJECT
    return AcknowledgeType.RELEASE if number % 100 == 99 or (number % 10 == 7 and deliveries == 1) else AcknowledgeType.ACCEPT


consumer = ShareConsumer({'bootstrap.servers': sys.argv[1], 'group.id': 'workers', 'share.acknowledgement.mode': 'explicit',
                          'max.poll.records': 20, 'fetch.wait.max.ms': 100, 'reconnect.backoff.max.ms': 500})
consumer.subscribe(['jobs'])
while True:
    try:
        jobs = consumer.poll(1)
    except KafkaException as error:
        print(error, file=sys.stderr)
        continue
    accepting, polled = [], time.time_ns() // 10**6
    for job in jobs:
        ack = verdict(int(job.value()), job.delivery_count())
        if ack == AcknowledgeType.ACCEPT:
            print('accepting', int(job.value()), flush=True)
            accepting.append(job)
        consumer.acknowledge(job, ack)
    time.sleep(0.02)  # so that most kills hit a worker with records in hand
    confirmed = {where.partition for where, error in consumer.commit_sync(10).items() if error is None}
    for job in accepting:
        if job.partition() in confirmed:
            print('accepted', int(job.value()), job.delivery_count(), polled, time.time_ns() // 10**6, flush=True)
