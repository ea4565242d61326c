# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'broker.c',
  'commit.c',
  'commit_wait.c',
  'data_plane.c',
  'deferred_append.c',
  'dir_probe.c',
  'fetch_session.c',
  'image_applier.c',
  'partition_lookup.c',
  'preload.c',
  'replica_sample.c',
  'tier/store_identity.c',
)
