# SPDX-License-Identifier: Apache-2.0
"""kraft-admin as people use it: spellings, patterns, questions, terminals, files, profiles and times."""

import json
import os
import re
import signal
import subprocess
import time

import pytest

import consumers
import guarded
import kraft
import monitoring
import replicated
import txn_wire
import wire
from terminal import Terminal, at_terminal

ADMIN = kraft.tool("kraft-admin")


@pytest.fixture(scope="module")
def node():
    with kraft.Cluster() as cluster:
        yield monitoring.single(
            cluster,
            {
                **consumers.SETTINGS,
                **guarded.AUTHORIZER,
                "allow.everyone.if.no.acl.found": "true",
                "super.users": "User:ANONYMOUS",
                "transaction.state.log.replication.factor": 1,
                "transaction.state.log.min.isr": 1,
            },
        )


def run(node, line, *more, status=0, **options):
    done = kraft.admin(node.address, *line.split(), *more, check=False, **options)
    assert done.returncode == status, done.stderr
    return done


def answer(node, line, *more):
    return json.loads(run(node, line, *more, "-o", "json").stdout)


def create(node, *topics, partitions=1, records=""):
    for topic in topics:
        replicated.Brokers([node]).create_topic(topic, [[node.id]] * partitions)
        run(node, f"produce {topic} -p 0", input=records)


def topics(node, *patterns):
    return [row["topic"] for row in answer(node, "topics list", *patterns)]


# ---- the command line


def test_help_has_every_command_under_a_heading():
    page = subprocess.check_output([ADMIN, "--help"], text=True)
    assert "Other commands" not in page
    order = ["\nCluster:", "  health", "\nTopics and records:", "  topics list", "  brokers list", "  brokers unregister"]
    assert sorted(order, key=page.index) == order


@pytest.mark.parametrize(
    ("line", "meant"),
    [
        ("topcis list", "'topics list'"),
        ("topics lsit", "'topics list'"),
        ("list topics", "'topics list'"),
        ("topcis", "'topics'"),
        ("consme orders", "'consume'"),
        ("log-dirs drian", "'log-dirs drain'"),
        ("cluster helth", "'health'"),
        ("topics list --interal", "--internal"),
        ("consume t --from-begin", "--from-beginning"),
        ("quotas describe", "'quotas list'"),
        ("user create bob", "'users set'"),
        ("topics get t", "'topics describe'"),
        ("cluster config get", "'configs describe'"),
        ("cluster quotas alter", "'quotas set'"),
        ("consume t -o start", "--offset start"),
    ],
)
def test_a_typo_gets_a_suggestion(node, line, meant):
    assert f"did you mean {meant}?" in run(node, line, status=2).stderr


@pytest.mark.parametrize(
    ("line", "advice"),
    [
        ("topics offsets a b", "unexpected argument b: the command takes only TOPIC"),
        ("health now", "unexpected argument now: the command takes only options"),
        ("produce t -H a:b", "write = instead of the colon after a\n"),
        ("topics create t -c retention.ms:1", "write = instead of the colon after retention.ms\n"),
        ("quotas backup", "quotas remove"),
    ],
)
def test_a_refused_line_says_what_the_command_takes(node, line, advice):
    assert advice in run(node, line, status=2).stderr


def test_units_in_words_and_counts_of_one(node):
    run(node, "topics create worded -c", "retention.ms=7 days", "-c", "segment.bytes=2 gb")
    replicated.Brokers([node]).wait_topic("worded")
    assert answer(node, "topics describe worded")[0]["configs"] == {"retention.ms": "604800000", "segment.bytes": "2000000000"}
    declared = "topics:\n  - name: worded\n    configs:\n      retention.ms: 1 hour 30 minutes\n"
    assert "5400000" in run(node, "apply - --dry-run", input=declared).stdout
    assert "also take ms, s, min, h, d and w" in run(node, "topics alter worded -c retention.ms=1month", status=1).stderr
    assert run(node, "produce worded", input="a\n").stderr.startswith("1 record, ")
    assert "worded has 1 partition\n" in run(node, "produce worded -p 3", input="a\n", status=1).stderr


