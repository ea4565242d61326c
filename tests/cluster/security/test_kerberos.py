# SPDX-License-Identifier: Apache-2.0
"""Kerberos logins of kcat, kraft-admin and nodes, against a real KDC."""
import json
import pathlib
import signal
import socket
import subprocess
import threading
import time

import pytest

import guarded
import kafka
import kerberos
import kraft
import moving
import quorum
import replicated
import sasl
import wire
from kerberos import REALM, SERVICE

RULES = 'RULE:[2:$1-$2](etl-.*)s/etl-//U,DEFAULT'
JAAS = 'listener.name.internal.gssapi.sasl.jaas.config'
DESCRIBE_ACLS, CLUSTER_AUTHORIZATION_FAILED = 29, 31
ANY_ACL = b'\1\xff\xff\1\xff\xff\xff\xff\1\1'  # a filter without names


def secure(node, realm, extra=None):
    """Everything but the test's own listener uses Kerberos, which is the default mechanism."""
    jaas = realm.directory / f'jaas-{node.id}'
    jaas.write_text(f'KafkaServer {{ {realm.entry(SERVICE)} }};')
    node.env = {'KAFKA_OPTS': f'-Djava.security.krb5.conf={realm.config} -Djava.security.auth.login.config={jaas}'}
    settings = {**guarded.AUTHORIZER, 'super.users': 'User:kafka;User:alice;User:ANONYMOUS', 'inter.broker.listener.name': 'INTERNAL',
                'sasl.kerberos.principal.to.local.rules': RULES, 'delegation.token.secret.key': 'key', **(extra or {})}
    return sasl.add_listeners(node, settings, controller='SASL_PLAINTEXT', INTERNAL='SASL_PLAINTEXT')


def start_three(cluster, realm, ticket_seconds=3600):
    realm.add(SERVICE, 'alice')
    realm.run('kadmin.local', 'modprinc', '-maxlife', f'{ticket_seconds}s', SERVICE)
    nodes, _ = quorum.build(cluster, combined=True, extra=replicated.SETTINGS)
    for node in nodes:
        secure(node, realm).start(wait=False)
    for node in nodes:
        node.wait_answer(60)
    brokers = replicated.Brokers(nodes)
    brokers.create_topic('events', [[1, 2, 3]])
    return brokers


def address(node):
    return f'{kraft.HOST}:{node.ports["INTERNAL"]}'


def client_file(realm, settings):
    (realm.directory / 'client').write_text(''.join(f'{key}={value}\n' for key, value in settings.items()))
    return str(realm.directory / 'client')


def admin(server, realm, settings, *args):
    return kraft.admin(server, *args, '--command-config', client_file(realm, settings), env=realm.env, check=False)


def kcat(node, realm, *args, text=None):
    realm.run('kinit', '-k', '-t', realm.keytab('alice'), 'alice')
    login = ['-Xsecurity.protocol=SASL_PLAINTEXT', '-Xsasl.kerberos.min.time.before.relogin=0']
    return subprocess.run(['kcat', '-b', address(node), *login, '-t', 'events', *args], input=text, env=realm.env,
                          capture_output=True, text=True, timeout=60, check=True).stdout


def wait_for_tickets(realm, count):
    issued = f'{SERVICE}@{REALM} for {SERVICE}@{REALM}'
    kraft.wait_for("the nodes' tickets", lambda: (realm.directory / 'kdc.log').read_text().count(issued) >= count)


def log_of(node):
    return pathlib.Path(node.log_path).read_text()


@pytest.fixture(scope='module')
def single(tmp_path_factory):
    with kerberos.Realm(tmp_path_factory.mktemp('realm')) as realm, kraft.Cluster() as cluster:
        realm.add(SERVICE, 'alice', 'etl/nightly', 'a/b/c', f'other/{kraft.HOST}')
        node = secure(cluster.add(1), realm)
        node.format(cluster.cluster_id, '--standalone')
        yield node.start(), realm
        node.stop()


def test_the_rules_name_the_user(single):
    node, realm = single

    def owner(settings):
        done = admin(address(node), realm, settings, 'tokens', 'create', '--output', 'json')
        return json.loads(done.stdout)['owner'] if done.returncode == 0 else done.stderr
    assert owner(realm.client_settings('etl/nightly')) == 'User:NIGHTLY'
    usual = {'security.protocol': 'SASL_PLAINTEXT', 'sasl.mechanisms': 'GSSAPI'}
    assert owner({**usual, 'sasl.kerberos.keytab': realm.keytab('alice'), 'sasl.kerberos.principal': 'alice'}) == 'User:alice'
    assert 'kinit' in owner(usual)
    realm.run('kinit', '-k', '-t', realm.keytab('alice'), 'alice')
    assert owner(usual) == 'User:alice'
    assert 'invalid credentials' in owner(realm.client_settings('a/b/c'))
    kraft.wait_for('the reason', lambda: f'gives no user name for a/b/c@{REALM}' in log_of(node))
    assert 'invalid credentials' in owner({**realm.client_settings('alice'), 'sasl.kerberos.service.name': 'other'})
    assert f'absent/{kraft.HOST}' in owner({**realm.client_settings('alice'), 'sasl.kerberos.service.name': 'absent'})
    kraft.wait_for('health', lambda: subprocess.run([node.program, '--health', node.config], env=node.env, check=False).returncode == 0)


