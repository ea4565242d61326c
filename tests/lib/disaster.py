# SPDX-License-Identifier: Apache-2.0
"""Destroying controllers, and the commands that bring a quorum back."""
import json
import shlex
import shutil
import subprocess
from pathlib import Path

import kraft
import quorum
import replicated

METADATA_LOG = '__cluster_metadata-0'


def start(cluster, controllers=3, brokers=3, extra=None, **shape):
    """Like replicated.start, for any shape of quorum."""
    voters, nodes = quorum.build(cluster, controllers, brokers, extra={**replicated.SETTINGS, **(extra or {})}, **shape)
    for node in cluster.nodes:
        node.start(wait=False)
    return wait_brokers(replicated.Brokers(nodes, voters))


def wait_brokers(brokers):
    for node in brokers.nodes:
        node.wait_answer()
    kraft.wait_for('complete list of brokers', lambda: all(len(kraft.live_brokers(n.port)) == len(brokers.nodes) for n in brokers.nodes))
    return brokers


def destroy(*nodes):
    for node in nodes:
        node.kill()
    for node in nodes:
        shutil.rmtree(node.data)


def lose_metadata(*nodes):
    for node in nodes:
        shutil.rmtree(Path(node.data, METADATA_LOG))


def run(command, node, *args):
    """kraft-format for a node; `text` has both of its outputs."""
    done = subprocess.run([kraft.tool('kraft-format'), command, '--config', node.config, *map(str, args)],
                          capture_output=True, text=True, timeout=60, check=False)
    done.text = done.stdout + done.stderr
    return done


def succeed(command, node, *args):
    done = run(command, node, *args)
    assert done.returncode == 0, done.text
    return done.stdout


def restore_single(node, backup):
    """Stops a cluster's only node, and starts it on a backup of its metadata. Returns the plan."""
    node.stop()
    lose_metadata(node)
    plan = succeed('restore', node, '--backup', backup)
    node.start()
    return plan


def refusal(command, node, *args):
    done = run(command, node, *args)
    assert done.returncode == 1, done.text
    return done.text


def wait_ready(command, node, *args):
    """Until a dry run passes: nodes need a moment to notice that the quorum is gone."""
    last = []

    def passes():
        last[:] = [run(command, node, '--dry-run', *args)]
        return last[0].returncode == 0
    try:
        kraft.wait_for(f'successful dry run of {command}', passes, step=0.1)
    except AssertionError as error:
        raise AssertionError(last[0].text) from error
    return last[0].stdout


def rejoin(node, broker):
    """Prepares and starts a controller, and runs the command that `rejoin` prints for a dynamic quorum."""
    kraft.wait_for('recovered quorum', lambda: run('rejoin', node, '--dry-run').returncode == 0, step=0.1)
    steps = succeed('rejoin', node)
    node.start(wait=False)
    for line in steps.splitlines():
        if 'kraft-admin ' in line:
            kraft.admin(broker.address, *shlex.split(line.split('kraft-admin ')[1]), timeout=60)


def files_of(node):
    return {path: path.read_bytes() for path in Path(node.data).rglob('*') if path.is_file()}


def ask(node, *args):
    return json.loads(kraft.admin(node.address, *args, '--output', 'json').stdout)


def topic_names(node):
    return {topic['topic'] for topic in ask(node, 'topics', 'list')}


def log_of(node):
    return Path(node.log_path).read_text(errors='replace')


def wait_logged(node, text, count=1):
    kraft.wait_for(f'"{text}" in the log of node {node.id}', lambda: log_of(node).count(text) >= count, step=0.05)


def wait_exit(node):
    """The log of a node that stops itself."""
    assert node.process.wait(30) == 1, node.log_tail()
    return node.log_tail(5)


def strays(node):
    return sorted(path.name.split('.')[0] for path in Path(node.data).glob('*-stray'))
