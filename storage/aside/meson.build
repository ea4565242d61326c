# SPDX-License-Identifier: Apache-2.0
storage_sources += files(
  'cutoff.c',
  'log_aside.c',
  'log_aside_fetch.c',
  'log_aside_read.c',
  'log_cutoff.c',
  'log_salvage.c',
  'log_stray.c',
)
