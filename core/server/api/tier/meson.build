# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'api_adopt_store.c',
  'api_commit_remote_heads.c',
  'api_describe_remote_topics.c',
  'api_describe_tier.c',
  'api_restore_topic.c',
)
