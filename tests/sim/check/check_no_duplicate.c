// SPDX-License-Identifier: Apache-2.0
// no-duplicate-from-idempotent-producer: at the end every record stands once, and those of an idempotent
// producer in the order in which they were numbered.
//
// Plain producers never send a number again, so theirs must stand once as well. The marker of a promotion
// makes a log forget its producers, so a batch without an answer may be stored again behind it.
#include <stdlib.h>
#include "core/base/assert.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/ledger.h"

#define NAME "no-duplicate-from-idempotent-producer"

struct once {
    struct sim *sim;
    uint64_t *numbers; // scratch: number + 1 and offset of a partition's records by client
    size_t cap;
};

static void *make(struct sim *s)
{
    struct once *o = calloc(1, sizeof *o);
    MUST(o != NULL);
    o->sim = s;
    return o;
}

static void drop(void *state)
{
    struct once *o = state;
    free(o->numbers);
    free(o);
}

static bool is_idempotent(const struct sim *s, int client)
{
    return client >= 0 && (uint32_t)client < s->plan->clients_count &&
           s->plan->clients[client].kind == PLAN_IDEMPOTENT_PRODUCER;
}

// A replica that is made after a trim cannot know the producers of the deleted records, as in Kafka. So the
// source may store a retry of one, which a copy that keeps everything then has twice.
static bool was_deleted_at_source(const struct sim *s, const struct ledger_partition *p, log_offset offset)
{
    struct sim_ledger *l = s->plan->mirror && s->plan->keeps ? sim_checks_ledger(s->peer->checks) : NULL;
    for (size_t i = 0; l && i < sim_ledger_count(l); i++) {
        const struct ledger_partition *source = sim_ledger_at(l, i);
        if (source->partition == p->partition && strcmp(source->topic, p->topic) == 0 &&
            source->trimmed > offset)
            return true;
    }
    return false;
}

static void check_client(struct once *o, const struct ledger_partition *p, int client)
{
    uint64_t last = 0;
    size_t fork = 0;
    bool ordered = is_idempotent(o->sim, client);
    memset(o->numbers, 0, o->cap * sizeof *o->numbers);
    for (size_t i = 0; i < p->count; i++) {
        const struct ledger_slot *s = &p->slots[i];
        if (o->sim->plan->mirror && s->flags != 0 && s->client < 0)
            fork = i;
        if (!(s->flags & SLOT_FINAL) || s->client != client)
            continue;
        MUST(s->number < o->cap);
        uint64_t behind_first = o->numbers[s->number];
        bool is_copied = !(s->flags & SLOT_ACKED);
        if (behind_first > 0 && !(p->slots[behind_first - 1].flags & SLOT_ACKED) &&
            ((behind_first <= fork && sim_excused(o->sim, EXCUSE_RETRY_ACROSS_SWITCH)) ||
             (is_copied && was_deleted_at_source(o->sim, p, (log_offset)behind_first - 1) &&
              sim_excused(o->sim, EXCUSE_RETRY_AFTER_TRIM))))
            last = s->number;
        else if (behind_first > 0)
            sim_fail(o->sim, NAME, "%s-%d: client %d's number %llu stands at offset %llu and at %zu",
                     p->topic, p->partition, client, (unsigned long long)s->number,
                     (unsigned long long)o->numbers[s->number] - 1, i);
        o->numbers[s->number] = i + 1;
        if (ordered && s->number + 1 <= last)
            sim_fail(o->sim, NAME,
                     "%s-%d: client %d's number %llu stands behind its number %llu, at offset %zu", p->topic,
                     p->partition, client, (unsigned long long)s->number, (unsigned long long)last - 1, i);
        last = s->number + 1;
    }
}

static void at_end(void *state)
{
    struct once *o = state;
    struct sim_ledger *l = sim_checks_ledger(o->sim->checks);
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        const struct ledger_partition *p = sim_ledger_at(l, i);
        uint64_t most = 0;
        for (size_t k = 0; k < p->count; k++)
            if (p->slots[k].flags && p->slots[k].number + 1 > most)
                most = p->slots[k].number + 1;
        if (most > o->cap) {
            o->cap = (size_t)most;
            o->numbers = realloc(o->numbers, o->cap * sizeof *o->numbers);
            MUST(o->numbers != NULL);
        }
        for (int client = 0; most && client < PLAN_CLIENTS_MAX; client++)
            check_client(o, p, client);
    }
}

const struct sim_checker check_no_duplicate = {
    .name = NAME,
    .what = "every record stands once, those of an idempotent producer in their order",
    .make = make,
    .at_end = at_end,
    .drop = drop,
};
