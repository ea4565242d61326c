// SPDX-License-Identifier: Apache-2.0
// acked-is-durable: what was acknowledged is read at its offset with its bytes, to the end.
//
// That two answers or reads disagree, the ledger finds at once. Here the end is looked at: what the last
// reader did not find must have been allowed to go.
#include <stdlib.h>
#include "core/base/assert.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/disk_log.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/cluster/format.h"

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

// Wrong bytes on the disk may hide a record for good. What was read wrong once may be cut off, but not in
// silence.
static bool rot_explains(struct sim *s, const struct ledger_partition *p)
{
    bool explains = p->told_ms >= p->rotted_ms;
    for (unsigned i = 0; i < sim_cluster_count(s->cluster); i++) {
        const struct sim_node *n = sim_cluster_node(s->cluster, i);
        for (unsigned k = 0; k < n->dirs_count && !explains; k++) {
            char dir[300];
            (void)snprintf(dir, sizeof dir, "%s/%s-%d", format_dir_path(k), p->topic, p->partition);
            explains = disk_dir_is_rotten(world_host_disk(n->host), dir) ||
                       disk_dir_is_rotten(world_host_disk(n->host), format_dir_path(k));
        }
    }
    return explains;
}

// Only the loss of a disk, or the unclean election of a replica that was down, may bring deleted records
// back. A power loss may take a log that was never flushed, which then starts again at offset 0 with other
// records.
static bool deletion_is_undone(const struct ledger_partition *p)
{
    if (p->final_start < 0 || p->final_start >= p->surely_deleted || p->compared_ms >= p->deleted_ms ||
        (p->disk_ms && p->disk_ms + LEDGER_DOUBT_MS >= p->deleted_ms))
        return false;
    for (size_t i = (size_t)p->final_start; i < p->count; i++)
        if ((p->slots[i].flags & SLOT_DELETED) && (p->slots[i].flags & SLOT_FINAL))
            return true;
    return p->machine_ms == 0;
}

static void check_partition(struct sim *s, const struct ledger_partition *p)
{
    if (p->rotted && rot_explains(s, p))
        return;
    for (size_t i = 0; i < p->count; i++) {
        const struct ledger_slot *slot = &p->slots[i];
        if (!slot->flags || (slot->flags & SLOT_FINAL))
            continue;
        bool below = p->final_start >= 0 && (log_offset)i < p->final_start;
        bool nothing = p->final_start < 0;
        if ((below || nothing) && deleted(p, i))
            continue;
        if (below)
            gone(s, p, i, "finds that the log begins behind it");
        if (sim_ledger_may_be_lost(p, slot)) {
            sim_ledger_check_told(sim_checks_ledger(s->checks), p, slot);
            continue;
        }
        gone(s, p, i, nothing ? "finds nothing" : "does not find it");
    }
    if (deletion_is_undone(p))
        sim_fail(s, NAME, "%s-%d: records below %lld were deleted, but the log begins at %lld", p->topic,
                 p->partition, (long long)p->surely_deleted, (long long)p->final_start);
}

static void at_end(void *state)
{
    struct durable *d = state;
    struct sim_ledger *l = sim_checks_ledger(d->sim->checks);
    const struct image *img = sim_reference_image(sim_checks_reference(d->sim->checks));
    for (size_t i = 0; i < sim_ledger_count(l); i++) {
        const struct ledger_partition *p = sim_ledger_at(l, i);
        if (image_topic(img, p->topic_id)) // that no topic went without being deleted, others see to
            check_partition(d->sim, p);
    }
}

const struct sim_checker check_acked_is_durable = {
    .name = NAME,
    .what = "what was acknowledged is read at its offset with its bytes, unless a machine crash took an "
            "unflushed tail",
    .make = make,
    .at_end = at_end,
    .drop = free,
};
