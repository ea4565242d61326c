# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'auto_topics.c',
  'broker_lifecycle.c',
  'controller_channel.c',
  'controller_membership.c',
  'controller_registration.c',
  'dir_assignments.c',
  'forward.c',
  'internal_topics.c',
  'kafka_probe.c',
  'log_reports.c',
  'metadata_follower.c',
  'metadata_follower_snapshot.c',
  'producer_ids.c',
  'roll_call_client.c',
  'voter_directory.c',
  'voter_survey.c',
)
