// SPDX-License-Identifier: Apache-2.0
// producer-ids-are-given-once: no two producers, and no producer twice, get the same producer id.
//
// That includes those that have come from the other site of a mirror plan, whose batches a partition would
// acknowledge and drop as retries. acked-is-durable notices such a batch.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/hmap.h"
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/metadata/producer_range.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/mirror_pair.h"
#include "tests/sim/check/reference.h"

#define NAME "producer-ids-are-given-once"

struct ids {
    struct sim *sim;
    struct hmap owners;    // client + 1 by producer id
    struct hmap now;       // boxed producer id by client + 1
    int64_t next;          // first of the next block, as committed
    int64_t adopted_range; // that an adoption has led both sites into; 0: none
};

static void *make(struct sim *s)
{
    struct ids *x = calloc(1, sizeof *x);
    MUST(x != NULL);
    x->sim = s;
    hmap_init(&x->owners, HMAP_U64);
    hmap_init(&x->now, HMAP_U64);
    return x;
}

static void drop(void *state)
{
    struct ids *x = state;
    const struct hmap_slot *slot;
    size_t at = 0;
    while ((slot = hmap_next(&x->now, &at)) != NULL)
        mem_free(slot->value);
    hmap_fini(&x->now);
    hmap_fini(&x->owners);
    free(x);
}

static void note(void *state, const struct sim_note *n)
{
    struct ids *x = state;
    if (n->kind != NOTE_PRODUCE_SENT || n->producer_id < 0)
        return;
    uint64_t who = (uint64_t)(n->client + 1);
    uintptr_t owner = (uintptr_t)hmap_get_u64(&x->owners, (uint64_t)n->producer_id);
    int64_t *now = hmap_get_u64(&x->now, who);
    // Each site may have given out a shared id before it had a mirror.
    bool may_be_twins = x->sim->mirror && n->producer_id < PRODUCER_SHARED_END;
    if (owner && owner != who && !(may_be_twins && sim_excused(x->sim, EXCUSE_SHARED_PRODUCER_ID)))
        sim_fail(x->sim, NAME, "producer id %lld was given to clients %d and %d", (long long)n->producer_id,
                 (int)owner - 1, n->client);
    if (owner && now && *now != n->producer_id &&
        !(may_be_twins && sim_excused(x->sim, EXCUSE_SHARED_PRODUCER_ID)))
        sim_fail(x->sim, NAME, "client %d was given producer id %lld again", n->client,
                 (long long)n->producer_id);
    if (!now) {
        now = mem_alloc(sizeof *now);
        (void)hmap_put_u64(&x->now, who, now);
    }
    *now = n->producer_id;
    (void)hmap_put_u64(&x->owners, (uint64_t)n->producer_id, (void *)(uintptr_t)who);
}

// An adopted log's producers may lead a site into the other one's range.
static bool was_led_there(struct ids *x, int64_t next)
{
    uint64_t adopted_ms = x->sim->mirror->adopted_ms;
    if (adopted_ms > 0 && world_now(x->sim->world) / 1000 < adopted_ms + LEDGER_DOUBT_MS)
        x->adopted_range = producer_range_start(next);
    return x->adopted_range > 0 && x->adopted_range == producer_range_start(next) &&
           sim_excused(x->sim, EXCUSE_FALSE_ADOPTION);
}

static void changed(void *state, struct sim_node *n, unsigned what)
{
    struct ids *x = state;
    int64_t next = image_next_producer_id(sim_reference_image(sim_checks_reference(x->sim->checks)));
    if (next < x->next)
        sim_fail(x->sim, NAME, "the next block of producer ids begins at %lld, and began at %lld before",
                 (long long)next, (long long)x->next);
    if (x->sim->mirror && (what & CHANGED_IMAGE) && mirror_pair_next(&(struct mirror_pair){.sim = x->sim}) &&
        (producer_range_start(next) ==
             producer_range_start(image_next_producer_id(sim_committed(x->sim->peer))) ||
         next >= PRODUCER_RANGES_END) &&
        !was_led_there(x, next))
        sim_fail(x->sim, NAME, "a site with copies has no range of its own: its next producer id is %lld",
                 (long long)next);
    x->next = next;
}

const struct sim_checker check_producer_ids = {
    .name = NAME,
    .what = "no producer id is given twice, by one site or by both",
    .make = make,
    .note = note,
    .changed = changed,
    .drop = drop,
};
