# SPDX-License-Identifier: Apache-2.0
"""allow.everyone.if.no.acl.found hands out no identity and no secret, and only nodes act for users."""

import base64
import json
import select
import socket
from pathlib import Path

import guarded
import kraft
import monitoring
import node_logins
import pytest
import sasl
import viewing
import wire
from node_logins import MECHANISM

DENIED = 31
ADVICE = "allow.everyone.if.no.acl.found hands out no identity and no secret"
OPEN = {**guarded.AUTHORIZER, "allow.everyone.if.no.acl.found": "true"}
USERS = ("node", "root", "guest", "ops")


class Site:
    """One node whose listeners all need a login. It logs in as `node`, whom only the default admits."""

    def __init__(self, cluster, folder):
        self.folder = folder
        self.source = socket.create_server((kraft.HOST, 0))
        self.source_address = f"{kraft.HOST}:{self.source.getsockname()[1]}"
        settings = {
            **OPEN,
            **node_logins.logins("node"),
            "super.users": "User:root",
            "inter.broker.listener.name": "INTERNAL",
            "sasl.enabled.mechanisms": MECHANISM,
            "sasl.mechanism.inter.broker.protocol": MECHANISM,
            "sasl.mechanism.controller.protocol": MECHANISM,
            "delegation.token.secret.key": "the-key",
            "kraft.mirror.east.hosts": self.source_address,
            "kraft.mirror.east.security.protocol": "SASL_PLAINTEXT",
            "kraft.mirror.east.sasl.mechanism": "PLAIN",
            "kraft.mirror.east.sasl.jaas.config": sasl.login_entry("PLAIN", "mirror", "mirror-secret"),
        }
        users = [f"--add-scram={MECHANISM}=[name={user},password={user}-secret]" for user in USERS]
        node = sasl.single(cluster, settings, users, controller="SASL_PLAINTEXT", INTERNAL="SASL_PLAINTEXT")
        self.node = monitoring.enable(node, viewing.ACTIONS_ON).start()
        kraft.wait_for("the node's report", self.knows_its_login)

    def knows_its_login(self):
        return "is the login of node 1" in self.run("root", "users delete node --dry-run").stderr

    def run(self, user, line, *more, listener="INTERNAL", **options):
        login = sasl.client_file(self.folder / f"{user}.properties", MECHANISM, user, f"{user}-secret")
        address = f"{kraft.HOST}:{self.node.ports[listener]}"
        return kraft.admin(address, *line.split(), *more, "-F", login, check=False, **options)

    def do(self, user, line, *more, **options):
        done = self.run(user, line, *more, **options)
        assert done.returncode == 0, done.stderr
        return done

    def refusal(self, user, line, *more, **options):
        done = self.run(user, line, *more, **options)
        assert done.returncode == 1, done.stdout
        return done.stderr

    def connect(self, user, listener="INTERNAL"):
        client = guarded.Connection(self.node.ports[listener])
        assert client.login(MECHANISM, user, f"{user}-secret") == wire.NONE
        return client

    def token(self, user, *more):
        return json.loads(self.do(user, "tokens create -o json", *more).stdout)

    def token_ids(self, user):
        return {row["id"] for row in json.loads(self.do(user, "tokens list -o json").stdout)}

    def log(self):
        return Path(self.node.log_path).read_text()

    def stop(self):
        self.node.stop()
        self.source.close()


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """Its tests leave the cluster resource without ACLs."""
    with kraft.Cluster() as cluster:
        shared = Site(cluster, tmp_path_factory.mktemp("logins"))
        yield shared
        shared.stop()


@pytest.fixture
def own_site(cluster, tmp_path):
    own = Site(cluster, tmp_path)
    yield own
    own.stop()


def test_the_default_gives_no_token_of_another_user(site):
    others, own = site.token("root"), site.token("guest")
    assert "create-tokens on the owner" in site.refusal("guest", "tokens create --owner root")
    assert site.token_ids("guest") & {others["id"], own["id"]} == {own["id"]}
    question = "acls explain --principal User:guest --operation create-tokens --user-principal User:root -o json"
    assert [row["rule"] for row in json.loads(site.do("guest", question).stdout)] == ["NeedsGrant"]
    assert "based on rule NeedsGrant" in site.log()


