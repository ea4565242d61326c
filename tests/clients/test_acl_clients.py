# SPDX-License-Identifier: Apache-2.0
"""A replicated cluster whose brokers and clients have only the rights that the manual names."""
import confluent_kafka
import guarded
import kraft
import pytest
import quorum
import sasl
from confluent_kafka import admin

USERS = ['root', 'broker', 'app']


def start_cluster(cluster):
    """Returns the brokers, whose ACLs are created on the controller before they start."""
    [controller], brokers = quorum.build(cluster, controllers=1, brokers=2)
    for node in [controller, *brokers]:
        login = guarded.jaas(USERS, 'root' if node is controller else 'broker')
        settings = {**guarded.AUTHORIZER, 'super.users': 'User:root', 'sasl.enabled.mechanisms': 'PLAIN', 'inter.broker.listener.name': 'S',
                    'sasl.mechanism.controller.protocol': 'PLAIN', 'sasl.mechanism.inter.broker.protocol': 'PLAIN',
                    'listener.name.s.plain.sasl.jaas.config': login, 'listener.name.controller.plain.sasl.jaas.config': login,
                    'offsets.topic.num.partitions': 2, 'transaction.state.log.num.partitions': 2, 'group.initial.rebalance.delay.ms': 0}
        sasl.add_listeners(node, settings, controller='SASL_PLAINTEXT', S='SASL_PLAINTEXT')
    controller.start()
    root = sasl.client_file(f'{cluster.root}/root.properties', 'PLAIN', 'root', 'password')

    def allow_brokers(rights):
        return kraft.admin(f'{kraft.HOST}:{controller.controller_port}', 'acls', 'add', '--principal', 'User:broker', *rights.split(),
                           '--command-config', root, check=False).returncode == 0
    kraft.wait_for('an active controller', lambda: allow_brokers('--cluster --operation cluster-action --operation create'))
    assert allow_brokers('--topic * --operation describe')
    return [broker.start() for broker in brokers]


@pytest.mark.slow
def test_transactions_and_groups_work_with_the_least_rights(cluster):
    brokers = start_cluster(cluster)

    def settings(user):
        return {'bootstrap.servers': f'{kraft.HOST}:{brokers[0].ports["S"]}', 'security.protocol': 'SASL_PLAINTEXT',
                'sasl.mechanism': 'PLAIN', 'sasl.username': user, 'sasl.password': 'password'}

    def is_visible(broker):
        with guarded.Connection(broker.ports['S'], 'app') as connection:
            return connection.ask('Metadata', 12, {'topics': None})['topics']

    root = admin.AdminClient(settings('root'))
    rights = [('TOPIC', 'WRITE'), ('TOPIC', 'READ'), ('GROUP', 'READ'), ('TRANSACTIONAL_ID', 'WRITE')]
    for done in root.create_acls([admin.AclBinding(kind, 'app.', 'PREFIXED', 'User:app', '*', right, 'ALLOW') for kind, right in rights]).values():
        done.result(30)
    root.create_topics([admin.NewTopic('app.t', 2, 2, config={'min.insync.replicas': '2'})])['app.t'].result(30)
    kraft.wait_for('the topic on every broker', lambda: all(map(is_visible, brokers)))

    with pytest.raises(confluent_kafka.KafkaException, match='TRANSACTIONAL_ID_AUTHORIZATION_FAILED'):
        confluent_kafka.Producer({**settings('app'), 'transactional.id': 'other'}).init_transactions(60)
    producer = confluent_kafka.Producer({**settings('app'), 'transactional.id': 'app.tx'})
    producer.init_transactions(60)
    producer.begin_transaction()
    for partition in 0, 1:
        producer.produce('app.t', b'value', partition=partition)
    producer.commit_transaction(60)

    consumer = confluent_kafka.Consumer({**settings('app'), 'group.id': 'app.g', 'auto.offset.reset': 'earliest'})
    consumer.subscribe(['app.t'])
    assert [message.value() for message in consumer.consume(2, 60)] == [b'value'] * 2
    consumer.close()
