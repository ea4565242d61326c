# SPDX-License-Identifier: Apache-2.0
"""Every command line in a message of the programs or the console names a real command and real options."""

import functools
import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

import kraft

TOP = Path(kraft.TOP)
PROGRAMS = "kraft-admin|kraft-format|kraft-server|kraft-dump"
UNLISTED = ("losses", "losses confirm", "restores", "restores confirm", "log-dirs remove", "replay")  # they run, but --help leaves them out
LITERAL = r'"(?:[^"\\\n]|\\.)*"'
# Adjacent literals are one text. Comments and characters are matched only to be passed over.
C_TOKEN = re.compile(rf"//[^\n]*|'(?:[^'\\\n]|\\.)+'|((?:{LITERAL}[\s\\]*)+)")
# In these sentences the program is the subject or the object, and no command follows its name.
PROSE = re.compile(r"(?:takes|prints|does|will|has|is|and|for|or|to)\b")


def texts() -> Iterator[tuple[Path, str]]:
    for folder in "core", "net", "raft", "storage", "tools":
        for path in sorted((TOP / folder).rglob("*.[ch]")):
            source = path.read_text()
            for run in C_TOKEN.findall(source) if "kraft-" in source else []:
                yield path, "".join(part[1:-1] for part in re.findall(LITERAL, run)).replace("\\n", "\n")
    for path in [*(TOP / "core").rglob("*.table"), TOP / "deploy/monitoring/alerts.yml"]:
        yield path, re.sub(r"\n +", " ", path.read_text())
    for path in (TOP / "core/console/page").glob("*.js"):
        source = re.sub(r"\$\{[^{}]*\}", "X", path.read_text())
        yield path, source
        for line in re.findall(r"command: \(.*", source):  # the tables' footers leave out the program
            for command in re.findall(r"(?:=>|\?|:) ['`]([a-z][^'`]*)['`]", line.split(", partial:")[0]):
                yield path, f"kraft-admin {command}"


@functools.cache
def help_of(program: str, *words: str) -> str:
    done = subprocess.run([kraft.tool(program), *words, "--help"], capture_output=True, text=True, check=False)
    return done.stdout if done.returncode == 0 else ""


@functools.cache
def commands_of(program: str) -> set[str]:
    unlisted = {name for name in UNLISTED if help_of(program, *name.split()).startswith(f"{program} {name}: ")}
    return unlisted | set(re.findall(r"^  ([a-z][a-z-]*(?: [a-z][a-z-]*)?)  ", help_of(program), re.MULTILINE))


def command_lines(text: str) -> Iterator[tuple[str, list[str]]]:
    for found in re.finditer(rf"(?<![\w/-])({PROGRAMS}) (?=([a-z-].*))", text):
        line = re.split(rf"""['"`|;()\\]|[.,:](?: |$)|{PROGRAMS}""", found[2])[0]
        if not PROSE.match(line):
            yield found[1], line.split()


def fault_of(program: str, words: list[str]) -> str | None:
    words = words[2:] if words[0] == "-P" else words
    known = commands_of(program)
    command = next((words[:n] for n in (2, 1) if " ".join(words[:n]) in known), [])
    if not command and program != "kraft-server" and not words[0].startswith("-"):
        return "no such command"
    usage = help_of(program, *command)
    rest = words[len(command) :]
    if rest and rest[0].isalpha() and rest[0].islower() and any(c.startswith(f"{' '.join(command)} ") for c in known):
        return None if rest[0] in ("lists", "shows") else "no such command"
    options = [word.split("=")[0] for word in rest if re.match(r"--?[a-zA-Z]", word)]
    unknown = [option for option in options if not re.search(rf"(?<![\w-]){option}(?![\w-])", usage)]
    return f"no option {unknown[0]}" if unknown else None


def test_every_suggested_command_and_option_exists() -> None:
    lines = [(path, *line) for path, text in texts() for line in command_lines(text)]
    assert len(lines) > 300
    faults = [f"{path.name}: {program} {' '.join(words)}: {fault}" for path, program, words in lines if (fault := fault_of(program, words))]
    assert not faults, "\n".join(faults)


@pytest.mark.parametrize(
    ("message", "fault"),
    [
        ("run 'kraft-admin brokers drain --broker %d --wait' now", None),
        ("see kraft-admin brokers evacuate", "no such command"),
        ("see kraft-admin quotas", "no such command"),
        ("run 'kraft-admin autopilot start'", "no such command"),
        ("To fill it: kraft-admin rebalance --run --wait", "no option --run"),
    ],
)
def test_a_wrong_suggestion_is_noticed(message: str, fault: str | None) -> None:
    assert [fault_of(*line) for line in command_lines(message)] == [fault]
