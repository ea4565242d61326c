# SPDX-License-Identifier: Apache-2.0
"""A change of ACLs names the clients that it cuts off, and so does the question what the default still allows."""

import base64
import json
import signal

import guarded
import kraft
import monitoring
import node_logins
import pytest
import quorum
import releases
import sasl
import terminal
import viewing
import wire
from share_member import ShareMember
from streams_member import StreamsMember

OPEN = {"allow.everyone.if.no.acl.found": "true"}
USERS = ["shop", "billing", "worker", "counter", "ops"]
CUTS_OFF = "This cuts off clients of "
ONE_REPLICA = {"share.coordinator.state.topic.replication.factor": 1, "share.coordinator.state.topic.min.isr": 1}


@pytest.fixture(scope="module")
def node():
    """Its tests use resources of their own."""
    with kraft.Cluster() as cluster:
        shared = guarded.Node(cluster, USERS, OPEN | ONE_REPLICA)
        yield shared
        shared.server.stop()


def admin(server, line, *more, **options):
    return kraft.admin(server.address, *line.split(), *more, **options)


def rights(rows):
    return {(row["principal"].removeprefix("User:"), row["operation"], row["name"]) for row in rows}


def without_acl(server, *more, **options):
    return json.loads(admin(server, "clients list --without-acl -o json", *more, **options).stdout)


def denied_by(server, acls, *more):
    """The rights that a file with these ACLs would take away."""
    done = admin(server, "apply - --dry-run -o json", *more, input=json.dumps({"acls": acls}))
    return rights(row for impact in json.loads(done.stdout)["destroys"] for row in impact["denied"])


def write(node, user, topic):
    """Once, over a connection that ends."""
    data = [{"name": topic, "partitionData": [{"records": base64.b64encode(wire.batch()).decode()}]}]
    with node.connect(user) as client:
        kraft.wait_for("a write", lambda: not any(guarded.error_codes(client.ask("Produce", 9, {"acks": 1, "topicData": data}))))


def read(node, user, topic):
    with node.connect(user) as client:
        client.ask("Metadata", 12, {"topics": [{"name": topic}]})
        answer = client.ask("Fetch", 12, {"topics": [{"topic": topic, "partitions": [{}]}]})
    return not set(guarded.error_codes(answer)) & guarded.DENIALS


def use(node, topic):
    node.create_topic(topic)
    write(node, "shop", topic)
    assert read(node, "billing", topic)


def test_the_first_acl_names_those_it_leaves_out_and_a_script_goes_on(node):
    use(node, "first")
    add = "acls add --principal User:shop --operation write --topic first"
    preview = admin(node.server, f"{add} --dry-run").stdout.partition("What this destroys")[2]
    assert f"{CUTS_OFF}User:billing. " in preview and "User:shop" not in preview
    assert preview.splitlines()[-1].split()[:7] == ["User:billing", kraft.HOST, "test", "READ", "TOPIC", "first", "Fetch"]
    assert read(node, "billing", "first")
    for done in admin(node.server, f"{add} --dry-run -o json"), admin(node.server, f"{add} -o json"):
        assert f"warning: {CUTS_OFF}User:billing. " in done.stderr and len(json.loads(done.stdout)) == 1
    kraft.wait_for("the denial", lambda: not read(node, "billing", "first"))
    assert admin(node.server, "acls add --principal User:ops --operation read --topic first").stderr == ""


def test_a_terminal_asks_only_if_somebody_is_cut_off(node):
    use(node, "asked")
    add = ["acls", "add", "--operation", "all", "--topic", "asked", "--principal", "User:shop"]
    status, shown = terminal.at_terminal(node.server, "n\n", *add)
    assert status == 1 and f"{CUTS_OFF}User:billing" in shown and "nothing was changed" in shown
    assert guarded.acls(node.server, "list", "--topic", "asked") == []
    status, shown = terminal.at_terminal(node.server, "", *add, "--principal", "User:billing")
    assert status == 0 and "Continue" not in shown
    status, shown = terminal.at_terminal(node.server, "y\n", *add, "--permission", "deny")
    assert status == 0 and shown.count(f"{CUTS_OFF}User:shop") == 1


