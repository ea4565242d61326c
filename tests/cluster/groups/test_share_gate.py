# SPDX-License-Identifier: Apache-2.0
"""Share groups stay off until the last node of the previous release is upgraded, whatever share.version says."""
import group_wire
import kraft
import pytest
import quorum
import replicated
from releases import release_tools, restart_as
from share_member import ShareMember


@pytest.mark.extended
@pytest.mark.timeout(600)
def test_the_feature_level_of_an_older_cluster_does_not_open_the_gate(cluster, monkeypatch):
    previous = release_tools('0.1.0-second')
    with monkeypatch.context() as patch:
        patch.setattr(kraft, 'tool', lambda name: str(previous / name))
        (controller,), (first, last) = quorum.build(cluster, 1, 2, extra=replicated.SETTINGS)
    kraft.start_all(cluster.nodes)
    kraft.wait_for('both brokers', lambda: len(kraft.live_brokers(first.port)) == 2)
    replicated.Brokers([first, last]).create_topic('jobs', [[11, 12]])
    kraft.admin(first.address, 'features', 'set', '--feature', 'share.version=1')
    for node in controller, first:
        restart_as(node, kraft.tool('kraft-server'))

    refusal = 'Broker 12 runs an older Kraft release, which cannot serve share groups'
    answer = ShareMember(first.port, 'g').heartbeat(['jobs'])
    assert answer['errorCode'] == group_wire.UNSUPPORTED_VERSION
    assert refusal in answer['errorMessage']
    assert refusal in kraft.admin(first.address, 'features', 'set', '--feature', 'share.version=2', check=False).stderr

    restart_as(last, kraft.tool('kraft-server'))
    for node in first, last:
        admin = ShareMember(node.port, 'g')
        kraft.wait_for('the open gate', lambda admin=admin: admin.describe()['errorCode'] != group_wire.UNSUPPORTED_VERSION)

    def assigned():  # the coordinator may still move back to the restarted broker
        with ShareMember(group_wire.coordinator([first, last], 'g').port, 'g') as member:
            member.heartbeat(['jobs'])
            return list(member.assignment.values()) == [[0]]
    kraft.wait_for('an assignment', assigned, 60, 0.05)
