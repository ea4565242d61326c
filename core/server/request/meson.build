# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'error_map.c',
  'login.c',
  'request.c',
)
