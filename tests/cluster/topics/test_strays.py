# SPDX-License-Identifier: Apache-2.0
"""Which of the logs that a returning broker sets aside are deleted, and which stay."""
import os
import shutil
from pathlib import Path

import pytest

import kraft
import releases
import replicated
import wire

QUICK = {'kraft.autopilot.interval.ms': 100, 'kraft.autopilot.disk.high.percent': 100, 'kraft.undo.ms': 0}


def strays(node):
    return sorted(path.name.split('-')[0] for path in Path(node.data).glob('*-stray'))


def admin(node, command):
    return kraft.admin(node.address, *command.split())


def write(brokers, topic, count):
    for _ in range(count):
        brokers.produce(topic, wire.batch([b'x' * 3000]))


def test_logs_of_topics_that_were_deleted_meanwhile_go_but_a_backup_stays(cluster, tmp_path):
    brokers = replicated.start(cluster, brokers=2, extra=QUICK)
    away = brokers[12]
    for topic in 'gone', 'again', 'saved', 'renewed':
        brokers.create_topic(topic, [[11, 12]])
        write(brokers, topic, 1)
    for topic in 'saved', 'renewed':
        shutil.copytree(f'{brokers[11].data}/{topic}-0', tmp_path / topic)
        admin(away, f'topics delete {topic} --yes')
    kraft.wait_for('the deletion', lambda: not any(Path(away.data, f'{topic}-0').exists() for topic in ('saved', 'renewed')))
    brokers.create_topic('renewed', [[11, 12]])
    away.stop()
    for topic in 'gone', 'again':
        admin(brokers[11], f'topics delete {topic} --yes')
    brokers.create_topic('again', [[11, 12]])
    for topic in 'saved', 'renewed':
        shutil.copytree(tmp_path / topic, f'{away.data}/{topic}-0', dirs_exist_ok=True)
    away.start()
    kraft.wait_for('deletion of the old logs', lambda: away.log_tail(1000).count('deleted the old copy') >= 2)
    assert strays(away) == ['renewed', 'saved']


def test_what_a_broker_sets_aside_while_it_accepts_older_metadata_stays(cluster):
    brokers = replicated.start(cluster, brokers=2, extra=QUICK)
    away = brokers[12]
    for topic, doubted in ('doubted', 'true'), ('plain', 'false'):
        brokers.create_topic(topic, [[11, 12]])
        write(brokers, topic, 1)
        away.stop()
        admin(brokers[11], f'topics delete {topic} --yes')
        away.extra = {**away.extra, 'kraft.metadata.accept.older': doubted}
        away.write_config()
        away.start()
    kraft.wait_for('deletion of the other log', lambda: 'name=plain-0' in away.log_tail(1000))
    assert strays(away) == ['doubted']


@pytest.mark.nightly
@pytest.mark.parametrize('release', ['0.2.0', '0.3.0'])
def test_after_an_unclean_election_by_an_older_controller_only_the_last_copy_stays(cluster, release):
    older = releases.release_tools(release) / 'kraft-server'
    brokers = replicated.start(cluster, brokers=3, extra=QUICK)
    controller, = brokers.controllers
    for topic in 'held', 'last':
        brokers.create_topic(topic, [[11, 12]], {'unclean.leader.election.enable': 'true'})
        write(brokers, topic, 5)
    releases.restart_as(controller, older)
    brokers[12].stop()
    write(brokers, 'last', 10)
    brokers[11].stop()
    brokers[12].start()
    for topic in 'held', 'last':
        write(brokers, topic, 20)
    releases.restart_as(controller, kraft.tool('kraft-server'))
    for topic in 'held', 'last':
        admin(brokers[12], f'partitions move --topic {topic} --partition 0 --to 12,13')
        brokers.wait_isr(topic, [12, 13])
    for topic, seconds in ('held', 0), ('last', 2 ** 32):  # the file times say the opposite
        for path in Path(brokers[11].data, f'{topic}-0').iterdir():
            os.utime(path, (seconds, seconds))
    brokers[11].start()
    kraft.wait_for('deletion of the copy that the leader holds', lambda: 'deleted the old copy' in brokers[11].log_tail(1000))
    brokers[11].stop()
    assert strays(brokers[11]) == ['last']
