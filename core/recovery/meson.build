# SPDX-License-Identifier: Apache-2.0
# Recovery of a lost quorum: copies of the metadata, the choice among them, and what brokers remember of it.
recovery_deps = [controller_dep, storage_dep, metadata_dep, record_dep, protocol_dep, base_dep]
recovery_lib = static_library('recovery',
  files(
    'differences.c',
    'founding.c',
    'generation.c',
    'history_marks.c',
    'log_inventory.c',
    'metadata_copy.c',
    'replay_offers.c',
    'restore.c',
    'mirror/restored_drills.c',
    'undo/entries.c',
    'undo/entry_accept.c',
    'undo/entry_text.c',
    'undo/restored_events.c',
  ),
  include_directories: root_inc,
  dependencies: recovery_deps)
recovery_dep = declare_dependency(link_with: recovery_lib, include_directories: root_inc,
  dependencies: recovery_deps)
