# SPDX-License-Identifier: Apache-2.0
"""Two sites of one node each, which the tests of a module share."""
import certificates
import kraft
import monitoring
import pytest
import sasl
import sites

SETTINGS = sites.SINGLE | {'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users': 'User:ANONYMOUS',
                           'allow.everyone.if.no.acl.found': 'true', 'share.coordinator.state.topic.num.partitions': 1,
                           'share.coordinator.state.topic.replication.factor': 1, 'share.coordinator.state.topic.min.isr': 1}


@pytest.fixture(scope='module')
def authority(tmp_path_factory):
    return certificates.Authority(tmp_path_factory.mktemp('authority'))


@pytest.fixture(scope='module')
def east(authority, tmp_path_factory):
    """The source. Besides its link, it has the listener SECURE with TLS and SCRAM."""
    settings = SETTINGS | authority.issue('east').properties() | sasl.listener_settings('SECURE', ['SCRAM-SHA-512'])
    settings |= sites.tiering(tmp_path_factory.mktemp('store'))
    with kraft.Cluster() as cluster:
        node = sasl.single(cluster, settings, LINK='PLAINTEXT', SECURE='SASL_SSL')
        sites.add_link(node)
        yield sites.Site([node.start()])
        node.link.close()
        node.stop()


@pytest.fixture(scope='module')
def west(authority):
    """The standby, with a console. Its credentials `east` are right for the source's secure listener, and `wrong` are not."""
    settings = dict(SETTINGS)
    for name, password in (('east', None), ('wrong', 'wrong-secret')):
        client = {'hosts': f'east.invalid, {kraft.HOST}', 'security.protocol': 'SASL_SSL', 'sasl.mechanism': 'SCRAM-SHA-512', **authority.properties(),
                  'sasl.jaas.config': sasl.login_entry('SCRAM-SHA-512', 'alice', password)}
        settings |= {f'kraft.mirror.{name}.{key}': value for key, value in client.items()}
    with kraft.Cluster() as cluster:
        node = monitoring.single(cluster, settings)
        yield sites.Site([node])
        node.stop()
