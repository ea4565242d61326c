// SPDX-License-Identifier: Apache-2.0
// Adds up the leftovers of a node's shards by shared pattern, and says which one must make room. Any thread.
//
// A name_pattern has the words of one name, and a struct pattern counts one user's names with the same words.
// A shared pattern is more general: it covers several patterns, and stands for one application. A name's
// traits are its user and the words of its pattern (name_pattern.h). They are looked at in turn: a trait
// counts if enough of the names that are alike so far share it, and is passed over otherwise. Names share a
// pattern if they have as many words and the same traits that count:
//
//   clicks-3-1017         alice   clicks-  *-    *
//   prod-web-xkqzv        alice   prod-    web-  (any)
//   prod-nightly-report   alice   prod-    (any) (any)
//   xkqzv-worker          (any)   (any)    worker
//
// A trait that dwindles stops counting, so the shared patterns stay few. The user that holds most pays, with
// its largest shared pattern. One that passes over a word has a bin for each length, and pays from the
// fullest.
#ifndef KRAFT_SHARD_NAME_PATTERNS_H
#define KRAFT_SHARD_NAME_PATTERNS_H

#include "core/base/budget.h"
#include "core/base/types.h"
#include "core/shard/name_pattern.h"

#define PATTERN_NOTICES_MAX 4 // that a node remembers for each share
#define PATTERN_LABEL_BYTES 96
#define PATTERN_USER_BYTES 64

struct pattern_table;
struct pattern; // of one user's names; it lives while it counts a leftover

// The tables are charged to `share`. Its `surplus` is what the leftovers and the tables hold. Both take NULL,
// for a share without a limit.
struct pattern_table *pattern_table_create(struct budget_share *share);
void pattern_table_free(struct pattern_table *all);

struct pattern *pattern_table_add(struct pattern_table *all, uint64_t user, struct name_pattern name,
                                  int64_t bytes);
void pattern_table_remove(struct pattern_table *all, struct pattern *p, int64_t bytes);

uint64_t pattern_table_bin_of(const struct pattern *p);
// Rises after an answer of pattern_table_bin_of has changed.
uint64_t pattern_table_moves(const struct pattern_table *all);
void pattern_table_count_shard(struct pattern_table *all, uint64_t bin,
                               int change); // those that have some of it

// A shard's question: what should it forget, if the node is to free `bytes`?
struct pattern_claim {
    int64_t bytes;
    const void *shard;
    int64_t (*bytes_in)(const void *shard, uint64_t bin); // called with the lock
};
struct pattern_debt {
    uint64_t bin, shared_pattern;
    uint64_t user; // 0: anonymous, or several
    bool has_one_pattern;
};
// False: it is the turn of other shards.
bool pattern_table_find_debt(struct pattern_table *all, struct pattern_claim claim, struct pattern_debt *out);

// Records have only the hash of a user, so the notices take its name from recent requests.
void pattern_table_learn_user(struct pattern_table *all, uint64_t user, struct slice name);

// The last leftover that a shared pattern has lost.
struct pattern_notice {
    uint64_t key;
    char label[PATTERN_LABEL_BYTES]; // of the shared pattern, in bytes that a client chose
    uint64_t user;
    char user_name[PATTERN_USER_BYTES]; // set when it is posted; empty: not known
    int64_t idle_ms;
    time_ms at;
};
// True: it has replaced no recent one, which happens only a few times in an hour.
bool pattern_table_post_notice(struct pattern_table *all, const struct pattern_notice *notice);
// Copies those of the last hour, and returns their number. `all` may be NULL.
int pattern_table_notices(struct pattern_table *all, time_ms now,
                          struct pattern_notice out[PATTERN_NOTICES_MAX]);

#endif
