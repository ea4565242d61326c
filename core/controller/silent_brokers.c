// SPDX-License-Identifier: Apache-2.0
// The rules of quick fencing.
#include "core/controller/silent_brokers.h"

#include <stdlib.h>
#include "core/base/broker_list.h"
#include "core/controller/controller_priv.h"
#include "core/controller/departures.h"
#include "core/controller/election.h"
#include "core/metadata/min_isr.h"
#include "core/protocol/kraft_tags.h"

static int compare_ids(const void *a, const void *b)
{
    broker_id x = *(const broker_id *)a, y = *(const broker_id *)b;
    return (x > y) - (x < y);
}

static bool lists(const struct controller_session *session, broker_id id)
{
    return bsearch(&id, session->missed, session->missed_count, sizeof id, compare_ids) != NULL;
}

bool silent_brokers_misses(const struct controller_session *session, broker_id id)
{
    return lists(session, id) || session->missed_count == SESSION_MISSED_MAX;
}

void silent_brokers_note_heartbeat(struct controller_session *session, const struct kp_unknown_tags *tags)
{
    session->missed_count = kp_tag_get_silent_brokers(tags, session->missed, SESSION_MISSED_MAX);
    qsort(session->missed, session->missed_count, sizeof *session->missed, compare_ids);
    if (session->liveness == NODE_LIVENESS_MISSING)
        session->liveness = NODE_LIVENESS_ASKED;
}

static const struct controller_session *session_of(struct controller *c, const struct image_broker *b)
{
    return controller_session_of(c->sessions, b->id, b->epoch);
}

static bool names(struct controller *c, const struct image_broker *witness, broker_id id)
{
    const struct controller_session *session = session_of(c, witness);
    return !witness->fenced && witness->id != id && lists(session, id);
}

bool silent_brokers_is_named(struct controller *c, broker_id id)
{
    for (const struct image_broker *w = NULL; (w = image_broker_next(c->image, w)) != NULL;)
        if (names(c, w, id))
            return true;
    return false;
}

bool silent_brokers_suspected(struct controller *c)
{
    for (const struct image_broker *w = NULL; (w = image_broker_next(c->image, w)) != NULL;) {
        const struct controller_session *session = session_of(c, w);
        for (uint32_t i = 0; i < session->missed_count; i++) {
            const struct image_broker *b = image_broker(c->image, session->missed[i]);
            if (b && !b->fenced && names(c, w, b->id))
                return true;
        }
    }
    return false;
}

broker_id silent_broker_witness(struct controller *c, const struct image_broker *b)
{
    if (b->fenced || session_of(c, b)->liveness != NODE_LIVENESS_MISSING)
        return -1;
    for (const struct image_broker *w = NULL; (w = image_broker_next(c->image, w)) != NULL;)
        if (w->id != c->opts->id && names(c, w, b->id) && session_of(c, w)->liveness == NODE_LIVENESS_ALIVE)
            return w->id;
    return -1;
}

bool silent_brokers_is_responsive(struct controller *c, const struct image_broker *b)
{
    if (b->fenced)
        return false;
    enum node_liveness liveness = session_of(c, b)->liveness;
    return liveness == NODE_LIVENESS_ALIVE ||
           (liveness == NODE_LIVENESS_UNKNOWN && !silent_brokers_is_named(c, b->id));
}

struct census {
    struct broker_list responsive; // sorted, in the arena
    int32_t members; // all brokers but the fenced ones without replicas, which may be gone for good
};

static struct census take_census(struct controller *c)
{
    broker_id *ids = arena_alloc(c->arena, (size_t)image_broker_count(c->image) * sizeof *ids);
    int32_t count = 0, members = 0;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;) {
        members += !b->fenced || image_set_count(c->image, IMAGE_SET_REPLICA, b->id) > 0;
        if (silent_brokers_is_responsive(c, b))
            ids[count++] = b->id;
    }
    return (struct census){broker_list_of(ids, count), members};
}

static bool has_successor(const struct partition_change *change, struct broker_list responsive)
{
    for (int32_t i = 0; i < change->isr_count; i++) {
        broker_id id = change->isr[i];
        if (bsearch(&id, responsive.ids, (size_t)responsive.count, sizeof id, compare_ids) &&
            election_may_lead(change, id))
            return true;
    }
    return false;
}

static bool is_needed(struct controller *c, broker_id id, struct broker_list responsive)
{
    for (struct image_walk w = {0}; image_walk_next(c->image, IMAGE_SET_ISR, id, &w);) {
        const struct partition_change view = partition_change__view(c, &w, id);
        if (!has_successor(&view, responsive))
            return true;
    }
    return false;
}

// A leader removes a silent follower itself, but not its last one (core/replica_rules/isr_removal.h).
static void remove_last_follower(struct controller *c, broker_id id, struct broker_list responsive,
                                 struct record_list *records)
{
    struct image_walk w = {0};
    while (records->count + 1 < CONTROLLER_RECORDS_MAX && image_walk_next(c->image, IMAGE_SET_ISR, id, &w)) {
        const struct image_partition *p = w.partition;
        if (p->isr_count != 2 || p->leader == id || p->leader == LEADER_NONE ||
            min_isr_effective_of(c->image, p, controller__min_isr(c, w.topic)) > 1)
            continue;
        struct partition_change change;
        partition_change__init(&change, c, w.topic, w.index, p);
        partition_change__retire(&change, id, false);
        if (has_successor(&change, responsive))
            (void)partition_change__finish(&change, records);
    }
}

// Retires the broker from the partitions of its `set` that can do without it. True: that was all of them.
static bool leave_set(struct controller *c, enum image_set set, broker_id id, struct broker_list responsive,
                      struct record_list *records)
{
    bool needed = false;
    for (struct image_walk w = {0}; image_walk_next(c->image, set, id, &w);) {
        if (records->count + 1 >= CONTROLLER_RECORDS_MAX)
            return false;
        if (w.partition->isr_count == 1) {
            needed = true;
            continue;
        }
        struct partition_change change;
        partition_change__init(&change, c, w.topic, w.index, w.partition);
        partition_change__retire(&change, id, false);
        if (has_successor(&change, responsive))
            (void)partition_change__finish(&change, records);
        else
            needed = true;
    }
    return !needed;
}

void controller_fence_silent_broker(struct controller *c, broker_id id, broker_epoch epoch,
                                    struct record_list *records)
{
    const struct image_broker *b = image_broker(c->image, id);
    if (!b || b->epoch != epoch || silent_broker_witness(c, b) < 0)
        return;
    struct census census = take_census(c);
    if (2 * census.responsive.count < census.members)
        return;
    if (session_of(c, b)->may_be_paused) {
        remove_last_follower(c, id, census.responsive, records);
        return;
    }
    if (departures_exceed_batch(c)) {
        if (departure_may_follow_fence(c->image, FENCE_SILENT) && !is_needed(c, id, census.responsive))
            controller__write_fence(c, b, FENCE_SILENT, records);
        else // its followers wait until the other silent brokers have had their turn
            (void)leave_set(c, IMAGE_SET_LEADER, id, census.responsive, records);
        if (records->count > 0)
            return;
    }
    if (leave_set(c, IMAGE_SET_ISR, id, census.responsive, records))
        controller__write_fence(c, b, FENCE_SILENT, records);
}