def test_patterns_hosts_and_denials_are_judged_as_the_authorizer_would(node):
    use(node, "eu.sales")
    writer, reader = ("shop", "WRITE", "eu.sales"), ("billing", "READ", "eu.sales")
    everybody = {"principal": "User:*", "operations": ["all"], "topic": "eu.", "pattern": "prefixed"}
    assert denied_by(node.server, [everybody]) == set()
    assert denied_by(node.server, [{**everybody, "host": kraft.HOST}]) == set()
    assert denied_by(node.server, [{**everybody, "host": "192.0.2.1"}]) == {writer, reader}
    assert denied_by(node.server, [everybody, {**everybody, "operations": ["write"], "permission": "deny"}]) == {writer}
    assert {writer, reader} <= denied_by(node.server, [{"principal": "User:ops", "operations": ["read"], "topic": "*"}])


def test_a_removal_names_only_those_without_another_acl(node):
    use(node, "kept")
    node.allow("shop", "all", "--topic", "kept")
    node.allow("billing", "read", "--topic", "kept")
    node.allow("shop", "write", "--topic", "kep", "--pattern", "prefixed")
    harmless = admin(node.server, "acls remove --topic kept --principal User:shop --dry-run")
    assert CUTS_OFF not in harmless.stdout and "This cuts off no known client" in harmless.stderr
    only_shop = [{"principal": "User:shop", "operations": ["all"], "topic": "kept"}]
    assert {right for right in denied_by(node.server, only_shop, "--prune", "acls") if "kept" in right} == {("billing", "READ", "kept")}
    assert f"{CUTS_OFF}User:billing. " in admin(node.server, "acls remove --topic kept --dry-run").stdout
    assert f"{CUTS_OFF}User:billing. " in admin(node.server, "acls remove --topic kept").stderr


def test_every_kind_of_client_is_listed_until_it_has_its_acls(node):
    node.create_topic("lines")
    node.create_group("any", "lines")
    node.create_transactional_id("any")
    with ShareMember(node.ports["broker"], "jobs", user="worker") as member:
        member.join("lines")
    with StreamsMember(node.ports["broker"], "words", user="counter") as member:
        member.until("the first epoch", lambda: True)
    with node.connect("ops") as client:
        client.ask("InitProducerId", 4, {"transactionalId": "nightly", "transactionTimeoutMs": 60000})
        client.ask("CreateTopics", 7, {"topics": [{"name": "made", "numPartitions": 1, "replicationFactor": 1}]})
    expected = {("worker", "READ", "jobs"), ("counter", "READ", "words"), ("counter", "CREATE", "words-changelog"),
                ("ops", "WRITE", "nightly"), ("ops", "CREATE", "made")}
    listed = without_acl(node.server)
    assert expected <= rights(listed["denied"]) and listed["watched_ms"] > 0 and not listed["partial"]
    assert rights(without_acl(node.server, "--topic", "made")["denied"]) == {("ops", "CREATE", "made")}
    node.allow("worker", "read", "--group", "jobs")
    node.allow("ops", "create", "--topic", "made")
    assert expected - rights(without_acl(node.server)["denied"]) == {("worker", "READ", "jobs"), ("ops", "CREATE", "made")}


def test_a_name_stays_text_and_is_shown_only_to_those_who_may_describe_it(node, tmp_path):
    use(node, "private")
    with node.connect("shop") as client:
        client.ask("FindCoordinator", 3, {"key": "a\x1b[2J\nb"})
    assert "a\x1b[2J\nb" in {row["name"] for row in without_acl(node.server)["denied"]}
    assert "\x1b" not in admin(node.server, "clients list --without-acl").stdout
    node.allow("shop", "write", "--topic", "private")
    login = sasl.client_file(tmp_path / "ops", "PLAIN", "ops", "password")
    deny = "acls add --principal User:* --operation all --permission deny --topic priv --pattern prefixed --dry-run"
    shown = kraft.admin(f"{kraft.HOST}:{node.ports['broker']}", *deny.split(), "-F", login).stdout
    assert f"{CUTS_OFF}User:shop" in shown and "(hidden)" in shown and "private" not in shown


