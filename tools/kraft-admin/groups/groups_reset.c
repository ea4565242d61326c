// SPDX-License-Identifier: Apache-2.0
// kraft-admin groups reset-offsets: plans the new offsets, checks all of them, then commits them in one
// request.
#include <errno.h>
#include <stdlib.h>

#include "core/base/quantity.h"
#include "core/base/time_text.h"
#include "core/impact/group_reset.h"
#include "tools/kraft-admin/groups/groups.h"
#include "tools/kraft-admin/groups/offsets_file.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/text/table_layout.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/topics/impact_facts.h"

#define EPOCH_DIGITS_MIN 10 // a shorter number was probably meant as an offset

enum reset_kind {
    TO_EARLIEST,
    TO_LATEST,
    TO_CURRENT,
    TO_OFFSET,
    SHIFT_BY,
    TO_DATETIME,
    BY_DURATION,
    FROM_FILE,
    RESET_KINDS
};
static const char *const kind_options[RESET_KINDS] = {"to-earliest", "to-latest", "to-current",
                                                      "to-offset",   "shift-by",  "to-datetime",
                                                      "by-duration", "from-file"};

struct reset {
    struct group_client *g;
    enum reset_kind kind;
    const char *text;  // value of its option
    int64_t number;    // offset, shift or timestamp
    json_t *committed; // table of the group's offsets
    bool is_new;       // the group does not exist yet
    json_t *plan;      // table of the partitions to reset
};

// ---- options

static int read_number(struct reset *r)
{
    struct admin *a = r->g->a;
    int64_t low = r->kind == SHIFT_BY ? -INT64_MAX : 0, now = group_wall_ms();
    if ((r->kind == TO_OFFSET || r->kind == SHIFT_BY) &&
        !args_number(&a->args, kind_options[r->kind], low, INT64_MAX, 0, &r->number))
        return admin_usage(a, "%s", a->args.error);
    if (r->kind == TO_DATETIME && !(*r->text == '@' ? time_text_moment(r->text, now, &r->number)
                                                    : time_text_datetime(r->text, &r->number)))
        return admin_usage(a, "--to-datetime needs a time such as 2025-03-31T14:00:00+02:00, not %s",
                           r->text);
    if (r->kind == BY_DURATION && !quantity_duration_any_case(r->text, &r->number))
        return admin_usage(a, "--by-duration needs a duration such as 1h30m or PT1H30M, not %s", r->text);
    if (r->kind == BY_DURATION)
        r->number = now > r->number ? now - r->number : 0;
    return ADMIN_OK;
}

// Turns --to into the options that it stands for. As in rpk, a bare number is a time since 1970.
static void translate_to(struct admin *a)
{
    const char *to = args_value(&a->args, "to");
    if (!to)
        return;
    if (strcmp(to, "start") == 0 || strcmp(to, "earliest") == 0)
        (void)args_add(&a->args, "to-earliest", NULL);
    else if (strcmp(to, "end") == 0 || strcmp(to, "latest") == 0)
        (void)args_add(&a->args, "to-latest", NULL);
    else if (strspn(to, "0123456789") == strlen(to) && strlen(to) >= EPOCH_DIGITS_MIN)
        (void)args_add(&a->args, "to-datetime", arena_printf(&a->arena, "@%s", to));
    else
        (void)args_add(&a->args, "to-datetime", to);
    if (!args_flag(&a->args, "topic"))
        (void)args_add(&a->args, "all-topics", NULL);
}

static int read_options(struct reset *r)
{
    struct admin *a = r->g->a;
    translate_to(a);
    int kinds = 0;
    for (int kind = 0; kind < RESET_KINDS; kind++)
        if (args_flag(&a->args, kind_options[kind])) {
            r->kind = (enum reset_kind)kind;
            kinds++;
        }
    if (kinds != 1)
        return admin_usage(a, "give exactly one of --to-earliest, --to-latest, --to-current, --to-offset, "
                              "--to-datetime, --by-duration, --shift-by and --from-file");
    if (args_flag(&a->args, "topic") + args_flag(&a->args, "all-topics") + (r->kind == FROM_FILE) != 1)
        return admin_usage(a,
                           "select the partitions with exactly one of --topic, --all-topics and --from-file");
    r->text = args_value(&a->args, kind_options[r->kind]);
    return read_number(r);
}

// ---- the plan

