# SPDX-License-Identifier: Apache-2.0
"""SASL for tests: settings of nodes and clients, a client that logs in by hand, and an OAuth provider on loopback."""
import base64
import functools
import hashlib
import hmac
import http.server
import json
import pathlib
import re
import ssl
import threading
import time

import certificates
import kraft
import wire

HANDSHAKE, AUTHENTICATE = 17, 36
UNSUPPORTED_MECHANISM, ILLEGAL_STATE, FAILED = 33, 34, 58
MECHANISMS = ('PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER')
PASSWORDS = {'node': 'node-secret', 'alice': 'alice-secret'}
ADD_SCRAM = [f'--add-scram={m}=[name={user},password={password}]' for m in MECHANISMS[1:3] for user, password in PASSWORDS.items()]
PACKAGE = 'org.apache.kafka.common.security.'
MODULES = {'PLAIN': 'plain.PlainLoginModule', 'SCRAM': 'scram.ScramLoginModule', 'OAUTH': 'oauthbearer.OAuthBearerLoginModule'}
salted_password = functools.cache(hashlib.pbkdf2_hmac)


def jaas(mechanism, **options):
    return ' '.join([PACKAGE + MODULES[mechanism[:5]], 'required', *(f'{key}="{value}"' for key, value in options.items())]) + ';'


def login_entry(mechanism, user, password=None, **options):
    names = ('clientId', 'clientSecret') if mechanism == 'OAUTHBEARER' else ('username', 'password')
    return jaas(mechanism, **dict(zip(names, (user, password or PASSWORDS[user]), strict=True)), **options)


def listener_settings(name, mechanisms):
    """The listener knows the users of PASSWORDS, and nodes log in to it as `node`."""
    prefix, users = f'listener.name.{name.lower()}.', {f'user_{user}': password for user, password in PASSWORDS.items()}
    entries = {f'{prefix}{m.lower()}.sasl.jaas.config': login_entry(m, 'node', **(users if m == 'PLAIN' else {})) for m in mechanisms}
    return {f'{prefix}sasl.enabled.mechanisms': ','.join(mechanisms), **entries}


def add_listeners(node, settings, controller='PLAINTEXT', **protocols):
    """Gives a broker more listeners, whose ports are in node.ports. Its PLAINTEXT listener stays, for the test's own use."""
    node.ports = {'PLAINTEXT': node.port, **dict(zip(protocols, kraft.free_ports(len(protocols)), strict=True))} if 'broker' in node.roles else {}
    if 'controller' in node.roles:
        node.ports['CONTROLLER'] = node.controller_port
    protocols = {'PLAINTEXT': 'PLAINTEXT', 'CONTROLLER': controller, **protocols}
    node.extra = {**node.extra, 'listeners': ','.join(f'{name}://{kraft.HOST}:{port}' for name, port in node.ports.items()),
                  'listener.security.protocol.map': ','.join(f'{name}:{protocol}' for name, protocol in protocols.items()), **settings}
    node.write_config()
    return node


def single(cluster, settings, options=ADD_SCRAM, **protocols):
    """A formatted combined node that is not started yet."""
    node = add_listeners(cluster.add(1), settings, **protocols)
    node.format(cluster.cluster_id, '--standalone', *options)
    return node


def client_file(path, mechanism, user='alice', password=None, extra=None):
    settings = {'security.protocol': 'SASL_PLAINTEXT', 'sasl.mechanism': mechanism, 'sasl.jaas.config': login_entry(mechanism, user, password), **(extra or {})}
    pathlib.Path(path).write_text(''.join(f'{key}={value}\n' for key, value in settings.items()))
    return str(path)


def scram_final(mechanism, password, client_first, server_first):
    """The client's final message, and the one that the server must answer with."""
    digest = 'sha' + mechanism[-3:]
    nonce, salt, iterations = (field[2:] for field in server_first.split(b','))
    salted = salted_password(digest, password.encode(), base64.b64decode(salt), int(iterations))
    head, key = b'c=biws,r=' + nonce, hmac.digest(salted, b'Client Key', digest)
    transcript = b','.join([client_first.split(b',', 2)[2], server_first, head])
    proof = bytes(a ^ b for a, b in zip(key, hmac.digest(hashlib.new(digest, key).digest(), transcript, digest), strict=True))
    signature = hmac.digest(hmac.digest(salted, b'Server Key', digest), transcript, digest)
    return head + b',p=' + base64.b64encode(proof), b'v=' + base64.b64encode(signature)


class Client(wire.Client):
    """After a step, `error`, `text` and `lifetime` are those of its response."""

    def handshake(self, mechanism, version=1):
        self.error = self.call(HANDSHAKE, version, wire.string(mechanism)).i16()
        return self.error

    def authenticate(self, message):
        r = self.call(AUTHENTICATE, 1, wire.data(message))
        self.error, self.text, reply, self.lifetime = r.i16(), r.string(), r.bytes(), r.i64()
        return reply

    def login(self, mechanism, user='alice', secret=None):
        """Returns the error code. `secret` is a password or a token."""
        secret = secret or PASSWORDS[user]
        if self.handshake(mechanism):
            return self.error
        if mechanism == 'PLAIN':
            self.authenticate(f'\0{user}\0{secret}'.encode())
        elif mechanism == 'OAUTHBEARER':
            if self.authenticate(f'n,,\1auth=Bearer {secret}\1\1'.encode()):
                self.authenticate(b'\1')
        elif challenge := self.authenticate(first := f'n,,n={user},r=nonce'.encode()):
            final, signature = scram_final(mechanism, secret, first, challenge)
            assert self.authenticate(final) == signature or self.error
        return self.error

    def frame(self):
        """The next frame, or None once the server has closed the connection."""
        try:
            return kraft.receive(self.socket, int.from_bytes(kraft.receive(self.socket, 4), 'big'))
        except TimeoutError:
            raise
        except OSError:
            return None

    def is_served(self):
        """Whether a Metadata request lists a broker."""
        try:
            self.send(wire.METADATA, 1, wire.array([]))
        except ConnectionError:
            return False
        return any((self.frame() or b'')[4:8])


