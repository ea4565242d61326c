# SPDX-License-Identifier: Apache-2.0
"""The object stores as `kraft-admin tier check` exercises them: S3's protocol, retries, diagnoses and credentials."""
import calendar
import datetime
import email.utils
import json
import os
import re
import shutil
import ssl
import subprocess
import time
import urllib.parse
from pathlib import Path

import certificates
import kraft
import prerequisites
import pytest
from s3_mock import LoopbackServer, S3Mock, elements
from s3_servers import Garage, Minio
from s3_signature import ACCESS_KEY, SECRET_KEY

KEY_ID, SECRET = 'rsm.config.storage.aws.access.key.id', 'rsm.config.storage.aws.secret.access.key'
NO_KEYS = {KEY_ID: None, SECRET: None}
ALGORITHM, KMS_KEY = 'kraft.store.sse.algorithm', 'kraft.store.sse.kms.key.id'
STEPS = ['write', 'read', 'read a range', 'read a missing object', 'list', 'delete']


@pytest.fixture
def run_check(tmp_path):
    """Runs the command in an empty environment, so that it finds no credentials but those of the test."""
    def run(settings, *options, **environment):
        path = tmp_path / 'server.properties'
        path.write_text(''.join(f'{key}={value}\n' for key, value in settings.items() if value is not None))
        done = subprocess.run([kraft.tool('kraft-admin'), 'tier', 'check', path, *options], capture_output=True, text=True, timeout=100,
                              env={'HOME': str(tmp_path), **environment})
        assert SECRET_KEY not in done.stdout + done.stderr
        return done
    return run


@pytest.fixture
def check(run_check):
    """Returns the problems by step."""
    def run(settings, **environment):
        done = run_check(settings, '-o', 'json', **environment)
        assert done.returncode in (0, 1), done.stderr
        report = json.loads(done.stdout)
        problems = {step['step']: step['problem'] for step in report['steps'] if not step['passed']}
        assert report['usable'] == (not problems) == (done.returncode == 0)
        assert problems or [step['step'] for step in report['steps']] == STEPS
        assert all(problem in done.stderr for problem in problems.values())
        return problems
    return run


def test_a_directory_needs_no_setup(run_check, check, tmp_path):
    done = run_check({'rsm.config.storage.root': tmp_path / 'a/b', 'rsm.config.key.prefix': 'c/'})
    assert done.returncode == 0 and f'{tmp_path}/a/b/c (a directory) is usable' in done.stdout
    assert 'remote.log.storage.system.enable=true' in done.stderr
    assert [path.name for path in (tmp_path / 'a/b/c').rglob('*')] == ['.staging']
    assert 'cannot create the directory' in check({'rsm.config.storage.root': tmp_path / 'server.properties/x'})['write']


@pytest.mark.parametrize('encodes', [True, False])
def test_requests_are_signed_paged_and_share_a_connection(check, s3, encodes):
    s3.page_size, s3.encodes = 1, encodes
    s3.objects['other'] = b'stays'
    assert not check(s3.settings() | {'rsm.config.key.prefix': '/my data/a+b&c/', 'rsm.config.storage.s3.storage.class': 'STANDARD_IA'})
    assert s3.keys() == ['other'] and len(s3.sockets) == 1
    assert any('continuation-token' in url for _, url, _ in s3.requests)
    puts = [(url, headers['x-amz-storage-class']) for method, url, headers in s3.requests if method == 'PUT']
    assert len(puts) == 2 and all(url.startswith('/tier/my%20data/a%2Bb%26c/kraft-check/') and kind == 'STANDARD_IA' for url, kind in puts)


def test_the_bucket_can_be_in_the_host_name(check, s3):
    """The mock acts as the proxy, so the name is never looked up."""
    def as_path_style(handler):
        url = urllib.parse.urlsplit(handler.path)
        assert url.netloc == handler.headers['host'] == 'tier.s3.invalid'
        handler.path = handler.path.removeprefix('http://tier.s3.invalid')
        authenticate(handler)
        handler.path = f'/tier{handler.path}'
    authenticate, s3.authenticate = s3.authenticate, lambda handler: None
    s3.intercept(as_path_style)
    settings = {'rsm.config.storage.s3.endpoint.url': 'http://s3.invalid', 'rsm.config.storage.s3.path.style.access.enabled': 'false'}
    assert not check(s3.settings() | settings, http_proxy=s3.endpoint)


