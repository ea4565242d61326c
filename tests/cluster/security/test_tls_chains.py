# SPDX-License-Identifier: Apache-2.0
"""The authorities that a node's certificates depend on, and the starts that the clock would fail."""
import json
import re
import signal
import time
import types

import pytest

import certificates
import kraft
import monitoring
import nemeses
import quorum
import sasl
import tls_node
from certificates import install

KEYS, TRUST = 'ssl.keystore.location', 'ssl.truststore.location'
METRIC = 'kraft_tls_authority_expiry_timestamp_seconds'
DAY = 86400


@pytest.fixture(scope='module')
def pki(tmp_path_factory):
    """A root, an intermediate authority and a node's certificate, all valid for 30 days."""
    folder = tmp_path_factory.mktemp('chains')
    root, other = certificates.Authority(folder), certificates.Authority(folder)
    middle = certificates.Authority(folder, root)
    return types.SimpleNamespace(folder=folder, root=root, other=other, middle=middle, node=middle.issue('node'))


def subject(authority):
    return f'CN={authority.directory.name}'


def authorities(node, problem):
    """The subject and the store of each authority that health names, by listener."""
    report = json.loads(kraft.admin(node.address, 'health', '--output', 'json', check=False).stdout)
    said = ' '.join(found['message'] for found in report['problems'] + report['warnings'] if found['problem'] == problem)
    return {listener.lower(): (name, store) for name, store, listener in re.findall(r'authority "(.*?)" in the (.*?) of listener ([\w:-]+)', said)}


def problems(through, *options):
    return json.loads(kraft.admin(through.address, 'health', '--output', 'json', *options, check=False).stdout)['problems']


def blockers(through, node, *options):
    done = kraft.admin(through.address, 'brokers', 'can-restart', str(node.id), *options, '--output', 'json', check=False)
    assert done.stdout, done.stderr
    return {reason['risk']: reason['message'] for reason in json.loads(done.stdout)['reasons'] if reason['blocking']}


def test_only_the_authorities_that_a_chain_needs_call_for_a_person(cluster, pki, tmp_path):
    def stores(chain, *trusted):
        return {KEYS: pki.node.store(*chain)} | ({TRUST: install(pki.node.store() + '.trust', *trusted)} if trusted else {})

    root, middle, other = pki.root, pki.middle, pki.other
    old_root, old_middle, old_other, old_cross = root.certify(-DAY), middle.certify(-DAY), other.certify(-DAY), root.certify(-DAY, other)
    public = certificates.Authority(tmp_path)
    sound = {'unrelated': stores([middle.cert], old_other, root.cert), 'twin': stores([middle.cert], old_root, root.cert),
             'sent_twin': stores([middle.cert, old_root], root.cert), 'middle_twin': stores([old_middle, middle.cert], root.cert),
             'crossed': stores([middle.cert, old_cross], old_other, root.cert),
             'public': {KEYS: public.issue('node').store(public.certify(-DAY, other))}}
    expired = {'root': stores([middle.cert, root.cert], old_root), 'middle': stores([old_middle], root.cert),
               'above_anchor': stores([], middle.cert, old_root), 'needs_cross': stores([middle.cert, old_cross], other.cert),
               'sent_root': stores([middle.cert, old_root])}
    node = tls_node.prepare(cluster, sound | expired | {'soon': stores([middle.certify(3 * DAY)], root.certify(5 * DAY))})
    node.env = {'SSL_CERT_FILE': public.cert}
    monitoring.enable(node).start()
    assert authorities(node, 'certificate_expired') == {
        'root': (subject(root), 'trust store'), 'middle': (subject(middle), 'key store'), 'above_anchor': (subject(root), 'trust store'),
        'needs_cross': (subject(root), 'key store'), 'sent_root': (subject(root), 'key store')}
    assert authorities(node, 'certificate_expiring') == {'soon': (subject(middle), 'key store')}
    metrics = monitoring.Metrics(node)
    assert [round((end - time.time()) / DAY) for end in metrics.values(METRIC, listener='SOON', subject=subject(middle))] == [3]
    assert {name: [round((end - time.time()) / DAY) for end in metrics.values(METRIC, listener=name.upper())] for name in sound} == {n: [30] for n in sound}
    assert tls_node.is_served(node.ports['middle_twin'], root.context()) and not tls_node.is_served(node.ports['middle'], root.context())
    assert blockers(node, node) == {}  # it would start as it has


