# SPDX-License-Identifier: Apache-2.0
"""Headless Chromium, driven through chromedriver."""
import base64
import json

import kraft
import monitoring

ARGUMENTS = ['--headless', '--no-sandbox', '--disable-gpu', '--disable-dev-shm-usage', '--hide-scrollbars', '--no-proxy-server',
             '--disable-background-networking', '--disable-component-update', f'--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE {kraft.HOST}']
ENTER, ESCAPE = '\ue007', '\ue00c'


class Browser:
    """`start` runs a program in the background. Use it as a context manager."""

    def __init__(self, start):
        self.port, = kraft.free_ports(1)
        self.session = '/session'
        start('chromedriver', f'--port={self.port}')
        monitoring.until('chromedriver', lambda: monitoring.status(self.port, '/status'))
        self.session += '/' + self.call('', capabilities={'alwaysMatch': {'goog:chromeOptions': {'args': ARGUMENTS}}})['sessionId']

    def __enter__(self):
        return self

    def __exit__(self, *_):
        monitoring.request(self.port, self.session, method='DELETE')

    def call(self, path, **body):
        response = monitoring.request(self.port, self.session + path, method='POST', body=json.dumps(body))
        assert response.status == 200, response.text
        return json.loads(response.text)['value']

    def devtools(self, command, **parameters):
        return self.call('/goog/cdp/execute', cmd=command, params=parameters)

    def evaluate(self, expression, *arguments):
        return self.call('/execute/sync', script=f'return {expression}', args=arguments)

    def texts(self, selector):
        return self.evaluate('[...document.querySelectorAll(arguments[0])].map(e => e.textContent)', selector)

    def click(self, selector):
        self.evaluate('document.querySelector(arguments[0]).click()', selector)

    def type(self, keys):
        """Presses keys as a user would; ENTER and ESCAPE may be among them."""
        self.call('/actions', actions=[{'type': 'key', 'id': 'keyboard', 'actions': [
            {'type': move, 'value': key} for key in keys for move in ('keyDown', 'keyUp')]}])

    def fits(self):
        return self.evaluate('[...document.querySelectorAll("html, .scroll")].every(e => e.scrollWidth <= e.clientWidth)')

    def emulate(self, width, scheme, height=900):
        self.devtools('Emulation.setDeviceMetricsOverride', width=width, height=height, deviceScaleFactor=1, mobile=False)
        self.devtools('Emulation.setEmulatedMedia', features=[{'name': 'prefers-color-scheme', 'value': scheme}])
        self.call('/execute/async', script='requestAnimationFrame(() => requestAnimationFrame(arguments[0]))', args=[])  # the page has adapted

    def screenshot(self, path, **options):
        path.write_bytes(base64.b64decode(self.devtools('Page.captureScreenshot', captureBeyondViewport=True, format=path.suffix[1:], **options)['data']))
