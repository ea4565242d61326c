// SPDX-License-Identifier: Apache-2.0
// kraft-admin mirror status, and the mirrors' part of kraft-admin health.
#include "core/base/strbuf.h"
#include "core/health/report_problems.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/mirror/mirror.h"
#include "tools/kraft-admin/text/units.h"

json_t *mirror_number(int64_t number)
{
    return number < 0 ? json_null() : json_integer(number);
}

json_t *mirror_texts(const struct slice *texts, int32_t count)
{
    json_t *list = json_array();
    for (int32_t i = 0; i < count; i++)
        json_array_append_new(list, admin_text(texts[i]));
    return list;
}

// The lag is in the table. Only a stopped partition cannot recover without an operator of this cluster.
static json_t *problems_json(struct admin *a, const mirror_report *m)
{
    struct problems list = {.arena = &a->arena};
    json_t *out = json_array();
    problems_of_mirror(&list, m, true);
    for (struct finding *f = list.first; f; f = f->next) {
        if (f->type == &problem_types[PROBLEM_MIRROR_LAGGING])
            continue;
        const char *next_step = finding_next_step(f, &a->arena);
        f->subject.mirror = SLICE_NULL;
        const char *message = problem_adds_up(f->type) ? f->detail : finding_sentence(f, &a->arena);
        if (f->type->severity == SEVERITY_CRITICAL || f->type == &problem_types[PROBLEM_MIRROR_DRILL])
            message = finding_message(f, &a->arena); // their detail is only a list of topics
        if (f->type->severity != SEVERITY_WARNING)
            message = arena_printf(&a->arena, "%s; %s", message, next_step);
        json_array_append_new(out, json_pack("{s:s, s:o, s:o, s:o}", "problem", f->type->code, "mirror",
                                             admin_text(m->name), "message", admin_text(slice_str(message)),
                                             "next", admin_text(slice_str(next_step))));
    }
    return out;
}

static json_t *with_sum(json_t *row, const struct mirror_sum *sum)
{
    json_object_update_new(
        row, json_pack("{s:I, s:I, s:o, s:I, s:I}", "partition_count", (json_int_t)sum->partitions, "stopped",
                       (json_int_t)sum->stopped, "lag_records",
                       mirror_number(sum->unmeasured ? -1 : sum->lag_records), "lag_ms",
                       (json_int_t)sum->lag_ms, "copied_bytes", (json_int_t)sum->copied_bytes));
    json_object_set_new(row, "skipped_records", json_integer(sum->skipped_records));
    return row;
}

static json_t *summary_json(const mirror_report *m)
{
    struct mirror_sum sum = mirror_sum_of(m);
    return with_sum(
        json_pack("{s:o, s:o, s:o, s:i, s:b}", "mirror", admin_text(m->name), "state", admin_text(m->state),
                  "source", admin_text(mirror_report_setting(m, MIRROR_SOURCE)), "topic_count",
                  m->topics_count, "writers_checked", mirror_report_writers_check(m) == WRITERS_CHECKED),
        &sum);
}

static json_t *partition_json(struct slice topic, const mirror_partition_report *p)
{
    return json_pack("{s:o, s:i, s:i, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:I}", "topic",
                     admin_text(topic), "partition", p->partition_index, "leader", p->leader_id, "state",
                     admin_text(p->state), "reason", admin_text(p->reason), "start_offset",
                     mirror_number(p->log_start), "end_offset", mirror_number(p->high_watermark),
                     "source_end_offset", mirror_number(p->source_end), "lag_records",
                     mirror_number(p->lag_records), "lag_ms", mirror_number(p->lag_ms), "fork_offset",
                     mirror_number(p->fork_offset), "cut_offset", mirror_number(p->cut_offset),
                     "skipped_records", (json_int_t)p->skipped_records);
}

// The state that most deserves attention.
static struct slice topic_state(const mirror_topic_report *t)
{
    static const char *const order[] = {"stopped", "retrying", "unknown", "waiting", "checking", "promoting"};
    for (size_t k = 0; k < sizeof order / sizeof *order; k++)
        for (int32_t i = 0; i < t->partitions_count; i++)
            if (slice_equal_str(t->partitions[i].state, order[k]))
                return t->partitions[i].state;
    if (mirror_report_is_drill(t))
        return t->promotion;
    return t->partitions_count > 0 ? t->partitions[0].state : SLICE_NULL;
}

// What was deleted here before a cut is not fetched again.
static void add_missing_heads(json_t *lines, const mirror_topic_report *t)
{
    const mirror_partition_report *first = NULL;
    int32_t count = 0;
    for (const mirror_partition_report *p = t->partitions; p < t->partitions + t->partitions_count; p++)
        if (p->source_start >= 0 && p->source_start < p->log_start && p->log_start <= p->cut_offset &&
            count++ == 0)
            first = p;
    if (!first)
        return;
    struct strbuf line = {0};
    strbuf_printf(&line, "topic " SLICE_FMT ": offsets %lld to %lld of partition %d", SLICE_ARG(t->name),
                  (long long)first->source_start, (long long)first->log_start - 1, first->partition_index);
    if (count > 1)
        strbuf_printf(&line, " and the oldest of %d more", count - 1);
    strbuf_printf(&line, ", which were deleted here; 'kraft-admin mirror recopy' fetches them");
    json_array_append_new(lines, admin_text(strbuf_slice(&line)));
    strbuf_fini(&line);
}

