// SPDX-License-Identifier: Apache-2.0
// move-plans-finish: a drain or rebalance ends with its work done and its throttles removed, whoever died
// meanwhile.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/controller/moves/drain.h"
#include "core/controller/undo/kept_topic.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/reference.h"

#define NAME "move-plans-finish"

struct move_plans {
    struct sim *sim;
    bool overruled; // an operation may have withdrawn or replaced planned moves
};

static void *make(struct sim *s)
{
    struct move_plans *m = calloc(1, sizeof *m);
    MUST(m != NULL);
    m->sim = s;
    return m;
}

static void note(void *state, const struct sim_note *n)
{
    struct move_plans *m = state;
    if (n->kind == NOTE_ADMIN_SENT)
        m->overruled |= n->admin->kind == ADMIN_REASSIGN || n->admin->kind == ADMIN_PLAN_CANCEL ||
                        n->admin->kind == ADMIN_UNREGISTER;
}

static int check_throttles(const struct image_config *c, void *sim)
{
    for (int32_t i = 0; i < c->entries_count; i++)
        if (memmem(c->entries[i].key.data, c->entries[i].key.len, "throttled", strlen("throttled")) &&
            !slice_equal_str(c->entries[i].value, "*")) // only the operator writes that
            sim_fail(sim, NAME, SLICE_FMT " of '" SLICE_FMT "' outlives its plan",
                     SLICE_ARG(c->entries[i].key), SLICE_ARG(c->name));
    return 0;
}

// The image in which a topic appeared; NULL unless the broker has been drained ever since.
static const struct image *image_at_creation(const struct sim_reference *reference, struct uuid topic,
                                             broker_id drained)
{
    const struct image *first = NULL;
    for (size_t i = 0; i < sim_reference_count(reference); i++) {
        const struct image *img = sim_reference_batch(reference, i)->after;
        first = !first && image_topic(img, topic) ? img : first;
        if (first && !drain__marked(img, drained))
            return NULL;
    }
    return first;
}

// A deleted topic does not hinder a drain, so its undo may find fewer open brokers than it has replicas. The
// undo then leaves a replica on a drained broker, and says so.
static bool was_left_by_undo(const struct sim_reference *reference, const struct image_walk *w, broker_id id)
{
    const struct image *then = image_at_creation(reference, topic_id(w->topic), id);
    const struct image_partition *p = then ? image_partition(then, topic_id(w->topic), w->index) : NULL;
    struct topic_origin origin;
    if (!p || !topic_origin_find(then, topic_id(w->topic), &origin) ||
        !broker_list_has(PARTITION_LIST(p, replicas), id) || broker_list_has(PARTITION_LIST(p, removing), id))
        return false;
    for (const struct image_broker *b = NULL; (b = image_broker_next(then, b)) != NULL;)
        if (!drain__why_closed(then, b->id) && !broker_list_has(PARTITION_LIST(p, replicas), b->id))
            return false;
    return true;
}

static void check_drained(struct move_plans *m, broker_id id)
{
    const struct sim_reference *reference = sim_checks_reference(m->sim->checks);
    struct image_walk w = {0};
    while (image_walk_next(sim_reference_image(reference), IMAGE_SET_REPLICA, id, &w))
        if (!was_left_by_undo(reference, &w, id))
            sim_fail(m->sim, NAME, "broker %d was drained and still holds replicas", id);
}

static void at_end(void *state)
{
    struct move_plans *m = state;
    const struct image *img = sim_reference_image(sim_checks_reference(m->sim->checks));
    (void)image_config_each(img, check_throttles, m->sim);
    for (const struct image_broker *b = image_broker_next(img, NULL); b; b = image_broker_next(img, b))
        if (!m->overruled && drain__marked(img, b->id))
            check_drained(m, b->id);
}

const struct sim_checker check_move_plans = {
    .name = NAME,
    .what = "in the end a drained broker is empty unless an undo had no other broker, and no throttle "
            "outlives its plan",
    .make = make,
    .note = note,
    .at_end = at_end,
    .drop = free,
};
