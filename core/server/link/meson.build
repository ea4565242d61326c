# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'broker_calls.c',
  'broker_client.c',
  'broker_endpoint.c',
  'outbound.c',
  'peer_line.c',
  'peer_login.c',
)