def test_the_spellings_of_rpk(node):
    run(node, "topic create spelled --replicas 1 --topic-config retention.ms=1h")
    replicated.Brokers([node]).wait_topic("spelled")
    run(node, "topic produce spelled", input="a\nb\n")
    assert run(node, "topic consume spelled --offset start --num 1").stdout == "a\n"
    run(node, "topics alter spelled --set retention.ms=7d --set segment.bytes=5MB")
    kraft.wait_for("units", lambda: re.search(r"604800000 \(7 d\).*\n.*5000000 \(5.0 MB\)", run(node, "configs describe spelled").stdout))
    assert "retention.ms=604800000 (7 d)" in run(node, "topics describe spelled").stdout
    assert answer(node, "configs describe spelled --key retention.ms")[0]["value"] == "604800000"
    run(node, "group seek spelled --to end --topics spelled")
    assert answer(node, "group seek spelled --to start")["partitions"][0]["committed_offset"] == 2
    assert "spelled" in run(node, "topics ls").stdout
    run(node, "cluster health")
    assert run(node, "version").stdout == run(node, "--version").stdout


# ---- names


def test_lists_are_sorted_and_take_patterns(node):
    create(node, "ord-c", "ord-a", "ord-10", "ord-b", records="x\n")
    assert topics(node) == sorted(topics(node))
    assert topics(node, "ord-?") == ["ord-a", "ord-b", "ord-c"]
    assert topics(node, "--regex", "ord-[0-9]+|rd-a") == ["ord-10"]
    assert topics(node, "nothing*") == []
    assert ["ID" in run(node, "topics list ord-a", *ids).stdout for ids in ([], ["--ids"])] == [False, True]
    assert "did you mean ord-10?" in run(node, "topics describe ord-100", status=1).stderr
    assert [t["topic"] for t in answer(node, "topics describe ord-[ab]")] == ["ord-a", "ord-b"]
    assert sorted(run(node, "consume ord-a ord-1* --last 1 -f %t").stdout.split()) == ["ord-10", "ord-a"]
    lines = run(node, "consume ord-a ord-b -g ord-readers --from-beginning -e -f json").stdout.splitlines()
    assert sorted(json.loads(line)["topic"] for line in lines) == ["ord-a", "ord-b"]
    assert "__consumer_offsets" not in topics(node, "*")
    assert "created later are not read" in run(node, "consume ord-[a] --from-beginning -n 1").stderr
    for invalid in "(", r"(ord)-\1", "ord-(?!a).*":
        assert "not a regular expression" in run(node, "topics delete --regex", invalid, status=2).stderr
    assert topics(node, "--regex", r"ord-\d+") == topics(node, "--regex", r"ord-[^\W].+?") == ["ord-10"]
    assert topics(node, "--regex", r"ord\-[[:digit:]]\w|ord-[]a]") == ["ord-10", "ord-a"]
    run(node, "topics delete ord-a nothing*", status=1)
    assert [t["topic"] for t in answer(node, "topics delete --regex ord-[a-c]")] == ["ord-a", "ord-b", "ord-c"]


def test_columns_are_aligned_by_the_width_on_a_screen(node):
    create(node, "widths")
    names = "width-abcd", "width-\u65e5\u672c", "width-\uff21\U0001f680", "width-e\u0301bcd"
    for name in names:
        monitoring.commit([node], name, "widths", 0)
    rows = run(node, "groups list --regex", "width-.{2,5}").stdout.splitlines()[1:]
    assert len({row.removeprefix(name).index("Empty") for row in rows for name in names if name in row}) == 1 and len(rows) == len(names)


def test_groups_by_several_names_and_patterns(node):
    create(node, "invoices")
    assert "was created" in run(node, "groups reset-offsets billing -t invoices --to-earliest").stderr
    assert not run(node, "groups reset-offsets billing -t invoices --to-earliest").stderr
    assert "was created; did you mean billing?" in run(node, "groups reset-offsets biling -t invoices --to-earliest").stderr
    assert [g["group"] for g in answer(node, "groups describe billing biling")] == ["billing", "biling"]
    assert [g["group"] for g in answer(node, "groups list bil*")] == ["biling", "billing"]
    run(node, "groups delete bil*", status=1)
    monitoring.commit([node], "bil*", "invoices", 0)
    assert answer(node, "groups describe bil*")["group"] == "bil*"
    assert len(answer(node, "groups delete --regex bil.*")) == 3


def test_a_denial_comes_at_once_and_names_the_operation(cluster):
    node = cluster.single(extra={**consumers.SETTINGS, **guarded.AUTHORIZER, "allow.everyone.if.no.acl.found": "true"})
    create(node, "salaries")
    run(node, "acls add --principal User:boss --operation all --topic salaries")
    kraft.wait_for("the ACL", lambda: "salaries" not in topics(node))
    for line, operation in ("consume", "read"), ("consume -g spies", "read"), ("produce", "write"):
        message = run(node, f"{line} salaries --timeout 1h", status=1, input="").stderr
        assert f"acls explain --principal User:ANONYMOUS --operation {operation} --topic salaries" in message
    assert "operations describe and describe-configs" in run(node, "topics describe salaries", status=1).stderr