def test_brief_failures_are_retried(check, s3):
    rules = [s3.fail(503, 'SlowDown', method='PUT', pattern='small', times=1), s3.fail(400, 'RequestTimeout', method='PUT', pattern='large', times=1),
             s3.cut(method='PUT', pattern='large', times=1), s3.cut(method='GET', pattern='large', times=1),
             s3.cut(method='GET', pattern='list-type', times=1), s3.fail(500, 'InternalError', method='DELETE', times=1),
             s3.intercept(lambda handler: (502, b'<html>Bad <b>Gateway</html>'), pattern='missing', times=1)]
    assert not check(s3.settings())
    assert all(rule.hits == 1 for rule in rules)


def test_retries_are_bounded(check, s3):
    rule = s3.fail(503, 'SlowDown')
    assert 'HTTP 503 SlowDown' in check(s3.settings())['write']
    assert rule.hits == 4


def test_a_silent_or_stopped_server_is_named(check, s3):
    s3.hold()
    assert f'{s3.endpoint} does not respond' in check(s3.settings() | {'kraft.store.timeout.ms': 100})['write']
    s3.stop()
    assert f'{s3.endpoint} is unreachable' in check(s3.settings())['write']


@pytest.mark.parametrize('change, advice', [
    ({'rsm.config.storage.s3.bucket.name': 'typo'}, 'the bucket does not exist'),
    ({'rsm.config.storage.s3.region': 'eu-west-1'}, 'set rsm.config.storage.s3.region=us-east-1'),
    ({SECRET: 'wrong'}, 'the secret key is wrong'),
    ({KEY_ID: 'unknown'}, 'does not know the access key; the credentials come from the configuration'),
    (NO_KEYS, 'no credentials: set'),
])
def test_a_wrong_setting_is_named(check, s3, change, advice):
    problems = check(s3.settings() | change)
    assert list(problems) == ['write'] and advice in problems['write']


def error(status, code):
    return status, f'<Error>{elements(Code=code)}</Error>'.encode()


@pytest.mark.parametrize('method, pattern, response, step, advice', [
    ('PUT', '', error(403, 'RequestTimeTooSkewed'), 'write', 'clocks'),
    ('PUT', '', (301, b'', {'x-amz-bucket-region': 'eu-north-1'}), 'write', 'region=eu-north-1'),
    ('PUT', '', (200, b'<html>Log in</html>'), 'write', 'not that of an S3 server'),
    ('PUT', 'large', (413, b'x' * 100000), 'write', 'HTTP 413'),
    ('GET', 'large', error(403, 'InvalidObjectState'), 'read', 'archived'),
    ('GET', 'large', (200, b'x' * 2**21), 'read', 'other bytes'),
    ('GET', 'large', (200, b'x' * 4096), 'read a range', 'ignores the Range header'),
    ('GET', 'large', (206, b'x' * 4096, {'Content-Range': 'bytes 0-4095/9999'}), 'read a range', 'ignores the Range header'),
    ('GET', 'missing', error(403, 'AccessDenied'), 'read a missing object', 's3:ListBucket'),
    ('GET', 'missing', (404, b'no such route'), 'read a missing object', 'names the S3 API'),
    ('GET', 'list-type', (200, b'<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>'), 'list', 'cuts a listing short'),
    ('GET', 'list-type', (200, b'<!DOCTYPE a [<!ENTITY b "c">]><ListBucketResult/>'), 'list', 'not that of an S3 server'),
    ('GET', 'list-type', (200, b'<ListBucketResult>' + b'<a>' * 5000), 'list', 'not that of an S3 server'),
    ('GET', 'list-type', (200, b'<ListBucketResult/>'), 'list', 'does not show'),
    ('DELETE', '', error(403, 'AccessDenied'), 'delete', 's3:DeleteObject'),
    ('DELETE', '', (204, b''), 'delete', 'can still be read'),
], ids=lambda value: value if isinstance(value, str) else value[0])
def test_a_faulty_server_is_diagnosed(check, s3, method, pattern, response, step, advice):
    s3.intercept(lambda handler: response, method, pattern)
    assert advice in check(s3.settings())[step]
    assert step == 'delete' or not s3.keys()


