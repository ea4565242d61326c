# SPDX-License-Identifier: Apache-2.0
"""An offset that Kraft commits has the leader epoch of the record before it. With a later one, librdkafka would commit nothing."""

import group_wire
import kraft
import monitoring
import replicated
import viewing
import wire


def stored(node, group):
    """The offset and its leader epoch."""
    with group_wire.Member(group_wire.coordinator([node], group).port, group) as member:
        request = wire.string(group) + wire.array([wire.string("t") + wire.array([bytes(4)])])
        response = member.call(group_wire.OFFSET_FETCH, 5, request)
        return response.take("19xq"), response.take("i")


def test_resets_and_the_console_consumer_store_the_epoch_of_their_record(cluster):
    node = monitoring.single(cluster, viewing.ACTIONS_ON)
    brokers = replicated.Brokers([node])
    brokers.create_topic("t", [[1]])

    def reset(group, *target):
        kraft.admin(node.address, "groups", "reset-offsets", group, "--topic", "t", *target)
        return stored(node, group)

    epochs = []
    for _ in range(2):
        node.stop()
        node.start()
        brokers.produce("t", wire.batch([b"v"] * 3))
        epochs.append(reset("end", "--to-latest")[1])
    old, new = epochs
    assert 0 < old < new

    assert reset("start", "--to-earliest") == (0, old)
    assert reset("time", "--to-datetime", "2001-01-01T00:00:00Z") == (0, old)
    assert reset("border", "--to-offset", "3") == (3, old)
    assert reset("beyond", "--to-offset", "4") == (4, new)
    assert reset("end", "--shift-by", "-4") == (2, old)
    viewing.Viewer(node).do("reset_group", group="beyond", topic="t", to="earliest")
    assert stored(node, "beyond") == (0, old)
    monitoring.commit([node], "resumed", "t", 1)  # without an epoch
    kraft.admin(node.address, "consume", "t", "--group", "resumed", "--max-messages", "1")
    assert stored(node, "resumed") == (2, old)
