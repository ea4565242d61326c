# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'address.c',
  'error_map.c',
  'request.c',
)
