# SPDX-License-Identifier: Apache-2.0
"""Configs that change at run time: unknown and per-listener broker keys, topic values and log levels."""

import contextlib
import json

import pytest

import kraft
import messages
import quorum
import wire

TOPIC, BROKER, LOGGER, CLIENT_METRICS = 2, 4, 8, 16
SET, DELETE, APPEND = 0, 1, 2


def call(port, api, version, body):
    with contextlib.closing(messages.Connection(port)) as connection:
        return connection.call(api, version, body)


def alter(port, *changes, version=1):
    """Sends (type, name, key, operation, value) changes and returns the error code by resource type."""
    resources = [
        {"resourceType": kind, "resourceName": name, "configs": [{"name": key, "configOperation": op, "value": value}]}
        for kind, name, key, op, value in changes
    ]
    answer = call(port, "IncrementalAlterConfigs", version, {"resources": resources, "validateOnly": False})
    return {r["resourceType"]: r["errorCode"] for r in answer["responses"]}


def configs(address, *resource):
    rows = json.loads(kraft.admin(address, "configs", "describe", *resource, "--output", "json").stdout)
    assert len({row["key"] for row in rows}) == len(rows)
    return {row["key"]: row["value"] for row in rows if resource[0] != "--topic" or row["source"] == "topic"}


def wait_value(node, resource, key, value):
    kraft.wait_for(f"{key}={value}", lambda: configs(node.address, *resource).get(key, "absent") == value)


def test_an_unknown_broker_key_is_stored_hidden_and_warned_about(shared_node):
    for resource in ["--all-brokers"], ["--broker", "1"]:
        done = kraft.admin(shared_node.address, "configs", "alter", *resource, "--set", "log.retention.mss=secret")
        assert "did you mean log.retention.ms" in done.stderr
        wait_value(shared_node, resource, "log.retention.mss", None)
    assert "key=log.retention.mss similar=log.retention.ms" in shared_node.log_tail()
    assert "secret" not in shared_node.log_tail()


@pytest.mark.parametrize(
    "key, value, advice",
    [
        ("listener.name.external.ssl.client.auth", "required", "restart the node"),
        ("listener.name.external.ssl.enabled.protocols", "TLSv1.3", "restart the node"),
        ("background.threads", "12", "does not use this key"),
    ],
)
def test_a_value_without_effect_is_stored_with_a_warning(shared_node, key, value, advice):
    done = kraft.admin(shared_node.address, "configs", "alter", "--broker", "1", "--set", f"{key}={value}")
    assert f"{key} has no effect" in done.stderr and advice in done.stderr
    wait_value(shared_node, ["--broker", "1"], key, value)
    kraft.wait_for("the warning", lambda: any(f"key={key} " in line and advice in line for line in shared_node.log_tail().splitlines()))
    assert not kraft.admin(shared_node.address, "configs", "alter", "--broker", "1", "--delete", key, "--set", "max.connections=9999").stderr
    kraft.admin(shared_node.address, "configs", "alter", "--broker", "1", "--delete", "max.connections")


def test_every_key_has_documentation(shared_node):
    kraft.admin(shared_node.address, "topics", "create", "--topic", "documented")
    resources = [{"resourceType": kind, "resourceName": name, "configurationKeys": None} for kind, name in ((TOPIC, "documented"), (BROKER, "1"))]

    def describe():
        return call(shared_node.port, "DescribeConfigs", 4, {"resources": resources, "includeSynonyms": False, "includeDocumentation": True})["results"]

    kraft.wait_for("the topic", lambda: all(result["configs"] for result in describe()))
    texts = {key["name"]: key["documentation"] for result in describe() for key in result["configs"]}
    assert all(texts.values())
    assert "no effect" in texts["background.threads"] and "no effect" not in texts["retention.ms"]


def test_store_settings_need_a_broker_and_a_listener(shared_node):
    key, prefixed = "ssl.truststore.type", "listener.name.internal.ssl.truststore.type"
    assert alter(shared_node.port, (BROKER, "1", key, SET, "PEM")) == {BROKER: wire.INVALID_REQUEST}
    assert alter(shared_node.port, (BROKER, "", prefixed, SET, "PEM")) == {BROKER: wire.INVALID_REQUEST}
    assert alter(shared_node.port, (BROKER, "1", prefixed, SET, "PEM")) == {BROKER: 0}
    wait_value(shared_node, ["--broker", "1"], prefixed, "PEM")


