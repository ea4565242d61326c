// SPDX-License-Identifier: Apache-2.0
// Replaces a voter of a dynamic quorum by a caught-up observer that has its node id and another directory.
//
//   the old directory is silent for a minute -> note the id in the metadata -> remove the voter
//                                            -> add the observer -> drop the note
//
// Each step follows from the quorum's state and the note, so the next controller finishes an interrupted
// replacement and the quorum does not stay smaller. Without the note no observer is ever added. Voters take
// turns, so one whose successor vanishes or cannot be added holds up no other. The note is also dropped when
// the operator has given the place to another node (quorum_size.h). An observer that was a voter is an old
// machine, and displaces nobody.
#include "core/base/mem.h"
#include "core/config/endpoint.h"
#include "core/server/active/autopilot_host.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/active/quorum_change.h"
#include "core/server/active/quorum_size.h"

#define LOOK_MS 1000
#define CAUGHT_UP_MS 3000   // an observer that had the whole log this recently keeps up
#define SILENCE_MS_MIN 3000 // whatever the interval

struct note_op {
    struct controller_op op; // first member
    node_id id;              // of the voter
    int32_t voters;          // the intended number; 0: the note is dropped
};

static void write_note(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct note_op *n = (struct note_op *)op;
    autopilot_set_replacement(c->image, n->id, n->voters, records);
    if (n->voters > 0)
        autopilot_remember(
            c, arena_printf(c->arena, "replace voter %d by the controller that has its new directory", n->id),
            records);
}

static void noted(struct controller_op *op)
{
    op->node->autopilot->voter.busy = false;
    controller_op_free(op);
}

static void set_note(struct autopilot_host *h, node_id id, int32_t voters)
{
    static const struct controller_op_type type = {
        .name = "replace a voter", .decide = write_note, .reply = noted};
    struct note_op *n = (struct note_op *)controller_op_new(h->node, &type, sizeof *n);
    n->id = id;
    n->voters = voters;
    h->voter.busy = true;
    controller_node_submit(h->node, &n->op);
}

static void changed(void *data, int err, const char *why)
{
    struct autopilot_host *h = data;
    h->voter.busy = false;
    h->voter.next_look = err == 0 ? 0 : h->watch.clock_ms + h->settings.interval_ms;
    if (err == 0)
        return;
    log_warn(h->node->opts.log, "autopilot", "cannot replace a voter yet", "voter=%u reason=%s",
             h->voter.turn, why);
    h->voter.turn++;
}

// `unlike` is the directory of the voter that it would displace; zero if there is none.
static const struct controller_observer *find_observer(struct controller_node *cn, node_id id,
                                                       struct uuid unlike)
{
    time_ms now = node_wall(cn->opts.node);
    for (const struct controller_observer *o = cn->observers; o < cn->observers + cn->observers_count; o++)
        if (o->listener && (id < 0 || o->id == id) && !uuid_is_zero(o->directory_id) &&
            !uuid_equal(o->directory_id, unlike) && (!o->was_voter || uuid_is_zero(unlike)) &&
            o->last_caught_up_ms >= 0 && o->last_caught_up_ms <= now &&
            now - o->last_caught_up_ms <= CAUGHT_UP_MS)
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
    if (endpoint_parse_listener(slice_str(o->listener), &arena, &at, &why) == 0)
        (void)quorum_change_add_endpoint(&voter, at.name, at.host, at.port);
    h->voter.busy = true;
    quorum_add_voter(h->node->quorum, &voter, changed, h); // refuses a voter without an endpoint
    arena_fini(&arena);
}

