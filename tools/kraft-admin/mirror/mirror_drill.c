// SPDX-License-Identifier: Apache-2.0
// kraft-admin mirror drill and discard: makes the copies writable for a test, and takes that back.
#include "tools/kraft-admin/groups/groups.h"
#include "tools/kraft-admin/mirror/mirror_takeover.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/session/releases.h"
#include "tools/kraft-admin/text/units.h"

#define REWIND_MS_MIN 15000 // that a discard waits for the groups, which need no source

// Reads what both commands take. The report is narrowed.
static int open_mirror(struct admin *a, const mirror_report **m, struct mirror_selection *selection,
                       int32_t *limit_ms)
{
    const char *name = admin_need(a, "mirror");
    if (!name || !mirror_read_ms(a, "wait", 0, MIRROR_WAIT_MS, limit_ms))
        return ADMIN_USAGE;
    int status = admin_report(a, mirror_survey_one(a, name, m));
    if (status == ADMIN_OK && (status = mirror_select(a, *m, selection)) == ADMIN_OK)
        *m = mirror_narrow(a, *m, selection);
    return status;
}

// ---- the drill

static int drill(struct admin *a)
{
    static const struct view view = {
        .line = "mirror {mirror} is in a drill: {topics} can be written here, and the source is unchanged.\n"
                "Nothing is copied to these topics until 'kraft-admin mirror discard' drops what the drill "
                "wrote."};
    const mirror_report *m;
    struct mirror_selection selection;
    int32_t limit_ms;
    int64_t id;
    int status = open_mirror(a, &m, &selection, &limit_ms);
    if (status != ADMIN_OK)
        return status;
    struct mirror_selection copies = {arena_alloc(&a->arena, (size_t)m->topics_count * sizeof *copies.names),
                                      0};
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++) {
        if (mirror_report_is_drill(t) || !mirror_report_is_promoted(m, t))
            copies.names[copies.count++] = t->name;
        else if (selection.count > 0)
            return admin_refused(a, "nothing was changed: topic " SLICE_FMT " is promoted for good",
                                 SLICE_ARG(t->name));
    }
    const char *name = args_value(&a->args, "mirror");
    if (copies.count == 0)
        return admin_refused(a, "nothing was changed: mirror %s has no copies", name);
    if (admin_is_dry(a))
        return dry_run_would(a,
                             "make %s of mirror %s writable, and copy nothing there until 'mirror discard'",
                             units_count(copies.count, "topic").text, name);
    status =
        mirror_begin(a, name, &selection, &(struct kp_alter_mirror_request){.action = MIRROR_DRILL}, &id);
    if (status != ADMIN_OK)
        return status;
    struct admin_result waited = mirror_wait(a, name, limit_ms, mirror_until_writable, &copies);
    if (waited.failed)
        return admin_refused(a, "the drill has begun, but %s", admin_reason(a, waited));
    return admin_print(a,
                       json_pack("{s:o, s:s, s:o}", "mirror", admin_text(m->name), "outcome", "drill",
                                 "topics", mirror_texts(copies.names, copies.count)),
                       &view);
}

// ---- its end

static bool is_among(struct slice topic, const struct slice *names, int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        if (slice_equal(names[i], topic))
            return true;
    return false;
}

// A real promotion is taken back only while the source is seen to take writes, or none would.
static int choose(struct admin *a, const mirror_report *m, bool is_named, struct mirror_selection *out)
{
    bool forced = args_flag(&a->args, "force");
    *out = (struct mirror_selection){arena_alloc(&a->arena, (size_t)m->topics_count * sizeof *out->names), 0};
    const mirror_topic_report *real = NULL;
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++) {
        if (mirror_report_is_drill(t) ||
            (forced && is_among(t->name, m->writable_twice, m->writable_twice_count)))
            out->names[out->count++] = t->name;
        else if (mirror_report_is_promoted(m, t))
            real = t;
    }
    bool has_work = out->count > 0 || slice_equal_str(m->switch_kind, switch_kind_name(SWITCH_DISCARD));
    if (!real || (has_work && !is_named && !forced))
        return ADMIN_OK;
    return admin_refused(
        a, "nothing was changed: topic " SLICE_FMT " was promoted for good, not for a drill%s",
        SLICE_ARG(real->name),
        forced ? ", and its source is not seen to take writes"
               : ". To make the source follow, run 'kraft-admin mirror reverse'. To follow the "
                 "source again, and set aside what was written here, add --force");
}