def test_features_set_reports_the_level_in_force(node):
    assert "share.version stays at level 2" in run(node, "features set share.version=1").stdout
    assert answer(node, "features set share.version=1")["levels"] == {"share.version": 2}


def test_diagnostics_have_every_answer_and_no_password(cluster):
    node = cluster.single(extra={"ssl.key.password": "hunter2"})
    create(node, "seen")
    text = run(node, "diagnostics").stdout
    commands = json.loads(text)["commands"]
    assert [line for line, part in commands.items() if part["status"] or part["answer"] is None] == []
    assert commands["topics describe"]["answer"][0]["topic"] == "seen"
    assert "ssl.key.password" in text and "hunter2" not in text


# ---- at a terminal


def test_deletions_are_previewed_and_need_a_yes(node):
    create(node, "copy", records="a\nb\n")
    monitoring.commit([node], "copier", "copy", 1)
    run(node, "users set leaver", input="secret\n")
    run(node, "quotas set --user leaver --quota producer_byte_rate=1M")
    run(node, "acls add --principal User:leaver --operation read --topic other")
    for listing in "users list", "quotas list", "acls list":
        kraft.wait_for(listing, lambda listing=listing: "leaver" in run(node, listing).stdout)
    assert run(node, "topics delete copy --dry-run").stdout.splitlines() == [
        "would delete topic copy: 2 records in 1 partition, read by copier",
        "What this destroys:",
        f"  Topic copy is deleted with 2 records ({len(replicated.log_bytes(node.data, 'copy'))} B), its configs and the groups' offsets in it.",
    ]
    for line, preview in [
        ("topics trim copy -p 0 --before 1", "would start at offset 1"),
        ("groups delete-offsets copier copy", "would delete the offset of copy-0"),
        ("topics delete cop?", "would delete topic copy: 1 record"),
        ("users delete leaver", "would delete the SCRAM-SHA-256"),
        ("quotas remove --user leaver", "would remove producer_byte_rate"),
        ("acls remove --principal User:leaver", "User:leaver"),
    ]:
        for typed, expected in ("\n", 1), ("y\n", 0):  # the second preview shows that the first deleted nothing
            status, shown = at_terminal(node, typed, *line.split())
            assert status == expected and preview in shown.split("Continue?")[0] and "Continue?" in shown, shown
    kraft.wait_for("the deletion", lambda: "copy" not in topics(node))
    assert at_terminal(node, "", "topics", "delete", "copy", "--if-exists")[0] == 0
    create(node, "kept")
    monitoring.commit([node], "keeper", "kept", 0)
    assert [at_terminal(node, "\n", "groups", "delete", "keeper", *yes)[0] for yes in ([], ["-y"])] == [1, 0]


def test_control_characters_do_not_reach_a_terminal(node):
    hostile = "a\x1b[1m\x9b1m\x7fü"
    create(node, "binary")
    value = hostile.encode() + b"\0\xff" + "€".encode() * 10000
    with wire.Client(node.port) as client:
        client.produce("binary", wire.batch([value]))
    monitoring.commit([node], hostile, "binary", 0)
    escaped = r"a\x1b[1m\u009b1m\u007fü"
    assert at_terminal(node, "", "consume", "binary", "--last", "1") == (0, escaped + r"\x00\xff" + "€" * 10000 + "\r\n")
    assert subprocess.check_output([ADMIN, "-b", node.address, "consume", "binary", "--last", "1"]) == value + b"\n"
    assert escaped in run(node, "groups list").stdout
    assert escaped in run(node, "groups describe", hostile + "x", status=1).stderr
    described = run(node, "groups describe -o json", hostile).stdout
    assert json.loads(described)["group"] == hostile and "\x9b" not in described


def test_a_waiting_command_says_so(node):
    create(node, "quiet")
    for verb, text in ("consume", "waiting for records of quiet"), ("produce", "Ctrl-D"):
        with Terminal(ADMIN, "-b", node.address, verb, "quiet") as terminal:
            terminal.expect(text)


# ---- following a topic


def follow(node, background, topic, *options):
    reader = background(ADMIN, "-b", node.address, "consume", topic, *options)

    def has_started():
        run(node, f"produce {topic} -p 0", input="old\n")
        return reader.lines()

    kraft.wait_for("the reader", has_started, step=0.1)
    return reader