def test_topic_values_are_normalized_and_stored_without_repeats(shared_node):
    given = {"cleanup.policy": "compact,compact", "retention.ms": " 5000 ", "internal.segment.bytes": "500"}
    topic = {"name": "typed", "numPartitions": 1, "replicationFactor": 1, "assignments": [], "configs": [{"name": k, "value": v} for k, v in given.items()]}
    answer = call(shared_node.port, "CreateTopics", 7, {"topics": [topic], "timeoutMs": 30000, "validateOnly": False})
    assert "internal.segment.bytes" in [c["name"] for c in answer["topics"][0]["configs"]]
    assert configs(shared_node.address, "--topic", "typed") == {**given, "cleanup.policy": "compact", "retention.ms": "5000"}
    assert '"compact"' in quorum.dump(shared_node)
    assert alter(shared_node.port, (TOPIC, "typed", "cleanup.policy", SET, "delete,delete")) == {TOPIC: 0}
    assert '"delete"' in quorum.dump(shared_node)


@pytest.mark.parametrize("version", [0, 2])
def test_the_legacy_api_replaces_all_configs(shared_node, version):
    name = f"legacy-{version}"
    kraft.admin(shared_node.address, "topics", "create", "--topic", name, "--config", "segment.ms=9000")
    resources = [{"resourceType": TOPIC, "resourceName": n, "configs": [{"name": "retention.ms", "value": "7"}]} for n in (name, "none")]
    answer = call(shared_node.port, "AlterConfigs", version, {"resources": resources, "validateOnly": False})
    assert [(r["resourceName"], r["errorCode"]) for r in answer["responses"]] == [(name, 0), ("none", wire.UNKNOWN_TOPIC_OR_PARTITION)]
    kraft.wait_for("the new configs", lambda: configs(shared_node.address, "--topic", name) == {"retention.ms": "7"})


def test_log_levels_filter_lines_by_component(cluster):
    node = cluster.single()

    def logs_a_warning(key, *change):
        kraft.admin(node.address, "configs", "alter", "--broker-logger", "1", *change)
        assert alter(node.port, (BROKER, "", key, SET, "1")) == {BROKER: 0}
        return f"key={key} " in node.log_tail()

    assert logs_a_warning("a", "--set", "root=ERROR", "--dry-run")
    assert not logs_a_warning("b", "--set", "root=ERROR")
    assert not logs_a_warning("c", "--set", "org.apache.kafka.raft=TRACE")
    assert logs_a_warning("d", "--set", "kraft.config=WARN")
    assert not logs_a_warning("e", "--delete", "kraft.config")
    levels = configs(f"{node.host}:{node.controller_port}", "--broker-logger", "1")
    assert (levels["kraft.raft"], levels["kraft.config"]) == ("TRACE", "ERROR")


@pytest.mark.parametrize(
    ("change", "error"),
    [
        (("2", "root", SET, "INFO"), wire.INVALID_REQUEST),
        (("1", "root", DELETE, None), wire.INVALID_REQUEST),
        (("1", "kraft.net", APPEND, "INFO"), wire.INVALID_REQUEST),
        (("1", "root", SET, "LOUD"), wire.INVALID_CONFIG),
        (("1", "no.such.logger", SET, "INFO"), wire.INVALID_CONFIG),
    ],
)
def test_bad_logger_changes_are_refused(shared_node, change, error):
    assert alter(shared_node.port, (LOGGER, *change)) == {LOGGER: error}


@pytest.mark.parametrize(("version", "level"), [(0, "WARN"), (1, "ERROR")])
def test_one_request_may_change_a_logger_and_a_stored_config(shared_node, version, level):
    changes = (LOGGER, "1", "kraft.net", SET, level), (BROKER, "", "log.roll.ms", SET, f"9000{version}")
    assert alter(shared_node.port, *changes, version=version) == {LOGGER: 0, BROKER: 0}
    wait_value(shared_node, ["--broker-logger", "1"], "kraft.net", level)
    wait_value(shared_node, ["--all-brokers"], "log.roll.ms", f"9000{version}")


def test_disabled_deletion_is_reported_for_an_unknown_topic_too(cluster):
    node = cluster.single(extra={"delete.topic.enable": "false"})
    assert "TOPIC_DELETION_DISABLED" in kraft.admin(node.address, "topics", "delete", "--topic", "none", check=False).stderr


def test_client_metrics_configs_have_no_default_synonym(shared_node):
    assert alter(shared_node.port, (CLIENT_METRICS, "cm", "metrics", SET, "org")) == {CLIENT_METRICS: 0}
    wait_value(shared_node, ["--client-metrics", "cm"], "metrics", "org")
    resource = {"resourceType": CLIENT_METRICS, "resourceName": "cm", "configurationKeys": None}
    answer = call(shared_node.port, "DescribeConfigs", 2, {"resources": [resource], "includeSynonyms": True})
    assert [s["value"] for c in answer["results"][0]["configs"] for s in c["synonyms"]] == ["org"]


def test_a_list_cannot_grow_beyond_what_a_record_holds(cluster):
    node = cluster.single()
    for element, error in ("a" * 32765, 0), ("bb", wire.INVALID_CONFIG), ("b", 0):
        assert alter(node.port, (CLIENT_METRICS, "cm", "metrics", APPEND, element)) == {CLIENT_METRICS: error}
    node.stop()
