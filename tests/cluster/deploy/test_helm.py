# SPDX-License-Identifier: Apache-2.0
"""The Helm chart: its defaults equal the plain manifests, and a Kubernetes API server accepts both."""
import http.server
import json
import os
import re
import shlex
import shutil
import ssl
import subprocess
import threading
from pathlib import Path

import pytest

import backups
import certificates
import chart
import kraft
import prerequisites
import replicated
import s3_mock
import wire

pytestmark = [pytest.mark.slow, pytest.mark.timeout(400)]
PLAIN = f'{kraft.TOP}/deploy/kubernetes'
ZONE = 'topology.kubernetes.io/zone'
ZONED = {'zones': {'enabled': True}, 'serviceAccount': {'create': True}}
DIGEST = 'sha256:' + 'ab' * 32
SHOP = {'namespaceSelector': {'matchLabels': {'team': 'shop'}}}
SCRAPED = {'sasl': {'secretName': 'logins'}, 'monitoring': {'podMonitor': True}}
VARIANTS = {
    'default': {},
    'secured': chart.SECURED,
    'scraped': SCRAPED,
    'small': {'controllers': {'replicas': 1}, 'brokers': {'replicas': 1, 'storage': {'className': 'fast', 'size': '1Ti'}}, 'fsGroup': None},
    'outside': {'tls': {'secretName': 'tls', 'combinedPem': 'both.pem', 'clientAuth': 'required'}, 'image': {'pullSecrets': ['registry']},
                'external': {'type': 'LoadBalancer', 'host': 'k{ordinal}.example.com', 'annotations': {'dns': 'k{ordinal}'}, 'sourceRanges': ['192.0.2.0/24']},
                'brokers': {'onePerHost': True, 'nodeSelector': {'disk': 'ssd'}, 'tolerations': [{'operator': 'Exists'}], 'podAnnotations': {'a': 'b'},
                            'env': [{'name': 'KAFKA_BROKER_RACK', 'value': 'one'}]}},
    'extras': {'serviceAccount': {'create': True, 'annotations': {'role': 'bucket'}}, 'labels': {'team': 'shop'}, 'update': {'strategy': 'OnDelete'},
               'brokers': {'podLabels': {'team': 'shop'}, 'volumes': [{'name': 'ca', 'configMap': {'name': 'ca'}}],
                           'volumeMounts': [{'name': 'ca', 'mountPath': '/ca'}]},
               'apply': {'topics': [{'name': 'orders', 'configs': {'retention.ms': 604800000}}], 'secretName': 'passwords', 'prune': ['acls']}},
    'backed-up': {'tls': {'secretName': 'tls'}, 'sasl': {'secretName': 'sasl'}, 'backup': {'location': 's3://backups/prod', 'secretName': 'store'}},
    'zoned': ZONED | {'zones': {'enabled': True, 'spread': 'required'}, 'networkPolicy': {'enabled': True, 'clients': [SHOP]}, 'image': {'digest': DIGEST},
                      'brokers': {'priorityClassName': 'high'}, 'controllers': {'priorityClassName': 'higher'}},
}


def essence(manifests):
    """Without what Helm and Kustomize each add to track a release and a changed ConfigMap, and their guards of a change."""
    manifests = re.sub(r'\b(kraft(?:-lifecycle)?)-(?!controller)[0-9a-z]{10}\b', r'\1', manifests)
    found = {name: one for name, one in chart.objects(manifests).items() if one['kind'] != 'Job' and not one['kind'].startswith('Validating')}
    for one in found.values():
        one['metadata'] = one['metadata']['name']
        if one['kind'] == 'ConfigMap':
            one['data'] = {name: [line for line in text.splitlines() if not line.startswith('#')] for name, text in one['data'].items()}
        if one['kind'] == 'StatefulSet':
            one['spec']['template']['metadata'].pop('annotations', None)
            one['spec']['template']['spec']['containers'][0]['env'].sort(key=lambda variable: variable['name'])
    return found


def test_the_plain_manifests_equal_the_charts_defaults():
    assert essence(chart.run('kubectl', 'kustomize', PLAIN)) == essence(chart.template({}))


def test_the_chart_has_the_version_of_the_release():
    version = subprocess.check_output([kraft.tool('kraft-server'), '--version'], text=True).split()[-1]
    assert f'appVersion: {version}\n' in chart.run('helm', 'show', 'chart', chart.CHART)
    assert set(re.findall(r'image: "(.*)"', chart.template({}))) == {f'kraft:{version}'}


@pytest.mark.parametrize('values,counts', [({}, set()), ({'syncWrites': True}, {'1'}), ({'syncWrites': False}, {str(2 ** 63 - 1)})])
def test_only_a_stated_sync_writes_sets_a_flush_key(values, counts):
    assert set(re.findall(r'log\.flush\.[a-z.]+=(\d+)', chart.template(values))) == counts


@pytest.mark.parametrize('name', VARIANTS)
def test_lint(name, tmp_path):
    (tmp_path / 'values').write_text(json.dumps(VARIANTS[name]))
    chart.run('helm', 'lint', '--strict', chart.CHART, '--values', tmp_path / 'values')


