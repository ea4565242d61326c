// SPDX-License-Identifier: Apache-2.0
// kraft-admin mirror create, alter, pause, resume and delete.
#include "tools/kraft-admin/mirror/mirror.h"

#include "core/security/scan.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/topics/impact_facts.h"

#define FIRST_ROUND_MS 10000 // that create waits for the source's answer

static const struct setting_option {
    const char *option, *setting;
    const char *joint; // between repeated values; NULL if only one is allowed
} setting_options[] = {{"source", MIRROR_SOURCE, ","},
                       {"topics", MIRROR_TOPICS, "|"},
                       {"exclude", MIRROR_EXCLUDE, "|"},
                       {"groups", MIRROR_GROUPS, "|"},
                       {"acls", MIRROR_ACLS, NULL},
                       {"credentials", MIRROR_CREDENTIALS, NULL},
                       {"throttle", MIRROR_THROTTLE, NULL},
                       {"keep", MIRROR_KEEP, NULL},
                       {"failback", MIRROR_FAILBACK, NULL},
                       {"replication-factor", MIRROR_REPLICATION_FACTOR, NULL},
                       {0}};

struct settings {
    mirror_setting list[ARGS_OPTIONS_MAX]; // each comes from an option, so its name is a C string
    int32_t count;
};

static int add(struct admin *a, struct settings *s, const char *name, const char *value)
{
    for (int32_t i = 0; i < s->count; i++)
        if (slice_equal_str(s->list[i].name, name))
            return admin_usage(a, "%s is given twice", name);
    s->list[s->count++] = (mirror_setting){.name = slice_str(name), .value = slice_str(value)};
    return ADMIN_OK;
}

static int read_option(struct admin *a, const struct setting_option *o, struct settings *s)
{
    int next = 0;
    int64_t rate;
    struct errmsg why;
    const char *value = args_each(&a->args, o->option, &next);
    value = value ? value : "true";
    for (const char *more; o->joint && (more = args_each(&a->args, o->option, &next));)
        value = arena_printf(&a->arena, "%s%s%s", value, o->joint, more);
    if (strcmp(o->setting, MIRROR_THROTTLE) == 0) {
        if (!units_parse_rate(value, &rate))
            return admin_usage(a, "--throttle takes bytes per second, such as 50MB");
        value = arena_printf(&a->arena, "%lld", (long long)rate);
    }
    if (mirror_check_setting(slice_str(o->setting), slice_str(value), &why) != 0)
        return admin_usage(a, "%s", why.text);
    return add(a, s, o->setting, value);
}

static int read_settings(struct admin *a, struct settings *s)
{
    int status = ADMIN_OK, next = 0;
    const char *text;
    for (const struct setting_option *o = setting_options; o->option && status == ADMIN_OK; o++) {
        if (args_flag(&a->args, o->option))
            status = read_option(a, o, s);
        for (next = 0; status == ADMIN_OK && (text = args_each(&a->args, "unset", &next));)
            if (strcmp(text, o->option) == 0)
                status = add(a, s, o->setting, NULL);
    }
    for (next = 0; status == ADMIN_OK && (text = args_each(&a->args, "config", &next));) {
        int length = (int)strcspn(text, "=");
        status = length > 0 && text[length]
                     ? add(a, s, arena_printf(&a->arena, MIRROR_CONFIG_PREFIX "%.*s", length, text),
                           text + length + 1)
                     : admin_usage(a, "--config is KEY=VALUE");
    }
    for (next = 0; status == ADMIN_OK && (text = args_each(&a->args, "delete-config", &next));)
        status = add(a, s, arena_printf(&a->arena, MIRROR_CONFIG_PREFIX "%s", text), NULL);
    return status;
}

static const struct view outcome_view = {.line = "{outcome} mirror {mirror}"};

