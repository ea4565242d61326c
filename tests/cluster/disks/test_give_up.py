# SPDX-License-Identifier: Apache-2.0
"""`kraft-admin partitions give-up`: a damaged range without a good copy becomes a gap on every replica."""

import json
import re
import shutil
import time
from pathlib import Path

import confluent_kafka
import guarded
import kraft
import pytest
import replicated
import terminal
import test_repair
import txn_wire
import verifying
import wire

ALL = [11, 12, 13]
COUNT = 12
SETTINGS = {
    "kraft.log.scrub.bytes.per.second": 0,
    "log.cleaner.backoff.ms": 100,
    "transaction.state.log.num.partitions": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
}


@pytest.fixture(scope="module")
def brokers():
    with kraft.Cluster() as cluster:
        yield replicated.start(cluster, extra=SETTINGS)


def write(brokers, topic):
    """Each batch has one record, whose value is its offset."""
    for i in range(COUNT):
        batch = wire.batch(records=wire.record(0, b"%030d" % i, b"key%d" % i), time=int(time.time() * 1000))
        brokers.produce(topic, batch)


def fill(brokers, topic, replicas, configs=None):
    brokers.create_topic(topic, [replicas], test_repair.EXTENT_PER_BATCH | (configs or {}))
    write(brokers, topic)
    brokers.wait_equal(topic, replicas)


def damage(node, topic, *offsets):
    for offset in offsets:
        test_repair.flip(node, topic, offset, 65)


def give_up(node, topic, *options):
    return kraft.admin(node.address, "partitions", "give-up", topic, "0", *options, check=False)


def succeed(node, topic, *options):
    done = give_up(node, topic, *options)
    assert done.returncode == 0, done.stderr
    return done.stdout


def read(node, topic):
    """The values that librdkafka gets up to the end of the log, with read_committed."""
    consumer = confluent_kafka.Consumer(
        {
            "bootstrap.servers": node.address,
            "group.id": "g",
            "enable.auto.commit": False,
            "enable.partition.eof": True,
            "fetch.wait.max.ms": 10,
            "check.crcs": True,
            "log_level": 0,
        }
    )
    consumer.assign([confluent_kafka.TopicPartition(topic, 0, confluent_kafka.OFFSET_BEGINNING)])
    values = []
    while (message := consumer.poll(30)) is not None and not message.error():
        values.append(int(message.value()))
    consumer.close()
    assert message is not None
    assert message.error().name() == "_PARTITION_EOF"
    return values


def without(*offsets):
    return [i for i in range(COUNT) if i not in offsets]


def stored(node, topic):
    return [int(value) for value in re.findall(rb"0{28}\d\d", replicated.log_bytes(node.data, topic))]


def cutoffs(node, topic):
    return sorted(Path(node.data, f"{topic}-0").glob("*.damaged.cutoff*"))


def losses(node, topic):
    rows = json.loads(kraft.admin(node.address, "losses", topic, "--output", "json").stdout)
    return [(row["cause"], row["offsets"]) for row in rows]


def move(brokers, topic, replicas):
    kraft.admin(brokers[11].address, "partitions", "move", topic, "0", "--to", ",".join(map(str, replicas)))
    brokers.wait_isr(topic, replicas)


def test_the_start_the_middle_and_the_end_of_an_only_replica_become_gaps(cluster):
    node = cluster.single(extra=replicated.SETTINGS | SETTINGS)
    brokers = replicated.Brokers([node])
    fill(brokers, "t", [1])
    assert "nothing to give up" in succeed(node, "t")
    damage(node, "t", 0, 5, 6, 11)
    before = replicated.log_bytes(node.data, "t")
    preview = succeed(node, "t", "--dry-run")
    assert re.search(r"Topic t loses up to 2 records \(\d+ B\) at offsets 5-6 of partition 0, on broker 1\.", preview)
    assert terminal.at_terminal(node, "n\n", "partitions", "give-up", "t", "0")[0] == 1
    assert (replicated.log_bytes(node.data, "t"), losses(node, "t")) == (before, [])

    status, shown = terminal.at_terminal(node, "y\n", "partitions", "give-up", "t", "0")
    assert (status, re.findall(r"Gave up offsets (\S+) of t-0", shown)) == (0, ["0-0", "5-6", "11-11"])
    node.kill()
    node.start()
    assert read(node, "t") == without(0, 5, 6, 11)
    assert [int(value) for value in txn_wire.read(node, "t")] == without(0, 5, 6, 11)
    assert verifying.verify(node, "t").returncode == 0
    assert brokers.produce("t", wire.batch([b"12"])) == COUNT
    kept = [path.read_bytes() for path in cutoffs(node, "t")]
    positions = [position for position, _ in test_repair.batches(before)]
    assert kept == [before[: positions[1]], before[positions[5] : positions[7]], before[positions[11] :]]
    assert "damaged" in kraft.admin(node.address, "log-dirs").stdout
    assert ("given_up", "0 to 11") in losses(node, "t")
    assert "nothing to give up" in succeed(node, "t")