@pytest.mark.parametrize('values,message', [
    ({'external': {'type': 'NodePort'}}, 'open the cluster to anyone'),
    ({'external': {'type': 'LoadBalancer', 'host': 'one.example.com', 'allowAnonymous': True}}, 'a name of its own'),
    ({'tls': {'clientAuth': 'required'}}, 'need tls.secretName'),
    ({'broker': {'replicas': 5}}, 'broker'),
    ({'brokers': {'replicas': 0}}, 'replicas'),
    ({'config': {'log.message.timestamp.after.max.ms': 2 ** 63 - 1}}, 'after.max.ms is too large'),
    ({'apply': {'topics': [{'name': 't', 'configs': {'retention.bytes': 2 ** 53 + 1}}]}}, 'retention.bytes is too large'),
    ({'apply': {'prune': ['topics']}}, 'apply.topics is empty'),
    ({'autopilot': {'initialMode': 'off'}}, 'initialMode'),
    ({'image': {'tag': 20261226}}, 'image.tag was read as a number'),
    ({'config': {'broker.rack': 1.10}}, 'broker.rack is text'),
    ({'config': {'kraft.http.console': False}}, 'kraft.http.console is text'),
    ({'brokers': {'env': [{'name': 'A', 'value': 1.10}]}}, 'string'),
    ({'controllers': {'podAnnotations': {'a': 1}}}, 'string'),
    ({'brokers': {'podLabels': {'app': 'other'}}}, 'cannot set app'),
    ({'config': {'http.listener': ':8080'}}, 'port 9404'),
    ({'config': {'listener.name.http.ssl.client.auth': 'required'}}, 'no certificate'),
    ({'config': {'kraft.http.metrics': 'token'}, 'monitoring': {'podMonitor': True}}, 'consoleSecretName'),
    (SCRAPED | {'config': {'kraft.http.token': '${file:/etc/token:token}'}}, 'the chart cannot read'),
    ({'zones': {'enabled': True}}, 'serviceAccount.create=true'),
    ({'zones': {'spread': 'required'}}, 'needs zones.enabled'),
    (ZONED | {'config': {'broker.rack': 'one'}}, 'remove broker.rack'),
    (ZONED | {'brokers': {'env': [{'name': 'KAFKA_BROKER_RACK', 'value': 'one'}]}}, 'remove broker.rack'),
    ({'image': {'digest': 'abcd'}}, 'digest'),
    ({'hold': ['broker-0']}, 'none of the pods'),
    ({'config': {'log.dirs': '/var/lib/kafka/data/log,/data'}}, '/data, which is on no volume'),
    ({'controllers': {'env': [{'name': 'KAFKA_METADATA_LOG_DIR', 'value': '/var/lib/kafka/data2'}]}}, 'on no volume'),
    ({'config': {'min.insync.replicas': 4}}, 'only 3 brokers'),
    ({'networkPolicy': {'clients': [SHOP]}}, 'need networkPolicy.enabled'),
    ({'networkPolicy': {'enabled': True, 'clients': [{'podSelector': {'app': 'shop'}}]}}, 'podSelector'),
])
def test_bad_values_are_refused(values, message):
    assert message in chart.template(values, check=False)


def test_settings_keep_their_form():
    text = chart.template({**chart.SECURED, 'config': {'log.retention.bytes': 10 ** 12, 'log.cleaner.min.cleanable.ratio': 0.25, 'super.users': 'User:ops'}})
    lines = chart.objects(text)['ConfigMap', 'kraft']['data']['server.properties'].splitlines()
    assert lines[-3:] == ['super.users=User:kraft-node;User:ops', 'log.cleaner.min.cleanable.ratio=0.25', 'log.retention.bytes=1000000000000']


def pod_of(found, name):
    return (found.get(('Job', name)) or found['StatefulSet', name])['spec']['template']


def variables_of(pod):
    return {variable['name']: variable.get('value') for variable in pod['spec']['containers'][0]['env']}


@pytest.mark.parametrize('role', ['controller', 'broker'])
def test_a_check_comes_first_and_has_all_that_the_roles_pods_get(role):
    own = {'env': [{'name': 'KAFKA_NUM_IO_THREADS', 'value': '2'}], 'nodeSelector': {'pool': role},
           'volumes': [{'name': 'ca', 'configMap': {'name': 'ca'}}], 'volumeMounts': [{'name': 'ca', 'mountPath': '/ca'}]}
    found = chart.objects(re.sub(r' +optional: true\n', '', chart.template(chart.SECURED | {f'{role}s': own})))
    hook = found['Job', f'kraft-check-{role}']['metadata']['annotations']
    assert (hook['helm.sh/hook'], hook['helm.sh/hook-weight']) == ('pre-install,pre-upgrade', '-1')
    check, node = (pod_of(found, name)['spec'] for name in (f'kraft-check-{role}', f'kraft-{role}'))
    assert (check['nodeSelector'], check['volumes'][-2:]) == (node['nodeSelector'], node['volumes'][-2:])
    (check,), (node,) = check['containers'], node['containers']
    assert check['image'] == node['image'] and all(variable in check['env'] for variable in node['env'])
    assert check['args'][-1].replace('$$', '$') == found['ConfigMap', 'kraft']['data']['server.properties']


def test_every_job_has_a_deadline_and_none_waits_for_what_a_first_sync_brings():
    own = {'env': [{'name': 'A', 'valueFrom': {'configMapKeyRef': {'name': 'settings', 'key': 'a'}}}],
           'volumes': [{'name': 'keys', 'projected': {'sources': [{'secret': {'name': 'kerberos', 'items': [{'key': 'keytab', 'path': 'k'}]}}]}},
                       {'name': 'spare', 'secret': {'secretName': 'spare', 'optional': True}}]}
    found = chart.objects(chart.template(chart.SECURED | ZONED | {'brokers': own}))
    assert all(job['spec']['activeDeadlineSeconds'] for (kind, _), job in found.items() if kind == 'Job')
    for name in 'kraft-check-broker', 'kraft-check-zones', 'kraft-before-upgrade':
        pod = pod_of(found, name)
        assert json.dumps(pod).count('"optional": true') == 8
        assert set(re.findall(r'(?:Secret|ConfigMap) (\w+)', variables_of(pod)['NEEDS'])) == {'tls', 'logins', 'console', 'settings', 'kerberos'}


def test_each_source_of_a_projected_volume_is_probed_alone():
    sources = [{'secret': {'name': 'first'}}, {'configMap': {'name': 'second'}}]
    pod = pod_of(chart.objects(chart.template({'brokers': {'volumes': [{'name': 'keys', 'projected': {'sources': sources}}]}})), 'kraft-check-broker')
    volumes = {volume['name']: volume for volume in pod['spec']['volumes']}
    probes = re.findall(r'kraft-needs/([^/]+)', variables_of(pod)['NEEDS'])
    assert [re.findall('first|second', json.dumps(volumes[name])) for name in probes] == [['first'], ['second']]