// Whether a cut at its forks makes the topic a copy again.
static int check_forks(struct admin *a, const mirror_report *m, const mirror_topic_report *t)
{
    if (!mirror_report_is_drill(t) && is_among(t->name, m->promoted_later, m->promoted_later_count))
        return admin_refused(
            a,
            "nothing was changed: the source has followed topic " SLICE_FMT
            " since its promotion here. To follow the source again, run 'kraft-admin mirror reverse' there",
            SLICE_ARG(t->name));
    for (const mirror_partition_report *p = t->partitions; p < t->partitions + t->partitions_count; p++)
        if (p->waited || p->shared_epoch == 0)
            return admin_refused(a, "nothing was changed: partition " SLICE_FMT "-%d %s", SLICE_ARG(t->name),
                                 p->partition_index, p->waited ? DISCARD_OF_ORIGINAL : DISCARD_OF_ADDED);
    return ADMIN_OK;
}

// Resets the arena. `found` gets the listed groups that have members, by name.
static int list_active_groups(struct admin *a, json_t *found)
{
    struct group_client g;
    json_t *all = NULL;
    int status = admin_report(a, group_open(&g, a));
    int rc = status == ADMIN_OK ? kclient_refresh(a->client, &a->err) : 0;
    if (status == ADMIN_OK)
        status = rc != 0 ? admin_failed(a, rc) : admin_report(g.a, group_list_all(&g, &all));
    for (void *it = json_object_iter(all); it; it = json_object_iter_next(all, it)) {
        const char *state = field_text(json_object_iter_value(it), "state");
        if (strcmp(state, "Empty") != 0 && strcmp(state, "Dead") != 0)
            json_object_set(found, json_object_iter_key(it), json_object_iter_value(it));
    }
    group_close(&g);
    return status;
}

// A member would go on from where the drill has taken it, and commit that over the group's real offset.
static int check_group(struct admin *a, const mirror_report *m, const struct group_entry *e)
{
    for (void *it = json_object_iter(e->offsets); it; it = json_object_iter_next(e->offsets, it)) {
        const char *topic = field_text(json_object_iter_value(it), "topic");
        if (mirror_find_topic(m, slice_str(topic)))
            return admin_refused(
                a,
                "nothing was changed: group %s has offsets in %s, and still has members. Stop "
                "them first, or give --ignore-members",
                e->id, topic);
    }
    return e->status;
}

static bool groups_are_at_rest(struct admin *a, const mirror_report *m, json_t *active)
{
    struct group_client g;
    bool at_rest = admin_report(a, group_open(&g, a)) == ADMIN_OK;
    const json_t *groups = group_sorted(&g, active, "group");
    for (size_t next = 0; next < json_array_size(groups);) {
        struct group_batch batch = group_batch_next(&g, groups, &next);
        (void)admin_report(g.a, groups_read_offsets(&g, batch, COMMITS_PLAIN));
        for (size_t i = 0; i < batch.count; i++)
            at_rest &= check_group(a, m, batch.at[i]) == ADMIN_OK;
    }
    group_close(&g);
    return at_rest;
}

static json_t *losses_json(const mirror_report *m)
{
    json_t *rows = json_array();
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++)
        for (const mirror_partition_report *p = t->partitions; p < t->partitions + t->partitions_count; p++) {
            bool known = p->log_end >= 0 && p->shared_offset >= 0;
            if (!known || p->log_end > p->shared_offset)
                json_array_append_new(
                    rows, json_pack("{s:o, s:i, s:o, s:o, s:b}", "topic", admin_text(t->name), "partition",
                                    p->partition_index, "from_offset", mirror_number(p->shared_offset),
                                    "offsets", mirror_number(known ? p->log_end - p->shared_offset : -1),
                                    "kept", !mirror_report_is_drill(t)));
        }
    return rows;
}

