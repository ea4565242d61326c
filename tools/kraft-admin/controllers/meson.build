# SPDX-License-Identifier: Apache-2.0
admin_sources += files(
  'features.c',
  'migrate.c',
  'migrate_steps.c',
  'migrate_survey.c',
  'quorum.c',
  'quorum_backup.c',
  'quorum_describe.c',
  'quorum_replace.c',
  'quorum_transfer.c',
)