def test_the_zones_are_checked_under_an_existing_account_for_its_pull_secrets():
    found = chart.objects(chart.template(ZONED | {'serviceAccount': {'name': 'ours'}}))
    assert pod_of(found, 'kraft-check-zones')['spec']['serviceAccountName'] == found['RoleBinding', 'kraft-check-zones']['subjects'][0]['name'] == 'ours'
    assert not any(kind == 'ServiceAccount' for kind, _ in found)


def test_source_ranges_of_node_ports_are_warned_of():
    values = 'external.type=NodePort,external.allowAnonymous=true,external.sourceRanges={192.0.2.0/24}'
    assert 'limits only a LoadBalancer' in chart.run('helm', 'install', 'kraft', chart.CHART, '--dry-run=client', '--set', values)


@pytest.mark.parametrize(('job', 'values', 'said'), [('check-broker', {'clusterId': 'other'}, 'clusterId cannot change'),
                                                     ('before-upgrade', {'brokers': {'replicas': 2}}, 'has 3 brokers, not 2'),
                                                     ('before-rollback', {'brokers': {'replicas': 2}}, 'no broker is running'),
                                                     ('before-upgrade', {}, 'no broker is running')])
def test_the_guards_hold_while_no_pod_runs(tmp_path, job, values, said):
    for key, text in chart.objects(chart.template({}))['ConfigMap', 'kraft']['data'].items():
        (tmp_path / key).write_text(text)
    container, = pod_of(chart.objects(chart.template(values)), f'kraft-{job}')['spec']['containers']
    script, *args = (arg.replace('$$', '$') for arg in container['args'][2:])
    script = script.replace('/etc/kraft-installed', str(tmp_path)).replace('/mnt/shared/config/', f'{tmp_path}/new-')
    done = subprocess.run(['bash', '-c', 'getent() { [ "$2" = kubernetes.default ]; }\n' + script, *args], capture_output=True, text=True,
                          env={variable['name']: variable.get('value', '') for variable in container['env']} | {'KRAFT_HEALTH_PROPERTIES': 'unused'})
    assert said in done.stdout + done.stderr and (done.returncode == 0) == ('running' in said)


@pytest.mark.parametrize(('version', 'values', 'is_refused'), [
    ('0.7.0', {}, True), ('0.7.0', {'config': {'default.replication.factor': 3}}, True), ('0.8.0', {}, False), ('0.10.0', {}, False),
    ('0.7.0', {'config': {'default.replication.factor': 3, 'min.insync.replicas': 2}}, False), ('0.7.0', {'brokers': {'replicas': 1}}, False)])
def test_an_image_that_would_keep_one_copy_is_refused(tmp_path, version, values, is_refused):
    """Functions stand in for the image's programs, so a check that gets past the guard fails at the start script."""
    container, = pod_of(chart.objects(chart.template(values)), 'kraft-check-broker')['spec']['containers']
    script, *args = (arg.replace('$$', '$') for arg in container['args'][2:])
    script = script.replace('/mnt/shared/config', str(tmp_path)).replace('run=/etc/kafka/docker/run', 'run=false')
    done = subprocess.run(['bash', '-c', f'kraft-server() {{ echo kraft-server {version}; }}\n' + script, *args], capture_output=True, text=True,
                          env={variable['name']: variable.get('value', '') for variable in container['env']} | {'KRAFT_HEALTH_PROPERTIES': 'unused'})
    assert ('would keep only one copy' if is_refused else 'would not start with these values') in done.stderr


def test_an_upgrade_begins_beside_a_demoted_broker_unless_that_is_missing(cluster, tmp_path):
    """Functions stand in for DNS, the pods' probes and the start script. The cluster counts as unhealthy throughout."""
    brokers = replicated.start(cluster, 3, extra={'min.insync.replicas': 2})
    brokers.create_topic('t', [[11, 12, 13]])
    kraft.admin(brokers[11].address, 'brokers', 'demote', '12')
    brokers.produce('t', wire.batch())
    container, = pod_of(chart.objects(chart.template({})), 'kraft-before-upgrade')['spec']['containers']
    script, *args = (arg.replace('$$', '$') for arg in container['args'][2:])
    script = script.replace('/mnt/shared/config', str(tmp_path)).replace('run=/etc/kafka/docker/run', 'run=true')
    stand_ins = 'getent() { :; }; nc() { false; }; kraft-admin() { [[ $* != *" health "* ]] && command kraft-admin "$@"; }\n'
    (tmp_path / 'node.client').touch()
    variables = {one['name']: one.get('value', '') for one in container['env']} | {
        'PATH': f'{os.path.dirname(kraft.tool("kraft-admin"))}:{os.environ["PATH"]}', 'BROKERS': brokers[11].address,
        'KRAFT_HEALTH_PROPERTIES': tmp_path / 'node', 'CONTROLLER_COUNT': str(brokers.controllers[0].id + 1)}

    def hook():
        return subprocess.run(['bash', '-c', stand_ins + script, *args], capture_output=True, text=True, env=variables)
    kraft.wait_for('the consent of the hook', lambda: hook().returncode == 0)
    brokers[12].stop()
    refused = hook()
    assert refused.returncode == 1 and re.search('(?s)cannot spare a node.*because broker 12 is down', refused.stderr), refused.stderr


