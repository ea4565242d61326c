# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'cluster_client.c',
  'mirror_copy.c',
  'mirror_describe.c',
  'mirror_fetcher.c',
  'mirror_service.c',
  'mirror_source.c',
  'mirror_sync.c',
  'mirror_sync_access.c',
  'mirror_sync_groups.c',
  'mirror_sync_rules.c',
  'mirror_sync_switch.c',
  'mirror_sync_topics.c',
)
