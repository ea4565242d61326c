# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'api_consumer_group_describe.c',
  'api_consumer_group_heartbeat.c',
  'api_delete_groups.c',
  'api_describe_groups.c',
  'api_find_coordinator.c',
  'api_heartbeat.c',
  'api_join_group.c',
  'api_leave_group.c',
  'api_list_groups.c',
  'api_offset_commit.c',
  'api_offset_delete.c',
  'api_offset_fetch.c',
  'api_sync_group.c',
  'api_txn_offset_commit.c',
  'group_api.c',
)