def test_the_backup_job_takes_and_expires_snapshots(cluster, tmp_path):
    """Outside the image there is no start script, so the test gives the script its login and its paths."""
    job = chart.objects(chart.template({'backup': {'location': 's3://tier/prod', 'secretName': 'store', 'keepLast': 2}}))['CronJob', 'kraft-backup']
    container, = job['spec']['jobTemplate']['spec']['template']['spec']['containers']
    command = [word.replace('$$', '$').replace('/mnt/shared/config', str(tmp_path)) for word in container['args']]
    node = cluster.single()
    kraft.admin(node.address, 'topics', 'create', 'orders')
    (tmp_path / 'node.client').touch()
    with s3_mock.S3Mock() as store:
        variables = {one['name']: one.get('value', '') for one in container['env']} | {
            'PATH': f'{os.path.dirname(kraft.tool("kraft-admin"))}:{os.environ["PATH"]}', 'BROKERS': node.address,
            'KRAFT_HEALTH_PROPERTIES': tmp_path / 'node', 'BACKUP_STORE_CONFIG': backups.in_bucket(store, tmp_path)[2]}
        settings = variables['BACKUP_STORE_CONFIG'].read_text()

        def encryption_keys(of_brokers, last_line=''):
            variables['BACKUP_STORE_CONFIG'].write_text(settings + last_line)
            store.requests.clear()
            subprocess.run(command, env=variables | of_brokers, check=True)
            return {headers.get('x-amz-server-side-encryption-aws-kms-key-id') for method, _, headers in store.requests if method == 'PUT'}
        assert encryption_keys({'KAFKA_RSM_CONFIG_STORAGE_S3_REGION': 'elsewhere', 'KRAFT_RSM_CONFIG_STORAGE_AWS_ACCESS_KEY_ID': 'other',
                                'KRAFT_STORE_CREDENTIALS_LOOKUP': 'web-identity'}) == {None}
        assert encryption_keys({'KRAFT_STORE_SSE_KMS_KEY_ID': 'shared'}) == {'shared'}
        assert encryption_keys({'KRAFT_STORE_SSE_KMS_KEY_ID': 'of-the-tier'}, ' kraft.store.sse.kms.key.id = own') == {'own'}
        assert [key.partition('.')[0] for key in store.keys()] == ['prod/_snapshots/00000002', 'prod/_snapshots/00000003']
    assert 'old, in s3://tier/prod' in kraft.admin(node.address, 'health').stdout


def test_a_chart_without_its_script_is_refused(tmp_path):
    copy = shutil.copytree(chart.CHART, tmp_path / 'kraft', ignore=shutil.ignore_patterns('lifecycle.sh'))
    assert 'lifecycle.sh of the chart is missing' in chart.run('helm', 'template', copy, check=False)


def test_an_installation_does_not_wait_for_an_image_that_is_loaded_by_hand():
    found = chart.objects(chart.template({'image': {'pullPolicy': 'Never'}}))
    assert found['Job', 'kraft-check-broker']['metadata']['annotations']['helm.sh/hook'] == 'pre-upgrade'


def test_a_list_of_held_pods_changes_no_pod_and_is_never_refused_or_followed_by_apply():
    values = {'apply': {'topics': [{'name': 'orders'}]}}
    free, held = (chart.objects(chart.template(values | {'hold': pods})) for pods in ([''], ['kraft-broker-1']))
    assert held['ConfigMap', 'kraft-hold']['data'] == {'kraft-broker-1': ''} and ('ConfigMap', 'kraft-hold') not in free
    assert all(pod_of(free, name) == pod_of(held, name) for name in ('kraft-broker', 'kraft-controller'))
    assert ['REQUIRE_HEALTHY' in variables_of(pod_of(found, 'kraft-before-upgrade')) for found in (free, held)] == [True, False]
    assert 'APPLY_FILE' in variables_of(pod_of(free, 'kraft-after-change')) and ('Job', 'kraft-after-change') not in held


@pytest.mark.parametrize('name', VARIANTS)
def test_argo_cd_does_not_wait_for_a_held_pod(name):
    """It waits for each wave but the last, and for the last too if that has a hook."""
    *_, last = chart.argo_waves(chart.objects(chart.template(VARIANTS[name] | {'hold': ['kraft-broker-0']})))
    assert {('StatefulSet', 'kraft-broker'), ('StatefulSet', 'kraft-controller'), ('ConfigMap', 'kraft-hold')} <= last
    assert all(kind != 'Job' for kind, _ in last)


def test_argo_cd_applies_the_file_after_the_pods_and_before_it_meets_a_failed_backup():
    *_, pods, job, last = chart.argo_waves(chart.objects(chart.template(VARIANTS['backed-up'] | VARIANTS['extras'])))
    assert {('StatefulSet', 'kraft-broker'), ('ConfigMap', 'kraft-apply')} <= pods
    assert (job, last) == ({('Job', 'kraft-after-change')}, {('CronJob', 'kraft-backup')})


def test_only_controllers_get_the_autopilots_initial_mode():
    found = chart.objects(chart.template({'autopilot': {'initialMode': 'advise'}}))
    variable = {'name': 'KRAFT_AUTOPILOT_INITIAL_MODE', 'value': 'advise'}
    assert [variable in pod_of(found, name)['spec']['containers'][0]['env'] for name in ('kraft-controller', 'kraft-broker')] == [True, False]


@pytest.mark.parametrize('where', ['config', 'env'])
def test_probes_and_scraping_follow_the_token_and_tls(where):
    env = {'env': [{'name': 'KRAFT_HTTP_TLS', 'value': 'true'}, {'name': 'KAFKA_KRAFT_HTTP_METRICS', 'value': 'token'}]}
    values = {'config': {'kraft.http.tls': True, 'kraft.http.metrics': 'token'}} if where == 'config' else {'brokers': env, 'controllers': env}
    found = chart.objects(chart.template(chart.SECURED | values))
    for name in 'kraft-broker', 'kraft-controller':
        container, = pod_of(found, name)['spec']['containers']
        assert [container[f'{probe}Probe']['httpGet']['scheme'] for probe in ('startup', 'liveness', 'readiness')] == ['HTTPS'] * 3
    endpoint, = found['PodMonitor', 'kraft']['spec']['podMetricsEndpoints']
    assert endpoint['scheme'] == 'https' and endpoint['tlsConfig']['ca']['secret']['name'] == 'tls'
    assert endpoint['authorization']['credentials'] == {'name': 'console', 'key': 'token'}


