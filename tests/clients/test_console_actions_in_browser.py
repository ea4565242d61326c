# SPDX-License-Identifier: Apache-2.0
"""The console's actions and its pages for clients and brokers in Chromium. The commands that it shows are run too."""
import json
import os
import shutil
import subprocess
import time
from pathlib import Path

import guarded
import kraft
import monitoring
import pytest
import replicated
import sasl
import txn_wire
import viewing
import wire
from browser import ENTER, ESCAPE, Browser
from monitoring import AWKWARD, until
from schema_registry import Registry

pytestmark = [pytest.mark.extended, pytest.mark.timeout(600),
              pytest.mark.skipif(not shutil.which('chromedriver'), reason='chromedriver is not installed; run deploy/setup.sh extended')]


class Console(Browser):
    def __init__(self, start, node):
        super().__init__(start)
        self.node = node
        self.emulate(1440, 'light')

    def visit(self, fragment):
        self.call('/url', url=f'http://{kraft.HOST}:{self.node.http_port}/#{fragment}')

    def press(self, label, within='body'):
        find = '[...document.querySelectorAll(`${arguments[1]} button`)].find(b => b.textContent === arguments[0] && b.checkVisibility() && !b.disabled)'
        until(f'the button {label}', lambda: self.evaluate(f'(b => b && (b.click(), true))({find})', label, within))

    def open(self, label, within='main'):
        self.press(label, within)
        until('the dialog', lambda: self.texts('dialog'))

    def enter(self, selector, value):
        self.evaluate('Object.assign([...document.querySelectorAll(`dialog ${arguments[0]}`)].at(-1), {value: arguments[1]})'
                      '.dispatchEvent(new Event("input", {bubbles: true}))', selector, value)

    def can_submit(self):
        return self.evaluate('!document.querySelector("dialog .primary").disabled')

    def submit(self, label, picture=None):
        """Returns the command that the dialog showed."""
        until('a complete form', self.can_submit)
        command, = self.texts('dialog .command')
        if picture:
            self.picture(picture)
        self.press(label, 'dialog')
        until('the outcome', lambda: not self.texts('dialog') or self.problem())
        return command

    def problem(self):
        return ''.join(self.texts('dialog [role=alert]:not([hidden])'))

    def shell(self, command):
        environment = {'PATH': f'{Path(kraft.tool("kraft-admin")).parent}:{os.environ["PATH"]}', 'KRAFT_BOOTSTRAP_SERVER': self.node.address}
        subprocess.run(['bash', '-c', command], env=environment, stdin=subprocess.DEVNULL, check=True, timeout=60)

    def picture(self, name):
        Path(kraft.BUILD, 'test-logs').mkdir(exist_ok=True)
        self.screenshot(Path(kraft.BUILD, 'test-logs', f'console-{name}.png'))
        assert not self.texts('img') and self.evaluate('document.title') != '1'

    def errors(self):
        """Refusals are logged too, as failed loads."""
        return [line for line in self.call('/se/log', type='browser') if line['source'] != 'network']


def records(node, topic):
    lines = kraft.admin(node.address, 'consume', topic, '--from-beginning', '--exit-eof', '--format', 'json').stdout.split('\n')
    return [[record[part] for part in ('key', 'value', 'headers')] for record in map(json.loads, filter(None, lines))]


def own_configs(node, topic):
    return {row['name']: row['value'] for row in monitoring.rows(node, 'configs', topic=topic, limit=500) if row['source'] == 'topic'}


