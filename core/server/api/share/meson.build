# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'api_share_group_state.c',
)
