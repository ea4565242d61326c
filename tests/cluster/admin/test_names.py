# SPDX-License-Identifier: Apache-2.0
"""Host names and listener addresses, on a machine made of private network, mount and UTS namespaces."""

import json
import pathlib
import subprocess
import sys

import pytest

import kraft

LOCALHOST = "127.0.0.1 localhost\n::1 localhost\n127.0.0.1 localhost\n"
SETUP = """set -e; ip link set lo up; hostname node1
for f in hosts resolv.conf nsswitch.conf; do mount --bind $f /etc/$f; done; exec "$@" """
SILENT_NAME_SERVER = """import socket, sys
s = socket.socket(type=socket.SOCK_DGRAM); s.bind(('127.0.0.53', 53)); print(flush=True); sys.stdin.read()"""


class Machine:
    def __init__(self, cluster, etc, pid):
        self.cluster, self.etc = cluster, etc
        self.enter = ["nsenter", "--preserve-credentials", "-t", str(pid), "-U", "-n", "-m", "-u"]

    def hosts(self, lines):
        with (self.etc / "hosts").open("a") as f:
            f.write(lines + "\n")

    def run(self, program, *args):
        return subprocess.run([*self.enter, kraft.tool(program), *args], capture_output=True, text=True, timeout=60)

    def start(self, listeners, voters=None, advertised=None, node_id=1):
        roles = "broker,controller" if "CONTROLLER" in listeners else "broker"
        extra = {
            "listeners": listeners,
            "advertised.listeners": advertised,
            "controller.quorum.voters": voters,
            "controller.quorum.bootstrap.servers": None if voters else "localhost:9093",
        }
        node = self.cluster.add(node_id, roles=roles, extra=extra)
        node.write_config()
        done = self.run("kraft-format", "-c", node.config, "-t", "names", *([] if voters else ["--standalone"]))
        assert done.returncode == 0, done.stderr
        return node.start(wait=False, prefix=self.enter)

    def brokers(self, address, count=1):
        """Waits for `count` live brokers and returns their advertised hosts."""

        def live():
            out = self.run("kraft-admin", "cluster", "--bootstrap-server", address, "--output", "json").stdout
            hosts = sorted(n["host"] for n in json.loads(out)["nodes"] if not n["fenced"]) if out else []
            return len(hosts) == count and hosts

        return kraft.wait_for(f"{count} brokers at {address}", live, 60, 0.1)


@pytest.fixture
def machine(cluster, tmp_path):
    (tmp_path / "hosts").write_text(LOCALHOST)
    (tmp_path / "nsswitch.conf").write_text("hosts: files\n")
    (tmp_path / "resolv.conf").write_text("nameserver 127.0.0.53\noptions timeout:30 attempts:5\n")
    command = ["unshare", "-rnmu", "sh", "-c", SETUP, "sh", sys.executable, "-Sc", SILENT_NAME_SERVER]
    with subprocess.Popen(command, cwd=tmp_path, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        if not holder.stdout.readline():
            pytest.skip("namespaces cannot be created here")
        yield Machine(cluster, tmp_path, holder.pid)


def wait_warning(node, name):
    def warned():
        return any("WARN" in line and "resolve" in line and name in line for line in node.log_tail(500).splitlines())

    kraft.wait_for(f"warning about {name}", warned, 60, 0.05)


@pytest.mark.parametrize("host", ["localhost", "0.0.0.0", "", "[::]"])
def test_a_listener_serves_both_address_families(machine, host):
    if not pathlib.Path("/proc/net/if_inet6").exists():
        pytest.skip("this kernel has no IPv6")
    node = machine.start(f"PLAINTEXT://{host}:9092,CONTROLLER://localhost:9093", advertised="PLAINTEXT://localhost:9092")
    assert machine.brokers("127.0.0.1:9092") == machine.brokers("[::1]:9092") == ["localhost"]
    node.stop()


@pytest.mark.parametrize(("line", "name"), [("127.0.1.1 node1.example.test node1", "node1.example.test"), ("127.0.0.1 localhost node1", "node1")])
def test_a_listener_without_a_host_advertises_the_full_name(machine, line, name):
    machine.hosts(line)
    machine.start("PLAINTEXT://:9092,CONTROLLER://:9093")
    assert machine.brokers("localhost:9092") == [name]


@pytest.mark.parametrize("controller", ["", ",CONTROLLER://nowhere.test:9093"])
def test_static_voters_are_reached_at_their_listed_address(machine, controller):
    machine.start("PLAINTEXT://:9092,CONTROLLER://:9093", "1@localhost:9093", "PLAINTEXT://localhost:9092" + controller)
    machine.start("PLAINTEXT://localhost:9094", "1@localhost:9093", node_id=2)
    assert machine.brokers("localhost:9094", 2) == ["localhost"] * 2


def test_a_node_serves_once_its_own_name_resolves(machine):
    wait_warning(machine.start("PLAINTEXT://:9092,CONTROLLER://:9093"), "node1")
    machine.hosts("127.0.1.1 node1")
    assert machine.brokers("localhost:9092") == ["node1"]


@pytest.mark.slow
def test_pods_form_a_cluster_as_their_names_appear(machine):
    names = [f"pod-{i}.kraft.test" for i in range(3)]
    voters = ",".join(f"{i}@{name}:9093" for i, name in enumerate(names))
    pods = [machine.start(f"PLAINTEXT://{name}:9092,CONTROLLER://{name}:9093", voters, node_id=i) for i, name in enumerate(names)]
    for i, name in enumerate(names):
        wait_warning(pods[0], name)
        machine.hosts(f"127.0.2.{i + 1} {name}")
    assert machine.brokers(f"{names[0]}:9092", 3) == names
    assert "INFO" in next(line for line in pods[0].log_tail(5000).splitlines() if "net: cannot resolve" in line)  # peers may start a little later


def test_a_node_that_waits_for_its_listener_name_can_be_stopped(machine):
    node = machine.start("PLAINTEXT://never.test:9092", "2@localhost:9093")
    wait_warning(node, "never.test")
    node.stop()


def test_shutdown_does_not_wait_for_a_silent_name_server(machine):
    (machine.etc / "nsswitch.conf").write_text("hosts: files dns\n")  # a lookup now takes 150 s
    node = machine.start("PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093", "1@localhost:9093,2@silent.test:9093")
    wait_warning(node, "silent.test")
    node.stop()