@pytest.mark.parametrize('change, advice', [
    ({'rsm.config.storage.s3.endpoint.url': f'http://user:{SECRET_KEY}@127.0.0.1:1'}, 'without a user name'),
    ({'rsm.config.storage.s3.bucket.name': 's3://tier'}, 'must be a plain name'),
    ({'rsm.config.storage.root': '/somewhere'}, 'keep one'),
    ({'rsm.config.key.prefix': 'a/../b'}, 'rsm.config.key.prefix must be'),
    ({'rsm.config.storage.s3.storage.class': 'GLACIER'}, 'archive'),
    ({'rsm.config.encryption.enabled': 'true'}, 'does not encrypt'),
    ({'rsm.config.encryption.enabled': 'yes'}, 'does not encrypt'),
    ({ALGORITHM: 'kms'}, 'must be AES256'),
    ({ALGORITHM: 'AES256', KMS_KEY: 'k'}, 'needs kraft.store.sse.algorithm=aws:kms'),
    ({KMS_KEY: 'a\\nb: c'}, 'must be the id'),
    ({KMS_KEY: 'k', 'rsm.config.storage.s3.bucket.name': None, 'rsm.config.storage.root': '/somewhere'}, 'does not encrypt a directory'),
    ({'kraft.store.credentials.lookup': 'yes'}, 'must be none'),
    ({SECRET: None}, 'must be set together'),
    ({'rsm.config.storage.s3.bucket.name': None}, 'no store is configured'),
])
def test_a_bad_configuration_sends_nothing(run_check, s3, change, advice):
    done = run_check(s3.settings() | change)
    assert done.returncode == 2 and advice in done.stderr and not s3.requests


def test_settings_without_effect_are_named_wherever_they_come_from(run_check, cluster, s3):
    settings = s3.settings() | {'rsm.config.chunk.size': 1, 'rsm.config.storage.backend.class': 'x', 'rsm.config.storage.aws.credentials.file': 'x'}
    environment = {'KAFKA_RSM_CONFIG_COMPRESSION_ENABLED': 'true', 'KRAFT_STORE_SSE_ALGORITM': 'AES256'}
    node = cluster.add(1, extra=settings)
    node.write_config()
    option = ('--override', 'rsm.config.fetch.chunk.cache.size=1')
    server = subprocess.run([node.program, '--check-config', *option, node.config], capture_output=True, text=True, env=environment)
    for done in (server, run_check(settings, *option, **environment)):
        assert done.returncode == 0 and re.findall(r'warning: (?:unknown )?key (\S+)', done.stdout + done.stderr) == [
            'rsm.config.chunk.size', 'rsm.config.storage.backend.class', 'rsm.config.storage.aws.credentials.file',
            'rsm.config.fetch.chunk.cache.size', 'rsm.config.compression.enabled', 'kraft.store.sse.algoritm']
    s3.requests.clear()
    assert 'does not encrypt' in run_check(s3.settings(), KAFKA_RSM_CONFIG_ENCRYPTION_ENABLED='true').stderr and not s3.requests


def test_a_bucket_that_demands_encryption_gets_the_headers(check, s3):
    header, key = 'x-amz-server-side-encryption', 'arn:aws:kms:us-east-1:1:alias/a'
    policy = s3.intercept(lambda handler: None if handler.headers[header] else error(403, 'AccessDenied'), 'PUT')
    assert ALGORITHM in check(s3.settings())['write']
    for change, sent in [({ALGORITHM: 'aes256'}, ('AES256', None)), ({KMS_KEY: key}, ('aws:kms', key))]:
        s3.requests.clear()
        assert not check(s3.settings() | change)
        assert all((headers[header], headers[f'{header}-aws-kms-key-id']) == (sent if method == 'PUT' else (None, None))
                   for method, _, headers in s3.requests)
    policy.release()
    assert not s3.keys()


@pytest.mark.parametrize('confirmation', [{}, {'x-amz-server-side-encryption': 'AES256'}], ids=['none', 'another'])
def test_a_store_that_ignores_the_kms_key_gets_no_data(check, s3, confirmation):
    def keep(handler):
        s3.objects[urllib.parse.unquote(handler.path).split('/', 2)[2]] = handler.body
        bodies.append(handler.body)
        return 200, b'', {'ETag': '"1"', **confirmation}
    bodies = []
    s3.intercept(keep, 'PUT')
    assert 'confirms no encryption' in check(s3.settings() | {KMS_KEY: 'alias/a'})['write']
    assert set(bodies) == {b'probe'} and not s3.keys()


