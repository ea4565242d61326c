# SPDX-License-Identifier: Apache-2.0
"""The examples of the pages on topics, groups and access print what the manual shows."""
import struct
import subprocess
import time
from pathlib import Path

import examples
import group_wire
import guarded
import kraft
import pytest
import share_wire
import tls_node
import txn_wire
import wire
from example_cluster import until

pytestmark = pytest.mark.slow
AUTHORIZER = {'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users': 'User:ANONYMOUS'}


def test_topics_and_their_writers(site):
    site.start()
    with site.page('topics') as page:
        page.run('topics create', 'topics alter')
        page.until('topics describe', figures=['retention.bytes=50000000000'])
        page.run('topics create', 'produce')
        page.until('consume', figures=['0 tea 3\n1 tea 4\n2 milk null'])
        page.run('topics create')
        page.run('topics delete', status=1)
    site.write('orders', 100, '--client-id shop')
    site.admin('consume orders --from-beginning --exit-eof --client-id report')
    with site.page('monitoring') as page:
        page.until('clients list')
    with site.page('previews') as page:
        page.until('topics alter', figures=['100 records'])
    with site.page('syncing') as page:
        page.until('configs describe', figures=[r'flush.messages +1 '])
        page.run('configs alter')


def test_filters(site):
    site.start(1)
    site.admin('topics create orders')
    site.admin('produce orders', input='{"status": "paid", "customer": "ada"}\n' * 20)
    with site.page('filters') as page:
        page.until('consume', figures=['20 records'])


class Mailer(group_wire.Member):
    def send(self, api, version, body):
        self.socket.sendall(wire.data(struct.pack('>hhi', api, version, 0) + wire.string('mailer') + body))


def test_a_lagging_group(site):
    site.start(1)
    site.create_topic('mail', [[1]])
    site.produce('mail', wire.batch([b'mail'] * 20000, time=int(time.time() - 1000) * 1000))
    site[1].stop()  # so that the backlog is not in the rate of writing
    site[1].start()
    site.admin('groups reset-offsets other --topic mail --to-earliest')
    kraft.wait_for('a backlog', lambda: 'not reading' in site.admin('groups describe other --wide').stdout, 90, 1)  # by the leader's clock
    port = group_wire.coordinator(site.nodes, 'mailer').port
    with Mailer(port, 'mailer') as first, Mailer(port, 'mailer') as second:
        first.join_alone()
        first.commit('mail', 1)
        first.call(13, 0, wire.string('mailer') + wire.string(first.id))  # LeaveGroup
        site.admin('groups describe mailer')  # the leader has now seen the log's end
        site.write('mail', 200)
        second.join_alone()
        second.commit('mail', 2)
    with site.page('lagging-group') as page:
        page.until('groups describe', figures=['falling behind'])


def test_managing_groups(site):
    site.start(1)
    site.create_topic('orders', [[1], [1]])
    for partition in 0, 1:
        for hours in 4, 1:
            site.produce('orders', wire.batch([b'order'] * 5, time=int(time.time() - 3600 * hours) * 1000), partition)
    site.admin('groups reset-offsets billing --topic orders --to-latest')
    site.admin('groups reset-offsets billing --topic orders:0 --to-offset 6')
    with site.page('managing-groups') as page:
        page.until('groups list')
        page.until('groups describe', figures=[', lag 4 '])
        page.run('--export')
        page.run('--by-duration', figures=[r'orders +1 +10 +5\b'])
        page.run('--from-file', figures=[r'orders +0 +5 +6\b'])


def test_share_groups(site):
    site.start(1, {'share.coordinator.state.topic.num.partitions': 1, 'group.share.record.lock.duration.ms': 60000})
    with site.page('share-groups') as page:
        page.script('topics create mail')
        partitions = share_wire.join(site.nodes, 'mailers', 'worker-1', ['mail'])
        with share_wire.ShareSession(site[1].port, 'mailers', partitions, 'worker-1') as session:
            session.acquire()
            page.until('groups describe', figures=[', lag 3 '])


def test_transactions(site):
    site.start(1)
    site.fill('orders', 10)
    assert txn_wire.Producer(site.nodes, 'payments-1').send('orders', 'debit') == wire.NONE
    with site.page('transactions') as page:
        page.until('txn blockers')
        page.until('txn describe')
        page.run('txn abort payments-1 --dry-run')
        page.run('txn abort')
        page.until('txn blockers')


def test_apply(site):
    site.start(3, AUTHORIZER)
    with site.page('apply') as page:
        (page.folder / 'cluster.yaml').write_text(page.blocks('yaml')[0])
        (page.folder / 'alice.txt').write_text('alice-secret\n')
        page.run('apply')
        until('no difference', lambda: page.shell('kraft-admin apply cluster.yaml --check')[0] == 0)
        site.admin('topics alter orders -c retention.ms=90d')
        page.until('--check', status=4)


def test_users_and_quotas(site):
    site.start(1, AUTHORIZER)
    with site.page('authentication') as page:
        (page.folder / 'alice.txt').write_text('alice-secret\n')
        page.run('users set')
        page.until('users list')
    with site.page('quotas') as page:
        page.run('quotas set', 'quotas set')
        page.until('quotas list')


def test_acls(cluster):
    node = guarded.Node(cluster, ['shop', 'billing'], {'allow.everyone.if.no.acl.found': 'true'})
    node.create_topic('orders')
    node.create_group('billing', 'orders')

    def kcat(user, client_id, *args):
        login = ['-Xsecurity.protocol=SASL_PLAINTEXT', '-Xsasl.mechanism=PLAIN', f'-Xsasl.username={user}', '-Xsasl.password=password']
        subprocess.run(['kcat', '-b', f'{kraft.HOST}:{node.ports["broker"]}', *login, f'-Xclient.id={client_id}', *args], input=b'order\n',
                       capture_output=True, timeout=examples.PATIENCE, check=True)
    kcat('shop', 'checkout', '-P', '-t', 'orders')
    kcat('billing', 'invoices', '-G', 'billing', '-e', 'orders')
    with examples.Page('authorization', cluster, node.server.address) as page:
        (page.folder / 'acls.yaml').write_text(page.blocks('yaml')[0])
        page.run('--without-acl', '--dry-run', 'apply')
        page.until('--without-acl')
        page.run('User:shop', 'User:billing', 'User:etl', 'User:etl')
        page.until('acls explain')


def test_mutual_tls(cluster):
    secrets = Path(cluster.root)
    subprocess.run([Path(kraft.TOP, 'deploy/make-secrets.sh'), kraft.HOST], env={'PATH': '/usr/bin:/bin', 'KRAFT_SECRETS': cluster.root}, check=True)
    with examples.Page('tls', cluster, '') as page:
        key, rule = page.blocks('properties')[1].strip().split('=', 1)
        stores = {'ssl.keystore.location': secrets / kraft.HOST / 'node.pem', 'ssl.truststore.location': secrets / 'ca.crt'}
        node = tls_node.prepare(cluster, {'clients': {'ssl.client.auth': 'required', key: rule}}, stores | tls_node.AUTHORIZER).start()
        page.names['host1:9092'] = f'{kraft.HOST}:{node.ports["clients"]}'
        page.script('-subj /CN=alice')
        assert page.shell('kraft-admin topics create orders -b host1:9092 -F alice.conf')[0] == 1
        tls_node.wait_logged(node, 'User:alice is Denied')
