# SPDX-License-Identifier: Apache-2.0
"""server.properties as editors and templates write it, and config providers."""

import json
import os
import subprocess

import pytest

import kraft

BASE = """process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=127.0.0.1:9093
log.dirs=/var/lib/kraft
"""


@pytest.fixture
def check(tmp_path):
    def check_config(text, *args, encoding="utf-8", status=0, **env):
        (tmp_path / "file").write_bytes(text.encode(encoding))
        done = subprocess.run(
            [os.path.abspath(kraft.tool("kraft-server")), "--check-config", "file", *args], cwd=tmp_path, env=env, capture_output=True, text=True
        )
        assert done.returncode == status, done.stderr
        return done.stdout + done.stderr

    return check_config


def described(node):
    out = kraft.admin(node.address, "configs", "describe", "--broker", "1", "--output", "json").stdout
    return {c["key"]: c["value"] for c in json.loads(out)}


@pytest.mark.parametrize("ending", ["\r\n", "\r", " \n\n"])
def test_a_byte_order_mark_and_line_endings_change_nothing(check, ending):
    assert check(BASE.replace("\n", ending), encoding="utf-8-sig") == check(BASE)


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_utf_16_with_a_byte_order_mark_is_read(check, encoding):
    assert check("\ufeff" + BASE, encoding=encoding) == check(BASE)


def test_a_value_that_was_saved_as_utf_8_gets_a_warning(check):
    assert "broker.rack seems to be UTF-8" in check(BASE + "broker.rack=z\u00fcrich")
    assert "UTF-8" not in check(BASE + "broker.rack=z\u00fcrich", encoding="latin-1") + check(BASE + r"broker.rack=z\u00fcrich\u20ac")
    assert "UTF-8" not in check(BASE + "# z\u00fcrich", KAFKA_BROKER_RACK="z\u00fcrich")


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be", "utf-32"])
def test_other_wide_text_gets_one_message(check, encoding):
    (message,) = check(BASE, encoding=encoding, status=2).splitlines()
    assert "UTF-16" in message


@pytest.mark.parametrize(
    "line",
    [line for line in BASE.split() if "node.id" not in line]
    + ["log.cleanup.policy=delete", "controller.quorum.voters=1@127.0.0.1:9093", "advertised.listeners=PLAINTEXT://h:1"],
)
def test_a_repeated_list_element_is_a_warning(check, line):
    key, value = line.split("=")
    assert f"warning: {key} lists {value.split(',')[-1]} more than once" in check(BASE, "--override", f"{line}, {value}")


@pytest.mark.parametrize("key", ["create.topic.policy.class.name", "alter.config.policy.class.name", "client.quota.callback.class"])
def test_a_plug_in_that_restricts_clients_gets_its_own_warning(check, key):
    (warning,) = [line for line in check(f"{BASE}\n{key}=com.example.Rules").splitlines() if "NOT enforced" in line]
    assert warning.startswith(f"warning: {key} ")
    assert "NOT enforced" not in check(BASE)


def test_a_topic_default_is_a_warning_only_if_the_controller_has_another(cluster):
    first = cluster.single(extra={"num.partitions": 3, "default.replication.factor": 4})
    broker = cluster.add(2, roles="broker", bootstrap=first.bootstrap, extra={"num.partitions": 3, "default.replication.factor": 2})
    broker.format(cluster.cluster_id)
    broker.start()
    kraft.wait_for("the registration", lambda: "lifecycle: registered" in broker.log_tail(1000))
    assert "key=default.replication.factor broker=2 controller=4" in broker.log_tail(1000)
    assert "num.partitions" not in broker.log_tail(1000) + first.log_tail(1000)


def test_errors_say_where_the_value_came_from(check):
    assert "environment variable KAFKA_NODE_ID: " in check(BASE, status=2, KAFKA_NODE_ID='"1"')
    assert "environment variable KRAFT_LISTENERS: " in check(BASE, status=2, KRAFT_LISTENERS='"PLAINTEXT://:1"')
    assert "--override: " in check(BASE, "--override", "node.id=x", status=2)
    assert "line 7: " in check(BASE + "log.roll.ms=0", status=2)


def test_values_are_described_in_canonical_form(cluster):
    cases = {
        "node.id": ("001", "1"),
        "num.partitions": ("+3 ", "3"),
        "auto.create.topics.enable": ("False", "false"),
        "log.cleanup.policy": ("compact , delete,compact", "compact,delete"),
        "broker.rack": ("r 1 ", "r 1"),
        "log.cleaner.min.cleanable.ratio": (".250", "0.25"),
        "log.cleaner.io.max.bytes.per.second": ("10000000", "1.0E7"),
        "sasl.login.refresh.window.factor": ("1", "1.0"),
        "sasl.login.refresh.window.jitter": ("0.00025", "2.5E-4"),
    }
    seen = described(cluster.single(extra={key: typed for key, (typed, _) in cases.items()}))
    assert {key: seen[key] for key in cases} == {key: canonical for key, (_, canonical) in cases.items()}


def test_providers_fill_in_values(cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("ZONE", "${env:HOME}")
    (tmp_path / "more").write_text("row = 7\n")
    (tmp_path / "count").write_text("5\n")
    node = cluster.single(
        extra={
            "config.providers": "env,secrets,dir",
            "config.providers.secrets.class": "org.apache.kafka.common.config.provider.FileConfigProvider",
            "config.providers.secrets.param.allowed.paths": tmp_path,
            "config.providers.env.param.allowlist.pattern": "^ZO.*",
            "broker.rack": f"${{env:ZONE}}/${{secrets:{tmp_path}/more:row}}/${{other:x}}",
            "num.partitions": f"${{dir:{tmp_path}:count}}",
        }
    )
    seen = described(node)
    assert (seen["broker.rack"], seen["num.partitions"]) == ("${env:HOME}/7/${other:x}", "5")
    assert "unknown key" not in node.log_tail(200)


@pytest.mark.parametrize(
    ("reference", "setting", "cause"),
    [
        ("env:MISSING", "", "is not set"),
        ("env:ZONE", "config.providers.env.param.allowlist.pattern=ZO", "does not match"),
        ("env:ZONE", "config.providers.env.class=com.example.Vault", "must be Kafka"),
        ("file:file:missing", "", "has no key missing"),
        ("file:file", "", "PATH:KEY"),
        ("dir:.:missing", "", "cannot be read"),
        ("dir:fi:../file", "config.providers.dir.param.allowed.paths=fi", "allowed.paths"),
    ],
)
def test_an_unresolved_reference_is_an_error(check, tmp_path, reference, setting, cause):
    (tmp_path / "fi").mkdir()
    message = check(f"{BASE}config.providers=env,file,dir\nbroker.rack=${{{reference}}}\n{setting}", status=2, ZONE="z")
    assert f"broker.rack: cannot resolve ${{{reference}}}" in message
    assert cause in message
