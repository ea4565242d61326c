#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Writes the seeds of the fuzz targets from tests/vectors: OUT/TARGET/N, one input a file.

Usage: make_corpus.py --zstd ZSTD --vectors DIR --out OUT [--stamp FILE] [--every N]
To add seeds for a target, add a function named like it and list it in TARGETS.
"""

import argparse
import base64
import json
import struct
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "lib"))
import certificates  # noqa: E402


class Vectors:
    """The vector files, unpacked."""

    def __init__(self, zstd, folder):
        self.zstd, self.folder = zstd, Path(folder)

    def lines(self, name):
        packed = self.folder / f"{name}.jsonl.zst"
        text = subprocess.run([self.zstd, "-dcq", packed], check=True, capture_output=True).stdout
        return [json.loads(line) for line in text.splitlines()]


def requests(v):
    """Request header and message; the header's version follows from the API's first flexible one."""
    flexible = {s["message"]: int(s["flexible"].rstrip("+")) for s in v.lines("schemas") if "flexible" in s}
    for line in v.lines("requests"):
        head = struct.pack(">hhih", line["api_key"], line["version"], 1, 2) + b"me"
        if line["version"] >= flexible.get(line["message"], 1 << 15):
            head += b"\0"
        yield head + bytes.fromhex(line["hex"])


def responses(v):
    """Place in the list of types (which is in the order of names), version, message."""
    schemas = sorted(v.lines("schemas"), key=lambda s: s["message"])
    place = {s["message"]: (i, int(s["versions"].split("-")[0])) for i, s in enumerate(schemas)}
    for name in ("responses", "metadata", "raft", "coordinator_group", "coordinator_transaction", "coordinator_share", "other"):
        for line in v.lines(name):
            index, first = place[line["message"]]
            yield struct.pack(">HB", index, line["version"] - first) + bytes.fromhex(line["hex"])


def metadata_records(v):
    for line in v.lines("metadata"):
        if line["api_key"] >= 0 and not line["message"].startswith("Remote"):
            yield bytes([1, line["api_key"], line["version"]]) + bytes.fromhex(line["hex"])


def batch(v):
    """A byte of choices, then a batch of the vectors."""
    for number, line in enumerate(v.lines("batches")):
        for choice in (1, 3, number * 37 & 255):
            yield bytes([choice]) + bytes.fromhex(line["hex"])


def legacy_message(v):
    """A byte that chooses a wrapper, then v0 or v1 messages; the target fills in their checksums."""
    def message(magic, offset, key, value):
        body = bytes([magic, 0]) + struct.pack(">q", 1000 + offset) * magic + key + struct.pack(">i", len(value)) + value
        return struct.pack(">qii", offset, 4 + len(body), 0) + body
    for magic in (0, 1):
        messages = [message(magic, 3, b"\xff" * 4, b"value"), message(magic, 4, b"\0\0\0\1k", b""), message(magic, 9, bytes(4), b"v" * 40)]
        for wrapper in (0, 1, 2, 3, 4, 9):
            yield bytes([magic << 7 | wrapper]) + b"".join(messages if wrapper else messages[:1])


def raft_messages(v):
    """One of each kind of frame on a quorum connection, without its length."""
    def text(t):
        return struct.pack(">H", len(t)) + t

    directory = bytes(range(16))
    server = struct.pack(">QBi", 7, 1, 3) + directory + struct.pack(">hhB", 0, 1, 1) + text(b"CONTROLLER") + text(b"localhost") + struct.pack(">H", 9093)
    manifest = struct.pack(">qiQ", 120, 3, 4096)
    for kind in (1, 2):
        yield struct.pack(">BH", kind, 1) + text(b"4L6g3nShT-eMCtK--X86sw") + struct.pack(">i", 3) + directory + struct.pack(">QQB", 7, 8, 1)
    yield b"\x03\x02" + text(b"another cluster")
    yield struct.pack(">BQQQQI", 4, 5, 9, 4, 8, 0)
    for line in v.lines("batches"):
        if "hex" in line:
            yield struct.pack(">BQQQQI", 4, 5, 9, 4, 8, 1) + bytes.fromhex(line["hex"])
    yield struct.pack(">BBQQQHH", 5, 2, 5, 0, 10, 1, 900)
    yield struct.pack(">BBQQQQB", 6, 2, 6, 7, 10, 5, 2)
    yield struct.pack(">BBQBHH", 7, 2, 6, 1, 1, 900)
    yield struct.pack(">BQQQQ", 8, 6, 100, 5, 90) + manifest + struct.pack(">I", 1) + server
    yield struct.pack(">BQQQ", 9, 6, 100, 5)
    yield struct.pack(">BqiQI", 10, 120, 3, 1024, 65536)
    yield struct.pack(">BqiQQ", 11, 120, 3, 1024, 4096) + b"x" * 100


def storage_files(v):
    """A byte that chooses the file, then a right one of it."""
    yield b"\x00" + b"0\n2\ntopic 0 15\nidle.with_odd-chars 7 9223372036854775807\n"
    yield b"\x01" + b"0\n3\n1 0\n3 10\n7 25\n"
    for entries in ([], [(7, 1, 3, 11, 3, 1000, -1, -1), (9, 0, -1, -1, 0, 1001, 4, 20)]):
        body = struct.pack(">i", len(entries)) + b"".join(struct.pack(">qhiqiqiq", *e) for e in entries)
        yield b"\x02" + struct.pack(">hI", 1, crc32c(body)) + body
    yield b"\x03" + struct.pack(">IIII", 5, 300, 9, 700) + bytes(16)
    yield b"\x03" + struct.pack(">qIqI", 1000, 5, 1010, 9)
    yield b"\x03" + struct.pack(">hqqqqhqqqq", 0, 7, 1, 11, 12, 0, 6, 12, 22, 13)
    text = b"kraft-manifest 1\n00000001 00000002 00000003\n1\nt 0 QzkjHwn_RGaAnHcB2f0uaA 0 100 90 80 5000 4\n"
    yield b"\x04" + text + b"end %08x\n" % crc32c(text)
    yield b"\x05" + b"version: 0\ntopic_id: QzkjHwn_RGaAnHcB2f0uaA"
    yield b"\x06" + b'{"version":0,"brokerEpoch":384}'
    for name in (b"00000000000000000123.timeindex.deleted", b"my-topic-12", b"t-2.3a8f74bef7ef4c798ffb65c713972f58-delete"):
        yield b"\x07" + name


def remote_formats(v):
    """A byte that chooses the format, then its fields."""
    def text(value):
        return struct.pack(">I", len(value)) + value

    def entry(base, objects):
        return struct.pack(">24s16s8qII", b"cluster", bytes(range(16)), 9, 1, 1, base, base + 10, 300, 1000, 2000, 99, objects)
    head = b"1 8 00000000000000ff 0000000000000abc 0000000000000000 0 3 5 90 1200 4 c AQIDAAAAAAAAAAAAAAAAAA 0000000000000abc 7 fedcba9876543210"
    seeds = [b"\x00" + struct.pack(">qqI", 1, 1, 1) + entry(0, 256) + struct.pack(">I", 2) + entry(10, 1) + entry(20, 1),
             b"\x01" + struct.pack(">qqIIIqqqIIqqqIiqIqqq", 1, 1, 2, 100, 0, 10, 14, 5, 200, 0, 14, 20, 6, 1, 3, 0, 1, 7, 2, 30) + text(b"state"),
             b"\x02" + struct.pack(">qq", 1000, 2000) + text(head),
             b"\x02" + struct.pack(">16sqii", bytes(16), 1000, 3, 2) + text(b"topic") + struct.pack(">I", 1) + text(b"key") + text(b"value"),
             b"\x03" + head,
             b"\x03c/t/0/head/00000000000000000007-fedcba9876543210-0000000000000abc"]
    yield from seeds + seeds[1:] + seeds[:1]  # --every 2 takes each once


def storage_log(v):
    """A byte of choices, then a segment of some batches of the vectors."""
    batches = [bytes.fromhex(line["hex"]) for line in v.lines("batches")]
    for number in range(0, len(batches), 3):
        for choice in (0, 1, 3):
            yield bytes([choice]) + b"".join(batches[number:number + 3])


def journal(v):
    """A byte of choices, then the entries of a record."""
    batches = [bytes.fromhex(line["hex"]) for line in v.lines("batches")]
    entries = [struct.pack(">BBi16xii", 1 + n % 3, 1, n % 2, -1, len(b)) + b"t" + b for n, b in enumerate(batches) if len(b) < 2000]
    for number in range(0, len(entries), 3):
        for choice in (0, 1, 6):
            yield bytes([choice]) + b"".join(entries[number:number + 3])


def keystore(v):
    """Stores around a made-up Ed25519 key and a certificate without a valid signature."""
    der, algorithm = certificates.der, bytes.fromhex("300506032b6570")
    key = der(0x30, b"\2\1\0" + algorithm + der(4, b"\4\x20" + bytes(32)))
    name = der(0x30, der(0x31, der(0x30, b"\6\3\x55\4\3\x0c\4 a,b") + der(0x30, b"\6\3\x55\4\5\x13\1x")))
    signed = der(0x30, b"\2\1\1" + algorithm + name + der(0x30, b"\x17\x0d200101000000Z" * 2) + name + der(0x30, algorithm + der(3, bytes(33))))
    certificate = der(0x30, signed + algorithm + der(3, bytes(65)))
    yield certificates.jks("secret", [certificate], key, [certificate])
    yield certificates.jks("secret", [certificate])
    yield b"".join(b"-----BEGIN %s-----\n%s-----END %s-----\n" % (label, base64.encodebytes(body), label)
                   for label, body in ((b"PRIVATE KEY", key), (b"CERTIFICATE", certificate)))


def mapping_rules(v):
    for rules in (r"RULE:^CN=(.*?),OU=(.*)$/$1@$2$3/L, DEFAULT", "DEFAULT", r"RULE:x/y/,RULE:CN=(?<n>[^,\/]*).*/${n}\$\//U", "", "RULE:(.*?)/$12/"):
        yield f"{rules}\0CN=Zoë,OU=ops".encode()


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def jaas(v):
    """Entries, alone and in a file."""
    entries = [b'a.Module required user_a="x\\"\\101\\n" b=\'y\' c=z;', b'M optional /* c */ // d\n;']
    yield from entries
    yield from (b"KafkaServer {\n%s\n};" % entry for entry in entries)


def sasl(v):
    """Two of each kind of message."""
    token = b".".join(base64.urlsafe_b64encode(part).rstrip(b"=") for part in (b'{"alg":"none"}', b'{"sub":"a","exp":9,"scope":["kafka"]}', b""))
    yield from (b"a\0a\0password", b"\0a\0b")
    yield from (b"n,a=a=2C,m=x,n=a=2C,r=one,tokenauth=false", b"n,,n=a,r=one")
    yield from (b"r=onetwo,s=AAAA,i=4096", b"r=onetwo,s=,i=16384,x=y")
    yield from (b"c=biws,r=onetwo,%sp=%s=" % (extension, b"A" * 43) for extension in (b"x=y,", b""))
    yield from (b"n,%s,\1auth=Bearer %s\1x=y\1\1" % (authzid, token) for authzid in (b"a=a", b""))


def properties(v):
    """Every kind of line that Java's format knows, and a whole configuration."""
    yield b"process.roles=broker,controller\nnode.id=1\nlisteners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093\n" \
          b"controller.listener.names=CONTROLLER\ncontroller.quorum.bootstrap.servers=127.0.0.1:9093\nlog.dirs=/a,/b\n"
    yield b"# comment\n! comment\r\na = b\nc : d\ne f\ng=\\\n   h\ni=\\u00e4\\t\\\\\nj\nj=2\n\xef\xbb\xbfk=1\n"
    yield b"\xef\xbb\xbfversion=1\ncluster.id=5L6g3nShT-eMCtK--X86sw\nnode.id=1\ndirectory.id=4L6g3nShT-eMCtK--X86sw\n"
    yield b"process.roles=controller\nnode.id=0\ncontroller.quorum.voters=0@a:1,1@[::1]:2\nlisteners=C://:9\ncontroller.listener.names=C\n" \
          b"listener.security.protocol.map=C:PLAINTEXT\nlog.retention.hours=1\nlog.retention.ms=5\nlog.cleanup.policy=compact,delete\n"


