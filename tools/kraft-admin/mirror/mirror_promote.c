// SPDX-License-Identifier: Apache-2.0
// kraft-admin mirror promote: makes the copies writable, and says what a forced promotion leaves behind.
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/mirror/mirror.h"
#include "tools/kraft-admin/text/units.h"

static bool is_promoted(const mirror_partition_report *p)
{
    return slice_equal_str(p->state, "promoted");
}

const char *mirror_until_promoted(struct admin *a, const mirror_report *m, void *data, bool *hopeless)
{
    if (mirror_is(m, MIRROR_DRAINING))
        return m->problems_count > 0 ? arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(m->problems[0]))
                                     : "the copies have not caught up";
    if (mirror_is(m, MIRROR_PROMOTING) || mirror_is(m, MIRROR_PROMOTED))
        return mirror_first_failing(a, m, is_promoted);
    return arena_printf(&a->arena, "the mirror is " SLICE_FMT ", as if the promotion was canceled",
                        SLICE_ARG(m->state));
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

// The source's ends as the leaders knew them before the promotion, in a table of partitions.
static json_t *source_ends(struct admin *a, const mirror_report *m)
{
    json_t *table = json_object();
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++) {
        const char *topic = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(t->name));
        for (const mirror_partition_report *p = t->partitions; p < t->partitions + t->partitions_count; p++)
            json_object_set_new(group_row(table, topic, p->partition_index), "end",
                                json_integer(p->source_end));
    }
    return table;
}

// -1 if it is unknown. A partition that has never copied is promoted without a fork.
static int64_t count_missing(const mirror_partition_report *p, int64_t source_end)
{
    if (p->fork_offset < 0)
        return is_promoted(p) ? 0 : -1;
    return source_end < 0 ? -1 : source_end > p->fork_offset ? source_end - p->fork_offset : 0;
}

static json_t *partitions_json(struct admin *a, const mirror_report *before, const mirror_report *m,
                               bool forced)
{
    json_t *rows = json_array(), *ends = source_ends(a, before);
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++) {
        const char *topic = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(t->name));
        for (const mirror_partition_report *p = t->partitions; p < t->partitions + t->partitions_count; p++) {
            int64_t end = field_number(group_find_row(ends, topic, p->partition_index), "end");
            end = p->source_end > end ? p->source_end : end;
            int64_t missing = forced ? count_missing(p, end) : 0;
            json_array_append_new(
                rows, json_pack("{s:o, s:i, s:b, s:o, s:o, s:o}", "topic", admin_text(t->name), "partition",
                                p->partition_index, "writable", is_promoted(p), "fork_offset",
                                mirror_number(p->fork_offset), "missing_records", mirror_number(missing),
                                "aborted_transactions", transactions_json(p)));
        }
    }
    json_decref(ends);
    admin_sort(rows, "topic");
    return rows;
}

static void print_losses(const json_t *outcome)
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
           units_duration(field_number(outcome, "lag_ms")).text);
    if (json_array_size(behind) > 0) {
        puts("These partitions were behind even then, or had no answer:");
        view_print(&missing, behind, stdout);
    }
    if (json_array_size(transactions) > 0) {
        puts("\nThese transactions were aborted here, though they may have committed at the source or in "
             "other "
             "partitions:");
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
    json_t *outcome =
        json_pack("{s:o, s:b, s:I, s:I, s:I, s:o}", "mirror", admin_text(m->name), "forced", forced,
                  "partition_count", (json_int_t)sum.partitions, "writable", (json_int_t)sum.promoted,
                  "lag_ms", (json_int_t)(forced ? mirror_sum_of(before).lag_ms : 0), "partitions",
                  partitions_json(a, before, m, forced));
    int status = admin_print(a, json_incref(outcome), &view);
    if (forced && !a->json)
        print_losses(outcome);
    json_decref(outcome);
    return status;
}

static int promote(struct admin *a)
{
    const char *name = admin_need(a, "mirror");
    const mirror_report *before, *after;
    int64_t limit_ms;
    if (!name || !mirror_wait_limit(a, &limit_ms))
        return ADMIN_USAGE;
    int status = mirror_survey_one(a, name, &before);
    if (status != ADMIN_OK)
        return status;
    bool forced = args_flag(&a->args, "force");
    if (!mirror_is(before, MIRROR_PROMOTED) && !mirror_is(before, MIRROR_PROMOTING)) {
        struct mirror_sum sum = mirror_sum_of(before);
        if (forced && !admin_confirm(a, "the copies lack %lld or more records, and their time lag is %s.",
                                     (long long)sum.lag_records, units_duration(sum.lag_ms).text))
            return admin_refused(a, "nothing was promoted");
        if ((status = mirror_alter(a, name, forced ? MIRROR_FORCE : MIRROR_PROMOTE, NULL, 0)) != ADMIN_OK)
            return status;
    }
    int waited = mirror_wait(a, name, limit_ms, mirror_until_promoted, NULL);
    struct errmsg obstacle = a->said;
    if ((status = mirror_survey_one(a, name, &after)) != ADMIN_OK)
        return status;
    if (mirror_is(after, MIRROR_DRAINING))
        return admin_refused(
            a,
            "not promoted yet: %s. Stop the source's producers; the promotion then happens by "
            "itself. 'mirror resume' cancels it, and --force does without the source",
            obstacle.text);
    if (mirror_is(after, MIRROR_PROMOTED) || mirror_is(after, MIRROR_PROMOTING))
        status = report(a, before, after, forced);
    return waited == ADMIN_OK ? status : admin_refused(a, "%s", obstacle.text);
}

static const struct args_option options[] = {
    MIRROR_NAME_OPTION,
    {"force", NULL, "do not wait for the source; records may be lost"},
    MIRROR_WAIT_OPTION,
    ADMIN_YES_OPTION,
    {0}};

const struct admin_verb mirror_promote_verbs[] = {
    {{.name = "mirror promote",
      .positional = "MIRROR",
      .refuses_repeats = true,
      .purpose = "stop copying and make the topics writable",
      .options = options,
      .details =
          "Without --force, it waits until the source takes no more writes and the copies have caught up. "
          "With it, open transactions are aborted, and it lists them (up to 32 for each partition) and "
          "what is missing. Nothing stops clients from writing to the source afterwards.",
      .example = "kraft-admin mirror promote dr\nkraft-admin mirror promote dr --force"},
     promote},
    {.run = NULL},
};
