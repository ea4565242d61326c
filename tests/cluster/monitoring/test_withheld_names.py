# SPDX-License-Identifier: Apache-2.0
"""A node with an authorizer names topics, groups, users and clients only to a scraper that may know them."""
import concurrent.futures
import re
from pathlib import Path

import pytest

import kraft
import monitoring
import node_logins
import wire
from monitoring import request, until

TOKEN = 'a-token-of-some-length'
BEARER = {'Authorization': f'Bearer {TOKEN}'}
WITH_TOKEN = {'kraft.http.token': TOKEN}
WITHHELD = 'kraft_metrics_series_withheld'
ELSEWHERE = '0x7f.1'  # a spelling that is not known as loopback


def start(cluster, host, settings):
    node = monitoring.enable(cluster.add(1), {'offsets.topic.replication.factor': 1, **node_logins.AUTHORIZER, **settings})
    node.extra['http.listener'] = f'{host}:{node.http_port}'
    node.format(cluster.cluster_id, '--standalone')
    node.start()
    kraft.admin(node.address, 'topics', 'create', 'hidden-topic')
    return node


def scrape(node, headers=None):
    return request(node.http_port, '/metrics', headers).text


def families(text):
    return set(re.findall(r'^# TYPE (\w+)', text, re.M))


@pytest.mark.parametrize(('host', 'settings', 'is_named'), [
    (ELSEWHERE, {}, False), (ELSEWHERE, {'kraft.http.metrics': 'auto'}, False), (kraft.HOST, WITH_TOKEN, False), (kraft.HOST, {}, True),
    (ELSEWHERE, WITH_TOKEN | {'kraft.http.metrics': 'open'}, True), (ELSEWHERE, {'kraft.http.console': 'open'}, True),
    (ELSEWHERE, {'authorizer.class.name': None}, True)])
def test_the_settings_decide_and_not_the_address_of_the_scraper(cluster, host, settings, is_named):
    """The request comes over loopback, as a sidecar's does."""
    node = start(cluster, host, settings)
    until('the replica', lambda: re.search(r'^kafka_server_replicamanager_leadercount [1-9]', scrape(node), re.M))
    assert [('hidden-topic' in text, f'\n{WITHHELD} 0\n' in text) for text in (scrape(node), scrape(node, {'Authorization': 'Bearer '}))] == [
        (is_named, is_named)] * 2


def test_without_the_token_no_path_names_anything_and_the_totals_stay(cluster):
    node = start(cluster, kraft.HOST, WITH_TOKEN)
    kraft.admin(node.address, 'quotas', 'set', '--user', 'ANONYMOUS', '--client', 'hidden-client', '--quota', 'producer_byte_rate=10M')
    with monitoring.Named(node.port, 'hidden-client') as client:
        until('the quota', lambda: client.produce('hidden-topic', wire.batch()) and 'hidden-client' in scrape(node, BEARER))
    monitoring.commit([node], 'hidden-group', 'hidden-topic', 0)
    until('the lag', lambda: 'kafka_consumergroup_lag{consumergroup="hidden-group"' in scrape(node, BEARER))
    assert 'hidden-topic-0' in request(node.http_port, '/can-restart?strict=1', BEARER).text

    routes = re.findall(r'^    \{"(/[^"]*)"', Path(kraft.TOP, 'core/monitor/monitor.c').read_text(), re.M)
    assert len(routes) > 40
    for headers in {}, {'Authorization': 'Bearer wrong', 'Kraft-Viewer': 'anonymous'}:
        assert [path for path in routes if re.search('hidden-|ANONYMOUS', request(node.http_port, path, headers).text)] == []
    reason, = (one for one in monitoring.get(node, '/can-restart')['reasons'] if 'partitions' in one)
    assert reason['count'] > 0 and reason['partitions'] == []

    named, bare = scrape(node, BEARER), monitoring.Metrics(node)
    total = 'kafka_server_brokertopicmetrics_bytesin_total'
    assert bare.values(total) == [float(re.search(rf'^{total} (\d+)', named, re.M)[1])] and bare.values(WITHHELD)[0] > 0
    for family in families(named) - families(scrape(node)):
        assert all(re.search(r'[{,](topic|group|consumergroup|user)="', line) for line in re.findall(rf'^{family}[{{ ].*', named, re.M))

    with concurrent.futures.ThreadPoolExecutor(8) as pool:  # scrapes that wait together share a rendering
        assert list(pool.map(lambda headers: 'hidden-' in scrape(node, headers), [BEARER, {}] * 20)) == [True, False] * 20
