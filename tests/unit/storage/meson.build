# SPDX-License-Identifier: Apache-2.0
storage_fixture_lib = static_library('storage_fixture', files('compaction_fixture.c', 'damage_fixture.c', 'fixture.c', 'model.c'),
  include_directories: root_inc, dependencies: [faulty_disk_dep, cmocka_dep])
storage_fixture_dep = declare_dependency(link_with: storage_fixture_lib, dependencies: [storage_dep, record_dep, base_dep])

groups = [
  'adoption',
  'aside',
  'blocks',
  'compaction',
  'compaction_pairs',
  'damage',
  'damaged_ranges_file',
  'directory_store',
  'epoch_cache',
  'failed_syncs',
  'formats',
  'give_up',
  'indexes',
  'journal',
  'journal_life',
  'journal_ring',
  'kafka_dirs',
  'kept_log',
  'rebuilt_log',
  'log',
  'log_dir',
  'meta_properties',
  'model',
  'patch',
  'power',
  'prefix',
  'producer_state',
  'read',
  'recent_batches',
  'recovery',
  'remote_formats',
  'retention',
  'side_files',
  'start',
  'stops',
  'sync_point',
  'synced',
  'txn_sequences',
  'verdict',
  'vfs',
  'vfs_watch',
]
sources = []
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_storage = executable('test_storage', sources, override_options: test_options,
  dependencies: [test_group_dep, storage_fixture_dep, jansson_dep])
slow = ['compaction', 'compaction_pairs', 'model']
foreach group : groups
  test('storage_' + group, test_storage, args: group, suite: group in slow ? 'slow' : 'quick')
endforeach
test('storage_model_long', test_storage, args: ['model', '--long'], suite: 'long', timeout: 600)

test_storage_threads = executable('test_storage_threads', 'test_stress.c', 'test_threads.c', override_options: test_options,
  dependencies: [test_group_dep, storage_fixture_dep])
foreach group : ['stress', 'threads']
  test('storage_' + group, test_storage_threads, args: group, suite: ['quick', 'threads'])
endforeach