def test_the_stores_that_a_node_connects_with_are_watched(cluster, pki, tmp_path):
    soon, registry = pki.node.store(pki.middle.certify(3 * DAY)), 'kraft.schema.registry.'
    bundle = install(tmp_path / 'bundle', pki.other.certify(-DAY), pki.root.certify(3 * DAY))
    node = monitoring.single(cluster, {
        'kraft.mirror.dr.security.protocol': 'SSL', 'kraft.mirror.dr.hosts': kraft.HOST, f'kraft.mirror.dr.{KEYS}': soon,
        f'{registry}url': f'https://{kraft.HOST}:{kraft.free_ports(1)[0]}', registry + KEYS: install(tmp_path / 'registry', soon),
        'rsm.config.storage.s3.bucket.name': 'unused', 'rsm.config.storage.s3.endpoint.url': f'https://{kraft.HOST}:{kraft.free_ports(1)[0]}',
        'kraft.store.ca.file': bundle})
    middle = subject(pki.middle), 'key store'
    assert authorities(node, 'certificate_expiring') == {'mirror:dr': middle, 'schema-registry': middle, 'object-store': (subject(pki.root), 'trust store')}
    install(bundle, bundle, pki.root.cert)
    install(tmp_path / 'registry', pki.node.pem)
    kraft.wait_for('the renewed stores', lambda: list(authorities(node, 'certificate_expiring')) == ['mirror:dr'], step=0.2)
    assert authorities(node, 'certificate_expired') == {}


def test_a_new_certificate_with_an_expired_chain_is_refused(cluster, pki):
    store, renewed = pki.node.store(pki.middle.cert), pki.middle.issue('node')
    node = tls_node.prepare(cluster, {'ssl': {KEYS: store, **pki.root.properties()}}).start()
    install(store, renewed.store(pki.middle.certify(-DAY)))
    tls_node.wait_logged(node, f'depends on the authority {subject(pki.middle)} in the key store, which has expired')
    assert tls_node.certificate_of(node.ports['ssl'], pki.root.context()) == pki.node.der


class Clock:
    """The wall clock of some nodes, which can be set while they run."""

    def __init__(self, path, nodes):
        if not nemeses.faketime():
            pytest.skip('libfaketime is not installed')
        if kraft.SANITIZED:
            pytest.skip("a sanitizer's library must be the first that is loaded")
        self.path = path
        self.set(0)
        for node in nodes:
            node.env = {'LD_PRELOAD': nemeses.faketime(), 'FAKETIME_TIMESTAMP_FILE': str(path), 'FAKETIME_CACHE_DURATION': '1',
                        'FAKETIME_DONT_FAKE_MONOTONIC': '1', 'NO_FAKE_STAT': '1'}

    def set(self, days):
        self.path.with_suffix('.new').write_text(f'{days:+d}d\n')
        self.path.with_suffix('.new').replace(self.path)


def test_a_renewed_authority_is_sent_once_it_is_valid(cluster, pki, tmp_path):
    store = pki.node.store(pki.middle.certify(3 * DAY), pki.middle.certify(90 * DAY, starts_in=DAY))
    node = tls_node.prepare(cluster, {'ssl': {KEYS: store}})
    clock = Clock(tmp_path / 'clock', [node])
    assert list(authorities(node.start(), 'certificate_expiring')) == ['ssl'] and tls_node.is_served(node.ports['ssl'], pki.root.context())
    clock.set(2)
    kraft.wait_for('the end of the warning', lambda: not authorities(node, 'certificate_expiring'), step=0.2)


@pytest.mark.slow
def test_a_restart_is_refused_while_the_clock_is_outside_the_chains_dates(cluster, pki, tmp_path):
    stores = {KEYS: pki.node.store(pki.middle.certify(DAY)), **pki.root.properties()}
    node = tls_node.prepare(cluster, {'nodes': stores}, {'inter.broker.listener.name': 'NODES'})
    clock = Clock(tmp_path / 'clock', [node])
    assert blockers(node.start(), node) == {}
    for days, reason in (2, 'certificate has expired'), (-20 * 365, 'certificate is not yet valid'):
        clock.set(days)
        kraft.wait_for('a refusal', lambda reason=reason: reason in blockers(node, node).get('next_start_fails', ''), step=0.2)
        clock.set(0)
        kraft.wait_for('its end', lambda: blockers(node, node) == {}, step=0.2)


@pytest.mark.slow
def test_a_restart_is_refused_once_the_nodes_token_has_expired(cluster, tmp_path):
    key, token = sasl.Key(tmp_path, 'key'), tmp_path / 'token'
    token.write_text(key.token(seconds=DAY))
    (tmp_path / 'keys').write_text(json.dumps({'keys': [key.public]}))
    node = sasl.single(cluster, {
        'sasl.enabled.mechanisms': 'OAUTHBEARER', 'sasl.mechanism.inter.broker.protocol': 'OAUTHBEARER', 'inter.broker.listener.name': 'NODES',
        'sasl.oauthbearer.jwks.endpoint.url': (tmp_path / 'keys').as_uri(), 'sasl.oauthbearer.token.endpoint.url': token.as_uri(),
        'sasl.oauthbearer.expected.issuer': 'issuer', 'sasl.oauthbearer.expected.audience': 'kafka'}, (), NODES='SASL_PLAINTEXT')
    clock = Clock(tmp_path / 'clock', [node])
    assert blockers(node.start(), node) == {}
    clock.set(2)
    kraft.wait_for('a refusal', lambda: 'token has expired' in blockers(node, node).get('next_start_fails', ''), step=0.2)
    token.write_text(key.token(seconds=3 * DAY))
    kraft.wait_for('its end', lambda: blockers(node, node) == {}, step=0.2)


