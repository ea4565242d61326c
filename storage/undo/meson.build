# SPDX-License-Identifier: Apache-2.0
storage_sources += files(
  'kept_log.c',
  'kept_seed.c',
  'kept_segments.c',
)
