# SPDX-License-Identifier: Apache-2.0
"""Passes requests on to an S3 server, and stops chosen uploads at an exact point."""
import dataclasses
import http.client
import re
import threading

import kraft
from s3_mock import LoopbackServer


@dataclasses.dataclass
class Trap:
    """Catches one PUT whose URL matches. Until `released` is set, the server has `share` of its body.

    With a share of 0, the whole request arrives late. With 1, it has taken effect but is never answered. Any other is cut off.
    """
    pattern: str
    share: float
    url: str | None = None
    caught: threading.Event = dataclasses.field(default_factory=threading.Event)
    released: threading.Event = dataclasses.field(default_factory=threading.Event)
    finished: threading.Event = dataclasses.field(default_factory=threading.Event)
    status: int | None = None  # of the server's response

    def spring(self):
        self.caught.set()
        self.released.wait()

    def release(self):
        self.released.set()
        assert self.finished.wait(60)


class Relay(LoopbackServer):
    def __init__(self, target):
        super().__init__()
        self.target, self.traps, self.lock = target, [], threading.Lock()

    def settings(self):
        return self.target.settings() | {'rsm.config.storage.s3.endpoint.url': self.endpoint}

    def trap(self, pattern, share):
        self.traps.append(Trap(pattern, share))
        return self.traps[-1]

    def __exit__(self, *failure):
        for trap in self.traps:
            trap.released.set()
        self.stop()

    def take_trap(self, handler):
        with self.lock:
            for trap in self.traps:
                if trap.url is None and handler.command == 'PUT' and re.search(trap.pattern, handler.path):
                    trap.url = handler.path
                    return trap
        return None

    def serve(self, handler):
        trap = self.take_trap(handler)
        connection = http.client.HTTPConnection(kraft.HOST, self.target.port, timeout=60)
        try:
            self.forward(handler, connection, trap)
        except http.client.HTTPException as error:
            raise ConnectionError from error
        finally:
            connection.close()
            if trap:
                trap.finished.set()

    def forward(self, handler, connection, trap):
        if trap and trap.share == 0:
            trap.spring()
        connection.putrequest(handler.command, handler.path, skip_host=True, skip_accept_encoding=True)
        for name, value in handler.headers.items():
            if name.lower() != 'expect':
                connection.putheader(name, value)
        if trap and 0 < trap.share < 1:
            connection.endheaders(handler.body[:int(len(handler.body) * trap.share)])
            trap.spring()
            raise ConnectionError('cut off')
        connection.endheaders(handler.body)
        response = connection.getresponse()
        body = response.read()
        if trap:
            trap.status = response.status
        if trap and trap.share == 1:
            trap.spring()
            raise ConnectionError('never answered')
        handler.reply(response.status, body, {name: response.headers[name] for name in ('ETag', 'Content-Range') if name in response.headers})
