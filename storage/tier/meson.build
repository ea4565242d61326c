# SPDX-License-Identifier: Apache-2.0
storage_sources += files(
  'cache_file.c',
  'cached_chunk.c',
  'catalog.c',
  'envelope.c',
  'footer.c',
  'keys.c',
  'manifest.c',
  'head_copy.c',
  'producer_replay.c',
  'store_lease.c',
  'segment_download.c',
  'segment_upload.c',
  'span.c',
  'store_check.c',
)