static int select_from_file(struct reset *r)
{
    json_t *existing;
    int status = offsets_file_read(r->g->a, r->text, r->plan);
    if (status || (status = admin_report(r->g->a, group_partitions(r->g, r->plan, &existing))))
        return status;
    for (void *it = json_object_iter(r->plan); it; it = json_object_iter_next(r->plan, it))
        if (!json_object_get(existing, json_object_iter_key(it)))
            return admin_refused(r->g->a, "%s, line %lld: no such topic or partition; nothing was changed",
                                 r->text, field_number(json_object_iter_value(it), "line"));
    return ADMIN_OK;
}

static struct reset_decision decide(const struct reset *r, const json_t *row, bool is_repartition)
{
    static const enum reset_target targets[RESET_KINDS] = {
        [TO_EARLIEST] = RESET_EARLIEST, [TO_LATEST] = RESET_LATEST, [TO_CURRENT] = RESET_CURRENT,
        [TO_OFFSET] = RESET_OFFSET,     [SHIFT_BY] = RESET_SHIFT,   [TO_DATETIME] = RESET_TIME,
        [BY_DURATION] = RESET_TIME,     [FROM_FILE] = RESET_OFFSET};
    const json_t *current =
        group_find_row(r->committed, field_text(row, "topic"), field_number(row, "partition"));
    const struct reset_order order = {r->g->id, targets[r->kind],
                                      r->kind == FROM_FILE ? field_number(row, "new_offset") : r->number,
                                      !args_flag(&r->g->a->args, "all-topics")};
    const struct reset_facts facts = {.topic = slice_str(field_text(row, "topic")),
                                      .is_repartition = is_repartition,
                                      .committed = field_number(current, "committed_offset"),
                                      .start = field_number(row, "start_offset"),
                                      .end = field_number(row, "end_offset"),
                                      .at_time = field_number(row, "new_offset"),
                                      .committed_epoch = field_number(current, "committed_epoch"),
                                      .end_epoch = field_number(row, "new_epoch"),
                                      .record_epoch = field_number(row, "record_epoch")};
    return group_reset_decide(&order, &facts);
}

static void explain_topic(struct admin *a, const char *topic, enum reset_verdict verdict)
{
    const char *remark = group_reset_remark(verdict, slice_str(topic), &a->arena);
    if (verdict == RESET_MOVES_IN_DOUBT)
        (void)admin_refused(a, "warning: %s; name the source topics with --topic", remark);
    else if (remark)
        (void)admin_refused(a, "%s", remark);
}

// A share group's start offset that cannot be read is not a missing one; plan_row deals with it.
static void select_partitions(struct reset *r, const char *topic, const json_t *existing, bool is_repartition)
{
    struct admin *a = r->g->a;
    size_t count = 0;
    while (group_find_row(existing, topic, (int64_t)count))
        count++;
    partition_id *left_out = arena_alloc(&a->arena, (count + 1) * sizeof *left_out);
    size_t left_out_count = 0;
    enum reset_verdict of_topic = RESET_MOVES;
    for (partition_id p = 0; (size_t)p < count; p++) {
        json_t *current = group_find_row(r->committed, topic, p);
        enum reset_verdict verdict = decide(r, group_find_row(existing, topic, p), is_repartition).verdict;
        if (verdict == RESET_STAYS_UNCOMMITTED && !*field_text(current, "error")) {
            left_out[left_out_count++] = p;
            continue;
        }
        of_topic = verdict;
        if (verdict != RESET_LEAVES_OUT && current)
            group_put_row(r->plan, current);
        else if (verdict != RESET_LEAVES_OUT)
            (void)group_row(r->plan, topic, p);
    }
    explain_topic(a, topic, of_topic);
    if (left_out_count > 0)
        (void)admin_refused(a, "%s",
                            group_reset_name_left_out(slice_str(topic), left_out, left_out_count, &a->arena));
}

static int select_all_topics(struct reset *r)
{
    struct group_client *g = r->g;
    json_t *existing, *repartitions = NULL, *row;
    int status = admin_report(g->a, group_partitions(g, r->committed, &existing));
    if (status || (!g->share && (status = streams_group_repartition_topics(g, &repartitions))))
        return status;
    const json_t *rows = group_sorted(g, r->committed, "topic");
    const char *previous = "";
    for (size_t i = 0; (row = json_array_get(rows, i)); i++) {
        const char *topic = field_text(row, "topic");
        if (strcmp(topic, previous) == 0 || !group_find_row(existing, topic, 0))
            continue;
        select_partitions(r, topic, existing, json_object_get(repartitions, topic) != NULL);
        previous = topic;
    }
    if (json_object_size(r->plan) == 0)
        return admin_refused(g->a, "group %s has no committed offsets%s; name a --topic%s", g->id,
                             *previous ? " in its source topics" : "",
                             names_suggest(g->a, NAMES_GROUP, slice_str(g->id)));
    return status;
}

