# SPDX-License-Identifier: Apache-2.0
test('tools/format', python, args: ['-B', files('test_format.py'), kraft_format], suite: 'quick')
test('tools/args', executable('test_args', 'test_args.c', include_directories: root_inc, dependencies: [cli_dep, cmocka_dep]), suite: 'quick')
test('tools/latency', executable('test_latency', 'test_latency.c', dependencies: [latency_dep, cmocka_dep]), suite: 'quick')
test('docs/configuration', find_program('sh'), args: ['-c', '$MESON_EXE_WRAPPER "$0" | diff - "$1"', config_manual,
  files('../../../docs/configuration.md')], suite: 'quick')
test('docs/pools', find_program('sh'), args: ['-c', '[ "$($MESON_EXE_WRAPPER "$0")" = "$(sed -n "/^<!-- Generated/,/^$/p" "$1")" ]',
  pools_manual, files('../../../docs/internals/threads.md')], suite: 'quick')
# The directories of a node by seeds: the tool's own code, without the files that speak with the machine.
format_model = executable('format_model', model_runner, files('format_model.c', '../../../tools/kraft-format/records.c', '../../../tools/kraft-format/run.c'),
  include_directories: root_inc, implicit_include_directories: false,
  dependencies: [raft_room_dep, faulty_disk_dep, metadata_dep, security_dep, config_dep, record_dep, protocol_dep, base_dep])
test('format_model', format_model, args: ['--seeds', '500'], suite: 'quick')
test('format_model long', format_model, args: ['--seeds', '10000', '--first', '1000'], suite: 'extended', timeout: 600)
test('tools/adopt', executable('test_adopt', 'test_adopt.c', '../../../tools/kraft-format/adopt_directories.c',
    link_with: storage_fixture_lib, include_directories: root_inc,
    dependencies: [migration_dep, raft_room_dep, storage_dep, config_dep, record_dep, base_dep, cmocka_dep]), suite: 'quick')
