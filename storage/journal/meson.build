# SPDX-License-Identifier: Apache-2.0
storage_sources += files(
  'journal_life.c',
  'journal_pace.c',
  'journal_record.c',
  'journal_replay.c',
  'journal_ring.c',
  'journal_scan.c',
  'log_journal.c',
)
