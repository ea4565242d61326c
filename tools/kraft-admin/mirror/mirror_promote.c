// SPDX-License-Identifier: Apache-2.0
// kraft-admin mirror promote: makes the copies writable, and says what a forced promotion leaves behind.
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/mirror/mirror.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/session/impact_report.h"
#include "tools/kraft-admin/text/units.h"

static bool is_promoted(const mirror_partition_report *p)
{
    return slice_equal_str(p->state, "promoted");
}

static bool is_writable(const mirror_partition_report *p)
{
    return is_promoted(p) && p->leader_id >= 0 && !p->under_min_isr;
}

const char *mirror_until_writable(struct admin *a, const mirror_report *m, void *data, bool *hopeless)
{
    return mirror_first_failing(a, mirror_narrow(a, m, data), is_writable);
}

static json_t *transactions_json(const mirror_partition_report *p)
{
    json_t *list = json_array();
    for (int32_t i = 0; i < p->transactions_count; i++)
        json_array_append_new(list, json_pack("{s:I, s:I}", "producer_id",
                                              (json_int_t)p->transactions[i].producer_id, "first_offset",
                                              (json_int_t)p->transactions[i].first_offset));
    return list;
}

// The source's end as the leader knew it before the promotion; -1 if it is unknown. What a partition has
// beyond an earlier fork is its own.
static int64_t source_end_of(const mirror_topic_report *t, partition_id index)
{
    if (!t || index < 0 || index >= t->partitions_count)
        return -1;
    const mirror_partition_report *p = &t->partitions[index];
    if (slice_equal_str(t->promotion, promotion_name(PROMOTION_PLANNED)))
        return p->fork_offset;
    if (p->lag_records < 0)
        return -1;
    return (p->fork_offset >= 0 ? p->fork_offset : p->high_watermark) + p->lag_records;
}

// -1 if it is unknown. 0.3.0 promotes a partition that has never copied without a fork.
static int64_t count_missing(const mirror_partition_report *p, int64_t source_end)
{
    if (p->fork_offset < 0 || p->waited)
        return p->waited || !is_promoted(p) ? -1 : 0;
    return source_end < 0 ? -1 : source_end > p->fork_offset ? source_end - p->fork_offset : 0;
}

static json_t *partitions_json(const mirror_report *before, const mirror_report *m, bool forced,
                               json_int_t *writable)
{
    json_t *rows = json_array();
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++) {
        for (const mirror_partition_report *p = t->partitions; p < t->partitions + t->partitions_count; p++) {
            *writable += is_writable(p);
            int64_t end = source_end_of(mirror_find_topic(before, t->name), p->partition_index);
            end = end >= 0 && p->source_end > end ? p->source_end : end;
            int64_t missing = forced ? count_missing(p, end) : 0;
            json_array_append_new(
                rows, json_pack("{s:o, s:i, s:b, s:o, s:o, s:o}", "topic", admin_text(t->name), "partition",
                                p->partition_index, "writable", is_writable(p), "fork_offset",
                                mirror_number(p->fork_offset), "missing_records", mirror_number(missing),
                                "aborted_transactions", transactions_json(p)));
        }
    }
    admin_sort(rows, "topic");
    return rows;
}

static void print_losses(const json_t *outcome, bool knows_lag)
{
    static const struct view missing = {.columns = {{"TOPIC", "{topic}"},
                                                    {"PARTITION", "{partition}"},
                                                    {"FROM-OFFSET", "{fork_offset|?}"},
                                                    {"MISSING", "{missing_records|?}"}}};
    static const struct view aborted = {.columns = {{"TOPIC", "{topic}"},
                                                    {"PARTITION", "{partition}"},
                                                    {"PRODUCER", "{producer_id}"},
                                                    {"FROM-OFFSET", "{first_offset}"}}};
    json_t *behind = json_array(), *transactions = json_array(), *row, *transaction;
    for (size_t i = 0; (row = field_at(outcome, "partitions", i)); i++) {
        if (field_number(row, "missing_records") != 0)
            json_array_append(behind, row);
        for (size_t k = 0; (transaction = field_at(row, "aborted_transactions", k)); k++) {
            json_t *line = json_copy(row);
            json_object_update(line, transaction);
            json_array_append_new(transactions, line);
        }
    }
    printf("\nThe time lag was %s. Whatever the source accepted after it last answered is missing.\n",
           knows_lag ? units_duration(field_number(outcome, "lag_ms")).text : "unknown");
    if (json_array_size(behind) > 0) {
        puts("These partitions were behind even then, or had no answer:");
        view_print(&missing, behind, stdout);
    }
    if (json_array_size(transactions) > 0) {
        puts("\nThese transactions were aborted here, though they may have committed at the source or in "
             "other partitions:");
        view_print(&aborted, transactions, stdout);
    } else {
        puts("No transaction was aborted.");
    }
    json_decref(behind);
    json_decref(transactions);
}

