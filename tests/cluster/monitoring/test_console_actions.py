# SPDX-License-Identifier: Apache-2.0
"""The console's actions on three brokers with logins and ACLs: what they change, and who cannot use them."""
import base64
import contextlib
import http.client
import json
import time
import types

import group_wire
import guarded
import kraft
import monitoring
import pytest
import quorum
import replicated
import sasl
import share_wire
import viewing
import wire
from monitoring import AWKWARD, until
from viewing import Viewer

ACT_FOR_CLIENT, CLUSTER_AUTHORIZATION_FAILED = 20024, 31
USERS = ['root', 'bob', 'carol', 'dave']
ACL = {'principal': 'User:bob', 'resource_type': 'topic', 'resource': 'kept', 'operation': 'all'}


@pytest.fixture(scope='module')
def site():
    """The nodes are User:ANONYMOUS, a super user. A request that ran with their rights would always succeed."""
    with kraft.Cluster() as cluster:
        _, nodes = quorum.build(cluster, 3, 3, True, replicated.SETTINGS)
        for node in nodes:
            sasl.add_listeners(monitoring.enable(node, viewing.ACTIONS_ON), {
                **guarded.AUTHORIZER, 'super.users': 'User:ANONYMOUS;User:root', 'sasl.enabled.mechanisms': 'PLAIN', 'kraft.http.hosts': 'console.example',
                'listener.name.users.plain.sasl.jaas.config': guarded.jaas(USERS)}, USERS='SASL_PLAINTEXT').start(wait=False)
        for node in nodes:
            node.wait_answer()
        kraft.wait_for('three brokers', lambda: all(len(kraft.live_brokers(n.port)) == 3 for n in nodes))
        brokers = replicated.Brokers(nodes, nodes)
        viewers = {user: Viewer(brokers[1]) for user in USERS}
        assert [viewer.log_in(user, 'password') for user, viewer in viewers.items()] == [None] * len(USERS)
        fill(brokers, 'kept')
        monitoring.commit(nodes, 'kept', 'kept', 2, 3)
        yield types.SimpleNamespace(brokers=brokers, nodes=nodes, **viewers)
        for node in nodes:
            node.stop()


def fill(brokers, topic):
    """Each broker leads a partition with five records, a second apart."""
    brokers.create_topic(topic, [[1], [2], [3]], {'retention.ms': -1})
    for partition in range(3):
        for second in range(5):
            brokers.produce(topic, wire.batch(time=viewing.TIME + 1000 * second), partition)


def admin(site, *args):
    return json.loads(kraft.admin(site.brokers.bootstrap, *args, '--output', 'json').stdout)


def records(site, topic):
    lines = kraft.admin(site.brokers.bootstrap, 'consume', topic, '--from-beginning', '--exit-eof', '--format', 'json').stdout.split('\n')
    return [json.loads(line) for line in lines if line]


def committed(site, group, topic):
    """In partition 0."""
    with group_wire.Member(group_wire.coordinator(site.nodes, group).port, group) as member:
        return member.committed(topic)[1]


def logged(site, text):
    until(text, lambda: any(text in node.log_tail(2000) for node in site.nodes))


def acls_on(node, user):
    return guarded.acls(node, 'list', '--principal', f'User:{user}')


def grant(site, user, *acls):
    for operation, kind, resource, *host in acls:
        site.root.do('add_acl', principal=f'User:{user}', operation=operation, resource_type=kind, resource=resource, host=host[0] if host else '*')
    kraft.wait_for('the ACLs', lambda: all(len(acls_on(node, user)) == len(acls) for node in site.nodes))