static int plan_row(const struct reset *r, json_t *row)
{
    const char *topic = field_text(row, "topic");
    json_int_t partition = field_number(row, "partition");
    const json_t *current = group_find_row(r->committed, topic, partition);
    json_int_t committed = field_number(current, "committed_offset");
    if ((r->kind == SHIFT_BY || r->kind == TO_CURRENT) && *field_text(current, "error"))
        return admin_refused(r->g->a, "%s-%lld: the start offset cannot be read (%s); nothing was changed",
                             topic, partition, field_text(current, "error"));
    const struct reset_decision d = decide(r, row, false);
    if (d.verdict == RESET_LACKS_COMMIT)
        return admin_refused(r->g->a, "%s-%lld has no committed offset to shift; nothing was changed", topic,
                             partition);
    json_int_t wanted = d.wanted, offset = d.offset;
    if (offset != wanted)
        (void)admin_refused(r->g->a, "%s-%lld: offset %lld is outside the log, using %lld", topic, partition,
                            wanted, offset);
    json_object_set_new(row, "committed_offset", committed < 0 ? json_null() : json_integer(committed));
    json_object_set_new(row, "new_offset", json_integer(offset));
    json_object_set_new(row, "new_epoch", json_integer(d.epoch));
    json_object_del(row, "committed_epoch");
    json_object_del(row, "search_from");
    json_object_del(row, "record_time");
    json_object_del(row, "record_epoch");
    json_object_del(row, "lag");
    return ADMIN_OK;
}

static int read_committed_offsets(struct reset *r)
{
    struct group_client *g = r->g;
    json_t *described;
    int status = share_group_describe(g, &described);
    g->share |= args_flag(&g->a->args, "share");
    if (status)
        return status;
    return g->share ? share_group_offsets(g, &r->committed) : group_committed_epochs(g, &r->committed);
}

// The reset does without those that it does not get.
static int find_record_epochs(const struct reset *r)
{
    json_t *rows = group_hold(r->g, json_array());
    for (void *it = json_object_iter(r->plan); it; it = json_object_iter_next(r->plan, it)) {
        json_t *row = json_object_iter_value(it);
        const struct reset_decision d = decide(r, row, false);
        json_object_set_new(row, "search_from", json_integer(d.search_from));
        if (d.offset < field_number(row, "end_offset"))
            json_array_append(rows, row);
    }
    return admin_report(r->g->a, group_list_offsets(r->g, rows,
                                                    &(struct offsets_query){.into = "record_time",
                                                                            .epoch_into = "record_epoch",
                                                                            .from = "search_from"}));
}

static int plan(struct reset *r)
{
    struct group_client *g = r->g;
    int status = read_committed_offsets(r);
    if (status == ADMIN_OK && r->kind == FROM_FILE)
        status = select_from_file(r);
    else if (status == ADMIN_OK)
        status = args_flag(&g->a->args, "topic") ? group_select(g, &r->plan) : select_all_topics(r);
    const struct offsets_query queries[] = {
        {.into = "start_offset", .timestamp = OFFSET_EARLIEST, .required = true},
        {.into = "end_offset", .epoch_into = "new_epoch", .timestamp = OFFSET_LATEST, .required = true},
        {.into = "new_offset", .timestamp = r->number, .required = true}};
    bool by_time = r->kind == TO_DATETIME || r->kind == BY_DURATION;
    for (int i = 0; status == ADMIN_OK && i < 2 + by_time; i++)
        status = admin_report(g->a, group_list_offsets(g, r->plan, &queries[i]));
    if (status == ADMIN_OK && !g->share)
        status = find_record_epochs(r);
    for (void *it = json_object_iter(r->plan); it && status == ADMIN_OK;
         it = json_object_iter_next(r->plan, it))
        status = plan_row(r, json_object_iter_value(it));
    return status;
}

#define PLAN_COLUMNS                                                                                         \
    {                                                                                                        \
        {"TOPIC", "{topic}"}, {TABLE_VITAL "PARTITION", "{partition}"},                                      \
            {TABLE_VITAL "OLD", "{committed_offset|-}"}, {TABLE_VITAL "NEW", "{new_offset}"},                \
            {"START", "{start_offset}"},                                                                     \
        {                                                                                                    \
            "END", "{end_offset}"                                                                            \
        }                                                                                                    \
    }

