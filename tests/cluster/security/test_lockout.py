# SPDX-License-Identifier: Apache-2.0
"""The controller refuses to take away a login or right that the nodes or the last administrator need."""
import base64
import hashlib

import certificates
import guarded
import kraft
import node_logins
import pytest
import quorum
import sasl
import wire
from node_logins import AUTHORIZER, MECHANISM

OPEN = {**AUTHORIZER, 'allow.everyone.if.no.acl.found': 'true'}


def refusal(node, *args, **options):
    done = kraft.admin(node.address, *args, check=False, **options)
    assert done.returncode == 1 and 'POLICY_VIOLATION' in done.stderr and '--force' in done.stderr, done.stdout + done.stderr
    return done.stderr


def wait_for_users(node, user, text):
    """Until the controller knows these nodes, and no others, to log in as the user."""
    kraft.wait_for(text, lambda: text in kraft.admin(node.address, 'users', 'delete', user, '--dry-run', check=False).stderr, 30, 0.1)


def test_no_command_takes_the_login_of_a_node_or_changes_anything_before_it_is_refused(cluster, tmp_path):
    node = node_logins.start(cluster, controllers=1, combined=True)[1]
    wait_for_users(node, 'node', 'is the login of node 1,')
    before = kraft.admin(node.address, 'users', 'list').stdout
    (tmp_path / 'users.yaml').write_text('users: []\ntopics: [{name: orders}]\n')
    assert 'without it' in refusal(node, 'users', 'delete', 'node')
    assert 'with another password' in refusal(node, 'users', 'set', 'node', input='another')
    assert 'is the login of node 1,' in refusal(node, 'apply', str(tmp_path / 'users.yaml'), '--prune', 'users')
    assert kraft.admin(node.address, 'users', 'list').stdout == before
    assert 'orders' not in kraft.admin(node.address, 'topics', 'list').stdout
    assert sasl.accepts(node.controller_port, MECHANISM, 'node', 'node-secret')

    kraft.admin(node.address, 'users', 'set', 'node', '--iterations', '5000', input='node-secret')
    kraft.admin(node.address, 'users', 'delete', 'node', '--mechanism', 'SCRAM-SHA-256')
    kraft.admin(node.address, 'health', '--wait', '30')
    refusal(node, 'users', 'delete', 'node')
    kraft.admin(node.address, 'apply', str(tmp_path / 'users.yaml'), '--prune', 'users', '--force')
    assert 'credential of node does not exist' in kraft.admin(node.address, 'health', check=False).stdout


@pytest.mark.slow
def test_the_password_rotation_of_the_manual_waits_for_a_node_that_is_down_under_any_controller(cluster):
    brokers = node_logins.start(cluster, combined=True)
    wait_for_users(brokers[1], 'node', 'is the login of nodes 1, 2, 3,')
    kraft.admin(brokers[1].address, 'users', 'set', 'second', input='second-secret')
    for node in brokers.nodes:
        kraft.wait_for('the new user', lambda node=node: sasl.accepts(node.controller_port, MECHANISM, 'second', 'second-secret'))
    second = node_logins.logins('second', 'second-secret')
    last = brokers[quorum.wait_leader(brokers[1])]
    others = [node for node in brokers.nodes if node is not last]
    for node in others:
        node_logins.restart(node, second)
    last.stop()
    wait_for_users(others[0], 'node', f'is the login of node {last.id},')
    last.extra = {**last.extra, **second}
    last.write_config()
    last.start()
    wait_for_users(last, 'second', 'is the login of nodes 1, 2, 3,')
    kraft.admin(last.address, 'users', 'delete', 'node')
    kraft.admin(last.address, 'health', '--wait', '30')


def test_no_acl_takes_a_right_from_a_broker(cluster):
    broker = node_logins.start(cluster, OPEN, controllers=1, brokers=1)[11]
    wait_for_users(broker, 'alice', 'is the login of node 11,')
    for_ops = ('acls', 'add', '--principal', 'User:ops', '--operation', 'alter', '--cluster')
    own = ('--principal', 'User:alice', '--cluster', '--operation', 'cluster-action')
    assert 'from node 11: User:alice would lose CLUSTER_ACTION on the cluster' in refusal(broker, *for_ops)
    assert 'would lose CREATE on the cluster' in refusal(broker, 'acls', 'add', *own)
    kraft.admin(broker.address, 'acls', 'add', *own, '--operation', 'create')
    kraft.admin(broker.address, *for_ops)
    refusal(broker, 'acls', 'remove', *own)
    refusal(broker, 'acls', 'add', *own, '--permission', 'deny', '--host', kraft.HOST)
    kraft.admin(broker.address, 'acls', 'add', *own, '--permission', 'deny', '--host', '192.0.2.1')
    kraft.admin(broker.address, 'health', '--wait', '30')