def test_settings_of_aws_tools_that_are_not_followed_are_named(run_check, s3, tmp_path):
    settings = s3.settings()
    endpoint = settings['rsm.config.storage.s3.endpoint.url']
    assert 'no effect' not in run_check(settings, AWS_ENDPOINT_URL=endpoint).stderr
    variables = {'AWS_ENDPOINT_URL': f'{endpoint}/a', 'AWS_ENDPOINT_URL_S3': f'{endpoint}/b', 'AWS_DEFAULT_REGION': 'eu-north-1', 'AWS_CA_BUNDLE': 'ca.pem'}
    done = run_check(settings, **variables)
    assert done.returncode == 0 and all(f'{name} has no effect' in done.stderr for name in variables)
    (tmp_path / '.aws').mkdir()
    (tmp_path / '.aws/config').write_text(f'[default]\nregion=eu-north-1\naws_access_key_id={ACCESS_KEY}\naws_secret_access_key={SECRET_KEY}\n')
    assert "a profile's region" in run_check(settings | NO_KEYS | {'rsm.config.storage.s3.region': None}).stderr


def test_a_role_that_is_not_assumed_is_named_without_its_value(run_check, s3, tmp_path):
    keys, settings = f'aws_access_key_id={ACCESS_KEY}\naws_secret_access_key={SECRET_KEY}\n', s3.settings() | NO_KEYS
    credentials, config = tmp_path / '.aws/credentials', tmp_path / '.aws/config'
    credentials.parent.mkdir()
    credentials.write_text(f'[default]\n{keys}# role_arn=a\noutput=json\n[other]\nrole_arn=a\n')
    assert 'no effect' not in run_check(settings, AWS_PAGER='less', AWS_PROFILE='default', AWS_ROLE_ARN='').stderr
    credentials.write_text(f'[default]\n{keys}role_arn=hidden\nHidden0Key:hidden\n')
    config.write_text('[default]\ncredential_process=hidden\nuse_fips_endpoint=hidden\n')
    done = run_check(settings, AWS_ROLE_ARN='hidden', AWS_CONTAINER_CREDENTIALS_RELATIVE_URI='hidden')
    assert done.returncode == 0 and 'hidden' not in done.stderr.lower()
    assert re.findall(r'(\w+)(?: in \S+)? has no effect', done.stderr) == [
        'role_arn', 'line', 'credential_process', 'use_fips_endpoint', 'AWS_ROLE_ARN', 'AWS_CONTAINER_CREDENTIALS_RELATIVE_URI']
    assert 'AWS_PROFILE has no effect' in run_check(s3.settings(), AWS_PROFILE='other').stderr


@pytest.mark.parametrize('ahead, refusal, warning', [(7200, error(403, 'RequestTimeTooSkewed'), "behind the store's"),
                                                     (-200000, error(400, 'InvalidRequest'), "ahead of the store's")], ids=['behind', 'ahead'])
def test_requests_are_signed_by_the_clock_of_the_store(run_check, s3, ahead, refusal, warning):
    def judge(handler):
        handler.date_time_string = lambda: email.utils.formatdate(time.time() + ahead, usegmt=True)
        signed = calendar.timegm(time.strptime(handler.headers['x-amz-date'], '%Y%m%dT%H%M%SZ'))
        if abs(signed - time.time() - ahead) < 900:
            return None
        refused.append(handler.path)
        return refusal
    refused = []
    s3.intercept(judge)
    done = run_check(s3.settings())
    assert done.returncode == 0 and warning in done.stderr and len(refused) == 1


def test_objects_of_other_programs_hide_no_topic(cluster, s3):
    node = cluster.single(extra=s3.settings())
    kraft.admin(node.address, 'topics', 'create', 'orders', '-c', 'remote.storage.enable=true')
    kraft.wait_for('the topic in the store', lambda: 'orders' in kraft.admin(node.address, 'tier', 'list').stdout, 60, 0.1)
    with s3.lock:
        s3.objects |= dict.fromkeys(['scan\x08.pdf', 'uploads/scan\x08.pdf', 'zpayroll/march.csv', *(f'zlogs/{i}' for i in range(5002))], b'x')
    s3.fail(403, 'AccessDenied', pattern='prefix=zpayroll')
    done = kraft.admin(node.address, 'tier', 'list')
    assert 'orders' in done.stdout and 'not searched for topics: zlogs/, zpayroll/ (' in done.stderr
    s3.fail(503, 'SlowDown', pattern='prefix=uploads')
    assert 'SlowDown' in kraft.admin(node.address, 'tier', 'list', check=False).stderr