static int report(struct admin *a, const mirror_report *before, const mirror_report *m, bool forced)
{
    static const struct view view = {.line = "promoted mirror {mirror}{forced? by force:}: {writable} of "
                                             "{partition_count} partition{partition_count#} can be written"};
    struct mirror_sum sum = mirror_sum_of(m);
    json_int_t writable = 0;
    json_t *partitions = partitions_json(before, m, forced, &writable);
    json_t *outcome =
        json_pack("{s:o, s:b, s:I, s:I, s:I, s:o}", "mirror", admin_text(m->name), "forced", forced,
                  "partition_count", (json_int_t)sum.partitions, "writable", writable, "lag_ms",
                  (json_int_t)(forced ? mirror_sum_of(before).lag_ms : 0), "partitions", partitions);
    json_object_set_new(outcome, "not_copied", mirror_not_copied(before));
    int status = admin_print(a, json_incref(outcome), &view);
    if (forced && !a->json)
        print_losses(outcome, mirror_sum_of(before).waiting == 0);
    if (!a->json)
        mirror_print_lines(json_object_get(outcome, "not_copied"), "\nnot copied:", stdout);
    json_decref(outcome);
    return status;
}

static bool has_not_stopped(const mirror_partition_report *p)
{
    return !slice_equal_str(p->state, "stopped");
}

// The problems go with the promotion, and may name topics that were never copied.
static void warn_of_problems(struct admin *a, const mirror_report *m)
{
    for (int32_t i = 0; i < m->problems_count; i++)
        (void)admin_refused(a, "warning: before the promotion, the mirror reported: " SLICE_FMT,
                            SLICE_ARG(m->problems[i]));
    const char *stopped = mirror_first_failing(a, m, has_not_stopped);
    if (stopped)
        (void)admin_refused(a, "warning: before the promotion, the mirror reported: %s", stopped);
}

static int refuse_for_now(struct admin *a, const mirror_report *m, const char *obstacle)
{
    const char *when = m->switch_left_ms < 0 ? ""
                                             : arena_printf(&a->arena, " if that is within %s",
                                                            units_duration(m->switch_left_ms).text);
    return admin_refused(a,
                         "not promoted yet: %s. Stop the source's producers; the promotion then happens by "
                         "itself%s. 'mirror resume' cancels it, and --force does without the source",
                         obstacle, when);
}

static int await(struct admin *a, const mirror_report *before, struct mirror_selection *selection, int64_t id,
                 int64_t limit_ms)
{
    const char *name = args_value(&a->args, "mirror");
    const mirror_report *after;
    bool forced = args_flag(&a->args, "force");
    struct admin_result ended =
        mirror_is(before, MIRROR_PROMOTED)
            ? ADMIN_SUCCESS
            : mirror_wait(a, name, limit_ms, mirror_until_switched, &(struct mirror_ending){.id = id});
    struct admin_result waited =
        ended.failed ? ended : mirror_wait(a, name, limit_ms, mirror_until_writable, selection);
    int status = admin_report(a, mirror_survey_one(a, name, &after));
    if (status != ADMIN_OK)
        return status;
    if (ended.failed && mirror_is(after, MIRROR_DRAINING))
        return refuse_for_now(a, after, admin_reason(a, waited));
    if (!ended.failed || mirror_is(after, MIRROR_PROMOTING))
        status = report(a, before, mirror_narrow(a, after, selection), forced);
    if (forced && !mirror_is(before, MIRROR_PROMOTED))
        warn_of_problems(a, before);
    return !waited.failed ? status : admin_refused(a, "%s", admin_reason(a, waited));
}

static bool is_all_forced(const mirror_report *m)
{
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++)
        if (!slice_equal_str(t->promotion, promotion_name(PROMOTION_FORCED)))
            return false;
    return m->topics_count > 0;
}

// Refuses a planned promotion that could not be complete. Nothing is copied to a topic once it is promoted.
static int check_planned(struct admin *a, const mirror_report *m)
{
    if (is_all_forced(m))
        return admin_refused(
            a, "nothing was changed: these topics were promoted by force, and may lack records, "
               "configs and ACLs. 'kraft-admin mirror status' shows what the source has kept");
    if (mirror_is(m, MIRROR_PROMOTED) || !slice_equal_str(mirror_report_setting(m, MIRROR_ACLS), "true"))
        return ADMIN_OK;
    for (int32_t i = 0; i < m->not_copied_count; i++)
        if (slice_equal_str(m->not_copied[i], "ACLs" MIRROR_SOURCE_DRILLS))
            return admin_refused(a, "nothing was promoted: the mirror copies no ACLs" MIRROR_SOURCE_DRILLS);
    mirrors_report all;
    int status = admin_report(a, mirror_survey(a, NULL, &all));
    const char *obstacle = status == ADMIN_OK ? mirror_find_drill(a, &all) : NULL;
    return obstacle ? admin_refused(a, "nothing was promoted: %s", obstacle) : status;
}

