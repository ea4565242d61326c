# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'api_add_raft_voter.c',
  'api_controller_registration.c',
  'api_copy_metadata.c',
  'api_describe_quorum.c',
  'api_describe_voters.c',
  'api_kafka_election.c',
  'api_observe_quorum.c',
  'api_remove_raft_voter.c',
  'api_roll_call.c',
  'api_transfer_quorum_leader.c',
  'api_unregister_controller.c',
  'api_update_raft_voter.c',
)