def decode(v):
    """Kind, schema, filter and value."""
    def sized(number, *parts):
        data = b"".join(parts)
        return bytes([number << 3 | 2, *([len(data)] if len(data) < 128 else [len(data) & 127 | 128, len(data) >> 7])]) + data

    def field(name, number, kind, label=1, type_name=b"", more=b""):
        return sized(2, sized(1, name), bytes([0x18, number, 0x20, label, 0x28, kind]), sized(6, type_name), more)

    types = ["long", "double", ["null", "R"], {"type": "map", "values": {"type": "array", "items": "string"}},
             {"type": "enum", "name": "E", "symbols": ["A"]},
             {"type": "bytes", "logicalType": "decimal", "scale": 2}, {"type": "long", "logicalType": "timestamp-millis"},
             {"type": "fixed", "name": "x.F", "size": 1}]
    avro = json.dumps({"type": "record", "name": "R", "namespace": "n", "fields": [{"name": "abcdefgh"[i], "type": t} for i, t in enumerate(types)]})
    entry = sized(3, sized(1, b"N"), field(b"key", 1, 5), field(b"value", 2, 11, type_name=b".p.M"), sized(7, b"\x38\1"))
    message = sized(4, sized(1, b"M"), field(b"a", 1, 18, 3), field(b"b", 2, 9, more=b"\x48\0"), field(b"c", 3, 11, 3, b"N"),
                    field(b"d", 4, 14, 1, b"E", b"\x48\0"),
                    field(b"e", 5, 11, 1, b"google.protobuf.Value"), field(b"f", 6, 2), entry, sized(4, sized(1, b"E"), sized(2, sized(1, b"A"))))
    named = b"\0\0\0\0\1"
    cases = [(0, avro.encode(), named + b"\2" + b"1" * 8 + b"\0\2\2k\2\2v\0\0\0\4\xff\1\2z"),
             (1, sized(2, b"p") + message + sized(12, b"proto3"), named + b"\0\x0a\2\1\2\x12\1x\x1a\4\x08\1\x12\0\x20\0\x2a\2\x20\1\x35abcd\x3b\x08\1\x3c"),
             (2, b'{"schemaType":"JSON","schema":"{}"}', named + b'{"a":[1.5e3,-2,true,null],"d":{"k":["\\ud83d\\ude00\\n"]}}'),
             (2, b'{"schemaType":"JSON","schema":"{}"}', named + b'{"e":NaN,"f":{"scale":2,"value":"/wE="},"g":"2025-03-31 12:00Z"}'),
             (2, b'{"id":1,"schema":"\\"int\\"","references":[{"subject":"a/b","version":1}]}', named + b"\2"),
             (4, b"""syntax = "proto3"; package p; import 'x'; // a\nmessage M { repeated sint64 a = 1 [x = {y: "}"}]; oneof o { string b = 2; E d = 0x4; }
                     /* b */
                     map<int32, M> c = 3; optional group G = 7 { required bool h = 1; } enum E { A = -1; reserved 2; } option z = 1; }
                     service S { rpc F(M) returns (M) {} }""",
              named + b"\0\x0a\2\1\2\x12\1x\x1a\4\x08\1\x12\0\x20\0\x3b\x08\1\x3c"),
             (4, b"""edition = "2023"; option features.field_presence = IMPLICIT; import public "a" 'b'; extend M { group G = 9 {} }
                     export message M { google.type\n.Interval a = 1; int32 b = 2 [features = { field_presence: EXPLICIT }]; x.Y c = 3; }""",
              b"\1" * 17 + b"\3\x0a\1M\x0a\4\x0a\2\x08\1\x1a\0"),
             (2, b'{"subject":":.c:s","schema":"\\"bytes\\"","references":[{"subject":"r","version":1}]}', named + b"raw"),
             (0, b"", b'{"schema":{"type":"array","items":{"name":"io.debezium.time.Date"}},"payload":[1,[2],{"a":"AQ=="}]}'),
             (3, b"", b"\0\3\0\0\0\0\1\0\1g\0\1t\0\0\0\0")]
    filters = (b'value.a > 1 && (value.d[*][0] contains "v" || !key.1) && offset != null', b'value["a"][*] <= -1.5e3 || headers.x == true || value.b',
               b'value.g > "2025-03-31T14:00:00.5+02:00" || value.g == 1.7e9 || value.f == -2.55 || value.e || value.e.k == "1.5s" || timestamp > "2h"')
    for kind, schema, value in cases:
        for text in filters:
            yield struct.pack(">BH", kind, len(schema)) + schema + bytes([len(text)]) + text + value