// AlterMirror cannot only validate, so this makes the controller's commonest checks itself.
static int preview_creation(struct admin *a, const char *name)
{
    mirrors_report all;
    if (!mirror_name_is_valid(slice_str(name)))
        return admin_refused(a, "a mirror's name has 1 to %d letters, digits, '.', '_' or '-'",
                             MIRROR_NAME_BYTES_MAX);
    int status = admin_report(a, mirror_survey(a, name, &all));
    if (status != ADMIN_OK)
        return status;
    if (all.mirrors_count > 0 && !mirror_is(all.mirrors, MIRROR_PROMOTED))
        return admin_refused(a, "mirror %s exists already", name);
    return dry_run_would(a, "create mirror %s and begin to copy from %s, which was not contacted", name,
                         args_value(&a->args, "source"));
}

// The same for pausing, resuming and deleting.
static int preview(struct admin *a, const char *name, enum mirror_action action)
{
    const mirror_report *m;
    int status = admin_report(a, mirror_survey_one(a, name, &m));
    if (status != ADMIN_OK)
        return status;
    if (action != MIRROR_DELETE && mirror_is(m, MIRROR_PROMOTED))
        return admin_refused(a, "mirror %s has been promoted", name);
    if (action != MIRROR_DELETE)
        return dry_run_would(a, "%s mirror %s with %s, and undo a switch if one is under way",
                             action == MIRROR_PAUSE ? "pause" : "resume", name,
                             units_count(m->topics_count, "topic").text);
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++)
        if (!mirror_report_is_promoted(m, t))
            return admin_refused(
                a,
                "topic " SLICE_FMT
                " is still read-only. Promote the mirror to keep its topics, or pause it and delete them",
                SLICE_ARG(t->name));
    return dry_run_would(a, "delete mirror %s; its old source could no longer follow by 'mirror reverse'",
                         name);
}

static int act(struct admin *a, enum mirror_action action, struct settings *s, const char *outcome)
{
    const char *name = admin_need(a, "mirror");
    if (!name)
        return ADMIN_USAGE;
    if (admin_is_dry(a))
        return preview(a, name, action);
    int status = mirror_alter(a, name, action, s ? s->list : NULL, s ? s->count : 0);
    if (status != ADMIN_OK)
        return status;
    return admin_print(a, json_pack("{s:o, s:s}", "mirror", admin_text(slice_str(name)), "outcome", outcome),
                       &outcome_view);
}

static const char *until_answered(struct admin *a, const mirror_report *m, void *data, bool *hopeless)
{
    *hopeless = m->problems_count > 0;
    if (*hopeless)
        return arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(m->problems[0]));
    if (m->sync_age_ms < 0)
        return "the source has not answered yet";
    *hopeless = m->topics_count == 0;
    return *hopeless ? "no topic of the source matches yet; --topics is a regular expression, such as 'a|b.*'"
                     : NULL;
}

static int create(struct admin *a)
{
    struct settings s = {0};
    if (!admin_need(a, "mirror") || !admin_need(a, "source") || !admin_need(a, "topics"))
        return ADMIN_USAGE;
    int status = read_settings(a, &s);
    if (status == ADMIN_OK && admin_is_dry(a))
        return preview_creation(a, args_value(&a->args, "mirror"));
    if (status != ADMIN_OK || (status = act(a, MIRROR_CREATE, &s, "created")) != ADMIN_OK)
        return status;
    struct admin_result waited =
        mirror_wait(a, args_value(&a->args, "mirror"), FIRST_ROUND_MS, until_answered, NULL);
    if (waited.failed)
        (void)admin_refused(a, "warning: %s. The mirror keeps trying; 'kraft-admin mirror alter' changes it",
                            admin_reason(a, waited));
    return ADMIN_OK;
}

