# SPDX-License-Identifier: Apache-2.0
storage_sources += files(
  'log_convert.c',
  'log_convert_survey.c',
)
