# SPDX-License-Identifier: Apache-2.0
"""What kraft-admin, the console and the metrics say about groups whose offsets could mislead."""

import json
import time

import pytest

import consumers
import group_wire
import kraft
import monitoring
import replicated
import txn_wire
import wire
from monitoring import Metrics, rows, until


@pytest.fixture(scope="module")
def node():
    with kraft.Cluster() as cluster:
        yield monitoring.single(cluster, {"transaction.state.log.replication.factor": 1, "transaction.state.log.min.isr": 1,
                                          "group.consumer.session.timeout.ms": 60000})


def fill(node, topic, *counts):
    brokers = replicated.Brokers([node])
    brokers.create_topic(topic, [[1]] * len(counts))
    for partition, count in enumerate(counts):
        if count:
            brokers.produce(topic, wire.batch([b"v"] * count), partition)


def both(node, group):
    """The lag and the outlook by kraft-admin and by the console."""
    return [(row["lag"], row["outlook"]) for row in (consumers.describe(node.address, group), *rows(node, "groups", group=group))]


def join(node, group, topic):
    with group_wire.Member(node.port, group, "reader") as member:
        until("an assignment", lambda: member.beat(topic)[1])


def test_a_group_at_the_last_marker_has_caught_up(node):
    fill(node, "closed", 0)
    producer = txn_wire.Producer([node])
    assert producer.send("closed", "value") == producer.end() == wire.NONE
    monitoring.commit([node], "markers", "closed", 1)
    until("the outlook", lambda: both(node, "markers") == [(1, "caught up")] * 2)
    assert Metrics(node).values("kraft_consumer_group_keeping_up", group="markers", topic="closed") == [1]


def test_records_of_the_future_have_a_time_lag(node):
    fill(node, "ahead", 0)
    replicated.Brokers([node]).produce("ahead", wire.batch([b"v"], time=int(time.time() + 1800) * 1000))
    monitoring.commit([node], "stopped", "ahead", 0)
    until("the command", lambda: consumers.describe(node.address, "stopped")["lag_ms"] >= 1000)
    until("the metric", lambda: sum(Metrics(node).values("kraft_consumer_group_lag_seconds", group="stopped")) >= 1)


def test_a_topic_without_commits_is_no_gap_in_the_lag(node):
    fill(node, "changelog", 7)
    fill(node, "input", 3)
    monitoring.commit([node], "stateful", "input", 3)
    with group_wire.Member(node.port, "stateful", "reader") as member:
        until("both topics", lambda: len(member.beat(regex="input|changelog")[1]) == 2)
    until("the topics", lambda: [(row["topic"], row["lag"], row["uncommitted_partitions"]) for row in rows(node, "group-topics", group="stateful")]
          == [("input", 0, 0), ("changelog", None, 1)])
    assert both(node, "stateful") == [(0, "caught up")] * 2
    group = consumers.describe(node.address, "stateful")
    assert (group["lag_partial"], [row["topic"] for row in group["uncommitted"]]) == (False, ["changelog"])


def test_an_abandoned_topic_is_named_with_the_command_that_drops_it(node):
    fill(node, "former", 9, 9)
    fill(node, "present", 2)
    monitoring.commit([node], "moved on", "former", 1)
    monitoring.commit([node], "moved on", "present", 2)
    assert consumers.describe(node.address, "moved on")["lag"] == 8  # without members, nobody can tell
    join(node, "moved on", "present")
    until("the outlook", lambda: both(node, "moved on") == [(0, "caught up")] * 2)
    assert {row["topic"]: row["abandoned"] for row in rows(node, "group-topics", group="moved on")} == {"former": True, "present": False}
    assert [row["slowest_group"] for row in rows(node, "topics", topic="former")] == [None]
    metrics = Metrics(node)
    assert metrics.values("kraft_consumer_group_lag_seconds", group="moved on") == [0]
    assert metrics.values("kafka_consumergroup_lag", consumergroup="moved on", topic="former") == [8]
    told = kraft.admin(node.address, "groups", "describe", "moved on")
    assert told.stderr.endswith("kraft-admin groups delete-offsets --group='moved on' --topic=former\n")
    assert f" {kraft.HOST} " in told.stdout
    kraft.admin(node.address, "groups", "delete-offsets", "--group=moved on", "--topic=former")
    assert consumers.describe(node.address, "moved on")["abandoned_topics"] == []


def test_a_stray_group_does_not_hide_the_slowest(node):
    fill(node, "orders", 20, 10)
    monitoring.commit([node], "billing", "orders", 0, partitions=2)
    monitoring.commit([node], "stray", "orders", 20)
    until("both groups", lambda: [(row["groups"], row["slowest_group"], row["lag"]) for row in rows(node, "topics", topic="orders")] == [(2, "billing", 30)])


def test_the_list_calls_protocol_what_describe_and_the_console_do(node):
    with group_wire.Member(group_wire.coordinator([node], "old").port, "old") as member:
        member.join_alone()
    heads, cells = (line.split("  ") for line in kraft.admin(node.address, "groups", "list", "old", "--lag").stdout.splitlines())
    shown = dict(zip(filter(None, map(str.strip, heads)), filter(None, map(str.strip, cells)), strict=True))
    assert (shown["PROTOCOL"], shown["USED BY"], shown["MEMBERS"]) == ("classic", "consumer", "1")
    (listed,) = json.loads(kraft.admin(node.address, "groups", "list", "old", "--output", "json").stdout)
    assert (listed["type"], listed["protocol_type"]) == ("classic", "consumer")
