// SPDX-License-Identifier: Apache-2.0
// Compares the voters with the autopilot's notes about those that it replaces.
#include "core/server/active/quorum_size.h"

#include "core/controller/autopilot/autopilot_state.h"

bool quorum_has_voter(const struct quorum_description *q, node_id id)
{
    for (const struct quorum_member *m = q->members; m < q->members + q->members_count; m++)
        if (m->voter.id == id)
            return m->is_voter;
    return false;
}

int32_t quorum_voters_count(const struct quorum_description *q)
{
    int32_t count = 0;
    for (const struct quorum_member *m = q->members; m < q->members + q->members_count; m++)
        count += m->is_voter;
    return count;
}

bool quorum_misses_voter(const struct quorum_description *q, const struct image *img, node_id id)
{
    if (q->kraft_version < 1 || !autopilot_replaces_voter(img, id) || quorum_has_voter(q, id))
        return false;
    int64_t before = autopilot_voters_before(img, id);
    return before < 0 || quorum_voters_count(q) < before;
}

int32_t quorum_intended_count(const struct quorum_description *q, const struct image *img)
{
    int32_t with_missing = quorum_voters_count(q);
    int64_t stored = 0;
    node_id id;
    for (int32_t at = 0; autopilot_next_replaced(img, &at, &id);) {
        if (!quorum_misses_voter(q, img, id))
            continue;
        with_missing++;
        int64_t before = autopilot_voters_before(img, id);
        if (before < 0)
            before = INT32_MAX;
        if (before > stored)
            stored = before;
    }
    // Another node may have taken one of several places, or the operator may have given one up.
    return stored > 0 && stored < with_missing ? (int32_t)stored : with_missing;
}
