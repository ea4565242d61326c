# SPDX-License-Identifier: Apache-2.0
"""Kerberos set-ups that Java accepts, and which user kraft-admin is while the ticket cache holds another one."""
import getpass
import json
import shutil

import pytest

import kerberos
import kraft
import sasl
from kerberos import REALM, SERVICE

MODULE = 'com.sun.security.auth.module.Krb5LoginModule required'
NO_DNS = '[libdefaults]\ndns_lookup_kdc = false\ndns_uri_lookup = false\ndns_canonicalize_hostname = false\nqualify_shortname = ""\n'


def keytab_from_password(realm, principal, version):
    """As for Active Directory: the KDC has the same keys under version 1."""
    realm.run('kadmin.local', 'addprinc', '-pw', 'secret', principal)
    realm.run('ktutil', text=f'addent -password -p {principal} -k {version} -e aes256-cts\nsecret\nwkt {realm.keytab(principal)}\n')


class Site:
    """A node that has its realm only from Java's options, and the wrong key version. `operator` has run kinit."""

    def __init__(self, cluster, realm):
        self.realm, self.folder, self.kdc = realm, realm.directory, f'{kraft.HOST}:{realm.port}'
        realm.add('app', 'operator')
        keytab_from_password(realm, SERVICE, 7)
        realm.run('kadmin.local', 'addprinc', '-nokey', f'other/{kraft.HOST}')
        realm.run('kadmin.local', 'ktadd', '-k', realm.keytab(SERVICE), f'other/{kraft.HOST}')
        realm.run('kinit', '-k', '-t', realm.keytab('operator'), 'operator')
        self.no_realm = self.write('no-realm.conf', NO_DNS)
        self.realm_options = f'-Djava.security.krb5.realm={REALM} -Djava.security.krb5.kdc={self.kdc}'
        self.node = sasl.single(cluster, {'listener.name.sasl.gssapi.sasl.jaas.config': realm.entry(SERVICE, f'file://{realm.keytab(SERVICE)}'),
                                          'delegation.token.secret.key': 'key'}, SASL='SASL_PLAINTEXT')
        self.node.env = {'KRB5_CONFIG': self.no_realm, 'KAFKA_OPTS': self.realm_options}
        self.node.start()

    def write(self, name, text):
        (self.folder / name).write_text(text)
        return str(self.folder / name)

    def jaas_option(self, section, entry):
        return '-Djava.security.auth.login.config=' + self.write('jaas', f'{section} {{ {entry} }};')

    def user(self, *lines, **variables):
        """The user that the node sees, or None; and what the tool said."""
        file = self.write('client', '\n'.join(['security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=GSSAPI', *lines]))
        done = kraft.admin(f'{kraft.HOST}:{self.node.ports["SASL"]}', 'tokens', 'create', '-o', 'json', '-F', file,
                           env={**self.realm.env, 'HOME': str(self.folder), **variables}, cwd=self.folder, check=False)
        return json.loads(done.stdout)['owner'].removeprefix('User:') if done.returncode == 0 else None, done.stderr

    def user_of_entry(self, options, *lines, **variables):
        return self.user(f'sasl.jaas.config={MODULE} {options};', *lines, **variables)


@pytest.fixture(scope='module')
def site(tmp_path_factory):
    with kerberos.Realm(tmp_path_factory.mktemp('realm')) as realm, kraft.Cluster() as cluster:
        yield Site(cluster, realm)


def test_a_node_takes_its_own_key_under_any_version_and_no_other(site):
    assert site.user() == ('operator', '')
    user, said = site.user('sasl.kerberos.service.name=other')
    assert user is None and 'invalid credentials' in said


@pytest.mark.parametrize('form', ['{}', 'file:{}', 'file://{}', 'FILE:{}', 'WRFILE:{}', 'ANY:FILE:{}', 'app.keytab', 'a:b.keytab'])
def test_the_forms_of_a_keytab_path(site, form):
    shutil.copy(site.realm.keytab('app'), site.folder / 'a:b.keytab')
    assert site.user_of_entry(f'useKeyTab=true storeKey=true principal=app keyTab="{form.format(site.realm.keytab("app"))}"') == ('app', '')


def test_the_default_keytab_may_be_in_the_home_directory(site, tmp_path):
    shutil.copy(site.realm.keytab('app'), tmp_path / 'krb5.keytab')
    assert site.user_of_entry('useKeyTab=true principal=app', HOME=str(tmp_path), KRB5_KTNAME=str(tmp_path / 'absent')) == ('app', '')


def test_the_cache_stands_in_for_a_keytab_only_for_the_same_user(site):
    both, absent = 'useTicketCache=true useKeyTab=true', {'KRB5_KTNAME': str(site.folder / 'absent')}
    assert site.user_of_entry(f'{both} principal=operator', **absent) == ('operator', '')
    assert site.user_of_entry(both, **absent) == ('operator', '')
    assert site.user_of_entry(f'{both} principal=app keyTab="app.keytab"') == ('app', '')
    user, said = site.user_of_entry(f'{both} principal=operator keyTab="absent"')
    assert user == 'operator' and 'needs the tickets from kinit' in said
    user, said = site.user_of_entry(f'{both} principal=app keyTab="absent"')
    assert user is None and f'holds the tickets of operator@{REALM}' in said
    user, said = site.user_of_entry(f'{both} keyTab="app.keytab"')
    assert user == 'operator' and 'keyTab has no effect' in said


