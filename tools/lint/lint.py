#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks what the tree promises about itself: rooms, features, purpose lines, licences, banned calls, retired words, file sizes.

Usage: lint.py [--gen DIR] [--stamp FILE]    from anywhere; exits 1 with one line a finding.
The table of rooms is the one in docs/architecture.md; generated headers (--gen) are held to it as well.
"""
import argparse
import glob
import os
import re
import subprocess
import sys
import time
from pathlib import Path

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))

ALL_CORE = ['base', 'protocol', 'record', 'config', 'metadata', 'security', 'planner', 'controller', 'autopilot', 'health', 'replica_rules',
            'shard', 'share', 'group', 'txn']
DECIDERS = ['security', 'metadata', 'protocol', 'record', 'config', 'base']

def core(*names):
    return ['core/' + n for n in names]

# One layer: a log syncs through the journal of its directory and sets records aside there, and each of those reads or fills logs.
LOG_LAYER = ['storage/log', 'storage/dir', 'storage/aside', 'storage/undo', 'storage/journal']
STORAGE = ['storage', 'storage/format', *LOG_LAYER, 'storage/repair', 'storage/convert', 'storage/compaction', 'storage/store', 'storage/tier']

# room -> (rooms of ours it may include, third-party headers it may include)
ROOMS = {
    'core/base': ([], ['xxhash.h']),
    'core/protocol': (core('base'), ['jansson.h']),
    'core/record': (core('base'), ['lz4.h', 'lz4frame.h', 'lz4hc.h', 'zstd.h', 'zlib.h', 'snappy-c.h', 'isa-l.h', 'isa-l/', 'xxhash.h']),
    'core/config': (core('base'), []),
    'core/decode': (core('protocol', 'record', 'config', 'base'), []),
    'core/metadata': (core('protocol', 'record', 'config', 'base'), []),
    'core/security': (core('metadata', 'protocol', 'record', 'config', 'base'), ['openssl/', 'jansson.h']),
    'core/planner': (core('base'), []),
    'core/impact': (core('security', 'metadata', 'protocol', 'config', 'base'), ['jansson.h']),
    'core/controller': (core('planner', *DECIDERS), []),
    'core/autopilot': (core('controller', 'planner', *DECIDERS), []),
    'core/health': (core('controller', 'planner', *DECIDERS), []),
    'core/replica_rules': (core(*DECIDERS), []),
    'core/shard': (core(*DECIDERS), []),
    'core/share': (core('controller', 'shard', *DECIDERS), []),
    'core/group': (core('controller', 'share', 'shard', *DECIDERS), ['pcre2.h']),
    'core/txn': (core('controller', 'shard', *DECIDERS), []),
    'net': (['storage', 'storage/store'] + core('record', 'config', 'decode', 'security', 'base'), ['uv.h', 'openssl/', 'microhttpd.h']),
    'raft': (STORAGE + core('metadata', 'protocol', 'record', 'config', 'base'), ['raft.h']),
}
# Each folder of storage and of core/server includes only those before it. The folders of core/server/api do not
# include each other, and the assembly at the top of core/server includes them all.
ROOMS.update((room, (core('protocol', 'record', 'base') + STORAGE[:i], [])) for i, room in enumerate(STORAGE))
ROOMS.update((room, (ROOMS[room][0] + LOG_LAYER, [])) for room in LOG_LAYER)
ROOMS['core/recovery'] = (STORAGE + core('controller', *DECIDERS), [])
BELOW_SERVER = ['raft', 'core/recovery'] + STORAGE + core(*ALL_CORE)
REPLICA_LAYERS = core(*('server/' + layer for layer in ('scheduler', 'tier/cache', 'partition', 'replica_manager', 'broker', 'upkeep')))
SERVER = core('server/request') + REPLICA_LAYERS + core(*('server/' + layer for layer in (
    'link', 'controller_client', 'liveness', 'fetcher', 'isr', 'active', 'coordinator', 'share', 'tier', 'mirror', 'health', 'api')))
APIS = core(*('server/api/' + subject for subject in (
    'data', 'group', 'txn', 'share', 'config', 'security', 'topic', 'cluster', 'quorum', 'moves', 'tier', 'mirror', 'undo')))
ROOMS.update((room, (BELOW_SERVER + SERVER[:i], [])) for i, room in enumerate(SERVER))
ROOMS.update((room, (BELOW_SERVER + SERVER, [])) for room in APIS)
ROOMS['core/server'] = (BELOW_SERVER + SERVER + APIS, [])
# The monitor routes requests to the metrics and the console, which share its survey and do not include each other.
BELOW_MONITOR = BELOW_SERVER + SERVER + APIS + core('server')
ROOMS['core/metrics'] = (BELOW_MONITOR + core('monitor'), [])
ROOMS['core/console'] = (BELOW_MONITOR + core('monitor', 'impact', 'decode'), ['jansson.h'])
ROOMS['core/monitor'] = (BELOW_MONITOR + core('metrics', 'console', 'decode'), ['jansson.h'])
# The folders of kraft-admin, lowest first. Those in one list may use each other, and the files at its top use them all.
ADMIN = 'tools/kraft-admin/'
ADMIN_LAYERS = [['text'], ['session'], ['cluster', 'topics', 'records', 'groups', 'security', 'brokers', 'moves', 'storage', 'tier', 'mirror', 'controllers'],
                ['apply', 'backup', 'bench', 'undo']]
# Only these rooms see struct partition and take its lock. A header that includes a private one must be listed too.
PARTITION_ROOMS = REPLICA_LAYERS + core('server/fetcher', 'server/isr', 'server/tier')
PARTITION_PRIVATE = core('server/partition/partition_priv.h', 'server/partition/tier/partition_tier.h', 'server/replica_manager/replica_internal.h',
                         'server/upkeep/log_move.h', 'server/tier/tier_priv.h', 'server/replica_manager/undo/kept_review.h')
# A feature's own files are in a folder of its name, or have one of these words in their names. FEATURE_USERS lists the others that use it.
FEATURES = {'mirror': {'mirror', 'mirrors'}, 'undo': {'undo'}, 'tier': {'tier', 'tiering'}, 'backup': {'backup', 'backups'}}
FEATURE_USERS = 'tools/lint/feature_users.txt'
QUOTED_INCLUDE = re.compile(r'^\s*#\s*include\s*"([^"]+)"', re.M)
# clang-format starts the declaration or definition of a function in the first column.
DECLARED = re.compile(r'^(?!typedef\b)(?:\w[^;{}()=#\n]*[ *])?([a-z]\w*)\((?!\*)', re.M)
CALLED = re.compile(r'(?<![\w.>])([a-z]\w*)\(')

# The C library and compiler headers that every room may use; anything with a system call behind it is apart.
STDLIB = {'assert.h', 'ctype.h', 'errno.h', 'inttypes.h', 'limits.h', 'math.h', 'float.h', 'stdalign.h', 'stdarg.h', 'stdatomic.h',
          'stdbool.h', 'stddef.h', 'stdint.h', 'stdio.h', 'stdlib.h', 'string.h', 'strings.h', 'endian.h', 'sys/types.h', 'sys/uio.h'}
SYSTEM_FILES = {'storage/vfs_posix.c', 'storage/vfs_memory.c', 'core/base/page_alloc.c', 'core/base/mem.c', 'core/base/assert.c',
                'core/base/cpu_yield.c'}
# System headers that one file needs for a conversion of text or numbers.
CONVERSIONS = {('core/base/address.c', 'arpa/inet.h'), ('core/base/time_text.c', 'time.h')}
PTHREAD_FILES = {'core/base/mutex.h'}

CALL = r'(?<![\w.>])(%s)\s*\('
BANNED_EVERYWHERE = re.compile(CALL % 'strcpy|strcat|sprintf|vsprintf|gets|atoi|atol|atoll|strtok|alloca')
BANNED_IN_ROOMS = re.compile(CALL % (
    'malloc|calloc|realloc|free|strdup|strndup|asprintf|vasprintf|aligned_alloc|posix_memalign|'
    'time|clock_gettime|gettimeofday|localtime|gmtime|rand|random|srand|srandom|drand48|getrandom|'
    'pthread_create|pthread_cond_\\w+|open|openat|creat|read|write|pread|pwrite|readv|writev|preadv|pwritev|fopen|fsync|fdatasync|'
    'socket|connect|accept|bind|listen|recv|send|sendto|recvfrom|epoll_\\w+|poll|select|sleep|usleep|nanosleep|fork|system|popen|unlink|'
    'rename|mkdir|rmdir|opendir|stat|fstat|lstat|mmap|munmap|exit|_exit|abort|getenv|setenv'))
MUTABLE_STATIC = re.compile(r'^(static\s+)(?!const\b|inline\b|_Thread_local\s+const)[\w\s\*]*?\b\w+(\[[^\]]*\])*\s*(=|;)')
ALLOWED_STATIC_FILES = {'core/base/mem.c', 'core/base/page_alloc.c', 'core/base/chunk.c', 'core/base/hmap.c', 'core/base/cpu_yield.c',
                        'core/base/lock_check.c'}
# Batches are taken from segments through storage/log/segment_reader.h. These calls get at a file's bytes without it,
# and each may be used only in the files listed with it.
RAW_READS = {
    r'\bbatch_scan_\w+\s*\(': {
        'storage/format/batch_scan.c', 'storage/format/batch_scan.h', 'storage/log/segment_reader.c', 'storage/log/segment_search.c',
        'storage/log/log_read.c',  # locates a range by its headers, which is verified before it is used
        'storage/dir/log_foreign.c', 'storage/convert/log_convert.c', 'storage/convert/log_convert_survey.c',  # formats that are no log yet
        'storage/aside/log_stray.c', 'storage/aside/log_aside_read.c',  # read what is a log no more, and serve nothing from it
        'storage/tier/cached_chunk.c'},  # a chunk of an object, which has its own checksum
    r'\bplog_range_copy\s*\(': {
        'storage/log/log.h', 'storage/log/log_read.c',
        'storage/journal/log_journal.c',  # checks every batch of its copy
        # what partition_read returns has been verified, or has stayed in memory since it was written
        'core/server/api/data/fetch_reply.c', 'core/server/share/share_reader.c', 'core/server/partition/partition_read.c'},
    r'->pread\s*\(|\brope\.read\s*\(': {
        'storage/format/batch_scan.c', 'storage/format/foreign.c', 'storage/dir/log_foreign.c', 'storage/log/log_read.c',
        'storage/aside/log_salvage.c', 'storage/repair/log_patch.c', 'storage/repair/log_mend.c',  # copy bytes without taking them for batches
        'storage/log/log_deleted_files.c',  # the same
        'storage/aside/log_aside_fetch.c',  # hands out what is a log no more; kraft-admin checks each batch
        'storage/undo/kept_list.c', 'storage/undo/kept_segments.c',  # one time, for the age of what is a log no more
        'storage/tier/segment_upload.c',  # compares what it reads with the checksums of a verified pass
        'storage/log/segment.c', 'storage/small_file.c', 'storage/format/mark.c', 'storage/vfs_watch.c',  # other files
        'storage/log/log_sync_point.c', 'storage/store/directory_store.c'},
}
# Words that no identifier of the product may have, each with the word to use. The glossary has one word for each thing.
RETIRED_WORDS = {'errand': 'call', 'doom': 'pending deletion', 'handicap': 'election penalty', 'fitness': 'election penalty',
                 'attendance': 'liveness', 'heir': 'eligible replica', 'vouch': 'prove or confirm', 'hole': 'damaged range'}
# ReachReport's generated field `handicap` may be accessed, and Linux has names for the holes of sparse files.
RETIRED_WORD = re.compile(r'(?:(?:\.|->)handicap|SEEK_HOLE|FALLOC_FL_PUNCH_HOLE)\b|'
                          rf'(?<![a-z])({"|".join(RETIRED_WORDS)})(?:s|es|ed|ing)?(?![a-z])', re.I)
PROBLEM_TABLE, PROBLEM_CASES = 'core/health/problem_list.h', 'tests/cluster/health/cases_*.py'
UNASSERTED_LOCK = re.compile(r'^(?:\w[^\n;(]*\b)?(\w+_locked)\([^;{]*\)\s*\{(?!\s*MUST_HOLD\()', re.M)

def strip(text: str) -> str:
    """The text with comments and string contents blanked, line structure kept."""
    def blank(m):
        s = m.group(0)
        if s.startswith(('/*', '//')):
            return re.sub(r'[^\n]', ' ', s)
        return s[0] + re.sub(r'[^\n]', ' ', s[1:-1]) + s[-1]
    return re.sub(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'', blank, text, flags=re.S)

def room_of(path):
    best = None
    for room in ROOMS:
        if path.startswith(room + '/') and (best is None or len(room) > len(best)):
            best = room
    return best

def admin_layer(path: str) -> int | None:
    """The rank of a file of kraft-admin; None if its folder is not in ADMIN_LAYERS."""
    folder = os.path.dirname(path.removeprefix(ADMIN))
    if not folder:
        return len(ADMIN_LAYERS)
    return next((rank for rank, folders in enumerate(ADMIN_LAYERS) if folder in folders), None)


def may_use(path: str, target: str) -> bool:
    """Whether the order of the layers lets one file of the product depend on another."""
    room = room_of(path)
    if room:
        return room_of(target) in (room, *ROOMS[room][0])
    if not target.startswith(ADMIN):
        return True
    own, other = admin_layer(path), admin_layer(target)
    return path.startswith(ADMIN) and own is not None and other is not None and other <= own


def features_of(path: str) -> set[str]:
    """The features that a file is part of. The generated messages belong to the protocol."""
    *folders, name = path.split('/')
    words = set(re.split(r'[_.]', name))
    return {feature for feature, names in FEATURES.items() if (feature in folders or names & words) and 'gen' not in folders}


def is_product_source(path: str) -> bool:
    return path.endswith(('.c', '.h')) and not path.startswith('tests/')


class Features:
    """Who may use each feature: `table` is the text of FEATURE_USERS, and `headers` has the texts of the features' headers by path."""

    def __init__(self, table: str = '', headers: dict[str, str] | None = None) -> None:
        self.rows: dict[tuple[str, str], int] = {}  # (feature, path) -> line
        feature = ''
        for number, line in enumerate(map(str.strip, table.splitlines()), 1):
            if line.startswith('['):
                feature = line.strip('[]')
            elif line and not line.startswith('#'):
                self.rows[feature, line] = number
        self.homes = {name: path for path, text in (headers or {}).items() for name in DECLARED.findall(strip(text))}

    def used_by(self, path: str, text: str, code: str) -> dict[str, tuple[int, str]]:
        """The other features that a file uses, each with the line and the header of a use. A call counts, whoever has included its header."""
        own = set(DECLARED.findall(code))
        uses = [(m.start(1), m[1]) for m in QUOTED_INCLUDE.finditer(text)]
        uses += [(m.start(), self.homes[m[1]]) for m in CALLED.finditer(code)
                 if m[1] in self.homes and m[1] not in own and may_use(path, self.homes[m[1]])]
        return {feature: (text.count('\n', 0, at) + 1, header) for at, header in reversed(uses)
                for feature in features_of(header) - features_of(path)}


