# SPDX-License-Identifier: Apache-2.0
"""What deploy/release.sh refuses, and the files that it makes. KRAFT_RELEASE names a release to test instead of making one."""
import hashlib
import io
import json
import os
import re
import shlex
import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest

import chart
import image
import kraft
import prerequisites
import quorum

VERSION = re.search(r"version: '(.*)'", Path(kraft.TOP, 'meson.build').read_text())[1]
MACHINES = {'amd64': 'x86_64', 'arm64': 'aarch64'}
ELF_MACHINES = {'amd64': 62, 'arm64': 183}
QEMU = 'qemu-aarch64-static'
pytestmark = pytest.mark.timeout(3600)


def output(*command, **options):
    return subprocess.check_output(command, text=True, **options)


def machines_of(folder):
    """Of all programs and libraries below it."""
    headers = [path.read_bytes()[:20] for path in folder.rglob('*') if not path.is_symlink() and path.is_file()]
    return {header[18] for header in headers if header.startswith(b'\x7fELF')}


def build_id(program):
    return re.search(r'Build ID: (\w+)', output('readelf', '--notes', program))[1]


@pytest.mark.parametrize(('mistake', 'message'), [
    ('touch notes', 'notes'), ('rm -rf .git', 'no git clone'), ('mkdir ../out && touch ../out/kept', 'is not empty'),
    ('sed -i s/^appVersion.*/appVersion:\\ 0/ deploy/helm/kraft/Chart.yaml && git commit -qam old', 'Chart.yaml'),
    ('sed -i s/newTag:./newTag:\\ 9/ deploy/kubernetes/kustomization.yaml && git commit -qam old', 'kustomization.yaml'),
    ('sed -i s/image.version=./\\&9/ deploy/Dockerfile && git commit -qam old', 'Dockerfile')])
