# SPDX-License-Identifier: Apache-2.0
"""Builds the adapter, and runs batches of Kafka's tests in JVMs that have it. adapter/Runner.java describes the other side."""
import contextlib
import fcntl
import hashlib
import json
import os
import shlex
import shutil
import signal
import subprocess
import tempfile
import threading
from collections.abc import Iterator
from pathlib import Path

import kafka
import kraft
from verdicts import Result

HERE = Path(__file__).resolve().parent
HOME = Path(kraft.BUILD, 'kafka-tests').resolve()
TEST_SECONDS = 900  # JUnit interrupts a test long before; this ends one that ignores it


def fingerprint(files: list[Path]) -> str:
    return hashlib.sha256(b''.join(file.read_bytes() for file in files)).hexdigest()[:12]


def jars() -> list[str]:
    """A changed pom.xml gets a folder of its own, so that two releases of Kafka never mix. Sorted, the class path is the same everywhere."""
    folder = HOME / f'jars-{fingerprint([HERE / "pom.xml"])}'
    kafka.fetch(HERE, folder)
    return sorted(map(str, folder.glob('*.jar')))


def build() -> str:
    """Fetches and compiles what is missing, and returns the class path."""
    libraries = ':'.join(jars())
    sources = sorted(HERE.glob('adapter/*.java'))
    classes = HOME / f'adapter-{fingerprint([HERE / "pom.xml", *sources])}'
    with open(HOME / 'lock', 'w') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not classes.exists():
            unfinished = classes.with_suffix('.tmp')
            subprocess.run(['javac', *(f'-J{option}' for option in kafka.JVM), '-nowarn', '-proc:none', '-d', unfinished, '-cp', libraries, *sources],
                           check=True)
            unfinished.rename(classes)
    return f'{classes}:{libraries}'


def java(classpath: str, *args: str) -> list[str]:
    return ['java', '-Xmx512m', *kafka.JVM, f'-Dlog4j2.configurationFile={HERE}/log4j2.xml', '-cp', classpath, *args]


def list_tests(classpath: str, classes: list[str]) -> list[str]:
    listed = subprocess.check_output(java(classpath, 'kraft.suite.Runner', 'list', *classes), text=True)
    return list(dict.fromkeys(listed.split()))


def reference_programs() -> Path:
    """A folder in which Kraft's programs' names start Apache Kafka."""
    folder = HOME / 'reference'
    folder.mkdir(exist_ok=True)
    for name, main, options in (('kraft-server', 'kafka.Kafka', '--override log.cleaner.dedupe.buffer.size=2097152'),
                                ('kraft-format', 'kafka.tools.StorageTool', '')):
        (folder / name).write_text(f'#!/bin/sh\nexec {shlex.join(java(":".join(jars())))} $KAFKA_OPTS {main} "$@" {options}\n')
        (folder / name).chmod(0o755)
    return folder


class Jvm:
    """Starting one costs more than most tests do, so it runs batch after batch until a test leaves threads in it."""

    def __init__(self, classpath: str, programs: Path):
        self.directory = tempfile.mkdtemp(prefix='kafka-tests-')
        command = java(classpath, f'-Dkraft.programs={programs}', f'-Djava.io.tmpdir={self.directory}', '-XX:+EnableDynamicAgentLoading',
                       '--add-opens=java.security.jgss/sun.security.krb5=ALL-UNNAMED', 'kraft.suite.Runner', 'run')
        self.process = subprocess.Popen(command, cwd=self.directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                        text=True, errors='replace', process_group=0)
        self.reusable = True

    def run(self, batch: dict[str, bool]) -> Iterator[tuple[str, Result | None, str]]:
        """Yields the results as they come, each with what was printed since the one before. A test that never ends has None."""
        self.reusable = False
        watchdog = self.start_watchdog()
        with contextlib.suppress(BrokenPipeError):  # the JVM's last words are still to be read
            os.write(self.process.stdin.fileno(), json.dumps(batch).encode() + b'\n')
        waiting, output = set(batch), []
        for line in self.process.stdout:
            mark, _, rest = line.partition(' ')
            if mark == '@@DONE':
                self.reusable = json.loads(rest)['reusable']
                break
            if mark == '@@RESULT':
                watchdog.cancel()
                watchdog = self.start_watchdog()
                said = json.loads(rest)
                waiting.discard(said['test'])
                yield said['test'], Result(said['outcome'], tuple(said['messages']), said['seconds']), ''.join(output)
                output.clear()
            else:
                output.append(line)
        watchdog.cancel()
        for name in sorted(waiting):
            yield name, None, ''.join(output)

    def start_watchdog(self) -> threading.Timer:
        watchdog = threading.Timer(TEST_SECONDS, self.kill)
        watchdog.daemon = True
        watchdog.start()
        return watchdog

    def kill(self) -> None:
        """The nodes are in the JVM's process group."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)

    def close(self) -> None:
        self.kill()
        self.process.communicate()
        shutil.rmtree(self.directory, ignore_errors=True)
