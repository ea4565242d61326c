# SPDX-License-Identifier: Apache-2.0
"""Which of the logs that a returning broker sets aside are deleted, and which stay."""
import shutil
from pathlib import Path


import kraft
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
