# SPDX-License-Identifier: Apache-2.0
# Each folder includes only the top and the folders listed before it. Those from `log` to `journal` are one layer.
storage_sources = files(
  'chunk_file.c',
  'file_cache.c',
  'file_trust.c',
  'layout.c',
  'small_file.c',
  'vfs_memory.c',
  'vfs_posix.c',
  'vfs_watch.c',
)
subdir('format')
subdir('log')
subdir('dir')
subdir('aside')
subdir('undo')
subdir('journal')
subdir('repair')
subdir('convert')
subdir('compaction')
subdir('store')
subdir('tier')

storage_lib = static_library('storage', storage_sources, include_directories: root_inc, dependencies: [base_dep, protocol_dep, record_dep])
storage_dep = declare_dependency(link_with: storage_lib, include_directories: root_inc,
  dependencies: [base_dep, protocol_dep, record_dep])
