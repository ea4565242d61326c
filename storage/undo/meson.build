# SPDX-License-Identifier: Apache-2.0
storage_sources += files(
  'kept_list.c',
  'kept_log.c',
  'kept_room.c',
  'rebuilt_log.c',
  'kept_segments.c',
)
