# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'fetcher.c',
  'fetcher_bulk.c',
  'fetcher_catch_up.c',
  'fetcher_disk.c',
  'fetcher_hung.c',
  'fetcher_offsets.c',
  'fetcher_partition.c',
  'fetcher_routes.c',
  'fetcher_session.c',
  'repair.c',
  'repair_attempt.c',
  'repair_ranges.c',
  'replica_fetchers.c',
)
