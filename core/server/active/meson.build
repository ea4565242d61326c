# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'autopilot_host.c',
  'change_audit.c',
  'controller_fitness.c',
  'controller_mover.c',
  'controller_node.c',
  'controller_node_life.c',
  'controller_roll_call.c',
  'controller_silence.c',
  'controller_watch.c',
  'election_log.c',
  'fencing_log.c',
  'quorum_change.c',
  'quorum_replicas.c',
  'quorum_size.c',
  'removal_log.c',
  'voter_replacement.c',
)