def test_https_verifies_the_server(check, tmp_path):
    authority = certificates.Authority(tmp_path)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(authority.issue('s3').pem)
    with S3Mock(tls=context) as s3:
        assert 'kraft.store.ca.file' in check(s3.settings())['write'] and not s3.requests
        assert not check(s3.settings() | {'kraft.store.ca.file': authority.cert})
        assert not check(s3.settings(), SSL_CERT_FILE=authority.cert)


def test_credentials_come_from_the_environment_or_a_file(check, s3, tmp_path):
    s3.credentials['temporary'] = (SECRET_KEY, 'to/ken==')
    settings = s3.settings() | NO_KEYS
    (tmp_path / '.aws').mkdir()
    (tmp_path / '.aws/credentials').write_text(f'[default]\naws_access_key_id = unknown\naws_secret_access_key = x\n\n[ tier ]\r\n# a = b\r\n'
                                               f'aws_access_key_id=temporary\r\naws_secret_access_key = {SECRET_KEY}\r\naws_session_token = to/ken==')
    assert f'come from the file {tmp_path}/.aws/credentials' in check(settings)['write']
    assert not check(settings, AWS_PROFILE='tier')
    assert not check(settings, AWS_ACCESS_KEY_ID='temporary', AWS_SECRET_ACCESS_KEY=SECRET_KEY, AWS_SESSION_TOKEN='to/ken==')
    assert 'control character' in check(settings, AWS_ACCESS_KEY_ID='a\r\nb: c', AWS_SECRET_ACCESS_KEY='d')['write']
    assert 'no-break space' in check(settings, AWS_ACCESS_KEY_ID='\u00a0a', AWS_SECRET_ACCESS_KEY='d')['write']


def test_credentials_are_read_as_tools_and_editors_write_them(check, s3, tmp_path):
    s3.credentials = {'temporary': (SECRET_KEY, 'to/ken==')}
    token, path = 'rsm.config.storage.aws.session.token', tmp_path / 'keys'
    keys = f'aws_access_key_id = temporary\naws_secret_access_key = {SECRET_KEY}\naws_session_token = to/ken==\n'
    document = {'AccessKeyId': 'temporary', 'SecretAccessKey': SECRET_KEY, 'SessionToken': 'to/ken=='}
    for text in [f'[default] # comment\n{keys}[other];\naws_session_token = x', f'[profile default]\r{keys}'.replace('\n', ' ; comment\r'),
                 f'[default]\n{keys}'.replace(' =', ':').replace('session', 'security'), json.dumps(document), json.dumps({'Credentials': document}),
                 f'export AWS_ACCESS_KEY_ID="temporary"\nexport AWS_SECRET_ACCESS_KEY={SECRET_KEY}\nexport AWS_SESSION_TOKEN=\'to/ken==\'',
                 f'{KEY_ID}=temporary\n{SECRET}={SECRET_KEY}\n{token}=to/ken\\=\\=']:
        for encoding in ('utf-8-sig', 'utf-16'):
            path.write_text(text, encoding=encoding)
            assert not check(s3.settings() | NO_KEYS | {'rsm.config.storage.aws.credentials.file': path}), text
    assert not check(s3.settings() | {KEY_ID: 'temporary', token: 'to/ken=='})
    assert not check(s3.settings() | NO_KEYS, AWS_ACCESS_KEY='temporary\n', AWS_SECRET_KEY=f'{SECRET_KEY}\r\n', AWS_SECURITY_TOKEN='to/ken==\n')
    path.write_text(f'[profile a]\n{keys}[profile b]\ncredential_process = x\n')
    assert not check(s3.settings() | NO_KEYS, AWS_CONFIG_FILE='~/keys', AWS_DEFAULT_PROFILE='a')
    assert 'does not support credential_process' in check(s3.settings() | NO_KEYS, AWS_CONFIG_FILE=path, AWS_PROFILE='b')['write']


