# SPDX-License-Identifier: Apache-2.0
"""Many TLS and SCRAM logins that reach one listener at once. Usage: login_wave.py HOST PORT CA_FILE COUNT

Every client's first message is made beforehand, and the key exchange is the costly P-384. The program prints "ready", begins at
a line on standard input, and prints how many logins succeeded. No client tries twice.
"""
import asyncio
import resource
import socket
import ssl
import struct
import sys
from collections.abc import Callable
from typing import TypeVar

import sasl
import wire

MECHANISM, USER = 'SCRAM-SHA-256', 'alice'
TIMEOUT_SECONDS = 100
Result = TypeVar('Result')


class Login:
    def __init__(self, context: ssl.SSLContext, address: tuple[str, int]) -> None:
        self.address, self.incoming, self.outgoing = address, ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self.incoming, self.outgoing, server_hostname=address[0])
        self.socket = socket.socket()
        try:
            self.tls.do_handshake()
        except ssl.SSLWantReadError:
            self.hello = self.outgoing.read()

    def begin(self) -> None:
        self.socket.connect(self.address)
        self.socket.sendall(self.hello)
        self.socket.setblocking(False)

    async def drive(self, step: Callable[[], Result]) -> Result:
        loop = asyncio.get_running_loop()
        while True:
            try:
                return step()
            except ssl.SSLWantReadError:
                await loop.sock_sendall(self.socket, self.outgoing.read())
            if not (data := await loop.sock_recv(self.socket, 16384)):
                raise ConnectionResetError
            self.incoming.write(data)

    async def call(self, api: int, body: bytes) -> wire.Reader:
        """The response behind its error code. Each fits one TLS record."""
        self.tls.write(wire.data(struct.pack('>hhi', api, 1, 0) + wire.string('wave') + body))
        response = wire.Reader((await self.drive(lambda: self.tls.read(16384)))[8:] or b'\xff\xff')
        if response.i16() != wire.NONE:
            raise ConnectionRefusedError
        return response

    async def authenticate(self, message: bytes) -> bytes:
        response = await self.call(sasl.AUTHENTICATE, wire.data(message))
        response.string()
        return bytes(response.bytes())

    async def finish(self) -> bool:
        first = f'n,,n={USER},r=nonce'.encode()
        try:
            async with asyncio.timeout(TIMEOUT_SECONDS):
                await self.drive(self.tls.do_handshake)
                await self.call(wire.API_VERSIONS, b'')
                await self.call(sasl.HANDSHAKE, wire.string(MECHANISM))
                final, signature = sasl.scram_final(MECHANISM, sasl.PASSWORDS[USER], first, await self.authenticate(first))
                return bool(await self.authenticate(final) == signature)
        except OSError:
            return False


def prepare(address: tuple[str, int], authority: str, count: int) -> list[Login]:
    context = ssl.create_default_context(cafile=authority)
    context.set_ecdh_curve('secp384r1')
    return [Login(context, address) for _ in range(count)]


def finish(logins: list[Login]) -> int:
    """Completes logins that have begun, side by side. Returns how many succeeded."""
    async def together() -> int:
        return sum(await asyncio.gather(*(login.finish() for login in logins)))
    return asyncio.run(together())


def main(host: str, port: str, authority: str, count: str) -> None:
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    logins = prepare((host, int(port)), authority, int(count))
    input('ready\n')
    for login in logins:
        login.begin()
    print(finish(logins))


if __name__ == '__main__':
    main(*sys.argv[1:])
