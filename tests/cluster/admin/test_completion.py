# SPDX-License-Identifier: Apache-2.0
"""Completion of commands, options and names, through each shell's own script."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

import kraft
import monitoring
from terminal import Terminal


@pytest.fixture(scope="module")
def shell_options(shared_node, tmp_path_factory):
    home = tmp_path_factory.mktemp("home")
    (home / "notes.txt").touch()
    env = {"PATH": f"{Path(kraft.tool('kraft-admin')).parent}:{os.environ['PATH']}", "HOME": str(home), "TERM": "dumb"}
    for name in "default", "production":
        subprocess.run(["kraft-admin", "profile", "create", name, "-b", shared_node.address], env=env, check=True)
    kraft.admin(shared_node.address, "topics", "create", "orders", "origins", "clicks")
    for group in "billing", "odd $(touch run)", "odd\x1b[1m":
        monitoring.commit([shared_node], group, "orders", 0)
    return {"env": env, "cwd": home}


def in_bash(line, **options):
    words = re.findall(r"[=:]|[^ =:]+", line) + [""] * line.endswith(" ")
    script = 'source <("$0" --help=bash); COMP_WORDS=("$0" "$@") COMP_CWORD=$#; "_${0/-/_}"; echo "${COMPREPLY[@]}"'
    done = subprocess.run(["bash", "-c", script, *words], capture_output=True, text=True, check=True, **options)
    assert not done.stderr
    return " ".join(sorted(done.stdout.split()))


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("kraft-admin quo", "quorum quotas"),
        ("kraft-admin --timeout 5 quotas ", "list remove set"),
        ("kraft-admin topics create --topic list --part", "--partitions"),
        ("kraft-admin topics list --boot", "--bootstrap-server"),
        ("kraft-admin topics list --output ", "json table"),
        ("kraft-admin --output=j", "json"),
        ("kraft-admin topics list -o ", "json table"),
        ("kraft-admin quota ", "list remove set"),
        ("kraft-admin topic create orders --part", "--partitions"),
        ("kraft-admin $(exit]) ] * quotas l", ""),
        ("kraft-admin log-dirs d", "drain"),
        ("kraft-admin topics describe or", "orders origins"),
        ("kraft-admin topic consume orders c", "clicks"),
        ("kraft-admin consume orders --group=b", "billing"),
        ("kraft-admin groups describe bi", "billing"),
        ("kraft-admin brokers describe ", "1"),
        ("kraft-admin -P missing topics describe or", ""),
        ("kraft-admin -P p", "production"),
        ("kraft-admin produce orders -z ", "gzip lz4 none snappy zstd"),
        ("kraft-admin topics alter orders -c reten", "retention.bytes= retention.ms="),
        ("kraft-admin configs alter --broker 1 --delete log.retention.h", "log.retention.hours"),
        ("kraft-format --stand", "--standalone"),
        ("kraft-format --config ", ""),
        ("kraft-server --check", "--check-config"),
        ("kraft-server ", ""),
    ],
)
def test_candidates(shell_options, line, expected):
    assert in_bash(line, **shell_options) == expected


SHELLS = {
    "bash": (["--norc", "-i"], "source <(kraft-admin --help=bash)"),
    "zsh": (["-f", "-i"], "autoload compinit; compinit -u -D; source <(kraft-admin --help=zsh)"),
    "fish": (["--no-config", "-i"], "kraft-admin --help=fish | source"),
}


@pytest.mark.parametrize("shell", SHELLS)
def test_the_tab_key(shared_node, shell_options, shell):
    if not shutil.which(shell) or not shutil.which("setsid"):
        pytest.skip(f"needs {shell} and setsid")
    flags, setup = SHELLS[shell]
    with Terminal("setsid", "-c", shell, *flags, **shell_options) as terminal:
        terminal.type(f"{setup}; printf '%s-%s\\n' set up\n")
        terminal.expect("set-up")
        for typed, result in [
            (f"kraft-admin -b {shared_node.address} topi\tdesc\tcl\t", "topic clicks  id"),
            ("kraft-admin groups describe --group=odd\t", "group odd $(touch run): Empty"),
            ("kraft-admin topics alter orders --dry-run -c retention.m\t1h", "would change orders"),
            ("kraft-admin produce orders -o json --file not\t", '"records": 0'),
        ]:
            terminal.type(typed + "\n")
            terminal.expect(result)
    assert not (shell_options["cwd"] / "run").exists()
