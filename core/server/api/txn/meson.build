# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'api_add_offsets_to_txn.c',
  'api_add_partitions_to_txn.c',
  'api_describe_producers.c',
  'api_describe_transactions.c',
  'api_end_txn.c',
  'api_hold_commits.c',
  'api_init_producer_id.c',
  'api_list_transactions.c',
  'api_resolve_transactions.c',
  'api_write_txn_markers.c',
)
