# SPDX-License-Identifier: Apache-2.0
"""A retry is recognized although its records are older than producer.id.expiration.ms, and retention has deleted them at once."""
import glob
import os

import kraft
import replicated
import wire

TOPIC = 'backfill'
HASTY = {'producer.id.expiration.check.interval.ms': 20, 'log.retention.check.interval.ms': 100}


def has_first_segment(node):
    return any(os.path.basename(path) == f'{0:020}.log' for path in glob.glob(os.path.join(node.data, f'{TOPIC}-0', '*.log')))


def test_a_retry_is_stored_once_after_sweeps_retention_a_failover_and_a_restart(cluster):
    brokers = replicated.start(cluster, 2, extra=HASTY)
    brokers.create_topic(TOPIC, [[11, 12]], {'retention.ms': 86400000})
    batch = wire.batch(producer=(7001, 0, 0), time=1000)
    assert brokers.produce(TOPIC, batch) == 0
    kraft.wait_for('retention on both replicas', lambda: not any(map(has_first_segment, brokers.nodes)))
    assert brokers.produce(TOPIC, batch) == 0
    brokers[11].stop()
    assert brokers.produce(TOPIC, batch) == 0
    brokers[12].stop()
    brokers[12].start()
    assert brokers.produce(TOPIC, batch) == 0
