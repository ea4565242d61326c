# SPDX-License-Identifier: Apache-2.0
"""The examples of the page on what a mirror copies."""
import kraft
import monitoring
import pytest
import sites


@pytest.mark.slow
def test_what_is_not_copied_is_listed_and_a_stopped_partition_is_copied_anew(site):
    site.start(1)
    with kraft.Cluster() as other:
        east, west = sites.Site([other.single(extra=dict(sites.SINGLE))]), sites.Site(site.nodes)
        for topic in 'orders', 'clicks':
            east.create_topic(topic, [[1]])
        east.write('orders', *[b'v'] * 40)
        monitoring.commit(east.nodes, 'billing', 'orders', 10)
        site.admin(f'mirror create dr --source {east[1].address} --topics orders --keep')
        sites.until('the offset', lambda: west.committed('billing', 'orders') == 10)
        monitoring.commit(west.nodes, 'billing', 'orders', 25)
        with site.page('mirror-copies', {'east:19092': east[1].address}) as page:
            page.until('mirror status dr')
            site.admin('mirror pause dr')
            west.wait_partition('dr', 'orders', state='paused')
            east.write('orders', *[b'v'] * 20)
            east.admin('topics', 'trim', 'orders', '-p', '0', '--before', '50')
            site.admin('mirror resume dr')
            page.until('mirror status dr orders', status=1)
            page.run('mirror recopy')
        sites.wait_equal(east, west, 'orders')