def test_a_rotated_credentials_file_is_read_again(check, s3, tmp_path):
    def rotate(handler):
        s3.credentials = {'next': ('its secret', None)}
        path.write_text(f'{KEY_ID}=next\n{SECRET}=its secret\n')
    path = tmp_path / 'keys'
    path.write_text(f'{KEY_ID}={ACCESS_KEY}\n{SECRET}={SECRET_KEY}\n')
    s3.intercept(rotate, 'DELETE', times=1)
    assert not check(s3.settings() | NO_KEYS | {'rsm.config.storage.aws.credentials.file': path}, AWS_ACCESS_KEY_ID='ignored')


def test_broken_json_is_named_without_its_secret(check, s3, tmp_path):
    (tmp_path / 'keys').write_text(f'{{"AccessKeyId": "{ACCESS_KEY}",\n"SecretAccessKey" "{SECRET_KEY}"}}')
    assert 'line 2 is not valid JSON' in check(s3.settings() | NO_KEYS | {'rsm.config.storage.aws.credentials.file': tmp_path / 'keys'})['write']


class Issuer(LoopbackServer):
    """Plays STS, a container's agent and the instance metadata service, and registers what it issues with the mock."""

    def __init__(self, s3):
        super().__init__()
        self.s3, self.issued, self.lifetime, self.zone = s3, 0, 3600, datetime.UTC

    def issue(self, token_name):
        self.issued += 1
        key = f'issued-{self.issued}'
        self.s3.credentials[key] = (SECRET_KEY, f'token of {key}')
        return {'AccessKeyId': key, 'SecretAccessKey': SECRET_KEY, token_name: f'token of {key}',
                'Expiration': datetime.datetime.fromtimestamp(time.time() + self.lifetime, self.zone).isoformat().replace('+00:00', 'Z')}

    def serve(self, handler):
        request, form = (handler.command, handler.path), dict(urllib.parse.parse_qsl(handler.body.decode()))
        roles = '/latest/meta-data/iam/security-credentials/'
        in_session = handler.headers['x-aws-ec2-metadata-token'] == 'session'
        if request == ('POST', '/') and (form['Action'], form['RoleArn'], form['WebIdentityToken']) == ('AssumeRoleWithWebIdentity', 'arn:a/b', 'j+w.t'):
            body = f'<Response><Result><Credentials>{elements(**self.issue("SessionToken"))}</Credentials></Result></Response>'
        elif request == ('PUT', '/latest/api/token') and handler.headers['x-aws-ec2-metadata-token-ttl-seconds']:
            body = 'session'
        elif request == ('GET', roles) and in_session:
            body = 'role\n'
        elif (request == ('GET', f'{roles}role') and in_session) or (request == ('GET', '/pod') and handler.headers['authorization'] == 'j+w.t'):
            body = json.dumps(self.issue('Token'))
        else:
            return handler.reply(403, f'<ErrorResponse><Error>{elements(Code="AccessDenied")}</Error></ErrorResponse>'.encode())
        return handler.reply(200, body.encode())

    def settings(self, lookup):
        return self.s3.settings() | NO_KEYS | {'kraft.store.credentials.lookup': lookup, 'kraft.store.credentials.endpoint.url': self.endpoint}


@pytest.fixture
def issuer(s3):
    with Issuer(s3) as server:
        yield server


@pytest.mark.parametrize('lookup', ['web-identity', 'container', 'instance'])
def test_a_lookup_runs_only_on_request_and_again_after_a_rejection(check, s3, issuer, tmp_path, lookup):
    token = tmp_path / 'token'
    token.write_text('j+w.t\n')
    environment = {'AWS_ROLE_ARN': 'arn:a/b', 'AWS_WEB_IDENTITY_TOKEN_FILE': token, 'AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE': token,
                   'AWS_CONTAINER_CREDENTIALS_RELATIVE_URI': '/pod'}
    assert 'no credentials' in check(issuer.settings(None), **environment)['write'] and not issuer.sockets
    s3.fail(400, 'ExpiredToken', method='DELETE', times=1)
    assert not check(issuer.settings(lookup), **environment)
    assert issuer.issued == 2


def test_a_failed_lookup_is_explained(check, issuer):
    assert 'HTTP 403 AccessDenied' in check(issuer.settings('container'))['write']
    assert 'AWS_ROLE_ARN' in check(issuer.settings('web-identity'))['write']