def test_the_default_changes_only_a_users_own_password(site):
    for line in "users set root", "users set newcomer", "users delete ops", "users delete ops --force":
        assert ADVICE in site.refusal("guest", line, input="taken")
    assert ADVICE in site.refusal("guest", "apply - --prune users", input="users: [{name: guest}]")
    site.do("guest", "users set guest", input="guest-secret")
    token = site.token("guest")
    entry = sasl.login_entry(MECHANISM, token["id"], token["hmac"], tokenauth="true")
    login = sasl.client_file(site.folder / "token", MECHANISM, extra={"sasl.jaas.config": entry})
    address = f"{kraft.HOST}:{site.node.ports['INTERNAL']}"
    assert ADVICE in kraft.admin(address, "users", "set", "guest", "-F", login, input="kept", check=False).stderr


@pytest.mark.parametrize(
    "right",
    [
        "--cluster --operation all",
        "--cluster --operation alter",
        "--cluster --operation alter-configs",
        "--cluster --operation cluster-action",
        "--user-principal User:root --operation create-tokens",
        "--user-principal User: --pattern prefixed --operation all",
        "--delegation-token * --operation describe",
    ],
)
def test_the_default_grants_none_of_these_rights(site, right):
    assert ADVICE in site.refusal("guest", f"acls add --principal User:guest --force --topic along {right}")
    assert "guest" not in site.do("root", "acls list").stdout


def test_the_default_lifts_no_denial_of_them_but_manages_other_acls(site):
    denial = "--principal User:ops --user-principal User:root --operation create-tokens --permission deny"
    site.do("root", f"acls add {denial}")
    assert ADVICE in site.refusal("guest", f"acls remove {denial}")
    site.do("root", f"acls remove {denial}")
    for verb in "add", "remove":
        site.do("guest", f"acls {verb} --principal User:ops --topic orders --operation read")


def test_an_action_of_the_console_is_audited_with_both_names(own_site):
    own_site.do("root", "acls add --principal User:node --cluster --operation all --principal User:ops")
    viewer = viewing.Viewer(own_site.node)
    assert viewer.log_in("ops", "ops-secret") is None
    viewer.do("add_acl", principal="User:guest", resource_type="cluster", resource="kafka-cluster", operation="describe")
    assert "acting for user by=User:node from=127.0.0.1 user=User:ops host=127.0.0.1" in own_site.log()
    assert "principal=User:guest host=* resource=CLUSTER:LITERAL:kafka-cluster via=User:node" in own_site.log()


def test_only_the_login_of_a_broker_acts_for_a_user(own_site):
    own_site.do("root", "acls add --principal User:node --principal User:ops --cluster --operation all")

    def hand_over(user):
        with own_site.connect(user) as client:
            return client.ask("ActForClient", 0, {"user": "root", "host": "127.0.0.9"})["errorCode"]

    assert [hand_over(user) for user in ("ops", "root", "guest", "node")] == [DENIED, DENIED, DENIED, wire.NONE]


def test_the_default_does_not_direct_a_stored_login(site):
    create = f"mirror create east --source {site.source_address} --topics orders --credentials east"
    assert ADVICE in site.refusal("guest", create)
    with site.connect("root") as root, site.connect("guest") as guest:

        def alter(client, name, action, **settings):
            rows = [{"name": key, "value": value} for key, value in settings.items()]
            return client.ask("AlterMirror", 0, {"name": name, "action": action, "settings": rows})["errorCode"]

        assert alter(guest, "open", 0, source=site.source_address, topics="orders") == wire.NONE
        assert alter(guest, "open", 1, credentials="east") == DENIED
        assert alter(root, "open", 1, credentials="east") == wire.NONE
        assert alter(guest, "open", 1, topics=".*") == DENIED
        assert alter(guest, "open", 6) == wire.NONE


def test_a_stored_login_goes_only_to_the_listed_port(site):
    with socket.create_server((kraft.HOST, 0)) as other:
        port = other.getsockname()[1]
        done = site.do("root", f"mirror create other --source {kraft.HOST}:{port} --topics x --credentials east")
        assert f"kraft.mirror.east.hosts, alone or with the port {port}" in done.stderr
        assert select.select([other], [], [], 0)[0] == []
    site.do("root", "mirror delete other")