def test_topics_and_records(cluster, background):
    node = monitoring.single(cluster, viewing.ACTIONS_ON)
    with Console(background, node) as page:
        page.visit('topics')
        page.open('Create a topic')
        assert not page.can_submit()
        page.type('-orders\t1')
        page.press('Add a config')
        page.type('retention.ms\t7d')
        create = page.submit('Create', 'create')
        until('its page', lambda: page.texts('h2 bdi') == ['-orders'] and own_configs(node, '-orders') == {'retention.ms': '604800000'})

        page.open('Delete')
        assert not page.can_submit()
        page.type('-orders')
        delete = page.submit('Delete the topic', 'delete')
        until('the list', lambda: page.texts('#table-topics .empty:not([hidden])') == ['There are no topics yet.'])
        page.shell(create)
        until('the same topic', lambda: own_configs(node, '-orders') == {'retention.ms': '604800000'})
        page.shell(delete)
        page.shell(create.replace('-orders', 'orders'))

        page.visit('topic=orders&tab=config')
        page.open('Edit', '#table-configs tr:has([data-row*="max.message.bytes"])')
        page.enter('[autofocus]', 'plenty')
        until('the refusal', lambda: 'plenty' in page.problem())
        assert not page.can_submit()
        page.enter('[autofocus]', '2MB')
        page.press('×', 'dialog')
        command = page.submit('Save', 'configure')
        assert own_configs(node, 'orders') == {'max.message.bytes': '2000000'}
        page.shell(command)

        page.visit('topic=orders&tab=records')
        for value in ('{"order": 1, "note": "it\'s $HOME \\\\ `id` %s!"}', AWKWARD.replace('\r', '')):
            page.open('Send a record')
            page.enter('[name=key]', "-k 'é'")
            page.enter('[name=value]', value)
            page.press('Add a header')
            page.type('source\t<b>web</b>')
            page.shell(page.submit('Send', 'send'))
            assert records(node, 'orders')[-2:] == [["-k 'é'", value, [{'key': 'source', 'value': '<b>web</b>'}]]] * 2

        framed = b'\0\0\0\0\7{"total": 1}'
        awkward = (b'\xff\r\n', framed, [(b'raw', b'a\r\nb'), (b'none', None)])
        replicated.Brokers([node]).produce('orders', viewing.batch([awkward], time=int(time.time() * 1000)))
        page.visit('topic=orders&tab=records&partition=0&from=offset&at=4&open=1')
        page.open('Edit and send again')
        page.enter('[name=value]', '{"total": 2}')
        page.shell(page.submit('Send', 'resend'))
        original, edited, copy = records(node, 'orders')[4:]
        assert edited == copy == [original[0], original[1].replace('1}', '2}'), original[2]]
        page.picture('sent')

        page.emulate(360, 'dark')
        page.open('Send a record')
        page.picture('send-360')
        assert page.fits()
        page.type(ESCAPE)
        page.emulate(1440, 'dark')
        page.open('Empty')
        until('what is lost', lambda: 'Topic orders loses 7 records' in ''.join(page.texts('dialog .outlook')))
        page.type('orders')
        page.shell(page.submit('Delete all records', 'empty'))
        assert records(node, 'orders') == []
        page.open('Add partitions')
        page.shell(page.submit('Add').replace('--partitions 2', '--partitions 3'))
        until('three partitions', lambda: len(replicated.partitions(node, 'orders')) == 3)
        assert page.errors() == []


@pytest.mark.parametrize('width', [800, 1440])
def test_a_new_topic_shows_its_defaults_and_takes_a_retention(cluster, background, width):
    node = monitoring.single(cluster, {**viewing.ACTIONS_ON, 'num.partitions': 4, 'log.retention.hours': 48})
    with Console(background, node) as page:
        page.emulate(width, 'light')
        page.visit('topics')
        page.open('Create a topic')
        page.type('orders')
        until('the defaults', lambda: page.texts('.effect') == ['The topic gets 4 partitions with 1 replica. Old records are deleted after 2 d.'])
        assert page.evaluate('[...document.querySelectorAll("dialog .fields input")].map(e => e.placeholder)') == [
            'Default: 4', 'Default: 1', 'Default: 2 d', 'Default: no limit']
        page.enter('[name="retention.ms"]', 'a while')
        until('the refusal', lambda: 'a while' in page.problem())
        page.enter('[name="retention.ms"]', '12h')
        page.enter('[name="retention.bytes"]', '10GiB')
        until('the limits', lambda: ''.join(page.texts('.effect')).endswith('deleted after 12 h, or when a partition exceeds 10 GiB.'))
        page.press('Add a config')
        page.type('retention.ms\t1')
        assert page.texts('dialog .hint') == ['retention.ms is set both in its own field and among the configs.'] and not page.can_submit()
        page.press('×', 'dialog')
        page.submit('Create', f'create-{width}')
        until('the configs', lambda: own_configs(node, 'orders') == {'retention.ms': '43200000', 'retention.bytes': str(10 * 2**30)})

        page.visit('topics')
        page.open('Create a topic')
        page.type('prices')
        page.enter('[name="retention.ms"]', '12h')
        page.enter('[name="cleanup.policy"]', 'compact')  # for which a retention would have no effect
        page.submit('Create')
        until('the policy', lambda: own_configs(node, 'prices') == {'cleanup.policy': 'compact'})
        assert page.errors() == []