// A setting that is taken back gives way to the source, whose configs this cluster does not tell.
static int assess(struct admin *a, const struct settings *s)
{
    const mirror_report *m = NULL;
    int status = admin_report(a, mirror_survey_one(a, args_value(&a->args, "mirror"), &m));
    if (status != ADMIN_OK)
        return status;
    struct kp_incremental_alter_configs_request_alterable_config configs[ARGS_OPTIONS_MAX];
    struct kp_incremental_alter_configs_request_alter_configs_resource changes = {
        .resource_type = CONFIG_RESOURCE_TOPIC, .configs = configs};
    bool follows = false;
    for (const mirror_setting *e = s->list; e < s->list + s->count; e++) {
        struct config_pair pair = {e->name, e->value};
        bool is_config = scan_prefix(&pair.name, MIRROR_CONFIG_PREFIX);
        if (slice_is_null(e->value) && !slice_is_null(mirror_report_setting(m, (const char *)e->name.data)))
            follows |= is_config ? cleanup_change_is_possible(&(struct config_edits){
                                       .layer = CONFIG_SOURCE_TOPIC, .pairs = &pair, .count = 1})
                                 : slice_equal_str(e->name, MIRROR_KEEP);
        else if (is_config && !slice_is_null(e->value))
            configs[changes.configs_count++] = (struct kp_incremental_alter_configs_request_alterable_config){
                .name = pair.name, .value = pair.value};
    }
    if (follows)
        impact_report_add(a, &(struct impact_change){IMPACT_MIRROR_CLEANUP, .subject = m->name}, NULL);
    for (int32_t i = 0; i < m->topics_count; i++) {
        changes.resource_name = m->topics[i].name;
        impact_of_configs(a, &changes);
    }
    return ADMIN_OK;
}

static int alter(struct admin *a)
{
    struct settings s = {0};
    int status = read_settings(a, &s);
    if (status == ADMIN_OK && s.count == 0)
        return admin_usage(a, "name a setting to change");
    if (status == ADMIN_OK && impact_report_is_wanted(a))
        status = admin_need(a, "mirror") ? assess(a, &s) : ADMIN_USAGE;
    if (status != ADMIN_OK)
        return status;
    if (args_flag(&a->args, "dry-run"))
        return admin_print(
            a,
            impact_report_attach(a, json_pack("{s:o, s:s}", "mirror",
                                              admin_text(slice_str(args_value(&a->args, "mirror"))),
                                              "outcome", "would alter")),
            &outcome_view);
    return impact_report_confirm(a) ? act(a, MIRROR_CHANGE, &s, "altered")
                                    : admin_refused(a, "nothing was changed");
}

static int pause_mirror(struct admin *a)
{
    return act(a, MIRROR_PAUSE, NULL, "paused");
}

static int resume_mirror(struct admin *a)
{
    return act(a, MIRROR_RESUME, NULL, "resumed");
}

#define RETRY_MS 7000 // for a mirror to give up a connect, pause, and try its source again
#define LOOK_MS 20000 // for it to give up on a source that accepts connections and never answers

struct look {
    int64_t began_ms;    // when the wait did
    struct errmsg lacks; // why no round since then is complete; empty if the mirror reports no problem
};

// Otherwise there is nothing to compare, or the controller refuses the deletion.
static bool has_only_promoted_topics(const mirror_report *m)
{
    for (int32_t i = 0; i < m->topics_count; i++)
        if (!mirror_report_is_promoted(m, &m->topics[i]))
            return false;
    return m->topics_count > 0;
}

// Only a complete round tells when it began. A problem may be older than the command, so it counts once the
// mirror has had time to try again. A paused mirror watches its source, but completes no round.
static enum waiting_outcome check_look(struct admin *a, void *data, struct admin_result *result)
{
    struct look *look = data;
    int64_t waited_ms = kclient_now_ms() - look->began_ms;
    mirrors_report all;
    if ((*result = mirror_survey(a, args_value(&a->args, "mirror"), &all)).failed)
        return WAITING_FAILED;
    const mirror_report *m = all.mirrors;
    if (all.mirrors_count == 0 || !has_only_promoted_topics(m) ||
        (m->sync_age_ms >= 0 && m->sync_age_ms + 1 < waited_ms))
        return WAITING_DONE;
    if (waited_ms >= RETRY_MS && m->problems_count > 0)
        (void)err_set(&look->lacks, ERR_AGAIN, SLICE_FMT, SLICE_ARG(m->problems[0]));
    if (waited_ms >= RETRY_MS && (m->problems_count > 0 || mirror_is(m, MIRROR_PAUSED)))
        return WAITING_DONE;
    *result = admin_failure(a, "the mirror has not finished a new look at the old source");
    return WAITING_AGAIN;
}

