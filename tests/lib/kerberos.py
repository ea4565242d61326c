# SPDX-License-Identifier: Apache-2.0
"""A Kerberos realm for tests: Debian's KDC on a loopback port, with everything in one directory."""
import ctypes
import os
import pathlib
import socket
import subprocess

import kraft

REALM = 'KRAFT.TEST'
SERVICE = f'kafka/{kraft.HOST}'


class Realm:
    """The KDC runs during the `with` block. `env` points a program at it."""

    def __init__(self, directory):
        self.directory, self.port, self.process = pathlib.Path(directory), kraft.free_ports(1)[0], None
        self.config = self.directory / 'krb5.conf'
        self.config.write_text(f"""
[libdefaults]
default_realm = {REALM}
dns_lookup_kdc = false
dns_lookup_realm = false
dns_uri_lookup = false
dns_canonicalize_hostname = false
rdns = false
qualify_shortname = ""
udp_preference_limit = 1
[realms]
{REALM} = {{
  kdc = {kraft.HOST}:{self.port}
  primary_kdc = {kraft.HOST}:{self.port}
}}
""")
        (self.directory / 'kdc.conf').write_text(f"""
[realms]
{REALM} = {{
  kdc_listen = {kraft.HOST}:{self.port}
  kdc_tcp_listen = {kraft.HOST}:{self.port}
  database_name = {directory}/principals
  key_stash_file = {directory}/stash
}}
[logging]
kdc = FILE:{directory}/kdc.log
""")
        self.env = {**os.environ, 'PATH': os.environ['PATH'] + ':/usr/sbin', 'KRB5_CONFIG': str(self.config),
                    'KRB5_KDC_PROFILE': f'{directory}/kdc.conf', 'KRB5CCNAME': f'FILE:{directory}/cache'}
        self.run('kdb5_util', 'create', '-s', '-P', 'master')

    def run(self, *command, text=None):
        subprocess.run(command, input=text, env=self.env, check=True, capture_output=True, text=True, timeout=60)

    def keytab(self, principal):
        return self.directory / (principal.replace('/', '_') + '.keytab')

    def add(self, *principals):
        for principal in principals:
            self.run('kadmin.local', 'addprinc', '-nokey', principal)
            self.rekey(principal)

    def rekey(self, principal):
        """Replaces the principal's keytab by one that holds only a new key."""
        self.run('kadmin.local', 'ktadd', '-k', self.directory / 'new', principal)
        (self.directory / 'new').rename(self.keytab(principal))

    def entry(self, principal, keytab=None):
        return ('com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true '
                f'keyTab="{keytab or self.keytab(principal)}" principal="{principal}@{REALM}";')

    def client_settings(self, principal):
        return {'security.protocol': 'SASL_PLAINTEXT', 'sasl.kerberos.service.name': 'kafka', 'sasl.jaas.config': self.entry(principal)}

    def java_options(self):
        """With an empty hosts file, Java finds no name for the loopback address."""
        return [f'-Djava.security.krb5.conf={self.config}', '-Djdk.net.hosts.file=/dev/null']

    def start(self):
        def listens():
            with socket.socket() as probe:
                return probe.connect_ex((kraft.HOST, self.port)) == 0
        self.process = subprocess.Popen(['krb5kdc', '-n'], env=self.env, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        kraft.wait_for('the KDC', listens)
        return self

    def stop(self):
        self.process.kill()
        self.process.wait()

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.stop()


class Token(ctypes.Structure):
    """A gss_buffer_desc."""
    _fields_ = (('size', ctypes.c_size_t), ('address', ctypes.c_void_p))


class Initiator:
    """A client's side of a login to SERVICE by the system's GSS-API library, which reads this process's environment."""

    def __init__(self, mutual):
        self.library, self.flags = ctypes.CDLL('libgssapi_krb5.so.2'), 2 if mutual else 0
        self.server, self.context = ctypes.c_void_p(), ctypes.c_void_p()
        kind = ctypes.c_void_p.in_dll(self.library, 'GSS_KRB5_NT_PRINCIPAL_NAME')
        self.call('import_name', f'{SERVICE}@{REALM}'.encode(), kind, ctypes.byref(self.server))

    def call(self, function, *arguments):
        """Passes bytes as tokens, and returns the one that is written where `...` stands."""
        output = Token()

        def convert(argument):
            if isinstance(argument, bytes):
                return ctypes.byref(Token(len(argument), ctypes.cast(argument, ctypes.c_void_p)))
            return ctypes.byref(output) if argument is ... else argument
        status = getattr(self.library, f'gss_{function}')(ctypes.byref(ctypes.c_uint32()), *map(convert, arguments))
        assert status in (0, 1), f'{function}: {status:#x}'  # complete, or to be continued
        return ctypes.string_at(output.address, output.size)

    def step(self, token=b''):
        return self.call('init_sec_context', None, ctypes.byref(self.context), self.server, None, self.flags, 0, None, token, None, ..., None, None)

    def sign(self, message):
        return self.call('wrap', self.context, 0, 0, message, None, ...)
