# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'coordinator.c',
  'dispatch.c',
  'end_offsets.c',
  'host.c',
  'host_load.c',
  'host_trim.c',
  'host_write.c',
  'lost_offsets.c',
  'shared_deltas.c',
  'txn_markers.c',
  'txn_resolver.c',
  'txn_service.c',
  'txn_verify.c',
)
