// SPDX-License-Identifier: Apache-2.0
// Reads the entries that a journal still holds, through a window of fixed size.
//
// The newest intact record names the tail, and the records from there on must form a chain. A bad record
// behind the newest is a write that was never acknowledged, unless the sync checkpoint covers it. A covered
// bad record and a gap in the chain are damage.
#ifndef KRAFT_STORAGE_JOURNAL_SCAN_H
#define KRAFT_STORAGE_JOURNAL_SCAN_H

#include "core/base/err.h"
#include "core/base/hmap.h"
#include "core/base/list.h"
#include "storage/journal/journal_record.h"
#include "storage/dir/log_synced.h"

struct journal_file {
    uint64_t size;
    // Fills all of `buf`, with zeros where the file cannot be read.
    int (*read)(void *data, uint64_t pos, uint8_t *buf, size_t len);
    void *data;
};

// What the journal has of one log. The place of an entry is its position in the ring.
struct journal_log {
    struct list_node link;
    struct uuid topic_id;
    uint64_t from;           // place of the first entry that is valid; 0 none
    uint64_t sure_from;      // a missing record may have invalidated the entries in front of this place
    bool is_new;             // the entry at that place is a JOURNAL_FIRST_BATCHES
    log_offset base;         // of that entry
    log_offset run_base;     // the entries from this offset on follow each other without a gap
    log_offset end;          // of the last entry
    leader_epoch last_epoch; // of the last entry
    bool may_be_invalid;     // a missing record may have invalidated all entries
    void *data;              // the caller's
    char name[];             // "TOPIC-N"
};

struct journal_scan {
    struct journal_file file;
    struct journal_header header;
    uint64_t tail, head;        // of the records that count; both 0: none
    uint64_t last_invalidation; // as in struct journal_checkpoint
    struct list logs;           // in the order of their first entries
    struct hmap by_name;        // the same logs
    struct errmsg damage;       // the first that was found; empty: none
};

// Scans the file. Only an error of `file.read` fails the scan, which needs journal_scan_fini also then.
int journal_scan_init(struct journal_scan *s, struct journal_file file, struct journal_checkpoint known);
void journal_scan_fini(struct journal_scan *s);

// `is_sure`: no missing record can have invalidated the entry. `e` lives until the call returns.
typedef int journal_visitor(void *data, struct journal_log *log, const struct journal_entry *e, bool is_sure);
// Reads the file again, and visits the valid entries, oldest first, until one visit fails.
int journal_scan_each(struct journal_scan *s, journal_visitor *visit, void *data);

#endif
