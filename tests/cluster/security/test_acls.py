# SPDX-License-Identifier: Apache-2.0
"""kraft-admin acls and the audit log, on a plaintext node where resources without ACLs are open."""
from pathlib import Path

import guarded
import kraft
import pytest
from guarded import acls


@pytest.fixture
def node(cluster):
    node = cluster.single(extra={**guarded.AUTHORIZER, 'super.users': 'User:root', 'allow.everyone.if.no.acl.found': 'true'})
    yield node
    node.stop()


def change(node, command, total):
    rows = acls(node, *command.split())
    kraft.wait_for(f'{total} ACLs', lambda: len(acls(node, 'list')) == total)
    return rows


def test_add_list_and_remove(node):
    change(node, 'add --principal User:a --principal User:b --operation read --topic orders --group g', 4)
    change(node, 'add --principal User:a --operation DescribeConfigs --topic ord --pattern prefixed --permission deny', 5)
    assert acls(node, 'list', '--permission', 'deny') == [{'resource_type': 'TOPIC', 'name': 'ord', 'pattern_type': 'PREFIXED',
                                                           'principal': 'User:a', 'host': '*', 'operation': 'DESCRIBE_CONFIGS', 'permission': 'DENY'}]
    assert len(acls(node, 'list', '--topic', 'orders', '--pattern', 'match')) == 3
    assert change(node, 'remove --topic ord', 5) == []
    assert change(node, 'remove --principal User:a --dry-run', 5) == change(node, 'remove --principal User:a', 2)
    for mistake in ('remove', 'add --topic t --operation read', 'add --topic t --operation read --principal a', 'list --operation eat',
                    'add --topic t --operation read --principal User:a --host example', 'explain --topic t'):
        assert kraft.admin(node.address, 'acls', *mistake.split(), check=False).returncode == 2
    assert len(change(node, 'remove --all', 0)) == 2


def test_explain_names_the_deciding_rule(node):
    change(node, 'add --principal User:a --operation read --topic ord --pattern prefixed', 1)
    deny_block = 'add --principal User:* --operation all --topic orders --host 10.0.0.0/8 --permission deny'
    assert '4.4-IV1' in kraft.admin(node.address, 'acls', *deny_block.split(), check=False).stderr
    kraft.admin(node.address, 'features', 'set', '--feature', 'metadata.version=4.4-IV1')
    change(node, deny_block, 2)

    def explain(user, topic, *host):
        [answer] = acls(node, 'explain', '--principal', f'User:{user}', '--operation', 'describe', '--topic', topic, *host)
        return answer['allowed'], answer['rule'], [acl['name'] for acl in answer['acls'] if acl['decides']]
    assert explain('a', 'orders') == (True, 'MatchingAcl', ['ord'])
    assert explain('a', 'orders', '--host', '10.1.2.3') == (False, 'MatchingAcl', ['orders'])
    assert explain('root', 'orders', '--host', '10.1.2.3') == (True, 'SuperUser', [])
    assert explain('b', 'orders') == (False, 'DefaultDeny', [])
    assert explain('b', 'other') == (True, 'DefaultAllow', [])


@pytest.mark.parametrize('operation', ['write', 'describe'])
def test_produce_needs_only_the_right_to_write_and_names_the_topic_without_it(cluster, operation):
    node = cluster.single(extra={**guarded.AUTHORIZER, 'super.users': 'User:ANONYMOUS'})
    kraft.admin(node.address, 'topics', 'create', '--topic', 't')
    change(node, f'add --principal User:ANONYMOUS --operation {operation} --topic t', 1)
    change(node, 'add --principal User:ANONYMOUS --operation cluster-action --cluster', 2)  # the node's own requests
    node.stop()
    node.extra['super.users'] = 'User:root'
    node.write_config()
    done = kraft.admin(node.start().address, 'produce', 't', input='one\n', check=False)
    assert (done.returncode, 'produce: t: TOPIC_AUTHORIZATION_FAILED' in done.stderr) == ((0, False) if operation == 'write' else (1, True)), done.stderr


def test_a_denial_reaches_an_open_fetch_session_and_survives_a_restart(node):
    kraft.admin(node.address, 'topics', 'create', '--topic', 't')
    kraft.admin(node.address, 'produce', '--topic', 't', input='one\n')
    fetch = {'sessionEpoch': 0, 'topics': [{'topic': 't', 'partitions': [{'fetchOffset': 1, 'partitionMaxBytes': 1000}]}]}
    with guarded.Connection(node.port) as connection:
        opened = connection.ask('Fetch', 12, fetch)
        assert guarded.error_codes(opened) == [0, 0]
        change(node, 'add --principal User:ANONYMOUS --operation write --topic t', 1)
        kraft.wait_for('the ACL on this connection', lambda: 29 in guarded.error_codes(connection.ask('Fetch', 4, fetch)))
        kraft.admin(node.address, 'produce', '--topic', 't', input='two\n')
        assert guarded.error_codes(connection.ask('Fetch', 12, {'sessionId': opened['sessionId'], 'sessionEpoch': 1})) == [0, 29]
    assert ('Principal = User:ANONYMOUS is Denied operation = READ from host = 127.0.0.1 on resource = Topic:LITERAL:t for request = Fetch'
            in Path(node.log_path).read_text())
    node.stop()
    with guarded.Connection(node.start().port) as connection:
        assert guarded.error_codes(connection.ask('Fetch', 12, fetch)) == [0, 29]


def test_each_change_has_one_audit_line_without_secrets(node):
    for command in ('topics create --topic t --config retention.ms=5000', 'topics create --topic never --dry-run',
                    'topics alter --topic t --partitions 2', 'topics delete --topic t',
                    'configs alter --broker 1 --set plugin.password=hunter2',
                    'acls add --principal User:a --operation read --group g', 'acls remove --group g'):
        kraft.admin(node.address, *command.split())
    log = Path(node.log_path).read_text()
    acl = 'permission=ALLOW operation=READ principal=User:a host=* resource=GROUP:LITERAL:g'
    assert [line.split(' audit: ')[1].split(' by=User:ANONYMOUS from=127.0.0.1 ') for line in log.splitlines() if ' audit: ' in line] == [
        ['topic created', 'topic=t'], ['config set', 'topic=t key=retention.ms value=5000'], ['partition added', 'topic=t partition=1'],
        ['topic deleted', 'topic=t'], ['config set', 'broker=1 key=plugin.password value=[hidden]'],
        ['ACL created', acl], ['ACL deleted', acl]]
    assert 'hunter2' not in log


def test_log_dirs_reports_a_denial(node):
    acls(node, *'add --principal User:* --operation describe --cluster --permission deny --force'.split())
    kraft.wait_for('the denial', lambda: kraft.admin(node.address, 'log-dirs', check=False).returncode == 1)
    assert 'broker 1: CLUSTER_AUTHORIZATION_FAILED' in kraft.admin(node.address, 'log-dirs', check=False).stderr