def test_a_topic_is_created_configured_emptied_and_deleted(site):
    root = site.root
    root.do('create_topic', topic='life', partitions=2, replication_factor=2, configs={'retention.ms': '86400000'}, dry_run=True)
    root.do('create_topic', topic='life', partitions=3, replication_factor=2, configs={'retention.ms': '86400000'})
    assert root.act('create_topic', topic='life')['error'] == 'TOPIC_ALREADY_EXISTS'
    (preview,) = root.do('add_partitions', topic='life', partitions=4, dry_run=True)['destroys']
    assert 'of its keys' in preview['text'] and preview['undo_ms'] == 0
    root.do('add_partitions', topic='life', partitions=4)
    assert 'soon' in root.act('alter_topic', topic='life', configs={'segment.ms': 'soon'})['message']
    root.do('alter_topic', topic='life', configs={'retention.ms': None, 'segment.ms': '60000'})
    until('the configs', lambda: [(row['name'], row['value']) for row in root.ask('configs', topic='life')['rows'] if row['source'] == 'topic'] == [
        ('segment.ms', '60000')])
    kraft.wait_for('the partitions', lambda: all(len(replicated.partitions(node, 'life')) == 4 for node in site.nodes))
    assert [root.do('send_record', topic='life', partition=n, value='v') for n in range(4)] == [{'partition': n, 'offset': 0} for n in range(4)]
    root.do('empty_topic', topic='life')
    assert records(site, 'life') == []
    root.do('delete_topic', topic='life')
    until('the deletion', lambda: not root.ask('topics', topic='life')['rows'])
    logged(site, 'records deleted by=User:root from=127.0.0.1 topic=life partition=3')
    logged(site, 'topic deleted by=User:root from=127.0.0.1')
    logged(site, 'console action by=User:root from=127.0.0.1 action=delete_topic topic=life outcome=done')
    assert site.nodes[0].log_tail(2000).count('action=create_topic topic=life outcome=done') == 1  # not the dry run


def test_a_compacted_topic_is_not_emptied_and_the_refusal_says_why(site):
    site.brokers.create_topic('compacted', [[1]], {'cleanup.policy': 'compact'})
    until('the reason', lambda: 'cleanup.policy includes delete' in site.root.act('empty_topic', topic='compacted')['message'])


def test_a_record_arrives_exactly_and_where_java_would_put_it(site):
    site.brokers.create_topic('letters', [[1], [2], [3]])
    binary = {'base64': base64.b64encode(bytes(range(256))).decode()}
    sent = [{'key': 'k0', 'value': AWKWARD, 'headers': [{'key': 'a', 'value': binary}, {'key': 'a', 'value': None}]},
            {'key': 'k1', 'value': None, 'headers': []}, {'key': binary, 'value': '', 'headers': []}, {'key': 'k2', 'value': 'x' * 1_000_000, 'headers': []}]
    places = [site.root.do('send_record', topic='letters', **record) for record in sent]
    kraft.admin(site.brokers.bootstrap, 'produce', 'letters', '--format', 'json', input='\n'.join(map(json.dumps, sent)))
    stored = records(site, 'letters')
    for record, place in zip(sent, places, strict=True):
        first, second = (r for r in stored if r['key'] == record['key'])
        assert {**record, **place}.items() <= first.items() and second['partition'] == place['partition']
        assert abs(first['timestamp'] / 1000 - time.time()) < 600
    assert site.root.act('send_record', topic='letters', value='x' * 1_500_000)['error'] == 'MESSAGE_TOO_LARGE'
    assert site.root.act('send_record', topic='__consumer_offsets', key='k', value='v')['error'] == 'INVALID_TOPIC_EXCEPTION'


def test_a_reset_does_what_its_preview_shows(site):
    monitoring.commit(site.nodes, AWKWARD, 'kept', 2, 2)
    shifted = site.root.do('reset_group', group=AWKWARD, dry_run=True, to='shift', at=1)
    assert [row['new_offset'] for row in shifted['rows']] == [3, 3] and shifted['warnings'][0].startswith('kept: partition 2 is left out')
    for target in {'to': 'earliest'}, {'to': 'latest'}, {'to': 'time', 'at': viewing.TIME}:
        assert [row['committed'] for row in site.root.do('reset_group', group=AWKWARD, dry_run=True, **target)['rows']] == [2, 2, None]
    assert site.root.act('reset_group', group=AWKWARD, topic='kept', to='shift', at=1)['error'] == 'no_offset'
    assert [row['committed'] for row in site.root.do('reset_group', group=AWKWARD, topic='kept', to='offset', at=2)['rows']] == [2, 2, None]
    for target, expected in (({'to': 'earliest'}, 0), ({'to': 'latest'}, 5), ({'to': 'time', 'at': viewing.TIME + 2500}, 3), ({'to': 'shift', 'at': -2}, 1),
                             ({'to': 'time', 'at': 2 * viewing.TIME}, 5), ({'to': 'offset', 'at': 4}, 4), ({'to': 'shift', 'at': 2**63 - 1}, 5),
                             ({'to': 'shift', 'at': -99}, 0)):
        before = committed(site, AWKWARD, 'kept')
        preview = site.root.do('reset_group', group=AWKWARD, dry_run=True, **target)
        assert [(row['partition'], row['committed'], row['new_offset']) for row in preview['rows'][:2]] == [(0, before, expected), (1, before, expected)]
        assert committed(site, AWKWARD, 'kept') == before
        assert 'This can be undone' in preview['undo']
        assert site.root.do('reset_group', group=AWKWARD, **target) == {'rows': preview['rows']} and committed(site, AWKWARD, 'kept') == expected
    logged(site, 'offsets reset by=User:root')
    site.root.do('delete_group', group=AWKWARD)
    assert site.root.act('reset_group', group=AWKWARD, to='latest')['error'] == 'no_offset'


