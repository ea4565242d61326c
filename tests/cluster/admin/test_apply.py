# SPDX-License-Identifier: Apache-2.0
"""kraft-admin apply and export, on two brokers with ACLs and a SCRAM listener."""
import json

import guarded
import kraft
import pytest
import sasl

FILE = '''\
topics:
  - &orders
    name: orders
    partitions: 2
    replicationFactor: 1
    configs:
      retention.ms: 7d
      segment.bytes: 1.048576e+08
      cleanup.policy: [compact, delete]
      min.cleanable.dirty.ratio: 0.50
      preallocate: False
  - {<<: *orders, name: 1.10}
  - name: "null"
users:
  - {name: alice, passwordFile: alice.txt}
  - {name: bob, passwordEnv: BOB, mechanisms: SCRAM-SHA-512, iterations: 8192}
acls:
  - {principal: [User:alice, User:bob], topic: orders, group: "*", operations: [read, describe]}
  - {principal: User:bob, cluster: true, operations: describe}
  - {principal: "User:*", transactionalId: "no: #", pattern: prefixed, permission: deny, host: 10.0.0.1, operations: all}
quotas:
  - {user: alice, client: <default>, limits: {producer_byte_rate: 10M, request_percentage: 12.5}}
'''
NOTHING = '{topics: [], users: [], acls: [], quotas: []}'


@pytest.fixture(scope='module')
def node():
    with kraft.Cluster() as cluster:
        rules = {**guarded.AUTHORIZER, 'super.users': 'User:ANONYMOUS;User:alice', 'offsets.topic.num.partitions': 1}
        first = sasl.single(cluster, rules | sasl.listener_settings('USERS', sasl.MECHANISMS[1:3]), (), USERS='SASL_PLAINTEXT').start()
        second = cluster.add(2, roles='broker', bootstrap=f'{kraft.HOST}:{first.controller_port}', extra=rules)
        second.format(cluster.cluster_id)
        second.start()
        kraft.wait_for('two brokers', lambda: len(kraft.live_brokers(first.port)) == 2)
        yield first


class Applier:
    def __init__(self, node, folder):
        self.node, self.folder = node, folder
        (folder / 'alice.txt').write_text('first\r\n', encoding='utf-16')

    def run(self, text, *options, user=None, password=None):
        (self.folder / 'cluster.yaml').write_bytes(text if isinstance(text, bytes) else text.encode())
        address = self.node.address
        if user:
            address = f'{kraft.HOST}:{self.node.ports["USERS"]}'
            options += ('-F', sasl.client_file(self.folder / 'client', 'SCRAM-SHA-512', user, password))
        return kraft.admin(address, 'apply', self.folder / 'cluster.yaml', *options, check=False, env={'BOB': 'his\n'})

    def changes(self, text, *options):
        done = self.run(text, '-o', 'json', *options)
        assert done.returncode == 0, done.stderr
        changes = json.loads(done.stdout)['changes']
        assert all(change['applied'] != ('--dry-run' in options) for change in changes)
        return [(change['action'], change['kind'], change['name']) for change in changes]

    def export(self, *options):
        return kraft.admin(self.node.address, 'export', *options).stdout

    def logs_in(self, user, password):
        return sasl.accepts(self.node.ports['USERS'], 'SCRAM-SHA-512', user, password)


@pytest.fixture
def apply(node, tmp_path):
    applier = Applier(node, tmp_path)
    applier.changes(NOTHING, '--prune', 'all')
    return applier


def test_a_file_is_applied_once(apply):
    planned = apply.changes(FILE, '--dry-run')
    assert len(planned) == 18 and json.loads(apply.export('-o', 'json')) == {}
    assert apply.changes(FILE) == planned
    assert apply.run(FILE).stdout == 'no changes\n'
    assert apply.logs_in('alice', 'first') and apply.logs_in('bob', 'his')
    state = json.loads(apply.export('-o', 'json'))
    assert [topic['name'] for topic in state['topics']] == ['1.10', 'null', 'orders']
    assert state['topics'][0]['partitions'] == 2
    assert state['topics'][0]['configs'].items() >= {'retention.ms': 604800000, 'segment.bytes': 104857600, 'cleanup.policy': 'compact,delete'}.items()
    assert state['quotas'] == [{'user': 'alice', 'client': '<default>', 'limits': {'producer_byte_rate': 10**7, 'request_percentage': 12.5}}]
    assert len(guarded.acls(apply.node, 'list')) == 10


def test_an_export_reads_back_and_has_no_password(apply):
    apply.changes(FILE)
    for text in (apply.export(), apply.export('-o', 'json')):
        assert 'password' not in text and 'first' not in text
        assert kraft.admin(apply.node.address, 'apply', '-', '--prune', 'all', input=text).stdout == 'no changes\n'
    everything, without_users = apply.export(), apply.export('--only', 'topics,acls,quotas')
    apply.changes(NOTHING, '--prune', 'all')
    assert 'add passwordFile or passwordEnv' in apply.run(everything).stderr
    apply.changes(without_users)
    assert apply.export() == without_users