static void print_plan(const struct reset *r, bool dry_run)
{
    static const struct view csv = {.line = "{topic},{partition},{new_offset}"};
    static const struct view undo = {.line = "{undo}"};
    static const struct view table = {
        .line = "{new_group?new :}group {group}: {dry_run?dry run, nothing was changed:offsets were reset}",
        .rows = "partitions",
        .columns = PLAN_COLUMNS};
    json_t *rows = group_sorted(r->g, r->plan, "topic");
    struct admin *a = r->g->a;
    int64_t replaced = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        const json_t *old = json_object_get(row, "committed_offset");
        json_object_del(row, "new_epoch");
        replaced += json_is_integer(old) && json_integer_value(old) != field_number(row, "new_offset");
    }
    if (args_flag(&a->args, "export")) {
        view_print(&csv, rows, stdout);
    } else if (json_array_size(rows)) {
        json_t *plan = json_pack("{s:s, s:b, s:b, s:O}", "group", r->g->id, "new_group", r->is_new, "dry_run",
                                 dry_run, "partitions", rows);
        if (dry_run)
            json_object_update_new(plan, impact_undo_of_reset(a, r->g->share, replaced));
        (void)admin_print(a, json_incref(plan), &table);
        (void)fflush(stdout);
        if (!a->json && json_object_get(plan, "undo"))
            view_print(&undo, plan, stderr);
        json_decref(plan);
    }
}

static int inspect_group(struct reset *r, bool dry_run)
{
    struct group_client *g = r->g;
    json_t *group;
    bool share = g->share;
    int status = admin_report(g->a, group_lookup(g, &group));
    g->share = share;
    r->is_new = !group;
    if (status == ADMIN_OK && dry_run && field_at(group, "members", 0))
        (void)admin_refused(g->a, "warning: group %s has members; stop its consumers before the reset",
                            g->id);
    return status;
}

// Asks only if an offset that the group has committed would move, or if it gets one in a partition that the
// command line does not name.
static bool confirm(const struct reset *r)
{
    static const struct view table = {.columns = PLAN_COLUMNS};
    struct admin *a = r->g->a;
    json_t *rows = group_sorted(r->g, r->plan, "topic");
    int64_t skipped = 0, repeated = 0, added = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i), *old = json_object_get(row, "committed_offset");
        int64_t step = json_is_integer(old) ? field_number(row, "new_offset") - json_integer_value(old) : 0;
        skipped += step > 0 ? step : 0;
        repeated += step < 0 ? -step : 0;
        added += !json_is_integer(old);
    }
    if (skipped == 0 && repeated == 0 && (added == 0 || !args_flag(&a->args, "all-topics")))
        return true;
    view_print(&table, rows, stderr);
    const char *besides = added == 0
                              ? ""
                              : arena_printf(&a->arena, " It also gets an offset in %s without a commit.",
                                             units_count(added, "partition").text);
    return admin_confirm(a, "group %s will skip %s, and read %s again.%s", r->g->id,
                         units_count(skipped, "record").text, units_count(repeated, "record").text, besides);
}

int groups_reset_offsets(struct group_client *g)
{
    struct reset r = {.g = g, .plan = group_hold(g, json_object())};
    bool dry_run = args_flag(&g->a->args, "dry-run") || args_flag(&g->a->args, "export");
    int status = read_options(&r);
    if (status || (status = plan(&r)) || (status = inspect_group(&r, dry_run)))
        return status;
    if (!g->share && !r.is_new && !args_flag(&g->a->args, "export") &&
        (status = groups_warn_if_in_use(g, r.plan)))
        return status;
    if (!dry_run && admin_may_ask(g->a) && !confirm(&r))
        return admin_refused(g->a, "nothing was changed");
    if (!dry_run && g->share) {
        status = share_group_reset(g, r.plan);
    } else if (!dry_run) {
        json_t *q = json_pack("{s:s, s:O}", "groupId", g->id, "topics", group_topics(g, r.plan)), *response;
        if ((status = admin_report(g->a,
                                   group_call(g, KP_API_OFFSET_COMMIT, OFFSET_COMMIT_VERSION, q, &response))))
            return status;
        if (group_error(response) == KE_UNKNOWN_MEMBER_ID)
            return admin_refused(g->a, "group %s has members; stop its consumers first. Nothing was changed",
                                 g->id);
        status = group_check_rows(g, response, r.plan);
    }
    print_plan(&r, dry_run);
    if (r.is_new && json_object_size(r.plan) > 0)
        (void)admin_refused(g->a, "group %s %s%s", g->id,
                            dry_run ? "does not exist and would be created" : "did not exist and was created",
                            names_suggest(g->a, NAMES_GROUP, slice_str(g->id)));
    return status;
}
