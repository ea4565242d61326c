# SPDX-License-Identifier: Apache-2.0
"""Ordinary consumer groups through ten minutes of routine work: only the one that falls behind calls for a person."""

import contextlib
import itertools
import json
import threading
import time

import pytest
from confluent_kafka import Consumer, KafkaException, Producer
from test_monitoring_tools import needs, start_prometheus

import kraft
import monitoring
import replicated

SECONDS = 600
SETTINGS = {"min.insync.replicas": 2, "group.consumer.session.timeout.ms": 45000}
ASKS_FOR_ACTION = {"not gaining", "falling behind", "not reading"}
FINE = {"caught up", "keeping up"}
HEALTHY = {"streams", "connect", "rare", "markers", "moved", "stateful"}


class Applications:
    """Clients on threads of their own, which run until the block ends."""

    def __init__(self, bootstrap):
        self.settings = {"bootstrap.servers": bootstrap, "log_level": 0}
        self.stop, self.threads = threading.Event(), []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop.set()
        for thread in self.threads:
            thread.join()

    def start(self, application, *args, **options):
        self.threads.append(threading.Thread(target=application, args=args, kwargs=options))
        self.threads[-1].start()

    def write(self, topic, pause):
        producer = Producer({**self.settings, "enable.idempotence": True})
        for number in itertools.count():
            producer.produce(topic, b"order", b"%d" % number)
            producer.poll(0)
            if self.stop.wait(pause):
                break
        producer.flush(30)

    def write_one_transaction(self, topic):
        producer = Producer({**self.settings, "transactional.id": topic})
        producer.init_transactions(60)
        producer.begin_transaction()
        producer.produce(topic, b"last")
        producer.commit_transaction(60)

    def consumer(self, group, topics, **settings):
        settings = {key.replace("_", "."): value for key, value in settings.items()}
        consumer = Consumer({**self.settings, "group.id": group, "auto.offset.reset": "earliest", **settings})
        consumer.subscribe(topics)
        return contextlib.closing(consumer)

    def read(self, group, topic, interval_ms=5000):
        with self.consumer(group, [topic], auto_commit_interval_ms=interval_ms) as consumer:
            while not self.stop.is_set():
                consumer.consume(1000, 0.5)

    def read_by_hand(self, group, topic, pause=0, also=()):
        """Commits the offset after each record of `topic`, so never one after a marker, and none in the other topics."""
        with self.consumer(group, [topic, *also], enable_auto_commit=False) as consumer:
            while not self.stop.wait(pause):
                last = {m.partition(): m for m in consumer.consume(1 if pause else 1000, 0.5) if not m.error() and m.topic() == topic}
                for message in last.values():
                    with contextlib.suppress(KafkaException):  # the next commit replaces it
                        consumer.commit(message, asynchronous=False)


def start_cluster(cluster):
    brokers = monitoring.trio(cluster, settings=SETTINGS)
    fourth = monitoring.enable(cluster.add(4, roles="broker", bootstrap=brokers[1].bootstrap, extra=dict(replicated.SETTINGS)), SETTINGS)
    fourth.format(cluster.cluster_id, "--no-initial-controllers")
    return replicated.Brokers([*brokers.nodes, fourth.start()])


def start_applications(apps, brokers):
    kraft.admin(brokers.bootstrap, "topics", "create", "orders", "former", "counts-changelog", "-p", "4", "-r", "3")
    kraft.admin(brokers.bootstrap, "topics", "create", "closed", "seldom", "-p", "1", "-r", "3")
    kraft.admin(brokers.bootstrap, "produce", "counts-changelog", input="state\n")
    apps.write_one_transaction("closed")
    for topic, pause in ("orders", 0.02), ("former", 0.1), ("seldom", 45):
        apps.start(apps.write, topic, pause)
    monitoring.commit(brokers.nodes, "moved", "former", 0, partitions=4)
    apps.start(apps.read, "moved", "orders")
    apps.start(apps.read, "streams", "orders", 30000)
    apps.start(apps.read, "connect", "orders", 60000)
    apps.start(apps.read, "rare", "seldom")
    apps.start(apps.read_by_hand, "markers", "closed")
    apps.start(apps.read_by_hand, "stateful", "orders", also=["counts-changelog"])
    apps.start(apps.read_by_hand, "slow", "orders", pause=0.2, also=["counts-changelog"])


def answer(brokers, *command):
    return json.loads(kraft.admin(brokers.bootstrap, *command, "--output", "json", timeout=120).stdout)


def outlooks(brokers):
    """The groups with their outlooks, by kraft-admin and by the console."""
    rows = answer(brokers, "groups", "list", "--lag") + monitoring.rows(brokers[1], "groups")
    return [(row["group"], row["outlook"]) for row in rows]


def do_routine_work(brokers):
    for node in brokers.nodes:
        node.stop()
        node.start()
        kraft.admin(brokers.bootstrap, "health", "--wait", "60", "--brokers", "4", timeout=90)
        yield
    kraft.admin(brokers.bootstrap, "brokers", "drain", "4", "--wait", timeout=180)
    yield


@needs("prometheus")
@pytest.mark.extended
@pytest.mark.timeout(1500)
def test_after_a_rolling_restart_and_a_drain_only_the_slow_group_calls_for_a_person(cluster, background, tmp_path):
    brokers = start_cluster(cluster)
    prometheus = start_prometheus(background, tmp_path, brokers.nodes)

    def alerts():
        """Pending ones too, since most take longer to fire than this test runs."""
        return {(alert["labels"]["alertname"], alert["labels"].get("group")) for alert in monitoring.get(prometheus, "/api/v1/alerts")["data"]["alerts"]}

    with Applications(brokers.bootstrap) as apps:
        start_applications(apps, brokers)
        began, seen = time.monotonic(), set()

        def watch(until_second):
            while time.monotonic() < began + until_second:
                seen.update(outlooks(brokers))
                time.sleep(3)

        watch(70)
        for _ in do_routine_work(brokers):
            watch(time.monotonic() - began + 15)
        watch(SECONDS)
        assert {group for group, outlook in seen if outlook in ASKS_FOR_ACTION} == {"slow"}, seen
        monitoring.until("a good outlook for the others", lambda: sorted(g for g, o in outlooks(brokers) if o in FINE) == sorted([*HEALTHY] * 2))
        monitoring.until("the slow group's outlook", lambda: outlooks(brokers).count(("slow", "falling behind")) == 2)
        assert [row["slowest_group"] for row in monitoring.rows(brokers[1], "topics", topic="orders")] == ["slow"]
        assert answer(brokers, "health")["problems"] == []
        assert monitoring.problems(brokers[1]) == []
        assert alerts() == {("KraftConsumerLagging", "slow")}
        assert [entry for entry in answer(brokers, "history") if not entry.get("until")] == []
