# SPDX-License-Identifier: Apache-2.0
# Kraft: one static library a room, then the programs in tools/ and the tests.
project('kraft', 'c',
  version: '0.8.0',
  license: 'Apache-2.0',
  meson_version: '>= 1.0.0',
  default_options: ['c_std=gnu17', 'warning_level=2', 'werror=true', 'b_ndebug=false',
                    'optimization=2', 'debug=true'])

cc = meson.get_compiler('c')
add_project_arguments(cc.get_supported_arguments([
    '-Wshadow', '-Wconversion', '-Wno-sign-conversion', '-Wvla', '-Wstrict-prototypes',
    '-Wmissing-prototypes', '-Wpointer-arith', '-Wundef', '-Wformat=2', '-Wwrite-strings',
    '-Wno-unused-parameter', '-Wno-format-nonliteral', '-fno-strict-aliasing', '-D_GNU_SOURCE',
    '-fvisibility=hidden',
  ]), language: 'c')
if host_machine.cpu_family() == 'x86_64'
  add_project_arguments('-msse4.2', language: 'c')
elif host_machine.cpu_family() == 'aarch64' and cc.get_define('__ARM_FEATURE_CRC32') == ''
  add_project_arguments('-march=armv8-a+crc', language: 'c') # optional in ARMv8.0, but servers and Raspberry Pis have it
endif

if get_option('fuzzing') # every room tells the fuzzer where it has been, and stops it at undefined behaviour
  add_project_arguments('-fsanitize=fuzzer-no-link', '-fno-sanitize-recover=all', language: 'c')
  add_project_link_arguments('-fsanitize=fuzzer-no-link', language: 'c')
endif

check_locks = get_option('b_sanitize') != 'none'
if check_locks
  add_project_arguments('-DKRAFT_CHECK_LOCKS', language: 'c')
endif

if not cc.has_header_symbol('features.h', '__GLIBC__')
  error('The source needs glibc, for mallopt and malloc_trim. On a system with musl, such as Alpine, use the tarball, which brings its own C library: deploy/tarball.sh --docker builds it.')
endif

threads_dep = dependency('threads')
raft_dep = dependency('raft', version: '>= 0.22.1', static: get_option('static_raft'),
  not_found_message: 'libraft 0.22.1 or later is needed (older ones lose committed entries). Debian 13: apt install libraft-dev; Debian 12: it is in bookworm-backports. deploy/setup.sh installs it. Elsewhere, build 0.22.x of the fork cowsql/raft (https://github.com/cowsql/raft); canonical/raft has no such version.')
if raft_dep.version().version_compare('>= 0.23')
  error('This system has libraft @0@, but Kraft uses the inner fields of 0.22.x and could lose data with another version. Install 0.22.x of cowsql/raft, or build in Docker with deploy/tarball.sh --docker. To try the newer one, see "A newer libraft" in raft/README.md.'.format(raft_dep.version()))
endif
uv_dep = dependency('libuv', version: '>= 1.44')
lz4_dep = dependency('liblz4')
zstd_dep = dependency('libzstd')
zlib_dep = dependency('zlib')
# The shared Snappy library loads the whole C++ runtime, which adds 1.1 MiB to an idle node. The static one takes only
# the few functions that it needs. Sanitizers and libFuzzer bring their own C++ runtime.
snappy_dep = dependency('snappy')
static_snappy = get_option('static_snappy').disable_auto_if(get_option('fuzzing') or get_option('b_sanitize') != 'none')
snappy_archives = ['-l:libsnappy.a', '-l:libstdc++.a', '-static-libgcc']
snappy_archives_link = static_snappy.allowed() and cc.has_function('snappy_compress', args: snappy_archives)
if static_snappy.require(snappy_archives_link, error_message: 'libsnappy.a and libstdc++.a are needed').allowed()
  snappy_dep = declare_dependency(dependencies: snappy_dep.partial_dependency(compile_args: true), link_args: snappy_archives)
endif
isal_dep = dependency('libisal')
crypto_dep = dependency('libcrypto')
ssl_dep = dependency('libssl', version: '>= 3.0')
xxhash_dep = dependency('libxxhash')
jansson_dep = dependency('jansson')
pcre2_dep = dependency('libpcre2-8')
dependency('libmicrohttpd', version: '>= 0.9.75') # only its header: the library is loaded when HTTP is turned on
cmocka_dep = dependency('cmocka', required: get_option('tests'))
python = import('python').find_installation('python3')

root_inc = include_directories('.')

subdir('core')
subdir('storage')
subdir('raft')
subdir('core/recovery')
subdir('core/server')
subdir('core/metrics')
subdir('core/console')
subdir('core/monitor')
subdir('net')
subdir('tools')
subdir('deploy')
if get_option('tests')
  subdir('tests')
endif
