# SPDX-License-Identifier: Apache-2.0
"""The tarball of deploy/tarball.sh: what it holds, and a cluster in a root file system that has only BusyBox."""
import os
import pathlib
import re
import shutil
import ssl
import subprocess
import urllib.request

import pytest

import certificates
import kraft
import quorum

pytestmark = [pytest.mark.slow, pytest.mark.skipif(kraft.SANITIZED or not shutil.which('dpkg'), reason='needs a plain build on Debian')]


@pytest.fixture(scope='module')
def root(tmp_path_factory):
    """A directory with the tarball unpacked under a name that has a space."""
    out, root = tmp_path_factory.mktemp('tarball'), tmp_path_factory.mktemp('root')
    tarball = os.environ.get('KRAFT_TARBALL') or subprocess.check_output(
        [f'{kraft.TOP}/deploy/tarball.sh', '--from', kraft.BUILD], env=os.environ | {'KRAFT_TARBALL_DIR': out}, text=True).strip()
    (root / 'any where').mkdir()
    subprocess.run(['tar', '-xzf', tarball, '--strip-components=1', '-C', root / 'any where'], check=True)
    return root


def test_every_library_has_its_licence(root):
    top = root / 'any where'
    packages = re.findall(r'^(\S+)\t\d', (top / 'share/licenses/README').read_text(), re.M)
    assert {'libc6', 'libraft0', 'libsnappy-dev', 'libcjose0', 'libexpat1', 'libgssapi-krb5-2', 'libyaml-0-2'} <= set(packages)
    assert all((top / 'share/licenses' / package).stat().st_size > 100 for package in packages)
    assert (top / 'share/licenses/common/LGPL-2.1').exists() and (top / 'LICENSE').exists() and (top / 'SECURITY.md').exists()
    linked = set(re.search('linked into the programs.*: (.*)', (top / 'share/licenses/README').read_text())[1].split())
    assert linked == {name for name in ('libraft', 'libsnappy', 'libstdc++') if not any(top.glob(f'lib/{name}.so*'))}
    if 'KRAFT_TARBALL' not in os.environ:
        owned = {os.path.basename(path) for path in subprocess.check_output(['dpkg', '-L', *packages], text=True).split()}
        assert {library.name for library in top.glob('lib/**/*.so*')} <= owned


@pytest.mark.skipif(os.geteuid() != 0 or not shutil.which('busybox'), reason='needs root and BusyBox')
def test_it_serves_a_cluster_with_tls_and_the_console_beside_busybox_alone(root, cluster):
    busybox = shutil.which('busybox')
    for directory in 'bin', 'dev', 'etc', 'proc':
        (root / directory).mkdir()
    # A BusyBox that is linked dynamically needs its C library. The last assertion shows that Kraft does not use that one.
    libraries = re.findall(r'/\S+', subprocess.run(['ldd', busybox], capture_output=True, text=True).stdout)
    for file in libraries:
        pathlib.Path(f'{root}{file}').parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(file, f'{root}{file}')
    shutil.copy(busybox, root / 'bin')
    for applet in 'sh', 'readlink':
        (root / 'bin' / applet).symlink_to('busybox')
    (root / 'bin/kraft-admin').symlink_to('/any where/bin/kraft-admin')
    (root / 'etc/hosts').write_text('127.0.0.1 localhost\n')

    authority = certificates.Authority(cluster.root)
    identity = authority.issue('node')
    tls = {'ssl.keystore.location': identity.pkcs12('secret', '-legacy'), 'ssl.keystore.password': 'secret', **authority.properties()}
    nodes, _ = quorum.build(cluster, combined=True, static=True, extra={**tls, 'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:SSL'})
    pathlib.Path(cluster.root, 'client').write_text(''.join(f'{k}={v}\n' for k, v in {'security.protocol': 'SSL', **authority.properties()}.items()))
    pathlib.Path(f'{root}{cluster.root}').mkdir(parents=True)
    inside = ['unshare', '--mount', 'sh', '-ec', f'mount --bind {cluster.root} {root}{cluster.root}; mount -t proc proc {root}/proc; '
              f'mount --rbind /dev {root}/dev; exec chroot {root} "$@"', 'sh']
    if subprocess.run([*inside, '/bin/sh', '-c', ':'], capture_output=True).returncode != 0:
        pytest.skip('needs a mount namespace')

    def admin(*args, **options):
        return subprocess.run([*inside, '/bin/kraft-admin', *args, '--bootstrap-server', f'localhost:{nodes[0].port}', '--retry-connect', '60',
                               '--command-config', f'{cluster.root}/client'], stdout=subprocess.PIPE, text=True, check=True, **options).stdout

    for node in nodes:
        node.http_port, = kraft.free_ports(1)
        node.env = {'KAFKA_HTTP_LISTENER': f'{kraft.HOST}:{node.http_port}', 'KRAFT_HTTP_TLS': 'true'}
        node.program = '/any where/bin/kraft-server'
        node.start(wait=False, prefix=inside)
    kraft.wait_for('three brokers', lambda: admin('cluster', '--output', 'json').count('"fenced": false') == 3, 60, 0.2)
    admin('topics', 'create', '--topic', 'orders', '--replication-factor', '3')
    for codec in 'gzip', 'snappy', 'lz4', 'zstd':
        admin('produce', '--topic', 'orders', '--compression', codec, input=codec * 100)
    assert admin('consume', '--topic', 'orders', '--from-beginning', '--exit-eof').split() == [c * 100 for c in ('gzip', 'snappy', 'lz4', 'zstd')]

    def console(path):
        return urllib.request.urlopen(f'https://localhost:{nodes[1].http_port}{path}', context=ssl.create_default_context(cafile=authority.cert)).read()

    assert b'<title>' in console('/')
    kraft.wait_for('the topic in the console', lambda: b'orders' in console('/api/v1/topics'), step=0.2)
    process = pathlib.Path(f'/proc/{nodes[1].process.pid}')
    assert (process / 'comm').read_text() == 'kraft-server\n'
    assert all('/any where/' in line for line in (process / 'maps').read_text().splitlines() if '.so' in line)
    for node in nodes:
        node.stop()