def test_a_replayed_or_malformed_ticket_is_not_accepted(single):
    node, realm = single
    frames = []

    def record_the_ticket(listener):
        connection, _ = listener.accept()
        with connection, sasl.Client(node.ports['INTERNAL']) as upstream:
            while not frames or frames[-1][:2] != bytes([0, sasl.AUTHENTICATE]):
                frames.append(kraft.receive(connection, int.from_bytes(kraft.receive(connection, 4), 'big')))
                upstream.socket.sendall(wire.data(frames[-1]))
                connection.sendall(wire.data(upstream.frame()))
        listener.close()
    with socket.create_server((kraft.HOST, 0)) as listener:
        relay = threading.Thread(target=record_the_ticket, args=(listener,), daemon=True)
        relay.start()
        admin(f'{kraft.HOST}:{listener.getsockname()[1]}', realm, realm.client_settings('alice'), 'cluster')
        relay.join(60)
    with sasl.Client(node.ports['INTERNAL']) as client:
        client.handshake('GSSAPI')
        client.socket.sendall(wire.data(frames[-1]))
        assert client.frame() is None  # without an error, so that an honest client tries again
    kraft.wait_for('the reason', lambda: 'Request is a replay' in log_of(node))
    for message in b'', b'\x60' * 100000:
        with sasl.Client(node.ports['INTERNAL']) as client:
            client.handshake('GSSAPI')
            client.authenticate(message)
            assert client.error == sasl.FAILED


@pytest.mark.parametrize(('handshake', 'mutual'), [(True, True), (False, False)], ids=['as aiokafka', 'as franz-go and sarama'])
def test_a_login_without_kafka_headers(single, monkeypatch, handshake, mutual):
    """Nothing answers the last message, and its authorization id does not make NIGHTLY the super user alice."""
    node, realm = single
    cache = f'FILE:{realm.directory}/nightly'
    realm.run('kinit', '-c', cache, '-k', '-t', realm.keytab('etl/nightly'), 'etl/nightly')
    monkeypatch.setenv('KRB5_CONFIG', str(realm.config))
    monkeypatch.setenv('KRB5CCNAME', cache)
    initiator = kerberos.Initiator(mutual)
    with sasl.Client(node.ports['INTERNAL']) as client:
        assert not handshake or client.handshake('GSSAPI', 0) == wire.NONE
        client.socket.sendall(wire.data(initiator.step()))
        if mutual:
            client.socket.sendall(wire.data(initiator.step(client.frame())))
        assert client.frame()
        client.socket.sendall(wire.data(initiator.sign(b'\1\0\0\0alice')))
        response = client.call(DESCRIBE_ACLS, 1, ANY_ACL)
        assert (response.i32(), response.i16()) == (0, CLUSTER_AUTHORIZATION_FAILED)


def test_only_a_ticket_may_be_large_before_a_handshake(single):
    node, _ = single
    for frame, reason in (bytes([0, 18]) + bytes(20000), 'a request before the login'), (b'\x60' * 20000, 'mechanism=GSSAPI'):
        before = log_of(node).count(reason)
        with sasl.Client(node.ports['INTERNAL']) as client:
            client.socket.sendall(wire.data(frame))
            assert client.frame() is None
        kraft.wait_for('the reason', lambda: log_of(node).count(reason) > before)  # noqa: B023


def test_the_check_names_what_is_wrong(single):
    node, realm = single
    cases = [({}, 'is good'),
             ({JAAS: realm.entry('kafka/elsewhere', realm.keytab(SERVICE))}, f'no key for that principal, only for {SERVICE}@{REALM}'),
             ({JAAS: realm.entry(SERVICE, realm.directory / 'absent')}, f'{realm.directory}/absent'),
             ({JAAS: realm.entry(SERVICE, realm.config)}, f'keytab {realm.config}'),
             ({JAAS: 'com.sun.security.auth.module.Krb5LoginModule required useTicketCache=true;'}, 'needs a keytab'),
             ({JAAS: realm.entry(SERVICE)[:-1] + ' serviceName=a;', 'sasl.kerberos.service.name': 'b'}, 'serviceName is a'),
             ({'sasl.kerberos.principal.to.local.rules': 'DEFAULT,RULE:[1:$2]'}, 'rules, rule 2')]
    for settings, words in cases:
        done = subprocess.run([node.program, node.config, '--check-config', *(f'--override={k}={v}' for k, v in settings.items())],
                              env=node.env, capture_output=True, text=True, timeout=60, check=False)
        assert words in done.stdout + done.stderr and (done.returncode == 0) == (not settings), done


def test_the_library_is_loaded_only_for_kerberos(cluster, single):
    plain = sasl.single(cluster, {'sasl.enabled.mechanisms': 'SCRAM-SHA-256'}, SASL='SASL_PLAINTEXT').start()
    assert ['libgssapi' in pathlib.Path(f'/proc/{node.process.pid}/maps').read_text() for node in (plain, single[0])] == [False, True]


