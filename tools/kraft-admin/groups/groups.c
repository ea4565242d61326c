// SPDX-License-Identifier: Apache-2.0
// kraft-admin groups: the table of its commands, and those that configure or delete something.
#include "tools/kraft-admin/groups/groups.h"

#include "core/protocol/gen/consumer_protocol_subscription.h"
#include "core/protocol/gen/delete_groups_request.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/topics/impact_facts.h"

#define DELETE_GROUPS_VERSION 2

static int refuse_with_members(struct admin *a, const char *id)
{
    return admin_refused(a, "group %s has members; stop its consumers first", id);
}

// At a terminal, the preview has warned already.
static bool was_previewed(const struct admin *a)
{
    return admin_may_ask(a) && !args_flag(&a->args, "dry-run");
}

static int warn_of_deletion(struct group_client *g, const json_t *changed)
{
    return was_previewed(g->a) ? ADMIN_OK : groups_warn_if_in_use(g, changed);
}

static void preview_deletion(struct group_client *g, struct group_batch batch, json_t *rows)
{
    (void)admin_report(g->a, groups_lookup(g, batch));
    for (size_t i = 0; i < batch.count; i++) {
        struct group_entry *e = batch.at[i];
        if (e->status == ADMIN_OK && !e->described)
            e->status = admin_refusal(g->a, slice_str(e->id), KE_GROUP_ID_NOT_FOUND, SLICE_NULL);
        if (e->status == ADMIN_OK && field_at(e->described, "members", 0))
            e->status = refuse_with_members(g->a, e->id);
    }
    const struct impact_undo *undo = NULL;
    (void)admin_report(g->a, groups_read_offsets(g, batch, COMMITS_WITH_AGES));
    batch = group_batch_where(g, batch, NULL);
    for (size_t i = 0; i < batch.count; i++) {
        const struct group_entry *e = batch.at[i];
        int count = (int)json_object_size(e->offsets);
        json_t *row = json_pack("{s:s, s:b, s:i}", "group", e->id, "dry_run", true, "offsets", count);
        groups_warn_of_use(g, e, NULL);
        impact_of_offsets(g->a,
                          (struct impact_change){IMPACT_DELETE_GROUP, slice_str(e->id), .amount = count,
                                                 .undo.share = e->share},
                          &undo, row);
        json_array_append_new(rows, row);
    }
}

static const void *ask_deletion(struct slice *ids, int32_t count, struct arena *arena)
{
    const struct kp_delete_groups_request q = {.groups_names = ids, .groups_names_count = count};
    return arena_dup(arena, &q, sizeof q);
}

static bool may_be_missing(const struct group_entry *e)
{
    return json_object_size(e->offsets) == 0 && e->error != KE_GROUP_AUTHORIZATION_FAILED;
}

// Afterwards a group that exists has `offsets` or is `described`. A refusal is left to the deletion.
static void look_before_deletion(struct group_client *g, struct group_batch batch)
{
    (void)admin_report(g->a, group_batch_try_commits(g, batch, COMMITS_WITH_AGES));
    for (size_t i = 0; !was_previewed(g->a) && i < batch.count; i++)
        groups_warn_of_use(g, batch.at[i], NULL);
    batch = group_batch_where(g, batch, may_be_missing);
    struct group_client optional = group_with_patience(g, ADMIN_OPTIONAL);
    (void)groups_lookup(&optional, batch);
    for (size_t i = 0; i < batch.count; i++)
        batch.at[i]->status = ADMIN_OK;
}

static void delete_groups(struct group_client *g, struct group_batch batch, json_t *rows)
{
    static const struct group_api api = {KP_API_DELETE_GROUPS, DELETE_GROUPS_VERSION, "results", ask_deletion,
                                         false};
    look_before_deletion(g, batch);
    (void)admin_report(g->a, group_batch_call(g, batch, &api));
    batch = group_batch_where(g, batch, NULL);
    for (size_t i = 0; i < batch.count; i++) {
        struct group_entry *e = batch.at[i];
        bool existed = e->described || json_object_size(e->offsets) > 0;
        if (e->error == KE_GROUP_ID_NOT_FOUND && e->was_repeated && existed)
            e->error = KE_NONE;
        if (e->error == KE_NON_EMPTY_GROUP)
            e->status = refuse_with_members(g->a, e->id);
        if (e->error == KE_NONE)
            json_array_append_new(rows, json_pack("{s:s}", "group", e->id));
    }
    (void)admin_report(g->a, group_batch_check(g, batch));
}

