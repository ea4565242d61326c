# SPDX-License-Identifier: Apache-2.0
"""Problems of tiered storage."""
import os
import time

import kraft
import replicated
import verifying
import wire
from problem_cases import case

SETTINGS = {'remote.log.storage.system.enable': 'true', 'log.segment.delete.delay.ms': 0, 'log.retention.check.interval.ms': 50,
            'remote.log.manager.task.interval.ms': 50, 'remote.log.manager.task.retry.backoff.ms': 50,
            'remote.log.manager.task.retry.backoff.max.ms': 100, 'kraft.remote.log.sweep.interval.ms': 200}
TIERED = {'remote.storage.enable': 'true', 'internal.segment.bytes': 1024, 'local.retention.bytes': 1024, 'retention.ms': -1}


def start(cluster, store_settings):
    node = cluster.single(extra=SETTINGS | store_settings)
    replicated.Brokers([node]).create_topic('orders', [[1]], TIERED)
    return node


def write(node):
    """Four segments."""
    for _ in range(4):
        replicated.Brokers([node]).produce('orders', wire.batch([bytes(600)], time=int(time.time() * 1000)))


def start_with_remote_records(cluster, store):
    node = start(cluster, {'rsm.config.storage.root': store})
    write(node)
    kraft.wait_for('local retention', lambda: len(replicated.log_bytes(node.data, 'orders')) < 2000, step=0.05)
    return node


@case('store_errors', 'tier_failing', 'tier_late')
def store_that_refuses(cluster, operator, s3):
    node = start(cluster, s3.settings())
    outage = s3.fail(404, 'NoSuchBucket')
    write(node)
    node.stop()
    for path in verifying.segments(node, 'orders'):  # as if the outage had lasted for an hour
        os.utime(path, (time.time() - 3600,) * 2)
    assert 'the bucket does not exist' in operator.sees(node.start())
    assert 'the bucket does not exist' in operator.follows()
    outage.release()


@case('store_failing')
def store_that_is_not_mounted(cluster, operator, tmp_path):
    store = tmp_path / 'store'
    node = start_with_remote_records(cluster, store)
    node.stop()
    store.rename(tmp_path / 'share')
    store.mkdir()
    write(node.start())
    assert "not the cluster's store" in operator.sees(node)
    operator.follows()
    (tmp_path / 'share').rename(store)


@case('remote_segments_missing')
def deleted_object(cluster, operator, tmp_path):
    node = start_with_remote_records(cluster, tmp_path / 'store')
    objects = list((tmp_path / 'store').rglob('*.segment'))  # their names do not tell which are still on the broker's disk
    for path in objects:
        path.rename(tmp_path / path.name)
    assert operator.sees(node).endswith(': orders-0')
    operator.follows()
    for path in objects:
        (tmp_path / path.name).rename(path)


@case('unmet_need', slow=False)
def tiered_topic_without_a_store(cluster, operator, tmp_path):
    node = start(cluster, {})
    assert 'orders: it is tiered' in operator.sees(node)
    operator.follows()
    node.stop()
    node.extra['rsm.config.storage.root'] = tmp_path
    node.write_config()
    node.start()