def test_differences_are_applied(apply):
    apply.changes(FILE)
    (apply.folder / 'alice.txt').write_text('second')
    changed = FILE.replace('partitions: 2', 'partitions: 3').replace('Factor: 1', 'Factor: 2').replace('7d', '1h').replace('10M', '20M')
    assert apply.changes(changed) == [*(('change', kind, name) for name in ('orders', '1.10') for kind in ('config', 'topic', 'topic')),
                                      ('change', 'quota', 'user=alice client=<default>'), *[('change', 'user', 'alice')] * 2]
    assert apply.logs_in('alice', 'second') and not apply.logs_in('alice', 'first')
    kraft.wait_for('two replicas', lambda: [t.get('replicationFactor') for t in json.loads(apply.export('-o', 'json'))['topics']] == [2, None, 2], 60)
    assert apply.changes(changed) == []


def test_a_file_that_names_the_present_factor_keeps_it(apply):
    apply.changes('topics: [{name: unnamed}]')
    named = 'topics: [{name: unnamed, replicationFactor: 2}]'
    assert apply.changes(named) == [('change', 'topic', 'unnamed')]
    kraft.wait_for('the named factor', lambda: 'replicationFactor: 2' in apply.export())
    assert apply.changes(named) == []


def test_rights_are_added_before_any_is_removed(apply):
    rule = '{users: [{name: %s, passwordEnv: BOB, mechanisms: SCRAM-SHA-512}], acls: [{principal: "User:%s", topic: t, operations: write}]}'
    apply.changes(rule % ('old', 'old'))
    preview = json.loads(apply.run(rule % ('new', 'new'), '--prune', 'users,acls', '--dry-run', '-o', 'json').stdout)
    assert [row['text'] for row in preview['destroys']] == [
        'User old can no longer log in with SCRAM-SHA-512.', 'Clients lose 1 ACL, also those that are connected.']
    assert apply.changes(rule % ('new', 'new'), '--prune', 'users,acls') == [
        ('create', 'user', 'new'), ('create', 'acl', 'User:new'), ('delete', 'user', 'old'), ('delete', 'acl', 'User:old')]


def test_only_what_prune_names_is_deleted(apply):
    apply.changes(FILE)
    kraft.admin(apply.node.address, 'topics', 'create', '__consumer_offsets', '--if-not-exists')
    less = '{topics: [{name: orders}], users: [{name: alice, mechanisms: SCRAM-SHA-512}], acls: []}'
    assert apply.changes(less) == [] == apply.changes('', '--prune', 'all')
    assert 'needs the section quotas' in apply.run(less, '--prune', 'quotas').stderr
    assert 'your own user' in apply.run('users: []', '--prune', 'users', user='alice', password='first').stderr
    assert apply.changes(less, '--prune', 'configs') == [('delete', 'config', 'orders')] * 5
    assert apply.changes(less, '--prune', 'topics,users') == [('delete', 'topic', '1.10'), ('delete', 'topic', 'null'),
                                                              ('delete', 'user', 'alice'), ('delete', 'user', 'bob')]
    assert len(apply.changes(less, '--prune', 'all')) == 10
    assert sorted(json.loads(apply.export('-o', 'json'))) == ['quotas', 'topics', 'users']
    assert '__consumer_offsets' in kraft.admin(apply.node.address, 'topics', 'list', '--internal').stdout


def test_a_user_who_may_only_describe_cannot_test_passwords(apply):
    apply.changes(FILE)
    done = apply.run('users: [{name: alice, passwordFile: alice.txt}]', user='bob', password='his')
    assert done.returncode == 1 and 'needs the operation Alter' in done.stderr


