# SPDX-License-Identifier: Apache-2.0
"""Who may see records and ACLs in the console of a cluster with logins."""
import concurrent.futures
import types

import certificates
import guarded
import kraft
import monitoring
import pytest
import replicated
import sasl
import viewing
import wire
from monitoring import until
from viewing import Viewer

READING = [(route, {'topic': 'orders', 'partition': 0, 'offset': 0}) for route in ('positions', 'records', 'record')]
SETTINGS = {**viewing.RECORDS_ON, **guarded.AUTHORIZER, 'super.users': 'User:ANONYMOUS;User:node'}


def start(cluster, settings, options=(), **protocols):
    node = sasl.add_listeners(monitoring.enable(cluster.add(1)), {**SETTINGS, **settings}, **protocols)
    node.format(cluster.cluster_id, '--standalone', *options)
    brokers = replicated.Brokers([node.start()])
    brokers.create_topic('orders', [[1]])
    brokers.produce('orders', wire.batch([b'secret']))
    return node


def grant(node, user, operation, *options, verb='add'):
    """The broker has applied it when this returns."""
    acl = ('--principal', f'User:{user}', '--operation', operation, *options)
    kraft.admin(node.address, 'acls', verb, *acl)
    kraft.wait_for('the ACL', lambda: bool(guarded.acls(node, 'list', *acl)) == (verb == 'add'))


@pytest.fixture(scope='module')
def site(tmp_path_factory):
    """ANONYMOUS is a super user here, which must not help a viewer."""
    with kraft.Cluster() as cluster, sasl.Provider(tmp_path_factory.mktemp('keys')) as provider:
        node = start(cluster, {
            **provider.settings, **sasl.listener_settings('USERS', sasl.MECHANISMS), 'listener.name.users.plain.sasl.jaas.config': guarded.jaas(['bob']),
            **sasl.listener_settings('PEERS', ['PLAIN']), 'listener.name.peers.plain.sasl.jaas.config': guarded.jaas(['node', 'peer'], 'node'),
            'inter.broker.listener.name': 'PEERS', 'sasl.mechanism.inter.broker.protocol': 'PLAIN',
            'listener.name.users.scram-sha-256.connections.max.reauth.ms': 1,
        }, ['--add-scram=SCRAM-SHA-512=[name=alice,password=a:é]', '--add-scram=SCRAM-SHA-256=[name=dave,password=brief]'],
            USERS='SASL_PLAINTEXT', PEERS='SASL_PLAINTEXT')
        grant(node, 'alice', 'read', '--topic', 'orders')
        yield types.SimpleNamespace(node=node, key=provider.keys[0])
        node.stop()


def logged_in(node, *credentials, source=None, **token):
    viewer = Viewer(node, source=source)
    assert viewer.log_in(*credentials, **token) is None
    return viewer


def refusals(viewer):
    return {viewer.refusal(route, **query) for route, query in READING}


@pytest.mark.parametrize('identity', ['anonymous', 'Session ', 'Session ' + 'A' * 32, 'Basic Ym9iOnBhc3N3b3Jk'])
def test_nothing_is_shown_without_a_session(site, identity):
    viewer = Viewer(site.node, identity)
    assert refusals(viewer) == {viewer.refusal('acls')} == {'login_required'} and viewer.status == 403
    assert viewer.ask('viewer') == {'records': True, 'actions': False, 'schemas': False, 'acls': True, 'password_login': True, 'token_login': True,
                                    'user': None}


def test_a_login_gives_the_rights_of_that_user_until_the_logout(site):
    viewer = logged_in(site.node, 'alice', 'a:é')
    assert viewer.values('orders') == viewer.values('orders') == ['secret'] and viewer.ask('viewer')['user'] == 'alice'
    assert viewer.refusal('acls') == viewer.refusal('positions', topic='missing') == 'denied'
    viewer.ask('logout')
    assert refusals(viewer) == {'login_required'}
    until('the audit lines', lambda: 'console logout by=User:alice' in site.node.log_tail(1000))
    log = site.node.log_tail(1000)
    assert 'console login by=User:alice from=127.0.0.1 mechanism=SCRAM-SHA-512' in log
    assert log.count('records viewed by=User:alice from=127.0.0.1 topic=orders') == 1 and viewer.identity[8:] not in log


def test_rights_are_checked_for_each_request_and_address(site):
    bob = logged_in(site.node, 'bob', 'password')
    grant(site.node, 'bob', 'write', '--topic', 'orders')
    assert refusals(bob) == {'denied'}
    grant(site.node, 'bob', 'read', '--topic', 'orders', '--host', '127.0.0.2')
    elsewhere = Viewer(site.node, bob.identity, '127.0.0.2')
    assert elsewhere.values('orders') == ['secret'] and refusals(bob) == {'denied'}
    grant(site.node, 'bob', 'read', '--topic', 'orders', '--host', '127.0.0.2', verb='remove')
    assert refusals(elsewhere) == {'denied'}
    grant(site.node, 'bob', 'describe', '--cluster')
    until('the ACLs', lambda: [(row['resource'], row['operation']) for row in bob.ask('acls', search='bob')['rows']] == [
        ('kafka-cluster', 'DESCRIBE'), ('orders', 'WRITE')])
    until('the denial in the log', lambda: 'User:bob is Denied operation = READ from host = 127.0.0.2' in site.node.log_tail(1000))


