# SPDX-License-Identifier: Apache-2.0
admin_sources += files(
  'configs.c',
  'elect_preview.c',
  'offsets.c',
  'partitions.c',
  'topics.c',
  'topics_delete.c',
  'topics_describe.c',
  'topics_list.c',
  'topics_trim.c',
)