def test_account_labels_volumes_and_the_file_to_apply():
    found = chart.objects(chart.template(VARIANTS['extras']))
    assert all(one['metadata']['labels']['team'] == 'shop' for one in found.values())
    assert found['ServiceAccount', 'kraft']['metadata']['annotations'] == {'role': 'bucket'}
    for pod in pod_of(found, 'kraft-broker'), pod_of(found, 'kraft-after-change'):
        assert pod['metadata']['labels']['team'] == 'shop' and pod['spec']['serviceAccountName'] == 'kraft'
        assert pod['spec']['volumes'][-1]['name'] == pod['spec']['containers'][0]['volumeMounts'][-1]['name'] == 'ca'
    assert '"retention.ms": 604800000' in found['ConfigMap', 'kraft-apply']['data']['apply.json']
    assert 'post-install' in found['Job', 'kraft-after-change']['metadata']['annotations']['helm.sh/hook']


@pytest.mark.parametrize('prune, sections', [(['all'], {'users'}), (['all', 'acls'], {'users', 'acls'})])
def test_lists_that_are_empty_by_default_are_pruned_only_by_name(prune, sections):
    found = chart.objects(chart.template({'apply': {'users': [{'name': 'alice'}], 'prune': prune}}))
    assert set(json.loads(found['ConfigMap', 'kraft-apply']['data']['apply.json'])) == sections


def test_a_rollback_does_not_apply_the_older_file():
    found = chart.objects(chart.template({'apply': {'topics': [{'name': 'orders'}], 'prune': ['topics']}}))
    applies = {event: any(variable['name'] == 'APPLY_FILE' for variable in pod_of(found, name)['spec']['containers'][0]['env'])
               for (kind, name), job in found.items() if kind == 'Job' for event in job['metadata']['annotations']['helm.sh/hook'].split(',')}
    assert applies == {'pre-install': False, 'pre-upgrade': False, 'pre-rollback': False, 'post-install': True, 'post-upgrade': True, 'post-rollback': False}


def test_brokers_read_their_zone_and_both_roles_spread():
    found = chart.objects(chart.template(ZONED))
    broker, controller = (pod_of(found, name)['spec'] for name in ('kraft-broker', 'kraft-controller'))
    for role, pod in ('broker', broker), ('controller', controller):
        spread, = pod['topologySpreadConstraints']
        assert (spread['topologyKey'], spread['whenUnsatisfiable'], spread['labelSelector']['matchLabels']['role']) == (ZONE, 'ScheduleAnyway', role)
    (reader,), (server,) = broker['initContainers'], broker['containers']
    assert {'name': 'ZONE_LABEL', 'value': ZONE} in reader['env'] and controller['initContainers'][0]['args'][-1].endswith('|| true')
    assert [any(mount['name'] == 'kraft-api' for mount in one['volumeMounts']) for one in (reader, server)] == [True, False]
    assert not broker['automountServiceAccountToken']
    assert any(variable.get('value', '').endswith('.RackAwareReplicaSelector') for variable in server['env'])
    assert found['ClusterRole', 'kraft.shop.zones']['rules'] == [{'apiGroups': [''], 'resources': ['nodes'], 'verbs': ['get']}]
    assert found['ClusterRoleBinding', 'kraft.shop.zones']['subjects'] == [{'kind': 'ServiceAccount', 'name': 'kraft', 'namespace': 'shop'}]


@pytest.mark.parametrize('spread, zones', [('required', 3), ('preferred', None)])
def test_a_zone_without_a_usable_host_still_counts_if_the_spread_is_required(spread, zones):
    found = chart.objects(chart.template(ZONED | {'zones': {'enabled': True, 'spread': spread}}))
    for name in 'kraft-broker', 'kraft-controller':
        assert [one.get('minDomains') for one in pod_of(found, name)['spec']['topologySpreadConstraints']] == [zones]


def test_own_constraints_selectors_and_rights_take_the_place_of_the_charts():
    own = {'topologyKey': 'example.com/room', 'maxSkew': 2, 'whenUnsatisfiable': 'ScheduleAnyway'}
    text = chart.template({'zones': {'enabled': True, 'label': 'example.com/room', 'spread': 'required', 'createClusterRole': False},
                           'serviceAccount': {'name': 'granted'}, 'brokers': {'topologySpreadConstraints': [own]},
                           'config': {'replica.selector.class': 'none'}})
    found = chart.objects(text)
    assert pod_of(found, 'kraft-broker')['spec']['topologySpreadConstraints'] == [own]
    assert pod_of(found, 'kraft-controller')['spec']['topologySpreadConstraints'][0]['whenUnsatisfiable'] == 'DoNotSchedule'
    assert 'RackAware' not in text and 'kind: ClusterRole' not in text


def test_values_that_an_upgrade_reuses_may_lack_the_newer_keys():
    absent = {'hold': None, 'zones': None, 'networkPolicy': None, 'image': {'digest': None}, 'brokers': {'priorityClassName': None}}
    assert chart.template(absent) == chart.template({})
    assert chart.template(ZONED | {'zones': {'enabled': True, 'label': None, 'spread': None, 'createClusterRole': None}}) == chart.template(ZONED)


def test_the_digest_and_the_priority_class_reach_every_pod():
    found = chart.objects(chart.template(VARIANTS['zoned']))
    pods = {name: pod_of(found, name)['spec'] for kind, name in found if kind in ('Job', 'StatefulSet')}
    assert {one['image'] for pod in pods.values() for one in pod['containers'] + pod.get('initContainers', [])} == {f'kraft@{DIGEST}'}
    assert all(pod['priorityClassName'] == ('higher' if 'controller' in name else 'high') for name, pod in pods.items())


