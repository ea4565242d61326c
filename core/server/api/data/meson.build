# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'api_delete_records.c',
  'api_fetch.c',
  'api_fetch_snapshot.c',
  'api_list_offsets.c',
  'api_offset_for_leader_epoch.c',
  'api_produce.c',
  'api_restore_batches.c',
  'fetch_metadata.c',
  'fetch_reply.c',
  'fetch_slots.c',
  'leader_hints.c',
  'nearest_replica.c',
  'produce_election.c',
  'produce_hold.c',
  'produce_validate.c',
  'undo/trim_reports.c',
)