def test_a_group_with_members_is_left_alone(site):
    monitoring.commit(site.nodes, 'busy', 'kept', 2)
    with group_wire.Member(group_wire.coordinator(site.nodes, 'busy').port, 'busy') as member:
        member.join_alone()
        for answer in (site.root.act('reset_group', group='busy', to='latest'), site.root.act('delete_group', group='busy')):
            assert answer['message'] == 'The group has members. Stop them first.'
        assert member.committed('kept') == (wire.NONE, 2)


def test_a_share_group_is_reset_and_deleted(site):
    share_wire.join(site.nodes, 'workers', 'one', ['kept'], 3)
    with wire.Client(group_wire.coordinator(site.nodes, 'workers').port) as client:
        share_wire.heartbeat(client, 'workers', 'one', -1)
    site.root.do('reset_group', group='workers', share=True, topic='kept', to='offset', at=3)
    preview = site.root.do('reset_group', group='workers', share=True, to='shift', at=-1, dry_run=True)
    assert [(row['committed'], row['new_offset']) for row in preview['rows']] == [(3, 2)] * 3 and 'cannot be undone' in preview['undo']
    site.root.do('delete_group', group='workers')


def test_removing_an_acl_leaves_the_similar_ones(site):
    acl = {'principal': f'User:{AWKWARD}', 'resource_type': 'GROUP', 'resource': 'g', 'operation': 'READ'}
    for other in ({}, {'host': '10.0.0.1'}, {'pattern': 'prefixed'}, {'permission': 'deny'}):
        site.root.do('add_acl', **acl, **other)
    site.root.do('remove_acl', **acl)
    assert site.root.act('remove_acl', **acl)['error'] == 'not_found'
    kraft.wait_for('three ACLs', lambda: len(acls_on(site.nodes[0], AWKWARD)) == 3)


def test_an_acl_that_can_match_nothing_is_named_before_and_after_it_is_added(site):
    acl = {'principal': 'User:void', 'resource_type': 'TOPIC', 'resource': 'orders*', 'operation': 'READ', 'permission': 'deny'}
    preview = site.root.do('add_acl', dry_run=True, **acl)
    assert len(preview['warnings']) == 1 and "'orders*' is taken literally" in preview['warnings'][0]
    assert site.root.act('remove_acl', **acl)['error'] == 'not_found'
    assert site.carol.act('add_acl', dry_run=True, **acl)['error'] == 'denied'
    assert site.root.do('add_acl', **acl) == {'warnings': preview['warnings']}
    assert site.root.do('add_acl', dry_run=True, **{**acl, 'resource': 'orders'}) == {'warnings': [], 'destroys': []}


CHANGES = [('create_topic', {'topic': 'new'}), ('alter_topic', {'topic': 'kept', 'configs': {'retention.ms': '1'}}),
           ('add_partitions', {'topic': 'kept', 'partitions': 9}), ('empty_topic', {'topic': 'kept'}), ('delete_topic', {'topic': 'kept'}),
           ('send_record', {'topic': 'kept', 'value': {'json': '1'}}),
           *(('send_record', {'topic': 'kept', 'partition': n, 'value': 'v'}) for n in range(3)),
           ('reset_group', {'group': 'kept', 'to': 'latest'}), ('delete_group', {'group': 'kept'}), ('add_acl', ACL), ('remove_acl', ACL)]


