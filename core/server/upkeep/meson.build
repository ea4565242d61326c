# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'cleaner.c',
  'file_watch.c',
  'log_move.c',
  'log_mover.c',
  'replica_check.c',
  'scrubber.c',
  'shrink_check.c',
  'sync_points.c',
  'upkeep.c',
  'verifier.c',
  'tier/local_retention.c',
  'tier/tier_resyncer.c',
  'undo/removal_work.c',
)