def test_the_network_policy_admits_nodes_and_hooks_and_others_only_to_their_ports():
    found = chart.objects(chart.template(chart.SECURED | {'networkPolicy': {'enabled': True, 'clients': [SHOP]}}))
    policy = found['NetworkPolicy', 'kraft']['spec']
    inside, *others = policy['ingress']
    apps = {pod_of(found, name)['metadata']['labels']['app'] for kind, name in found if kind in ('Job', 'StatefulSet')}
    assert {peer['podSelector']['matchLabels']['app'] for peer in inside['from']} == apps and 'ports' not in inside
    assert {rule['ports'][0]['port']: rule.get('from') for rule in others} == {9092: [SHOP], 9404: [{'podSelector': {}}], 9094: None}
    assert policy['policyTypes'] == ['Ingress'] and policy['podSelector'] == {'matchLabels': {'app': 'kraft'}}


@pytest.mark.parametrize('policy', [{}, {'enabled': False, 'closeControllers': None}])
def test_by_default_other_pods_reach_all_but_the_controllers_port(policy):
    found = chart.objects(chart.template(VARIANTS['backed-up'] | {'networkPolicy': policy}))
    rules, = (one['spec'] for (kind, _), one in found.items() if kind == 'NetworkPolicy')
    inside, metrics = rules['ingress']
    pods = [pod_of(found, name) for kind, name in found if kind in ('Job', 'StatefulSet')]
    pods.append(found['CronJob', 'kraft-backup']['spec']['jobTemplate']['spec']['template'])
    assert {peer['podSelector']['matchLabels']['app'] for peer in inside['from']} == {pod['metadata']['labels']['app'] for pod in pods}
    assert rules['podSelector'] == {'matchLabels': {'app': 'kraft', 'role': 'controller'}} and metrics == {'ports': [{'port': 9404}]}


def test_the_controllers_port_can_be_left_open():
    assert 'kind: NetworkPolicy' not in chart.template({'networkPolicy': {'closeControllers': False}})


def settings_of(values):
    """The last line of a key counts."""
    text = chart.objects(chart.template(values))['ConfigMap', 'kraft']['data']['server.properties']
    return dict(line.split('=', 1) for line in text.splitlines() if line)


@pytest.mark.parametrize('values', [{'sasl': {'secretName': 'logins', 'acls': False}}, {'config': {'authorizer.class.name': ''}}])
def test_turning_acls_off_is_a_choice_that_the_cluster_admits(values):
    assert settings_of(values)['authorizer.class.name'] == ''


@pytest.mark.parametrize(('config', 'networks'), [({}, '0.0.0.0/0,::/0'), ({'kraft.open.listener.networks': ''}, '')])
def test_pods_with_public_addresses_get_in_unless_the_values_say_otherwise(config, networks):
    assert settings_of({'config': config})['kraft.open.listener.networks'] == networks


@pytest.mark.parametrize(('values', 'mechanism', 'offers_plain'), [
    ({}, 'SCRAM-SHA-512', False), ({'tls': {'secretName': 'tls'}}, None, True),
    ({'config': {'sasl.enabled.mechanisms': 'OAUTHBEARER,SCRAM-SHA-256'}}, 'SCRAM-SHA-256', False),
    ({'config': {'listener.name.sasl_plaintext.plain.sasl.jaas.config': 'users'}}, 'SCRAM-SHA-512', True),
    ({'brokers': {'env': [{'name': 'KAFKA_CLIENT_USERS', 'value': 'shop'}]}}, 'SCRAM-SHA-512', True),
    ({'config': {'sasl.mechanism.inter.broker.protocol': 'PLAIN'}}, None, True), ({'config': {'sasl.mechanism.controller.protocol': 'PLAIN'}}, 'PLAIN', True)])
def test_nodes_use_scram_without_tls_unless_the_values_choose(values, mechanism, offers_plain):
    settings = settings_of({'sasl': {'secretName': 'logins'}} | values)
    assert (settings.get('sasl.mechanism.controller.protocol'), 'PLAIN' in settings['sasl.enabled.mechanisms']) == (mechanism, offers_plain)


OWN_TOKEN = {'env': [{'name': 'KRAFT_HTTP_TOKEN', 'valueFrom': {'secretKeyRef': {'name': 'own', 'key': 'k'}}}]}


@pytest.mark.parametrize(('values', 'secret'), [
    ({}, ('kraft-metrics', 'token')), ({'monitoring': {'podMonitor': True, 'consoleSecretName': 'console'}}, ('console', 'token')),
    ({'brokers': OWN_TOKEN, 'controllers': OWN_TOKEN}, ('own', 'k')), ({'config': {'kraft.http.token': 'sixteen-characters'}}, ('kraft-http', 'token')),
    ({'config': {'kraft.http.metrics': 'open'}}, None), ({'config': {'kraft.http.console': 'open'}}, None), ({'sasl': {'acls': False}}, None)])
def test_the_pod_monitor_has_the_token_of_nodes_that_withhold_names(values, secret):
    found = chart.objects(chart.template(SCRAPED | values))
    endpoint, = found['PodMonitor', 'kraft']['spec']['podMetricsEndpoints']
    assert endpoint.get('authorization') == (secret and {'credentials': {'name': secret[0], 'key': secret[1]}})
    assert (('Job', 'kraft-make-token') in found) == (values == {})
    for name in 'kraft-broker', 'kraft-controller':
        sources = [one['valueFrom']['secretKeyRef'] for one in pod_of(found, name)['spec']['containers'][0]['env'] if one['name'] == 'KRAFT_HTTP_TOKEN']
        if ('Secret', 'kraft-http') in found:
            assert not sources and found['Secret', 'kraft-http']['stringData'] == {'token': 'sixteen-characters'}
        else:
            assert [(one['name'], one['key']) for one in sources] == [secret] * bool(secret)
        assert (variables_of(pod_of(found, name)).get('KRAFT_HTTP_CONSOLE') == 'off') == (values == {})


