# SPDX-License-Identifier: Apache-2.0
admin_sources += files(
  'autopilot.c',
  'brokers.c',
  'brokers_restart.c',
  'brokers_roll.c',
  'moves.c',
  'moves_plan.c',
  'moves_progress.c',
  'node_command.c',
  'partitions_explain.c',
  'partitions_move.c',
  'partitions_verify.c',
  'verify.c',
  'verify_calls.c',
)
