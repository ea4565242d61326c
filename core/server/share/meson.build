# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'dead_letters.c',
  'letter_batch.c',
  'state_client.c',
  'state_service.c',
  'state_wire.c',
)
