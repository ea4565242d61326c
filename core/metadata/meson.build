# SPDX-License-Identifier: Apache-2.0
# The cluster image: value, replay, difference, snapshot.
metadata_lib = static_library('metadata',
  files(
    'acl_index.c',
    'delta.c',
    'fence_reason.c',
    'image.c',
    'image_config.c',
    'image_credentials.c',
    'image_objects.c',
    'image_partition.c',
    'image_sets.c',
    'imap.c',
    'metadata_version.c',
    'mirrors.c',
    'record_list.c',
    'release.c',
    'replay.c',
    'replay_brokers.c',
    'replay_topics.c',
    'snapshot.c',
    'tier_heads.c',
    'topic_name.c',
  ),
  include_directories: root_inc,
  dependencies: [base_dep, protocol_dep, config_dep])
metadata_dep = declare_dependency(link_with: metadata_lib, include_directories: root_inc,
  dependencies: [base_dep, protocol_dep, config_dep])