@pytest.mark.slow
@pytest.mark.parametrize('combined', [True, False])
def test_a_restart_is_refused_until_the_voters_have_new_certificates(cluster, pki, tmp_path, combined):
    old = pki.root.issue('node', seconds=DAY)
    voters, brokers = quorum.build(cluster, 3 if combined else 1, combined=combined)
    for node in cluster.nodes:
        node.extra = node.extra | {'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SSL', **pki.root.properties(),
                                   KEYS: install(f'{node.data}.pem', old.pem)}
        node.write_config()
    clock, broker = Clock(tmp_path / 'clock', cluster.nodes), brokers[0]
    for node in cluster.nodes:
        node.start(wait=False)
    for node in brokers:
        node.wait_answer(60)
    kraft.wait_for('a safe restart', lambda: blockers(broker, broker) == {}, step=0.2)
    install(f'{broker.data}.pem', pki.node.pem)
    clock.set(2)
    kraft.wait_for('a refusal', lambda: list(blockers(broker, broker)) == ['certificate_expired'], step=0.2)
    others = [node for node in voters if node is not broker]
    for node in others:  # a running node refuses another subject, although it would start with it
        install(f'{node.data}.pem', pki.root.issue('renamed').pem)

    def would_start(node):
        return node.id not in [found.get('node') for found in problems(broker) if found['problem'] == 'next_start_fails']

    kraft.wait_for('stores that only a start loads', lambda: all(map(would_start, others)), step=0.2)
    assert list(blockers(broker, broker)) == ['certificate_expired']
    for node in voters:
        install(f'{node.data}.pem', pki.node.pem)
    kraft.wait_for('its end', lambda: blockers(broker, broker) == {}, step=0.2)


def test_a_running_node_that_cannot_be_asked_is_not_restarted(cluster, pki, tmp_path):
    _, (first, second) = quorum.build(cluster, 1, 2)
    for node in first, second:
        node.tls = types.SimpleNamespace(address=f'{kraft.HOST}:{kraft.free_ports(1)[0]}')
        listeners = f'PLAINTEXT://{node.address},SSL://{node.tls.address}'
        node.extra = node.extra | {'listeners': listeners, 'advertised.listeners': listeners, 'ssl.client.auth': 'required',
                                   'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL',
                                   TRUST: install(f'{node.data}.trust', pki.root.cert), KEYS: install(f'{node.data}.pem', pki.node.pem)}
        node.write_config()
    keys, trust = f'{second.data}.pem', f'{second.data}.trust'
    install(keys, pki.middle.issue('node', expired=True).pem)
    for node in cluster.nodes:
        node.start(wait=False)
    options = '--command-config', tls_node.write_properties(tmp_path / 'admin', {'security.protocol': 'SSL', **pki.node.properties()})
    first.wait_answer(60)
    second.wait_answer(60)

    def wait_refusal(risk, words):
        kraft.wait_for(words, lambda: words in blockers(first.tls, second, *options).get(risk, ''), step=0.2)
        assert [(found['problem'], found['node'], words in found['message']) for found in problems(first.tls, *options)] == [(risk, second.id, True)]

    wait_refusal('certificate_expired', '"CN=node" in the server\'s key store')
    assert list(blockers(first.tls, first, *options)) == ['certificate_expired']
    assert blockers(first, first) == {}  # asked on another listener, it tells that the nodes do not use this one
    install(keys, pki.node.pem)
    kraft.wait_for('the renewal', lambda: blockers(first.tls, second, *options) == {}, step=0.2)
    install(keys, pki.node.store(pki.middle.certify(-DAY)))
    wait_refusal('certificate_expired', f'the authority "{subject(pki.middle)}"')
    install(keys, pki.other.issue('node').pem)
    wait_refusal('broker_unreachable', 'unable to get local issuer certificate')
    assert blockers(first.tls, first, *options) == {}
    install(keys, pki.node.pem)
    install(trust, pki.other.cert)
    wait_refusal('broker_unreachable', 'unknown ca')
    second.signal(signal.SIGSTOP)
    assert blockers(first.tls, second, *options, '--timeout', '2') == {}
    second.signal(signal.SIGCONT)
