# SPDX-License-Identifier: Apache-2.0
"""A PostgreSQL server for one test."""
import contextlib
import glob
import os
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

import psycopg

import kraft


@contextlib.contextmanager
def server(**settings):
    """Yields a superuser's connection to a new server, through a socket in its own directory.

    It listens for TCP only if the settings have `listen_addresses`, and asks for a password there."""
    initdb = shutil.which('initdb') or max(glob.glob('/usr/lib/postgresql/*/bin/initdb'))
    with tempfile.TemporaryDirectory() as home:
        account = {'cwd': home, 'user': 'nobody' if os.getuid() == 0 else None}
        if account['user']:
            shutil.chown(home, account['user'])
        subprocess.run([initdb, '-D', home, '-U', 'test', '-E', 'UTF8', '--auth-local=trust', '--auth-host=scram-sha-256', '--no-sync', '--no-locale'],
                       check=True, **account)
        settings = {'listen_addresses': '', 'port': kraft.free_ports(1)[0], **settings}
        words = [Path(initdb).with_name('postgres'), '-D', home, '-k', home, '-F', *(f'--{key}={value}' for key, value in settings.items())]

        def connect():
            with contextlib.suppress(psycopg.OperationalError):
                return psycopg.connect(host=home, port=settings['port'], user='test', dbname='postgres', autocommit=True)
            return None

        with subprocess.Popen(words, **account) as process:
            try:
                with kraft.wait_for('PostgreSQL', connect, 60) as connection:
                    yield connection
            finally:
                process.send_signal(signal.SIGQUIT)
