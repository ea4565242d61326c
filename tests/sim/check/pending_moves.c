// SPDX-License-Identifier: Apache-2.0
// Reads the pending moves from an image.
#include "tests/sim/check/pending_moves.h"

#include "core/controller/moves/intent.h"
#include "core/controller/moves/plan_store.h"

struct pending_move *pending_moves(const struct image *img, struct arena *arena, int32_t *count)
{
    struct plan plan = plan_read(img);
    struct pending_move *all = arena_alloc(arena, ((size_t)plan.moves_total + 1) * sizeof *all);
    *count = 0;
    for (int64_t chunk = 0; chunk < plan.chunks; chunk++) {
        struct plan_moves moves = plan_read_chunk(img, chunk, arena);
        for (const struct plan_move *m = moves.items; m < moves.items + moves.count; m++)
            all[(*count)++] = (struct pending_move){
                m->topic, m->index, m->from, m->to, m->goal, plan_move_renews(m) ? m->renewed : -1};
    }
    return all;
}

static bool lists_own(struct plan_moves moves, const struct pending_move *wanted)
{
    for (const struct plan_move *m = moves.items; m < moves.items + moves.count; m++)
        if (m->goal && m->index == wanted->index && uuid_equal(m->topic, wanted->topic))
            return true;
    return false;
}

bool autopilot_moves_partition(const struct image *img, const struct pending_move *m, struct arena *arena)
{
    for (int64_t chunk = 0; chunk < plan_read(img).chunks; chunk++)
        if (lists_own(plan_read_chunk(img, chunk, arena), m))
            return true;
    return lists_own(plan_read_running(img, arena), m);
}

bool move_plan_runs(const struct image *img)
{
    return plan_read(img).state == MOVE_PLAN_RUNNING;
}

bool broker_was_emptied(const struct image *img, broker_id id)
{
    return intent_shedding(img, id).emptied;
}