def test_the_default_changes_no_trust_store_and_no_membership(site):
    for key in "ssl.truststore.certificates", "listener.name.internal.ssl.truststore.location":
        assert ADVICE in site.refusal("guest", f"configs alter --broker 1 --set {key}=mine")
    site.do("guest", "configs alter --broker 1 --set log.cleaner.threads=1")
    site.do("root", "configs alter --broker 1 --set listener.name.internal.ssl.key.password=hidden-secret")
    shown = site.do("guest", "configs describe --broker 1 --all").stdout
    assert "-secret" not in shown and "the-key" not in shown
    with site.connect("guest") as guest:
        replace_all = {"resources": [{"resourceType": 4, "resourceName": "1"}]}
        assert guarded.error_codes(guest.ask("AlterConfigs", 2, replace_all)) == [DENIED]
        assert guest.ask("UnregisterBroker", 0, {"brokerId": 1})["errorCode"] == DENIED
        assert guest.ask("AddRaftVoter", 0, {"voterId": 2})["errorCode"] == DENIED


def test_the_controller_listener_takes_only_the_nodes_login_for_a_node(site, tmp_path):
    for listener in "CONTROLLER", "INTERNAL":
        assert "CLUSTER_AUTHORIZATION_FAILED" in site.refusal("guest", "quorum backup", tmp_path / "copy", listener=listener)
        assert not (tmp_path / "copy").exists()
        site.do("node", "quorum backup", tmp_path / listener, listener=listener)
    for api in "Envelope", "FetchSnapshot", "BrokerRegistration", "ReportLogins":
        with site.connect("guest", "CONTROLLER") as guest:
            assert guest.ask(api, 0, {})["errorCode"] == DENIED


def test_an_acl_or_the_nodes_login_opens_all_of_it(own_site, tmp_path):
    own_site.do("node", "acls add --principal User:node --principal User:ops --cluster --operation all", listener="CONTROLLER")
    own_site.do("ops", "users set newcomer", input="newcomer-secret")
    own_site.do("ops", "acls add --principal User:ops --user-principal User:guest --operation create-tokens")
    assert own_site.token("ops", "--owner", "guest")["owner"] == "User:guest"
    own_site.do("ops", "quorum backup", tmp_path / "copy", listener="CONTROLLER")


def test_without_a_super_user_the_last_grant_is_protected(cluster):
    node = cluster.single(extra=OPEN)
    grant = "--principal", "User:ANONYMOUS", "--cluster", "--operation", "all"
    kraft.admin(f"{kraft.HOST}:{node.controller_port}", "acls", "add", *grant)
    kraft.wait_for("the ACL", lambda: guarded.acls(node, "list"))
    assert "the last ACL of the cluster" in kraft.admin(node.address, "acls", "remove", *grant, check=False).stderr
    kraft.admin(node.address, "acls", "remove", *grant, "--force")


def test_a_dry_run_needs_the_grant_too(site):
    file = "users: [{name: newcomer, passwordEnv: PATH}]\ntopics: [{name: early}]"
    assert ADVICE in site.refusal("guest", "users delete ops --dry-run")
    for line in "apply - --dry-run", "apply -":
        assert ADVICE in site.refusal("guest", line, input=file)
    assert "early" not in site.do("root", "topics list").stdout


def test_a_preview_of_the_console_needs_the_grant_too(own_site):
    viewer = viewing.Viewer(node_logins.restart(own_site.node, {"super.users": "User:node"}))
    assert viewer.log_in("guest", "guest-secret") is None
    acl = {"principal": "User:guest", "resource_type": "cluster", "resource": "kafka-cluster", "operation": "alter"}
    assert ADVICE in str(viewer.act("add_acl", dry_run=True, **acl))


def test_a_removal_names_what_it_opens_to_everyone(own_site):
    do, opens = own_site.do, "is true, this opens to everyone: "
    do("root", "acls add --principal User:leaver --operation read --operation write --topic pay --topic shared --topic eu.a")
    do("root", "acls add --principal User:ops --operation read --topic shared")
    do("root", "acls add --principal User:ops --operation read --topic eu. --pattern prefixed")
    assert f"{opens}the topic pay. " in do("root", "acls remove --principal User:leaver --dry-run").stdout
    assert f"{opens}every topic that starts with eu. and" in do("root", "acls remove --principal User:ops --dry-run").stdout
    kept = "acls: [{principal: 'User:ops', operations: [read], topic: '%s'}]"
    assert "the topic shared" in do("root", "apply - --prune acls --dry-run", input=kept % "pay").stdout
    assert opens not in do("root", "apply - --prune acls --dry-run", input=kept % "*").stdout
    viewer = viewing.Viewer(own_site.node)
    assert viewer.log_in("root", "root-secret") is None
    acl = {"principal": "User:ops", "resource_type": "topic", "operation": "read", "dry_run": True}
    assert opens not in str(viewer.do("remove_acl", resource="shared", **acl))
    assert opens in str(viewer.do("remove_acl", resource="eu.", pattern="prefixed", **acl))
    assert f"{opens}the topic pay. " in do("root", "acls remove --principal User:leaver").stderr
    unsure = do("root", "acls remove --principal User:ops --topic shared", listener="CONTROLLER").stderr
    assert f"If allow.everyone.if.no.acl.found {opens}the topic shared. " in unsure