class Lint:
    def __init__(self, features: Features | None = None) -> None:
        self.findings: list[str] = []
        self.notes: list[str] = []
        self.features = features or Features()

    def fail(self, path, line, text):
        self.findings.append(f'{path}:{line}: {text}')

    def includes(self, path, text, room):
        third = ROOMS[room][1]
        for number, line in enumerate(text.splitlines(), 1):
            m = re.match(r'\s*#\s*include\s*([<"])([^>"]+)[>"]', line)
            if not m:
                continue
            name = m.group(2)
            if m.group(1) == '"':
                target = room_of(name)
                if '/' not in name:
                    self.fail(path, number, f'include "{name}" by its path from the root of the tree')
                elif target is None:
                    self.fail(path, number, f'{room} may not include {name}')
                elif not may_use(path, name):
                    self.fail(path, number, f'{room} may not include {target} ({name}); see docs/architecture.md')
                elif name in PARTITION_PRIVATE and (room not in PARTITION_ROOMS or (path.endswith('.h') and path not in PARTITION_PRIVATE)):
                    self.fail(path, number, f'{name} shows the inside of a partition; use core/server/partition/partition_query.h')
                continue
            if name in STDLIB or (path, name) in CONVERSIONS or any(name == t or (t.endswith('/') and name.startswith(t)) for t in third):
                continue
            if path in SYSTEM_FILES or room == 'net' or (path in PTHREAD_FILES and name == 'pthread.h'):
                continue
            self.fail(path, number, f'{room} may not include <{name}>')

    def tool_includes(self, path: str, text: str) -> None:
        for m in re.finditer(r'^#include "([^"]+)"', text, re.M):
            if not may_use(path, m.group(1)):
                self.fail(path, text.count('\n', 0, m.start()) + 1, f'may not include {m.group(1)}; see ADMIN_LAYERS in tools/lint/lint.py')

    def feature_uses(self, path: str, text: str, code: str) -> None:
        used = self.features.used_by(path, text, code)
        for feature in FEATURES:
            row = self.features.rows.get((feature, path))
            if feature in used and not row:
                line, header = used[feature]
                self.fail(path, line, f'may not use {header}: [{feature}] in {FEATURE_USERS} does not list this file; '
                                      'see "Features" in docs/architecture.md')
            elif row and feature not in used:
                self.fail(FEATURE_USERS, row, f'{path} no longer uses [{feature}]; delete this row')

    def feature_rows(self, paths: set[str]) -> None:
        for (feature, path), row in self.features.rows.items():
            if feature not in FEATURES or path not in paths or not is_product_source(path):
                self.fail(FEATURE_USERS, row, f'there is no {path} in the product, or no feature [{feature}]; correct or delete this row')

    def calls(self, path, code, room):
        for number, line in enumerate(code.splitlines(), 1):
            m = BANNED_EVERYWHERE.search(line)
            if m:
                self.fail(path, number, f'{m.group(1)}() is banned')
            if room is None or room == 'net' or path in SYSTEM_FILES:
                continue
            if line.lstrip().startswith('#'):
                continue
            m = BANNED_IN_ROOMS.search(line)
            # a declaration or definition of a member or function of that name is no call of the C library
            if m and not re.match(r'^\s*(static\s+|extern\s+)?[\w\s\*]+\s\**%s\s*\(' % re.escape(m.group(1)), line):
                self.fail(path, number, f'{m.group(1)}() is banned in {room}: use core/base/mem.h, the node interface or the vfs')
            if path not in ALLOWED_STATIC_FILES and MUTABLE_STATIC.match(line) and '(' not in line.split('=')[0]:
                self.fail(path, number, 'mutable static: all of a node hangs from one struct')

    def raw_reads(self, path: str, code: str) -> None:
        for call, allowed in RAW_READS.items():
            m = None if path in allowed else re.search(call, code)
            if m:
                self.fail(path, code.count('\n', 0, m.start()) + 1, 'unverified read: use storage/log/segment_reader.h or log_verify.h')

    def words(self, path: str, code: str) -> None:
        for m in RETIRED_WORD.finditer(code):
            if m.group(1):
                self.fail(path, code.count('\n', 0, m.start()) + 1, f'"{m.group()}" is a retired word; say {RETIRED_WORDS[m.group(1).lower()]}')

    def locks(self, path, code):
        for m in UNASSERTED_LOCK.finditer(code):
            self.fail(path, code.count('\n', 0, m.start()) + 1, f'{m.group(1)}() must begin with MUST_HOLD(its mutex)')

    def head(self, path, text):
        lines = text.splitlines()
        mark = '#' if path.endswith(('.py', '.sh', 'meson.build')) or lines[0].startswith('#!') else '//'
        first = 1 if lines and lines[0].startswith('#!') else 0
        if len(lines) <= first or 'SPDX-License-Identifier: Apache-2.0' not in lines[first]:
            self.fail(path, first + 1, 'the SPDX line is missing')
            return
        if path.endswith(('.c', '.h')):
            second = lines[first + 1] if len(lines) > first + 1 else ''
            if not re.match(r'//\s+\S+.*|/\*\s*\S*', second):
                self.fail(path, first + 2, f'a sentence of purpose must follow the SPDX line ({mark} ...)')

    def size(self, path, text):
        n = text.count('\n')
        if n > 1000:
            self.fail(path, 1, f'{n} lines; a file over 1,000 is to be split')
        elif n > 600:
            self.notes.append(f'{path}: {n} lines (over 600)')

    def file(self, path, text, generated=False):
        room = room_of(path)
        self.head(path, text)
        if not path.endswith(('.c', '.h')):
            return
        if not generated:
            self.size(path, text)
        if room:
            self.includes(path, text, room)
        elif path.startswith('tools/'):
            self.tool_includes(path, text)
        code = strip(text)
        self.calls(path, code, room)
        if not generated and not path.startswith('tests/'):
            self.words(path, code)
            self.feature_uses(path, text, code)
        if path.startswith(('tests/sim/check/', 'tests/sim/load/')) and (found := re.search(r'counts\[(PLAN_|kind\])', code)):
            self.fail(path, code.count('\n', 0, found.start()) + 1, 'a fault anywhere in the run excuses nothing; use a row of check/excuses.c')
        if room:
            self.locks(path, code)
        if room and room not in ('raft', 'net'):  # the controllers' log has a format and a reader of its own
            self.raw_reads(path, code)

