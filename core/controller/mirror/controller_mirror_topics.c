// SPDX-License-Identifier: Apache-2.0
// What a switch does to the topics of its mirror: promotes them, makes them copies again, or lifts their
// fence.
//
// Each function writes as much as the batch has room for, and goes on from the image when it is called again.
#include "core/controller/mirror/controller_mirrors.h"

#include "core/controller/mirror/controller_drills.h"
#include "core/controller/controller_priv.h"
#include "core/controller/undo/cut_offsets.h"
#include "core/metadata/cleanup_hold.h"

#define RECORDS_MAX (CONTROLLER_RECORDS_MAX - 2500) // leaves room to remove a mirror and its switch

// A topic of the switch. Zero it before the first call of next_topic.
struct walk {
    const struct image_topic *topic;
    struct uuid id;
    struct mirrored_topic origin;
};

static bool next_topic(const struct controller *c, const struct mirror *m, const struct mirror_switch *s,
                       struct walk *w)
{
    do
        w->topic = mirrored_topic_next(c->image, m->name, w->topic, &w->origin);
    while (w->topic && !mirror_switch_covers(s, topic_name(w->topic)));
    if (w->topic)
        w->id = topic_id(w->topic);
    return w->topic != NULL;
}

leader_epoch mirrors__next_epoch(struct controller *c, const struct image_topic *t, partition_id index,
                                 struct record_list *records)
{
    const struct image_partition *p = topic_partition(t, index);
    if (p->leader != LEADER_NONE)
        partition_change__set_leader(c, partition_change__add_record(c, t, index, records), p->leader);
    return p->epoch + 1;
}

// ---- checks

// Without a list, a discard takes only drills.
static bool is_discarded(const struct mirror_switch *s, const struct walk *w)
{
    return s->topics_count > 0 || w->origin.promotion == PROMOTION_DRILL;
}

// The end of a sentence about the partition; NULL if nothing keeps it from the switch.
static const char *obstacle(struct controller *c, enum switch_kind kind, const struct mirrored_partition *p)
{
    if (kind == SWITCH_DISCARD) {
        if (p->fork_kind == FORK_OF_ORIGINAL)
            return DISCARD_OF_ORIGINAL;
        if (p->mode == MIRROR_MODE_NONE)
            return DISCARD_OF_ADDED;
        return p->mode == MIRROR_MODE_PROMOTED && p->fork_offset < 0
                   ? "has not stored its fork yet. Try again once it has a leader and enough in-sync replicas"
                   : NULL;
    }
    if (kind == SWITCH_FORCE)
        return NULL;
    if (p->mode == MIRROR_MODE_WAITING)
        return "cannot catch up: the source is not promoted. Force the promotion to do without";
    if (kind == SWITCH_DRILL && p->cut_epoch >= 0 && !p->cut_done && p->cut_kind != CUT_OF_DRILL &&
        p->stop.len == 0)
        return "has not set its tail aside yet, which the discard would drop. See 'kraft-admin mirror "
               "status'";
    if (p->stop.len == 0 || kind == SWITCH_DRILL)
        return NULL;
    return arena_printf(c->arena, "cannot catch up: " SLICE_FMT ". Force the promotion to do without",
                        SLICE_ARG(p->stop));
}

struct refusal mirrors__check_topics(struct controller *c, const struct mirror *m,
                                     const struct mirror_switch *s)
{
    int32_t found = 0;
    for (struct walk w = {0}; next_topic(c, m, s, &w); found++) {
        struct slice name = topic_name(w.topic);
        bool drill = w.origin.promotion == PROMOTION_DRILL;
        if (drill && s->kind != SWITCH_DRILL && s->kind != SWITCH_DISCARD)
            return controller__refuse(c, KE_POLICY_VIOLATION,
                                      "Topic '" SLICE_FMT "' has the writes of a drill. Run 'kraft-admin "
                                      "mirror discard' first, which does not need the source.",
                                      SLICE_ARG(name));
        if (s->kind == SWITCH_DISCARD ? !is_discarded(s, &w) : w.origin.promoted)
            continue;
        for (partition_id i = 0; i < topic_partition_count(w.topic); i++) {
            struct mirrored_partition p = mirrored_partition_of(c->image, w.id, &w.origin, i);
            const char *why = obstacle(c, s->kind, &p);
            if (why)
                return controller__refuse(c, KE_POLICY_VIOLATION, "Partition " SLICE_FMT "-%d %s.",
                                          SLICE_ARG(name), i, why);
        }
    }
    if (found < s->topics_count)
        return controller__refuse(c, KE_UNKNOWN_TOPIC_OR_PARTITION,
                                  "Not all of these topics belong to mirror '" SLICE_FMT "'.",
                                  SLICE_ARG(m->name));
    return NO_REFUSAL;
}

// ---- promotion

static enum promotion promotion_of(enum switch_kind kind)
{
    if (kind == SWITCH_DRILL)
        return PROMOTION_DRILL;
    return kind == SWITCH_FORCE ? PROMOTION_FORCED : PROMOTION_PLANNED;
}

