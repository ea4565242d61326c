// SPDX-License-Identifier: Apache-2.0
// The life of a mirror's switch (core/metadata/mirror/mirror_switches.h): its beginning, its steps and its
// deadline.
#include <stdlib.h>

#include "core/controller/mirror/controller_drills.h"
#include "core/controller/mirror/controller_mirrors.h"
#include "core/controller/controller_priv.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/alter_mirror_request.h"

typedef struct kp_alter_mirror_request request;

static void write_both(struct record_list *records, const struct mirror *m, const struct mirror_switch *s)
{
    mirror_write(records, m);
    mirror_switch_write(records, m->name, s);
}

// ---- the ends of a switch

static enum mirror_state state_after(const struct mirror_switch *s)
{
    if (s->kind == SWITCH_DISCARD) // the leaders of a paused mirror would not make the cut
        return MIRROR_MIRRORING;
    return mirror_switch_promotes_all(s) ? MIRROR_PROMOTED : (enum mirror_state)s->before;
}

static void apply(struct controller *c, struct mirror m, struct mirror_switch s, struct record_list *records)
{
    bool discards = s.kind == SWITCH_DISCARD;
    if (discards ? mirrors__discard(c, &m, &s, records) : mirrors__promote(c, &m, &s, records)) {
        m.state = state_after(&s);
        s.phase = discards ? SWITCH_REWINDING : SWITCH_DONE;
    } else {
        m.state = MIRROR_PROMOTING;
        s.phase = SWITCH_APPLYING;
    }
    write_both(records, &m, &s);
}

void mirrors__undo(struct controller *c, struct mirror m, struct mirror_switch s, const char *reason,
                   struct record_list *records)
{
    bool keeps_copies = false;
    if (reason)
        s.reason = slice_str(reason);
    if (s.kind == SWITCH_GIVE && !mirrors__lift_fence(c, &m, &s, &keeps_copies, records)) {
        s.phase = SWITCH_UNDOING;
        write_both(records, &m, &s);
        return;
    }
    if (s.before == SWITCH_NO_MIRROR && !keeps_copies) {
        mirror_write_removal(records, &m, true);
        mirror_switch_write_removal(records, c->image, m.name);
        return;
    }
    m.state = keeps_copies && s.before != MIRROR_PAUSED ? MIRROR_MIRRORING : (enum mirror_state)s.before;
    s.phase = SWITCH_UNDONE;
    write_both(records, &m, &s);
}

// ---- the beginning

static int compare_entries(const void *a, const void *b)
{
    return slice_compare(((const struct image_config_entry *)a)->key,
                         ((const struct image_config_entry *)b)->key);
}

static struct refusal read_topics(struct controller *c, const request *in, struct mirror_switch *s)
{
    bool needs_list = in->action == MIRROR_PROMOTE_TOPICS || in->action == MIRROR_FORCE_TOPICS;
    if (in->topics_count > SWITCH_TOPICS_MAX || (needs_list && in->topics_count <= 0) ||
        (in->action < MIRROR_PROMOTE_TOPICS && in->topics_count > 0))
        return controller__refuse(c, KE_INVALID_REQUEST,
                                  "A switch covers the whole mirror, or 1 to %d of its topics.",
                                  SWITCH_TOPICS_MAX);
    struct image_config_entry *topics = arena_zalloc(c->arena, SWITCH_TOPICS_MAX * sizeof *topics);
    for (; s->topics_count < in->topics_count; s->topics_count++)
        topics[s->topics_count].key = in->topics[s->topics_count];
    qsort(topics, (size_t)s->topics_count, sizeof *topics, compare_entries);
    s->topics = topics;
    for (int32_t i = 0; i < s->topics_count; i++)
        if (topic_name_check(topics[i].key) || (i > 0 && slice_equal(topics[i - 1].key, topics[i].key)))
            return controller__refuse(c, KE_INVALID_REQUEST,
                                      "A topic's name is not valid, or is given twice.");
    return NO_REFUSAL;
}

