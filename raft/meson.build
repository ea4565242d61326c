# SPDX-License-Identifier: Apache-2.0
raft_room_lib = static_library('raft_room', files(
    'broker_copy.c', 'checkpoint.c', 'clone_check.c', 'entry_batch.c', 'format.c', 'found.c', 'generation.c', 'hand_over.c', 'handshake.c', 'inspect.c', 'kafka_quorum.c', 'kafka_voter.c',
    'leader_watch.c', 'membership.c', 'message.c', 'metadata_log.c', 'metadata_log_disk.c',
    'metadata_log_load.c', 'metadata_log_read.c', 'positions.c', 'deleted_files.c', 'propose.c', 'quorum.c', 'quorum_credentials.c', 'quorum_kind.c', 'quorum_load.c', 'quorum_read.c', 'quorum_state.c', 'quorum_stop.c',
    'raft_fsm.c', 'raft_io.c', 'raft_receive.c', 'returning.c', 'salvage.c', 'snapshot_fetch.c', 'snapshots.c', 'take_over.c', 'transport.c',
    'voter_memory.c', 'voter_search.c', 'voter_set.c'),
  include_directories: root_inc, implicit_include_directories: false,
  dependencies: [raft_dep, storage_dep, metadata_dep, record_dep, protocol_dep, base_dep])
raft_room_dep = declare_dependency(link_with: raft_room_lib, include_directories: root_inc,
  dependencies: [raft_dep, storage_dep, metadata_dep, record_dep, protocol_dep, base_dep])