def test_a_mistake_is_refused_before_anything_is_built(tmp_path, mistake, message):
    tree = tmp_path / 'tree'
    tree.mkdir()
    files = 'meson.build', 'deploy/release.sh', 'deploy/Dockerfile', 'deploy/helm/kraft/Chart.yaml', 'deploy/kubernetes/kustomization.yaml'
    subprocess.run(['cp', '--parents', *files, tree], cwd=kraft.TOP, check=True)
    commit = 'git init -q && git config user.name test && git config user.email test@example.com && git add . && git commit -qm all'
    subprocess.run(f'{commit} && {mistake}', shell=True, cwd=tree, env={'PATH': os.environ['PATH']}, check=True)
    before = set(tmp_path.rglob('out*'))
    done = subprocess.run([tree / 'deploy/release.sh', tmp_path / 'out'], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and message in done.stderr
    assert set(tmp_path.rglob('out*')) == before


@pytest.mark.skipif(not shutil.which('apt-get'), reason='needs apt')
@pytest.mark.parametrize('name, entry', [('one.list', 'deb [trusted=yes] copy:{} ./'), ('one.sources', 'Types: deb\nURIs: copy:{}\nSuites: ./\nTrusted: yes')])
def test_the_sources_are_those_of_the_listed_version_or_none(tmp_path, name, entry):
    """The mirror is a folder with two versions of one package."""
    with (tmp_path / 'Sources').open('w') as index:
        for version in '1.0', '2.0':
            index.write(f'Package: shell\nBinary: shell\nVersion: {version}\nDirectory: .\nChecksums-Sha256:\n')
            for file in f'shell_{version}.dsc', f'shell_{version}.tar.gz':
                (tmp_path / file).write_text(file)
                index.write(f' {hashlib.sha256(file.encode()).hexdigest()} {len(file)} {file}\n')
            index.write('\n')
    (tmp_path / name).write_text(entry.format(tmp_path) + '\n')
    (tmp_path / 'config').write_text(f'Dir::Etc::sourcelist "/dev/null"; Dir::Etc::sourceparts "{tmp_path}"; Dir::Etc::parts "/dev/null";\n')

    def fetch(lines):
        return subprocess.run([f'{kraft.TOP}/deploy/sources.sh'], input=lines, capture_output=True, check=False,
                              env=os.environ | {'APT_CONFIG': str(tmp_path / 'config')})

    done = fetch(b'shell=1.0\nshell=1.0\n')
    assert done.returncode == 0, done.stderr
    with tarfile.open(fileobj=io.BytesIO(done.stdout)) as archive:
        assert [one.name for one in archive if one.isfile()] == ['debian-sources/shell_1.0.dsc', 'debian-sources/shell_1.0.tar.gz']
    done = fetch(b'shell=1.0\nshell=2.0\n')
    assert b'shell_1.0.dsc' in done.stdout and b'shell_2.0.dsc' in done.stdout
    done = fetch(b'shell=1.5\n')
    assert (done.returncode, done.stdout) == (1, b'') and b'a source is missing' in done.stderr


@pytest.fixture(scope='module')
def release(tmp_path_factory):
    if 'KRAFT_RELEASE' in os.environ:
        return Path(os.environ['KRAFT_RELEASE']).resolve()
    image.need_docker()
    folder = tmp_path_factory.mktemp('release')
    subprocess.run(['git', 'clone', '-q', f'file://{kraft.TOP}', folder / 'kraft'], check=True)
    subprocess.run([folder / 'kraft/deploy/release.sh', folder / 'files'], check=True)
    return folder / 'files'


def unpack_tarball(release, arch, folder):
    subprocess.run(['tar', '-xzf', release / f'kraft-{VERSION}-linux-{MACHINES[arch]}.tar.gz', '--strip-components=1', '-C', folder], check=True)


@pytest.mark.extended
def test_every_file_has_its_checksum(release):
    checked = re.findall(r'(.*): OK', output('sha256sum', '--check', 'SHA256SUMS', cwd=release))
    assert len(checked) == 11 and {*checked, 'SHA256SUMS'} == set(os.listdir(release))


@pytest.mark.extended
def test_the_manual_comes_with_its_search(release):
    files = output('tar', '-tzf', release / f'kraft-{VERSION}-manual.tar.gz').split()
    assert {f'kraft-{VERSION}-manual/{name}' for name in ('index.html', 'searchindex.js', 'docs/start/install.html')} <= set(files)


@pytest.mark.extended
@pytest.mark.parametrize('arch', MACHINES)
def test_the_libraries_are_listed(release, arch):
    rows = [line.split('\t') for line in (release / 'libraries.tsv').read_text().splitlines()]
    assert all(len(row) == 5 and all(row) for row in rows)
    listed = {kind: {row[2] for row in rows if row[:2] == [kind, arch]} for kind in ('tarball', 'image', 'package')}
    assert {'libc6', 'libraft-dev', 'libsnappy-dev', 'libcjose0'} <= listed['tarball'] & listed['image']
    assert {'bash', 'busybox', 'ca-certificates', 'jq', 'libjq1'} <= listed['image']
    assert listed['package'] == {'raft', 'snappy'}
    files = output('tar', '-tf', release / f'kraft-{VERSION}-debian-sources.tar').split()
    assert {f'debian-sources/{re.sub(r"=([0-9]+:)?", "_", row[4])}.dsc' for row in rows[1:]} <= set(files)


@pytest.mark.extended
@pytest.mark.parametrize('arch', MACHINES)
def test_the_tarball_and_the_package_have_the_files_that_the_manual_names(release, tmp_path, arch):
    tarball, package = tmp_path / 'tarball', tmp_path / 'package'
    tarball.mkdir()
    unpack_tarball(release, arch, tarball)
    deb, = release.glob(f'kraft-server_{VERSION}+*_{arch}.deb')
    subprocess.run(['dpkg-deb', '-x', deb, package], check=True)
    assert machines_of(tarball) == machines_of(package) == {ELF_MACHINES[arch]}
    assert build_id(tarball / 'libexec/kraft-server') == build_id(package / 'usr/bin/kraft-server'), 'the server was linked twice'
    assert 'libraft' not in output('dpkg-deb', '-f', deb, 'Depends')
    manual = package / 'usr/share/doc/kraft-server'
    for top, examples in (tarball, tarball / 'share/examples'), (manual, manual / 'examples'):
        assert (top / 'SECURITY.md').stat().st_size and (top / 'docs/start/install.md').stat().st_size
        assert '(start/install.md)' in (top / 'docs/install.md').read_text()
        assert all((examples / name).stat().st_size for name in ('monitoring/alerts.yml', 'monitoring/dashboard.json', 'combined.properties'))
        assert os.access(examples / 'make-secrets.sh', os.X_OK)


@pytest.mark.extended
@pytest.mark.parametrize('arch', MACHINES)
def test_the_image_is_for_its_architecture(release, tmp_path, arch):
    with tarfile.open(release / f'kraft-{VERSION}-image-{arch}.tar.gz') as archive:
        manifest, = json.load(archive.extractfile('manifest.json'))
        assert manifest['RepoTags'] == [f'kraft:{VERSION}-{arch}']
        config = json.load(archive.extractfile(manifest['Config']))
        labels = {key.removeprefix('org.opencontainers.image.'): value for key, value in config['config']['Labels'].items()}
        assert config['architecture'] == arch and labels['version'] == VERSION and re.fullmatch('[0-9a-f]{40}', labels['revision'])
        assert all(labels[key] for key in ('title', 'description', 'licenses', 'created'))
        layer, = manifest['Layers']
        (tmp_path / 'layer').write_bytes(archive.extractfile(layer).read())
    subprocess.run(['tar', '-xf', 'layer'], cwd=tmp_path, check=True)
    assert machines_of(tmp_path) == {ELF_MACHINES[arch]}


@pytest.mark.extended
def test_helm_renders_the_chart_as_it_does_the_folder(release):
    assert chart.run('helm', 'template', 'kraft', release / f'kraft-{VERSION}.tgz') == chart.run('helm', 'template', 'kraft', chart.CHART)


@pytest.mark.extended
def test_the_arm64_tarball_runs_a_cluster_under_qemu(release, cluster, tmp_path, monkeypatch):
    if not shutil.which(QEMU):
        prerequisites.missing(QEMU)
    unpack_tarball(release, 'arm64', tmp_path)
    loader, = tmp_path.glob('lib/ld-linux*')
    for link in tmp_path.glob('libexec/loader/*'):  # in place of binfmt_misc, which would change this machine
        link.unlink()
        link.write_text(f'#!/bin/sh\nexec {QEMU} {shlex.quote(str(loader))} "$@"\n')
        link.chmod(0o755)
    monkeypatch.setattr(kraft, 'tool', lambda name: str(tmp_path / 'bin' / name))
    nodes, _ = quorum.build(cluster, combined=True, static=True)
    for node in nodes:
        node.start(wait=False)

    def admin(*args, **options):
        return kraft.admin(nodes[0].address, *args, '--retry-connect', '120', timeout=300, **options).stdout

    kraft.wait_for('three brokers', lambda: admin('cluster', '--output', 'json', check=False).count('"fenced": false') == 3, 300, 0.5)
    assert QEMU in Path(f'/proc/{nodes[0].process.pid}/cmdline').read_text()
    admin('topics', 'create', 'orders', '--replication-factor', '3', '--partitions', '3')
    lines = {codec: [f'{codec}-{i}' for i in range(500)] for codec in ('gzip', 'snappy', 'lz4', 'zstd')}
    for codec, values in lines.items():
        admin('produce', 'orders', '--compression', codec, input='\n'.join(values))
    nodes[2].stop()
    assert sorted(admin('consume', 'orders', '--from-beginning', '--exit-eof').split()) == sorted(line for values in lines.values() for line in values)
