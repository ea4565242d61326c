# SPDX-License-Identifier: Apache-2.0
"""A log is cut below committed offsets and filled again: whoever committed, kraft-admin consume misses no new record."""

import subprocess

import consumers
import kraft
import monitoring
import replicated
import viewing
import wire


def test_a_group_goes_back_to_where_the_log_was_cut(cluster):
    brokers = replicated.start(cluster, brokers=3, extra=viewing.ACTIONS_ON)
    monitoring.enable(brokers[13]).stop()
    brokers[13].start()

    def admin(line):
        return kraft.admin(brokers[13].address, *line.split())

    def produce(topic, *values):
        brokers.produce(topic, wire.batch(list(values)))

    brokers.create_topic("__consumer_offsets", [[13]], {"cleanup.policy": "compact"})
    for topic in ("t", "short"):
        brokers.create_topic(topic, [[11, 12]], {"unclean.leader.election.enable": "true", "min.insync.replicas": 1})
        produce(topic, b"kept")
    admin("consume t --group before --from-beginning -e")
    brokers[12].stop()
    for topic in ("t", "short"):
        brokers.wait_isr(topic, [11])
        produce(topic, b"lost", b"lost")
    admin("consume t --group reader --from-beginning -e")
    admin("consume t --group idle -e")
    admin("consume short --group beyond --from-beginning -e")
    admin("groups reset-offsets reset --topic t --to-offset 2")
    admin("groups reset-offsets shifted --topic t --to-latest")
    viewing.Viewer(brokers[13]).do("reset_group", group="console", topic="t", to="latest")
    command = [kraft.tool("kraft-admin"), "-b", brokers[13].address, "consume", "t", "--from-beginning", "--max-messages", "6", "--idle-timeout", "60000"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as running:
        assert [running.stdout.readline() for _ in range(3)] == ["kept\n", "lost\n", "lost\n"]
        brokers[11].stop()
        brokers[12].start()
        produce("t", b"first", b"second", b"third")
        printed, warnings = running.communicate(timeout=60)
    assert printed.split() == ["first", "second", "third"] and "t-0 has lost the records from offset 1" in warnings
    produce("short", b"only")
    admin("groups reset-offsets shifted --topic t --shift-by -1")  # from the first lost offset, which the broker answers

    for group in ("before", "reader", "idle", "reset", "shifted", "console"):
        done = admin(f"consume t --group {group} -e")
        assert done.stdout.split() == ["kept"] * (group == "shifted") + ["first", "second", "third"], group
        assert consumers.committed(brokers[13].address, group) == [4]
    assert admin("consume short --group beyond --idle-timeout 0").stdout == "only\n"
    again = admin("consume t --group reader -e")
    assert (again.stdout, again.stderr) == ("", "")