def assert_unchanged(site):
    assert len(records(site, 'kept')) == 15 and committed(site, 'kept', 'kept') == 2
    assert not any(replicated.partitions(node, 'new') or len(replicated.partitions(node, 'kept')) != 3 for node in site.nodes)
    assert [row['value'] for row in site.root.ask('configs', topic='kept')['rows'] if row['name'] == 'retention.ms'] == ['-1']


def test_a_dry_run_says_what_kraft_admin_says_and_changes_nothing(site):
    for action, fields, command in [
            ('alter_topic', {'topic': 'kept', 'configs': {'retention.ms': '30'}}, 'topics alter kept -c retention.ms=30'),
            ('alter_topic', {'topic': 'kept', 'configs': {'cleanup.policy': 'compact'}}, 'topics alter kept -c cleanup.policy=compact'),
            ('empty_topic', {'topic': 'kept'}, 'topics trim kept --all-partitions --before -1'),
            ('delete_topic', {'topic': 'kept'}, 'topics delete kept'), ('delete_group', {'group': 'kept'}, 'groups delete kept')]:
        impact, = site.root.do(action, dry_run=True, **fields)['destroys']
        said = admin(site, *command.split(), '--dry-run')
        assert [impact] == (said[0] if isinstance(said, list) else said)['destroys']
        assert (impact['records'], impact['offsets'], impact['partial']) == ((0, 3, False) if 'group' in fields else (15, 0, False))
        assert site.carol.act(action, dry_run=True, **fields)['error'] == 'denied'
    assert site.root.do('alter_topic', topic='kept', configs={'retention.bytes': '1000000'}, dry_run=True) == {'destroys': []}
    assert '1 ACL of User:bob' in site.root.do('remove_acl', dry_run=True, **ACL)['destroys'][0]['text']
    assert_unchanged(site)


def test_a_dry_run_tells_a_new_topics_shape_to_those_who_may_describe_its_configs(site):
    shape = {'partitions': 5, 'replication_factor': 2}
    assert site.root.do('create_topic', topic='drafted', dry_run=True, **shape) == shape
    acl = {'principal': 'User:carol', 'operation': 'create', 'resource_type': 'topic', 'resource': 'drafted'}
    site.root.do('add_acl', **acl)
    until('the right', lambda: site.carol.act('create_topic', topic='drafted', dry_run=True, **shape) == dict.fromkeys(shape))
    site.root.do('remove_acl', **acl)
    until('its removal', lambda: not any('drafted' in str(acls_on(node, 'carol')) for node in site.nodes))


def test_a_dry_run_shows_the_refusal_of_a_lock_out(cluster):
    node = sasl.single(cluster, {**guarded.AUTHORIZER, 'allow.everyone.if.no.acl.found': 'true', 'super.users': 'User:root', 'sasl.enabled.mechanisms': 'PLAIN',
                                 'listener.name.users.plain.sasl.jaas.config': guarded.jaas(USERS)}, options=(), USERS='SASL_PLAINTEXT')
    monitoring.enable(node, viewing.ACTIONS_ON).start()
    as_node = f'{kraft.HOST}:{node.controller_port}'
    kraft.admin(as_node, 'acls', 'add', '--principal', 'User:ANONYMOUS', '--principal', 'User:bob', '--operation', 'all', '--cluster')
    viewer = Viewer(node)
    assert viewer.log_in('root', 'password') is None
    acl = {'principal': 'User:ANONYMOUS', 'resource_type': 'cluster', 'resource': 'kafka-cluster', 'operation': 'all'}
    until('the refusal', lambda: viewer.act('remove_acl', dry_run=True, **acl).get('error') == 'POLICY_VIOLATION')
    assert viewer.act('remove_acl', dry_run=True, **acl) == viewer.act('remove_acl', **acl)


def test_a_user_without_the_right_changes_nothing(site):
    for _ in range(2):  # without any right, and then as one who can see it all
        assert [site.bob.act(action, **fields)['error'] for action, fields in CHANGES] == ['denied'] * len(CHANGES)
        grant(site, 'bob', ('read', 'topic', 'kept'), ('describe', 'group', 'kept'), ('describe', 'cluster', 'kafka-cluster'))
    assert site.bob.act('empty_topic', topic='kept')['message'] == 'User:bob does not have the right Delete on this topic.'
    assert {Viewer(site.nodes[0]).act(action, **fields)['error'] for action, fields in CHANGES} == {'login_required'}
    assert_unchanged(site)
    assert len(acls_on(site.nodes[0], 'bob')) == 3
    logged(site, 'console action by=User:bob from=127.0.0.1 action=delete_topic topic=kept outcome=denied')