def test_a_new_password_or_a_deletion_ends_the_session(site):
    def set_password(password):
        kraft.admin(site.node.address, 'users', 'set', '--user', 'carol', '--mechanism', 'SCRAM-SHA-512', input=password)
    set_password('first')
    kraft.wait_for('the user', lambda: sasl.accepts(site.node.ports['USERS'], 'SCRAM-SHA-512', 'carol', 'first'))
    carol = logged_in(site.node, 'carol', 'first')
    assert refusals(carol) == {'denied'}
    set_password('second')
    until('the end of the session', lambda: refusals(carol) == {'login_required'})
    carol = logged_in(site.node, 'carol', 'second')
    kraft.admin(site.node.address, 'users', 'delete', 'carol')
    until('the end of the session', lambda: refusals(carol) == {'login_required'})


def test_a_session_ends_with_its_token_or_the_listeners_limit(site):
    viewer = logged_in(site.node, token=site.key.token(seconds=600))
    assert viewer.values('orders') == ['secret']
    assert viewer.ask('login', f'Bearer {site.key.token(seconds=600)}')['lifetime_ms'] <= 630_000  # with the allowed clock skew
    assert refusals(viewer) == {None}
    brief = logged_in(site.node, 'dave', 'brief')
    until('the end of the session', lambda: refusals(brief) == {'login_required'})


def test_a_user_has_a_bounded_number_of_sessions(site):
    alice = logged_in(site.node, 'alice', 'a:é')
    sessions = [logged_in(site.node, 'bob', 'password') for _ in range(140)]
    assert sum(bool(viewer.ask('viewer')['user']) for viewer in sessions[-20:]) == 8 and alice.ask('viewer')['user']


@pytest.mark.parametrize('header', ['anonymous', 'Basic !', 'Basic Og==', 'Basic Ym9i', 'Basic Ym9iAHg6eQ=='])
def test_malformed_credentials_are_refused(site, header):
    assert Viewer(site.node, header).refusal('login') == 'malformed'


def test_failures_are_throttled_by_address_and_user_and_logged_without_secrets(site):
    viewer = Viewer(site.node, source='127.0.0.3')
    failures = [viewer.log_in('alice', 'hunter2'), viewer.log_in('hunter2', 'x'), viewer.log_in('peer', 'password'), viewer.log_in(token='hunter2'),
                viewer.log_in('bob', '')]
    assert failures == ['login_failed'] * 5

    def guess(user):
        return Viewer(site.node, source='127.0.0.3').log_in(user, 'guess')
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        assert 'throttled' in list(pool.map(guess, ['alice'] * 12))
        assert viewer.log_in('bob', 'password') is None
        assert 'throttled' in list(pool.map(guess, map(str, range(200))))
    logged_in(site.node, 'bob', 'password')
    until('the log line', lambda: 'listener=HTTP client=127.0.0.3 user=alice reason="wrong password"' in site.node.log_tail(1000))
    assert 'hunter2' not in site.node.log_tail(1000)


@pytest.mark.parametrize('allowed', [False, True])
def test_passwords_need_tls_beyond_loopback(cluster, allowed):
    port, = kraft.free_ports(1)
    node = start(cluster, {**sasl.listener_settings('USERS', ['PLAIN']), 'kraft.http.console': 'open', 'kraft.http.login.plaintext': allowed,
                           'http.listener': f'0x7f.1:{port}'}, USERS='SASL_PLAINTEXT')  # a spelling that is not known as loopback
    node.http_port = port
    viewer = Viewer(node)
    assert viewer.ask('viewer')['password_login'] == allowed
    assert refusals(viewer) == {'login_required' if allowed else 'login_impossible'}
    assert viewer.log_in('alice', sasl.PASSWORDS['alice']) == (None if allowed else 'login_impossible')


def test_client_certificates_without_sasl_leave_records_closed(cluster, tmp_path):
    authority = certificates.Authority(tmp_path)
    node = start(cluster, {**authority.properties(), **authority.issue('node').properties(), 'ssl.client.auth': 'required'}, USERS='SSL')
    assert refusals(Viewer(node)) == {Viewer(node).refusal('acls')} == {'login_impossible'}


def test_without_logins_the_acls_of_anonymous_apply(cluster):
    node = start(cluster, {'super.users': 'User:nobody', 'allow.everyone.if.no.acl.found': 'true'})
    assert Viewer(node).values('orders') == ['secret']
    grant(node, 'alice', 'read', '--topic', 'orders')
    assert refusals(Viewer(node)) == {'denied'}


def test_users_and_quotas_need_the_rights_of_their_apis_and_show_no_secret(site):
    assert Viewer(site.node).refusal('users') == Viewer(site.node).refusal('quotas') == 'login_required'
    kraft.admin(site.node.address, 'quotas', 'set', '--default-user', '--client', 'etl', '--quota', 'request_percentage=12.5')
    alice = logged_in(site.node, 'alice', 'a:é', source='127.0.0.9')
    assert alice.refusal('users') == alice.refusal('quotas') == 'denied'
    grant(site.node, 'alice', 'describe', '--cluster', '--host', '127.0.0.9')
    assert alice.ask('users', search='alice')['rows'] == [{'user': 'alice', 'mechanism': 'SCRAM-SHA-512', 'iterations': 4096}]
    assert alice.refusal('quotas') == 'denied'
    grant(site.node, 'alice', 'describe-configs', '--cluster', '--host', '127.0.0.9')
    until('the quota', lambda: alice.ask('quotas')['rows'] == [
        {'user': '<default>', 'client_id': 'etl', 'ip': None, 'quota': 'request_percentage', 'value': 12.5}])
