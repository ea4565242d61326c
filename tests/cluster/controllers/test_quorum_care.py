# SPDX-License-Identifier: Apache-2.0
"""Everyday care of a quorum: new addresses, static to dynamic, observers, replacement, and life without a majority."""

import json
import pathlib
import shutil
import subprocess

import pytest

import kraft
import messages
import quorum


def admin_json(node, *args, status=0):
    done = kraft.admin(node.address, *args, "--output", "json", check=False)
    assert done.returncode == status, done.stderr
    return json.loads(done.stdout), done.stderr


def members(node, *roles):
    return {r["node"]: r for r in quorum.describe(node)["replicas"] if r["role"] in roles}


def voters(node):
    return members(node, "leader", "voter")


def levels(node):
    return {f["feature"]: f["level"] for f in admin_json(node, "features", "describe")[0]}


def log_of(node):
    return pathlib.Path(node.log_path).read_text()


def run(tool, *args):
    return subprocess.run([kraft.tool(tool), *args], capture_output=True, text=True, timeout=60, check=False)


def replace_disk(cluster, node):
    node.kill()
    shutil.rmtree(node.data, ignore_errors=True)
    node.format(cluster.cluster_id, "--no-initial-controllers")
    node.start(wait=False)


def test_the_quorum_forms_after_every_voter_has_moved(cluster):
    nodes, _ = quorum.build(cluster, combined=True)
    kraft.start_all(nodes)
    quorum.create_topic(nodes[0], "before")
    ports = kraft.free_ports(3)
    for node, port in zip(nodes, ports):
        node.kill()
        node.controller_port, node.bootstrap = port, ",".join(f"{kraft.HOST}:{p}" for p in ports)
        node.write_config()
    kraft.start_all(nodes)
    assert "before" in quorum.topics(nodes[0])
    wanted = [f"CONTROLLER://{kraft.HOST}:{p}" for p in ports]
    kraft.wait_for("the new addresses", lambda: [v["address"] for v in voters(nodes[0]).values()] == wanted, step=0.1)


def test_a_release_upgrade_makes_a_static_quorum_dynamic(cluster):
    """3.6 has no controller registrations, so the gate can see the controllers only halfway through the request."""
    controllers, (broker,) = quorum.build(cluster, static=True, options=[["--release-version", "3.6"]] * 3)
    kraft.start_all([*controllers[:2], broker])
    upgrade = ["features", "set", "--feature", "kraft.version=1", "--feature", "metadata.version=3.9-IV0"]
    refused = kraft.admin(broker.address, *upgrade, check=False)
    assert refused.returncode == 1 and "Controller 3 does not answer" in refused.stderr
    assert levels(broker)["metadata.version"] == 14

    controllers[2].start()
    kraft.wait_for("a dry run", lambda: kraft.admin(broker.address, *upgrade, "--dry-run", check=False).returncode == 0, step=0.1)
    assert levels(broker)["kraft.version"] == 0
    kraft.admin(broker.address, *upgrade)
    kraft.wait_for("the new levels", lambda: (levels(broker)["kraft.version"], levels(broker)["metadata.version"]) == (1, 21))

    victim = next(c for c in controllers if c.id != quorum.leader_of(broker))
    old = voters(broker)[victim.id]["directory"]
    victim.extra = {}
    replace_disk(cluster, victim)
    kraft.admin(broker.address, "quorum", "replace", "--node", str(victim.id))
    assert voters(broker)[victim.id]["directory"] not in (None, old)
    next(c for c in controllers if c is not victim).kill()
    quorum.create_topic(broker, "needs-the-new-voter")


def test_a_controller_without_a_vote_observes_and_takes_a_voters_place(cluster):
    (first,), _ = quorum.build(cluster, 1, combined=True)
    first.start()
    new = cluster.add(4, roles="controller", bootstrap=first.bootstrap)
    new.format(cluster.cluster_id, "--no-initial-controllers")
    new.start()

    def described():
        connection = messages.Connection(new.controller_port)
        answer = connection.call("DescribeCluster", 1, {"includeClusterAuthorizedOperations": False, "endpointType": 2})
        connection.close()
        return answer["controllerId"], sorted(b["brokerId"] for b in answer["brokers"])

    kraft.wait_for("the observer's view", lambda: described() == (1, [1, 4]), step=0.1)
    listed = {"address": f"CONTROLLER://{kraft.HOST}:{new.controller_port}", "state": "online"}
    kraft.wait_for("the leader's view", lambda: members(first, "observer").get(4, {}).items() >= listed.items(), step=0.1)
    kraft.wait_for("the advice", lambda: "kraft-admin quorum add --node 4" in log_of(new))
    assert "not a voter" in run("kraft-server", "--health", new.config).stderr

    assert admin_json(first, "quorum", "replace", "1", "--with", "4")[0]["changed"]
    kraft.wait_for("the new voter as leader", lambda: described()[0] == 4 and list(voters(first)) == [4], step=0.1)
    assert not admin_json(first, "quorum", "replace", "1", "--with", "4")[0]["changed"]
    kraft.wait_for("the old voter as an observer", lambda: members(first, "observer").get(1, {}).get("address"), step=0.1)
    kraft.admin(first.address, "quorum", "add", "1")
    assert list(voters(first)) == [1, 4]


