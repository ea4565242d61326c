# SPDX-License-Identifier: Apache-2.0
groups = ['hostile', 'imap', 'private_state', 'reference', 'replay', 'snapshot']
sources = ['test_million.c']
foreach group : groups
  sources += f'test_@group@.c'
endforeach
test_metadata = executable('test_metadata', sources, override_options: test_options,
  c_args: '-DFORMATS_PAGE="@0@"'.format(meson.project_source_root() / 'docs/internals/formats.md'),
  dependencies: [test_group_dep, metadata_dep, vectors_dep])
foreach group : groups
  test('metadata_' + group, test_metadata, args: group, suite: 'quick')
endforeach
test('metadata_million', test_metadata, args: 'million', suite: 'long', timeout: 300)

test_metadata_threads = executable('test_metadata_threads', 'test_threads.c', override_options: test_options,
  dependencies: [test_group_dep, metadata_dep])
test('metadata_threads', test_metadata_threads, args: 'threads', suite: ['quick', 'threads'])
