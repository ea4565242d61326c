// SPDX-License-Identifier: Apache-2.0
// acked-is-durable: what was acknowledged is read at its offset with its bytes, to the end.
//
// That two answers or reads disagree, the ledger finds at once. Here the end is looked at: what the last
// reader did not find must have been allowed to go.
#include <stdlib.h>
#include "core/base/assert.h"
#include "tests/sim/check/checkers.h"

#include "tests/sim/check/ledger.h"
#include "tests/sim/check/reference.h"

#define NAME "acked-is-durable"

struct durable {
    struct sim *sim;
};

static void *make(struct sim *s)
{
    struct durable *d = calloc(1, sizeof *d);
    MUST(d != NULL);
    d->sim = s;
    return d;
}

static void gone(struct sim *s, const struct ledger_partition *p, size_t offset, const char *how)
{
    const struct ledger_slot *slot = &p->slots[offset];
    sim_fail(s, slot->flags & SLOT_ACKED ? NAME : "committed-prefix",
             "%s-%d offset %zu: client %d's number %llu %s, but the last reader %s (it read %lld to %lld)",
             p->topic, p->partition, offset, slot->client, (unsigned long long)slot->number,
             slot->flags & SLOT_ACKED ? "was acknowledged" : "was read", how, (long long)p->final_start,
             (long long)p->final_end);
}

static bool deleted(const struct ledger_partition *p, size_t offset)
{
    return (log_offset)offset < p->deleted_to;
}

// A power loss may take a log that was never flushed, which then starts again at offset 0 with other records.
static bool deletion_is_undone(const struct ledger_partition *p)
{
    if (p->final_start < 0 || p->final_start >= p->surely_deleted)
        return false;
    for (size_t i = (size_t)p->final_start; i < p->count; i++)
        if ((p->slots[i].flags & SLOT_DELETED) && (p->slots[i].flags & SLOT_FINAL))
            return true;
    return !sim_ledger_loss_since(p, p->surely_deleted, 0);
}

static bool may_undo_deletion(const struct ledger_partition *p)
{
    for (const struct ledger_loss *loss = p->losses; loss; loss = loss->next)
        if (ledger_loss_takes_synced(loss) && loss->at_ms + LEDGER_DOUBT_MS >= p->deleted_ms)
            return true;
    return p->compared_ms >= p->deleted_ms;
}

static void check_partition(struct sim *s, struct ledger_partition *p)
{
    sim_ledger_count_records(sim_checks_ledger(s->checks), p, EXCUSE_NONE);
    for (size_t i = 0; i < p->count; i++) {
        const struct ledger_slot *slot = &p->slots[i];
        if (!slot->flags || (slot->flags & SLOT_FINAL))
            continue;
        bool below = p->final_start >= 0 && (log_offset)i < p->final_start;
        bool nothing = p->final_start < 0;
        if ((below || nothing) && deleted(p, i))
            continue;
        enum excuse why = sim_ledger_excuse(p, (log_offset)i, slot);
        if (below && why != EXCUSE_ONLY_DISK_ROTS)
            gone(s, p, i, "finds that the log begins behind it");
        if (sim_excused(s, why)) {
            sim_ledger_is_gone(sim_checks_ledger(s->checks), p, (log_offset)i);
            continue;
        }
        gone(s, p, i, nothing ? "finds nothing" : "does not find it");
    }
    if (deletion_is_undone(p) && !(may_undo_deletion(p) && sim_excused(s, EXCUSE_DELETION_UNDONE)))
        sim_fail(s, NAME, "%s-%d: records below %lld were deleted, but the log begins at %lld", p->topic,
                 p->partition, (long long)p->surely_deleted, (long long)p->final_start);
}

static void at_end(void *state)
{
    struct durable *d = state;
    struct sim_ledger *l = sim_checks_ledger(d->sim->checks);
    const struct image *img = sim_reference_image(sim_checks_reference(d->sim->checks));
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        struct ledger_partition *p = sim_ledger_at(l, i);
        if (image_topic(img, p->topic_id)) // that no topic went without being deleted, others see to
            check_partition(d->sim, p);
    }
}

const struct sim_checker check_acked_is_durable = {
    .name = NAME,
    .what = "what was acknowledged is read at its offset with its bytes",
    .make = make,
    .at_end = at_end,
    .drop = free,
};