def test_only_what_no_replica_has_is_given_up(brokers):
    fill(brokers, "overlap", [11, 12])
    with kraft.frozen(brokers[11]), kraft.frozen(brokers[12]):
        damage(brokers[11], "overlap", 3, 4, 5)
        damage(brokers[12], "overlap", 4, 5, 6)
    answer = json.loads(succeed(brokers[11], "overlap", "--output", "json"))
    assert answer["ranges"] == [{"start_offset": 4, "end_offset": 6}]
    assert "on brokers 11,12" in answer["destroys"][0]["text"]
    assert verifying.verify(brokers[11], "overlap").returncode == 0
    assert stored(brokers[11], "overlap") == stored(brokers[12], "overlap") == without(4, 5)
    assert read(brokers[11], "overlap") == without(4, 5)


def test_a_move_that_is_stuck_at_the_damage_goes_on(brokers):
    fill(brokers, "moved", [11])
    damage(brokers[11], "moved", 4, 11)
    kraft.admin(brokers[11].address, "partitions", "move", "moved", "0", "--to", "12")
    kraft.wait_for("the copy of the first records", lambda: stored(brokers[12], "moved") == [0, 1, 2, 3])
    succeed(brokers[11], "moved")
    brokers.wait_isr("moved", [12])
    assert read(brokers[12], "moved") == without(4, 11)
    assert brokers.produce("moved", wire.batch()) == COUNT


def test_a_move_names_the_cutoff_file_that_it_would_delete_and_the_bound_does_not(brokers):
    fill(brokers, "kept", [13])
    damage(brokers[13], "kept", 4)
    succeed(brokers[13], "kept")
    preview = kraft.admin(brokers[13].address, "partitions", "move", "kept", "0", "--to", "12", "--dry-run").stdout
    assert f"{cutoffs(brokers[13], 'kept')[0].name} on broker 13" in preview
    lower = ("configs", "alter", "--broker", "13", "--set", "kraft.log.cutoff.max.bytes=0")
    assert json.loads(kraft.admin(brokers[13].address, *lower, "--dry-run", "--output", "json").stdout)["destroys"] == []


def store(node, topic, start, end):
    """Leaves the range in the metadata, as a command does that is interrupted."""
    described = json.loads(kraft.admin(node.address, "topics", "describe", topic, "--output", "json").stdout)
    partition = {"topicId": described[0]["topic_id"], "partitionIndex": 0}
    with guarded.Connection(node.port) as client:
        epoch = client.ask("DescribeDamage", 0, partition)["leaderEpoch"]
        request = {**partition, "leaderEpoch": epoch, "ranges": [{"startOffset": start, "endOffset": end}]}
        assert client.ask("GiveUpRanges", 0, request)["errorCode"] == wire.NONE


def test_a_stored_range_does_not_cover_the_records_of_a_later_leader(cluster):
    node = cluster.single(extra=replicated.SETTINGS | SETTINGS)
    brokers = replicated.Brokers([node])
    brokers.create_topic("t", [[1]], test_repair.EXTENT_PER_BATCH)
    store(node, "t", 3, 6)
    node.stop()
    node.start()
    write(brokers, "t")
    damage(node, "t", 4)
    verifying.verify(node, "t", "--wait", "0")
    unfinished = give_up(node, "t")
    assert (unfinished.returncode, "has more damage" in unfinished.stderr) == (1, True)
    assert "Gave up offsets 4-4" in succeed(node, "t")
    assert read(node, "t") == without(4)


