# SPDX-License-Identifier: Apache-2.0
"""Clusters whose nodes log in to each other with SCRAM. Their PLAINTEXT listeners are for the test, as a super user."""
import kraft
import quorum
import replicated
import sasl

MECHANISM = 'SCRAM-SHA-512'
AUTHORIZER = {'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', 'super.users': 'User:node;User:ANONYMOUS'}


def logins(user, password=None, listeners=('internal', 'controller')):
    return {f'listener.name.{name}.scram-sha-512.sasl.jaas.config': sasl.login_entry(MECHANISM, user, password) for name in listeners}


def start(cluster, extra=None, of_brokers=None, **shape):
    """Controllers and combined nodes log in as `node`, and the other brokers as `alice`."""
    quorum.build(cluster, extra={**replicated.SETTINGS, 'connection.failed.authentication.delay.ms': 0}, options=[sasl.ADD_SCRAM] * 3, **shape)
    common = {'sasl.enabled.mechanisms': MECHANISM, 'sasl.mechanism.inter.broker.protocol': MECHANISM, 'sasl.mechanism.controller.protocol': MECHANISM,
              'inter.broker.listener.name': 'INTERNAL', **(extra or {})}
    for node in cluster.nodes:
        own = logins('node') if 'controller' in node.roles else {**logins('alice'), **(of_brokers or {})}
        sasl.add_listeners(node, {**common, **own}, controller='SASL_PLAINTEXT', INTERNAL='SASL_PLAINTEXT').start(wait=False)
    brokers = [node for node in cluster.nodes if 'broker' in node.roles]
    for node in brokers:
        node.wait_answer(60)
    return replicated.Brokers(brokers, [node for node in cluster.nodes if 'controller' in node.roles])


def restart(node, settings):
    node.stop()
    node.extra = {**node.extra, **settings}
    node.write_config()
    return node.start(wait='broker' in node.roles)


def on_controller(node, tmp_path, *args, **options):
    """kraft-admin as `node` on the controller listener, which works while the brokers are locked out."""
    login = sasl.client_file(tmp_path / 'node.properties', MECHANISM, 'node')
    return kraft.admin(f'{kraft.HOST}:{node.controller_port}', *args, '--command-config', login, **options)
