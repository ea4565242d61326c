// SPDX-License-Identifier: Apache-2.0
// kraft-admin mirror recopy: sets the records of partitions aside, and copies them anew.
#include "core/base/shell_word.h"
#include "core/config/check.h"
#include "core/protocol/gen/recopy_mirror_request.h"
#include "core/protocol/gen/recopy_mirror_response.h"
#include "core/security/scan.h"
#include "tools/kraft-admin/mirror/mirror.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/session/impact_report.h"
#include "tools/kraft-admin/session/inventory.h"

// Those that are named, or else the stopped ones.
static int choose(struct admin *a, const mirror_topic_report *t, struct kp_recopy_mirror_request *out)
{
    bool *named = arena_zalloc(&a->arena, (size_t)t->partitions_count + 1);
    int next = 0;
    for (const char *text; (text = args_each(&a->args, "partition", &next));) {
        int64_t index;
        if (!config_read_long(slice_str(text), &index))
            return admin_usage(a, "--partition takes a number");
        if (index < 0 || index >= t->partitions_count)
            return admin_refused(a, "topic " SLICE_FMT " has no partition %s", SLICE_ARG(t->name), text);
        named[index] = true;
    }
    out->partitions = arena_alloc(&a->arena, (size_t)t->partitions_count * sizeof *out->partitions);
    for (int32_t i = 0; i < t->partitions_count; i++)
        if (args_flag(&a->args, "partition") ? named[i] : slice_equal_str(t->partitions[i].state, "stopped"))
            out->partitions[out->partitions_count++] = i;
    if (out->partitions_count == 0)
        return admin_refused(a, "no partition of " SLICE_FMT " has stopped; name one with --partition",
                             SLICE_ARG(t->name));
    return ADMIN_OK;
}

// A copy that its source cannot replace is worth more where it is.
static int check_source(struct admin *a, const mirror_topic_report *t,
                        const struct kp_recopy_mirror_request *q)
{
    for (int32_t i = 0; i < q->partitions_count; i++) {
        const mirror_partition_report *p = &t->partitions[q->partitions[i]];
        struct slice reason = p->reason;
        if (scan_prefix(&reason, MIRROR_RECREATED))
            return admin_refused(
                a,
                "nothing was changed: the source has another topic of that name now. Save the "
                "records of this one, and run 'kraft-admin topics delete %s' here; the new topic is then "
                "copied",
                shell_operand("topic", t->name).text);
        if (slice_equal_str(p->state, "retrying") && !args_flag(&a->args, "force"))
            return admin_refused(a,
                                 "nothing was changed: " SLICE_FMT "-%d cannot be copied now: " SLICE_FMT
                                 ". Give --force to empty it all the same",
                                 SLICE_ARG(t->name), p->partition_index, SLICE_ARG(p->reason));
    }
    return ADMIN_OK;
}

struct recopy {
    const struct kp_recopy_mirror_request *request;
    const mirror_topic_report *before;
};

// A leader that has not heard of the change still reports its old log.
static const char *until_copying(struct admin *a, const mirror_report *m, void *data, bool *hopeless)
{
    const struct recopy *r = data;
    const mirror_topic_report *t = mirror_find_topic(mirror_narrow(a, m, NULL), r->before->name);
    *hopeless = !t || t->partitions_count < r->before->partitions_count;
    for (int32_t i = 0; !*hopeless && i < r->request->partitions_count; i++) {
        const mirror_partition_report *p = &t->partitions[r->request->partitions[i]];
        bool is_new = p->cut_epoch > r->before->partitions[p->partition_index].cut_epoch;
        if (is_new && mirror_partition_is_copying(p))
            continue;
        *hopeless = is_new && slice_equal_str(p->state, "stopped");
        return arena_printf(&a->arena, SLICE_FMT "-%d is " SLICE_FMT "%s" SLICE_FMT, SLICE_ARG(t->name),
                            p->partition_index, SLICE_ARG(p->state), p->reason.len > 0 ? ": " : "",
                            SLICE_ARG(p->reason));
    }
    return *hopeless ? "the topic was deleted" : NULL;
}

static int recopy(struct admin *a)
{
    static const struct view view = {
        .line = "copying {topic} anew: partition {partitions}; 'kraft-admin log-dirs' lists the old records"};
    const char *name = admin_need(a, "mirror"), *topic = name ? admin_need(a, "topic") : NULL;
    const mirror_report *m;
    int32_t limit_ms;
    if (!topic || !mirror_read_ms(a, "wait", 0, MIRROR_WAIT_MS, &limit_ms))
        return ADMIN_USAGE;
    int status = admin_report(a, mirror_survey_one(a, name, &m));
    if (status != ADMIN_OK)
        return status;
    const mirror_topic_report *t = mirror_find_topic(mirror_narrow(a, m, NULL), slice_str(topic));
    if (!t)
        return admin_refused(a, "mirror %s has no topic %s", name, topic);
    struct kp_recopy_mirror_request q = {.name = m->name, .topic_id = t->topic_id};
    struct kp_recopy_mirror_response r;
    if ((status = choose(a, t, &q)) != ADMIN_OK || (status = check_source(a, t, &q)) != ADMIN_OK)
        return status;
    if (admin_is_dry(a)) {
        impact_report_add(
            a, &(struct impact_change){IMPACT_RECOPY, .subject = t->name, .amount = q.partitions_count},
            NULL);
        return dry_run_would(a, "copy partition %s of %s anew",
                             admin_numbers(a, q.partitions, q.partitions_count), topic);
    }
    if (!admin_confirm(a, "partition %s of %s will hold only what has been copied again.",
                       admin_numbers(a, q.partitions, q.partitions_count), topic))
        return admin_refused(a, "nothing was changed");
    if ((status = admin_report(a, admin_call_controller(a, ADMIN_NEEDED, KP_API_RECOPY_MIRROR, &q, &r))) !=
        ADMIN_OK)
        return status;
    if (r.error_code != KE_NONE)
        return admin_refusal(a,
                             r.error_code == KE_CLUSTER_AUTHORIZATION_FAILED ? SLICE_LIT("cluster") : t->name,
                             r.error_code, r.error_message);
    struct admin_result waited = mirror_wait(a, name, limit_ms, until_copying, &(struct recopy){&q, t});
    if (waited.failed)
        return admin_refused(a, "the new copy is ordered, but %s", admin_reason(a, waited));
    json_t *partitions = admin_numbers_json(q.partitions, q.partitions_count);
    return admin_print(a,
                       json_pack("{s:o, s:o, s:o, s:s}", "mirror", admin_text(m->name), "topic",
                                 admin_text(t->name), "partitions", partitions, "outcome", "recopying"),
                       &view);
}

static const struct args_option options[] = {
    MIRROR_NAME_OPTION,
    {"topic", "NAME", "the topic (required)"},
    {"partition", "N", "the partition (default: the stopped ones); repeatable"},
    {"force", NULL, "also if the partition cannot be copied now"},
    MIRROR_WAIT_OPTION,
    {0}};

const struct admin_verb mirror_recopy_verbs[] = {
    {{.name = "mirror recopy",
      .flags = ADMIN_CHANGES,
      .positional = "MIRROR TOPIC",
      .purpose = "copy a mirrored partition anew, as when its copying has stopped",
      .options = options,
      .details =
          "Its records move to cutoff files, which take their room until you remove them. The copy then "
          "begins at the source's log start. The topic's other partitions go on.",
      .example = "kraft-admin mirror recopy dr orders -p 3"},
     recopy},
    {.run = NULL},
};
