# SPDX-License-Identifier: Apache-2.0
"""A server on a loopback port that answers Kafka requests from a table, for tests of the tools without Java."""
import functools
import socketserver
import struct
import threading

import kraft
import messages


@functools.lru_cache
def schemas():
    return {row['message']: row['fields'] for row in messages.vectors('schemas')}


def has_version(field, version):
    first, _, last = field['versions'].rstrip('+').partition('-')
    return int(first) <= version and (field['versions'].endswith('+') or version <= int(last or first))


def complete(fields, version, given):
    """The struct with a default for every field that `given` lacks."""
    out = {}
    for field in (f for f in fields if has_version(f, version)):
        value = given.get(field['name'], [] if field['type'].startswith('[]') else field.get('default'))
        out[field['name']] = [complete(field['fields'], version, item) for item in value] if 'fields' in field else value
    return out


class FakeKafka(socketserver.ThreadingTCPServer):
    """`answers` maps an API's name to its response as JSON, or to a function of the request that returns one."""
    daemon_threads = True

    def __init__(self):
        super().__init__((kraft.HOST, 0), Connection)
        self.port, self.answers, self.asked = self.server_address[1], {}, set()
        self.address = f'{kraft.HOST}:{self.port}'
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def close(self):
        self.shutdown()
        self.server_close()


class Connection(socketserver.StreamRequestHandler):
    def handle(self):
        while size := self.rfile.read(4):
            response = self.answer(self.rfile.read(int.from_bytes(size, 'big')))
            self.wfile.write(struct.pack('>i', len(response)) + response)

    def answer(self, frame):
        key, version, correlation, client_bytes = struct.unpack_from('>hhih', frame)
        api = next(row for row in messages.apis().values() if row['key'] == key)
        header = next(h for h in api['header_versions'] if h['version'] == version)
        self.server.asked.add(api['name'])
        response = self.server.answers[api['name']]
        if callable(response):
            body = frame[10 + client_bytes + (header['request'] == 2):]
            response = response(messages.turn(f'{api["name"]}RequestData', version, hex=body.hex())['json'])
        name = f'{api["name"]}ResponseData'
        encoded = messages.turn(name, version, json=complete(schemas()[name], version, response))['hex']
        return struct.pack('>i', correlation) + bytes(header['response']) + bytes.fromhex(encoded)
