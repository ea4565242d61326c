# SPDX-License-Identifier: Apache-2.0
admin_sources += files(
  'mirror.c',
  'mirror_promote.c',
  'mirror_reverse.c',
  'mirror_status.c',
  'mirror_survey.c',
)
