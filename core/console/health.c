// SPDX-License-Identifier: Apache-2.0
// The console's list of problems: those that the nodes report, and those that this node sees itself.
#include <ctype.h>

#include "core/base/strbuf.h"
#include "core/health/image_problems.h"
#include "core/health/lost_racks.h"
#include "core/health/problems_wire.h"
#include "core/console/view.h"
#include "core/recovery/founding.h"
#include "core/server/server_priv.h"

#define SENTENCES_MAX 4 // of a problem whose findings do not add up; more of them are only counted

// What the reports repeat of the findings before them is left out.
static void examine(struct problems *list, const struct view *v)
{
    const struct round *round = v->round;
    struct server *s = v->monitor->server;
    if (round->quorum.state)
        problems_of_quorum(list, round->quorum.state, round->quorum.leader_time,
                           round->quorum.state->leader_epoch >= FOUNDING_TERM_JUMP);
    else
        problems_add(list, s ? PROBLEM_NO_CONTROLLER : PROBLEM_LOADING, OF_CLUSTER,
                     s ? "this is the last known state" : NULL);
    problems_of_image(list, v->image, v->monitor->min_isr,
                      voters_of_quorum(round->quorum.state, list->arena));
    if (s)
        problems_of_links(list, s->reach, node_clock(s->node));
    for (int32_t i = 0; i < round->mirrors.mirrors_count; i++)
        problems_of_mirror(list, &round->mirrors.mirrors[i], true);
    for (const struct image_broker *b = NULL; (b = image_broker_next(v->image, b));) {
        const struct report *r = round_report(round, b->id);
        if (view_is_unreachable(v, b))
            problems_add(list, PROBLEM_BROKER_UNREACHABLE, OF_NODE(b->id), NULL);
        if (r && r->problems)
            problems_take_response(list, r->problems);
    }
    if (round->problems.answer)
        problems_take_response(list, round->problems.answer);
}

static void fold_racks(struct problems *list, const struct view *v)
{
    struct strbuf all = {0};
    for (const struct image_broker *b = NULL; (b = image_broker_next(v->image, b));) {
        struct racked_broker one = {b->id, b->rack,
                                    view_is_unreachable(v, b) ? RACK_STATE_UNREACHABLE : RACK_STATE_UP};
        if (b->fenced)
            one.state = RACK_STATE_DOWN;
        strbuf_add(&all, &one, sizeof one);
    }
    problems_fold_racks(list, (struct racked_broker *)(void *)all.data,
                        all.len / sizeof(struct racked_broker));
    strbuf_fini(&all);
}

// `first` lends its subject to the next step of all `count` cases.
static json_t *problem_json(const struct finding *first, int64_t count, struct arena *arena)
{
    struct finding all = *first;
    all.count = count;
    char *message = arena_printf(arena, "%s", finding_sentence(&all, arena));
    message[0] = (char)toupper((unsigned char)message[0]);
    return json_pack("{s:o, s:s, s:o, s:o, s:s, s:o, s:o}", "problem",
                     reply_string(slice_str(all.type->code)), "severity", problem_severity_name(all.type),
                     "message", reply_string(slice_str(message)), "detail",
                     reply_string(slice_str(finding_message(first, arena))), "table", all.type->table, "next",
                     reply_string(slice_str(finding_next_step(first, arena))), "command",
                     reply_string(slice_str(finding_command(first, arena))));
}

static json_t *problems_json(const struct problems *list)
{
    json_t *out = json_array();
    for (const struct finding *first = list->first, *end; first; first = end) {
        int64_t count = 0;
        int sentences = 0;
        for (end = first; end && end->type == first->type; end = end->next) {
            count = add_known(count, end->count);
            if (!problem_adds_up(end->type) && sentences++ < SENTENCES_MAX)
                json_array_append_new(out, problem_json(end, end->count, list->arena));
        }
        if (sentences == 0 || sentences > SENTENCES_MAX)
            json_array_append_new(out, problem_json(first, count, list->arena));
    }
    return out;
}

json_t *health_survival(const struct view *v)
{
    const struct kp_describe_problems_response *r = v->round->problems.answer;
    if (!r || r->survival_sentence.len == 0)
        return json_null();
    struct arena arena;
    arena_init(&arena);
    json_t *out = json_pack("{s:o}", "message", reply_string(r->survival_sentence));
    for (int32_t i = 0; i < r->survival_count; i++)
        json_object_set_new(out, arena_printf(&arena, SLICE_FMT, SLICE_ARG(r->survival[i].failure)),
                            reply_string(r->survival[i].state));
    arena_fini(&arena);
    return out;
}

json_t *health_backup(const struct view *v)
{
    const struct kp_describe_problems_response *r = v->round->problems.answer;
    if (!r || r->backup_location.len == 0)
        return json_null();
    return json_pack("{s:o, s:I, s:I}", "location", reply_string(r->backup_location), "time_ms",
                     (json_int_t)r->backup_time_ms, "age_ms", (json_int_t)r->backup_age_ms);
}

// Scripts read `problems`. The page prefers `problems_by_rack`, which exists while a rack is lost, and to
// both `problems_by_node`, which exists while a dead node has caused further warnings.
json_t *health_problems(const struct view *v)
{
    struct arena arena;
    arena_init(&arena);
    struct problems list = {.arena = &arena};
    examine(&list, v);
    json_t *out = json_pack("{s:o}", "problems", problems_json(&list));
    fold_racks(&list, v);
    const struct finding *f = list.first;
    while (f && !finding_lost_rack(f))
        f = f->next;
    if (f)
        json_object_set_new(out, "problems_by_rack", problems_json(&list));
    if (list.first && problems_fold_nodes(&list, missing_replicas_of_image(v->image)))
        json_object_set_new(out, "problems_by_node", problems_json(&list));
    arena_fini(&arena);
    return out;
}
