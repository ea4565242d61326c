# SPDX-License-Identifier: Apache-2.0
groups = ['adopt', 'args', 'backup_manifests', 'latency']
sources = []
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_tools = executable('test_tools', sources, override_options: test_options,
  objects: [kraft_format.extract_objects('kraft-format/adopt_directories.c'),
            kraft_admin.extract_objects('kraft-admin/backup/file_list.c', 'kraft-admin/backup/location.c',
              'kraft-admin/backup/series.c', 'kraft-admin/backup/series_manifest.c', 'kraft-admin/backup/series_range.c',
              'kraft-admin/backup/series_store.c', 'kraft-admin/backup/snapshot.c')],
  dependencies: [test_group_dep, cli_dep, latency_dep, migration_dep, raft_room_dep, storage_fixture_dep, config_dep,
                 store_dep, metadata_dep, record_dep, jansson_dep])
foreach group : groups
  test('tools/' + group, test_tools, args: group, suite: group == 'backup_manifests' ? 'slow' : 'quick')
endforeach

test('tools/format', python, args: ['-B', files('test_format.py'), kraft_format], suite: 'quick')
test('docs/configuration', find_program('sh'), args: ['-c', '$MESON_EXE_WRAPPER "$0" | diff - "$1"', config_manual,
  files('../../../docs/reference/configuration.md')], suite: 'quick')
foreach name, table : {'pools': [pools_manual, 'threads.md'], 'restrictions': [restrictions_manual, 'replication.md']}
  test('docs/' + name, find_program('sh'), args: ['-c', '[ "$($MESON_EXE_WRAPPER "$0")" = "$(sed -n "/^<!-- Generated/,/^$/p" "$1")" ]',
    table[0], files('../../../docs/internals/' + table[1])], suite: 'quick')
endforeach

# The directories of a node by seeds: the tool's own code, without the files that speak with the machine.
format_model = executable('format_model', 'format_model.c',
  objects: kraft_format.extract_objects('kraft-format/records.c', 'kraft-format/run.c'),
  include_directories: root_inc, implicit_include_directories: false, link_with: model_runner_lib,
  dependencies: [raft_room_dep, faulty_disk_dep, controller_dep, metadata_dep, security_dep, config_dep, record_dep, protocol_dep, base_dep])
test('format_model', format_model, args: ['--seeds', '500'], suite: 'quick')
test('format_model long', format_model, args: ['--seeds', '10000', '--first', '1000'], suite: 'extended', timeout: 600)
