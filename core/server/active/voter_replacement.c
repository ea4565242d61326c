// SPDX-License-Identifier: Apache-2.0
// Replaces a voter of a dynamic quorum by a caught-up observer that has its node id and another directory.
//
//   the old directory is silent for a minute -> note the id in the metadata -> remove the voter
//                                            -> add the observer -> drop the note
//
// Each step follows from the quorum's state and the note, so the next controller finishes an interrupted
// replacement and the quorum does not stay smaller. Without the note no observer is ever added.
#include "core/base/mem.h"
#include "core/config/endpoint.h"
#include "core/server/active/autopilot_host.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/active/quorum_change.h"

#define NOTE "voter"
#define LOOK_MS 1000
#define CAUGHT_UP_MS 3000   // an observer that had the whole log this recently keeps up
#define SILENCE_MS_MIN 3000 // whatever the interval

struct note_op {
    struct controller_op op; // first member
    struct arena arena;      // op.arena
    node_id id;              // -1 drops the note
};

static void write_note(struct controller_op *op, struct controller *c, struct record_list *records)
{
    node_id id = ((struct note_op *)op)->id;
    autopilot_set_number(c->image, NOTE, id, records);
    if (id >= 0)
        autopilot_remember(
            c, arena_printf(c->arena, "replace voter %d by the controller that has its new directory", id),
            records);
}

static void fail(struct controller_op *op, enum kafka_error error) {}

static void noted(struct controller_op *op)
{
    op->node->autopilot->voter.busy = false;
    arena_fini(op->arena);
    mem_free(op);
}

static void set_note(struct autopilot_host *h, node_id id)
{
    static const struct controller_op_type type = {"replace a voter", write_note, fail, noted, false};
    struct note_op *n = mem_alloc(sizeof *n);
    *n = (struct note_op){.op = {.type = &type, .arena = &n->arena}, .id = id};
    arena_init(&n->arena);
    h->voter.busy = true;
    controller_node_submit(h->node, &n->op);
}

static void changed(void *data, int err, const char *why)
{
    struct autopilot_host *h = data;
    h->voter.busy = false;
    h->voter.next_look = err == 0 ? 0 : h->watch.clock_ms + h->settings.interval_ms;
    if (err != 0)
        log_warn(h->node->opts.log, "autopilot", "cannot replace a voter yet", "reason=%s", why);
}

static const struct controller_observer *find_observer(struct controller_node *cn, node_id id,
                                                       struct uuid unlike)
{
    time_ms now = node_wall(cn->opts.node);
    for (const struct controller_observer *o = cn->observers; o < cn->observers + cn->observers_count; o++)
        if (o->listener && (id < 0 || o->id == id) && !uuid_is_zero(o->directory_id) &&
            !uuid_equal(o->directory_id, unlike) && o->last_caught_up_ms >= 0 &&
            o->last_caught_up_ms <= now && now - o->last_caught_up_ms <= CAUGHT_UP_MS)
            return o;
    return NULL;
}

static void add_observer(struct autopilot_host *h, const struct controller_observer *o)
{
    struct quorum_voter voter = {.id = o->id, .directory_id = o->directory_id, .kraft_version_max = 1};
    struct config_endpoint at;
    struct errmsg why;
    struct arena arena;
    arena_init(&arena);
    if (endpoint_parse_listener(slice_str(o->listener), &arena, &at, &why) == 0 &&
        quorum_change_add_endpoint(&voter, at.name, at.host, at.port)) {
        h->voter.busy = true;
        quorum_add_voter(h->node->quorum, &voter, changed, h);
    }
    arena_fini(&arena);
}

// The voter that has been silent for long enough beside its successor; NULL none.
static const struct quorum_member *find_due(struct autopilot_host *h, const struct quorum_description *q)
{
    struct voter_replacement *r = &h->voter;
    int64_t silence = AUTOPILOT_RESTART * h->settings.interval_ms;
    for (const struct quorum_member *m = q->members; m < q->members + q->members_count; m++) {
        const struct controller_observer *o = find_observer(h->node, m->voter.id, m->voter.directory_id);
        if (!o || !m->is_voter || m->voter.id == q->leader)
            continue;
        if (r->id != o->id || !uuid_equal(r->directory, o->directory_id) ||
            r->last_answer != m->last_fetch_ms)
            *r = (struct voter_replacement){
                o->id, o->directory_id, m->last_fetch_ms, h->watch.clock_ms, r->next_look, false};
        return h->watch.clock_ms - r->since >= (silence > SILENCE_MS_MIN ? silence : SILENCE_MS_MIN) ? m
                                                                                                     : NULL;
    }
    r->directory = UUID_ZERO;
    return NULL;
}

static void take_step(struct autopilot_host *h, const struct quorum_description *q, node_id noted_id)
{
    struct controller_node *cn = h->node;
    const struct quorum_member *member = NULL;
    for (const struct quorum_member *m = q->members; m < q->members + q->members_count; m++)
        member = m->voter.id == noted_id ? m : member;
    if (noted_id >= 0 && (!member || !member->is_voter)) {
        const struct controller_observer *o = find_observer(cn, noted_id, UUID_ZERO);
        if (o) // an addition that was cut off leaves a member without a vote
            add_observer(h, o);
        return;
    }
    const struct quorum_member *due = autopilot_engaged(cn->committed) ? find_due(h, q) : NULL;
    if (due && due == member) {
        log_info(cn->opts.log, "autopilot", "replacing a voter whose directory is gone", "voter=%d",
                 noted_id);
        h->voter.busy = true;
        quorum_remove_voter(cn->quorum, noted_id, due->voter.directory_id, changed, h);
    } else if (due || noted_id >= 0) {
        set_note(h, due ? due->voter.id : -1);
    }
}

void voter_replacement_step(struct autopilot_host *h)
{
    struct controller_node *cn = h->node;
    if (h->voter.busy || h->watch.clock_ms < h->voter.next_look || quorum_kraft_version(cn->quorum) < 1)
        return;
    h->voter.next_look = h->watch.clock_ms + LOOK_MS;
    node_id noted_id = (node_id)autopilot_number(cn->committed, NOTE);
    if (noted_id < 0 && !find_observer(cn, -1, UUID_ZERO)) {
        h->voter.directory = UUID_ZERO;
        return;
    }
    struct quorum_description *q = mem_alloc(sizeof *q);
    quorum_describe(cn->quorum, q);
    take_step(h, q, noted_id);
    mem_free(q);
}