def test_a_super_user_ends_any_token(site):
    token = site.token("guest")
    assert "only the token's owner" in site.refusal("root", "tokens renew", "--id", token["id"])
    site.do("root", "tokens expire", "--id", token["id"])
    assert token["id"] not in site.token_ids("root")


def test_the_tokens_of_a_user_end_with_its_last_credential(site):
    site.do("root", "users set leaver", input="leaver-secret")
    site.do("root", "acls add --principal User:leaver --user-principal User:ops --operation create-tokens")
    ending = {site.token("leaver")["id"], site.token("leaver", "--owner", "ops")["id"], site.token("root", "--owner", "leaver")["id"]}
    staying = site.token("ops", "--renewer", "leaver")["id"]
    assert "loses 3 delegation tokens" in site.do("root", "users delete leaver --dry-run").stdout
    kept = "users: [" + ", ".join(f"{{name: {user}}}" for user in USERS) + "]"
    assert "loses 3 delegation tokens" in site.do("root", "apply - --prune users --dry-run", input=kept).stdout
    with site.connect("leaver") as still_open:
        assert "token" not in site.do("root", "users delete leaver --mechanism SCRAM-SHA-256").stderr
        assert ending <= site.token_ids("root")
        told = site.do("root", "users delete leaver").stderr
        assert all(f"token {name} of" in told for name in ending) and told.count("has ended") == len(ending)
        assert site.token_ids("root") & {*ending, staying} == {staying}
        assert still_open.ask("CreateDelegationToken", 3, {})["errorCode"] == 64
        comeback = {"name": "leaver", "mechanism": 2, "iterations": 4096, "saltedPassword": base64.b64encode(b"x").decode()}
        assert guarded.error_codes(still_open.ask("AlterUserScramCredentials", 0, {"upsertions": [comeback]})) == [DENIED]


def test_the_controller_ends_the_tokens_whichever_client_deletes_the_user(site):
    site.do("root", f"users set brief --mechanism {MECHANISM}", input="brief-secret")
    token = site.token("brief")
    with site.connect("root") as root:
        answer = root.ask("AlterUserScramCredentials", 0, {"deletions": [{"name": "brief", "mechanism": 2}]})
    assert guarded.error_codes(answer) == [wire.NONE] and token["id"] not in site.token_ids("root")


def test_a_broker_with_its_own_login_keeps_its_place_and_a_newcomer_needs_a_grant(cluster, tmp_path):
    brokers = node_logins.start(cluster, {**node_logins.AUTHORIZER, **OPEN}, controllers=1, brokers=1)
    broker, controller = brokers[11], brokers.controllers[0]
    kraft.admin(broker.address, "users", "set", "guest", input="guest-secret")

    def is_admitted(user):
        with guarded.Connection(controller.controller_port) as client:
            assert client.login(MECHANISM, user, f"{user}-secret") == wire.NONE
            return client.ask("FetchSnapshot", 0, {})["errorCode"] != DENIED

    kraft.wait_for("the broker's report", lambda: not is_admitted("guest"))
    assert is_admitted("alice")
    kraft.admin(broker.address, "acls", "add", "--principal", "User:*", "--cluster", "--operation", "all")
    assert is_admitted("guest")


def test_a_node_without_an_authorizer_warns_of_what_it_cannot_guard(cluster):
    login = {"kraft.mirror.east.hosts": "east.invalid:9092, [::1]:9092, ::1", "kraft.mirror.east.security.protocol": "SSL"}
    node = cluster.single(extra={**login, "delegation.token.secret.key": "the-key"})
    log = Path(node.log_path).read_text()
    assert "every client can create a mirror with this login" in log and "the delegation tokens of all others" in log
