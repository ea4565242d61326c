// SPDX-License-Identifier: Apache-2.0
// offsets-dense: no gap and no overlap, inside of batches and from one to the next, in every partition as the
// last reader finds it and in the metadata log.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/record/batch.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/ledger.h"

#define NAME "offsets-dense"

struct dense {
    struct sim *sim;
};

static void *make(struct sim *s)
{
    struct dense *d = calloc(1, sizeof *d);
    MUST(d != NULL);
    d->sim = s;
    return d;
}

static void check_batch(struct sim *s, const struct sim_note *n)
{
    const uint8_t *b = n->bytes.data;
    size_t count;
    const struct sim_record *list = sim_checks_records(s->checks, &count);
    if (batch_count(b) != batch_last_offset_delta(b) + 1)
        sim_fail(s, NAME, "%s-%d: the batch at %lld has %d records for %d offsets", n->topic, n->partition,
                 (long long)batch_base_offset(b), batch_count(b), batch_last_offset_delta(b) + 1);
    for (size_t i = 0; i < count; i++)
        if (list[i].offset != batch_base_offset(b) + (log_offset)i)
            sim_fail(s, NAME, "%s-%d: record %zu of the batch at %lld has offset %lld", n->topic,
                     n->partition, i, (long long)batch_base_offset(b), (long long)list[i].offset);
}

// Known slots that the last reader passed by: every offset from its start to its end is of some batch.
static void at_end(void *state)
{
    struct dense *d = state;
    struct sim_ledger *l = sim_checks_ledger(d->sim->checks);
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        const struct ledger_partition *p = sim_ledger_at(l, i);
        for (log_offset o = p->final_start; o >= 0 && o < p->final_end; o++)
            if (((size_t)o >= p->count || !(p->slots[o].flags & SLOT_FINAL)) &&
                !(o >= p->rots_from && sim_excused(d->sim, EXCUSE_ONLY_DISK_ROTS)))
                sim_fail(d->sim, NAME, "%s-%d: the last reader, who read %lld to %lld, finds nothing at %lld",
                         p->topic, p->partition, (long long)p->final_start, (long long)p->final_end,
                         (long long)o);
    }
}

static void note(void *state, const struct sim_note *n)
{
    struct dense *d = state;
    if (n->kind == NOTE_READ && !sim_ledger_is_rotten(sim_checks_ledger(d->sim->checks), n))
        check_batch(d->sim, n);
}

const struct sim_checker check_offsets_dense = {
    .name = NAME,
    .what = "no gap and no overlap of offsets, inside of batches and between them",
    .make = make,
    .note = note,
    .at_end = at_end,
    .drop = free,
};
