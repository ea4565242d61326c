# SPDX-License-Identifier: Apache-2.0
"""A stand-in for a schema registry: the routes that serializers and Kraft use, with logins, TLS and ways to fail."""
import http.server
import json
import ssl
import threading
import urllib.parse

import kraft


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def reply(self, status, document, headers=()):
        body = json.dumps(document).encode()
        self.send_response(status)
        for name, value in (('Content-Type', 'application/json'), ('Content-Length', len(body)), *headers):
            self.send_header(name, str(value))
        self.end_headers()
        self.wfile.write(body)

    def hiccup(self, kind):
        if kind == 'proxy':
            self.send_error(404)
        elif kind == 'gateway':
            self.reply(404, {'message': 'no route'})
        elif kind == 'wrong path':
            self.reply(404, {'error_code': 404, 'message': 'HTTP 404 Not Found'})
        elif kind != 'hang up':
            self.reply(kind, {})

    def route(self):
        url = urllib.parse.urlsplit(self.path)
        return [urllib.parse.unquote(part) for part in url.path.split('/')[1:]], urllib.parse.parse_qs(url.query)

    def do_POST(self):
        (_, subject, *_), _ = self.route()
        schema = json.loads(self.rfile.read(int(self.headers['Content-Length'])))
        self.reply(200, self.server.add(subject, schema))

    def do_GET(self):
        registry, ((_, kind, *names), query) = self.server, self.route()
        registry.asked.append(self.path)
        registry.answering.wait()
        if registry.authorization and self.headers['Authorization'] != registry.authorization:
            return self.reply(401, {'error_code': 401})
        if registry.hiccups:
            return self.hiccup(registry.hiccups.pop(0))
        if failure := registry.failures.get(self.path) or registry.failures.get(self.path.partition('?')[0]):
            return self.reply(failure, {})
        if registry.redirect:
            return self.reply(307, {}, [('Location', registry.redirect + self.path)])
        wanted = {'ids': {'id': names[0]}, 'guids': {'guid': names[0]}}.get(kind, {'subject': kind, 'version': names[-1]})
        wanted = {name: value for name, value in wanted.items() if value != 'latest'}
        matches = [s for s in reversed(registry.schemas) if all(str(s.get(name)) == value for name, value in wanted.items())]
        found = registry.choose_context(matches, query.get('subject', [''])[0]) if kind == 'ids' else next(iter(matches), None)
        if not found:
            return self.reply(404, {'error_code': 40403, 'message': 'Schema not found'})
        return self.reply(200, found if 'format' in query else {**found, 'schema': registry.texts.get(found['subject'], found['schema'])})


class Registry(http.server.ThreadingHTTPServer):
    """Use it as a context manager. With an identity it serves HTTPS, and only to clients with a certificate of the same authority."""

    def __init__(self, identity=None):
        super().__init__((kraft.HOST, 0), Handler)
        self.url = f'{"https" if identity else "http"}://{kraft.HOST}:{self.server_port}'
        self.schemas, self.asked, self.authorization, self.redirect = [], [], None, None
        self.texts = {}  # .proto files by subject, which are served unless the descriptor is asked for
        self.failures = {}  # HTTP statuses by path
        self.hiccups = []  # for the next requests: an HTTP status, 'hang up', or 'proxy', 'gateway' and 'wrong path' for a foreign 404
        self.needs_subject = False  # an id is not found under a subject that does not have it
        self.answering = threading.Event()
        self.answering.set()
        if identity:
            context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=identity.authority.cert)
            context.load_cert_chain(identity.pem)
            context.verify_mode = ssl.CERT_REQUIRED
            self.socket = context.wrap_socket(self.socket, server_side=True)
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def __exit__(self, *_):
        self.stop()

    def stop(self):
        self.answering.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """Clients that give up are part of the tests."""

    def choose_context(self, matches, subject):
        """Of the schemas with one id, that of the subject, or else the one in the default context."""
        own = [s for s in matches if subject in (s['subject'], s['subject'].rpartition(':')[2])]
        others = [] if subject and self.needs_subject else [s for s in matches if not s['subject'].startswith(':.')]
        return next(iter(own + others), None)

    def add(self, subject, schema):
        versions = [s for s in self.schemas if s['subject'] == subject]
        for version in versions:
            if version['schema'] == schema['schema']:
                return version
        self.schemas.append({'id': len(self.schemas) + 1, **schema, 'subject': subject, 'version': len(versions) + 1})
        return self.schemas[-1]

    def avro(self, schema, **more):
        """Registers a schema, and returns the five bytes that name it."""
        return b'\0' + self.add(more.pop('subject', 'test'), {'schema': json.dumps(schema), **more})['id'].to_bytes(4, 'big')