def test_a_dry_run_and_apply_give_the_answer_of_the_controller_before_any_change(cluster, tmp_path):
    broker = node_logins.start(cluster, OPEN, controllers=1, brokers=1)[11]
    wait_for_users(broker, 'alice', 'is the login of node 11,')
    file = tmp_path / 'cluster.yaml'
    file.write_text('topics: [{name: orders}]\nacls: [{principal: "User:ops", cluster: true, operations: [alter]}]')
    for more in ([], ['--dry-run']):
        assert 'User:alice would lose CLUSTER_ACTION' in refusal(broker, 'apply', file, *more)
    assert 'orders' not in kraft.admin(broker.address, 'topics', 'list').stdout
    kraft.admin(broker.address, 'apply', file, '--dry-run', '--force')
    own = ('--principal', 'User:alice', '--cluster', '--operation', 'cluster-action', '--operation', 'create')
    kraft.admin(broker.address, 'acls', 'add', *own, '--principal', 'User:ops')
    refusal(broker, 'acls', 'remove', *own, '--dry-run')
    refusal(broker, 'apply', file, '--prune', 'acls', '--dry-run')
    file.write_text('acls: [{principal: "User:alice", cluster: true, operations: [all]}]')  # replaces what is pruned
    kraft.admin(broker.address, 'apply', file, '--prune', 'acls')


def test_the_password_that_only_a_broker_has_can_be_set_again(cluster):
    broker = node_logins.start(cluster, controllers=1, brokers=1)[11]
    wait_for_users(broker, 'alice', 'is the login of node 11,')
    for iterations in '5000', '4096':
        kraft.admin(broker.address, 'users', 'set', 'alice', '--iterations', iterations, input='alice-secret')
        kraft.wait_for('the salts from which the next proof is made', lambda iterations=iterations: kraft.admin(
            broker.address, 'users', 'list', '--user', 'alice').stdout.count(iterations) == 2)
    assert 'with another password' in refusal(broker, 'users', 'set', 'alice', input='another')
    with guarded.Connection(broker.port) as client:  # as Kafka's tools do it
        for password, error in (b'another', wire.POLICY_VIOLATION), (b'alice-secret', wire.NONE):
            change = {'name': 'alice', 'mechanism': 2, 'iterations': 4096, 'salt': base64.b64encode(b'salt').decode(),
                      'saltedPassword': base64.b64encode(hashlib.pbkdf2_hmac('sha512', password, b'salt', 4096)).decode()}
            assert client.ask('AlterUserScramCredentials', 0, {'upsertions': [change]})['results'][0]['errorCode'] == error
    kraft.admin(broker.address, 'health', '--wait', '30')


def test_an_administrator_leaves_only_if_another_takes_over(cluster, tmp_path):
    settings = {**AUTHORIZER, 'super.users': 'User:alice;User:ANONYMOUS', 'sasl.enabled.mechanisms': MECHANISM}
    node = sasl.single(cluster, settings, USERS='SASL_PLAINTEXT').start()

    def run(user, line, **options):
        login = sasl.client_file(tmp_path / user, MECHANISM, user, f'{user}-secret')
        return kraft.admin(f'{kraft.HOST}:{node.ports["USERS"]}', *line.split(), '-F', login, check=False, **options)
    for user in 'ops', 'heir':
        assert run('alice', f'users set {user}', input=f'{user}-secret').returncode == 0
    assert run('alice', 'acls add --principal User:ops --operation all --cluster').returncode == 0
    users = run('alice', 'users list').stdout
    for line in 'users delete alice', 'users delete alice --dry-run', f'users delete alice --mechanism {MECHANISM}':
        assert 'is your own login, and no other super user' in run('alice', line).stderr
    assert 'take ALTER on the cluster from you' in run('ops', 'acls add --principal User:* --operation all --cluster --permission deny').stderr
    hand_over = 'acls: [{principal: "User:heir", cluster: true, operations: [all]}'
    denial = ', {principal: "User:ops", cluster: true, operations: [alter], permission: deny}]'
    assert 'The changes before this one' in run('ops', 'apply - --prune acls', input=hand_over + denial).stderr
    assert run('alice', 'users list').stdout == users and 'heir' not in run('ops', 'acls list').stdout
    assert run('ops', 'apply - --prune acls', input=hand_over + ']').returncode == 0
    assert run('alice', 'users delete alice --mechanism SCRAM-SHA-256').returncode == 0
    assert run('heir', 'users delete heir').returncode == 0
    assert run('alice', 'users delete alice --force').returncode == 0


def test_a_broker_learns_the_principal_of_its_certificate(cluster, tmp_path):
    settings = {**certificates.Authority(tmp_path).issue('node').properties(), **OPEN, 'super.users': 'User:ANONYMOUS',
                'listener.name.internal.ssl.client.auth': 'required', 'inter.broker.listener.name': 'INTERNAL'}
    node = sasl.single(cluster, settings, options=(), INTERNAL='SSL').start()
    rule = ('--principal', 'User:shop', '--operation', 'describe', '--cluster')

    def is_refused():
        kraft.admin(node.address, 'acls', 'remove', *rule)
        return kraft.admin(node.address, 'acls', 'add', *rule, check=False).stderr
    assert 'User:CN=node would lose CLUSTER_ACTION on the cluster' in kraft.wait_for('the report', is_refused, 30, 0.1)
    kraft.admin(node.address, 'acls', 'add', *rule, '--force')
