# SPDX-License-Identifier: Apache-2.0
admin_sources += files(
  'consume.c',
  'consumer.c',
  'consumer_seek.c',
  'group_member.c',
  'produce.c',
  'producer.c',
  'record_decoding.c',
  'record_text.c',
  'share_consumer.c',
)