@pytest.mark.slow
def test_a_combined_node_with_a_new_metadata_disk_is_led_back_into_its_cluster(cluster):
    nodes, _ = quorum.build(cluster, combined=True)
    kraft.start_all(nodes)
    victim, other = nodes[0], nodes[1]
    quorum.create_topic(other, "orders")
    victim.kill()
    kraft.wait_for("the state of the dead voter", lambda: voters(other)[1]["state"] == "down", step=0.1)
    kraft.wait_for("its fencing", lambda: admin_json(other, "brokers", "list")[0][0]["state"] == "fenced", step=0.1)
    assert admin_json(other, "brokers", "list")[0][0]["address"] == victim.address
    assert admin_json(nodes[2], "cluster")[0]["controller"] == admin_json(other, "cluster")[0]["controller"] == quorum.leader_of(other)

    shutil.rmtree(victim.data)
    advice = run("kraft-server", victim.config).stderr
    assert "--no-initial-controllers" in advice and "--standalone" not in advice
    refused = run("kraft-format", "-c", victim.config, "-t", cluster.cluster_id, "--standalone")
    assert refused.returncode == 1 and "already serves cluster" in refused.stderr

    replace_disk(cluster, victim)
    kraft.wait_for("the advice", lambda: "kraft-admin quorum replace --node 1" in log_of(victim))
    kraft.admin(other.address, "quorum", "replace", "1")
    victim.wait_answer()
    assert "orders" in quorum.topics(victim)
    kraft.wait_for("voters that are all online", lambda: {v["state"] for v in voters(other).values()} == {"online"}, step=0.1)
    assert "the same node id twice" not in log_of(victim)


def test_a_new_quorum_is_not_formatted_beside_partitions(cluster):
    node = cluster.add(1)
    second = pathlib.Path(node.root, "second")
    node.extra = {"log.dirs": f"{node.data},{second}"}
    node.format(cluster.cluster_id, "--standalone")
    (second / "orders-0").mkdir()
    shutil.rmtree(node.data)
    advice = run("kraft-server", node.config).stderr
    assert "kraft-format recover" in advice and "--standalone" not in advice
    again = ["-c", node.config, "-t", cluster.cluster_id, "--standalone"]
    refused = run("kraft-format", *again)
    assert refused.returncode == 1 and "holds partitions" in refused.stderr
    assert not pathlib.Path(node.data).exists()
    assert run("kraft-format", *again, "--force").returncode == 0


@pytest.mark.slow
def test_without_a_majority_the_tools_name_the_voters_to_start(cluster):
    nodes, _ = quorum.build(cluster, combined=True)
    kraft.start_all(nodes)
    survivor = next(n for n in nodes if n.id != quorum.leader_of(nodes[0]))
    kraft.admin(survivor.address, "topics", "create", "--topic", "orders", "--replication-factor", "3")
    kraft.wait_for("the topic", lambda: "orders" in quorum.topics(survivor))
    dead = [n for n in nodes if n is not survivor]
    with kraft.frozen(*dead):  # neither may see the other go, and fence it
        for node in dead:
            node.process.kill()
            node.process.wait()

    described, advice = admin_json(survivor, "quorum", "describe", status=3)
    assert described["leader"] == -1
    assert {r["node"]: r["state"] for r in described["replicas"]} == {n.id: "down" if n in dead else "online" for n in nodes}
    assert "1 of 3 voters answer" in advice and "kraft-format recover" in advice
    assert all(f"{n.id} ({kraft.HOST}:{n.controller_port}: " in advice for n in dead)

    brokers, _ = admin_json(survivor, "brokers", "list", status=3)
    assert [(b["address"], b["state"], b["replicas"], b["last_known"]) for b in brokers] == [
        (n.address, "unreachable" if n in dead else "running", 1, True) for n in nodes
    ]
    assert admin_json(survivor, "cluster")[0]["controller"] == -1
    assert "no active controller" in kraft.admin(survivor.address, "health", check=False, timeout=40).stdout

    assert "--timeout waits" in kraft.admin(survivor.address, "topics", "create", "early", check=False).stderr
    assert "1 of 3 voters answer" in admin_json(survivor, "groups", "list", status=3)[1]

    create = [kraft.tool("kraft-admin"), "topics", "create", "--topic", "later", "--timeout", "60", "--bootstrap-server", survivor.address]
    with subprocess.Popen(create, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as waiting:
        assert "1 of 3 voters answer" in waiting.stderr.readline()
        for node in dead:
            node.kill()
            node.start(wait=False)
        assert waiting.wait(60) == 0
