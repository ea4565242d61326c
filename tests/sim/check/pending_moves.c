// SPDX-License-Identifier: Apache-2.0
// Reads the pending moves from an image.
#include "tests/sim/check/pending_moves.h"

#include "core/controller/plan_store.h"

struct pending_move *pending_moves(const struct image *img, struct arena *arena, int32_t *count)
{
    struct plan plan = plan_read(img);
    struct pending_move *all = arena_alloc(arena, ((size_t)plan.moves_total + 1) * sizeof *all);
    *count = 0;
    for (int64_t chunk = 0; chunk < plan.chunks; chunk++) {
        struct plan_moves moves = plan_read_chunk(img, chunk, arena);
        for (const struct plan_move *m = moves.items; m < moves.items + moves.count; m++)
            all[(*count)++] = (struct pending_move){m->topic, m->index, m->from, m->to};
    }
    return all;
}

bool move_plan_runs(const struct image *img)
{
    return plan_read(img).state == MOVE_PLAN_RUNNING;
}
