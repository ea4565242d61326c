# SPDX-License-Identifier: Apache-2.0
"""The programs of docs/develop/clients.md run as printed, also on the oldest libraries that compatibility.md names."""
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import consumers
import kafka
import kraft

PAGE = Path(kraft.TOP, 'docs/develop/clients.md')
COMPATIBILITY = Path(kraft.TOP, 'docs/reference/compatibility.md')
INSTALLED = Path(kraft.BUILD, 'client-libraries')
POM = '''<project><modelVersion>4.0.0</modelVersion><groupId>kraft</groupId><artifactId>billing</artifactId><version>1</version>
<dependencies><dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-clients</artifactId><version>%s</version>
</dependency></dependencies></project>'''


def source(language):
    text, = re.findall(rf'^```{language}\n(.*?)^```', PAGE.read_text(), re.M | re.S)
    return text


def python_command(folder, version):
    (folder / 'billing.py').write_text(source('python'))
    library = INSTALLED / f'confluent-kafka-{version}'
    if version and not library.is_dir():
        subprocess.run([sys.executable, '-m', 'pip', 'install', '-q', '--only-binary', ':all:', '--target', library,
                        f'confluent-kafka=={version}'], check=True)
    return ['env', f'PYTHONPATH={library}', sys.executable, folder / 'billing.py']


def java_command(folder, version):
    text, jars = source('java'), None
    if version:  # the calls that old clients have instead
        text = text.replace('Duration.ofSeconds(1)', '1000').replace('orders.groupMetadata()', '"billing"')
        (folder / 'pom.xml').write_text(POM % version)
        jars = kafka.fetch(folder, INSTALLED / f'java-{version}')
    (folder / 'Billing.java').write_text(text)
    return kafka.command(folder / 'Billing.java', jars=jars)


def go_command(folder, version):
    (folder / 'billing.go').write_text(source('go'))
    if version:
        (folder / 'go.mod').write_text(f'module billing\ngo 1.21\nrequire github.com/twmb/franz-go v{version}\n')
    else:
        for name in 'go.mod', 'go.sum':
            shutil.copy(Path(kraft.TOP, 'tests/clients/members', name), folder)
    subprocess.run(['go', 'build', '-mod=mod', '-buildvcs=false', '-o', 'billing', '.'], cwd=folder, check=True)
    return [folder / 'billing']


OLDEST = [(python_command, '2.0.2'), (java_command, '0.11.0.3'), (go_command, '1.0.0')]


@pytest.mark.timeout(600)
@pytest.mark.parametrize(('prepare', 'version'), [
    (python_command, None), pytest.param(java_command, None, marks=pytest.mark.slow),
    *(pytest.param(*case, marks=pytest.mark.extended) for case in [(go_command, None), *OLDEST])])
def test_each_order_gets_one_invoice(cluster, tmp_path, prepare, version):
    assert not version or version in COMPATIBILITY.read_text()
    command = prepare(tmp_path, version)
    node = cluster.single(extra={**consumers.SETTINGS, 'transaction.state.log.num.partitions': 3})
    kraft.admin(node.address, 'topics', 'create', 'orders', 'invoices', '-p', '3')
    subprocess.run([*command, node.address], check=True, timeout=90)

    def invoices():
        return sorted(kraft.admin(node.address, 'consume', 'invoices', '--from-beginning', '--committed', '-e').stdout.splitlines())

    kraft.wait_for('the last marker', lambda: len(invoices()) >= 3)
    assert invoices() == ['invoice for 1 bread', 'invoice for 1 milk', 'invoice for 1 tea']
    kraft.wait_for('the offsets', lambda: sum(consumers.committed(node.address, 'billing')) == 3)
