// SPDX-License-Identifier: Apache-2.0
// Says what the history keeps of a change, or why it keeps nothing.
#include "core/impact/undo/undo_outlook.h"

#include "core/base/unit_text.h"
#include "core/impact/freed_space.h"
#include "core/metadata/undo/undo_rule.h"

// Whether a topic loses records, or a group its offsets. No other change is ever kept.
static bool is_removal(const struct impact_change *c)
{
    const struct cleanup_change *cleanup = &c->cleanup;
    if (c->kind == IMPACT_CONFIGS)
        return cleanup->age.applies || cleanup->size.applies || cleanup->starts_compaction ||
               cleanup->hastens_compaction || cleanup->drops_remote_tier || cleanup->elects_unclean ||
               cleanup->unknown;
    if (c->kind == IMPACT_OFFSETS || c->kind == IMPACT_DELETE_GROUP)
        return c->amount > 0;
    return c->kind == IMPACT_DELETE_TOPIC || c->kind == IMPACT_TRIM;
}

// Completes "This cannot be undone: ". NULL: nothing about the configs stands in the way.
static const char *obstacle_in_configs(const struct cleanup_change *c)
{
    if (c->starts_compaction || c->hastens_compaction)
        return "what compaction removes is not kept";
    if (c->tiered)
        return "the records of a tiered topic are not kept";
    if (!c->age.applies && !c->size.applies)
        return "an election is final";
    if (!c->age.lowered && !c->size.lowered)
        return "what ordinary retention removes is not kept";
    return c->by_default ? "what a lower default removes is not kept" : NULL;
}

// The same for any removal.
static const char *obstacle(const struct impact_change *c)
{
    if (c->kind == IMPACT_OFFSETS || c->kind == IMPACT_DELETE_GROUP)
        return c->undo.share ? "the offsets of a share group are not kept" : NULL;
    const char *why =
        undo_obstacle((struct undo_facts){c->subject, c->partitions_count, c->undo.tiered, c->undo.copy});
    if (why)
        return why;
    return c->kind == IMPACT_CONFIGS && !c->cleanup.unknown ? obstacle_in_configs(&c->cleanup) : NULL;
}

bool impact_wants_undo(const struct impact_change *change)
{
    return is_removal(change) && !change->cleanup.unknown && !obstacle(change);
}

static json_t *outlook(json_t *ms, json_t *sentence)
{
    return json_pack("{s:o, s:o*}", "undo_ms", ms, "undo", sentence);
}

_Static_assert(EVENTS_OF_TYPE_MAX == 1000, "early_end names the limit");

// What ends an entry before its time.
static const char *early_end(const struct impact_change *c)
{
    if (c->kind == IMPACT_OFFSETS || c->kind == IMPACT_DELETE_GROUP)
        return "1,000 more such changes have followed";
    return c->cleanup.was_compacted ? "a disk needs the room, or the topic has got as many bytes again"
                                    : "a disk needs the room";
}

json_t *undo_outlook(const struct impact_change *change, bool only_stops)
{
    const struct impact_undo *undo = &change->undo;
    if (change->kind == IMPACT_ADD_PARTITIONS)
        return outlook(json_integer(0), json_string("This cannot be undone: partitions cannot be removed."));
    if (only_stops || !is_removal(change))
        return outlook(json_integer(0), NULL);
    if (obstacle(change))
        return outlook(json_integer(0), json_sprintf("This cannot be undone: %s.", obstacle(change)));
    if (undo->ms < 0 || change->cleanup.unknown)
        return outlook(json_null(), json_string("Whether this can be undone is not known."));
    if (undo->ms == 0)
        return outlook(json_integer(0),
                       json_string("This cannot be undone: kraft.undo.ms is 0, or not every node knows it."));
    if (change->space.bytes > 0 && freed_space_for_room(change) == change->space.bytes)
        return outlook(json_integer(0),
                       json_string("This cannot be undone: the disks are too full to keep the records."));
    bool as_new = change->kind == IMPACT_TRIM || change->kind == IMPACT_CONFIGS;
    return outlook(json_integer(undo->ms),
                   json_sprintf("This can be undone%s for %s, or until %s: see 'kraft-admin history', then "
                                "'kraft-admin undo ID'.",
                                as_new ? " into a new topic" : "", units_period(undo->ms).text,
                                early_end(change)));
}

json_t *undo_outlook_of_reset(struct impact_undo undo, int64_t replaced)
{
    return undo_outlook(&(struct impact_change){IMPACT_OFFSETS, .amount = replaced, .undo = undo}, false);
}
