# SPDX-License-Identifier: Apache-2.0
"""Suggested commands work in the state in which they are printed, and lists of nodes agree with each other."""

import json
import os
import subprocess
from typing import Any

import pytest

import disaster
import kraft
import monitoring
import replicated
import wire


def run(brokers: replicated.Brokers, command: str, check: bool = True) -> subprocess.CompletedProcess[str]:
    return kraft.admin(brokers.bootstrap, *command.split(), check=check)


def ask(brokers: replicated.Brokers, command: str) -> Any:
    return json.loads(run(brokers, f"{command} -o json", check=False).stdout)


def hint(brokers: replicated.Brokers, broker: int) -> Any:
    return next(row["hint"] for row in ask(brokers, "brokers list") if row["broker"] == broker)


def follow(brokers: replicated.Brokers, advice: str) -> None:
    run(brokers, advice.split("kraft-admin ")[1])


def stop(brokers: replicated.Brokers, broker: int) -> None:
    brokers[broker].stop()
    kraft.wait_for("the fencing", lambda: ask(brokers, f"brokers describe {broker}")["state"] == "fenced")


def test_the_steps_after_the_drain_of_a_combined_node_leave_no_dead_voter(cluster: kraft.Cluster) -> None:
    brokers = disaster.start(cluster, combined=True)
    brokers.create_topic("t", [[3, 1]])
    advice = run(brokers, "brokers drain 3 --wait").stdout.splitlines()[-1]
    assert hint(brokers, 3) == f"Broker 3 is drained. {advice}"
    _, leave_quorum, rest = advice.split("'")
    follow(brokers, leave_quorum)
    assert "quorum" not in hint(brokers, 3)
    stop(brokers, 3)
    follow(brokers, rest)
    run(brokers, "health --wait 20")


def test_a_voter_of_a_static_quorum_is_not_simply_unregistered(cluster: kraft.Cluster) -> None:
    brokers = disaster.start(cluster, combined=True, static=True)
    stop(brokers, 3)
    kraft.wait_for("the hint", lambda: "If it will not return, first make the static quorum dynamic" in (hint(brokers, 3) or ""))


def test_a_drain_is_suggested_only_once_it_can_complete(cluster: kraft.Cluster) -> None:
    brokers = replicated.start(cluster)
    for topic, replicas in ("wide", [11, 12, 13]), ("narrow", [11, 13]), ("single", [13]):
        brokers.create_topic(topic, [replicas])
    assert "add or replace a broker first" in run(brokers, f"log-dirs drain 13 {brokers[13].data}", check=False).stderr
    stop(brokers, 13)
    assert "may hold a last copy" in hint(brokers, 13)
    assert "kraft-admin" not in hint(brokers, 13)
    assert "--unclean" not in ask(brokers, "partitions explain single 0")["remedy"]

    run(brokers, "topics delete single")
    for command in "brokers list", "brokers describe 13", "partitions explain wide 0":
        said = run(brokers, command, check=False).stdout
        assert "add or replace a broker first" in said
        assert "brokers drain" not in said

    run(brokers, "topics delete wide")
    follow(brokers, hint(brokers, 13))
    brokers.wait_isr("narrow", [11, 12])
    follow(brokers, hint(brokers, 13))
    assert [row["broker"] for row in ask(brokers, "brokers list")] == [11, 12]


def test_a_rebalance_is_suggested_only_if_it_would_fill_the_broker(cluster: kraft.Cluster) -> None:
    brokers = replicated.start(cluster, brokers=2)
    brokers.create_topic("one", [[11]])
    assert hint(brokers, 12) is None
    assert "rebalance" not in run(brokers, "brokers undrain 12").stdout
    brokers.create_topic("more", [[11]] * 3)
    assert "rebalance --execute" in run(brokers, "brokers undrain 12").stdout
    follow(brokers, hint(brokers, 12))
    assert [row["replicas"] for row in ask(brokers, "brokers list")] == [2, 2]


@pytest.mark.slow
def test_no_move_is_suggested_beside_a_running_plan(cluster: kraft.Cluster) -> None:
    brokers = replicated.start(cluster, brokers=4)
    brokers.create_topic("t", [[11, 13]] * 4)
    for _ in range(20):
        brokers.produce("t", wire.batch([b"x" * 500_000]))
    run(brokers, "partitions move t 0 --from 11 --to 12 --throttle 1KB")
    assert hint(brokers, 14) is None
    stop(brokers, 13)
    assert "let the running plan end first" in hint(brokers, 13)


def test_every_list_of_nodes_shows_their_release(cluster: kraft.Cluster) -> None:
    node = monitoring.single(cluster)
    brokers = replicated.Brokers([node])
    release = run(brokers, "--version").stdout.split()[1]
    for command in "cluster", "brokers list", f"brokers describe {node.id}", "quorum describe":
        assert release in run(brokers, command).stdout
    answers = {line: part["answer"] for line, part in ask(brokers, "diagnostics")["commands"].items()}
    lists = [answers["cluster"]["nodes"], answers["brokers list"], answers["quorum describe"]["replicas"]]
    lists += [monitoring.until(t, lambda t=t: monitoring.rows(node, t)) for t in ("brokers", "quorum")]
    assert [[row["release"] for row in rows] for rows in lists] == [[release]] * 5


def test_a_disks_use_is_that_of_df_on_every_page(cluster: kraft.Cluster) -> None:
    """Other tests write to the same file system, so the figures agree only at times."""
    node = monitoring.single(cluster, {"kraft.autopilot.interval.ms": 100})
    brokers = replicated.Brokers([node])

    def agree() -> bool:
        s = os.statvfs(node.data)
        used = s.f_blocks - s.f_bfree
        percents = [100 * (1 - row["free"] / row["capacity"]) for row in monitoring.rows(node, "disks")]
        percents += [row["disk_percent"] for row in ask(brokers, "autopilot")["brokers"]]
        return len(percents) == 2 and all(abs(p - 100 * used / (used + s.f_bavail)) <= 1 for p in percents)

    monitoring.until("one figure", agree)