def encode(v):
    """Avro or Protobuf, a schema, which may be empty, and JSON."""
    twins = [{"type": "record", "name": name, "fields": [{"name": "x", "type": ["float", "long", "bytes"], "default": 1}]} for name in "AB"]
    logical = [{"type": "int", "logicalType": "time-millis"}, {"type": "long", "logicalType": "local-timestamp-nanos"},
               {"type": "fixed", "name": "D", "size": 9, "logicalType": "decimal", "precision": 20, "scale": 3}, {"type": "string", "logicalType": "uuid"}]
    cases = [(0, "", '{"a":-9223372036854775808,"b":{"b":"\\u00e9","g":"00112233-4455-6677-8899-aabbccddeeff"},"c":{"k":[0.1,"NaN",-0]},"d":-1.5e3,'
                     '"e":"2025-03-31T14:00:05.25+02:00","f":"B","h":"0001-01-01"}'),
             (1, "", '{"a":"5","b":{"s":""},"c":{"-1":{"i":0}},"d":"/w==","e":"1969-12-31T23:59:59.5Z","f":["B",7],"g":[1e308,Infinity],"h":1,"j":-0}'),
             (1, "", '{"k":{"a":[null,1.5,{"fields":{}},"b"]},"l":"-1.000000001s","m":"aB,c","o":"2025-03-31T14:00:05.25+02:00"}'),
             (0, json.dumps({"type": "array", "items": [*twins, *logical, "boolean"]}), '[{"B":{"x":"AA=="}},"14:00","2025-03-31T14:00",1.125,true,{"A":{}}]'),
             (1, "message M { required uint32 my_id = 1; repeated group G = 2 { optional M m = 3; }"
                 "repeated bool p = 4 [packed = true]; map<bool, x.Y> q = 5; }",
              '{"myId":1,"g":[{"m":{"my_id":2}}],"p":[true],"q":{}}'),
             (1, 'edition = "2023"; option features.message_encoding = DELIMITED; message M { M m = 1; map<string, M> n = 2; }', '{"m":{"n":{"":{}}}}')]
    for kind, schema, value in cases:
        for text in (value, value.replace("1", "[]")):
            yield bytes([kind]) + schema.encode() + b"\0" + text.encode()


TARGETS = (decode, encode, jaas, keystore, mapping_rules, sasl, raft_messages, requests, responses, metadata_records, batch, legacy_message, storage_files,
           storage_log, properties, remote_formats, journal)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--zstd", required=True)
    parser.add_argument("--vectors", required=True)
    parser.add_argument("--out", required=True)
    parser.add_argument("--stamp")
    parser.add_argument("--every", type=int, default=1, help="take only every N-th input")
    args = parser.parse_args()
    vectors = Vectors(args.zstd, args.vectors)
    for target in TARGETS:
        folder = Path(args.out) / target.__name__
        folder.mkdir(parents=True, exist_ok=True)
        for number, data in enumerate(target(vectors)):
            if number % args.every == 0:
                (folder / f"{number:05d}").write_bytes(data)
    if args.stamp:
        Path(args.stamp).write_text("ok\n")


if __name__ == "__main__":
    main()