// Waits until the mirror has compared the clusters anew, or has failed to.
static int await_look(struct admin *a)
{
    struct look look = {.began_ms = kclient_now_ms()};
    struct admin_result waited = waiting_poll(a, LOOK_MS, check_look, &look);
    if (waited.failed)
        return admin_refused(a, "nothing was deleted: %s. Try again, or add --force",
                             admin_reason(a, waited));
    if (look.lacks.text[0])
        (void)admin_refused(a, "warning: the old source may have records that this cluster lacks: %s",
                            look.lacks.text);
    return ADMIN_OK;
}

#define CUT_MS 5000 // for an old source to make its cuts, and for this cluster to see that

// `data` is set to whether the old source is known to wait.
static const char *until_cut(struct admin *a, const mirror_report *m, void *data, bool *hopeless)
{
    *(bool *)data = m->uncut_topics > 0;
    if (m->uncut_topics > 0)
        return "the old source still waits for its cut, which only this mirror can tell it";
    bool has_fenced = slice_equal_str(m->switch_kind, switch_kind_name(SWITCH_TAKE)) &&
                      slice_equal_str(m->switch_phase, switch_phase_name(SWITCH_DONE));
    return m->uncut_topics < 0 && has_fenced
               ? "the old source does not say whether it has seen the reversal end"
               : NULL;
}

static int check_old_source(struct admin *a, const mirror_report *m)
{
    if (m->source_ahead > 0)
        return admin_refused(
            a,
            "nothing was deleted: the old source has %lld records that this cluster lacks, and "
            "only this mirror reports them. Save them or run 'mirror reverse', or add --force",
            (long long)m->source_ahead);
    bool waits;
    if (!until_cut(a, m, &waits, NULL))
        return ADMIN_OK;
    struct admin_result waited = mirror_wait(a, args_value(&a->args, "mirror"), CUT_MS, until_cut, &waits);
    if (!waited.failed)
        return ADMIN_OK;
    if (waits)
        return admin_refused(a, "nothing was deleted: %s. See 'mirror status' there, or add --force",
                             admin_reason(a, waited));
    (void)admin_refused(
        a, "warning: %s. If it has not, it stays read-only and cannot follow without this mirror",
        admin_reason(a, waited));
    return ADMIN_OK;
}

static int delete_mirror(struct admin *a)
{
    if (!admin_need(a, "mirror"))
        return ADMIN_USAGE;
    mirrors_report all;
    const char *name = args_value(&a->args, "mirror");
    int status = admin_report(a, mirror_survey(a, name, &all));
    bool checks = status == ADMIN_OK && all.mirrors_count > 0 && !args_flag(&a->args, "force");
    if (checks && (status = await_look(a)) == ADMIN_OK)
        status = admin_report(a, mirror_survey(a, name, &all));
    if (checks && status == ADMIN_OK && all.mirrors_count > 0)
        status = check_old_source(a, &all.mirrors[0]);
    if (status != ADMIN_OK)
        return status;
    if (all.mirrors_count > 0 && all.mirrors[0].writable_twice_count > 0)
        (void)admin_refused(a,
                            "warning: the old source still takes writes to " SLICE_FMT
                            ", and may have records that this cluster lacks; only this mirror reports that",
                            SLICE_ARG(all.mirrors[0].writable_twice[0]));
    if (!admin_is_dry(a) &&
        !admin_confirm(a, "without this mirror, its old source cannot follow by 'mirror reverse'."))
        return admin_refused(a, "nothing was deleted");
    return act(a, MIRROR_DELETE, NULL, "deleted");
}