def accepts(port, *login):
    with Client(port) as client:
        return client.login(*login) == wire.NONE


def base64url(data):
    return base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).rstrip(b'=').decode()


class Key:
    """A key that signs tokens with RS256, ES256 or EdDSA. `secret` chooses the private number of an ES256 key."""

    def __init__(self, directory, name, algorithm='ES256', bits=2048, secret=None):
        self.path, self.name, self.algorithm = pathlib.Path(directory) / f'{name}.key', name, algorithm
        if algorithm == 'EdDSA':
            certificates.openssl('genpkey', '-algorithm', 'ed25519', '-out', self.path)
            point = certificates.openssl('pkey', '-in', self.path, '-pubout', '-outform', 'DER')[-32:]
            self.public = {'kid': name, 'kty': 'OKP', 'crv': 'Ed25519', 'x': base64url(point)}
        elif algorithm == 'ES256':
            if secret:
                der = bytes.fromhex(f'30310201010420{secret:064x}a00a06082a8648ce3d030107')
                certificates.openssl('ec', '-inform', 'DER', '-out', self.path, input=der)
            else:
                certificates.openssl('genpkey', '-algorithm', *certificates.P256, '-out', self.path)
            point = certificates.openssl('pkey', '-in', self.path, '-pubout', '-outform', 'DER')[-64:]
            self.public = {'kid': name, 'kty': 'EC', 'crv': 'P-256', 'x': base64url(point[:32]), 'y': base64url(point[32:])}
        else:
            certificates.openssl('genrsa', '-out', self.path, bits)
            modulus = certificates.openssl('rsa', '-in', self.path, '-noout', '-modulus').decode().split('=')[1]
            self.public = {'kid': name, 'kty': 'RSA', 'use': 'sig', 'n': base64url(bytes.fromhex(modulus)), 'e': 'AQAB'}

    def token(self, header=None, seconds=600, **claims):
        """A claim or header field that is None is left out."""
        parts = [{'alg': self.algorithm, 'kid': self.name, **(header or {})},
                 {'sub': 'alice', 'iss': 'issuer', 'aud': 'kafka', 'iat': int(time.time()) - 1000, 'exp': int(time.time()) + seconds, **claims}]
        signed = '.'.join(base64url({key: value for key, value in part.items() if value is not None}) for part in parts)
        if self.algorithm == 'EdDSA':
            message = self.path.with_suffix('.message')
            message.write_text(signed)
            return f'{signed}.{base64url(certificates.openssl("pkeyutl", "-sign", "-rawin", "-inkey", self.path, "-in", message))}'
        padding = ['-sigopt', 'rsa_padding_mode:pss', '-sigopt', 'rsa_pss_saltlen:digest'] if parts[0]['alg'] == 'PS256' else []
        signature = certificates.openssl('dgst', '-sha256', '-sign', self.path, *padding, input=signed.encode())
        if self.algorithm == 'ES256':  # from two DER integers to fixed width
            middle = 4 + signature[3]
            signature = b''.join(int.from_bytes(n, 'big').to_bytes(32, 'big') for n in (signature[4:middle], signature[middle + 2:]))
        return f'{signed}.{base64url(signature)}'


class ProviderHandler(http.server.BaseHTTPRequestHandler):
    def reply(self, status, document):
        body = json.dumps(document).encode()
        if self.path == '/moved':
            self.send_response(307)
            self.send_header('Location', self.server.moved_to)
        else:
            self.server.requests.append(self.command)
            self.send_response(503 if self.server.down else status)
        self.send_header('Content-Length', str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.reply(200, {'keys': [key.public for key in self.server.keys]})

    def do_POST(self):
        form = self.rfile.read(int(self.headers['Content-Length']))
        user, _, secret = base64.b64decode(self.headers['Authorization'].split()[1]).decode().partition(':')
        if PASSWORDS.get(user) == secret and re.match(b'grant_type=client_credentials(&|$)', form):
            self.reply(200, {'access_token': self.server.keys[0].token(sub=user, seconds=self.server.token_seconds)})
        else:
            self.reply(401, {'error': 'invalid_client', 'error_description': 'unknown client or secret'})

    def log_message(self, *_):
        pass


class Provider(http.server.ThreadingHTTPServer):
    """Serves a key set, and tokens for the users of PASSWORDS, during its `with` block; by HTTPS if it has an identity."""

    def __init__(self, directory, identity=None):
        super().__init__((kraft.HOST, 0), ProviderHandler)
        self.keys, self.requests, self.down, self.token_seconds = [Key(directory, 'first')], [], False, 600
        if identity:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(identity.pem)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = self.moved_to = f'{"https" if identity else "http"}://{kraft.HOST}:{self.server_port}/'
        self.settings = {'sasl.oauthbearer.jwks.endpoint.url': self.url, 'sasl.oauthbearer.token.endpoint.url': self.url,
                         'sasl.oauthbearer.expected.issuer': 'issuer', 'sasl.oauthbearer.expected.audience': 'brokers,kafka'}

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
