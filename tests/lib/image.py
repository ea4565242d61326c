# SPDX-License-Identifier: Apache-2.0
"""The image's start script and its stand-ins for Kafka's scripts, run without Docker; and its build, for tests with Docker."""
import contextlib
import os
import pathlib
import shutil
import subprocess

import kraft
import prerequisites

IMAGE = os.path.join(kraft.TOP, 'deploy', 'image')


def need_docker():
    if not shutil.which('docker') or subprocess.run(['docker', 'info'], capture_output=True).returncode != 0:
        prerequisites.missing('a running Docker engine')


def build_with_docker():
    """Makes the image `kraft`."""
    need_docker()
    if not os.environ.get('KRAFT_REUSE_IMAGE'):
        subprocess.run(['docker', 'build', '-q', '-t', 'kraft', '-f', os.path.join(kraft.TOP, 'deploy', 'Dockerfile'), kraft.TOP], check=True)


def busybox_applets():
    """A directory with the commands that the image takes from BusyBox; empty without it."""
    directory = pathlib.Path(kraft.BUILD, 'busybox')
    directory.mkdir(exist_ok=True)
    for name in 'awk basename cat cut dd dirname env grep head hostname id realpath sed sleep sort stat tail timeout touch tr'.split():
        with contextlib.suppress(FileExistsError):
            if shutil.which('busybox'):
                (directory / name).symlink_to(shutil.which('busybox'))
    return directory


PATH = f'{kraft.BUILD}/tools:{busybox_applets()}:/usr/bin:/bin'


def health(*args, **env):
    return subprocess.run([kraft.tool('kraft-server'), '--health', *args], env=env, capture_output=True, text=True, timeout=30)


def launch(node, *args, prefix=(), program=f'{IMAGE}/run.sh', **env):
    """Returns the container's environment."""
    env = {'PATH': PATH, 'KRAFT_HEALTH_PROPERTIES': node.config, 'BITNAMI_CONFIG': node.root, **env}
    with open(node.log_path, 'ab') as log:
        node.process = subprocess.Popen([*prefix, program, *args], env=env, stdout=log, stderr=log)
    return env


def wait_healthy(node, env):
    def healthy():
        assert node.running(), node.log_tail()
        return health(**env).returncode == 0
    kraft.wait_for('health', healthy, 60, 0.1)


def start_like_a_container(node, *args, **env):
    wait_healthy(node, launch(node, *args, **env))


def refusal(node, *args, **env):
    """What the start script says when it gives up."""
    launch(node, *args, **env)
    assert node.process.wait(60) == 1, node.log_tail()
    return node.log_tail(1)


def variables(node, prefix):
    return {prefix + name: value for name, value in {
        'NODE_ID': str(node.id), 'PROCESS_ROLES': 'controller,broker', 'LOG_DIRS': node.data,
        'LISTENERS': f'PLAINTEXT://{node.address},CONTROLLER://{node.host}:{node.controller_port}',
        'CONTROLLER_QUORUM_BOOTSTRAP_SERVERS': node.bootstrap}.items()}


def script_path(directory, name):
    path = pathlib.Path(directory, name)
    if not path.is_symlink():
        path.symlink_to(os.path.join(IMAGE, 'kafka-tool.sh'))
    return path


def script(directory, name, *args, status=0, env=None, **options):
    """Runs one of Kafka's scripts. Returns its output, or its messages if it is meant to fail."""
    done = subprocess.run([script_path(directory, name), *args], env={'PATH': PATH, **(env or {})}, capture_output=True, text=True, timeout=100,
                          **{'input': '', **options})
    assert done.returncode == status, done.stdout + done.stderr
    return done.stderr if status else done.stdout