json_t *mirror_not_copied(const mirror_report *m)
{
    json_t *lines = json_array();
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++)
        if (!mirror_report_is_promoted(m, t))
            add_missing_heads(lines, t);
    for (int32_t i = 0; i < m->not_copied_count; i++)
        json_array_append_new(lines, admin_text(m->not_copied[i]));
    return lines;
}

void mirror_print_lines(const json_t *lines, const char *heading, FILE *out)
{
    if (json_array_size(lines) > 0)
        (void)fprintf(out, "%s\n", heading);
    for (size_t i = 0; i < json_array_size(lines); i++) {
        json_t *row = json_pack("{s:O}", "line", json_array_get(lines, i));
        view_print(&(struct view){.line = "  {line}"}, row, out);
        json_decref(row);
    }
}

static json_t *switch_json(const mirror_report *m)
{
    if (m->switch_id < 0)
        return json_null();
    json_t *topics = mirror_texts(m->switch_topics, m->switch_topics_count);
    return json_pack("{s:I, s:o, s:o, s:o, s:o, s:o}", "id", (json_int_t)m->switch_id, "kind",
                     admin_text(m->switch_kind), "phase", admin_text(m->switch_phase), "topics", topics,
                     "left_ms", mirror_number(m->switch_left_ms), "reason",
                     m->switch_reason.len > 0 ? admin_text(m->switch_reason) : json_null());
}

static void print_switch(const json_t *shown)
{
    static const struct view view = {.line = "\nswitch {id} ({kind} {topics|all topics}): {phase}{more}"};
    if (json_is_null(shown) || strcmp(field_text(shown, "phase"), "done") == 0)
        return;
    json_t *line = json_deep_copy(shown);
    if (field_number(shown, "left_ms") >= 0)
        json_object_set_new(
            line, "more",
            json_sprintf(", is undone in %s", units_duration(field_number(shown, "left_ms")).text));
    else if (field_text(shown, "reason")[0])
        json_object_set_new(line, "more", json_sprintf(", because %s", field_text(shown, "reason")));
    view_print(&view, line, stdout);
    json_decref(line);
}

static json_t *mirror_json(struct admin *a, const mirror_report *m, const char *only_topic)
{
    json_t *out = summary_json(m), *settings = json_object(), *problems = problems_json(a, m);
    json_t *topics = json_array(), *partitions = json_array();
    for (int32_t i = 0; i < m->settings_count; i++)
        json_object_set_new(settings, arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(m->settings[i].name)),
                            admin_text(m->settings[i].value));
    json_t *users = mirror_texts(m->missing_users, m->missing_users_count);
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++) {
        if (only_topic && !slice_equal_str(t->name, only_topic))
            continue;
        struct mirror_sum sum = mirror_sum_of_topic(t);
        json_t *row =
            json_pack("{s:o, s:o}", "topic", admin_text(t->name), "state", admin_text(topic_state(t)));
        json_array_append_new(topics, with_sum(row, &sum));
        if (mirror_report_is_drill(t) || sum.waiting > 0)
            json_object_set_new(row, "lag_ms", json_null());
        for (int32_t i = 0; i < t->partitions_count; i++)
            json_array_append_new(partitions, partition_json(t->name, &t->partitions[i]));
    }
    json_object_set_new(out, "offsets_age_ms", mirror_number(m->offsets_age_ms));
    json_object_set_new(out, "not_copied", mirror_not_copied(m));
    json_object_set_new(out, "switch", switch_json(m));
    admin_sort(topics, "topic");
    admin_sort(partitions, "topic");
    json_object_update_new(out, json_pack("{s:o, s:o, s:o, s:I, s:o, s:o, s:o, s:o}", "source_cluster_id",
                                          admin_text(m->source_cluster_id), "settings", settings,
                                          "sync_age_ms", mirror_number(m->sync_age_ms), "source_ahead",
                                          (json_int_t)m->source_ahead, "missing_users", users, "problems",
                                          problems, "topics", topics, "partitions", partitions));
    return out;
}

static void print_rows(const struct view *view, json_t *rows)
{
    json_t *row;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++)
        if (field_number(row, "lag_ms") >= 0)
            json_object_set_new(row, "lag", json_string(units_duration(field_number(row, "lag_ms")).text));
    view_print(view, rows, stdout);
}

#define LAG_COLUMNS                                                                                          \
    {"LAG", "{lag_records|?}"},                                                                              \
    {                                                                                                        \
        "TIME-LAG", "{lag|?}"                                                                                \
    }