def test_groups_clients_and_brokers(cluster, background):
    brokers = monitoring.trio(cluster, settings={**viewing.ACTIONS_ON, 'kraft.http.transaction.warning.ms': 1000})
    brokers.create_topic('orders', [[1, 2], [2, 3], [3, 1]])
    for partition in range(3):
        brokers.produce('orders', wire.batch([b'v'] * 100, time=int(time.time() * 1000)), partition)

    def offsets():
        return [row['committed'] for row in monitoring.rows(brokers[1], 'offsets', group=AWKWARD)]
    monitoring.commit(brokers.nodes, AWKWARD, 'orders', 60, 3)
    with Console(background, brokers[1]) as page:
        page.visit('groups')
        until('the group', lambda: page.texts('#table-groups a'))
        page.click('#table-groups a')
        page.devtools('Emulation.setTimezoneOverride', timezoneId='Asia/Kolkata')
        page.open('Reset offsets')
        page.enter('[name=to]', 'time')
        until('the zone', lambda: 'Time (+05:30)' in page.texts('dialog label > span'))
        for target in ('time', 'latest', 'offset', 'earliest'):
            page.enter('[name=to]', target)
            until('the preview', page.can_submit)
            page.shell(page.texts('dialog .command')[0] + ' --dry-run')
        page.enter('[name=to]', 'shift')
        page.enter('[name=amount]', '-25')
        until('the effect', lambda: page.texts('.effect') == ['The group reads 75 records again. Its lag will be 195.'])
        assert offsets() == [60] * 3
        page.shell(page.submit('Reset', 'reset'))
        until('both shifts', lambda: offsets() == [10] * 3)
        page.picture('group')
        page.open('Delete')
        command = page.submit('Delete the group', 'delete-group')
        until('no group', lambda: not offsets())
        monitoring.commit(brokers.nodes, AWKWARD, 'orders', 60, 3)
        page.shell(command)

        monitoring.add_awkward_group(brokers.nodes, 'orders')
        background(kraft.tool('kraft-admin'), 'consume', 'orders', '--client-id', AWKWARD, '--bootstrap-server', brokers.bootstrap)
        producer = txn_wire.Producer(brokers.nodes, '<b>billing')
        assert producer.send('orders', 'undecided') == wire.NONE
        page.visit('clients')
        until('the client', lambda: AWKWARD in page.texts('#table-clients .name') and page.texts('h1')[0].startswith('Transaction <b>billing has blocked'))
        page.picture('clients')
        assert page.fits()
        page.visit('topic=orders')
        until('the writer', lambda: 'wire' in page.texts('#table-writers .name') and len(page.texts('.plot .area')) == 4)
        page.picture('writers')
        page.click('#table-partitions td[data-label="Leader"] a')
        until('the broker', lambda: page.texts('h2 bdi') == ['1'] and page.texts('#table-partitions td') and page.texts('.produce_p99_us .lower'))
        page.picture('broker')
        page.click('.tabs a:last-child')
        until('its configs', lambda: 'kraft.http.actions' in page.texts('#table-broker-configs td'))
        page.picture('broker-config')
        assert page.errors() == []


def start_with_logins(cluster):
    node = sasl.add_listeners(monitoring.enable(cluster.add(1), viewing.ACTIONS_ON), {
        **guarded.AUTHORIZER, 'super.users': 'User:ANONYMOUS;User:root', 'sasl.enabled.mechanisms': 'PLAIN',
        'listener.name.users.plain.sasl.jaas.config': guarded.jaas(['root', 'bob'])}, USERS='SASL_PLAINTEXT')
    node.format(cluster.cluster_id, '--standalone')
    replicated.Brokers([node.start()]).create_topic('orders', [[1]])
    return node