@pytest.mark.parametrize("group", [[], ["-g", "follower"]], ids=["alone", "group"])
def test_no_change_of_a_followed_topic_is_missed(node, background, group):
    topic = f"changing{len(group)}"
    create(node, topic)
    reader = follow(node, background, topic, *group)
    reader.send_signal(signal.SIGSTOP)
    run(node, f"topics alter {topic} -p 2")
    replicated.Brokers([node]).produce(topic, wire.batch([b"added"]), 1)
    reader.send_signal(signal.SIGCONT)
    kraft.wait_for("the new partition's record", lambda: "added" in reader.lines())
    reader.send_signal(signal.SIGSTOP)
    run(node, f"topics delete {topic}")
    kraft.wait_for("the deletion", lambda: topic not in topics(node))
    create(node, topic, partitions=2, records="new\n" * 300)
    reader.send_signal(signal.SIGCONT)
    assert reader.wait(30) == 1 and "deleted and created again" in reader.err.read_text()


def test_a_follower_goes_back_after_an_unclean_election(cluster, background):
    brokers = replicated.start(cluster, brokers=2)
    brokers.create_topic("t", [[11, 12]], {"unclean.leader.election.enable": "true", "min.insync.replicas": 1})
    brokers.produce("t", wire.batch([b"kept"]))
    brokers[12].stop()
    brokers.wait_isr("t", [11])
    brokers.produce("t", wire.batch([b"lost"]))
    reader = background(ADMIN, "-b", brokers.bootstrap, "consume", "t", "--from-beginning")
    kraft.wait_for("both records", lambda: reader.lines() == ["kept", "lost"])
    reader.send_signal(signal.SIGSTOP)
    brokers[11].stop()
    brokers[12].start()
    brokers.produce("t", wire.batch([b"first", b"second"]))
    reader.send_signal(signal.SIGCONT)
    kraft.wait_for("the new leader's records", lambda: reader.lines()[2:] == ["first", "second"])
    assert "lost the records from offset 1" in reader.err.read_text()


# ---- input


def test_client_properties_apply_or_are_named(node, tmp_path):
    create(node, "isolated")
    producer = txn_wire.Producer([node])
    assert producer.send("isolated", "open") == wire.NONE
    file = tmp_path / "client"
    file.write_text("isolation.level=READ_COMMITTED\nauto.offset.reset=earliest\nlinger.ms=5\nacks=1\ncompression.codec=zstd\n")
    done = run(node, "consume isolated -e -F", file)
    assert (done.stdout, done.stderr) == ("", "")
    assert run(node, "consume isolated -e --isolation-level read_uncommitted -F", file).stdout == "open\n"
    assert not run(node, "produce isolated -q -F", file, input="z" * 100000).stderr
    assert len(replicated.log_bytes(node.data, "isolated")) < 10000
    for verb, key in ("consume -e", "group.id"), ("consume -e", "isolation.levle"), ("produce", "transactional.id"), ("topics list", "ssl.crl.location"):
        file.write_text(f"{key}=x\n")
        assert f"{key} has no effect" in run(node, f"{verb} isolated -F", file, input="").stderr


def test_a_profile_is_created_once_and_privately(node, tmp_path):
    env = {"HOME": str(tmp_path), "PATH": os.environ["PATH"]}
    run(node, "profile create staging -F - --set client.id=tool", input="# copied", env=env)
    file = tmp_path / ".config/kraft/staging.conf"
    assert file.read_text() == f"# copied\nclient.id=tool\nbootstrap.servers={node.address}\n"
    assert file.stat().st_mode & 0o777 == 0o600
    run(node, "profile create staging", status=1, env=env)
    run(node, "profile create ../escape", status=2, env=env)
    assert "did you mean staging?" in run(node, "cluster -P stagign", status=2, env=env).stderr


def test_a_time_since_1970_may_have_any_unit(node):
    now = int(time.time())
    create(node, "timed")
    run(node, "produce timed -f json", input="".join(json.dumps({"value": v, "timestamp": (now - age) * 1000}) for v, age in (("old", 7200), ("new", 60))))
    for zeros in 0, 3, 6, 9:
        moment = f"@{now - 3600}" + "0" * zeros
        assert run(node, f"consume timed -e --since {moment}").stdout == "new\n"
        assert answer(node, f"topics trim timed -p 0 --dry-run --before {moment}")["start_offset"] == 1
    assert "timestamps are milliseconds" in run(node, "produce timed -f json", input=json.dumps({"value": "v", "timestamp": now})).stderr


