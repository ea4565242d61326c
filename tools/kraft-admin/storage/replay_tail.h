// SPDX-License-Identifier: Apache-2.0
// What replay leaves out of the tail of a failback: what the topic has already, and what it has replaced
// since.
#ifndef KRAFT_TOOLS_ADMIN_REPLAY_TAIL_H
#define KRAFT_TOOLS_ADMIN_REPLAY_TAIL_H

#include "core/base/hmap.h"
#include "core/record/batch.h"
#include "storage/aside/cutoff.h"
#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/storage/batch_files.h"

// Start with the first four fields, and zero the rest. `files` is needed only after replay_tail_open.
struct replay_tail {
    struct admin *a;
    const char *topic;
    int32_t partition; // its own; -1 unknown
    log_offset fork;   // -1: the files are no tail, unless their names say so
    const struct batch_files *files;
    struct codec_cache *codecs; // for reading their batches and the topic's
    int32_t partitions;         // of the topic, once that is searched
    log_offset start;           // of their log, if it had passed the fork; else 0
    log_offset doubtful;        // the batch at this offset may begin with deleted records; -1 none
    bool is_named;              // by its files, so a failback has cut it
    bool lacks_head;            // they begin later than the tail does
    time_ms promoted_at;        // by the topic's first marker from the fork on; -1 unknown
    int markers;                // of promotions, that the searched partition has from the fork on
    bool lost_copied;    // the searched partition has copied records beyond the fork, which the source lost
    bool meets_older;    // the topic has one of its keys beyond the fork, but with an older timestamp
    bool has_grown;      // the topic has a partition that may have been added since the fork
    bool has_moved_keys; // and a key that is to be sent hashes to another partition than the tail's
    struct hmap begun;   // by producer id: the gaps before the last beginning of a transaction that was seen
    struct hmap keys;    // of the tail, each with a struct tail_key
    struct arena arena;
};

bool replay_file_is(const char *path, enum aside_reason reason, struct cutoff_name *name);

// Reads the fork from the names of the files. These return ADMIN_OK, or an exit code after printing the
// error. Close it in any case.
int replay_tail_open(struct replay_tail *t, char *const *names, int count);
// If the topic is compacted, reads what the partition has beyond the fork, or all partitions if some were
// added since. It refuses unless that shows which value of each key is the newest, and where the key belongs.
int replay_tail_find_newer(struct replay_tail *t);
void replay_tail_close(struct replay_tail *t);

// The first offset of the batch that the topic lacks. Below the fork, that is only a transaction which was
// open there, and which the promotion has aborted, or a batch that spans it.
log_offset replay_tail_first_missing(const struct replay_tail *t, const struct batch_cursor *at);
// As batch_files_outcome, but a transaction whose beginning may be missing is undecided. Call it for every
// batch, in order.
enum batch_outcome replay_tail_outcome(struct replay_tail *t, const struct batch_cursor *at);
bool replay_tail_is_replaced(const struct replay_tail *t, const struct record *r);

#endif