def tracked() -> list[str]:
    """Files of the tree: what git tracks or would add; without git, all of it."""
    try:
        out = subprocess.run(['git', 'ls-files', '-co', '--exclude-standard'], cwd=TOP, check=True, capture_output=True, text=True).stdout
        return [f for f in out.splitlines() if os.path.isfile(os.path.join(TOP, f))]
    except (OSError, subprocess.CalledProcessError):
        found = []
        for base, dirs, files in os.walk(TOP):
            dirs[:] = [d for d in dirs if not d.startswith(('.git', 'build'))]
            found += [os.path.relpath(os.path.join(base, f), TOP) for f in files]
        return found

def last_pass(stamp: str | None) -> float:
    """When these rules last passed, so that only files changed since then are read; 0 if they never did."""
    passed = os.path.getmtime(stamp) if stamp and os.path.exists(stamp) else 0
    return passed if max(os.path.getctime(__file__), os.path.getctime(os.path.join(TOP, FEATURE_USERS))) < passed else 0

def read_features(paths: list[str]) -> Features:
    headers = [path for path in paths if path.endswith('.h') and is_product_source(path) and features_of(path)]
    return Features(Path(TOP, FEATURE_USERS).read_text(), {path: Path(TOP, path).read_text(errors='replace') for path in headers})

