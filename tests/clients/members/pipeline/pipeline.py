# SPDX-License-Identifier: Apache-2.0
"""A consume-transform-produce worker on librdkafka: pipeline.py BOOTSTRAP TRANSACTIONAL-ID.

Like the other workers here, it reads "input" in group "pipeline" and writes each value with the prefix "done-" to the same
partition of "output". It prints a line for each commit, and exits on any error so that its supervisor restarts it."""
import faulthandler
import sys
import time

from confluent_kafka import Consumer, Producer, TopicPartition

# After the group's coordinator has left the cluster, librdkafka can wait for that broker for ever, whatever the call's timeout, and
# asks nobody for the new coordinator (issue 5511 of librdkafka). So a watchdog ends a worker that hangs in that one call.
OFFSETS_SECONDS = 10

bootstrap, transactional_id = sys.argv[1:]
common = {'bootstrap.servers': bootstrap, 'reconnect.backoff.max.ms': 500}
producer = Producer({**common, 'transactional.id': transactional_id, 'transaction.timeout.ms': 10000})
producer.init_transactions()
consumer = Consumer({**common, 'group.id': 'pipeline', 'group.instance.id': transactional_id, 'enable.auto.commit': False,
                     'auto.offset.reset': 'earliest', 'session.timeout.ms': 6000, 'heartbeat.interval.ms': 300})
messages = []
consumer.subscribe(['input'], on_revoke=lambda *_: messages.clear())
while True:
    message = consumer.poll(0 if messages else 0.2)
    if message is not None:
        if not message.error():
            messages.append(message)
    elif messages:
        group = consumer.consumer_group_metadata()
        producer.begin_transaction()
        for m in messages:
            producer.produce('output', b'done-' + m.value(), partition=m.partition())
        producer.flush()
        ends = {m.partition(): m.offset() + 1 for m in messages}
        faulthandler.dump_traceback_later(OFFSETS_SECONDS, exit=True)
        producer.send_offsets_to_transaction([TopicPartition('input', *end) for end in ends.items()], group)
        faulthandler.cancel_dump_traceback_later()
        time.sleep(0.1)  # so that most kills hit an open transaction
        producer.commit_transaction()
        print('committed', flush=True)
        messages.clear()
