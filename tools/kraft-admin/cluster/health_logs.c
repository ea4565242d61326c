// SPDX-License-Identifier: Apache-2.0
// Turns a broker's DescribeTier response into problems.
#include "tools/kraft-admin/cluster/health_logs.h"

#include "core/protocol/gen/describe_tier_request.h"
#include "core/protocol/gen/describe_tier_response.h"

// Several brokers may report the same.
static void add_problem(json_t *problems, const char *kind, const char *message)
{
    json_t *problem = json_pack("{s:s, s:o}", "problem", kind, "message", admin_text(slice_str(message)));
    bool is_new = true;
    for (size_t i = 0; i < json_array_size(problems); i++)
        is_new = is_new && !json_equal(json_array_get(problems, i), problem);
    if (is_new)
        json_array_append(problems, problem);
    json_decref(problem);
}

static void check_partitions(struct admin *a, broker_id id, const struct kp_describe_tier_response *r,
                             json_t *problems)
{
    const char *first = NULL;
    int count = 0;
    for (int32_t t = 0; t < r->topics_count; t++) {
        for (int32_t i = 0; i < r->topics[t].partitions_count; i++) {
            const struct kp_describe_tier_response_partition *p = &r->topics[t].partitions[i];
            if (!slice_is_null(p->error) && count++ == 0)
                first = arena_printf(&a->arena, SLICE_FMT "-%d: " SLICE_FMT, SLICE_ARG(r->topics[t].name),
                                     p->partition_index, SLICE_ARG(p->error));
        }
    }
    if (count > 0)
        add_problem(problems, "tier_failing",
                    arena_printf(&a->arena, "broker %d: tiered storage fails for %d partition%s; %s", id,
                                 count, count == 1 ? "" : "s", first));
}

void health_check_logs(struct admin *a, broker_id id, json_t *report)
{
    json_t *problems = json_object_get(report, "problems");
    const struct kp_describe_tier_request all = {.topic = SLICE_NULL};
    struct kp_describe_tier_response r;
    int err = admin_call_node(a, id, KP_API_DESCRIBE_TIER, -1, &all, &r);
    if (err == ERR_UNSUPPORTED)
        return;
    if (err != 0 || r.error_code != KE_NONE) {
        add_problem(problems, "broker_unreachable",
                    arena_printf(&a->arena, "broker %d does not describe its logs: %s", id,
                                 err != 0 ? a->err.text : kafka_error_name(r.error_code)));
        return;
    }
    if (r.cleanup_paused)
        add_problem(
            problems, "cleanup_paused",
            "retention and compaction are paused, as after a restore: check the topics' configs, then "
            "run 'kraft-admin cleanup resume'");
    if (r.unmet_topics > 0)
        add_problem(json_object_get(report, "warnings"), "unmet_need",
                    arena_printf(&a->arena, "broker %d cannot do what %d topic%s for; " SLICE_FMT, id,
                                 r.unmet_topics, r.unmet_topics == 1 ? " asks" : "s ask",
                                 SLICE_ARG(r.unmet_need)));
    if (!slice_is_null(r.problem))
        add_problem(problems, "store_failing",
                    arena_printf(&a->arena, "broker %d, " SLICE_FMT ": " SLICE_FMT, id, SLICE_ARG(r.location),
                                 SLICE_ARG(r.problem)));
    else
        check_partitions(a, id, &r, problems);
}