static const char *until_copying(struct admin *a, const mirror_report *m, void *data, bool *hopeless)
{
    const mirror_report *part = mirror_narrow(a, m, data);
    *hopeless = mirror_sum_of(part).stopped > 0;
    return mirror_first_failing(a, part, mirror_partition_is_copying);
}

static int await_groups(struct admin *a, int64_t id, int64_t limit_ms)
{
    struct admin_result waited =
        mirror_wait(a, args_value(&a->args, "mirror"), limit_ms > REWIND_MS_MIN ? limit_ms : REWIND_MS_MIN,
                    mirror_until_switched, &(struct mirror_ending){.id = id});
    if (!waited.failed)
        return ADMIN_OK;
    return admin_refused(
        a,
        "the discard goes on, and may not have rewound all groups yet: %s. Run this command again to finish",
        admin_reason(a, waited));
}

static int carry_out(struct admin *a, const mirror_report *m, struct mirror_selection *chosen,
                     int64_t limit_ms)
{
    const char *name = args_value(&a->args, "mirror");
    bool takes_all_drills =
        chosen->count > SWITCH_TOPICS_MAX && !args_flag(&a->args, "topics") && !args_flag(&a->args, "force");
    struct kp_alter_mirror_request q = {.action = MIRROR_DISCARD, .shown_version = m->version};
    int64_t id;
    int status = mirror_begin(a, name, takes_all_drills ? &(struct mirror_selection){0} : chosen, &q, &id);
    return status == ADMIN_OK ? await_groups(a, id, limit_ms) : status;
}

static int await_source(struct admin *a, struct mirror_selection *chosen, int64_t limit_ms)
{
    const char *name = args_value(&a->args, "mirror");
    struct admin_result waited = mirror_wait(a, name, limit_ms, until_copying, chosen);
    if (!waited.failed)
        waited = mirror_wait_for_round(a, name, limit_ms);
    if (!waited.failed)
        return ADMIN_OK;
    return admin_refused(
        a,
        "the topics are copies again, and can be promoted, but do not follow the source yet: "
        "%s. Run this command again to finish",
        admin_reason(a, waited));
}

// Takes over `partitions` and `acls`.
static int report(struct admin *a, const mirror_report *m, const struct mirror_selection *s,
                  json_t *partitions, json_t *acls)
{
    static const struct view view = {.line = "{outcome} the writes to {topics|no topic} of mirror {mirror}",
                                     .rows = "partitions",
                                     .columns = {{"TOPIC", "{topic}"},
                                                 {"PARTITION", "{partition}"},
                                                 {"FROM-OFFSET", "{from_offset|?}"},
                                                 {"OFFSETS", "{offsets|?}"},
                                                 {"RECORDS-ARE", "{kept?set aside:dropped}"}}};
    return admin_print(a,
                       json_pack("{s:o, s:s, s:o, s:o, s:o}", "mirror", admin_text(m->name), "outcome",
                                 args_flag(&a->args, "dry-run") ? "would discard" : "discarded", "topics",
                                 mirror_texts(s->names, s->count), "partitions", partitions, "acls", acls),
                       &view);
}

// With nothing to discard, the command waits for the end of the last discard, which a run may have missed.
static int finish_last(struct admin *a, const mirror_report *m, int64_t limit_ms)
{
    struct mirror_selection cut = {arena_alloc(&a->arena, (size_t)m->topics_count * sizeof *cut.names), 0};
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++)
        if (!mirror_report_is_promoted(m, t) &&
            (m->switch_topics_count == 0 || is_among(t->name, m->switch_topics, m->switch_topics_count)))
            cut.names[cut.count++] = t->name;
    bool was_discard = slice_equal_str(m->switch_kind, switch_kind_name(SWITCH_DISCARD));
    if (!was_discard || cut.count == 0 || args_flag(&a->args, "dry-run"))
        return admin_refused(a, "nothing was changed: mirror " SLICE_FMT " has no %stopic in a drill",
                             SLICE_ARG(m->name), args_flag(&a->args, "topics") ? "such " : "");
    int status = await_groups(a, m->switch_id, limit_ms);
    if (status != ADMIN_OK || (status = await_source(a, &cut, limit_ms)) != ADMIN_OK)
        return status;
    return report(a, m, &cut, json_array(), json_array());
}

