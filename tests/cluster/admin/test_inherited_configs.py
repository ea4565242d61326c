# SPDX-License-Identifier: Apache-2.0
"""The check of a topic's configs where the controller's file differs from the cluster's defaults."""
import kraft


def test_configs_that_fit_the_controllers_file_or_the_defaults_are_accepted_and_come_back_with_undo(cluster):
    controller = cluster.add(1, roles='controller', extra={'log.cleaner.max.compaction.lag.ms': 5000})
    controller.format(cluster.cluster_id, '--standalone')
    broker = cluster.add(2, roles='broker', bootstrap=f'{kraft.HOST}:{controller.controller_port}', extra={'log.cleaner.min.compaction.lag.ms': 2000})
    broker.format(cluster.cluster_id, '--no-initial-controllers')
    controller.start()
    broker.start()

    def admin(line):
        return kraft.admin(broker.address, *line.split(), check=False)

    kraft.wait_for('the stored defaults', lambda: admin('topics create stored -c min.compaction.lag.ms=9000').returncode == 0)
    assert 'conflict' in admin('topics create neither -c min.compaction.lag.ms=2 -c max.compaction.lag.ms=1').stderr
    created = admin('topics create file -c max.compaction.lag.ms=1000')
    assert created.returncode == 0, created.stderr
    assert admin('topics delete file --yes').returncode == 0
    undone = admin('undo --since 1h --yes')
    assert undone.returncode == 0 and 'file' in admin('topics list').stdout, undone.stderr