static void print_mirror(json_t *mirror, bool of_topic)
{
    static const struct view head = {.line = "mirror {mirror}: {state}", .pairs = "settings"},
                             users = {.line = "\nusers of the source to create here: {missing_users}"};
    static const struct view topics = {.empty = "It has no topics yet.",
                                       .columns = {{"TOPIC", "{topic}"},
                                                   {"PARTITIONS", "{partition_count}"},
                                                   {"STATE", "{state}"},
                                                   LAG_COLUMNS,
                                                   {"SKIPPED", "{skipped_records}"}}};
    static const struct view partitions = {.columns = {{"PARTITION", "{partition}"},
                                                       {"LEADER", "{leader|-}"},
                                                       {"STATE", "{state}"},
                                                       {"START", "{start_offset|-}"},
                                                       {"END", "{end_offset|-}"},
                                                       {"SOURCE-END", "{source_end_offset|-}"},
                                                       LAG_COLUMNS,
                                                       {"SKIPPED", "{skipped_records}"},
                                                       {"FORK", "{fork_offset|-}"},
                                                       {"REASON", "{reason|-}"}}};
    view_print(&head, mirror, stdout);
    print_switch(json_object_get(mirror, "switch"));
    putchar('\n');
    print_rows(of_topic ? &partitions : &topics, json_object_get(mirror, of_topic ? "partitions" : "topics"));
    if (field_at(mirror, "missing_users", 0))
        view_print(&users, mirror, stdout);
    if (!of_topic)
        mirror_print_lines(json_object_get(mirror, "not_copied"), "\nnot copied:", stdout);
}

static int show(struct admin *a, json_t *mirrors, bool single, bool of_topic)
{
    static const struct view list = {.empty = "This cluster has no mirrors.",
                                     .columns = {{"MIRROR", "{mirror}"},
                                                 {"STATE", "{state}"},
                                                 {TABLE_VITAL "SOURCE", "{source}"},
                                                 {"TOPICS", "{topic_count}"},
                                                 {"PARTITIONS", "{partition_count}"},
                                                 {"STOPPED", "{stopped}"},
                                                 LAG_COLUMNS}};
    if (a->json)
        (void)admin_print_json(json_incref(single ? json_array_get(mirrors, 0) : mirrors));
    else if (single)
        print_mirror(json_array_get(mirrors, 0), of_topic);
    else
        print_rows(&list, mirrors);
    int status = admin_flush(a);
    const json_t *problem;
    for (size_t i = 0; i < json_array_size(mirrors); i++)
        for (size_t k = 0; (problem = field_at(json_array_get(mirrors, i), "problems", k)); k++)
            status =
                admin_refused(a, "%s: %s", field_text(problem, "mirror"), field_text(problem, "message"));
    return status;
}

static int mirror_status(struct admin *a)
{
    const char *name = args_value(&a->args, "mirror"), *topic = args_value(&a->args, "topic");
    if (topic && !name)
        return admin_usage(a, "--topic needs the name of a mirror");
    mirrors_report all = {0};
    const mirror_report *one = NULL;
    int status = admin_report(a, mirror_survey_checked(a, name, &all));
    if (status == ADMIN_OK && name)
        status = admin_report(a, mirror_require(a, &all, name, &one));
    if (status != ADMIN_OK)
        return status;
    json_t *mirrors = json_array();
    for (int32_t i = 0; i < (one ? 1 : all.mirrors_count); i++)
        json_array_append_new(mirrors, mirror_json(a, one ? one : &all.mirrors[i], topic));
    status = topic && !field_at(json_array_get(mirrors, 0), "topics", 0)
                 ? admin_refused(a, "mirror %s has no topic %s", name, topic)
                 : show(a, mirrors, one != NULL, topic != NULL);
    json_decref(mirrors);
    return status;
}

json_t *mirror_check_health(struct admin *a, struct problems *list)
{
    mirrors_report all;
    if (mirror_survey_checked(a, NULL, &all).failed || all.mirrors_count == 0)
        return NULL; // Kafka; the other checks report a broker that does not answer
    json_t *mirrors = json_array();
    for (const mirror_report *m = all.mirrors; m < all.mirrors + all.mirrors_count; m++) {
        json_array_append_new(mirrors, summary_json(m));
        problems_of_mirror(list, m, true);
    }
    return mirrors;
}

static const struct args_option options[] = {{"mirror", "NAME", "show this mirror's settings and topics"},
                                             {"topic", "NAME", "show this topic's partitions"},
                                             {0}};

const struct admin_verb mirror_status_verbs[] = {
    {{.name = "mirror status",
      .flags = ADMIN_TABLES,
      .positional = "[MIRROR] [TOPIC]",
      .purpose = "show mirrors, their lag, and why copying has stopped",
      .options = options,
      .details =
          "LAG counts the offsets that the source was ahead when it last answered. TIME-LAG is the time "
          "since the copy last had everything. SKIPPED counts those that the source deleted before they were "
          "copied. Exits with 1 if a mirror has a problem.",
      .example = "kraft-admin mirror status\nkraft-admin mirror status dr orders"},
     mirror_status},
    {.run = NULL},
};
