# SPDX-License-Identifier: Apache-2.0
"""A proxy that makes a Kraft controller look like one of Apache Kafka 3.7, for tests that run without Java."""
import contextlib
import socket
import struct
import threading

import kraft
import messages

FETCH, API_VERSIONS, VOTE, FETCH_SNAPSHOT, DESCRIBE_CLUSTER, FIRST_OWN_API = 1, 18, 52, 59, 60, 20000
ALTER_PARTITION_REASSIGNMENTS, DESCRIBE_QUORUM, UPDATE_FEATURES, ENVELOPE = 45, 55, 57, 58
NEWEST = {FETCH: 16, FETCH_SNAPSHOT: 0, ALTER_PARTITION_REASSIGNMENTS: 0, DESCRIBE_QUORUM: 1, UPDATE_FEATURES: 1}
INVALID_REQUEST = 42


def receive_frame(peer):
    size = struct.unpack('>i', kraft.receive(peer, 4))[0]
    if size < 0:
        raise OSError('a connection between voters')
    return kraft.receive(peer, size)


def copy(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


class Disguise:
    """Passes no Raft messages, refuses fetches in no epoch, and notes what Kafka would have seen.

    `fetchers` are the replica ids of the fetches that were served, `unwelcome` the APIs that Kafka may not know."""

    def __init__(self, port, target, worn=True):
        self.target, self.worn = target, worn
        self.fetchers, self.unwelcome, self.clients = set(), set(), []
        self.listener = socket.create_server((kraft.HOST, port))
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                self.clients.append(self.listener.accept()[0])
                threading.Thread(target=self.serve, args=self.clients[-1:], daemon=True).start()

    def serve(self, client):
        with contextlib.suppress(OSError), client, socket.create_connection((kraft.HOST, self.target)) as server:
            if not self.worn:
                threading.Thread(target=copy, args=(server, client), daemon=True).start()
                copy(client, server)
                return
            while True:
                response = self.respond(server, receive_frame(client))
                client.sendall(struct.pack('>i', len(response)) + response)

    def respond(self, server, request):
        def exchange(frame):
            server.sendall(struct.pack('>i', len(frame)) + frame)
            return receive_frame(server)

        api, version, _, client_id_size = struct.unpack_from('>hhih', request)
        if api == ENVELOPE:
            at = 11 + client_id_size
            while request[at] & 0x80:  # the length of the request inside
                at += 1
            api, version = struct.unpack_from('>hh', request, at + 1)
        if api >= FIRST_OWN_API or api == DESCRIBE_CLUSTER or version > NEWEST.get(api, version):
            self.unwelcome.add(api)
            raise OSError('not served')
        if api == API_VERSIONS:
            response = exchange(request)
            body = messages.turn('ApiVersionsResponseData', version, hex=response[4:].hex())['json']
            body['apiKeys'] = [{**row, 'maxVersion': NEWEST.get(row['apiKey'], row['maxVersion'])} for row in body['apiKeys']
                               if row['apiKey'] < FIRST_OWN_API and row['apiKey'] != VOTE]
            body['apiKeys'].append({'apiKey': VOTE, 'minVersion': 0, 'maxVersion': 0})
            return response[:4] + bytes.fromhex(messages.turn('ApiVersionsResponseData', version, json=body)['hex'])
        if api != FETCH:
            return exchange(request)
        header = request[:11 + client_id_size]
        body = messages.turn('FetchRequestData', version, hex=request[len(header):].hex())['json']
        partition = body['topics'][0]['partitions'][0]
        if 0 <= partition['lastFetchedEpoch'] <= partition['currentLeaderEpoch']:
            self.fetchers.add(body.get('replicaState', {}).get('replicaId', -1))
            return exchange(request)
        partition['currentLeaderEpoch'] = 0  # draws a refusal that names the leader
        response = exchange(header + bytes.fromhex(messages.turn('FetchRequestData', version, json=body)['hex']))
        body = messages.turn('FetchResponseData', version, hex=response[5:].hex())['json']
        body['responses'][0]['partitions'][0]['errorCode'] = INVALID_REQUEST
        return response[:5] + bytes.fromhex(messages.turn('FetchResponseData', version, json=body)['hex'])

    def drop_connections(self):
        for client in self.clients[:]:
            with contextlib.suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)

    def take_off(self):
        self.worn = False
        self.drop_connections()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.drop_connections()
