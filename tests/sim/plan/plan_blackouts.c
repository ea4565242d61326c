// SPDX-License-Identifier: Apache-2.0
// The events of blackouts: the power of all nodes of a cluster that syncs fails again and again.
//
// Faults that take a whole disk are left out, because they would excuse losses.
#include "tests/sim/plan/plan_priv.h"

#define START_CALLS_MAX 400 // changing disk calls, of which a start has fewer
#define PROMISED_MS 5000    // by then the first topics exist, and the brokers have made their promises
#define SET_AT_MS 4000      // the dynamic key is set once the topics have records

static uint64_t between(struct plan_maker *m, uint64_t min, uint64_t max)
{
    return plan_between(&m->random, min, max);
}

static void add(struct plan_maker *m, struct plan_event e)
{
    e.other = -1;
    plan_maker_add(m, &e);
}

// Some nodes lose power again while they start, one may lose a part of its journal, and disks may be full.
// Node `away` does not return; -1 none.
static void cut_all(struct plan_maker *m, uint64_t at, int away)
{
    uint64_t spread = plan_scaled(&m->random, 1, 1500);
    uint32_t again_percent = 50 * (uint32_t)between(m, 0, 2);
    int damaged = m->kinds[PLAN_DAMAGE] && plan_chance(&m->random, 50) ? plan_maker_broker(m) : -1;
    bool fills = m->kinds[PLAN_DISK_FULL] && plan_chance(&m->random, 30);
    for (int i = 0; i < (int)plan_nodes(m->p); i++) {
        struct plan_event e = {
            .at_ms = at, .for_ms = 100 + between(m, 0, spread), .kind = PLAN_POWER, .node = i};
        if (i == damaged) {
            e.kind = PLAN_DAMAGE;
            e.a = (int64_t)between(m, PLAN_DAMAGE_FLIP, PLAN_DAMAGE_UNREADABLE);
            e.b = PLAN_DAMAGE_JOURNAL;
        } else if (i == away) {
            e.for_ms = 0;
        } else if (plan_chance(&m->random, again_percent)) {
            e.b = (int64_t)plan_scaled(&m->random, 2, START_CALLS_MAX);
        }
        add(m, e);
        if (fills)
            add(m, (struct plan_event){.at_ms = at + 1, .for_ms = 2000, .kind = PLAN_DISK_FULL, .node = i});
    }
}

// With min.insync.replicas=1, a leader that is alone serves what it has not synced yet.
static void keep_min_isr(struct plan *p)
{
    for (struct plan_event *e = p->events; e < p->events + p->events_count; e++)
        if ((e->kind == PLAN_CONFIG_SET || e->kind == PLAN_CONFIG_DELETE) && e->a >= 0 &&
            e->b == PLAN_KEY_MIN_ISR)
            e->b--;
}

static void change_flushes(struct plan_maker *m)
{
    const struct plan *p = m->p;
    for (uint32_t topic = p->flushed_topics; topic < p->topics; topic++)
        for (uint64_t at = between(m, 1500, 3000); at < p->faults_ms; at += between(m, 500, 8000))
            add(m, (struct plan_event){.at_ms = at,
                                       .kind =
                                           plan_chance(&m->random, 60) ? PLAN_CONFIG_SET : PLAN_CONFIG_DELETE,
                                       .node = -1,
                                       .a = topic,
                                       .b = PLAN_KEY_FLUSH_MESSAGES});
}

// The cluster runs without syncs at first, and in peace.
static void sync_later(struct plan_maker *m)
{
    struct plan *p = m->p;
    p->faults_ms += p->syncs_from_ms;
    for (struct plan_event *e = p->events; e < p->events + p->events_count; e++)
        if (e->kind != PLAN_TOPIC_CREATE || e->at_ms >= SET_AT_MS)
            e->at_ms += p->syncs_from_ms;
    // A cluster that is slow to form may not take the first attempt.
    for (uint64_t at = SET_AT_MS; at <= SET_AT_MS + SET_AT_MS / 2; at += SET_AT_MS / 4)
        add(m, (struct plan_event){
                   .at_ms = at, .kind = PLAN_CONFIG_SET, .node = -1, .a = -1, .b = PLAN_KEY_FLUSH_MESSAGES});
}

void plan_make_blackouts(struct plan_maker *m, const struct plan_filter *f)
{
    int away = m->p->proves && plan_is_replicated(m->p) ? plan_maker_broker(m) : -1;
    uint64_t away_ms = between(m, 0, m->p->faults_ms);
    for (uint64_t at = (m->p->proves ? PROMISED_MS : 500) + between(m, 0, 4000); at < m->p->faults_ms;) {
        uint64_t next = at + 1000 + between(m, 0, m->p->proves ? 3000 : 6000);
        cut_all(m, at, next > away_ms ? away : -1);
        at = next;
    }
    keep_min_isr(m->p);
    if (!f->unsynced)
        return;
    change_flushes(m);
    if (!m->p->mirror) { // the peace would have to last on both sites
        m->p->syncs_from_ms = 2 * SET_AT_MS;
        sync_later(m);
    }
}
