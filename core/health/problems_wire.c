// SPDX-License-Identifier: Apache-2.0
// Writes and reads the findings of a DescribeProblems response.
#include "core/health/problems_wire.h"

#include "core/controller/backup/backup_log.h"
#include "core/health/survival.h"

#define FINDINGS_TAKEN_MAX 8192 // of one response; the worst come first

typedef struct kp_describe_problems_response_problem wire_problem;

static void write_survival(struct kp_describe_problems_response *out, const struct survival *s,
                           struct arena *arena)
{
    out->survival_sentence = slice_str(s->sentence);
    out->survival = arena_zalloc(arena, FAILURES * sizeof *out->survival);
    out->survival_count = FAILURES;
    for (enum failure failure = 0; failure < FAILURES; failure++) {
        out->survival[failure].failure = slice_str(failure_name(failure));
        out->survival[failure].state = slice_str(survival_state_name(s->states[failure]));
    }
}

struct kp_describe_problems_response problems_to_response(const struct problems *list)
{
    struct kp_describe_problems_response out = {0};
    size_t count = 0;
    for (const struct finding *f = list->first; f; f = f->next)
        count++;
    out.problems = arena_zalloc(list->arena, count * sizeof *out.problems);
    for (const struct finding *f = list->first; f; f = f->next)
        out.problems[out.problems_count++] =
            (wire_problem){.code = slice_str(f->type->code),
                           .severity = (int8_t)f->type->severity,
                           .node_id = f->subject.node,
                           .mirror = f->subject.mirror,
                           .topic = f->subject.topic,
                           .partition_index = f->subject.partition,
                           .replicas = f->subject.replicas,
                           .between_nodes = f->subject.between_nodes,
                           .count = f->count,
                           .detail = slice_str(f->detail),
                           .sentence = slice_str(finding_sentence(f, list->arena)),
                           .next_step = slice_str(finding_next_step(f, list->arena))};
    if (list->survival)
        write_survival(&out, list->survival, list->arena);
    if (list->backup) {
        out.backup_location = list->backup->location;
        out.backup_time_ms = list->backup->taken;
        out.backup_age_ms = list->backup->age_ms;
    }
    return out;
}

static const char *text_of(struct arena *arena, struct slice text)
{
    return arena_printf(arena, SLICE_FMT, SLICE_ARG(text));
}

static const struct problem_type *type_of(struct arena *arena, const wire_problem *p)
{
    for (const struct problem_type *type = problem_types; type < problem_types + PROBLEMS; type++)
        if (slice_equal_str(p->code, type->code))
            return type;
    bool is_warning = p->severity == SEVERITY_FAILING || p->severity == SEVERITY_WARNING;
    const char *sentence = text_of(arena, p->sentence);
    struct problem_type type = {.code = text_of(arena, p->code),
                                .severity =
                                    is_warning ? (enum problem_severity)p->severity : SEVERITY_CRITICAL,
                                .table = "brokers",
                                .one = sentence,
                                .many = sentence,
                                .next_step = text_of(arena, p->next_step)};
    return arena_dup(arena, &type, sizeof type);
}

void problems_take_response(struct problems *list, const struct kp_describe_problems_response *response)
{
    for (int32_t i = 0; i < response->problems_count && i < FINDINGS_TAKEN_MAX; i++) {
        const wire_problem *p = &response->problems[i];
        struct finding f = {
            .type = type_of(list->arena, p),
            .subject = {p->node_id, p->mirror, p->topic, p->partition_index, p->replicas, p->between_nodes},
            .count = p->count > 0 ? p->count : 1,
            .detail = text_of(list->arena, p->detail),
            .details = PROBLEM_DETAILS_MAX + 1};
        problems_merge(list, &f);
    }
}
