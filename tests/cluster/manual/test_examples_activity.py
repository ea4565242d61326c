# SPDX-License-Identifier: Apache-2.0
"""The examples of the pages on slow producers, hot partitions and large records print what the manual shows."""
import json
import signal
import time

import confluent_kafka
import pytest
from example_cluster import until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]


def producer_of(site, name):
    return confluent_kafka.Producer({'bootstrap.servers': site.bootstrap, 'client.id': name, 'message.max.bytes': 5000000, 'log_level': 0})


def test_slow_hot_and_refused_writes(site):
    site.start(settings={'kraft.demotion.mode': 'advise'})
    site.create_topic('orders', [[1, 2, 3], [2, 3, 1]])
    site.create_topic('clicks', [[1, 2, 3], [2, 3, 1], [3, 1, 2]])
    site.create_topic('images', [[1, 2, 3]])
    shop, web, thumbnailer = (producer_of(site, name) for name in ('shop', 'web', 'thumbnailer'))

    def stands_out():
        site[3].signal(signal.SIGSTOP)
        for partition in 0, 1:
            shop.produce('orders', b'x' * 200, partition=partition)
        time.sleep(0.2)
        site[3].signal(signal.SIGCONT)
        shop.flush()
        *others, slow = (row['wait_ms'] or 0 for row in json.loads(site.admin('brokers list -o json').stdout))
        return all(0 < 4 * wait < slow for wait in others)
    until('the wait for broker 3', stands_out)
    with site.page('slow-producer') as page:
        page.run('clients list', 'brokers list')
    for i in range(20000):
        web.produce('clicks', b'x' * 200, 'guest' if i % 5 else str(i))
    web.flush()
    with site.page('hot-partition') as page:
        page.run('topics list', figures=[r'RECORDS/S\nclicks'])
        page.run('topics describe')
    errors = []

    def send_image():
        thumbnailer.produce('images', bytes(2000000), on_delivery=lambda error, _: errors.append(error))
        thumbnailer.flush()
        return errors[-1] is None
    assert not any(send_image() for _ in range(3))
    with site.page('message-too-large') as page:
        page.run('clients list', 'configs alter')
    until('the new limit', send_image)