def test_a_named_cache_and_a_collection(site, tmp_path):
    site.realm.run('kinit', '-c', tmp_path / 'own', '-k', '-t', site.realm.keytab('app'), 'app')
    assert site.user_of_entry(f'useTicketCache=true ticketCache="file:{tmp_path}/own"') == ('app', '')
    for name in 'app', 'operator':
        site.realm.run('env', f'KRB5CCNAME=DIR:{tmp_path}/all', 'kinit', '-k', '-t', site.realm.keytab(name), name)
    assert site.user('sasl.kerberos.principal=app', KRB5CCNAME=f'DIR:{tmp_path}/all') == ('app', '')


def test_the_realm_comes_from_options(site):
    assert site.user(KRB5_CONFIG=site.no_realm, KAFKA_OPTS=site.realm_options) == ('operator', '')
    other = site.write('other.conf', f'{NO_DNS}default_realm = OTHER.TEST\n')
    login = 'useKeyTab=true principal=app keyTab="app.keytab"'
    assert site.user_of_entry(login, JAVA_TOOL_OPTIONS=f'{site.realm_options} -Djava.security.krb5.conf={other}') == ('app', '')
    user, said = site.user(KAFKA_OPTS=f'-Djava.security.krb5.realm={REALM}')
    assert user is None and 'set both' in said


@pytest.mark.parametrize('text', [
    '[LibDefaults]\ndefault_realm = {realm}\n[ realms ]\n{realm} = {{\nkdc = {kdc}\n}}',
    "[libdefaults]\r\ndefault_realm = '{realm}'\r\n[realms]\r\n{realm} = {{\r\nkdc = '{kdc}'\r\n}}\r\n",
    '[libdefaults]\ndefault_realm = {realm}\n[realms]\n{realm} =\n{{ kdc = {kdc}\n}}',
    '[libdefaults]\ndefault_realm = {realm}\n[realms]\n{realm} = {{\nkdc = {kdc} {kdc}, {kdc}\n}}'])
def test_the_syntax_of_javas_krb5_conf(site, tmp_path, text):
    (tmp_path / 'parts').mkdir()
    part = tmp_path / 'parts/realm.conf'
    part.write_text(NO_DNS + text.format(realm=REALM, kdc=site.kdc))
    for file in part, site.write('by-file.conf', f'  include {part}\n'), site.write('by-folder.conf', f'includedir {part.parent}\n'):
        login = site.user_of_entry('useKeyTab=true principal=app keyTab="app.keytab"', KAFKA_OPTS=f'-Djava.security.krb5.conf={file}')
        assert login == ('app', ''), file


@pytest.mark.parametrize('blanks', ['    ', '\t'])
def test_an_indented_krb5_conf_is_read(site, blanks):
    text = f'# from a template\n{NO_DNS}default_realm = {REALM}\n[realms]\n{REALM} = {{\nkdc = {site.kdc}\n}}\n'
    file = site.write('indented.conf', ''.join(blanks + line for line in text.splitlines(keepends=True)))
    assert site.user_of_entry('useKeyTab=true principal=app keyTab="app.keytab"', KRB5_CONFIG=file) == ('app', '')


def test_a_krb5_conf_that_includes_itself_is_refused(site):
    user, said = site.user(KRB5_CONFIG=site.write('cycle.conf', f'include {site.folder}/cycle.conf\n'))
    assert user is None and 'include itself' in said


def test_the_jaas_file_of_kafka_opts_names_the_user(site):
    assert site.user(KAFKA_OPTS=site.jaas_option('KafkaClient', site.realm.entry('app'))) == ('app', '')
    shutil.copy(site.realm.keytab('app'), site.folder / f'{getpass.getuser()}.copy')
    assert site.user(KAFKA_OPTS=site.jaas_option('KafkaClient', site.realm.entry('app', '${user.dir}/${user.name}.copy'))) == ('app', '')
    user, said = site.user(KAFKA_OPTS=site.jaas_option('KafkaKlient', site.realm.entry('app')))
    assert user == 'operator' and 'has no section KafkaClient' in said and 'section KafkaKlient' in said
    user, said = site.user(KAFKA_OPTS='-Djava.security.auth.login.config=absent')
    assert user is None and 'java.security.auth.login.config absent' in said
    user, said = site.user_of_entry('useTicketCache=true', KAFKA_OPTS=site.jaas_option('KafkaClient', site.realm.entry('app')))
    assert user == 'operator' and 'the client properties choose another login' in said


def test_a_named_principal_never_gets_the_tickets_of_another(site):
    for user, said in (site.user('sasl.kerberos.principal=app'),
                       site.user(KAFKA_OPTS='-Dsun.security.krb5.principal=app'),
                       site.user_of_entry('useTicketCache=true principal=app'),
                       site.user_of_entry('useTicketCache=true', 'sasl.kerberos.principal=app'),
                       site.user(KAFKA_OPTS=site.jaas_option('KafkaClient', f'{MODULE} useTicketCache=true principal=app;'))):
        assert user is None and "'kinit app'" in said and f'holds the tickets of operator@{REALM}' in said
    assert site.user('sasl.kerberos.principal=operator') == ('operator', '')
    assert site.user('sasl.kerberos.principal=app', 'sasl.kerberos.keytab=app.keytab') == ('app', '')
    assert site.user('sasl.kerberos.keytab=app.keytab')[0] is None
    user, said = site.user_of_entry('useTicketCache=true principal=operator', 'sasl.kerberos.principal=app')
    assert user == 'operator' and 'sasl.kerberos.principal has no effect' in said
