# SPDX-License-Identifier: Apache-2.0
"""An S3 server in memory, on loopback, that checks signatures and checksums and can be slow, fail or stop."""
import base64
import contextlib
import dataclasses
import hashlib
import http.server
import re
import socket
import threading
import time
import urllib.parse
from xml.sax.saxutils import escape

import kraft
import s3_signature

TOKEN_MARK = '+&=/ <'  # makes continuation tokens need both XML and URL escapes


class Refusal(Exception):
    def __init__(self, status, code, **elements):
        self.status, self.elements = status, {'Code': code, 'Message': f'mock says {code}', **elements}


def elements(**values):
    return ''.join(f'<{name}>{escape(str(value))}</{name}>' for name, value in values.items())


@dataclasses.dataclass
class Rule:
    """Applies to the next `times` requests (None: all) with this method (None: any) whose URL matches `pattern`."""
    action: object
    method: str | None
    pattern: str
    times: int | None
    hits: int = 0
    released: threading.Event = dataclasses.field(default_factory=threading.Event)

    def release(self):
        """Ends the rule, and lets the requests that it holds go on."""
        self.released.set()


class LoopbackServer:
    """Serves each request with self.serve(handler). It can be stopped, and started again on the same port."""

    def __init__(self, tls=None):
        self.port, = kraft.free_ports(1)
        self.tls, self.server, self.sockets = tls, None, []

    @property
    def endpoint(self):
        return f'{"https" if self.tls else "http"}://{kraft.HOST}:{self.port}'

    def start(self):
        owner = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = 'HTTP/1.1'
            disable_nagle_algorithm = True

            def do_GET(self):
                length = int(self.headers.get('content-length', 0))
                self.body = self.rfile.read(length)
                if len(self.body) < length:
                    raise ConnectionError('the body is incomplete')
                owner.serve(self)
            do_PUT = do_POST = do_DELETE = do_GET

            def reply(self, status, body=b'', headers=None):
                self.send_response(status)
                for name, value in {'Content-Length': len(body), **(headers or {})}.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *arguments):
                pass

        class Server(http.server.ThreadingHTTPServer):
            request_queue_size = 512

            def get_request(self):
                connection, address = super().get_request()
                if owner.tls:
                    connection = owner.tls.wrap_socket(connection, server_side=True, do_handshake_on_connect=False)
                owner.sockets.append(connection)
                return connection, address

            def finish_request(self, request, address):
                with contextlib.suppress(OSError):  # clients get killed
                    super().finish_request(request, address)

        self.server = Server((kraft.HOST, self.port), Handler)
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def stop(self):
        """Refuses new connections and breaks the open ones."""
        if self.server:
            self.server.shutdown()
            self.server.server_close()
            self.server = None
        for connection in self.sockets:
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
        self.sockets = []

    def __enter__(self):
        return self.start()

    def __exit__(self, *failure):
        self.stop()


