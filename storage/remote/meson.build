# SPDX-License-Identifier: Apache-2.0
storage_sources += files(
  'directory_store.c',
  'envelope.c',
  'footer.c',
  'keys.c',
  'manifest.c',
  'marker.c',
  'store.c',
  'store_check.c',
)
