// SPDX-License-Identifier: Apache-2.0
// What replay leaves out of the tail of a failback: what the topic has already, and what it has replaced
// since.
#ifndef KRAFT_TOOLS_ADMIN_REPLAY_TAIL_H
#define KRAFT_TOOLS_ADMIN_REPLAY_TAIL_H

#include "core/base/hmap.h"
#include "core/record/batch.h"
#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/storage/batch_files.h"

struct replay_tail {
    int32_t partition;   // its own; -1 unknown
    int32_t partitions;  // of the topic, once that is searched
    log_offset fork;     // -1: the files are no tail
    log_offset start;    // of their log, if it had passed the fork; else 0
    log_offset doubtful; // the batch at this offset may begin with deleted records; -1 none
    bool lacks_head;     // they begin later than the tail does
    time_ms promoted_at; // by the topic's first marker from the fork on; -1 unknown
    bool meets_older;    // the topic has one of its keys beyond the fork, but with an older timestamp
    bool has_grown;      // the topic has a partition that may have been added since the fork
    bool has_moved_keys; // and a key that is to be sent hashes to another partition than the tail's
    struct hmap begun;   // by producer id: the gaps before the last beginning of a transaction that was seen
    struct hmap keys;    // of the tail, each with a struct tail_key
    struct arena arena;
};

// Reads the fork from --fork or the names of the files, the command's operands. These return ADMIN_OK, or an
// exit code after printing the error. Close it in any case.
int replay_tail_open(struct replay_tail *t, struct admin *a, int32_t partition);
// If the topic is compacted, reads what the partition has beyond the fork, or all partitions if some were
// added since. Without --force, it refuses unless that shows all keys that have been written or deleted
// since. With added partitions, it also needs --placement if a key to be sent hashes to another one.
// With --overwrite, only the newer values that the files have below the fork count.
int replay_tail_find_newer(struct replay_tail *t, struct admin *a, const struct batch_files *files,
                           const char *topic, int32_t partition);
void replay_tail_close(struct replay_tail *t);

// The first offset of the batch that the topic lacks. Below the fork, that is only a transaction which was
// open there, and which the promotion has aborted, or a batch that spans it.
log_offset replay_tail_first_missing(const struct replay_tail *t, const struct batch_files *files,
                                     const struct batch_cursor *at);
// As batch_files_outcome, but a transaction whose beginning may be missing is undecided. Call it for every
// batch, in order.
enum batch_outcome replay_tail_outcome(struct replay_tail *t, const struct batch_files *files,
                                       const struct batch_cursor *at);
bool replay_tail_is_replaced(const struct replay_tail *t, const struct record *r);

#endif
