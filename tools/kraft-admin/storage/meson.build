# SPDX-License-Identifier: Apache-2.0
admin_sources += files(
  'batch_files.c',
  'cleanup.c',
  'disk_moves.c',
  'log_dirs_aside.c',
  'log_dirs_drain.c',
  'log_dirs_retry.c',
  'replay.c',
  'tier_adopt.c',
  'tier_check.c',
  'tier_restore.c',
  'tier_status.c',
)
