# SPDX-License-Identifier: Apache-2.0
storage_sources += files(
  'log_check.c',
  'log_endings.c',
  'log_give_up.c',
  'log_mend.c',
  'log_patch.c',
  'log_read_ahead.c',
  'log_rewrite.c',
  'log_verify.c',
)
