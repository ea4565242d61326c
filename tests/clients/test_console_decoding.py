# SPDX-License-Identifier: Apache-2.0
"""Decoded records and filters in Chromium."""
import struct

import monitoring
import pytest
import replicated
import viewing
from browser import ENTER, Browser
from monitoring import until
from schema_registry import Registry
from test_monitoring_tools import listed, needs, picture, visit
from viewing import ORDER_SCHEMA, avro_order, avro_text

pytestmark = pytest.mark.extended
MARKUP = '<img src=x onerror=alert(1)>'


def enter(page, name, text):
    page.evaluate('document.querySelector(arguments[0]).select()', f'[name={name}]')
    page.type(text + ENTER)


@needs('chromedriver')
def test_records_are_decoded_and_filtered_and_markup_stays_text(cluster, background):
    with Registry() as registry, Browser(background) as page:
        node = monitoring.single(cluster, {**viewing.RECORDS_ON, 'log.retention.ms': -1, 'kraft.schema.registry.url': registry.url})
        orders = registry.avro(ORDER_SCHEMA)
        marked = registry.avro({'type': 'record', 'name': MARKUP, 'fields': [{'name': MARKUP, 'type': 'string'}]})
        values = [orders + avro_order(('paid', 'failed')[i % 2], 30 * i, f'customer-{i}') for i in range(8)]
        values += [orders + avro_order('paid', 2 ** 63 - 1, 'large'), marked + avro_text(MARKUP), registry.avro(MARKUP) + b'\2']
        brokers = replicated.Brokers([node])
        for topic, batch in (('orders', values), ('late', [registry.avro('int') + b'\2'])):
            brokers.create_topic(topic, [[1]])
            brokers.produce(topic, viewing.batch([(struct.pack('>q', i), value, []) for i, value in enumerate(batch)]))
        page.emulate(1440, 'light')
        visit(page, node, 'topic=orders&tab=records')
        assert listed(page)[1:3] == [f'Avro{{"{MARKUP}":"{MARKUP}"}}', 'Avro{"status":"paid","total":9223372036854775807,"customer":"large"}']
        assert listed(page, 4)[0] == 'Integer?10'
        for row in (1, 2):
            page.click(f'.record:nth-child({row}) summary')
        until('the details', lambda: len(page.texts('.detail')) == 2)
        assert page.texts('.value .note') == [f'Schema 3: it cannot be used: the type {MARKUP} is not defined.']
        assert page.texts('.value .json-name') == [f'"{MARKUP}"'] and page.texts('.value .caption .soft')[1].endswith(f'schema 2 · {MARKUP}')
        picture(page, 'decoded')
        assert not page.texts('img')

        enter(page, 'filter', f'value.stauts == "failed" || value.total == "{MARKUP}"')
        assert listed(page) == [] and not page.texts('img')
        assert page.texts('#records .notice')[1].startswith(f'The filter could not be tested on 9 records. For value.total == "{MARKUP}": at offset')
        assert page.texts('#records .notice')[2] == 'In what was read, no record has value.stauts; a similar name is status.'
        enter(page, 'filter', 'value.status == "failed" && value.total > 100')
        assert listed(page, 3) == ['7', '5'] and 'left out 1 record' in page.texts('#records .notice')[0]
        enter(page, 'search', '"total":150')
        assert listed(page, 3) == ['5'] and page.texts('mark') == ['"total":150']
        page.call('/refresh')
        assert listed(page, 3) == ['5']
        page.emulate(360, 'dark')
        picture(page, 'filtered')
        assert page.call('/se/log', type='browser') == [] and not page.texts('img')

        page.emulate(1440, 'dark')
        enter(page, 'filter', f'value.status == {MARKUP}')
        assert listed(page) == [] and "at '<img src=x" in page.texts('.blank p')[0] and not page.texts('img')
        picture(page, 'bad-filter')

        registry.answering.clear()
        visit(page, node, 'topic=late&tab=records&key_format=hex')
        until('the notice', lambda: 'registry is slow' in ''.join(page.texts('#records .notice')))
        assert listed(page) == ['hex00 00 00 00 04 02'] and listed(page, 4) == ['hex' + ' '.join(['00'] * 8)]