static int groups_delete(struct group_client *g)
{
    bool dry_run = args_flag(&g->a->args, "dry-run");
    const struct view view = {.line = dry_run ? "would delete group {group} with {offsets} offset{offsets#}"
                                              : "deleted group {group}"};
    json_t *names;
    int status = names_select(g->a, NAMES_GROUP, true, &names);
    if (status)
        return status;
    json_t *rows = json_array();
    for (size_t next = 0; next < json_array_size(names); group_release(g)) {
        struct group_batch batch = group_batch_next(g, names, &next);
        if (dry_run)
            preview_deletion(g, batch, rows);
        else
            delete_groups(g, batch, rows);
        status = group_batch_status(batch, status);
    }
    (void)admin_print(g->a, rows, &view);
    return status;
}

static int delete_committed_offsets(struct group_client *g, json_t *table)
{
    json_t *r;
    int status = admin_report(
        g->a, group_call(g, KP_API_OFFSET_DELETE, 0,
                         json_pack("{s:s, s:O}", "groupId", g->id, "topics", group_topics(g, table)), &r));
    if (status)
        json_object_clear(table);
    return status ? status : group_check_rows(g, r, table);
}

static void add_names(json_t *set, const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        json_object_set_new(set, json_string_value(json_array_get(names, i)), json_null());
}

// As the keys of an object. The topics of a pattern or a topology show in the assignments.
static json_t *subscribed_topics(struct group_client *g, const struct group_entry *e)
{
    json_t *topics = group_hold(g, json_object()), *m, *assigned;
    for (size_t i = 0; (m = field_at(e->answer, "members", i)); i++) {
        const json_t *packed = json_object_get(m, "memberMetadata");
        add_names(topics,
                  packed ? json_object_get(group_unpack(g, &kp_consumer_protocol_subscription_type, packed),
                                           "topics")
                         : json_object_get(m, "subscribedTopicNames"));
    }
    for (size_t i = 0; (m = field_at(e->described, "members", i)); i++)
        for (size_t k = 0; (assigned = field_at(m, "assignment", k)); k++)
            json_object_set_new(topics, field_text(assigned, "topic"), json_null());
    return topics;
}

static int refuse_subscribed(struct group_client *g, const struct group_entry *e, json_t *table)
{
    int status = ADMIN_OK;
    const json_t *topics = subscribed_topics(g, e);
    for (void *it = json_object_iter(table), *next; it; it = next) {
        next = json_object_iter_next(table, it);
        const json_t *row = json_object_iter_value(it);
        const char *topic = field_text(row, "topic");
        if (!json_object_get(topics, topic))
            continue;
        const char *name = arena_printf(&g->a->arena, "%s-%lld", topic, field_number(row, "partition"));
        status = admin_refusal(g->a, slice_str(name), KE_GROUP_SUBSCRIBED_TO_TOPIC, SLICE_NULL);
        json_object_del(table, json_object_iter_key(it));
    }
    if (status == ADMIN_OK && strcmp(field_text(e->described, "state"), "Stable") != 0)
        (void)admin_refused(
            g->a, "warning: group %s is rebalancing; it refuses this for a topic that it reads", g->id);
    return status;
}

static bool tells_topics(const struct group_entry *e)
{
    return strcmp(field_text(e->described, "protocol_type"), "consumer") == 0 ||
           strcmp(field_text(e->described, "type"), "streams") == 0;
}