@pytest.mark.parametrize("count", [1, pytest.param(2, marks=pytest.mark.slow)])
def test_a_stored_range_takes_nothing_from_a_restored_backup(cluster, tmp_path, count):
    brokers = replicated.start(cluster, count, extra=SETTINGS)
    fill(brokers, "t", ALL[:count])
    shutil.copytree(Path(brokers[11].data, "t-0"), tmp_path / "backup")
    store(brokers[11], "t", 3, 6)
    kraft.wait_for("the gaps", lambda: all(stored(node, "t") == without(3, 4, 5) for node in brokers.nodes))
    for node in brokers.nodes:
        node.stop()
    for node in brokers.nodes:
        shutil.move(Path(node.data, "t-0"), tmp_path / str(node.id))
        shutil.copytree(tmp_path / "backup", Path(node.data, "t-0"))
    for node in brokers.nodes:
        node.start()
    assert read(brokers[11], "t") == without()
    brokers.wait_isr("t", ALL[:count])
    assert "nothing to give up" in succeed(brokers[11], "t")
    assert [stored(node, "t") for node in brokers.nodes] == [without()] * count


def test_damage_with_a_good_copy_is_repaired_instead(brokers):
    fill(brokers, "copied", [11, 12])
    damage(brokers[11], "copied", 4)
    assert "nothing to give up" in succeed(brokers[11], "copied", "--force")
    assert (read(brokers[11], "copied"), losses(brokers[11], "copied")) == (without(), [])


@pytest.mark.slow
def test_a_replica_that_is_down_needs_force_and_makes_the_gap_when_it_returns(cluster):
    brokers = replicated.start(cluster, extra=SETTINGS)
    fill(brokers, "t", ALL)
    brokers[13].stop()
    for node in brokers.running():
        damage(node, "t", 4)
    kraft.wait_for("the fencing", lambda: "it is down" in give_up(brokers[11], "t", "--dry-run").stderr)
    refused = give_up(brokers[11], "t")
    assert refused.returncode == 1
    assert "broker 13 may have a good copy of offsets 4-4 of t-0, but cannot be asked: it is down" in refused.stderr
    assert losses(brokers[11], "t") == []
    assert "Broker 13 makes the gap when it is back" in succeed(brokers[11], "t", "--force")
    unfinished = give_up(brokers[11], "t", "--timeout", "1")
    assert unfinished.returncode == 1
    assert "the decision is stored, but broker 13 cannot be asked" in unfinished.stderr

    for node in brokers.running() + brokers.controllers:
        node.kill()
    for node in brokers.controllers + brokers.nodes:
        node.start()
    kraft.wait_for("the gap in the intact replica", lambda: stored(brokers[13], "t") == without(4))
    assert b"%030d" % 4 in cutoffs(brokers[13], "t")[0].read_bytes()
    brokers.wait_isr("t", ALL)
    assert "Gave up offsets 4-4" in succeed(brokers[11], "t")
    assert "nothing to give up" in succeed(brokers[11], "t")
    assert read(brokers[13], "t") == without(4)


@pytest.mark.slow
def test_the_command_fails_while_a_replica_cannot_make_the_gap(brokers):
    fill(brokers, "blocked", [11])
    damage(brokers[11], "blocked", 4)
    obstacle = Path(brokers[11].data, "blocked-0", "0" * 20 + ".log.tmp")
    obstacle.mkdir()
    unfinished = give_up(brokers[11], "blocked", "--timeout", "1")
    assert unfinished.returncode == 1
    assert "broker 11 has not yet made a gap of offsets 4-4" in unfinished.stderr
    obstacle.rmdir()
    assert "Gave up offsets 4-4" in succeed(brokers[11], "blocked")
    assert (read(brokers[11], "blocked"), len(cutoffs(brokers[11], "blocked"))) == (without(4), 1)


@pytest.mark.slow
def test_a_good_copy_that_cannot_be_used_is_given_up_only_by_force(brokers):
    fill(brokers, "unusable", [11, 12], {"internal.segment.bytes": 450})
    brokers[12].stop()
    missing = verifying.segments(brokers[12], "unusable")[1]
    missing.unlink()
    obstacle = missing.with_suffix(".log.tmp")
    with kraft.frozen(brokers[11]):
        brokers[12].start()
        verifying.verify(brokers[12], "unusable", "--wait", "0", "--timeout", "1")
        obstacle.mkdir()
    brokers.wait_isr("unusable", [11, 12])
    for options in [], ["--force"], ["--broker", "12"]:
        refused = give_up(brokers[11], "unusable", *options)
        assert refused.returncode == 1
        assert "broker 11 has a good copy" in refused.stderr
    assert "the decision is stored" in give_up(brokers[11], "unusable", "--broker", "12", "--force", "--timeout", "1").stderr
    obstacle.rmdir()
    assert "Gave up offsets 4-7" in succeed(brokers[11], "unusable")
    assert stored(brokers[11], "unusable") == stored(brokers[12], "unusable") == without(4, 5, 6, 7)