def problems_without_a_case() -> list[str]:
    """The codes of the table of problems that no case of its test produces. A tree without tests has none."""
    cases = glob.glob(os.path.join(glob.escape(TOP), PROBLEM_CASES))
    if not os.path.isdir(os.path.join(TOP, 'tests')):
        return []
    produced = ' '.join(' '.join(re.findall(r'^@case\(([^)]*)\)', Path(path).read_text(), re.M)) for path in cases)
    codes = re.findall(r'^PROBLEM\(\w+, "(\w+)"', Path(TOP, PROBLEM_TABLE).read_text(), re.M)
    return [code for code in codes if f"'{code}'" not in produced]


def main():
    args = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    args.add_argument('--gen', help='build directory whose generated sources are checked too')
    args.add_argument('--stamp', help='file to write when nothing was found')
    opts = args.parse_args()
    began = time.time() - 1  # file times are coarser than the clock
    passed = last_pass(opts.stamp)
    paths = sorted(tracked())
    lint = Lint(read_features(paths))
    lint.feature_rows(set(paths))
    for path in paths:
        if path.endswith(('.c', '.h', '.py', '.sh', 'meson.build')) and os.path.getctime(os.path.join(TOP, path)) >= passed:
            with open(os.path.join(TOP, path), encoding='utf-8', errors='replace') as f:
                text = f.read()
            if text.strip():
                lint.file(path, text)
    for folder in ('core/protocol/gen', 'core/config') if opts.gen else ():
        gen = os.path.join(opts.gen, folder)
        for name in sorted(os.listdir(gen)) if os.path.isdir(gen) else []:
            if name.endswith(('.c', '.h')) and os.path.getctime(os.path.join(gen, name)) >= passed:
                with open(os.path.join(gen, name), encoding='utf-8', errors='replace') as f:
                    lint.file(f'{folder}/{name}', f.read(), generated=True)
    for code in problems_without_a_case():
        lint.fail(PROBLEM_TABLE, 1, f'{code} needs a case in {PROBLEM_CASES}')
    for note in lint.notes:
        print('note: ' + note)
    for finding in lint.findings:
        print(finding)
    if lint.findings:
        print(f'{len(lint.findings)} findings')
        return 1
    if opts.stamp:
        with open(opts.stamp, 'w', encoding='utf-8', errors='replace') as f:
            f.write('ok\n')
        os.utime(opts.stamp, (began, began))
    return 0

if __name__ == '__main__':
    sys.exit(main())