struct refusal mirrors__read_switch(struct controller *c, const request *in, struct mirror_switch *s)
{
    static const struct {
        enum switch_kind kind;
        enum switch_phase phase;
    } starts[MIRROR_ACTIONS] = {[MIRROR_PROMOTE] = {SWITCH_PROMOTE, SWITCH_DRAINING},
                                [MIRROR_PROMOTE_TOPICS] = {SWITCH_PROMOTE, SWITCH_DRAINING},
                                [MIRROR_FORCE] = {SWITCH_FORCE, SWITCH_APPLYING},
                                [MIRROR_FORCE_TOPICS] = {SWITCH_FORCE, SWITCH_APPLYING},
                                [MIRROR_DRILL] = {SWITCH_DRILL, SWITCH_APPLYING},
                                [MIRROR_DISCARD] = {SWITCH_DISCARD, SWITCH_APPLYING},
                                [MIRROR_TAKE] = {SWITCH_TAKE, SWITCH_CHECKING},
                                [MIRROR_GIVE] = {SWITCH_GIVE, SWITCH_FENCING}};
    *s = (struct mirror_switch){.id = in->action == MIRROR_GIVE ? in->switch_id : c->next_offset,
                                .kind = starts[in->action].kind,
                                .phase = starts[in->action].phase,
                                .began = c->wall,
                                .limit_ms = in->limit_ms > 0 ? in->limit_ms : SWITCH_LIMIT_MS,
                                .quiet_ms = in->quiet_ms > 0 ? in->quiet_ms : SWITCH_QUIET_MS,
                                .reason = SLICE_LIT("")};
    if (in->limit_ms < 0 || in->limit_ms > SWITCH_MS_MAX || in->quiet_ms < 0 || s->id < 0 ||
        (s->kind == SWITCH_PROMOTE && s->quiet_ms >= s->limit_ms))
        return controller__refuse(c, KE_INVALID_REQUEST,
                                  "A switch needs an id, and a deadline within a week that leaves time for "
                                  "the silence.");
    return read_topics(c, in, s);
}

bool mirrors__repeats(const struct mirror_switch *old, const struct mirror_switch *s)
{
    if (old->kind != s->kind || old->topics_count != s->topics_count)
        return false;
    for (int32_t i = 0; i < s->topics_count; i++)
        if (!slice_equal(old->topics[i].key, s->topics[i].key))
            return false;
    return s->kind == SWITCH_GIVE ? old->id == s->id : mirror_switch_is_open(old);
}

// An operator who has lost a site must not have to wait for a switch that involves it.
static bool may_replace(const struct mirror_switch *old, const struct mirror_switch *s)
{
    if (!mirror_switch_is_open(old))
        return true;
    if (old->phase == SWITCH_REWINDING)
        return s->kind == SWITCH_FORCE || s->kind == SWITCH_DRILL;
    return s->kind == SWITCH_FORCE && s->topics_count == 0 && old->phase <= SWITCH_RELEASED;
}

struct refusal mirrors__refuse_for_switch(struct controller *c, const struct mirror *m,
                                          const struct mirror_switch *open)
{
    const char *way = "Try again when 'kraft-admin mirror status' shows that it is over";
    if (mirror_switch_can_be_undone(open))
        way = "'kraft-admin mirror resume' undoes it";
    else if (open->phase == SWITCH_RELEASED)
        way = "The other cluster may be promoted by now, so only it can end the switch. If it is lost, run "
              "'kraft-admin mirror promote --force' here";
    return controller__refuse(c, KE_POLICY_VIOLATION, "Mirror '" SLICE_FMT "' is in a switch (%s, %s). %s.",
                              SLICE_ARG(m->name), switch_kind_name(open->kind),
                              switch_phase_name(open->phase), way);
}

