# SPDX-License-Identifier: Apache-2.0
storage_sources += files(
  'batch_scan.c',
  'checkpoint.c',
  'checksums.c',
  'clean_mark.c',
  'epoch_cache.c',
  'foreign.c',
  'manifest.c',
  'mark.c',
  'meta_properties.c',
  'partition_metadata.c',
  'producer_batches.c',
  'producer_snapshot.c',
  'producer_state.c',
  'scrub_checkpoint.c',
  'sparse_index.c',
  'txn_index.c',
)
