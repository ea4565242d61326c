# SPDX-License-Identifier: Apache-2.0
storage_fixture_lib = static_library('storage_fixture', files('compaction_fixture.c', 'damage_fixture.c', 'fixture.c', 'model.c'),
  include_directories: root_inc, dependencies: [faulty_disk_dep, cmocka_dep])
foreach t : [
    'aside',
    'blocks',
    'compaction',
    'compaction_pairs',
    'damage',
    'directory_store',
    'epoch_cache',
    'failed_syncs',
    'formats',
    'indexes',
    'kafka_dirs',
    'log',
    'log_dir',
    'meta_properties',
    'model',
    'patch',
    'power',
    'prefix',
    'producer_state',
    'read',
    'recovery',
    'remote_formats',
    'retention',
    'side_files',
    'stops',
    'stress',
    'sync_point',
    'txn_sequences',
    'vfs',
    'vfs_watch',
  ]
  exe = executable('test_storage_' + t, 'test_@0@.c'.format(t), link_with: storage_fixture_lib,
    include_directories: root_inc, dependencies: [storage_dep, record_dep, base_dep, cmocka_dep, jansson_dep])
  test('storage_' + t, exe, suite: t == 'stress' ? ['quick', 'threads'] : ['quick'])
  if t == 'model'
    test('storage_model_long', exe, args: ['--long'], suite: 'long', timeout: 600)
  endif
endforeach
test('storage_threads', executable('test_storage_threads', 'test_threads.c', link_with: storage_fixture_lib,
    include_directories: root_inc, dependencies: [storage_dep, record_dep, base_dep, threads_dep, cmocka_dep]), suite: ['quick', 'threads'])