class S3Mock(LoopbackServer):
    """One bucket. Pass settings() to a broker; `objects` maps keys to bytes and survives stop()."""

    def __init__(self, bucket='tier', tls=None):
        super().__init__(tls)
        self.bucket, self.region = bucket, s3_signature.REGION
        self.credentials = {s3_signature.ACCESS_KEY: (s3_signature.SECRET_KEY, None)}  # secret and session token
        self.objects, self.modified = {}, {}
        self.classes = {}  # the storage class that a listing gives a key
        self.requests = []  # (method, URL, headers)
        self.delay = 0.0  # seconds before each response
        self.page_size = 1000
        self.encodes = True  # obeys encoding-type=url
        self.rules, self.lock = [], threading.Lock()

    def settings(self):
        return s3_signature.broker_settings(self.endpoint, self.bucket)

    def keys(self):
        with self.lock:
            return sorted(self.objects)

    def get(self, key):
        return self.objects.get(key)

    def intercept(self, action, method=None, pattern='', times=None):
        """`action(handler)` returns (status, body, headers), or None to have the request served as usual."""
        self.rules.append(Rule(action, method, pattern, times))
        return self.rules[-1]

    def fail(self, status=503, code='SlowDown', **which):
        def refuse(handler):
            raise Refusal(status, code)
        return self.intercept(refuse, **which)

    def hold(self, **which):
        """Requests wait for the rule's release() and then take effect, even if their client has gone."""
        released = threading.Event()
        self.rules.append(Rule(lambda handler: released.wait() and None, which.get('method'), which.get('pattern', ''), which.get('times'), 0, released))
        return self.rules[-1]

    def cut(self, **which):
        """Requests take effect, but the connection breaks within the response's body, or before a response without one."""
        def answer_in_part(handler):
            status, body, headers = self.answer(handler)
            if body:
                handler.reply(status, body[:len(body) // 2], {**headers, 'Content-Length': len(body)})
            raise ConnectionError('cut')
        return self.intercept(answer_in_part, **which)

    def heal(self):
        for rule in self.rules:
            rule.release()

    def __exit__(self, *failure):
        self.heal()
        self.stop()

    def take_rule(self, handler):
        with self.lock:
            self.requests.append((handler.command, handler.path, handler.headers))
            for rule in self.rules:
                active = not rule.released.is_set() and rule.hits != rule.times
                if active and rule.method in (None, handler.command) and re.search(rule.pattern, handler.path):
                    rule.hits += 1
                    return rule
        return None

    def serve(self, handler):
        rule = self.take_rule(handler)
        try:
            response = (rule and rule.action(handler)) or self.answer(handler)
        except Refusal as refusal:
            response = refusal.status, f'<?xml version="1.0"?><Error>{elements(**refusal.elements)}</Error>'.encode()
        time.sleep(self.delay)
        handler.reply(*response)

    def authenticate(self, handler):
        given = handler.headers.get('authorization', '')
        match = re.match(r'AWS4-HMAC-SHA256 Credential=([^/]+)/\d+/([^/]+)/s3/aws4_request, SignedHeaders=([^,]+),', given)
        if not match:
            raise Refusal(403, 'AccessDenied')
        access_key, region, names = match.groups()
        if region != self.region:
            raise Refusal(400, 'AuthorizationHeaderMalformed', Region=self.region)
        if access_key not in self.credentials:
            raise Refusal(403, 'InvalidAccessKeyId')
        secret, token = self.credentials[access_key]
        signed = {name: handler.headers[name] for name in names.split(';')}
        unsigned = [name for name in map(str.lower, handler.headers) if re.match('x-amz-|host|content-md5', name) and name not in signed]
        if unsigned or given != s3_signature.authorization(handler.command, handler.path, signed, access_key, secret, region):
            raise Refusal(403, 'SignatureDoesNotMatch')
        if signed.get('x-amz-security-token') != token:
            raise Refusal(400, 'InvalidToken')

    def answer(self, handler):
        self.authenticate(handler)
        path, _, query = handler.path.partition('?')
        bucket, _, key = urllib.parse.unquote(path[1:]).partition('/')
        if bucket != self.bucket:
            raise Refusal(404, 'NoSuchBucket')
        if not key:
            return self.list(dict(urllib.parse.parse_qsl(query)))
        if handler.command == 'GET':
            return self.read(key, handler.headers.get('range'))
        if handler.command == 'PUT':
            return self.write(key, handler)
        with self.lock:
            self.objects.pop(key, None)
        return 204, b'', {}

    def write(self, key, handler):
        digest = hashlib.md5(handler.body).digest()
        if handler.headers.get('content-md5') != base64.b64encode(digest).decode():
            raise Refusal(400, 'BadDigest')
        with self.lock:
            self.objects[key], self.modified[key] = handler.body, time.time()
        encryption = {name: value for name, value in handler.headers.items() if name.startswith('x-amz-server-side-encryption')}
        return 200, b'', {'ETag': f'"{digest.hex()}"', **encryption}

    def read(self, key, wanted):
        data = self.objects.get(key)
        if data is None:
            raise Refusal(404, 'NoSuchKey')
        if not wanted:
            return 200, data, {}
        first, last = map(int, wanted.removeprefix('bytes=').split('-'))
        if first >= len(data):
            raise Refusal(416, 'InvalidRange')
        part = memoryview(data)[first:last + 1]
        return 206, part, {'Content-Range': f'bytes {first}-{first + len(part) - 1}/{len(data)}'}

    def list(self, query):
        prefix, after = query.get('prefix', ''), urllib.parse.unquote(query.get('continuation-token', '').removeprefix(TOKEN_MARK))
        with self.lock:
            sizes = {key: len(data) for key, data in self.objects.items() if key.startswith(prefix)}
        names = {prefix + ''.join(key[len(prefix):].partition('/')[:2]) for key in sizes} if 'delimiter' in query else sizes
        rest = sorted(name for name in names if name > after)
        page, more = rest[:self.page_size], len(rest) > self.page_size
        show = urllib.parse.quote_plus if self.encodes and query.get('encoding-type') == 'url' else str
        body = elements(Prefix=show(prefix), IsTruncated=str(more).lower())
        body += elements(NextContinuationToken=TOKEN_MARK + urllib.parse.quote(page[-1])) if more else ''
        for name in page:
            if name in sizes:
                modified = time.strftime('%Y-%m-%dT%H:%M:%S.000Z', time.gmtime(self.modified.get(name, 0)))
                named = {'StorageClass': self.classes[name]} if name in self.classes else {}
                body += f'<Contents>{elements(Key=show(name), LastModified=modified, Size=sizes[name], **named)}</Contents>'
            else:
                body += f'<CommonPrefixes>{elements(Prefix=show(name))}</CommonPrefixes>'
        return 200, f'<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{body}</ListBucketResult>'.encode(), {}
