# SPDX-License-Identifier: Apache-2.0
"""A protected topic refuses what would destroy its records, from a stock client, kraft-admin, apply and the console."""
import json

import foreign
import kraft
import monitoring
import pytest
import replicated
import viewing
import wire
from confluent_kafka import KafkaError, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType

DAY = 86_400_000
KEY = 'kraft.protected'


@pytest.fixture(scope='module')
def brokers():
    """The broker's file has another retention than the controller's."""
    with kraft.Cluster() as cluster:
        started = replicated.start(cluster, brokers=1)
        started[11].stop()
        monitoring.enable(started[11], viewing.ACTIONS_ON | {'log.retention.ms': 30 * DAY}).start()
        yield started


def admin(brokers, line, **options):
    return kraft.admin(brokers[11].address, *line.split(), **options)


def own_configs(brokers, topic):
    return json.loads(admin(brokers, f'topics describe {topic} -o json').stdout)[0]['configs']


def protect(brokers, topic):
    brokers.create_topic(topic, [[11]], {KEY: 'true'})
    brokers.produce(topic, wire.batch())


def lift_advice(topic):
    return f'kraft-admin topics alter {topic} -c {KEY}=false'


def refusal(futures):
    (future,) = futures.values()
    with pytest.raises(KafkaException) as failure:
        future.result(30)
    assert failure.value.args[0].code() == KafkaError.POLICY_VIOLATION
    return failure.value.args[0].str()


def setting(topic, configs):
    entries = [ConfigEntry(key, str(value), incremental_operation=AlterConfigOpType.SET) for key, value in configs.items()]
    return [ConfigResource(ResourceType.TOPIC, topic, incremental_configs=entries)]


@pytest.mark.filterwarnings('ignore::DeprecationWarning')  # of alter_configs
def test_a_stock_client_is_refused_until_it_lifts_the_protection(brokers):
    protect(brokers, 'stock')
    client = AdminClient({'bootstrap.servers': brokers.bootstrap})
    refusal(client.delete_records([TopicPartition('stock', 0, 1)]))
    refusal(client.delete_topics(['stock']))  # the versions that this client sends have no message
    for futures in (client.incremental_alter_configs(setting('stock', {'retention.ms': 10 * DAY})),
                    client.incremental_alter_configs(setting('stock', {KEY: 'false', 'retention.ms': 1}), validate_only=True),
                    client.alter_configs([ConfigResource(ResourceType.TOPIC, 'stock', set_config={'segment.ms': str(DAY)})])):
        assert lift_advice('stock') in refusal(futures)
    assert own_configs(brokers, 'stock') == {KEY: 'true'}
    for configs in {'retention.ms': 40 * DAY}, {KEY: 'false'}:
        for future in client.incremental_alter_configs(setting('stock', configs)).values():
            future.result(30)
    kraft.wait_for('the end of the protection', lambda: own_configs(brokers, 'stock')[KEY] == 'false')
    assert [future.result(30).low_watermark for future in client.delete_records([TopicPartition('stock', 0, 1)]).values()] == [1]
    client.delete_topics(['stock'])['stock'].result(30)


def test_commands_and_their_dry_runs_say_how_to_lift_it(brokers):
    protect(brokers, 'typed')
    for line in 'topics delete typed', 'topics trim typed -p 0 --before 1', 'topics alter typed -c cleanup.policy=compact':
        for option in '', '--dry-run':
            done = admin(brokers, f'{line} {option}', check=False)
            assert (done.returncode, done.stdout) == (1, '') and lift_advice('typed') in done.stderr, line
    assert 'by this default' in admin(brokers, 'configs alter --all-brokers --set log.retention.ms=10d', check=False).stderr
    admin(brokers, lift_advice('typed').removeprefix('kraft-admin'))
    admin(brokers, 'topics delete typed')


def test_apply_changes_nothing_if_it_would_be_refused_and_prunes_no_protection(brokers):
    admin(brokers, 'apply -', input=f'topics: [{{name: filed, configs: {{{KEY}: true, segment.ms: 1d}}}}]')
    for options, entry in ('--prune topics', ''), ('', f', {{name: filed, configs: {{{KEY}: false, retention.ms: 1d}}}}'):
        done = admin(brokers, f'apply - {options}', input=f'topics: [{{name: first}}{entry}]', check=False)
        assert done.returncode == 1 and lift_advice('filed') in done.stderr and 'nothing was changed' in done.stderr
    admin(brokers, 'apply - --prune configs', input='topics: [{name: filed}]')
    exported = {topic['name']: topic.get('configs') for topic in json.loads(admin(brokers, 'export --only topics -o json').stdout)['topics']}
    assert exported['filed'] == {KEY: True} and 'first' not in exported


def test_the_console_shows_it_and_explains_its_refusals(brokers):
    protect(brokers, 'clicked')
    monitoring.until('the mark', lambda: [row['protected'] for row in monitoring.rows(brokers[11], 'topics', topic='clicked')] == [True])
    viewer = viewing.Viewer(brokers[11])
    for action, fields in ('delete_topic', {}), ('empty_topic', {}), ('alter_topic', {'configs': {'retention.ms': '1'}}):
        for dry_run in True, False:
            answer = viewer.act(action, topic='clicked', dry_run=dry_run, **fields)
            assert answer['error'] == 'POLICY_VIOLATION' and lift_advice('clicked') in answer['message'], answer


def test_a_broker_of_kafka_closes_the_gate_but_lifts_no_protection(cluster):
    brokers = replicated.start(cluster, brokers=1)
    protect(brokers, 'kept')
    foreign.register_kafka_broker(brokers.controllers[0], 12)
    assert 'Broker 12 runs Apache Kafka' in admin(brokers, f'topics create new -r 1 -c {KEY}=true', check=False).stderr
    assert 'is protected' in admin(brokers, 'topics delete kept', check=False).stderr