static int discard_unless_read(struct admin *a, json_t *active_groups)
{
    const mirror_report *m;
    struct mirror_selection selection, chosen;
    int32_t limit_ms;
    int status = open_mirror(a, &m, &selection, &limit_ms);
    if (status != ADMIN_OK || (status = choose(a, m, selection.count > 0, &chosen)) != ADMIN_OK)
        return status;
    if (chosen.count == 0)
        return finish_last(a, m, limit_ms);
    m = mirror_narrow(a, m, &chosen);
    for (int32_t i = 0; status == ADMIN_OK && i < m->topics_count; i++)
        status = check_forks(a, m, &m->topics[i]);
    if (status == ADMIN_OK && args_flag(&a->args, "force"))
        status = releases_refuse_outdated(a, "this cluster");
    if (!groups_are_at_rest(a, m, active_groups))
        status = ADMIN_REFUSED;
    if (status != ADMIN_OK)
        return status;
    if (args_flag(&a->args, "dry-run"))
        return report(a, m, &chosen, losses_json(m), json_array());
    if (!admin_confirm(a, "%d topic%s lose what was written here since the promotion.", chosen.count,
                       chosen.count == 1 ? " is to" : "s are to"))
        return admin_refused(a, "nothing was changed");
    struct acl_list before = {0}, after = {0};
    bool compares =
        slice_equal_str(mirror_report_setting(m, MIRROR_ACLS), "true") && mirror_read_acls(a, &before);
    if ((status = carry_out(a, m, &chosen, limit_ms)) != ADMIN_OK)
        return status;
    json_t *acls =
        compares && mirror_read_acls(a, &after) ? mirror_acl_changes(&before, &after) : json_array();
    if (!a->json)
        mirror_print_acl_changes(acls, "These ACLs are as before the drill again:", stdout);
    if ((status = await_source(a, &chosen, limit_ms)) == ADMIN_OK)
        status = report(a, m, &chosen, losses_json(m), json_incref(acls));
    json_decref(acls);
    return status;
}

static int discard(struct admin *a)
{
    if (!admin_need(a, "mirror"))
        return ADMIN_USAGE;
    json_t *groups = json_object();
    bool checks = !args_flag(&a->args, "ignore-members") && !args_flag(&a->args, "dry-run");
    int status = checks ? list_active_groups(a, groups) : ADMIN_OK;
    if (status == ADMIN_OK)
        status = discard_unless_read(a, groups);
    else if (status != ADMIN_USAGE)
        (void)admin_refused(a, "nothing was changed; --ignore-members does without the list of groups");
    json_decref(groups);
    return status;
}

static const struct args_option drill_options[] = {
    MIRROR_NAME_OPTION, MIRROR_TOPICS_OPTION, MIRROR_WAIT_OPTION, {0}};
static const struct args_option discard_options[] = {
    MIRROR_NAME_OPTION,
    MIRROR_TOPICS_OPTION,
    {"force", NULL,
     "also take back a real promotion whose source still takes writes; its records are set aside"},
    {"ignore-members", NULL, "go on although groups that read the topics have members"},
    MIRROR_WAIT_OPTION,
    {0}};

const struct admin_verb mirror_drill_verbs[] = {
    {{.name = "mirror drill",
      .flags = ADMIN_CHANGES,
      .positional = "MIRROR",
      .refuses_repeats = true,
      .purpose = "make mirrored topics writable for a test; the source is untouched",
      .options = drill_options,
      .details = "The topics behave as after 'mirror promote --force', but nothing is compacted, uploaded or "
                 "deleted, so that 'mirror discard' can take the test back.",
      .example = "kraft-admin mirror drill dr\nkraft-admin mirror drill dr --topics orders"},
     drill},
    {{.name = "mirror discard",
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "MIRROR",
      .refuses_repeats = true,
      .purpose = "drop the writes of a drill, and copy from the source cluster again",
      .options = discard_options,
      .details = "The logs are cut where the drill began, and only what is new is copied. Stop the drill's "
                 "clients first.",
      .example = "kraft-admin mirror discard dr"},
     discard},
    {.run = NULL},
};