def test_a_late_refusal_does_not_end_a_newer_login(cluster, background):
    with Console(background, start_with_logins(cluster)) as page:
        page.visit('topics')
        page.evaluate('(window.held = [], window.direct = fetch, window.fetch = (...request) => direct(...request).then('
                      'answer => answer.ok ? answer : new Promise(release => held.push(() => release(answer)))), true)')
        page.visit('acls')
        until('a refusal', lambda: page.evaluate('held.length'))
        page.open('Log in', 'header')
        page.type(f'root\tpassword{ENTER}')
        until('the login', lambda: page.texts('#viewer .name') == ['root'])
        page.evaluate('held.forEach(release => release())')
        page.open('Add an ACL')
        assert page.texts('#viewer .name') == ['root'] and page.texts('dialog h2') != ['Log in']


def test_logins_and_acls(cluster, background):
    node = start_with_logins(cluster)

    def acls():
        return [(acl['principal'], acl['operation']) for acl in guarded.acls(node, 'list')]
    with Console(background, node) as page:
        page.visit('topic=orders')
        page.open('Delete')
        page.picture('login-first')
        page.type(f'bob\tpassword{ENTER}')
        until('the question', lambda: page.texts('dialog h2') == ['Delete the topic'])
        page.type('orders')
        until('the refusal', lambda: page.problem() == 'User:bob does not have the right Delete on this topic.')
        assert not page.can_submit() and replicated.partitions(node, 'orders')
        page.picture('action-denied')
        page.type(ESCAPE)
        page.press('Log out')
        page.open('Log in', 'header')
        page.type(f'root\tpassword{ENTER}')
        until('the login', lambda: page.texts('#viewer .name') == ['root'])

        page.visit('acls')
        page.open('Add an ACL')
        principal = "User:<img src=x> o'brien"
        page.type(principal[5:])
        page.enter('[name=resource]', 'orders*')
        until('the warning', lambda: "'orders*' is taken literally" in ''.join(page.texts('dialog .notice.warning')))
        page.enter('[name=resource]', '*')
        add = page.submit('Add', 'add-acl')
        assert acls() == [(principal, 'READ')]
        page.open('Edit')
        page.enter('[name=operation]', 'DESCRIBE_CONFIGS')
        edit = page.submit('Replace')
        assert acls() == [(principal, 'DESCRIBE_CONFIGS')]
        until('the new row', lambda: 'describe configs' in page.texts('#table-acls td'))
        page.open('Remove')
        remove = page.submit('Remove', 'remove-acl')
        assert acls() == []
        for command, expected in ((add, [(principal, 'READ')]), (edit, [(principal, 'DESCRIBE_CONFIGS')]), (remove, [])):
            page.shell(command)
            until(command, lambda expected=expected: acls() == expected)
        assert page.errors() == []


def test_the_edit_of_an_acl_names_the_client_that_it_cuts_off(cluster, background):
    node = start_with_logins(cluster)
    guarded.acls(node, 'add', '--principal', 'User:bob', '--operation', 'read', '--group', '<b>g')
    with guarded.Connection(node.ports['USERS'], 'bob') as bob:
        until('the right', lambda: bob.ask('Heartbeat', 4, {'groupId': '<b>g'})['errorCode'] not in guarded.DENIALS)
    with Console(background, node) as page:
        page.visit('acls')
        page.open('Log in', 'header')
        page.type(f'root\tpassword{ENTER}')
        until('the ACL', lambda: 'User:bob' in page.texts('#table-acls td'))
        page.open('Edit')
        page.enter('[name=operation]', 'DESCRIBE')
        until('the client', lambda: 'User:bob at 127.0.0.1 (test) loses read on the group <b>g.' in page.texts('dialog .outlook p'))
        assert page.errors() == []


