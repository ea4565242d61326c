# SPDX-License-Identifier: Apache-2.0
admin_sources += files(
  'admin.c',
  'denial.c',
  'group_client.c',
  'group_rows.c',
  'inventory.c',
  'names.c',
  'no_quorum.c',
  'profile.c',
  'profile_options.c',
  'session.c',
  'waiting.c',
)