// The request has no dry run, so this refuses as the coordinator would. It leaves the other rows in the
// table.
static int try_offset_deletion(struct group_client *g, json_t *table)
{
    struct group_batch one = group_batch_of_one(g);
    const struct group_entry *e = one.at[0];
    struct group_client optional = group_with_patience(g, ADMIN_OPTIONAL);
    if (groups_lookup(&optional, one).failed) {
        (void)admin_refused(
            g->a, "warning: the members of %s are unknown; it refuses this for a topic that it reads", g->id);
        return ADMIN_OK;
    }
    if (e->described && !field_at(e->described, "members", 0))
        return ADMIN_OK;
    if (e->described && tells_topics(e))
        return refuse_subscribed(g, e, table);
    json_object_clear(table);
    return e->described ? refuse_with_members(g->a, g->id)
                        : admin_refusal(g->a, slice_str(g->id), KE_GROUP_ID_NOT_FOUND, SLICE_NULL);
}

static int groups_delete_offsets(struct group_client *g)
{
    bool dry_run = args_flag(&g->a->args, "dry-run");
    const struct view view = {.line = dry_run ? "would delete the offset of {topic}-{partition}"
                                              : "deleted the offset of {topic}-{partition}",
                              .empty = "no offset was deleted"};
    json_t *table, *committed, *r;
    if (!admin_need(g->a, "topic"))
        return ADMIN_USAGE;
    int status = group_select(g, &table);
    if (status || (status = share_group_describe(g, &r)) ||
        (status = g->share ? share_group_offsets(g, &committed) : group_committed(g, &committed)))
        return status;
    if (!g->share && (status = warn_of_deletion(g, table)))
        return status;
    if (dry_run)
        status = try_offset_deletion(g, table);
    else
        status = g->share ? share_group_delete_offsets(g, table) : delete_committed_offsets(g, table);
    if (status == ADMIN_USAGE || status == ADMIN_UNREACHABLE)
        return status;
    // The coordinator also reports success for a partition that had no offset.
    json_t *rows = group_sorted(g, table, "topic"), *deleted = json_array(), *row;
    for (size_t i = 0; (row = json_array_get(rows, i)); i++)
        if (group_find_row(committed, field_text(row, "topic"), field_number(row, "partition")))
            json_array_append(deleted, row);
    const struct impact_undo *undo = NULL;
    if (dry_run)
        impact_of_offsets(g->a,
                          (struct impact_change){IMPACT_OFFSETS, slice_str(g->id), .undo.share = g->share,
                                                 .amount = (int64_t)json_array_size(deleted)},
                          &undo, NULL);
    (void)admin_print(g->a, deleted, &view);
    return status;
}

// Adds the members with this member id or instance id, or all for NULL, to `leaving`. False if there is none.
static bool select_members(const json_t *group, const char *id, json_t *leaving)
{
    bool found = false;
    json_t *m;
    for (size_t i = 0; (m = field_at(group, "members", i)); i++) {
        const char *member_id = field_text(m, "member_id");
        if (id && strcmp(id, member_id) != 0 && strcmp(id, field_text(m, "instance_id")) != 0)
            continue;
        json_object_set_new(leaving, member_id,
                            json_pack("{s:s, s:O}", "memberId", member_id, "groupInstanceId",
                                      json_object_get(m, "instance_id")));
        found = true;
    }
    return found;
}

static int preview_leaving(struct admin *a, const json_t *members)
{
    static const struct view view = {.line = "would remove member {member_id}",
                                     .empty = "no member would be removed"};
    json_t *rows = json_array(), *m;
    for (size_t i = 0; (m = json_array_get(members, i)); i++)
        json_array_append_new(rows, json_pack("{s:s, s:O}", "member_id", field_text(m, "memberId"),
                                              "instance_id", json_object_get(m, "groupInstanceId")));
    return admin_print(a, rows, &view);
}

