# SPDX-License-Identifier: Apache-2.0
storage_sources += files(
  'directory_store.c',
  'guarded_store.c',
  'store.c',
)
