# SPDX-License-Identifier: Apache-2.0
"""AWS Signature Version 4, written apart from Kraft's, for the S3 mock and for talking to real servers."""
import hashlib
import hmac
import urllib.parse

REGION = 'us-east-1'
ACCESS_KEY = 'GK' + '0123456789ab' * 2  # the form that Garage demands
SECRET_KEY = '0123456789abcdef' * 4


def canonical_query(query):
    pairs = urllib.parse.parse_qsl(query, keep_blank_values=True)
    return '&'.join(sorted(f'{urllib.parse.quote(name, safe="")}={urllib.parse.quote(value, safe="")}' for name, value in pairs))


def authorization(method, target, headers, access_key, secret_key, region):
    """The Authorization header of a request whose signed headers, with lower-case names, are `headers`."""
    path, _, query = target.partition('?')
    names = sorted(headers)
    request = [method, urllib.parse.quote(urllib.parse.unquote(path)), canonical_query(query),
               *(f'{name}:{headers[name]}' for name in names), '', ';'.join(names), headers['x-amz-content-sha256']]
    scope = [headers['x-amz-date'][:8], region, 's3', 'aws4_request']
    text = ['AWS4-HMAC-SHA256', headers['x-amz-date'], '/'.join(scope), hashlib.sha256('\n'.join(request).encode()).hexdigest()]
    key = f'AWS4{secret_key}'.encode()
    for part in (*scope, '\n'.join(text)):
        key = hmac.digest(key, part.encode(), 'sha256')
    return f'AWS4-HMAC-SHA256 Credential={access_key}/{"/".join(scope)}, SignedHeaders={";".join(names)}, Signature={key.hex()}'


def broker_settings(endpoint, bucket):
    return {'remote.log.storage.system.enable': 'true', 'rsm.config.storage.s3.bucket.name': bucket,
            'rsm.config.storage.s3.endpoint.url': endpoint, 'rsm.config.storage.s3.region': REGION,
            'rsm.config.storage.aws.access.key.id': ACCESS_KEY, 'rsm.config.storage.aws.secret.access.key': SECRET_KEY}