def test_json_records_as_other_tools_print_them(node):
    now = int(time.time() * 1000)
    place = {"topic": "source", "partition": 0, "offset": 7, "key": 'k}"\\'}
    rpk = {**place, "timestamp": now, "value": "v", "headers": [{"key": "h", "value": "1"}]}
    kcat = {**place, "tstype": "create", "ts": now, "broker": 1, "headers": ["h", "1"], "payload": "v"}
    create(node, "replayed")
    for text in json.dumps(rpk, indent=2) * 2, json.dumps([rpk, kcat], indent=2), json.dumps([{**rpk, "headers": {"h": "1"}}, kcat]):
        run(node, "produce replayed -f json", input=text)
    assert run(node, "consume replayed --from-beginning -e -f %k,%v,%h,%T").stdout.split() == [f'k}}"\\,v,h=1,{now}'] * 6
    for cut in json.dumps(rpk, indent=2)[:-1], json.dumps([rpk])[:-1]:
        assert "line 1: the input ends" in run(node, "produce replayed -f json", input=cut, status=1).stderr


def test_a_dash_is_standard_input_or_output(node, tmp_path):
    create(node, "dashed")
    with open(tmp_path / "saved", "wb") as saved:
        subprocess.run([ADMIN, "-b", node.address, "quorum", "backup", "-"], stdout=saved, cwd=tmp_path, check=True)
    with open(tmp_path / "saved", "rb") as saved:
        assert b"dashed" in subprocess.check_output([kraft.tool("kraft-dump"), "log", "--records", "--decode=metadata", "-"], stdin=saved)
    assert os.listdir(tmp_path) == ["saved"]
    assert at_terminal(node, "", "quorum", "backup", "-")[0] == 1
    run(node, "produce dashed --file -", input="a\nb\n")
    run(node, "produce dashed -F -", input="client.id=x\n", status=2)
    reset = run(node, "groups reset-offsets dashed --from-file - -o json", input="dashed,0,1\n")
    assert json.loads(reset.stdout)["partitions"][0]["new_offset"] == 1
    run(node, "users set dashed --password-file -", input="secret\n")


def test_a_dash_in_the_other_programs(cluster, background, tmp_path):
    node = cluster.single()
    node.stop()
    export = [kraft.tool("kraft-format"), "export", "--config", node.config, "--file"]
    subprocess.run([*export, tmp_path / "named"], check=True)
    piped = subprocess.check_output([*export, "-"], cwd=tmp_path)
    assert len(piped) == (tmp_path / "named").stat().st_size
    server = background(node.program, node.config, "--log-file", "-", cwd=tmp_path)
    kraft.wait_for("a log line on standard output", server.lines)
    assert not (tmp_path / "-").exists()


# ---- sums


def test_a_lag_that_lacks_partitions_is_no_total(node):
    """Partition 0 has a commit, 1 has records and no commit, and 2 is empty."""
    create(node, "wide", partitions=3, records="a\nb\nc\n")
    monitoring.commit([node], "stuck", "wide", 1)
    assert not answer(node, "groups describe stuck")["lag_partial"]
    run(node, "produce wide -p 1", input="x\n" * 50)
    group = answer(node, "groups describe stuck")
    assert (group["lag"], group["lag_partial"]) == (2, True)
    assert [(row["partition"], row["records"]) for row in group["uncommitted"]] == [(1, 50)]
    assert all("at least 2" in run(node, f"groups {line} stuck").stdout for line in ("describe", "list --lag"))

    def console():
        return [(g["lag"], g["lag_reported"], g["uncommitted_partitions"]) for g in monitoring.rows(node, "groups", group="stuck")]

    monitoring.until("the console's sum", lambda: console() == [(None, 2, 1)])
    assert [(o["partition"], o["committed"]) for o in monitoring.rows(node, "offsets", group="stuck")] == [(0, 1), (1, None)]
    assert monitoring.Metrics(node).values("kraft_consumer_group_uncommitted_partitions", group="stuck") == [1]
    monitoring.commit([node], "stuck", "wide", 1, partitions=2)
    monitoring.until("the whole sum", lambda: console() == [(51, 51, 0)])


def test_a_file_system_counts_once(cluster):
    node = cluster.single(extra={"log.dirs": f"{cluster.root}/a,{cluster.root}/b"})
    free = answer(node, "log-dirs")[0]["usable_bytes"]
    assert 0.5 < answer(node, "brokers list")[0]["free_bytes"] / free < 1.5
    assert re.search(r" 0 B +[\d.]+ [kMGT]B", run(node, "log-dirs").stdout)