def test_other_brokers_see_the_viewers_name_and_address(site):
    site.brokers.create_topic('remote', [[3]])
    grant(site, 'carol', ('write', 'topic', 'remote', '127.0.0.2'))
    assert site.carol.act('send_record', topic='remote', value='v')['error'] == 'denied'
    assert Viewer(site.nodes[0], site.carol.identity, '127.0.0.2').do('send_record', topic='remote', value='v') == {'partition': 0, 'offset': 0}
    denied, writer = admin(site, 'clients', 'list', '--topic', 'remote')
    assert (denied['user'], denied['host'], denied['last_error']) == ('carol', '127.0.0.1', 'TOPIC_AUTHORIZATION_FAILED')
    assert (writer['user'], writer['host'], writer['client_id']) == ('carol', '127.0.0.2', 'kraft-console')


def test_a_reset_is_refused_whole_if_one_topic_is_denied(site):
    site.brokers.create_topic('hidden', [[2]])
    for topic in ('kept', 'hidden'):
        monitoring.commit(site.nodes, 'two', topic, 1)
    grant(site, 'dave', ('read', 'group', 'two'), ('read', 'topic', 'kept'), ('describe', 'topic', 'hidden'))
    assert site.dave.act('reset_group', group='two', to='latest')['error'] == 'denied' and committed(site, 'two', 'kept') == 1
    site.dave.do('reset_group', group='two', to='latest', topic='kept')
    assert committed(site, 'two', 'kept') == 5


def test_clients_and_broker_configs_need_their_rights(site):
    assert Viewer(site.nodes[0]).refusal('clients') == Viewer(site.nodes[0]).refusal('broker-configs', broker=2) == 'login_required'
    assert site.dave.refusal('clients') == site.dave.refusal('broker-configs', broker=2) == 'denied'
    configs = {row['name']: row['value'] for row in site.root.ask('broker-configs', broker=2, limit=500)['rows']}
    assert configs['node.id'] == '2' and 'user_root' not in json.dumps(configs)


def test_another_site_triggers_nothing(site):
    own = f'{kraft.HOST}:{site.nodes[0].http_port}'
    for headers, status in (({'Kraft-Viewer': None}, 400), ({'Origin': 'http://other.example'}, 403), ({'Origin': 'null'}, 403),
                            ({'Origin': f'http://{kraft.HOST}:1'}, 403), ({'Host': 'other.example', 'Origin': 'http://other.example'}, 421)):
        site.root.act('delete_topic', headers, topic='kept')
        assert site.root.status == status, headers
    assert site.root.refusal('actions', action='delete_topic', topic='kept') == 'malformed'
    preflight = monitoring.request(site.nodes[0].http_port, '/api/v1/actions', {'Origin': 'http://other.example'}, 'OPTIONS')
    assert preflight.status == 405 and not preflight.headers['Access-Control-Allow-Origin']
    assert_unchanged(site)
    for origin in (f'http://{own}', 'https://console.example'):
        assert site.root.act('create_topic', {'Origin': origin}, topic='new', dry_run=True).keys() == {'partitions', 'replication_factor'}


