# SPDX-License-Identifier: Apache-2.0
storage_sources += files(
  'compaction.c',
  'compaction_output.c',
  'compaction_plan.c',
  'compaction_rules.c',
  'offset_map.c',
)
