# SPDX-License-Identifier: Apache-2.0
"""Real S3 servers on loopback, with the same settings(), keys(), get(), stop() and start() as the mock."""
import hashlib
import http.client
import os
import shutil
import subprocess
import time
import urllib.parse
from xml.etree import ElementTree

import kraft
import prerequisites
from s3_signature import ACCESS_KEY, REGION, SECRET_KEY, authorization, broker_settings

INSTALLED = os.path.join(kraft.BUILD, 's3-servers', 'bin')  # by tests/run.sh --extended


class S3Server:
    """Use as a context manager. `root` is an empty directory."""
    name = None

    @classmethod
    def program(cls):
        """None if the server is not installed."""
        return shutil.which(cls.name, path=os.pathsep.join([INSTALLED, os.environ['PATH']]))

    @classmethod
    def need(cls) -> None:
        if not cls.program():
            prerequisites.missing(str(cls.name))

    def __init__(self, root, bucket='tier'):
        self.root, self.bucket, self.process = str(root), bucket, None
        self.port, self.internal_port = kraft.free_ports(2)
        self.endpoint = f'http://{kraft.HOST}:{self.port}'

    def __enter__(self):
        os.makedirs(self.root, exist_ok=True)
        try:
            self.launch()
            self.prepare()
            self.wait_for_success('PUT', '')
        except BaseException:
            self.stop()
            raise
        return self

    def __exit__(self, *failure):
        self.stop()

    def prepare(self):
        """What the first start needs before a bucket can be made."""

    def spawn(self, *arguments, **environment):
        with open(os.path.join(self.root, 'server.log'), 'ab') as log:
            self.process = subprocess.Popen([self.program(), *arguments], cwd=self.root, stdout=log, stderr=log, env={'HOME': self.root, **environment})

    def start(self):
        self.launch()
        self.wait_for_success('GET', '?list-type=2&max-keys=1')

    def stop(self):
        """kill -9."""
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def settings(self):
        return broker_settings(self.endpoint, self.bucket)

    def request(self, method, rest):
        """(status, body); `rest` follows the bucket's name in the URL."""
        target = f'/{self.bucket}{rest}'
        headers = {'host': f'{kraft.HOST}:{self.port}', 'x-amz-content-sha256': hashlib.sha256().hexdigest(),
                   'x-amz-date': time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}
        headers['authorization'] = authorization(method, target, headers, ACCESS_KEY, SECRET_KEY, REGION)
        connection = http.client.HTTPConnection(kraft.HOST, self.port, timeout=60)
        try:
            connection.request(method, target, headers=headers)
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def wait_for_success(self, method, rest):
        def succeeds():
            assert self.process.poll() is None, f'{self.name} ended; see {self.root}/server.log'
            try:
                return self.request(method, rest)[0] == 200
            except (OSError, http.client.HTTPException):
                return False
        kraft.wait_for(f'answer of {self.name}', succeeds, 60, 0.05)

    def get(self, key):
        status, body = self.request('GET', f'/{urllib.parse.quote(key)}')
        assert status in (200, 404), body
        return body if status == 200 else None

    def keys(self):
        found, query = [], {'list-type': 2}
        while True:
            status, body = self.request('GET', f'?{urllib.parse.urlencode(query, quote_via=urllib.parse.quote)}')
            assert status == 200, body
            page = ElementTree.fromstring(body)
            found += [key.text for key in page.iterfind('{*}Contents/{*}Key')]
            if page.findtext('{*}IsTruncated') != 'true':
                return sorted(found)
            query['continuation-token'] = page.findtext('{*}NextContinuationToken')


class Minio(S3Server):
    name = 'minio'

    def launch(self):
        os.makedirs(os.path.join(self.root, 'data'), exist_ok=True)
        self.spawn('server', '--quiet', '--address', f'{kraft.HOST}:{self.port}', 'data', MINIO_ROOT_USER=ACCESS_KEY,
                   MINIO_ROOT_PASSWORD=SECRET_KEY, MINIO_UPDATE='off', MINIO_BROWSER='off', MINIO_CALLHOME_ENABLE='off',
                   MINIO_KMS_SECRET_KEY=f'tier-key:{"A" * 43}=')


class Garage(S3Server):
    name = 'garage'

    def launch(self):
        settings = {'metadata_dir': 'meta', 'data_dir': 'data', 'db_engine': 'sqlite', 'replication_factor': 1, 'rpc_secret': SECRET_KEY,
                    'rpc_bind_addr': f'{kraft.HOST}:{self.internal_port}', 'rpc_public_addr': f'{kraft.HOST}:{self.internal_port}',
                    's3_api.s3_region': REGION, 's3_api.api_bind_addr': f'{kraft.HOST}:{self.port}'}
        with open(os.path.join(self.root, 'garage.toml'), 'w') as f:
            f.writelines(f'{name} = {value!r}\n' for name, value in settings.items())
        self.spawn('-c', 'garage.toml', 'server')

    def command(self, *arguments, check=True):
        done = subprocess.run([self.program(), '-c', 'garage.toml', *arguments], cwd=self.root, capture_output=True, text=True, timeout=60)
        assert not check or done.returncode == 0, done.stderr
        return done

    def prepare(self):
        kraft.wait_for('answer of garage', lambda: self.command('status', check=False).returncode == 0, 60, 0.05)
        node = self.command('node', 'id', '--quiet').stdout.partition('@')[0].strip()
        self.command('layout', 'assign', '--zone', 'test', '--capacity', '100G', node)
        self.command('layout', 'apply', '--version', '1')
        self.command('key', 'import', '--yes', ACCESS_KEY, SECRET_KEY)
        self.command('key', 'allow', '--create-bucket', ACCESS_KEY)
