# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'disk_stats.c',
  'partition_cache.c',
  'replica_apply.c',
  'replica_aside.c',
  'replica_commit.c',
  'replica_flush.c',
  'replica_manager.c',
  'replica_open.c',
  'replica_placement.c',
  'replica_recovery.c',
  'replica_removal.c',
  'replica_retention.c',
  'replica_settings.c',
  'replica_strand.c',
  'replica_unknown.c',
  'topic_needs.c',
)