def test_a_mistake_is_named_with_its_line_and_changes_nothing(apply):
    apply.changes('topics: [{name: old, partitions: 2}]')
    before = apply.export()
    acl = 'acls: [{principal: User:a, topic: t, operations: read'
    for status, text, message in [
            (2, 'topic: []', "unknown key 'topic'"), (2, 'topics: []', 'already on line 1'), (2, '\t- name: x', 'invalid YAML'),
            (2, '- name: a.b', 'topic a.b is already on line 2'), (2, '- name: a_b', 'collides with a.b'), (2, '- x', 'expected KEY: VALUE'),
            (2, '- {name: x, partition: 1}', "unknown key 'partition'"), (2, '- {name: x, partitions: 1.5}', 'whole number'),
            (2, '- {name: x, configs: {retention.m: 1}}', 'did you mean retention.ms'), (2, '- {name: x, configs: {retention.ms: }}', 'needs a value'),
            (2, '- {name: x, configs: {retention.ms: soon}}', 'soon'), (2, '- name: __consumer_offsets', 'internal'), (2, '- name: a b', 'invalid topic name'),
            (2, '- name: !env X', 'not supported'), (2, '- name: "a\\0"', 'zero byte'), (2, '- name: \udcff', 'invalid YAML'), (2, '- *x', 'no anchor'),
            (2, '- ' + '[' * 100000, 'deeply nested'), (2, '--- {topics: [{name: a.b}]}', 'already on line 2'),
            (2, 'users: [{name: a, password: x}]', 'passwordFile'), (2, 'users: [{name: a, passwordEnv: NONE}]', 'NONE is not set'),
            (2, 'users: [{name: a, passwordFile: none}]', 'No such file'), (2, acl + ', host: example}]', 'IP address'),
            (2, acl + ', permission: any}]', 'allow or deny'), (2, acl + 'y}]', 'unknown operation'), (2, 'acls: [{topic: t}]', 'needs a principal'),
            (2, acl + ', host: }]', 'host needs a value'),
            (2, 'quotas: [{user: a, limits: {rate: 1}}]', 'unknown quota'), (1, acl + ', host: 10.0.0.0/8}]', '4.4-IV1'),
            (1, 'quotas: [{ip: 10.0.0.1, limits: {producer_byte_rate: 1}}]', 'INVALID_REQUEST'),
            (1, '- {name: old, partitions: 1}', 'cannot be removed'), (1, '- {name: old, replicationFactor: 3}', 'too few brokers'),
            (1, '- {name: x, replicationFactor: 3}', 'INVALID_REPLICATION_FACTOR')]:
        done = apply.run(f'topics:\n- name: a.b\n{text}\n'.encode(errors='surrogateescape'))
        assert done.returncode == status and 'cluster.yaml:3: ' in done.stderr and message in done.stderr, (text[:80], done.stderr)
    assert apply.export() == before


def test_rules_that_can_match_nothing_are_named_on_every_run(apply):
    deny = 'acls: [{permission: deny, operations: [read, describe], %s}]'
    for text, warning in [
            (deny % 'principal: User:a, topic: "pay*"', "The topic 'pay*' is taken literally"),
            (deny % 'principal: User:a, topic: "*", pattern: prefixed', "The topic '*' is taken literally"),
            (deny % 'principal: User:a, group: "app-*"', "The group 'app-*' is taken literally"),
            (deny % 'principal: "User: app", topic: t', "The principal 'User: app' has a space"),
            (deny % 'principal: "User:a, User:b", topic: t', "The principal 'User:a, User:b' is one name"),
            (deny % 'principal: User:a, topic: "${STAGE}.orders"', "The topic '${STAGE}.orders' has a placeholder"),
            (deny % 'principal: User:a, transactionalId: t', 'No request needs the operation READ on a transactional id'),
            ('quotas: [{user: "User:app", limits: {producer_byte_rate: 1M}}]', "The user 'User:app' has a 'User:'")]:
        for done in (apply.run(text), apply.run(text)):
            assert done.returncode == 0 and done.stderr.count('\n') == 1 and f'cluster.yaml:1: warning: {warning}' in done.stderr, done.stderr
    assert not apply.run(FILE).stderr


def test_the_commands_name_rules_that_can_match_nothing(apply):
    def warnings(line):
        return kraft.admin(apply.node.address, *line.split()).stderr

    assert "warning: The topic 'a,b' is one name" in warnings('acls add --principal User:a --operation read --topic a,b')
    assert "warning: The client id 'app-*' is taken literally" in warnings('quotas set --client app-* --quota producer_byte_rate=1M')
    assert not warnings('acls add --principal User:a --operation read --operation write --topic t --group g')
    assert not warnings('quotas set --default-user --client app --quota producer_byte_rate=1M')


def test_several_entries_may_give_the_same_acl(apply):
    text = 'acls: [{principal: User:a, topic: t, group: g, operations: read}, {principal: User:a, topic: u, group: g, operations: [read, read]}]'
    assert apply.changes(text) == [('create', 'acl', 'User:a')] * 3
    assert apply.changes(text, '--prune', 'acls') == []


def test_anchors_join_lists_and_fill_in_entries(apply):
    text = '''\
x-small: &small {partitions: 0x3, x-owner: shop}
x-teams: {shop: &shop [User:a, User:b], nobody: &nobody []}
topics: [{<<: *small, name: t}]
---
acls: [{principal: [*shop, *nobody, User:c], cluster: yes, operations: describe}]
quotas: [{user: a, limits: {producer_byte_rate: 1_000_000}}]
'''
    apply.changes(text)
    state = json.loads(apply.export('-o', 'json'))
    assert state['topics'][0]['partitions'] == 3 and state['quotas'][0]['limits'] == {'producer_byte_rate': 10**6}
    assert [acl['principal'] for acl in state['acls']] == ['User:a', 'User:b', 'User:c']


def test_an_export_works_without_an_authorizer(shared_node):
    assert 'acls' not in json.loads(kraft.admin(shared_node.address, 'export', '-o', 'json').stdout)