struct refusal mirrors__begin(struct controller *c, struct mirror m, struct mirror_switch s, bool is_new,
                              struct record_list *records)
{
    struct mirror_switch old = mirror_switch_of(c->image, &m);
    if (!may_replace(&old, &s))
        return mirrors__refuse_for_switch(c, &m, &old);
    struct refusal no = s.kind == SWITCH_GIVE ? NO_REFUSAL : mirrors__check_topics(c, &m, &s);
    if (no.code != KE_NONE)
        return no;
    s.before = is_new ? SWITCH_NO_MIRROR : (int)m.state;
    m.version = c->next_offset;
    // From here on the mirror may have topics in both directions, so it adopts only what a switch names.
    if (m.failback && s.id >= 0 && (s.kind > SWITCH_FORCE || s.topics_count > 0))
        mirror_write_setting(records, m.name, SLICE_LIT(MIRROR_FAILBACK), SLICE_NULL);
    mirror_switch_write_removal(records, c->image, m.name);
    mirror_switch_write_topics(records, m.name, &s);
    if (s.phase == SWITCH_APPLYING) {
        apply(c, m, s, records);
        return NO_REFUSAL;
    }
    if (s.kind == SWITCH_PROMOTE)
        m.state = MIRROR_DRAINING;
    else if (s.kind == SWITCH_GIVE || m.state == MIRROR_PAUSED)
        m.state = MIRROR_MIRRORING;
    write_both(records, &m, &s);
    return NO_REFUSAL;
}

// ---- the steps that the sync broker asks for

static bool is_next(const struct mirror_switch *s, enum switch_phase to)
{
    switch (to) {
    case SWITCH_DRAINING:
        return s->phase == SWITCH_CHECKING;
    case SWITCH_READY:
        return s->phase == SWITCH_DRAINING && s->kind == SWITCH_TAKE;
    case SWITCH_APPLYING:
        return s->phase == (s->kind == SWITCH_TAKE ? SWITCH_READY : SWITCH_DRAINING);
    case SWITCH_RELEASED:
        return s->phase == SWITCH_FENCING;
    case SWITCH_DONE:
        return s->phase == SWITCH_FENCING || s->phase == SWITCH_RELEASED || s->phase == SWITCH_REWINDING;
    case SWITCH_UNDONE:
        return s->phase <= SWITCH_RELEASED;
    default:
        return false;
    }
}

struct refusal mirrors__advance(struct controller *c, struct mirror m, int to, struct record_list *records)
{
    struct mirror_switch s = mirror_switch_of(c->image, &m);
    if (to == (int)s.phase)
        return NO_REFUSAL;
    if (!is_next(&s, (enum switch_phase)to) || (to < SWITCH_DONE && mirror_switch_is_overdue(&s, c->wall)))
        return controller__refuse(c, KE_INVALID_UPDATE_VERSION, "The switch has changed, or is overdue.");
    if (to == SWITCH_UNDONE) {
        mirrors__undo(c, m, s, "the other cluster has given it up", records);
        return NO_REFUSAL;
    }
    if (to == SWITCH_APPLYING) {
        struct refusal no = mirrors__check_topics(c, &m, &s);
        if (no.code == KE_NONE)
            apply(c, m, s, records);
        return no;
    }
    if (to == SWITCH_DRAINING && m.state != MIRROR_PROMOTED)
        m.state = MIRROR_DRAINING;
    s.phase = (enum switch_phase)to;
    write_both(records, &m, &s);
    return NO_REFUSAL;
}

// ---- the steps that the controller takes by itself

static bool find_due(const struct image *image, time_ms now, struct mirror *m, struct mirror_switch *s)
{
    for (int32_t i = 0; i < mirror_count(image); i++) {
        *m = mirror_at(image, i);
        *s = mirror_switch_of(image, m);
        if (s->phase == SWITCH_APPLYING || s->phase == SWITCH_UNDOING || mirror_switch_is_overdue(s, now) ||
            drills__have_leftovers(image, m))
            return true;
    }
    return false;
}

bool controller_mirrors_are_due(const struct image *image, time_ms now)
{
    struct mirror m;
    struct mirror_switch s;
    return find_due(image, now, &m, &s);
}

void controller_step_mirrors(struct controller *c, struct record_list *records)
{
    struct mirror m;
    struct mirror_switch s;
    if (!find_due(c->image, c->wall, &m, &s))
        return;
    if (drills__have_leftovers(c->image, &m))
        (void)drills__take_back(c, &m, NULL, records);
    else if (s.phase == SWITCH_APPLYING)
        apply(c, m, s, records);
    else
        mirrors__undo(c, m, s, s.phase == SWITCH_UNDOING ? NULL : "its deadline has passed", records);
}
