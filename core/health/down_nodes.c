// SPDX-License-Identifier: Apache-2.0
// Moves the warnings that follow from a broker's absence into the finding about that broker.
#include "core/health/down_nodes.h"

#define NEXT_STEP_START "start it, and restart no other node; 'kraft-admin brokers list' says why it left. "
#define NEXT_STEP_NEW_DISK                                                                                   \
    "On a new disk, start it once with --disk-replaced in a static quorum, or run 'kraft-admin quorum "      \
    "replace {node}' in a dynamic one. "
#define NEXT_STEP_GONE                                                                                       \
    "If it is gone for good, use kraft-admin brokers drain {node}, and then kraft-admin brokers unregister " \
    "{node}"
#define NEXT_STEP_GONE_VOTER "; a dynamic quorum also needs kraft-admin quorum remove {node}"

void missing_replicas_add(struct missing_replicas *missing, broker_id id)
{
    if (missing->where == MISSING_NOWHERE)
        *missing = (struct missing_replicas){MISSING_ON_ONE_BROKER, id};
    else if (missing->broker != id)
        missing->where = MISSING_ON_SEVERAL;
}

// Takes a finding out of the list; NULL if there is none.
static const struct finding *take(struct problems *list, enum problem problem, node_id node)
{
    for (struct finding **link = &list->first, *f; (f = *link); link = &f->next) {
        if (f->type == &problem_types[problem] && f->subject.node == node) {
            *link = f->next;
            return f;
        }
    }
    return NULL;
}

static bool fold(struct problems *list, struct finding *down, struct missing_replicas missing)
{
    bool is_only_cause = missing.where == MISSING_ON_ONE_BROKER && missing.broker == down->subject.node;
    const struct finding *voter = take(list, PROBLEM_VOTER_BEHIND, down->subject.node),
                         *partitions = is_only_cause ? take(list, PROBLEM_UNDER_REPLICATED, -1) : NULL;
    if (!voter && !partitions)
        return false;
    struct problem_type type = *down->type;
    type.one = type.many = arena_printf(
        list->arena, "%s, so %s%s%s", type.one, voter ? "the quorum lacks a voter" : "",
        voter && partitions ? " and " : "", partitions ? finding_sentence(partitions, list->arena) : "");
    type.next_step = voter ? NEXT_STEP_START NEXT_STEP_NEW_DISK NEXT_STEP_GONE NEXT_STEP_GONE_VOTER
                           : NEXT_STEP_START NEXT_STEP_GONE;
    type.table = partitions ? partitions->type->table : type.table;
    down->type = arena_dup(list->arena, &type, sizeof type);
    down->detail = partitions ? partitions->detail : "";
    return true;
}

bool problems_fold_nodes(struct problems *list, struct missing_replicas missing)
{
    bool has_changed = false;
    for (struct finding *f = list->first; f; f = f->next)
        if (f->type == &problem_types[PROBLEM_BROKER_DOWN] && f->count == 1) // else it counts others too
            has_changed |= fold(list, f, missing);
    return has_changed;
}
