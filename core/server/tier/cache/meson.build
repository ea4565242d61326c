# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'remote_cache.c',
  'remote_cache_settings.c',
  'remote_download.c',
)
