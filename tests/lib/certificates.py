# SPDX-License-Identifier: Apache-2.0
"""Certificates for tests, made with the openssl command."""
import hashlib
import itertools
import os
import pathlib
import secrets
import ssl
import struct
import subprocess
import time

LOCAL = 'DNS:localhost,IP:127.0.0.1'
P256 = ('ec', '-pkeyopt', 'ec_paramgen_curve:P-256')
SIGNING = """[ca]
default_ca = signing
[signing]
database = index
new_certs_dir = .
rand_serial = yes
unique_subject = no
default_md = sha256
copy_extensions = copy
policy = anything
x509_extensions = identifiers
[anything]
[identifiers]
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid
"""


def openssl(*args, **options):
    done = subprocess.run(['openssl', *map(str, args)], capture_output=True, check=False, **options)
    assert done.returncode == 0, done.stderr.decode()
    return done.stdout


def text(*paths):
    return ''.join(pathlib.Path(path).read_text() for path in paths)


def install(target, *sources):
    """Replaces `target` atomically with the concatenated files."""
    pathlib.Path(f'{target}.new').write_bytes(b''.join(pathlib.Path(source).read_bytes() for source in sources))
    os.replace(f'{target}.new', target)
    return str(target)


class Identity:
    """Paths of a key (`key`), its certificate chain (`cert`) and both in one file (`pem`)."""

    def __init__(self, authority, stem):
        self.authority, self.stem = authority, stem
        self.key, self.cert, self.pem = f'{stem}.key', f'{stem}.crt', f'{stem}.pem'

    @property
    def der(self):
        return ssl.PEM_cert_to_DER_cert(text(self.cert).split(ssl.PEM_FOOTER)[0] + ssl.PEM_FOOTER)

    def store(self, *chain):
        """A new key store with these certificates above its own, in place of the usual ones."""
        path = pathlib.Path(f'{self.stem}-{secrets.token_hex(4)}.pem')
        path.write_text(text(self.key) + ssl.DER_cert_to_PEM_cert(self.der) + text(*chain))
        return str(path)

    def properties(self):
        return {'ssl.keystore.type': 'PEM', 'ssl.keystore.location': self.pem, **self.authority.properties()}

    def pkcs12(self, password, *options):
        path = f'{self.stem}-{secrets.token_hex(4)}.p12'
        openssl('pkcs12', '-export', '-in', self.pem, '-passout', f'pass:{password}', '-out', path, *options)
        return path


class Authority:
    """A certificate authority in a new folder under `directory`; with `parent`, an intermediate one."""

    def __init__(self, directory, parent=None):
        name = f'ca-{secrets.token_hex(4)}'
        self.directory, self.parent, self.numbers = pathlib.Path(directory).absolute() / name, parent, itertools.count()
        self.directory.mkdir(parents=True)
        (self.directory / 'index').touch()
        (self.directory / 'signing.cnf').write_text(SIGNING)
        usage = 'keyUsage=critical,keyCertSign'
        if parent:
            own = parent.issue(name, names=None, extensions=[usage, 'basicConstraints=critical,CA:TRUE'])
        else:
            own = Identity(self, self.directory / 'ca')
            openssl('req', '-x509', '-newkey', *P256, '-noenc', '-subj', f'/CN={name}', '-addext', usage, '-keyout', own.key, '-out', own.cert)
        self.key, self.cert, self.der = own.key, own.cert, own.der

    def issue(self, subject, names=LOCAL, expired=False, key=P256, extensions=(), seconds=30 * 86400):
        """`subject` is a common name, or a whole name such as /O=Example/CN=alice."""
        end = time.strftime('%Y%m%d%H%M%SZ', time.gmtime(time.time() + seconds))
        made = Identity(self, self.directory / str(next(self.numbers)))
        added = [word for e in [*extensions, *([f'subjectAltName={names}'] if names else [])] for word in ('-addext', e)]
        openssl('req', '-new', '-newkey', *key, '-noenc', '-utf8', '-subj', subject if subject.startswith('/') else f'/CN={subject}', *added,
                '-keyout', made.key, '-out', f'{made.stem}.csr')
        openssl('ca', '-batch', '-notext', '-preserveDN', '-config', 'signing.cnf', '-cert', self.cert, '-keyfile', self.key,
                '-in', f'{made.stem}.csr', '-out', made.cert,
                '-startdate', '20200101000000Z', '-enddate', '20210101000000Z' if expired else end, cwd=self.directory)
        if self.parent:
            install(made.cert, made.cert, self.cert)
        install(made.pem, made.key, made.cert)
        return made

    def certify(self, seconds, issuer=None, starts_in=-365 * 86400):
        """Another certificate for this authority's name and key, which ends in `seconds`. Returns its path."""
        issuer, stem = issuer or self.parent or self, self.directory / str(next(self.numbers))
        start, end = (time.strftime('%Y%m%d%H%M%SZ', time.gmtime(time.time() + offset)) for offset in (starts_in, seconds))
        openssl('req', '-new', '-key', self.key, '-subj', f'/CN={self.directory.name}', '-addext', 'keyUsage=critical,keyCertSign',
                '-addext', 'basicConstraints=critical,CA:TRUE', '-out', f'{stem}.csr')
        openssl('ca', '-batch', '-notext', '-preserveDN', '-config', 'signing.cnf', *(['-selfsign'] if issuer is self else ['-cert', issuer.cert]),
                '-keyfile', issuer.key, '-in', f'{stem}.csr', '-out', f'{stem}.crt', '-startdate', start, '-enddate', end, cwd=issuer.directory)
        return f'{stem}.crt'

    def properties(self):
        return self.parent.properties() if self.parent else {'ssl.truststore.type': 'PEM', 'ssl.truststore.location': self.cert}

    def context(self, identity=None):
        """For a client that trusts this authority."""
        context = ssl.create_default_context(cafile=self.cert)
        if identity:
            context.load_cert_chain(identity.pem)
        return context


def der(tag, body):
    return struct.pack('>BBH', tag, 0x82, len(body)) + body


def jks(password, trusted=(), key=None, chain=(), key_password=None):
    """The bytes of a Java key store. Certificates and the PKCS#8 key are given in DER."""
    def sized(data):
        return struct.pack('>I', len(data)) + data

    def head(tag, number):
        return struct.pack('>IH4sQ', tag, 4, b'%04d' % number, 0)

    entries = [head(2, n) + b'\0\5X.509' + sized(certificate) for n, certificate in enumerate(trusted, 1)]
    if key:
        secret, stream = (key_password or password).encode('utf-16-be'), bytes(range(20))
        while len(stream) < 20 + len(key):
            stream += hashlib.sha1(secret + stream[-20:]).digest()
        wrapped = stream[:20] + bytes(a ^ b for a, b in zip(key, stream[20:], strict=False)) + hashlib.sha1(secret + key).digest()
        info = der(0x30, bytes.fromhex('300e060a2b060104012a021101010500') + der(4, wrapped))
        entries.append(head(1, 0) + sized(info) + struct.pack('>I', len(chain)) + b''.join(b'\0\5X.509' + sized(c) for c in chain))
    body = struct.pack('>III', 0xFEEDFEED, 2, len(entries)) + b''.join(entries)
    return body + hashlib.sha1(password.encode('utf-16-be') + b'Mighty Aphrodite' + body).digest()