@pytest.mark.parametrize("version", [1, 2])
def test_transactions_whose_markers_are_given_up_keep_their_outcome(brokers, version):
    topic = f"markers{version}"
    brokers.create_topic(topic, [[11]], test_repair.EXTENT_PER_BATCH)
    producer = txn_wire.Producer(brokers.nodes, topic, version)
    for value, commit in enumerate([True, False, True, False, True]):  # the markers have the odd offsets
        assert (producer.send(topic, str(value)), producer.end(commit)) == (0, 0)
    kraft.wait_for("the last marker", lambda: read(brokers[11], topic) == [0, 2, 4])
    damage(brokers[11], topic, 1, 3)
    assert "outcome" not in succeed(brokers[11], topic)
    assert read(brokers[11], topic) == [0, 2, 4]
    move(brokers, topic, [12])
    assert read(brokers[12], topic) == [0, 2, 4]


def test_a_transaction_whose_outcome_is_lost_is_aborted(cluster):
    node = cluster.single(extra=replicated.SETTINGS | SETTINGS)
    replicated.Brokers([node]).create_topic("t", [[1]], test_repair.EXTENT_PER_BATCH)
    producer = txn_wire.Producer([node])
    for value, commit in enumerate([False, True]):
        assert (producer.send("t", str(value)), producer.end(commit)) == (0, 0)
    kraft.wait_for("the last marker", lambda: read(node, "t") == [1])
    node.stop()
    damage(node, "t", 1)
    next(Path(node.data, "t-0").glob("*.txnindex")).unlink()
    node.start()
    assert "The outcome of 1 transaction may be lost" in succeed(node, "t")
    assert read(node, "t") == [1]


def test_compaction_goes_on(brokers):
    fill(brokers, "keys", [11], {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": 0})
    damage(brokers[11], "keys", 4)
    assert "can get an earlier value back" in succeed(brokers[11], "keys")
    brokers.produce("keys", wire.batch(records=wire.record(0, b"12", b"key0"), time=int(time.time() * 1000)))
    kraft.admin(brokers[11].address, "topics", "alter", "keys", "--config", "max.compaction.lag.ms=1")
    kraft.wait_for("compaction", lambda: stored(brokers[11], "keys") == without(0, 4))
    assert read(brokers[11], "keys") == [*without(0, 4), 12]


def test_uploads_go_on(cluster, tmp_path):
    tier = {
        "remote.log.storage.system.enable": "true",
        "rsm.config.storage.root": tmp_path,
        "remote.log.manager.task.interval.ms": 50,
        "log.retention.check.interval.ms": 50,
    }
    node = cluster.single(extra=replicated.SETTINGS | SETTINGS | tier)
    fill(replicated.Brokers([node]), "t", [1])
    damage(node, "t", 0, 4, 11)
    succeed(node, "t")
    kraft.admin(node.address, "topics", "alter", "t", "--config", "remote.storage.enable=true", "--config", "local.retention.ms=1")
    kraft.wait_for("local retention", lambda: stored(node, "t") == [])
    assert read(node, "t") == without(0, 4, 11)


def test_it_needs_alter_on_the_cluster_and_is_audited(cluster):
    node = guarded.Node(cluster, ["reader", "operator"])
    node.allow("reader", "describe", "--cluster")
    node.allow("operator", "alter", "--cluster")
    partition = {"topicId": node.create_topic("t"), "partitionIndex": 0}
    request = {**partition, "ranges": [{"startOffset": 3, "endOffset": 5}]}
    with node.connect("reader") as reader, node.connect("operator") as operator:
        assert reader.ask("DescribeDamage", 0, partition)["errorCode"] in guarded.DENIALS
        assert reader.ask("GiveUpRanges", 0, request)["errorCode"] in guarded.DENIALS
        assert operator.ask("GiveUpRanges", 0, request)["errorCode"] == wire.NONE
    audited = re.compile(r"audit: range given up .*User:operator.* topic=t partition=0 offsets=3-4")
    kraft.wait_for("the audit line", lambda: audited.search(node.server.log_tail(200)))