def test_only_the_store_decides_that_credentials_have_expired(check, s3, issuer):
    issuer.lifetime = -180
    assert not check(issuer.settings('instance')) and issuer.issued == 1
    s3.fail(400, 'ExpiredToken')
    assert 'has expired' in check(issuer.settings('instance'))['write']


@pytest.mark.extended
def test_credentials_are_refreshed_before_they_expire(check, s3, issuer):
    issuer.lifetime, issuer.zone = 20, datetime.timezone(datetime.timedelta(hours=5, minutes=30))
    s3.intercept(lambda handler: time.sleep(11), 'PUT', times=1)
    assert not check(issuer.settings('instance'))
    assert 'Credential=issued-2/' in s3.requests[1][2]['authorization']


def test_a_broker_checks_its_settings_and_hides_its_secrets(cluster, s3):
    node = cluster.single(extra=s3.settings())
    described = kraft.admin(node.address, 'configs', 'describe', '--broker', '1', '--all').stdout
    assert s3.endpoint in described and SECRET in described
    with open(f'/proc/{node.process.pid}/maps') as maps:
        assert 'libcurl' not in maps.read()
    node.stop()
    assert 's3://tier' in node.log_tail(1000)
    assert SECRET_KEY not in described + node.log_tail(1000) and ACCESS_KEY not in described
    done = subprocess.run([node.program, '--check-config', '--override', f'{SECRET}=', node.config], capture_output=True, text=True)
    assert done.returncode == 2 and 'must be set together' in done.stderr


@pytest.mark.extended
@pytest.mark.parametrize('kind', [Minio, Garage])
def test_real_servers_pass_the_check_and_are_diagnosed(check, tmp_path, kind):
    kind.need()
    with kind(os.path.join(tmp_path, 'server')) as server:
        assert not check(server.settings() | {'rsm.config.key.prefix': 'my data/a+b&c'})
        assert not server.keys()
        assert 'the bucket does not exist' in check(server.settings() | {'rsm.config.storage.s3.bucket.name': 'typo'})['write']
        assert 'secret' in check(server.settings() | {SECRET: 'wrong'})['write']
        assert 'access key' in check(server.settings() | {KEY_ID: 'GK' + '0' * 24})['write']
        for encryption in ({ALGORITHM: 'AES256'}, {KMS_KEY: 'tier-key'}):
            problems = check(server.settings() | encryption)
            assert not problems if kind is Minio else 'confirms no encryption' in problems['write']


@pytest.mark.extended
def test_the_compose_file_prepares_a_bucket_that_its_brokers_can_use(check, background, tmp_path):
    """Runs the file's Garage and its script as processes on loopback."""
    has_compose = shutil.which('docker') and subprocess.run(['docker', 'compose', 'version'], capture_output=True).returncode == 0
    if not Garage.program() or not has_compose:
        prerequisites.missing('garage, and docker compose to read the files')
    deploy = Path(kraft.TOP, 'deploy')
    merged = subprocess.check_output(['docker', 'compose', '-f', 'compose.yaml', '-f', 'compose.tiered.yaml', 'config', '--format', 'json'], cwd=deploy)
    services = json.loads(merged)['services']
    ports = dict(zip(('3900', '3901', '3903'), kraft.free_ports(3)))

    def on_loopback(text):
        return re.sub(r'[\w.]+:(390\d)', lambda match: f'{kraft.HOST}:{ports[match[1]]}', str(text)).replace('/var/lib/garage', str(tmp_path))

    def environment(service):
        return {name: on_loopback(value) for name, value in services[service]['environment'].items()}
    (tmp_path / 'garage.toml').write_text(on_loopback((deploy / 'garage/garage.toml').read_text()))
    background(Garage.program(), '-c', tmp_path / 'garage.toml', 'server')
    for _ in range(2):
        subprocess.run([deploy / 'garage/create-bucket.sh', on_loopback(services['create-bucket']['command'][-1])], check=True,
                       env={'PATH': os.environ['PATH'], **environment('create-bucket')})
    assert not check({}, **environment('kafka-1'))
    assert environment('controller-1')['KAFKA_REMOTE_LOG_STORAGE_SYSTEM_ENABLE'] == 'true'