#define SETTING_OPTIONS                                                                                      \
    MIRROR_NAME_OPTION, {"source", "HOST:PORT", "brokers of the source, separated by commas; repeatable"},   \
        {"topics", "PATTERN", "topics to copy: a regular expression that matches whole names; repeatable"},  \
        {"exclude", "PATTERN", "topics to leave out; repeatable"},                                           \
        {"groups", "PATTERN", "groups whose offsets to copy (default: all; '' for none); repeatable"},       \
        {"acls", NULL, "also copy ACLs"},                                                                    \
        {"credentials", "NAME", "connect with the keys kraft.mirror.NAME.* of the brokers' config files"},   \
        {"throttle", "RATE", "most bytes per second that each broker copies, such as 50MB"},                 \
        {"keep", NULL, "keep what the source deletes, for the longer of both clusters' retentions"},         \
        {"replication-factor", "N", "of the copies (default: this cluster's)"},                              \
    {                                                                                                        \
        "config", "KEY=VALUE", "a topic config of the copies, instead of the source's; repeatable"           \
    }

static const struct args_option create_options[] = {
    SETTING_OPTIONS,
    {"failback", NULL, "follow a promoted mirror of this cluster; later local records are set aside"},
    {0}};
static const struct args_option alter_options[] = {
    SETTING_OPTIONS,
    {"unset", "exclude|groups|acls|credentials|throttle|keep|replication-factor",
     "restore this default; repeatable"},
    {"delete-config", "KEY", "remove a --config; repeatable"},
    {0}};
static const struct args_option name_options[] = {MIRROR_NAME_OPTION, {0}};
static const struct args_option delete_options[] = {
    MIRROR_NAME_OPTION, {"force", NULL, "also if the old source has records that this cluster lacks"}, {0}};

const struct admin_verb mirror_verbs[] = {
    {{.name = "mirror create",
      .flags = ADMIN_CHANGES,
      .positional = "MIRROR",
      .refuses_repeats = true,
      .purpose = "copy another cluster's topics, with the same offsets",
      .options = create_options,
      .details =
          "Run it on the cluster that gets the copies; --source and --topics are required. The copies are "
          "read-only until 'mirror promote'. New topics, partitions, configs and group offsets follow.",
      .example = "kraft-admin mirror create dr --source east-1:9092 --topics 'orders|payments.*'"},
     create},
    {{.name = "mirror alter",
      .flags = ADMIN_CHANGES,
      .positional = "MIRROR",
      .refuses_repeats = true,
      .purpose = "change the settings of a mirror",
      .options = alter_options,
      .details = "A topic that no longer matches goes on being copied until you delete it here.",
      .example = "kraft-admin mirror alter dr --unset throttle"},
     alter},
    {{.name = "mirror pause",
      .flags = ADMIN_CHANGES,
      .positional = "MIRROR",
      .refuses_repeats = true,
      .purpose = "pause a mirror's copying; the copied topics stay read-only",
      .options = name_options,
      .example = "kraft-admin mirror pause dr"},
     pause_mirror},
    {{.name = "mirror resume",
      .flags = ADMIN_CHANGES,
      .positional = "MIRROR",
      .refuses_repeats = true,
      .purpose = "end a mirror's pause, cancel a switchover, or retry stopped copying",
      .options = name_options,
      .details = "A partition stops again if the cause is still there; 'mirror recopy' copies it anew.",
      .example = "kraft-admin mirror resume dr"},
     resume_mirror},
    {{.name = "mirror delete",
      .flags = ADMIN_CHANGES,
      .positional = "MIRROR",
      .refuses_repeats = true,
      .purpose = "delete a mirror, but keep the topics that it has copied",
      .options = delete_options,
      .details =
          "Promote it first, or pause it and delete its topics. Without --force, it waits up to 20 seconds "
          "for the mirror to look at the old source again, and only warns if that does not answer.",
      .example = "kraft-admin mirror delete dr"},
     delete_mirror},
    {.run = NULL},
};
