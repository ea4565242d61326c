# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'broker.c',
  'commit.c',
  'data_plane.c',
  'fetch_session.c',
  'partition.c',
  'partition_append.c',
  'partition_lookup.c',
  'partition_read.c',
  'replica_apply.c',
  'replica_flush.c',
  'replica_manager.c',
  'replica_open.c',
  'replica_upkeep.c',
  'topic_rules.c',
)
