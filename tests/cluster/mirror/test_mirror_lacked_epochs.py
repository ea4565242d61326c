# SPDX-License-Identifier: Apache-2.0
"""A source whose new replica lacks the leader epoch in which a mirror and a backup end."""
import shutil
import signal

import kraft
import pytest
import replicated
import sites
from backups import Backup


@pytest.mark.slow
def test_a_mirror_and_a_backup_go_on_after_compaction_and_a_new_disk(cluster, tmp_path):
    settings = sites.SINGLE | {'log.cleaner.backoff.ms': 200}
    first = cluster.single(extra=dict(settings))
    second = cluster.add(2, roles='broker', bootstrap=first.bootstrap, extra=dict(settings))
    second.format(cluster.cluster_id, '--no-initial-controllers')
    second.start()
    sites.until('both brokers', lambda: len(kraft.live_brokers(first.port)) == 2)
    source = sites.Site([first, second])
    source.create_topic('stock', [[2, 1]], {'cleanup.policy': 'compact', 'segment.ms': 200, 'min.cleanable.dirty.ratio': 0.01})
    plain = tmp_path / 'plain.properties'
    plain.write_text('enable.idempotence=false\n')  # compaction would keep a producer's last batch, and with it the epoch

    def write(key, value):
        source.admin('produce', 'stock', '--key-separator', '=', '-F', plain, input=f'{key}={value}\n')

    def lead_anew(wipes=False):
        second.stop()
        if wipes:
            shutil.rmtree(second.data)
            second.format(cluster.cluster_id, '--no-initial-controllers')
        second.start()
        source.wait_isr('stock', [1, 2])
        sites.until('the leader', lambda: source.admin('topics', 'elect', 'stock', check=False) and source.wait_leader('stock') is second)

    def is_compacted():
        write('filler', 'x')
        return all(b'old' not in replicated.log_bytes(node.data, 'stock') for node in source.nodes)

    write('fixed', 'first')
    lead_anew()
    write('item', 'old')
    backup = Backup(source, tmp_path / 'backup')
    backup.create('stock', series=1)
    with kraft.Cluster() as other:
        standby = sites.Site([other.single(extra=dict(sites.SINGLE))])
        standby.mirror('stock', source)
        sites.until('the copy', lambda: 'old' in standby.admin('consume', 'stock', '--from-beginning', '-e', check=False).stdout)
        standby[1].process.send_signal(signal.SIGSTOP)  # a restart would forget the source's epoch
        try:
            lead_anew()
            write('item', 'new')
            sites.until('compaction', is_compacted)
            lead_anew(wipes=True)
            write('last', 'more')
        finally:
            standby[1].process.send_signal(signal.SIGCONT)
        sites.until('the mirror', lambda: 'more' in standby.values('stock'))
    backup.create('stock', series=1)