@pytest.mark.parametrize('name, status, labels, message', [
    ('kubernetes.default.svc', 200, {ZONE: 'eu-1a'}, 'is in zone eu-1a'),
    ('kubernetes.default.svc', 200, {'other': 'eu-1a'}, f'kubectl label node host-1 {ZONE}=ZONE'),
    ('kubernetes.default.svc', 403, {}, 'may not get nodes'),
    ('kubernetes.default.svc', 500, {ZONE: 'eu-1a'}, '500'),
    ('other.example.com', 200, {ZONE: 'eu-1a'}, 'no answer from a verified API server'),
])
def test_a_broker_starts_only_with_the_zone_that_a_verified_server_names(name, status, labels, message, tmp_path):
    if not shutil.which('jq'):
        prerequisites.missing('jq')
    requests = []

    class Hosts(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            requests.append((self.path, self.headers['Authorization']))
            self.send_response(status)
            self.end_headers()
            self.wfile.write(json.dumps({'metadata': {'labels': labels}}).encode())

    authority = certificates.Authority(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(authority.issue('api', names=f'DNS:{name}').pem)
    access, zone = tmp_path / 'access', tmp_path / 'zone'
    access.mkdir()
    (access / 'token').write_text('of-the-pod')
    certificates.install(access / 'ca.crt', authority.cert)
    with http.server.HTTPServer((kraft.HOST, 0), Hosts) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.handle_request, daemon=True).start()
        done = subprocess.run(['bash', f'{chart.CHART}/files/lifecycle.sh', 'read-zone', access, zone], capture_output=True, text=True, env={
            'PATH': os.environ['PATH'], 'KRAFT_HEALTH_PROPERTIES': 'unused', 'HOST_NAME': 'host-1', 'ZONE_LABEL': ZONE,
            'KUBERNETES_SERVICE_HOST': kraft.HOST, 'KUBERNETES_SERVICE_PORT': str(server.server_port)})
    assert message in done.stderr
    assert (done.returncode, zone.exists() and zone.read_text()) == ((0, 'eu-1a\n') if 'is in zone' in message else (1, False))
    assert requests == ([] if 'verified' in message else [('/api/v1/nodes/host-1', 'Bearer of-the-pod')])


@pytest.fixture
def api_server(background, tmp_path):
    """The options that lead kubectl and helm to it."""
    client, peer, port = kraft.free_ports(3)
    authority = certificates.Authority(tmp_path)
    server, admin = authority.issue('server', names=f'DNS:kubernetes.default.svc,IP:{kraft.HOST}'), authority.issue('/O=system:masters/CN=admin')
    etcd, peers = f'http://{kraft.HOST}:{client}', f'http://{kraft.HOST}:{peer}'
    background(chart.program('etcd'), '--data-dir', tmp_path / 'etcd', '--unsafe-no-fsync', '--listen-client-urls', etcd, '--advertise-client-urls', etcd,
               '--listen-peer-urls', peers, '--initial-advertise-peer-urls', peers, '--initial-cluster', f'default={peers}')
    background(chart.program('kube-apiserver'), '--etcd-servers', etcd, '--bind-address', kraft.HOST, '--advertise-address', kraft.HOST, '--secure-port', port,
               '--endpoint-reconciler-type=none', '--tls-cert-file', server.cert, '--tls-private-key-file', server.key, '--client-ca-file', authority.cert,
               '--service-account-key-file', server.cert, '--service-account-signing-key-file', server.key, '--service-account-issuer', 'test',
               '--authorization-mode=RBAC', '--service-cluster-ip-range', '192.0.2.0/24')
    (tmp_path / 'config').write_text(json.dumps({
        'apiVersion': 'v1', 'kind': 'Config', 'current-context': 't', 'contexts': [{'name': 't', 'context': {'cluster': 't', 'user': 't'}}],
        'clusters': [{'name': 't', 'cluster': {'server': f'https://{kraft.HOST}:{port}', 'certificate-authority': authority.cert}}],
        'users': [{'name': 't', 'user': {'client-certificate': admin.cert, 'client-key': admin.key}}]}))
    certificates.install(tmp_path / 'ca.crt', authority.cert)
    options = ['--kubeconfig', tmp_path / 'config']
    ready = [chart.program('kubectl'), *options, 'get', '--raw', '/readyz']
    kraft.wait_for('the API server', lambda: subprocess.run(ready, capture_output=True).returncode == 0, 200, 1)
    return options


@pytest.mark.extended
def test_an_api_server_accepts_the_chart_and_the_manifests(api_server):
    def kubectl(*args, **options):
        return chart.run('kubectl', *api_server, '--warnings-as-errors', *args, **options)

    def helm_install(name, values, **options):
        return chart.run('helm', *api_server, 'upgrade', '--install', '--no-hooks', name, chart.CHART, '-n', name, '--values', '-',
                         input=json.dumps(values), **options)

    for kind in 'PodMonitor', 'PrometheusRule':
        kubectl('create', '-f', '-', input=json.dumps(chart.definition(kind)))
    for name in 'plain', *VARIANTS:
        if name != 'default':
            kubectl('create', 'namespace', name)
        kubectl('label', 'namespace', name, 'pod-security.kubernetes.io/warn=restricted')
    kubectl('apply', '-n', 'plain', '--validate=strict', '-k', PLAIN)
    for name, values in VARIANTS.items():
        kubectl('create', '-n', name, '--dry-run=server', '--validate=strict', '-f', '-', input=chart.template(values))
        helm_install(name, values)
    helm_install('default', {'brokers': {'replicas': 5}, 'update': {'strategy': 'OnDelete'}})

    def pod_template():
        return kubectl('get', '-n', 'small', 'statefulset/small-kraft-broker', '-o', 'jsonpath={.spec.template}')
    before = pod_template()
    for count in 2, 3:
        helm_install('small', VARIANTS['small'] | {'brokers': VARIANTS['small']['brokers'] | {'replicas': count}})
    properties = kubectl('get', '-n', 'small', 'configmap/small-kraft', '-o', r'jsonpath={.data.server\.properties}')
    assert 'log.dirs=' in properties and 'default.replication.factor' not in properties and 'min.insync.replicas' not in properties
    assert pod_template() == before

    shrink = 'patch', '-n', 'plain', 'statefulset/kraft-broker', '-p', '{"spec": {"replicas": 2}}'
    assert 'first drain' in kubectl(*shrink, check=False)
    assert 'first drain' in kubectl('scale', '-n', 'plain', 'statefulset/kraft-broker', '--replicas', 2, check=False)
    assert 'cannot be lowered' in kubectl('scale', '-n', 'plain', 'statefulset/kraft-controller', '--replicas', 2, check=False)
    kubectl('annotate', '-n', 'plain', 'statefulset/kraft-broker', 'kraft/drained-to=2')
    kubectl(*shrink)
    for count in 4, 0, 4:
        kubectl('scale', '-n', 'plain', 'statefulset/kraft-broker', '--replicas', count)


@pytest.mark.extended
def test_a_job_makes_the_token_of_prometheus_once(api_server, tmp_path):
    def kubectl(*args, **options):
        return chart.run('kubectl', *api_server, '-n', 'shop', *args, **options)

    found = chart.objects(chart.template(SCRAPED))
    container, = pod_of(found, 'kraft-make-token')['spec']['containers']
    command = [word.replace('$$', '$').replace('/etc/kraft-api', str(tmp_path)) for word in container['args']]
    variables = {one['name']: one.get('value', 'shop') for one in container['env']} | {
        'PATH': os.environ['PATH'], 'KRAFT_HEALTH_PROPERTIES': 'unused', 'KUBERNETES_SERVICE_HOST': kraft.HOST,
        'KUBERNETES_SERVICE_PORT': re.search(r':(\d+)"', (tmp_path / 'config').read_text())[1]}

    def job():
        return subprocess.run(command, env=variables, capture_output=True, text=True)
    kubectl('create', 'namespace', 'shop')
    kubectl('create', '-f', '-', input=json.dumps(found['ServiceAccount', 'kraft-make-token']))
    (tmp_path / 'token').write_text(kubectl('create', 'token', 'kraft-make-token'))
    refused = job()
    assert refused.returncode == 1 and re.search('403 Forbidden.*consoleSecretName', refused.stderr)
    for kind in 'Role', 'RoleBinding':
        kubectl('create', '-f', '-', input=json.dumps(found[kind, 'kraft-make-token']))
    kraft.wait_for('the right', lambda: job().returncode == 0, 60, 0.5)
    token = kubectl('get', 'secret/kraft-metrics', '-o', 'go-template={{.data.token | base64decode}}')
    assert re.fullmatch('[0-9a-f]{32}', token) and job().returncode == 0
    assert kubectl('get', 'secret/kraft-metrics', '-o', 'go-template={{.data.token | base64decode}}') == token


@pytest.mark.extended
def test_an_upgrade_sees_what_exists_and_keeps_the_files_that_pods_have_mounted(api_server):
    """No controller runs, so the test makes the pod."""
    def kubectl(*args, **options):
        return chart.run('kubectl', *api_server, *args, **options)

    def upgrade(values, **options):
        return chart.run('helm', *api_server, 'upgrade', '--install', '--no-hooks', 'kraft', chart.CHART, '--values', '-', input=json.dumps(values), **options)

    kubectl('create', 'configmap', 'empty')
    upgrade(ZONED)
    upgrade(ZONED | {'brokers': {'volumes': [{'name': name, 'configMap': {'name': name}} for name in ('empty', 'mistyped')]}})
    job = variables_of(pod_of(chart.objects(chart.run('helm', *api_server, 'get', 'hooks', 'kraft')), 'kraft-check-broker'))
    assert re.findall(r'ConfigMap (\w+)', job['NEEDS']) == ['mistyped']

    upgrade(ZONED)
    pod = json.loads(kubectl('get', 'statefulset/kraft-broker', '-o', 'jsonpath={.spec.template}'))
    pod['spec']['volumes'].append({'name': 'data', 'emptyDir': {}})
    kubectl('create', '-f', '-', input=json.dumps(
        {'apiVersion': 'v1', 'kind': 'Pod', 'metadata': pod['metadata'] | {'name': 'kraft-broker-0'}, 'spec': pod['spec']}))

    mounted = next(volume['configMap']['name'] for volume in pod['spec']['volumes'] if volume['name'] == 'config')
    for partitions in 2, 3:
        upgrade(ZONED | {'config': {'num.partitions': partitions}})
        assert 'num.partitions' not in kubectl('get', 'configmap', mounted, '-o', 'jsonpath={.data}')
    kubectl('delete', 'pods', '--all', '--force', '--grace-period=0')
    upgrade(ZONED | {'config': {'num.partitions': 3}})
    assert 'not found' in kubectl('get', 'configmap', mounted, check=False)


@pytest.mark.extended
def test_the_manual_holds_and_releases_pods_beside_the_release(api_server):
    """Upgrades leave the manual's ConfigMap alone, so no hold needs one."""
    def held():
        found = chart.run('kubectl', *api_server, 'get', 'configmap/kraft-hold', '--ignore-not-found', '-o', 'jsonpath={.data}')
        return sorted(json.loads(found or '{}'))

    states = []
    for command in re.findall(r'kubectl (\w+ configmap kraft-hold.*)', Path(kraft.TOP, 'docs/repair/container-repairs.md').read_text()):
        chart.run('kubectl', *api_server, *shlex.split(command))
        chart.run('helm', *api_server, 'upgrade', '--install', '--no-hooks', 'kraft', chart.CHART)
        states.append(held())
    controllers = [f'kraft-controller-{n}' for n in range(3)]
    assert states == [['kraft-broker-1'], [], controllers, controllers[1:], []]