def test_three_nodes_fail_over_while_the_kdc_hangs(cluster, tmp_path):
    with kerberos.Realm(tmp_path) as realm:
        brokers = start_three(cluster, realm)
        kcat(brokers[1], realm, '-P', text='one\n')
        brokers.wait_equal('events', [1, 2, 3])
        assert kcat(brokers[2], realm, '-C', '-e') == 'one\n'
        wait_for_tickets(realm, 6)  # two listeners on each node
        realm.process.send_signal(signal.SIGSTOP)
        brokers[1].kill()
        assert brokers.produce('events', wire.batch()) == 1
        brokers.wait_equal('events', [2, 3])
    assert [node.id for node in cluster.nodes if 'authentication failed' in log_of(node)] == []


def test_a_refused_ticket_is_replaced_after_a_new_keytab(cluster, tmp_path):
    with kerberos.Realm(tmp_path) as realm:
        realm.add(SERVICE, 'alice')
        (controller,), (broker,) = quorum.build(cluster, controllers=1)
        kraft.start_all([secure(controller, realm), secure(broker, realm)])
        realm.rekey(SERVICE)
        assert admin(address(broker), realm, realm.client_settings('alice'), 'topics', 'list').returncode == 0
        controller.stop()
        controller.start()
        kraft.wait_for('a new login', lambda: quorum.create_topic(broker, 'events', check=False).returncode == 0, 60)
        assert 'authentication failed' in log_of(controller)


@pytest.mark.extended
@pytest.mark.timeout(900)
def test_java_and_kcat_across_expiry_an_outage_and_a_new_keytab(cluster, tmp_path):
    seconds, written = 30, []

    def write_with_both(text):
        kcat(brokers[1], realm, '-P', text=f'kcat {text}\n')
        kafka.java(*realm.java_options(), 'org.apache.kafka.tools.ConsoleProducer', '--topic', 'events', '--sync',
                   '--bootstrap-server', address(brokers[2]), '--command-config', client_file(realm, realm.client_settings('alice')),
                   input=f'java {text}\n', timeout=180)
        written.extend([f'kcat {text}', f'java {text}'])

    def restart(node):
        node.stop()
        node.start()
        brokers.wait_isr('events', [1, 2, 3])

    with kerberos.Realm(tmp_path) as realm:
        brokers = start_three(cluster, realm, seconds)
        write_with_both('first')
        time.sleep(seconds)
        restart(brokers[3])
        write_with_both('after the expiry')
        realm.stop()
        time.sleep(seconds + 1)
        written.append('during the outage')
        brokers.produce('events', wire.batch([written[-1].encode()]))
        brokers.wait_equal('events', [1, 2, 3])
        assert all('Kerberos ticket request failed' in log_of(node) for node in cluster.nodes)
        realm.start()
        realm.rekey(SERVICE)
        write_with_both('with a new keytab')
        restart(brokers[1])
        # The new leader's high watermark waits for a follower that may not have asked the KDC again yet.
        kraft.wait_for('every record', lambda: kcat(brokers[3], realm, '-C', '-e').splitlines() == written, 60, 0.5)


@pytest.mark.extended
@pytest.mark.timeout(900)
def test_a_broker_joins_kafka_by_kerberos_and_accepts_its_tokens(cluster, tmp_path):
    with kerberos.Realm(tmp_path) as realm:
        realm.add(SERVICE, 'alice')
        settings = {'sasl.kerberos.service.name': 'kafka', 'sasl.enabled.mechanisms': 'GSSAPI,SCRAM-SHA-256', 'log.cleaner.dedupe.buffer.size': 4 << 20}
        stock = secure(cluster.add(1), realm, settings)
        stock.format(cluster.cluster_id, '--standalone')
        stock.program, stock.extra_arguments = 'java', moving.Release('4.4.0').arguments(*stock.env['KAFKA_OPTS'].split(), *realm.java_options(), 'kafka.Kafka')
        broker = secure(cluster.add(2, roles='broker', bootstrap=stock.bootstrap), realm, settings)
        broker.format(cluster.cluster_id, '--no-initial-controllers')
        stock.start(wait=False)
        try:
            kraft.wait_for('Kafka', lambda: admin(address(stock), realm, realm.client_settings('alice'), 'tokens', 'list').returncode == 0, 400, 2)
            token = json.loads(admin(address(stock), realm, realm.client_settings('alice'), 'tokens', 'create', '-o', 'json').stdout)
            broker.start(wait=False).wait_answer(120)
            login = sasl.client_file(tmp_path / 'token', 'SCRAM-SHA-256', extra={
                'sasl.jaas.config': sasl.login_entry('SCRAM-SHA-256', token['id'], token['hmac'], tokenauth='true')})
            kraft.admin(address(broker), 'apis', '-F', login)
            brokers = replicated.Brokers([stock, broker])
            brokers.create_topic('events', [[1, 2], [2, 1]])
            for partition in 0, 1:
                brokers.produce('events', wire.batch(), partition)
                brokers.wait_equal('events', [1, 2], partition)
            broker.stop()
        finally:
            stock.kill()
