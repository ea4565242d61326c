# SPDX-License-Identifier: Apache-2.0
"""kraft-admin produce and consume with files as people save them, refused batches and brokers that go away."""

import contextlib
import subprocess
import uuid

import pytest

import kraft
import replicated


class Topic:
    def __init__(self, node, *options):
        self.node, self.name = node, uuid.uuid4().hex
        kraft.admin(node.address, "topics", "create", "--topic", self.name, *options)

    def command(self, *args):
        return [kraft.tool("kraft-admin"), "--bootstrap-server", self.node.address, *args, "--topic", self.name]

    def produce(self, data, *options, status=0):
        done = subprocess.run(self.command("produce", "--quiet", *options), input=data, capture_output=True, timeout=120)
        assert done.returncode == status, done.stderr
        return done.stderr.decode()

    def consume(self):
        return subprocess.check_output(self.command("consume", "--from-beginning", "--exit-eof"), timeout=120)

    @contextlib.contextmanager
    def running(self, *args, **streams):
        with subprocess.Popen(self.command(*args), bufsize=0, **streams) as process:
            try:
                yield process
            finally:
                process.kill()

    @contextlib.contextmanager
    def pipeline(self, path):
        """Starts a producer and a consumer. Yields a function that passes 20 more records through both."""
        sent = []
        with (
            path.open("wb") as out,
            self.running("consume", "--from-beginning", stdout=out),
            self.running("produce", "--idempotent", "--key-separator", ":", stdin=subprocess.PIPE) as producer,
        ):

            def exchange(meanwhile=lambda: None):
                sent.extend(range(len(sent), len(sent) + 20))
                producer.stdin.write(b"".join(b"%d:%d\n" % (i, i) for i in sent[-20:]))
                meanwhile()
                kraft.wait_for("each record once", lambda: sorted(map(int, path.read_bytes().split())) == sent, 60)

            yield exchange


@pytest.mark.parametrize(
    ("data", "options", "stored"),
    [
        (b"a\r\nb\r\n", [], b"a\nb\n"),
        (b"a\rb\r", [], b"a\nb\n"),
        (b"a\rb\n", [], b"a\rb\n"),
        (b"\xef\xbb\xbfa\r\nb", [], b"a\nb\n"),
        (b"\xef\xbb\xbf", [], b""),
        (b"a\r\nb\r\n", ["--keep-cr"], b"a\r\nb\r\n"),
        (b"\xff\xfea\r\n\n", ["--binary"], b"\xff\xfea\r\n\n"),
        (b"\na\r\n\r\nb\n\n", ["--skip-blank"], b"a\nb\n"),
        (b"k:a\r\n\r\nk:b\r\n \t\r\n", ["--key-separator", ":"], b"a\nb\n"),
    ],
)
def test_line_endings_and_byte_order_marks(shared_node, data, options, stored):
    topic = Topic(shared_node)
    assert topic.produce(data, *options) == ""
    assert topic.consume() == stored


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be", "utf-32"])
def test_wide_text_is_refused_by_name(shared_node, encoding):
    topic = Topic(shared_node)
    assert "UTF-16" in topic.produce("one\r\ntwo\r\n".encode(encoding), status=1)
    assert topic.consume() == b""


def test_blank_lines_are_records_and_are_reported(shared_node):
    topic = Topic(shared_node)
    assert "(2, the first at line 2)" in topic.produce(b"a\n\nb\n\n")
    assert topic.consume() == b"a\n\nb\n\n"


@pytest.mark.parametrize("bad", [b"no key", b"k:" + b"x" * 5000], ids=["keyless", "too large"])
@pytest.mark.parametrize("partitions", ["1", "4"])
def test_lines_before_a_bad_one_are_stored(shared_node, bad, partitions):
    topic = Topic(shared_node, "--partitions", partitions, "--config", "max.message.bytes=1000")
    good = b"".join(b"%d:%d\n" % (i, i) for i in range(500))
    assert "line 501" in topic.produce(good + bad + b"\nk:999\n", "--key-separator", ":", status=1)
    assert sorted(map(int, topic.consume().split())) == list(range(500))


@pytest.mark.parametrize("options", [[], ["--idempotent", "--compression", "lz4"]])
def test_a_refused_batch_is_split(shared_node, options):
    topic = Topic(shared_node, "--config", "max.message.bytes=100000")
    lines = b"".join(b"%d\n" % i for i in range(100000))
    topic.produce(lines, *options)
    assert topic.consume() == lines


def test_produce_and_consume_outlive_restarts(cluster, tmp_path):
    node = cluster.single()
    with Topic(node, "--partitions", "2").pipeline(tmp_path / "out") as exchange:
        exchange()
        for end in node.stop, node.kill:
            end()
            exchange(meanwhile=node.start)


def test_consume_exits_when_its_topic_is_deleted(shared_node):
    topic = Topic(shared_node)
    topic.produce(b"a\n")
    with topic.running("consume", "--from-beginning", stdout=subprocess.PIPE) as consumer:
        assert consumer.stdout.readline() == b"a\n"
        subprocess.run(topic.command("topics", "delete"), check=True)
        assert consumer.wait(60) == 1


def test_produce_and_consume_follow_leader_changes(cluster, tmp_path):
    brokers = replicated.start(cluster)
    topic = Topic(brokers[11], '--replica-assignment', '11:12:13,12:13:11,13:11:12', '-c', 'min.insync.replicas=1')
    brokers.wait_topic(topic.name)
    with topic.pipeline(tmp_path / 'out') as exchange:
        exchange()
        for end in brokers[11].kill, brokers[12].stop:  # 11 is the only bootstrap server
            exchange(meanwhile=end)
            exchange()
