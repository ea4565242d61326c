# SPDX-License-Identifier: Apache-2.0
storage_sources += files(
  'directory_store.c',
  'store.c',
  'store_check.c',
)
