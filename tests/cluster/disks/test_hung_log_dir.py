# SPDX-License-Identifier: Apache-2.0
"""A log directory that stops responding goes offline while the broker goes on serving the others."""
import os
import pathlib

import kraft
import wire

TOPIC_CONFIG = 2


def leader_of(client, topic):
    r = client.call(wire.METADATA, 1, wire.array([wire.string(topic)]))
    r.array(lambda: (r.i32(), r.string(), r.i32(), r.string()))
    _controller, _topics, _error, _name, _internal = r.i32(), r.i32(), r.i16(), r.string(), r.take('b')
    return r.array(lambda: (r.i16(), r.i32(), r.i32(), r.array(r.i32), r.array(r.i32)))[0][2]


def test_a_stalled_directory_goes_offline_and_the_broker_stays(cluster):
    root = pathlib.Path(cluster.root)
    node = cluster.single(extra={'log.dirs': f'{root}/a,{root}/b', 'metadata.log.dir': root / 'metadata',
                                 'kraft.log.dir.stall.timeout.ms': 3000})
    with wire.Client(node.port) as client:
        for topic in ('stalled', 'healthy'):  # one in each directory
            assert client.create_topics([topic])[0][1] == wire.NONE
            kraft.wait_for('a leader', lambda t=topic: client.produce(t, wire.batch()) == (wire.NONE, 0))
    node.stop()
    # Opening a FIFO blocks like a hung disk. The log is loaded on first use, with the partition's locks held.
    epochs = next(root.glob('*/stalled-0/leader-epoch-checkpoint'))
    epochs.unlink()
    os.mkfifo(epochs)
    node.start()

    with wire.Client(node.port) as blocked, wire.Client(node.port) as client:
        blocked.send_produce('stalled', wire.batch())
        assert client.produce('healthy', wire.batch()) == (wire.NONE, 1)
        retention = iter(range(10**9, 10**10))

        def leader_is_gone():
            assert client.alter_config(TOPIC_CONFIG, 'stalled', 'retention.ms', str(next(retention)))[0] == wire.NONE
            return leader_of(client, 'stalled') == -1
        kraft.wait_for('the stalled partition without a leader', leader_is_gone, 60, step=0.2)

        assert 'kraft.log.dir.stall.timeout.ms' in node.log_tail()
        assert client.produce('stalled', wire.batch())[0] == wire.STORAGE_ERROR
        assert client.produce('healthy', wire.batch()) == (wire.NONE, 2)
        assert client.create_topics(['new'])[0][1] == wire.NONE
        kraft.wait_for('the new topic', lambda: client.produce('new', wire.batch()) == (wire.NONE, 0))

        with open(epochs, 'wb'):  # the disk responds again, and the abandoned threads finish
            assert blocked.produced()[0] == wire.STORAGE_ERROR
            assert client.produce('healthy', wire.batch()) == (wire.NONE, 3)
            node.stop()
