// SPDX-License-Identifier: Apache-2.0
// coordinators-match-their-logs: the checks of shard_model.h, on every running shard.
//
// Each shard has a twin that replays the files on the broker's disk. The twin starts over whenever the log
// has shrunk or starts later, so compaction and pruning are covered too. Nothing is checked while those files
// are damaged or being swapped.
#include <stdio.h>
#include <stdlib.h>

#include "core/base/assert.h"
#include "core/server/coordinator/host.h"
#include "storage/log/log_damage.h"
#include "storage/log/log_impl.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/shard_model.h"
#include "tests/sim/cluster/replica.h"

#define NAME "coordinators-match-their-logs"
#define SHARDS_MAX 4       // partitions of a coordinator's topic
#define IDLE_LOOK_US 50000 // a shard that writes nothing is checked this often

struct twin {
    struct shard_twin *shard; // NULL: must start over
    uint64_t life;            // of the node
    unsigned term;            // of the host
    log_offset start;         // of the log at the last look
    log_offset next;          // the first offset that it lacks
    log_offset seen_end;      // of the log at the last look
    uint64_t seen_size;       // of the log then
    mono_us seen_us;          // when that was
};

struct twins {
    struct sim *sim;
    struct twin groups[SIM_NODES_MAX][SHARDS_MAX], txns[SIM_NODES_MAX][SHARDS_MAX];
    struct twin shares[SIM_NODES_MAX][SHARDS_MAX];
};

static void discard(struct twin *t)
{
    shard_twin_free(t->shard);
    t->shard = NULL;
}

static bool replay_segment(struct sim *sim, const struct shard_model *m, struct twin *t,
                           const struct vfs_faulty *disk, const char *path, struct slice bytes)
{
    struct batch_iter it = batch_iter_of(bytes);
    while (batch_iter_next(&it)) {
        if (batch_last_offset(it.batch) < t->next)
            continue;
        if (batch_check_crc(it.batch, NULL) != 0 ||
            vfs_faulty_is_misdirected(disk, path, (uint64_t)(it.batch - bytes.data)))
            return false;
        struct errmsg why = {""};
        if (shard_twin_replay(t->shard, it.batch, &why) != 0)
            sim_fail(sim, NAME, "%s offset %lld cannot be replayed: %s", m->type->topic,
                     (long long)batch_base_offset(it.batch), why.text);
        t->next = batch_next_offset(it.batch);
    }
    return it.rest.len == 0;
}

static bool catch_up(struct sim *sim, const struct sim_node *n, const struct shard_model *m, struct twin *t,
                     const struct partition_log *log)
{
    const struct vfs_faulty *disk = world_host_disk(n->host);
    const struct log_loaded *l = log->loaded;
    char dir[LAYOUT_PATH_BYTES], path[LAYOUT_PATH_BYTES];
    plog_path(log, dir, sizeof dir);
    if ((t->start > 0 && !shard_model_prunes(m)) ||
        plog_is_damaged(log)) // the shard may know more than is left
        return false;
    for (unsigned i = 0; l && i < l->count; i++) {
        const struct segment *s = l->segments[i];
        if (i + 1 < l->count && l->segments[i + 1]->base <= t->next)
            continue;
        MUST(layout_path(path, dir, s->base, LAYOUT_LOG, LAYOUT_PLAIN));
        struct slice file = vfs_faulty_peek(disk, path, false);
        if (s->pin || file.len < s->size ||
            !replay_segment(sim, m, t, disk, path, slice_of(file.data, s->size)))
            return false;
    }
    return t->next == plog_end_offset(log) ||
           (l && t->next < plog_end_offset(log) && l->count > 0 && l->segments[l->count - 1]->size == 0);
}

static void look(struct sim *sim, const struct sim_node *n, const struct shard_model *m, struct twin *t,
                 const struct host *h)
{
    const struct partition *p = h->partition;
    if (!h->shard || !journal_is_empty(&h->shard->journal) || !p->log || p->state.epoch != h->epoch ||
        plog_end_offset(p->log) != h->log_end)
        return;
    bool same_shard = t->life == n->life && t->term == h->term;
    mono_us now = world_now(sim->world);
    if (same_shard && t->seen_end == h->log_end && now < t->seen_us + IDLE_LOOK_US)
        return;
    log_offset start = plog_start_offset(p->log);
    if (!same_shard || p->log->size < t->seen_size || start != t->start)
        discard(t);
    *t = (struct twin){.shard = t->shard ? t->shard : shard_twin_create(m),
                       .life = n->life,
                       .term = h->term,
                       .start = start,
                       .next = t->shard ? t->next : start,
                       .seen_end = h->log_end,
                       .seen_size = p->log->size,
                       .seen_us = now};
    struct errmsg why;
    if (!catch_up(sim, n, m, t, p->log))
        discard(t);
    else if (shard_twin_check(t->shard, h->shard, &why) != 0)
        sim_fail(sim, NAME, "n%u %s-%d at offset %lld: %s", n->index, m->type->topic, h->index,
                 (long long)h->log_end, why.text);
}

static void look_at_all(struct sim *sim, const struct sim_node *n, const struct coordinator *c,
                        const struct shard_model *m, struct twin *twins)
{
    for (unsigned i = 0; c && i < c->broker->loops_count; i++) {
        size_t at = 0;
        for (const struct hmap_slot *slot; (slot = hmap_next(&c->loops[i].hosts, &at));) {
            const struct host *h = slot->value;
            MUST(h->index < SHARDS_MAX);
            look(sim, n, m, &twins[h->index], h);
        }
    }
}

static void after_event(void *state, struct sim_node *n)
{
    struct twins *all = state;
    if (!n->server->broker_ready)
        return;
    look_at_all(all->sim, n, n->server->broker.groups, &group_model, all->groups[n->index]);
    look_at_all(all->sim, n, n->server->broker.transactions, &txn_model, all->txns[n->index]);
    look_at_all(all->sim, n, n->server->broker.share_states, &share_model, all->shares[n->index]);
}

static void *make(struct sim *s)
{
    struct twins *all = calloc(1, sizeof *all);
    MUST(all != NULL);
    all->sim = s;
    return all;
}

static void drop(void *state)
{
    struct twins *all = state;
    for (unsigned n = 0; n < SIM_NODES_MAX; n++) {
        for (unsigned i = 0; i < SHARDS_MAX; i++) {
            discard(&all->groups[n][i]);
            discard(&all->txns[n][i]);
            discard(&all->shares[n][i]);
        }
    }
    free(all);
}

const struct sim_checker check_coordinators_match_their_logs = {
    .name = NAME,
    .what = "groups and transactions keep their invariants, and replaying a shard's log gives its live state",
    .make = make,
    .after_event = after_event,
    .drop = drop,
};
