# SPDX-License-Identifier: Apache-2.0
"""File systems and limits that hide write errors, report no size or refuse large files."""

import contextlib
import os
import subprocess

import pytest

import kraft
import wire


@pytest.fixture
def mount(cluster, tmp_path):
    mounted = []

    def mount_at(name, *args):
        path = tmp_path / name
        path.mkdir()
        done = subprocess.run(["mount", *args, path], capture_output=True, text=True)
        if done.returncode:
            pytest.skip(f"cannot mount here: {done.stderr.strip()}")
        mounted.append(path)
        return path

    yield mount_at
    for node in cluster.nodes:
        node.kill()
    for path in reversed(mounted):
        subprocess.run(["umount", "-l", path], check=True)


def produce(node, text):
    kraft.admin(node.address, "produce", "--topic", "t", "--quiet", input=text)


def thin_disk(mount):
    """A sparse image. While its backing store is full, writes to new blocks fail."""
    backing = mount("backing", "-t", "tmpfs", "-o", "size=64m", "tmpfs")
    subprocess.run(["mkfs.ext4", "-q", "-b", "4096", "-N", "256", "-O", "^has_journal", backing / "image", "512M"], check=True, capture_output=True)
    return backing, mount("disk", "-o", "loop,errors=continue", backing / "image")


def fail_a_write(backing, disk):
    subprocess.run(["sync", "-f", disk], check=True)
    with contextlib.suppress(OSError):
        (backing / "ballast").write_bytes(bytes(64 << 20))
    assert subprocess.run(["dd", "if=/dev/zero", f"of={disk}/other", "bs=1M", "count=1", "conv=fsync"], capture_output=True).returncode
    os.remove(backing / "ballast")


@pytest.mark.skipif([int(n) for n in os.uname().release.split(".")[:2]] < [5, 8], reason="needs Linux 5.8")
@pytest.mark.parametrize("change", ["", "mv data old && cp -a old data", "rm data/.lock", "touch data/kraft-journal"])
def test_an_older_write_error_is_cleared_only_where_the_node_has_stopped_also_on_an_old_kernel(cluster, mount, change):
    backing, disk = thin_disk(mount)
    node = cluster.single(extra={"log.dirs": disk / "data", "metadata.log.dir": f"{cluster.root}/metadata"})
    kraft.admin(node.address, "topics", "create", "--topic", "t")
    produce(node, "a\n")
    node.stop()
    subprocess.run(["sh", "-c", change], cwd=disk, check=True)
    fail_a_write(backing, disk)
    node.start(prefix=["setarch", "--uname-2.6"])
    node.kill()
    assert ("a write failed before this start" in node.log_tail(1000)) == (not change)


@pytest.mark.skipif([int(n) for n in os.uname().release.split(".")[:2]] < [5, 17], reason="needs Linux 5.17")
@pytest.mark.parametrize("after", ["nothing", "format", "stop", "crash"])
def test_an_older_write_error_counts_only_if_it_may_have_hit_the_node(cluster, mount, after):
    backing, disk = thin_disk(mount)

    def another_program_fails(moment):
        if moment == after:
            fail_a_write(backing, disk)

    node = cluster.add(1, extra={"log.dirs": disk / "data", "metadata.log.dir": f"{cluster.root}/metadata", **kraft.UNSYNCED})
    another_program_fails("nothing")
    node.format(cluster.cluster_id, "--standalone")
    another_program_fails("format")
    node.start()
    kraft.admin(node.address, "topics", "create", "--topic", "t")
    for moment, end in ("stop", node.stop), ("crash", node.kill):
        produce(node, "a\n")
        end()
        assert (disk / "data" / ".kafka_cleanshutdown").exists() == (moment == "stop")
        another_program_fails(moment)
        node.start()
    produce(node, "b\n")
    node.process.terminate()
    node.process.wait(60)
    assert (disk / "data" / ".kafka_cleanshutdown").exists() == (after != "crash"), node.log_tail()


@pytest.mark.parametrize("lose", [False, True])
@pytest.mark.parametrize("kind", ["ext4", "overlay"])
def test_a_shutdown_is_clean_only_if_no_write_was_lost(cluster, mount, kind, lose):
    backing, disk = thin_disk(mount)
    top = disk
    if kind == "overlay":
        for name in "lower", "upper", "work":
            (disk / name).mkdir()
        top = mount("overlay", "-t", "overlay", "-o", f"lowerdir={disk}/lower,upperdir={disk}/upper,workdir={disk}/work", "overlay")
    node = cluster.single(extra={"log.dirs": top / "data", "metadata.log.dir": f"{cluster.root}/metadata", **kraft.UNSYNCED})  # a sync would fail at once
    kraft.admin(node.address, "topics", "create", "--topic", "t")
    produce(node, "first\n")
    subprocess.run(["sync", "-f", disk], check=True)
    with contextlib.suppress(OSError):
        (backing / "ballast").write_bytes(bytes(64 << 20 if lose else 0))
    produce(node, ("x" * 1000 + "\n") * 200)
    other_process = subprocess.run(["sync", "-f", disk], capture_output=True)  # consumes the error
    assert (other_process.returncode != 0) == lose
    os.remove(backing / "ballast")
    node.process.terminate()
    node.process.wait(60)
    assert (top / "data" / ".kafka_cleanshutdown").exists() != lose, node.log_tail()


def test_a_file_system_without_a_size_is_not_full(cluster, mount):
    node = cluster.single(extra={"log.dirs": mount("ram", "-t", "ramfs", "ramfs")})
    kraft.admin(node.address, "topics", "create", "--topic", "t")
    produce(node, "a\n")
    assert kraft.admin(node.address, "consume", "--topic", "t", "--from-beginning", "--exit-eof").stdout == "a\n"
    node.stop()


def test_a_file_size_limit_refuses_the_append(cluster):
    node = cluster.add(1)
    node.format(cluster.cluster_id, "--standalone")
    node.start(prefix=["prlimit", "--fsize=250000"])
    kraft.admin(node.address, "topics", "create", "--topic", "t")
    batch = wire.batch([bytes(100000)])
    with wire.Client(node.port) as client:
        assert [client.produce("t", batch)[0] for _ in range(3)] == [0, 0, wire.STORAGE_ERROR]
        assert client.end_offset("t") == 2
    node.stop()


def test_a_broker_says_what_an_old_kernel_costs(cluster):
    node = cluster.add(1)
    node.format(cluster.cluster_id, "--standalone")
    node.start(prefix=["setarch", "--uname-2.6"])
    node.stop()
    assert "before Linux 5.17" in node.log_tail(1000)