def test_records_are_sent_and_edited_by_their_schema(cluster, background):
    with Registry() as registry:
        node = monitoring.single(cluster, {**viewing.ACTIONS_ON, 'kraft.schema.registry.url': registry.url})
        registry.avro(viewing.ORDER_SCHEMA, subject='orders-value')
        registry.add('orders-key', {'schemaType': 'PROTOBUF', 'schema': 'syntax = "proto3"; message Other {} message Key { int64 id = 1; }'})
        kraft.admin(node.address, 'topics', 'create', 'orders', '-p', '1')

        def send_and_run(picture):
            page.shell(f'{page.submit("Send", picture)} --schema-registry {registry.url}')
            *_, sent, piped = records(node, 'orders')
            assert sent == piped
            return kraft.admin(node.address, 'consume', 'orders', '--from-beginning', '-e', '--schema-registry', registry.url, '-f', '%k %v').stdout

        with Console(background, node) as page:
            page.visit('topic=orders&tab=records')
            page.open('Send a record')
            for field, text in (('[aria-label="Format of Key"]', 'schema'), ('[name=key]', '{"id": 7}'), ('[name=key_message]', 'Key'),
                                ('[aria-label="Format of Value"]', 'schema'), ('[name=value]', '{"status": "paid", "total": "<img src=x>"}')):
                page.enter(field, text)
            page.submit('Send')
            assert page.problem() == 'value.total: expected an integer, not the text "<img src=x>".'
            page.picture('does-not-fit')
            page.enter('[name=value]', '{"status": "paid",\n "total": 9007199254740993, "customer": "Ada L"}')
            assert send_and_run(None) == '{"id":7} {"status":"paid","total":9007199254740993,"customer":"Ada L"}\n' * 2

            page.emulate(375, 'dark')
            page.visit('topic=orders&tab=records&partition=0&from=offset&at=0&open=1')
            page.open('Edit and send again')
            shown = page.evaluate('document.querySelector("dialog [name=value]").value')
            page.enter('[name=value]', shown.replace('paid', 'failed'))
            assert send_and_run('resend-by-schema').endswith('{"id":7} {"status":"failed","total":9007199254740993,"customer":"Ada L"}\n' * 2)

            fields = [{'name': 'status', 'type': 'string'}, {'name': 'note', 'type': ['bytes', 'string']}, {'name': 'count', 'type': ['int', 'long']}]
            registry.avro({'type': 'record', 'name': 'Noted', 'fields': fields}, subject='noted')
            noted = '{"status":"paid","note":{"string":"test"},"count":{"long":1}}'
            viewing.Viewer(node).do('send_record', topic='orders', value={'schema': 'noted', 'json': noted})
            page.visit('topic=orders&tab=records&partition=0&from=offset&at=4&open=1')
            until('the record', lambda: 'Noted' in ''.join(page.texts('.detail')))
            page.open('Edit and send again')
            page.enter('[name=value]', page.evaluate('document.querySelector("dialog [name=value]").value').replace('paid', 'lost'))
            send_and_run(None)
            _, original, _ = records(node, 'orders')[4]
            assert records(node, 'orders')[5] == [None, original.replace('paid', 'lost'), []]


def test_the_history(cluster, background):
    node = monitoring.single(cluster, viewing.ACTIONS_ON)
    brokers = replicated.Brokers([node])
    brokers.create_topic('orders', [[1]])
    brokers.produce('orders', wire.batch())
    kraft.admin(node.address, 'topics', 'delete', 'orders')
    with Console(background, node) as page:
        page.visit('history')
        page.open('Undo', '#table-history tbody')
        page.enter('[name=as]', 'back')
        page.shell(page.submit('Undo', 'undo'))
        assert len(records(node, 'back')) == 1
        page.open('Accept', '#table-history tbody')
        page.submit('Accept', 'accept')
        until('the empty list', lambda: page.texts('#table-history .empty:not([hidden])') == ['Nothing was deleted or lost.'])
        assert page.errors() == []


def test_the_timeline(cluster, background):
    node = monitoring.single(cluster)
    for line in 'topics create orders old', 'topics alter orders -c max.message.bytes=200000', 'topics alter orders -p 6', 'topics delete old':
        kraft.admin(node.address, *line.split())
    kraft.admin(node.address, 'quotas', 'set', '--client', f'{AWKWARD}\x1b[2J\u202e', '--quota', 'producer_byte_rate=1M')
    with Console(background, node) as page:
        page.visit('history')
        shown = until('the quota', lambda: next((text for text in page.texts('#table-timeline td') if 'producer_byte_rate' in text), None))
        assert '<img src=x' in shown and r'\x0d\x0aforged' in shown and r'\x1b[2J\u202e' in shown
        page.picture('timeline')
        assert page.fits()
        page.visit('timeline&search=max.message')
        until('one change', lambda: len(page.texts('#table-timeline tbody tr')) == 1)
        assert page.errors() == []