static int promote(struct admin *a)
{
    const char *name = admin_need(a, "mirror");
    const mirror_report *before;
    struct mirror_selection selection;
    struct kp_alter_mirror_request q = {0};
    int32_t limit_ms;
    int64_t id = -1;
    if (!name || !mirror_read_ms(a, "wait", 0, MIRROR_WAIT_MS, &limit_ms) ||
        !mirror_read_ms(a, "deadline", 1000, limit_ms > SWITCH_LIMIT_MS ? limit_ms : SWITCH_LIMIT_MS,
                        &q.limit_ms) ||
        !mirror_read_ms(a, "quiet-for", 1, SWITCH_QUIET_MS, &q.quiet_ms))
        return ADMIN_USAGE;
    int status = admin_report(a, mirror_survey_one(a, name, &before));
    if (status != ADMIN_OK || (status = mirror_select(a, before, &selection)) != ADMIN_OK)
        return status;
    before = mirror_narrow(a, before, &selection);
    bool forced = args_flag(&a->args, "force");
    if (!forced && (status = check_planned(a, before)) != ADMIN_OK)
        return status;
    if (mirror_is(before, MIRROR_PROMOTED) && admin_is_dry(a))
        return dry_run_would(a, "change nothing: mirror %s has been promoted", name);
    if (mirror_is(before, MIRROR_PROMOTED))
        return await(a, before, &selection, id, limit_ms);
    struct mirror_sum sum = mirror_sum_of(before);
    const char *risk = slice_equal_str(before->switch_phase, switch_phase_name(SWITCH_RELEASED))
                           ? " The other cluster may have been promoted already."
                           : "";
    if (admin_is_dry(a)) {
        if (forced)
            impact_report_add(a,
                              &(struct impact_change){IMPACT_FORCED_PROMOTION, .subject = before->name,
                                                      .amount = sum.lag_records},
                              NULL);
        return dry_run_would(a, "make %s of mirror %s writable %s.%s",
                             units_count(sum.partitions, "partition").text, name,
                             forced ? "at once" : "when the source is quiet and all is copied", risk);
    }
    if (forced && !admin_confirm(a, "the copies lack %lld or more records, and their time lag is %s.%s",
                                 (long long)sum.lag_records, units_duration(sum.lag_ms).text, risk))
        return admin_refused(a, "nothing was promoted");
    bool rewinds = slice_equal_str(before->switch_phase, switch_phase_name(SWITCH_REWINDING));
    struct admin_result waited =
        rewinds ? mirror_wait(a, name, mirror_is(before, MIRROR_PAUSED) ? 0 : limit_ms, mirror_until_switched,
                              &(struct mirror_ending){.id = before->switch_id})
                : ADMIN_SUCCESS;
    if (waited.failed)
        (void)admin_refused(a, "warning: the discard is not finished, so groups may be beyond its cut: %s",
                            admin_reason(a, waited));
    if (selection.count > 0)
        q.action = forced ? MIRROR_FORCE_TOPICS : MIRROR_PROMOTE_TOPICS;
    else
        q.action = forced ? MIRROR_FORCE : MIRROR_PROMOTE;
    status = mirror_begin(a, name, &selection, &q, &id);
    return status == ADMIN_OK ? await(a, before, &selection, id, limit_ms) : status;
}

static const struct args_option options[] = {
    MIRROR_NAME_OPTION,
    MIRROR_TOPICS_OPTION,
    {"force", NULL, "do not wait for the source; records may be lost"},
    {"quiet-for", "SECONDS", "how long the source must have taken no write (default: 5)"},
    {"deadline", "SECONDS", "after which the mirror gives the promotion up (default: 600)"},
    MIRROR_WAIT_OPTION,
    {0}};

const struct admin_verb mirror_promote_verbs[] = {
    {{.name = "mirror promote",
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "MIRROR",
      .refuses_repeats = true,
      .purpose = "stop a mirror's copying, and make the copied topics writable",
      .options = options,
      .details =
          "Without --force, it waits until the source takes no more writes and the copies have caught up. "
          "With it, open transactions are aborted, and it lists them (up to 32 for each partition) and "
          "what is missing. Nothing stops clients from writing to the source afterwards.",
      .example = "kraft-admin mirror promote dr\nkraft-admin mirror promote dr --topics 'payments.*'\n"
                 "kraft-admin mirror promote dr --force"},
     promote},
    {.run = NULL},
};
