# SPDX-License-Identifier: Apache-2.0
"""The examples of the pages on mirrors print what the manual shows."""
import re

import examples
import kraft
import monitoring
import pytest
import sites
import txn_wire
from sites import until, wait_equal

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]
TOPICS = ('orders', 'payments')


@pytest.fixture
def both(cluster):
    with kraft.Cluster() as other:
        east, west = (sites.Site([each.single(extra=dict(sites.SINGLE))]) for each in (other, cluster))
        for topic in TOPICS:
            east.create_topic(topic, [[1]])
            east.write(topic, *[b'%s %d' % (topic.encode(), number) for number in range(120)])
        monitoring.commit(east.nodes, 'billing', 'orders', 100)
        yield east, west


def open_page(name, cluster, east, west):
    return examples.Page(name, cluster, west.bootstrap, {'east:19092': east.bootstrap, 'west:19092': west.bootstrap, '/var/lib/kraft': str(east[1].data)})


def follow(east, west):
    for topic in TOPICS:
        wait_equal(east, west, topic)
    until('the offsets', lambda: west.status('dr')['offsets_age_ms'] is not None and not west.status('dr')['problems'])


def mirror(east, west):
    west.admin('mirror', 'create', 'dr', '--source', east.bootstrap, '--topics', 'orders|payments.*')
    follow(east, west)


def test_mirroring(cluster, both):
    with open_page('mirroring', cluster, *both) as page:
        page.run('mirror create')
        follow(*both)
        page.until('mirror status')


def test_switching_sites(cluster, both):
    east, west = both
    mirror(east, west)
    with open_page('mirror-switches', cluster, east, west) as page:
        page.names |= {'--topics orders': '--topics orders --quiet-for 1', '--deadline 30': '--deadline 3'}
        page.run('--dry-run', 'mirror reverse', 'mirror reverse')
        follow(east, west)
        producer = txn_wire.Producer(east.nodes, 'job')
        assert producer.send('orders', 'open') == 0
        wait_equal(east, west, 'orders')
        page.until('--deadline', status=1)
        assert producer.end() == 0
        page.run('--topics payments', 'mirror promote')


def test_a_lost_site(cluster, both):
    east, west = both
    mirror(east, west)
    west[1].stop()
    east.write('orders', *[b'late %d' % number for number in range(7)])
    east[1].kill()
    west[1].start()
    with open_page('lost-site', cluster, east, west) as page:
        west.wait_partition('dr', 'orders', state='retrying')
        page.run('--force')
        west.write('orders', b'new')
        east[1].start()
        until('the problem', lambda: 'mirror_writable_twice' in str(west.status('dr')['problems']))
        page.run('--dry-run', figures=[r'orders +0 +120 +7 '])
        page.run('mirror reverse')
        page.names['f731906-wmcb'] = re.search(r'(\S+) .* a failback', page.until('history'))[1]
        page.run('undo', figures=['back 7 records'])
        page.run('accept', 'mirror reverse')


def test_drills(cluster, both):
    east, west = both
    mirror(east, west)
    with open_page('mirror-drills', cluster, east, west) as page:
        page.run('mirror drill', 'produce')
        page.until('mirror status', status=1)
        page.run('mirror discard')
    wait_equal(east, west, 'orders')
