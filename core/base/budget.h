// SPDX-License-Identifier: Apache-2.0
// A node's budget for the memory that clients can make it hold, divided into one share for each use.
//
// A share only counts. Its user decides what happens at the limit; docs/reference/limits.md has the table.
#ifndef KRAFT_BASE_BUDGET_H
#define KRAFT_BASE_BUDGET_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum budget_use {
    BUDGET_FRAMES,       // requests that are still arriving
    BUDGET_REQUESTS,     // decoded and waiting requests, unsent responses and the logs' tails
    BUDGET_SESSIONS,     // fetch sessions
    BUDGET_GROUPS,       // groups, members and offsets
    BUDGET_TRANSACTIONS, // transactional ids
    BUDGET_PRODUCERS,    // producer ids that partitions remember
    BUDGET_USES
};

#define BUDGET_CREATORS 256 // users whose names hash alike count as one

// Any thread. The functions below take NULL for a share without a limit.
struct budget_share {
    _Atomic int64_t used;     // bytes
    int64_t limit;            // bytes; constant
    _Atomic int64_t refusals; // what was refused, closed or dropped at the limit
    char padding[40];         // keeps the shares' counters in different cache lines
    _Atomic int64_t
        created[BUDGET_CREATORS];      // bytes of the ids that each user has created; see shard_may_grow
    _Atomic int64_t surplus;           // part of `used`: see core/shard/name_patterns.h
    _Atomic int64_t forgotten;         // count of leftovers
    _Atomic int64_t forgotten_idle_ms; // for how long the last one had been unused
    struct {
        _Atomic int64_t used;      // bytes at that moment
        _Atomic int64_t seen_ms;   // when budget_state first saw it; 0: not yet
        _Atomic int64_t before_ms; // the same for the refusal before it
        atomic_bool happened;
    } last_refusal;                 // of a client
    _Atomic int64_t short_since_ms; // when budget_state first saw that over 60 % is needed; 0: it is not
};

struct budget {
    struct budget_share shares[BUDGET_USES];
};

// Sizes in bytes; 0 means not set.
struct budget_opts {
    uint64_t machine_bytes; // of the machine or container
    uint64_t total_bytes;   // kraft.memory.budget.bytes
    uint64_t frames_bytes;  // kraft.memory.frames.bytes
};
void budget_init(struct budget *b, const struct budget_opts *opts);
const char *budget_use_name(enum budget_use use);

// Bytes of the surplus that may be forgotten. A sixteenth of the share stays, for the newest ones.
int64_t budget_spare(const struct budget_share *s);
int64_t budget_needed(const struct budget_share *s); // bytes used, without the spare ones

// Counts a refusal that a client gets as an error or a closed connection.
void budget_refuse_client(struct budget_share *s);

enum budget_state {
    BUDGET_AMPLE,
    BUDGET_SHORT,    // over 60 % is needed
    BUDGET_REFUSING, // it has refused a client in the last five minutes and little was freed since, or it
                     // keeps refusing
};
// `now_ms` is monotonic. A refusal counts from the first call after it, so call it regularly. A share is
// short once it has been so for `grace_ms`.
enum budget_state budget_state(struct budget_share *s, int64_t now_ms, int64_t grace_ms);

static inline void budget_add(struct budget_share *s, int64_t bytes)
{
    if (s && bytes != 0)
        atomic_fetch_add_explicit(&s->used, bytes, memory_order_relaxed);
}

static inline bool budget_has_room(const struct budget_share *s, int64_t bytes)
{
    return !s || atomic_load_explicit(&s->used, memory_order_relaxed) + bytes <= s->limit;
}

// Counts a refusal that is no sign of an outage, such as a cache entry that gave way.
static inline void budget_count_refusal(struct budget_share *s)
{
    if (s)
        atomic_fetch_add_explicit(&s->refusals, 1, memory_order_relaxed);
}

#endif
