# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'dead_letters.c',
  'group_service.c',
  'letter_batch.c',
  'share_figures.c',
  'share_leader.c',
  'share_partition.c',
  'share_partition_fetch.c',
  'share_partition_home.c',
  'share_partition_job.c',
  'share_reader.c',
  'share_session.c',
  'state_client.c',
  'state_service.c',
  'state_wire.c',
  'undo/trim_hold.c',
)