def test_the_console_judges_an_addition_a_removal_and_an_edit(cluster):
    node = guarded.Node(cluster, USERS, OPEN)
    node.server.stop()
    viewer = viewing.Viewer(monitoring.enable(node.server, viewing.ACTIONS_ON).start())
    assert viewer.log_in("ops", "password") is None
    use(node, "orders")

    def denied(action, **acl):
        return rights(row for impact in viewer.do(action, dry_run=True, **acl)["destroys"] for row in impact["denied"])

    acl = {"principal": "User:shop", "resource_type": "topic", "resource": "orders", "operation": "write"}
    assert denied("add_acl", **acl) == {("billing", "READ", "orders")}
    node.allow("shop", "write", "--topic", "orders")
    node.allow("billing", "read", "--topic", "orders")
    assert denied("remove_acl", **acl) == {("shop", "WRITE", None)}
    node.allow("ops", "describe", "--topic", "orders")
    assert denied("remove_acl", **acl) == {("shop", "WRITE", "orders")}
    assert denied("add_acl", **{**acl, "operation": "read"}, replaces=acl) == {("shop", "WRITE", "orders")}
    assert denied("add_acl", **{**acl, "operation": "all"}, replaces=acl) == set()
    for wrong in {"replaces": acl}, {"replaces": [], "dry_run": True}, {"replaces": {"principal": "User:x"}, "dry_run": True}:
        assert viewer.act("add_acl", **acl, **wrong)["error"] == "malformed"


def test_a_cluster_without_the_default_or_without_acls_says_so(cluster):
    server = cluster.single()
    assert "ACLs are off" in admin(server, "clients list --without-acl", check=False).stderr
    node_logins.restart(server, {**guarded.AUTHORIZER, "super.users": "User:ANONYMOUS"})
    assert admin(server, "clients list --without-acl").stdout == "No node has allow.everyone.if.no.acl.found=true.\n"


@pytest.mark.slow
def test_all_controllers_are_asked_and_a_silent_node_is_named(cluster, tmp_path):
    brokers = node_logins.start(cluster, node_logins.AUTHORIZER | OPEN, controllers=3, brokers=2)
    broker = brokers[11]
    admin(broker, "users set guest", input="guest-secret")
    login = sasl.client_file(tmp_path / "guest", node_logins.MECHANISM, "guest", "guest-secret")
    inside = f"{kraft.HOST}:{broker.ports['INTERNAL']}"
    kraft.wait_for("the creation", lambda: kraft.admin(inside, "topics", "create", "early", "-F", login, check=False).returncode == 0)
    former = quorum.wait_leader(broker)
    admin(broker, f"quorum transfer --to {former % 3 + 1}")
    listed = without_acl(broker)
    assert {("guest", "CREATE", "early"), ("alice", "CLUSTER_ACTION", "kafka-cluster")} <= rights(listed["denied"])
    assert listed["unasked"] == [] and not any(user == "node" for user, _, _ in rights(listed["denied"]))

    brokers[12].kill()
    frozen = next(node for node in brokers.controllers if node.id == former)
    frozen.process.send_signal(signal.SIGSTOP)
    done = admin(broker, "clients list --without-acl -o json", check=False)
    assert done.returncode == 1 and set(json.loads(done.stdout)["unasked"]) == {12, former}
    add = "acls add --principal User:* --operation all --topic early"
    assert f"Nodes 12, {former} could not be asked" in admin(broker, add).stderr
    assert admin(broker, add.replace("*", "guest")).stderr == ""
    frozen.process.send_signal(signal.SIGCONT)


@pytest.mark.slow
def test_a_node_of_the_last_release_is_named_and_takes_the_change(cluster):
    old = releases.release_tools("0.7.0") / "kraft-server"
    nodes, _ = quorum.build(cluster, 3, combined=True, extra={**guarded.AUTHORIZER, **OPEN, "super.users": "User:ANONYMOUS"})
    nodes[2].program = str(old)
    kraft.start_all(nodes)
    kraft.wait_for("all brokers", lambda: len(kraft.live_brokers(nodes[0].port)) == 3)
    for asked, topic in (nodes[0], "a"), (nodes[2], "b"):
        done = admin(asked, f"acls add --principal User:shop --operation write --topic {topic}")
        assert "Node 3 could not be asked" in done.stderr and "User:shop" in done.stdout
