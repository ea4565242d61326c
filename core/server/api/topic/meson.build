# SPDX-License-Identifier: Apache-2.0
server_sources += files(
  'api_create_partitions.c',
  'api_create_topics.c',
  'api_delete_topics.c',
  'api_describe_topic_partitions.c',
  'api_metadata.c',
  'api_restore_backup.c',
  'loopback_warning.c',
)
