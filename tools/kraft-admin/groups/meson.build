# SPDX-License-Identifier: Apache-2.0
admin_sources += files(
  'clients.c',
  'groups.c',
  'groups_describe.c',
  'groups_lag.c',
  'groups_reset.c',
  'groups_share.c',
  'groups_streams.c',
  'txn.c',
  'txn_blockers.c',
)
