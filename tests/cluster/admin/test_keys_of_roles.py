# SPDX-License-Identifier: Apache-2.0
"""A key that only the other role acts on is named at the start, by --check-config, and by configs describe and alter."""
import json
import subprocess

import kraft
import replicated

DEAD = 'kraft.autopilot.dead.after.ms'
OF_CONTROLLERS = {DEAD: 5000, 'delete.topic.enable': 'false', 'unclean.leader.election.enable': 'true'}
OF_BROKERS = {'log.retention.hours': 1, 'replica.lag.time.max.ms': 9000, 'offsets.retention.minutes': 5}
OF_BOTH = {'min.insync.replicas': 1, 'broker.session.timeout.ms': 9000, 'group.consumer.max.session.timeout.ms': 90000}
KEYS = OF_CONTROLLERS | OF_BROKERS | OF_BOTH


def named(text):
    lines = [line for line in text.splitlines() if 'no effect' in line]
    return {key for key in KEYS if any(key in line for line in lines)}


def check_config(node):
    node.write_config()
    return subprocess.check_output([node.program, '--check-config', node.config], text=True, timeout=30)


def test_each_role_names_the_keys_of_the_other(cluster):
    brokers = replicated.start(cluster, brokers=1, extra=KEYS)
    broker, controller = brokers[11], brokers.controllers[0]
    for node, address, ignored in (broker, broker.address, OF_CONTROLLERS), (controller, controller.bootstrap, OF_BROKERS):
        assert named(check_config(node)) == named(node.log_tail(1000)) == set(ignored)
        done = kraft.admin(address, 'configs', 'describe', '--broker', str(node.id), '-o', 'json')
        assert named(done.stderr) == {row['key'] for row in json.loads(done.stdout) if row['no_effect']} & set(KEYS) == set(ignored)


def test_a_dynamic_value_is_named_unless_it_is_for_all(cluster):
    broker = replicated.start(cluster, brokers=1)[11]
    describe = ('configs', 'describe', '--broker', '11', '--key', DEAD)
    assert not kraft.admin(broker.address, 'configs', 'alter', '--all-brokers', '--set', f'{DEAD}=1h').stderr
    kraft.wait_for('the default', lambda: '3600000' in kraft.admin(broker.address, *describe).stdout)
    assert not kraft.admin(broker.address, *describe).stderr
    said = kraft.admin(broker.address, 'configs', 'alter', '--broker', '11', '--set', f'{DEAD}=2h', '--set', 'log.retention.ms=1d').stderr
    assert said.count('warning') == 1
    assert f'{DEAD} has no effect on node 11: only controllers act on it' in said
    kraft.wait_for('the warning', lambda: named(kraft.admin(broker.address, *describe).stderr) == {DEAD})


def test_a_combined_node_acts_on_all_and_a_controller_on_no_mirror(cluster):
    mirror = {'kraft.mirror.east.hosts': 'localhost:9092', 'kraft.mirror.east.security.protocol': 'SSL'}
    assert 'no effect' not in check_config(cluster.add(1, extra=KEYS | mirror))
    assert 'files of the brokers: kraft.mirror.east.hosts' in check_config(cluster.add(2, roles='controller', extra=mirror))