// Whether the member is a voter that has been silent for long enough beside its successor.
static bool is_due(struct autopilot_host *h, const struct quorum_description *q, uint32_t index)
{
    const struct quorum_member *m = &q->members[index];
    const struct controller_observer *o = find_observer(h->node, m->voter.id, m->voter.directory_id);
    struct voter_silence *s = &h->voter.silences[index];
    struct uuid successor = o && m->is_voter && m->voter.id != q->leader ? o->directory_id : UUID_ZERO;
    if (!uuid_equal(s->successor, successor) || s->last_answer != m->last_fetch_ms)
        *s = (struct voter_silence){successor, m->last_fetch_ms, h->watch.clock_ms};
    int64_t silence = AUTOPILOT_RESTART * h->settings.interval_ms;
    return !uuid_is_zero(successor) && autopilot_engaged(h->node->committed) &&
           h->watch.clock_ms - s->since >= (silence > SILENCE_MS_MIN ? silence : SILENCE_MS_MIN);
}

// A node that has a next step.
struct step {
    node_id id;                                 // -1: none has
    const struct quorum_member *voter;          // NULL: the node is none
    bool due;                                   // that voter is to be removed
    const struct controller_observer *observer; // to be added; NULL, also without a voter: only the note goes
};

// Unsigned distances put the ids below `turn` last.
static void consider(struct step *best, struct step next, uint32_t turn)
{
    if (best->id < 0 || (uint32_t)next.id - turn < (uint32_t)best->id - turn)
        *best = next;
}

static struct step find_step(struct autopilot_host *h, const struct quorum_description *q)
{
    struct controller_node *cn = h->node;
    struct step best = {.id = -1};
    for (uint32_t i = 0; i < q->members_count; i++) {
        const struct quorum_member *m = &q->members[i];
        bool due = is_due(h, q, i);
        if (due || (m->is_voter && autopilot_replaces_voter(cn->committed, m->voter.id)))
            consider(&best, (struct step){m->voter.id, m, due, NULL}, h->voter.turn);
    }
    for (const struct controller_observer *o = cn->observers; o < cn->observers + cn->observers_count; o++)
        if (quorum_misses_voter(q, cn->committed, o->id) && find_observer(cn, o->id, UUID_ZERO) == o)
            consider(&best, (struct step){.id = o->id, .observer = o}, h->voter.turn);
    node_id id;
    for (int32_t at = 0; autopilot_next_replaced(cn->committed, &at, &id);)
        if (!quorum_has_voter(q, id) && !quorum_misses_voter(q, cn->committed, id))
            consider(&best, (struct step){.id = id}, h->voter.turn);
    return best;
}

static void take_step(struct autopilot_host *h, const struct quorum_description *q, struct step step)
{
    struct controller_node *cn = h->node;
    h->voter.turn = (uint32_t)step.id;
    if (step.observer) {
        add_observer(h, step.observer);
    } else if (step.due && autopilot_replaces_voter(cn->committed, step.id)) {
        log_info(cn->opts.log, "autopilot", "replacing a voter whose directory is gone", "voter=%d", step.id);
        h->voter.busy = true;
        quorum_remove_voter(cn->quorum, step.id, step.voter->voter.directory_id, changed, h);
    } else {
        set_note(h, step.id, step.due ? quorum_intended_count(q, cn->committed) : 0);
    }
}

void voter_replacement_hold(struct autopilot_host *h, uint32_t ms)
{
    h->voter.next_look = h->watch.clock_ms + ms;
}

void voter_replacement_step(struct autopilot_host *h)
{
    struct controller_node *cn = h->node;
    if (h->voter.busy || h->watch.clock_ms < h->voter.next_look || quorum_kraft_version(cn->quorum) < 1)
        return;
    h->voter.next_look = h->watch.clock_ms + LOOK_MS;
    if (private_state_section(cn->committed, PRIVATE_VOTERS)->entries_count == 0 &&
        !find_observer(cn, -1, UUID_ZERO)) {
        memset(h->voter.silences, 0, sizeof h->voter.silences);
        return;
    }
    struct quorum_description *q = mem_alloc(sizeof *q);
    quorum_describe(cn->quorum, q);
    struct step step = find_step(h, q);
    if (step.id >= 0)
        take_step(h, q, step);
    mem_free(q);
}