static int groups_remove_members(struct group_client *g)
{
    static const struct view view = {.line = "removed member {member_id}", .empty = "no member was removed"};
    struct admin *a = g->a;
    if (args_flag(&a->args, "all") == args_flag(&a->args, "member"))
        return admin_usage(a, "give either --member or --all");
    json_t *group, *leaving = group_hold(g, json_object()), *r = NULL, *m;
    int next = 0, status = admin_report(g->a, group_lookup(g, &group));
    if (status || !group)
        return status ? status : admin_refused(a, "group %s does not exist", g->id);
    for (const char *id; (id = args_each(&a->args, "member", &next));)
        if (!select_members(group, id, leaving))
            return admin_refused(a, "group %s has no member %s; nothing was changed", g->id, id);
    if (args_flag(&a->args, "all"))
        (void)select_members(group, NULL, leaving);
    json_t *members = group_sorted(g, leaving, "memberId");
    if (admin_is_dry(a))
        return preview_leaving(a, members);
    if (json_array_size(members) > 0) {
        status =
            g->share
                ? share_group_remove_members(g, members, &r)
                : admin_report(g->a,
                               group_call(g, KP_API_LEAVE_GROUP, LEAVE_GROUP_VERSION,
                                          json_pack("{s:s, s:O}", "groupId", g->id, "members", members), &r));
    }
    if (status)
        return status;
    for (size_t i = 0; a->was_repeated && (m = field_at(r, "members", i)); i++)
        if (group_error(m) == KE_UNKNOWN_MEMBER_ID)
            json_object_set_new(m, "errorCode", json_integer(KE_NONE));
    json_t *removed = json_array();
    for (size_t i = 0; (m = field_at(r, "members", i)); i++)
        if (group_error(m) == KE_NONE)
            json_array_append_new(removed, json_pack("{s:s, s:O}", "member_id", field_text(m, "memberId"),
                                                     "instance_id", json_object_get(m, "groupInstanceId")));
    (void)admin_print(a, removed, &view);
    return admin_report(g->a, group_check(g, r));
}

// ---- commands

static int run(struct admin *a, int (*command)(struct group_client *g))
{
    if (command != groups_list && !admin_need(a, "group"))
        return ADMIN_USAGE;
    struct group_client g;
    int status = admin_report(a, group_open(&g, a));
    if (status == ADMIN_OK)
        status = command(&g);
    group_close(&g);
    return status;
}

static int run_list(struct admin *a)
{
    return run(a, groups_list);
}

static int run_describe(struct admin *a)
{
    return run(a, groups_describe);
}

static int run_reset_offsets(struct admin *a)
{
    return run(a, groups_reset_offsets);
}

static int run_alter(struct admin *a)
{
    const char *group = admin_need(a, "group");
    if (!group)
        return ADMIN_USAGE;
    if (!args_flag(&a->args, "config") && !args_flag(&a->args, "delete-config"))
        return admin_usage(a, "give --config KEY=VALUE or --delete-config KEY");
    int status = configs_change(a, CONFIG_RESOURCE_GROUP, group, "config", "delete-config");
    if (status == ADMIN_OK && a->json)
        status = admin_print_json(json_pack("{s:o, s:b}", "group", admin_text(slice_str(group)), "dry_run",
                                            args_flag(&a->args, "dry-run")));
    return status;
}

static int run_delete(struct admin *a)
{
    return run(a, groups_delete);
}

static int run_delete_offsets(struct admin *a)
{
    return run(a, groups_delete_offsets);
}

static int run_remove_members(struct admin *a)
{
    return run(a, groups_remove_members);
}

