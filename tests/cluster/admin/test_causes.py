# SPDX-License-Identifier: Apache-2.0
"""The causes that kraft-admin names below its tables of groups, brokers and topics."""

import json
import time

import pytest

import kraft
import monitoring
import txn_wire
import wire
from monitoring import until
from terminal import Terminal


@pytest.fixture(scope="module")
def brokers():
    with kraft.Cluster() as cluster:
        yield monitoring.trio(cluster, settings={"auto.leader.rebalance.enable": "false"})


def piped(brokers, line):
    return kraft.admin(brokers.bootstrap, *line.split())


def shown(brokers, line):
    with Terminal(kraft.tool("kraft-admin"), *line.split(), "-b", brokers.bootstrap, size=(40, 100)) as terminal:
        status, text = terminal.finish()
    assert status == 0, text
    return text


def fill(brokers, topic):
    brokers.create_topic(topic, [[1], [2]])
    for partition in 0, 1:
        brokers.produce(topic, wire.batch([b"good", b"poison", b"later"]), partition)


def stand(brokers, group, topic, offset, partitions=2):
    """Two commits of an offset give a rate without a wait."""
    for _ in range(2):
        monitoring.commit(brokers.nodes, group, topic, offset, partitions)
        time.sleep(0.01)


@pytest.mark.slow
def test_a_stuck_partition_comes_with_the_command_that_shows_its_record(brokers):
    fill(brokers, "shipments")
    stand(brokers, "dispatch", "shipments", 1)
    until("the group", lambda: monitoring.rows(brokers[1], "groups", group="dispatch"))
    assert "not reading" not in piped(brokers, "groups describe dispatch --wide").stdout  # old timestamps prove nothing
    kraft.wait_for("a standstill", lambda: monitoring.rows(brokers[1], "groups", group="dispatch")[0]["outlook"] == "not reading", seconds=90, step=1)
    assert not piped(brokers, "groups describe dispatch").stderr
    stand(brokers, "dispatch", "shipments", 2, partitions=1)
    assert not piped(brokers, "groups describe dispatch").stderr  # the other partition may wait for its turn
    stand(brokers, "dispatch", "shipments", 3, partitions=1)
    cause, command = piped(brokers, "groups describe dispatch").stderr.splitlines()
    assert cause.startswith("shipments-1 is stuck at offset 1 ")
    assert json.loads(piped(brokers, command.removeprefix("  kraft-admin")).stdout)["value"] == "poison"
    until("the console", lambda: [row["partition"] for row in monitoring.rows(brokers[1], "offsets", group="dispatch") if row["stuck"]] == [1])


def test_an_open_transaction_is_named_and_not_taken_for_a_bad_record(brokers, monkeypatch):
    fill(brokers, "payments")
    producer = txn_wire.Producer(brokers.nodes, "billing\x1b[2J")
    earlier = time.time() - 60
    with monkeypatch.context() as patch:
        patch.setattr(time, "time", lambda: earlier)
        requests = [producer.produce_request("payments", "undecided", 1) for _ in range(2)]
    for request in requests:
        assert producer.call(*request, 8 + len("payments")) == wire.NONE
    brokers.produce("payments", wire.batch())
    stand(brokers, "ledger", "payments", 3)
    stand(brokers, "ledger", "payments", 4, partitions=1)
    stand(brokers, "uncommitted", "payments", 4)
    cause, command = piped(brokers, "groups describe ledger uncommitted").stderr.splitlines()
    assert cause.startswith("Transaction billing")
    assert cause.endswith("at offset 3 of payments-1:")
    assert cause.isprintable()
    assert "billing" in piped(brokers, command.removeprefix("  kraft-admin")).stdout
    assert producer.end() == wire.NONE
    until("its end", lambda: "Transaction" not in piped(brokers, "groups describe ledger").stderr)


def test_the_outlook_stays_at_100_columns(brokers):
    fill(brokers, "mail")
    stand(brokers, "done", "mail", 3)
    stand(brokers, "long-" * 12, "mail", 1)
    lines = shown(brokers, "groups list").splitlines()
    assert lines[0].split()[-1] == "OUTLOOK"
    assert max(map(len, lines)) <= 100


def test_a_retention_without_effect_is_noted(brokers):
    for topic, policy, ms in ("profiles", "compact", 120000), ("both", "compact,delete", 120000), ("endless", "compact", -1):
        brokers.create_topic(topic, [[1]], {"cleanup.policy": policy, "retention.ms": ms})
    brokers.create_topic("heir", [[1]], {"retention.bytes": 1 << 30})
    text = shown(brokers, "topics describe")
    assert text.count("no effect") == text.count("retention.ms has no effect on profiles") == 1
    assert "no effect" not in piped(brokers, "topics describe").stdout
    piped(brokers, "configs alter --all-brokers --set log.cleanup.policy=compact")
    until("the default", lambda: "retention.bytes has no effect on heir" in shown(brokers, "topics describe heir"))
    piped(brokers, "configs alter --all-brokers --set log.cleanup.policy=delete")


def test_a_broker_that_has_not_got_its_leaders_back_is_named(brokers):
    brokers.create_topic("orders", [[3, 1, 2]] * 4)
    brokers[3].stop()
    assert "Broker 3 leads" not in shown(brokers, "brokers list")
    brokers[3].start()
    text = until("the hint", lambda: "Broker 3 leads" in (text := shown(brokers, "brokers list")) and text)
    assert "kraft-admin topics elect" in text
    assert "auto.leader.rebalance.enable is off" in text
    assert "elect" not in piped(brokers, "brokers list").stdout
    until("all in sync", lambda: not piped(brokers, "topics describe --unhealthy").stdout)
    piped(brokers, "topics elect")
    until("the election", lambda: "prefer" not in shown(brokers, "brokers list"))
