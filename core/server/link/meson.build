# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'auto_topics.c',
  'broker_lifecycle.c',
  'controller_channel.c',
  'controller_membership.c',
  'controller_registration.c',
  'dir_assignments.c',
  'forward.c',
  'metadata_follower.c',
  'metadata_follower_snapshot.c',
  'outbound.c',
  'peer_line.c',
  'producer_ids.c',
)