def test_bad_input_is_refused(site):
    for action, fields in (('drop', {}), ('delete_topic', {}), ('send_record', {'topic': 'kept', 'dry_run': True}), ('delete_topic', {'topic': 'kept\0'}),
                           ('delete_topic', {'topic': 'kept', 'dryrun': True}), ('create_topic', {'topic': 'new', 'dry_run': 'yes'}),
                           ('create_topic', {'topic': 'new', 'partitions': 2**40}), ('create_topic', {'topic': 'new', 'configs': {'a': 1}}),
                           ('delete_group', {'group': 'g' * 40000}), ('send_record', {'topic': 'kept', 'value': {'base64': '!'}}),
                           ('send_record', {'topic': 'kept', 'headers': [{}]}), ('send_record', {'topic': 'kept', 'headers': [{'key': 'k'}] * 10000}),
                           ('reset_group', {'group': 'kept', 'to': 'offset'}), ('reset_group', {'group': 'kept', 'to': 'time', 'at': -1}),
                           ('remove_acl', {**ACL, 'operation': 'any'}), ('remove_acl', {**ACL, 'pattern': 'match'}), ('add_acl', {**ACL, 'host': 'example'})):
        assert site.root.act(action, **fields)['error'] == 'malformed', (action, list(fields))
    assert site.root.act(None, body='[')['error'] == 'malformed'
    assert {site.root.act('send_record', topic='kept', partition=n)['error'] for n in (-1, 3, 2**32)} == {'not_found'}
    assert site.root.act('delete_topic', topic='__consumer_offsets')['error'] == 'internal_topic'
    assert monitoring.request(site.nodes[0].http_port, '/api/v1/actions', {'Content-Length': '3000000'}, 'POST').status == 413
    assert monitoring.request(site.nodes[0].http_port, '/api/v1/topics', method='POST').status == 405
    assert_unchanged(site)


def test_bodies_that_are_only_announced_or_lack_the_token_stop_no_action(cluster):
    node = monitoring.single(cluster, {**viewing.ACTIONS_ON, 'kraft.http.token': 'the-token-of-the-console'})
    key = {'Authorization': 'Bearer the-token-of-the-console', 'Kraft-Viewer': 'anonymous'}

    def announce(headers, size=2 << 20):
        client = http.client.HTTPConnection(kraft.HOST, node.http_port, timeout=30)
        client.request('POST', '/api/v1/actions', headers={**headers, 'Content-Length': size})
        return client

    def create(topic, padding, headers):
        body = json.dumps({'action': 'create_topic', 'topic': topic}).encode() + b' ' * padding
        with contextlib.closing(announce(headers, len(body))) as client:
            client.send(body)
            return client.getresponse().status
    until('a first action', lambda: create('first', 0, key) == 200)
    with contextlib.ExitStack() as stack:
        strangers, _idle = ([stack.enter_context(contextlib.closing(announce(headers))) for _ in range(4)] for headers in ({}, key))
        assert [client.getresponse().status for client in strangers] == [401] * 4
        assert [create('large', 1 << 20, key), create('foreign', 0, {})] == [200, 401]

    def statuses_of_a_crowd():
        with contextlib.ExitStack() as stack:
            crowd = [stack.enter_context(contextlib.closing(announce(key))) for _ in range(6)]
            for client in crowd:
                client.send(b' ' * ((2 << 20) - 1))
            assert create('small', 0, key) != 503
            for client in crowd:
                client.send(b' ')
            return [client.getresponse().status for client in crowd]
    until('the limit on what has arrived', lambda: 503 in statuses_of_a_crowd())


def act_for(client, user):
    return client.call(ACT_FOR_CLIENT, 0, b'\0' + group_wire.compact(user) + group_wire.compact('127.0.0.9') + b'\0').take('xh')


def test_only_nodes_hand_over_a_connection_and_only_once(site):
    node = site.nodes[1]
    for user in ('bob', 'root'):
        with guarded.Connection(node.ports['USERS'], user) as client:
            assert act_for(client, 'root') == CLUSTER_AUTHORIZATION_FAILED
    with wire.Client(node.port) as client:
        assert [act_for(client, 'root'), act_for(client, 'bob')] == [wire.NONE, CLUSTER_AUTHORIZATION_FAILED]


def test_actions_are_off_unless_their_key_is_set(cluster):
    node = monitoring.single(cluster, viewing.RECORDS_ON)
    viewer = Viewer(node)
    assert 'kraft.http.actions' in viewer.act('create_topic', topic='new') and viewer.status == 405
    assert viewer.refusal('actions') == 'actions_off' and not viewer.ask('viewer')['actions']
    with wire.Client(node.port) as client:
        assert act_for(client, 'root') == CLUSTER_AUTHORIZATION_FAILED


def test_rights_that_are_only_left_open_do_not_let_a_node_name_a_user(cluster):
    node = monitoring.single(cluster, {**viewing.ACTIONS_ON, **guarded.AUTHORIZER, 'allow.everyone.if.no.acl.found': 'true'})
    assert 'grant it ClusterAction' in Viewer(node).act('create_topic', topic='new')['message']
    assert not replicated.partitions(node, 'new')
