// SPDX-License-Identifier: Apache-2.0
// Reads the entries that a journal still holds, by log.
//
// The newest intact record names the tail, and the records from there on must form a chain. A bad record
// behind the newest is a write that was never acknowledged, unless the sync notes know of it. That, and one
// that the chain lacks, is damage.
#ifndef KRAFT_STORAGE_JOURNAL_SCAN_H
#define KRAFT_STORAGE_JOURNAL_SCAN_H

#include "core/base/err.h"
#include "core/base/hmap.h"
#include "core/base/list.h"
#include "storage/format/journal_record.h"
#include "storage/log/log_synced.h"

struct journal_log {
    struct list_node link;
    struct journal_entry *entries; // oldest first, all with batches; none if they were voided
    unsigned count, cap;
    bool may_be_void; // all of them, by a record that is missing
    unsigned doubted; // the first so many may be void too, and the others do not continue them
    char name[];      // "TOPIC-N"
};

struct journal_scan {
    struct list logs;     // in the order of their first entries
    struct hmap by_name;  // the same
    uint64_t last_void;   // as in struct journal_note
    struct errmsg damage; // the first that was found; empty: none
};

// The entries point into `file`.
void journal_scan_init(struct journal_scan *s, struct slice file, struct journal_note note);
void journal_scan_fini(struct journal_scan *s);

#endif
