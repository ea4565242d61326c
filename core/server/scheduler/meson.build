# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'scheduler.c',
  'throttle.c',
)
