# SPDX-License-Identifier: Apache-2.0
"""Writes that a leader has never committed wait for no operator, unless they may have been acknowledged."""
import json
import pathlib

import kraft
import monitoring
import pytest
import replicated
import wire

SETTINGS = {'replica.fetch.max.bytes': 1, 'log.retention.check.interval.ms': 100, 'broker.session.timeout.ms': 60000,
            'kraft.failover.silence.ms': 0}
TAIL = (b'in the pending fetch', b'uncopied')


def history(node):
    return json.loads(kraft.admin(node.address, 'history', '--output', 'json').stdout)


def cutoff_files(node):
    """The logs that have any. A tail may be saved in several files."""
    return sorted({path.parent.name for path in pathlib.Path(node.data).glob('*/*.cutoff')})


def idempotent(sequence, value):
    return wire.batch([value], producer=(7, 0, sequence))


def set_undo_ms(node, ms):
    kraft.admin(node.address, 'configs', 'alter', '--all-brokers', '--set', f'kraft.undo.ms={ms}')


def bring_back(brokers, *topics):
    for topic in topics:
        brokers.produce(topic, wire.batch([b'later']))
    brokers[11].start()
    for topic in topics:
        brokers.wait_isr(topic, [11, 12])
        assert b'uncopied' not in brokers.wait_equal(topic, [11, 12])


def test_after_a_crash_only_the_writes_of_idempotent_producers_expire(cluster):
    brokers = replicated.start(cluster, 2, extra=SETTINGS)
    for topic in 'idempotent', 'plain':
        brokers.create_topic(topic, [[11, 12]])
    with kraft.frozen(brokers[12]):
        for sequence, value in enumerate(TAIL):
            brokers.append('idempotent', idempotent(sequence, value))
            brokers.append('plain', wire.batch([value]))
        brokers[11].kill()
    bring_back(brokers, 'idempotent', 'plain')
    node = brokers[11]
    assert cutoff_files(node) == ['idempotent-0', 'plain-0']
    set_undo_ms(node, 1)
    monitoring.until('the expiry', lambda: cutoff_files(node) == ['plain-0'])
    assert [(entry['what'], entry['undo']) for entry in history(node)] == [('unfinished writes were cut off plain-0', 'until accepted')]


def test_the_entry_of_unacknowledged_writes_tells_its_end_and_asks_for_nothing(cluster):
    brokers = replicated.start(cluster, 2, extra=SETTINGS)
    brokers.create_topic('t', [[11, 12]])
    with kraft.frozen(brokers[12]):
        for sequence, value in enumerate(TAIL):
            brokers.append('t', idempotent(sequence, value))
        brokers[11].kill()
    bring_back(brokers, 't')
    entry, = monitoring.until('an end', lambda: [entry for entry in history(brokers[11]) if entry['until']])
    assert entry['what'] == 'no loss: unacknowledged writes were cut off t-0' and 'accept' not in entry['next'] + entry['undo']
    set_undo_ms(brokers[11], 1)
    monitoring.until('the expiry', lambda: not history(brokers[11]))
    assert 'deleted a cutoff file whose writes were never acknowledged' in brokers[11].log_tail(100)


def test_a_file_from_before_an_unclean_election_stays_even_after_its_loss_was_confirmed(cluster):
    brokers = replicated.start(cluster, 2, extra=SETTINGS)
    for topic in 't', 'control':
        brokers.create_topic(topic, [[11, 12]])
        brokers.produce(topic, wire.batch([b'common']))
    brokers[12].stop()
    brokers.wait_isr('t', [11])
    brokers[11].stop()
    brokers[12].start()
    kraft.admin(brokers[12].address, 'topics', 'elect', '--topic', 't', '--unclean', '--yes')
    kraft.admin(brokers[12].address, 'losses', 'confirm', '--topic', 't', '--yes')
    bring_back(brokers, 't')
    brokers.wait_isr('control', [11, 12])
    set_undo_ms(brokers[11], 1)
    batch = wire.batch([b'acknowledged'], base=1, producer=(7, 0, 0))
    for topic in 't', 'control':  # both of leader epoch 0; the review that takes the second has seen the first
        pathlib.Path(brokers[11].data, f'{topic}-0', f'{1:020}.unconfirmed-1.cutoff').write_bytes(batch)
    monitoring.until('a review', lambda: cutoff_files(brokers[11]) == ['t-0'])
    assert [entry['undo'] for entry in history(brokers[11])] == ['until accepted']


def test_a_large_file_that_stays_is_not_read_whole_for_each_listing(cluster):
    node = cluster.single()
    brokers = replicated.Brokers([node])
    brokers.create_topic('t', [[1]])
    brokers.produce('t', wire.batch([b'common']))
    batch = wire.batch([bytes(32768)], producer=(7, 0, 0))
    content = b''.join(offset.to_bytes(8) + batch[8:] for offset in range(1024))
    pathlib.Path(node.data, 't-0', f'{0:020}.unconfirmed-1.cutoff').write_bytes(content)

    def bytes_read():
        return int(pathlib.Path(f'/proc/{node.process.pid}/io').read_text().split()[1])

    before = bytes_read()
    assert 'unconfirmed' in kraft.admin(node.address, 'log-dirs', '--output', 'json').stdout
    assert bytes_read() - before < len(content) / 2


@pytest.mark.parametrize(('is_damaged', 'kept'), [(False, []), (True, ['t-0'])], ids=['intact', 'damaged'])
def test_a_leader_that_has_stopped_in_order_knows_that_its_tail_was_not_acknowledged(cluster, is_damaged, kept):
    """It stops before its successor can tell it where to cut."""
    brokers = replicated.start(cluster, 2, extra=SETTINGS | {'controlled.shutdown.enable': 'false'})
    brokers.create_topic('t', [[12, 11]])
    brokers[12].stop()
    brokers.wait_isr('t', [11])
    brokers[12].start()
    brokers.wait_isr('t', [11, 12])
    brokers.produce('t', wire.batch([b'common']))
    with kraft.frozen(brokers[12]):
        for value in TAIL:
            brokers.append('t', wire.batch([value]))
        kraft.admin(brokers[11].address, 'topics', 'elect', '--topic', 't', '--yes')
        kraft.wait_for('the successor', lambda: replicated.partitions(brokers[11], 't')[0].leader == 12)
        brokers[11].stop()
    brokers.wait_isr('t', [12])
    note = pathlib.Path(brokers[11].data, '.kraft-unacknowledged')
    if is_damaged:
        note.write_text(note.read_text().replace(' 0 1\n', ' 0 0\n'))
    bring_back(brokers, 't')
    assert cutoff_files(brokers[11]) == kept and not note.exists()