static void promote_partition(struct controller *c, const struct mirror_switch *s, const struct walk *w,
                              partition_id index, struct record_list *records)
{
    struct mirrored_partition p = mirrored_partition_of(c->image, w->id, &w->origin, index);
    if (p.mode == MIRROR_MODE_PROMOTED || p.mode == MIRROR_MODE_NONE)
        return;
    mirrored_partition_promote(&p, mirrors__next_epoch(c, w->topic, index, records), s->kind == SWITCH_DRILL);
    mirrored_partition_write(records, c->image, w->id, &w->origin, index, &p);
}

static bool promote_topic(struct controller *c, const struct mirror_switch *s, struct walk *w,
                          struct record_list *records)
{
    if (records->count >= RECORDS_MAX)
        return false;
    if (s->id >= 0) {
        w->origin.promotion = promotion_of(s->kind);
        mirrored_topic_write_promotion(records, w->id, &w->origin);
    }
    for (partition_id i = 0; i < topic_partition_count(w->topic); i++) {
        if (records->count >= RECORDS_MAX)
            return false;
        promote_partition(c, s, w, i, records);
    }
    if (cleanup_hold_covers(c->image, w->id))
        cleanup_hold_add(records, c->image, w->id);
    w->origin.promoted = true;
    mirrored_topic_write(records, w->id, &w->origin);
    return true;
}

bool mirrors__promote(struct controller *c, const struct mirror *m, const struct mirror_switch *s,
                      struct record_list *records)
{
    for (struct walk w = {0}; next_topic(c, m, s, &w);)
        if (!w.origin.promoted && !promote_topic(c, s, &w, records))
            return false;
    return true;
}

bool mirrors__promote_restored(struct controller *c, const struct image_topic *t, struct record_list *records)
{
    struct walk w = {.topic = t, .id = topic_id(t)};
    return !mirrored_topic_of(c->image, w.id, &w.origin) ||
           promote_topic(c, &(struct mirror_switch){.kind = SWITCH_PROMOTE}, &w, records);
}

// ---- the way back

static void discard_partition(struct controller *c, const struct walk *w, partition_id index,
                              struct record_list *records)
{
    struct mirrored_partition p = mirrored_partition_of(c->image, w->id, &w->origin, index);
    if (p.mode != MIRROR_MODE_PROMOTED)
        return;
    mirrored_partition_discard(&p, mirrors__next_epoch(c, w->topic, index, records));
    mirrored_partition_write(records, c->image, w->id, &w->origin, index, &p);
}

// True: it has appended records, which the image must show before the next topic's turn.
static bool set_back_former_offsets(struct controller *c, const struct walk *w, struct record_list *records)
{
    struct topic_cuts cuts = topic_cuts_none(w->topic, c->arena);
    size_t rewritten = 0;
    for (partition_id i = 0; i < cuts.count; i++) {
        struct mirrored_partition p = mirrored_partition_of(c->image, w->id, &w->origin, i);
        if (p.mode == MIRROR_MODE_PROMOTED)
            cuts.offsets[i] = mirror_history_last(&p.history).offset;
    }
    return !cut_offsets_set_back(c, &cuts, &rewritten, records) || rewritten > 0;
}

// Configs go back while the drill still suspends retention. Then the topic's row comes first: under a
// promoted topic, a partition without a fork would take writes.
bool mirrors__discard(struct controller *c, const struct mirror *m, const struct mirror_switch *s,
                      struct record_list *records)
{
    if (drills__take_back(c, m, s, records))
        return false;
    for (struct walk w = {0}; next_topic(c, m, s, &w);) {
        if (!is_discarded(s, &w))
            continue;
        if (records->count >= RECORDS_MAX || set_back_former_offsets(c, &w, records))
            return false;
        if (w.origin.promoted) {
            w.origin.promoted = false;
            mirrored_topic_write(records, w.id, &w.origin);
        }
        for (partition_id i = 0; i < topic_partition_count(w.topic); i++) {
            if (records->count >= RECORDS_MAX)
                return false;
            discard_partition(c, &w, i, records);
        }
        if (w.origin.promotion != PROMOTION_NONE) {
            w.origin.promotion = PROMOTION_NONE;
            mirrored_topic_write_promotion(records, w.id, &w.origin);
        }
    }
    return true;
}

bool mirrors__lift_fence(struct controller *c, const struct mirror *m, const struct mirror_switch *s,
                         bool *keeps_copies, struct record_list *records)
{
    *keeps_copies = false;
    const struct mirror_switch all = {0};
    for (struct walk w = {0}; next_topic(c, m, &all, &w);) {
        if (records->count >= RECORDS_MAX)
            return false;
        bool waits = mirrored_partition_of(c->image, w.id, &w.origin, 0).mode == MIRROR_MODE_WAITING;
        if (!waits || !mirrored_topic_restore(records, c->image, w.id, s->id))
            *keeps_copies |= !w.origin.promoted;
    }
    return true;
}
