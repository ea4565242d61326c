# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'api_share_acknowledge.c',
  'api_share_fetch.c',
  'api_share_group_state.c',
  'share_op.c',
  'share_op_fetch.c',
)
