# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'copy_order.c',
  'fan_out.c',
  'scheduler.c',
  'stall_guard.c',
  'stall_rules.c',
  'throttle.c',
  'waiter.c',
)
