# SPDX-License-Identifier: Apache-2.0
"""A static quorum whose voter list changes, and cluster ids that are not UUIDs."""

import json
import pathlib

import pytest

import kraft
import quorum

VOTERS = "controller.quorum.voters"


def set_voters(node, *voters):
    node.extra = {**node.extra, VOTERS: ",".join(f"{v.id}@{v.host}:{v.controller_port}" for v in voters)}
    node.write_config()


def test_a_grown_list_is_refused_and_the_old_one_keeps_the_topics(cluster):
    (old, *new), _ = quorum.build(cluster, combined=True, static=True)
    set_voters(old, old)
    quorum.create_topic(old.start(), "orders")
    old.stop()

    set_voters(old, old, *new)
    for node in cluster.nodes:
        node.start(wait=False)
    assert old.process.wait(60) == 1
    assert "lists the nodes 1,2,3, but this metadata log was written by the voters 1:" in old.log_tail()

    new[0].wait_answer()  # the new voters now have a log of their own, which must not replace the old one
    set_voters(old, old)
    old.start()
    kraft.wait_for("refusal of the new voters", lambda: f"not in this node's {VOTERS}" in old.log_tail(200))
    assert "orders" in quorum.topics(old)


def test_a_shrunk_list_is_refused(cluster):
    nodes, _ = quorum.build(cluster, controllers=2, combined=True, static=True)
    nodes[1].start(wait=False)
    nodes[0].start().kill()
    set_voters(nodes[0], nodes[0])
    assert nodes[0].start(wait=False).process.wait(60) == 1
    assert "lists the nodes 1, but this metadata log was written by the voters 1,2:" in nodes[0].log_tail()


@pytest.mark.parametrize("text", ["MkU3OEVBNTcwNTJENDM2Qk", "q1Sh-9_ISia_zwGINzRvyQ==", 'läb \\ "voterId":7', "x" * 127])
def test_any_text_is_a_cluster_id(cluster, text):
    cluster.cluster_id = text
    (node,), _ = quorum.build(cluster, controllers=1, combined=True, static=True)
    node.start().stop()
    assert json.loads(kraft.admin(node.start().address, "cluster", "--output", "json").stdout)["cluster_id"] == text
    assert json.loads(pathlib.Path(node.data, "__cluster_metadata-0", "quorum-state").read_bytes())["clusterId"] == text
