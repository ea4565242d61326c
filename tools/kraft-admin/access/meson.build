# SPDX-License-Identifier: Apache-2.0
admin_sources += files(
  'acls.c',
  'acls_explain.c',
  'acls_options.c',
  'quotas.c',
  'tokens.c',
  'users.c',
)