static const struct args_option list_options[] = {
    {"group", "ID", "a group, or a pattern such as 'bill*'; repeatable (default: all)"},
    NAMES_REGEX_OPTION,
    {"state", "STATE", "only groups in this state, such as Stable or Empty"},
    {"type", "classic|consumer|share|streams", "only groups of this protocol"},
    {"lag", NULL, "wait for the lag of every group (default: what is known within two seconds)"},
    {0},
};
static const struct args_option describe_options[] = {
    {"group", "ID", "the group or a pattern (required); repeatable"},
    NAMES_REGEX_OPTION,
    {"members", NULL, "show one row per member instead of one per partition"},
    {0},
};
static const struct args_option reset_options[] = {
    {"group", "ID", "the group (required); it must have no members"},
    {"topic", "NAME[:P,P]", "a topic, or some of its partitions; repeatable"},
    {"all-topics", NULL,
     "all topics that the group has offsets in, except a streams group's repartition topics"},
    {"to", "WHERE", "to start, end, a date or @SECONDS; without --topic, in all topics"},
    {"to-earliest", NULL, "to the start of the log"},
    {"to-latest", NULL, "to the end of the log"},
    {"to-current", NULL, "to the committed offset; with --export this saves the offsets"},
    {"to-offset", "N", "to this offset"},
    {"to-datetime", "TIME", "to the first record at or after an ISO 8601 time (default zone: UTC)"},
    {"by-duration", "DURATION", "to the first record of the last 90s, 1h30m, 7d, PT1H..."},
    {"shift-by", "N", "forward by N records, or back if N is negative"},
    {"from-file", "FILE", "to the offsets in a file of TOPIC,PARTITION,OFFSET lines"},
    {"share", NULL, "if the group does not exist, create a share group instead of a consumer group"},
    {"export", NULL, "like --dry-run, in the format of --from-file"},
    {0},
};
static const struct args_option alter_options[] = {
    {"group", "ID", "the group (required); it need not exist yet"},
    {"config", "KEY=VALUE", "set a group config; repeatable"},
    {"delete-config", "KEY", "restore the default; repeatable"},
    {0},
};
static const struct args_option delete_options[] = {
    {"group", "ID", "the group (required); repeatable"},
    NAMES_REGEX_OPTION,
    {0},
};
static const struct args_option delete_offsets_options[] = {
    {"group", "ID", "the group (required)"},
    {"topic", "NAME[:P,P]", "a topic, or some of its partitions (required); repeatable"},
    {0},
};
static const struct args_option remove_members_options[] = {
    {"group", "ID", "the group (required)"},
    {"member", "ID", "a member id or group.instance.id; repeatable"},
    {"all", NULL, "all members"},
    {0},
};

const struct admin_verb groups_verbs[] = {
    {{.name = "groups list",
      .flags = ADMIN_TABLES,
      .positional = "[GROUP]...",
      .purpose = "list consumer, share and streams groups with their lag",
      .options = list_options,
      .example = "kraft-admin groups list"},
     run_list},
    {{.name = "groups describe",
      .flags = ADMIN_TABLES,
      .positional = "GROUP...",
      .purpose = "show a group's members, offsets and lag",
      .options = describe_options,
      .example = "kraft-admin groups describe billing --watch"},
     run_describe},
    {{.name = "groups reset-offsets",
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "GROUP",
      .refuses_repeats = true,
      .purpose = "move a group's committed offsets",
      .options = reset_options,
      .example = "kraft-admin groups reset-offsets billing --topic orders --by-duration 2h --dry-run"},
     run_reset_offsets},
    {{.name = "groups alter",
      .flags = ADMIN_CHANGES,
      .positional = "GROUP",
      .refuses_repeats = true,
      .purpose = "change a group's configs",
      .options = alter_options,
      .example = "kraft-admin groups alter mailers --config share.record.lock.duration.ms=1m"},
     run_alter},
    {{.name = "groups delete",
      .positional = "GROUP...",
      .purpose = "delete empty groups with their offsets",
      .options = delete_options,
      .flags = ADMIN_CHANGES | ADMIN_DELETES,
      .example = "kraft-admin groups delete billing"},
     run_delete},
    {{.name = "groups delete-offsets",
      .positional = "GROUP TOPIC...",
      .refuses_repeats = true,
      .purpose = "delete a group's offsets of topics it no longer reads",
      .options = delete_offsets_options,
      .flags = ADMIN_CHANGES | ADMIN_DELETES,
      .example = "kraft-admin groups delete-offsets billing --topic orders"},
     run_delete_offsets},
    {{.name = "groups remove-members",
      .flags = ADMIN_CHANGES,
      .positional = "GROUP [MEMBER]...",
      .refuses_repeats = true,
      .purpose = "remove members from a group before their sessions time out",
      .options = remove_members_options,
      .example = "kraft-admin groups remove-members billing --member billing-3"},
     run_remove_members},
    {.run = NULL},
};
