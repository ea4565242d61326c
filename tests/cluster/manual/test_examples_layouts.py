# SPDX-License-Identifier: Apache-2.0
"""The guide's procedures for nodes work in each layout that the guide sets up, with the commands and values that the pages give."""
import re
import shutil
from pathlib import Path

import disaster
import examples
import pytest
import quorum
from example_cluster import SETTINGS, until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300)]
RECORDS = 30


def start(site, layout, static=False):
    """Returns the node to work on, which is a controller."""
    controllers, site.nodes = quorum.build(site.cluster, 1 if layout == 'one node' else 3, 3, layout != 'separate', SETTINGS, static)
    for node in site.cluster.nodes:
        node.start(wait=False)
    disaster.wait_brokers(site)
    site.fill('orders', RECORDS, '-p 3')
    site.wait_healthy()
    return controllers[len(controllers) // 2]


def open_page(site, name, names):
    return examples.Page(name, site.cluster, site.nodes[0].address, names)


def run(page, text):
    """Runs the commands that this part of the page has in its running text."""
    for command in re.findall(r'`(kraft-admin [^`]*)`', text):
        status, output = page.shell(command)
        assert status == 0, f'{command}: {output}'


def check(site, voters):
    site.wait_healthy()
    until(f'{voters} voters', lambda: len(re.findall(r'(?m)^\d+ +(?:leader|voter) .* online ', site.admin('quorum describe').stdout)) == voters)
    assert len(site.admin('consume orders --from-beginning -e').stdout.splitlines()) == RECORDS
    assert site.admin('history').stdout == 'the history is empty\n'


@pytest.mark.parametrize('static', [False, True], ids=['dynamic', 'static'])
def test_changing_roles(site, static):
    node = start(site, 'combined', static)
    site.add_broker(4)
    page = open_page(site, 'controllers', {})
    ports = {':9092': f':{node.port}', ':9093': f':{node.controller_port}', 'host2': node.host}

    def change(row, roles):
        before, after = re.search(rf'^\| {row} \|(.*)\|(.*)\|', page.text, re.M).groups()
        listeners = re.search(rf'^\| `{roles}` \| `(.*)` \| `(.*)` \|', page.text, re.M).groups()
        run(page, before)
        node.stop()
        node.roles = roles
        node.extra = node.extra | {key: examples.replace_all(value, ports) for key, value in zip(('listeners', 'advertised.listeners'), listeners, strict=True)}
        node.write_config()
        node.start(wait=False)
        site.nodes = [each for each in site.cluster.nodes if 'broker' in each.roles]
        if 'quorum add' not in after and '--brokers' not in after:
            disaster.wait_brokers(site)
        run(page, after)
        check(site, 3 if 'controller' in roles else 2)
    change('A combined node becomes only a controller', 'controller')
    change('A controller also becomes a broker', 'broker,controller')
    assert site.replicas_of(node.id)
    if not static:
        change('A combined node becomes only a broker', 'broker')
        change('A broker also becomes a controller', 'broker,controller')


@pytest.mark.parametrize(('layout', 'static'), [('combined', True), ('separate', True), ('separate', False)])
def test_replacing_a_controller(site, layout, static):
    """test_examples_operate.py has the page's own example, a combined node of a dynamic quorum."""
    node = start(site, layout, static)
    disaster.destroy(node)
    page = open_page(site, 'controllers', {'controller2.properties': node.config})
    if static:
        (steps,) = [block for block in page.blocks('sh') if '--disk-replaced' in block]
        formatting, starting = steps.splitlines()
        assert page.shell(formatting)[0] == 0
        node.extra_arguments = re.findall(r'--[\w-]+', starting)
        node.start(wait=False)
    else:
        page.take('quorum describe')
        page.run('kraft-format format')
        node.start(wait=False)
        page.run('quorum replace')
    check(site, 3)


def test_a_combined_node_gets_a_new_disk_for_its_metadata_and_keeps_its_other_disk(site):
    node = start(site, 'combined')
    node.stop()
    node.extra = node.extra | {'log.dirs': f'{node.data},{site.cluster.root}/disk2'}
    node.write_config()
    node.start()
    site.fill('audit', RECORDS, '-p 3')
    disaster.destroy(node)
    page = open_page(site, 'controllers', {'controller2.properties': node.config})
    page.take('quorum describe')
    assert page.shell(page.take('kraft-format format').command + ' --ignore-formatted')[0] == 0
    node.start(wait=False)
    page.run('quorum replace')
    site.wait_healthy()
    assert len(site.admin('consume audit --from-beginning -e').stdout.splitlines()) == RECORDS


@pytest.mark.parametrize(('layout', 'static', 'drained'), [
    ('one node', False, True), ('one node', False, False), ('combined', False, True), ('combined', True, True), ('separate', False, False)])
def test_moving_the_metadata_log(site, layout, static, drained):
    node = start(site, layout, static)
    other, new = Path(site.cluster.root, 'disk2'), Path(site.cluster.root, 'metadata')
    page = open_page(site, 'disks', {' 2 /var/lib/kraft': f' {node.id} {node.data}', '/var/lib/kraft': node.data, '/disk3/metadata': new})
    steps = re.split(r'\n\d\. ', page.text.split('## Move the metadata log')[1].split('\n## ')[0])

    def start_with(keys):
        node.extra = node.extra | keys
        node.write_config()
        node.start()
    if drained:
        node.stop()
        start_with({'log.dirs': f'{node.data},{other}'})
        site.wait_healthy()
        run(page, steps[1])
    node.stop()
    page.script('cp -a')
    start_with({'metadata.log.dir': new, 'log.dirs': other if drained else new})
    run(page, steps[4] if drained else steps[4].split('If you moved the partitions away')[0])
    shutil.rmtree(node.data)
    check(site, 1 if layout == 'one node' else 3)


def test_one_node_gains_three_controllers_and_loses_one_again(site):
    first = start(site, 'one node')
    for node_id in 2, 3, 4:
        node = site.cluster.add(node_id, roles='controller', bootstrap=first.bootstrap, extra=first.extra)
        node.write_config()
        page = open_page(site, 'controllers', {'controller4.properties': node.config, ' 4': f' {node_id}'})
        adding, removing = (next(block for block in page.blocks('sh') if words in block).splitlines() for words in ('quorum add', 'quorum remove'))
        assert page.shell(adding[0])[0] == 0
        node.start(wait=False)
        assert page.shell(adding[2])[0] == 0
    check(site, 4)
    assert page.shell(removing[0])[0] == 0
    node.stop()
    assert page.shell(removing[2])[0] == 0
    check(site, 3)
