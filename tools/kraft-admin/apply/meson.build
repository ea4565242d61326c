# SPDX-License-Identifier: Apache-2.0
admin_sources += files(
  'acls.c',
  'command.c',
  'document.c',
  'entries.c',
  'quotas.c',
  'topics.c',
  'users.c',
)
