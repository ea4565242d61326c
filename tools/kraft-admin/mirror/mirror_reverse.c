// SPDX-License-Identifier: Apache-2.0
// kraft-admin mirror reverse: swaps the roles of a mirror's cluster and its source.
//
//   1. Show the plan, and wait until the copies are close behind.
//   2. Store the switch here, and then at the source. From here on the two clusters finish it or undo it.
//   3. Wait until the old source copies, and has taken over the configs and ACLs.
//   4. Retire the mirror here unless it has other topics.
//
// The clusters hold all progress, so the command can be run again.
#include "core/metadata/mirror/mirror_configs.h"
#include "tools/kraft-admin/mirror/mirror_takeover.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/session/releases.h"
#include "tools/kraft-admin/text/units.h"

#define CLOSE_BEHIND_MS 3000
#define ADDRESSES_MAX 5      // of this cluster, for the source to contact
#define DEADLINE_MS_MIN 5000 // by default
#define OUTCOME_MS 15000     // beyond the deadline, for a cluster to act on it

// A command of its own, because it runs with a session to the source.
struct reversal {
    struct admin_verb verb; // must come first
    struct admin *here;
    const char *name;
    struct mirror_selection selection;
    const mirror_report *mirror; // here, narrowed
    const mirror_report *theirs; // the source's mirror of this cluster; NULL: none
    struct slice cluster_id;     // here
    const char *address;         // here
    int32_t limit_ms, deadline_ms;
    int64_t id; // of the switch
    json_t *plan;
    bool has_stopped; // a partition of the old source
};

// ---- before the switch

static bool is_close_behind(const mirror_partition_report *p)
{
    return slice_equal_str(p->state, "promoted") ||
           (mirror_partition_is_copying(p) && p->lag_ms >= 0 && p->lag_ms <= CLOSE_BEHIND_MS);
}

static const char *until_close_behind(struct admin *a, const mirror_report *all, void *data, bool *hopeless)
{
    const mirror_report *m = mirror_narrow(a, all, data);
    struct mirror_sum sum = mirror_sum_of(m);
    *hopeless = sum.stopped > 0 || mirror_is(m, MIRROR_PAUSED);
    if (sum.copying + sum.promoted == sum.partitions && sum.lag_ms > CLOSE_BEHIND_MS)
        return arena_printf(&a->arena, "the copies are %s behind", units_duration(sum.lag_ms).text);
    return mirror_first_failing(a, m, is_close_behind);
}

static int check_source(struct admin *source, struct reversal *r)
{
    struct kp_metadata_response metadata;
    struct kclient_conn *conn;
    mirrors_report all;
    int status = admin_report(source, admin_metadata(source, ADMIN_NEEDED, NULL, &metadata));
    if (status != ADMIN_OK)
        return status;
    if (!slice_equal(metadata.cluster_id, r->mirror->source_cluster_id))
        return admin_refused(source,
                             "cluster " SLICE_FMT " is not the source of this mirror; " SLICE_FMT " is",
                             SLICE_ARG(metadata.cluster_id), SLICE_ARG(r->mirror->source_cluster_id));
    if (kclient_any(source->client, &conn, &source->err) == 0 &&
        kclient_version(conn, KP_API_ALTER_MIRROR, -1) < 0)
        return admin_refused(source,
                             "the source is Apache Kafka or an older Kraft, which cannot mirror. Stop its "
                             "producers and run 'kraft-admin mirror promote'");
    if ((status = admin_report(source, mirror_survey(source, r->name, &all))) != ADMIN_OK ||
        (status = releases_refuse_outdated(source, "the source")) != ADMIN_OK)
        return status;
    const mirror_report *m = mirror_report_find(&all, slice_str(r->name));
    bool fits = m && (m->source_cluster_id.len == 0 || slice_equal(m->source_cluster_id, r->cluster_id));
    if (m && !fits && !mirror_is(m, MIRROR_PROMOTED))
        return admin_refused(
            source,
            "the source has another mirror named %s. Run 'kraft-admin mirror create --failback' "
            "there with a new name, and then 'mirror promote' here",
            r->name);
    r->theirs = fits ? mirror_narrow(source, m, &r->selection) : NULL;
    return ADMIN_OK;
}

// A mirror goes on copying a topic that no longer matches, but would not copy it anew.
static int check_topics(struct reversal *r)
{
    const mirror_report *m = r->mirror;
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++) {
        if (mirror_report_is_drill(t))
            return admin_refused(r->here,
                                 "nothing was changed: topic " SLICE_FMT
                                 " is in a drill, and the source would lose its records for the drill's. Run "
                                 "'kraft-admin mirror discard %s'",
                                 SLICE_ARG(t->name), r->name);
        if (!mirror_report_is_promoted(m, t) && !mirror_takes_topic(m, t->name))
            return admin_refused(r->here,
                                 "nothing was changed: topic " SLICE_FMT " no longer matches the mirror. "
                                 "Include it with 'kraft-admin mirror alter'",
                                 SLICE_ARG(t->name));
    }
    return ADMIN_OK;
}

static bool is_running(const mirror_report *m)
{
    return m && !mirror_is(m, MIRROR_PROMOTED);
}

// Without it, the switch back would delete what only the source has kept.
static bool keeps(const struct reversal *r)
{
    bool found =
        args_flag(&r->here->args, "keep") ||
        slice_equal_str(mirror_report_setting(r->mirror, MIRROR_KEEP), "true") ||
        (is_running(r->theirs) && slice_equal_str(mirror_report_setting(r->theirs, MIRROR_KEEP), "true"));
    for (int32_t i = 0; i < r->mirror->settings_count; i++)
        found |= mirror_config_cleans_up(mirror_config_key(r->mirror->settings[i].name));
    return found;
}

static int make_plan(struct admin *source, struct reversal *r)
{
    int status = check_source(source, r);
    if (status != ADMIN_OK || (status = check_topics(r)) != ADMIN_OK)
        return status;
    return mirror_plan(r->here, source, r->mirror, r->theirs, keeps(r), &r->plan);
}

// ---- the switch

static void add_setting(struct kp_alter_mirror_request *q, const char *name, struct slice value)
{
    q->settings[q->settings_count++] = (mirror_setting){.name = slice_str(name), .value = value};
}

// A mirror that runs there already keeps its settings. This cluster's overrides become values to ignore.
static int give(struct admin *source, struct reversal *r)
{
    static const char *const copied[] = {MIRROR_TOPICS, MIRROR_EXCLUDE, MIRROR_GROUPS, MIRROR_ACLS};
    const struct args *args = &r->here->args;
    const mirror_report *m = r->mirror;
    struct kp_alter_mirror_request q = {.action = MIRROR_GIVE,
                                        .limit_ms = r->deadline_ms,
                                        .switch_id = r->id,
                                        .source_cluster_id = r->cluster_id};
    q.settings = arena_alloc(&source->arena, ((size_t)m->settings_count + 7) * sizeof *q.settings);
    bool is_new = !is_running(r->theirs);
    if (is_new || args_flag(args, "address"))
        add_setting(&q, MIRROR_SOURCE, slice_str(r->address));
    if (args_flag(args, "credentials"))
        add_setting(&q, MIRROR_CREDENTIALS, slice_str(args_value(args, "credentials")));
    if (args_flag(args, "keep") || slice_equal_str(mirror_report_setting(m, MIRROR_KEEP), "true"))
        add_setting(&q, MIRROR_KEEP, SLICE_LIT("true"));
    for (size_t i = 0; is_new && i < sizeof copied / sizeof *copied; i++)
        if (r->theirs || !slice_is_null(mirror_report_setting(m, copied[i])))
            add_setting(&q, copied[i], mirror_report_setting(m, copied[i]));
    for (int32_t i = 0; i < m->settings_count; i++) {
        struct slice key = mirror_config_key(m->settings[i].name);
        if (key.len > 0)
            add_setting(&q, arena_printf(&source->arena, MIRROR_FOREIGN_PREFIX SLICE_FMT, SLICE_ARG(key)),
                        m->settings[i].value);
    }
    return mirror_begin(source, r->name, &r->selection, &q, &(int64_t){0});
}

// The source's half of an undone switch may have taken its mirror with it.
static enum waiting_outcome check_source_at_rest(struct admin *source, void *data,
                                                 struct admin_result *result)
{
    const struct reversal *r = data;
    mirrors_report all;
    if ((*result = mirror_survey(source, r->name, &all)).failed)
        return WAITING_AGAIN;
    const mirror_report *m = mirror_report_find(&all, slice_str(r->name));
    if (!m || !mirror_report_is_switching(m))
        return WAITING_DONE;
    *result =
        admin_failure(source, "the source is still in switch %lld (" SLICE_FMT ")%s" SLICE_FMT,
                      (long long)m->switch_id, SLICE_ARG(m->switch_phase), m->problems_count > 0 ? ": " : "",
                      SLICE_ARG(m->problems_count > 0 ? m->problems[0] : SLICE_LIT("")));
    return WAITING_AGAIN;
}

// The source knows best why it has made nothing read-only.
static const char *source_problem(struct admin *source, const struct reversal *r)
{
    mirrors_report all;
    struct admin_result result = mirror_survey(source, r->name, &all);
    const mirror_report *m = !result.failed ? mirror_report_find(&all, slice_str(r->name)) : NULL;
    return m && m->problems_count > 0
               ? arena_printf(&r->here->arena, ". The source reports: " SLICE_FMT, SLICE_ARG(m->problems[0]))
               : "";
}

static int await_switch(struct admin *source, struct reversal *r)
{
    struct admin *here = r->here;
    struct mirror_ending e = {.id = r->id};
    int64_t first_ms = r->deadline_ms * 2 / 3;
    struct admin_result waited = mirror_wait(here, r->name, first_ms, mirror_until_switched, &e);
    const char *theirs = waited.failed ? source_problem(source, r) : "";
    if (waited.failed && !e.undone)
        waited =
            mirror_wait(here, r->name, r->deadline_ms - first_ms + OUTCOME_MS, mirror_until_switched, &e);
    if (!waited.failed)
        return ADMIN_OK;
    const char *why = admin_reason(here, waited);
    if (!e.undone)
        return admin_refused(here, "%s%s. Run this command again, or 'mirror status' in both clusters", why,
                             theirs);
    waited = waiting_poll(source, OUTCOME_MS, check_source_at_rest, r);
    if (!waited.failed)
        return admin_refused(here, "%s%s. Both clusters are as they were", why, theirs);
    (void)admin_refused(here, "%s", why);
    (void)admin_refused(here, "the source has not confirmed that: %s", admin_reason(source, waited));
    if (mirror_sum_of(r->mirror).promoted > 0)
        return admin_refused(here,
                             "the promoted topics stay writable here, and may be so at the source too. Keep "
                             "their clients here, and run this command again");
    return admin_refused(here,
                         "the source takes writes again when it learns of that; 'mirror promote %s "
                         "--force' there does not wait",
                         r->name);
}

static int run_switch(struct admin *source, struct reversal *r, bool is_open)
{
    struct admin *here = r->here;
    struct admin_result waited =
        is_open ? ADMIN_SUCCESS : waiting_poll(source, r->limit_ms, check_source_at_rest, r);
    if (waited.failed)
        return admin_refused(here, "nothing was changed: %s", admin_reason(source, waited));
    int status = is_open ? ADMIN_OK : check_source(source, r);
    if (status != ADMIN_OK)
        return status;
    if (!is_open)
        waited = mirror_wait(here, r->name, r->limit_ms, until_close_behind, &r->selection);
    if (waited.failed)
        return admin_refused(here, "nothing was changed: %s", admin_reason(here, waited));
    struct kp_alter_mirror_request q = {.action = MIRROR_TAKE, .limit_ms = r->deadline_ms};
    if ((status = mirror_begin(here, r->name, &r->selection, &q, &r->id)) != ADMIN_OK)
        return status;
    if ((status = give(source, r)) == ADMIN_OK)
        return await_switch(source, r);
    if (!is_open && mirror_alter(here, r->name, MIRROR_RESUME, NULL, 0) == ADMIN_OK)
        (void)admin_refused(here, "the source has not accepted the switch, so it was undone here");
    return status;
}

// ---- after it

// Checks the source's mirror for the topics of the plan. A partition there waits until it has been compared.
static const char *until_following(struct admin *a, const mirror_report *all, void *data, bool *hopeless)
{
    struct reversal *r = data;
    const mirror_report *m = mirror_narrow(a, all, &r->selection);
    mirror_report planned = {.topics = arena_alloc(&a->arena, (size_t)m->topics_count * sizeof *m->topics)};
    const json_t *name;
    for (size_t i = 0; (name = field_at(r->plan, "topics", i)); i++)
        if (!mirror_find_topic(m, slice_str(json_string_value(name))))
            return arena_printf(&a->arena, "it has not made %s read-only", json_string_value(name));
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++)
        if (mirror_find_topic(r->mirror, t->name) && !mirror_report_is_drill(t))
            planned.topics[planned.topics_count++] = *t;
    struct mirror_sum sum = mirror_sum_of(&planned);
    *hopeless = sum.stopped > 0 && sum.stopped + sum.copying == sum.partitions;
    r->has_stopped = *hopeless;
    const char *failing = mirror_first_failing(a, &planned, mirror_partition_is_copying);
    if (sum.waiting > 0 && m->problems_count > 0)
        return arena_printf(&a->arena, "%s, and it reports: " SLICE_FMT, failing, SLICE_ARG(m->problems[0]));
    return !failing && mirror_report_is_switching(m) ? "it has not learned that the switch is done" : failing;
}

static int report(struct reversal *r, const char *outcome)
{
    static const struct view view = {
        .line =
            "reversed mirror {mirror}: this cluster takes the writes, and the old source follows {address}"};
    json_t *answer = json_pack("{s:o, s:s, s:o, s:O}", "mirror", admin_text(slice_str(r->name)), "outcome",
                               outcome, "address", admin_text(slice_str(r->address)), "plan", r->plan);
    int status = admin_print(r->here, answer, &view);
    if (!r->here->json && field_at(r->plan, "cuts", 0))
        puts("'kraft-admin history' at the old source lists the tails, and 'kraft-admin undo' sends them "
             "here.");
    else if (!r->here->json && mirror_is(r->mirror, MIRROR_PROMOTED))
        puts("If an earlier run or a late write has left tails, 'kraft-admin history' at the old source "
             "lists them.");
    return status;
}

static int await_following(struct admin *source, struct reversal *r)
{
    const char *lead = "this cluster takes writes, but the old source does not follow";
    struct admin_result waited = mirror_wait(source, r->name, r->limit_ms, until_following, r);
    if (!waited.failed)
        return ADMIN_OK;
    if (!r->has_stopped)
        return admin_refused(r->here, "%s yet: %s. Run this command again to finish", lead,
                             admin_reason(source, waited));
    return admin_refused(r->here,
                         "%s: %s. Waiting does not help; do what 'kraft-admin mirror status %s' says "
                         "there. After that, this command finishes the reversal",
                         lead, admin_reason(source, waited), r->name);
}

// A topic gets its ACLs only in a round that finds its copy.
static const char *until_new_topics(struct admin *a, const mirror_report *all, void *data, bool *hopeless)
{
    const mirror_report *m = mirror_narrow(a, all, NULL);
    const json_t *name;
    for (size_t i = 0; (name = field_at(data, "new_topics", i)); i++)
        if (!mirror_find_topic(m, slice_str(json_string_value(name))))
            return arena_printf(&a->arena, "it has no copy of %s; see 'kraft-admin mirror status' there",
                                json_string_value(name));
    return NULL;
}

static int await_takeover(struct admin *source, struct reversal *r)
{
    struct admin_result waited = mirror_wait(source, r->name, r->limit_ms, until_new_topics, r->plan);
    if (!waited.failed)
        waited = mirror_wait_for_round(source, r->name, r->limit_ms);
    if (!waited.failed)
        return ADMIN_OK;
    return admin_refused(
        r->here,
        "this cluster takes writes, but the old source has not taken over all topics, configs "
        "and ACLs yet: %s. Run this command again to finish",
        admin_reason(source, waited));
}

static int finish(struct admin *source, struct reversal *r)
{
    struct admin *here = r->here;
    struct admin_result waited =
        mirror_wait(here, r->name, r->limit_ms, mirror_until_writable, &r->selection);
    if (waited.failed)
        return admin_refused(here, "the switch is done, but %s. Run this command again to finish",
                             admin_reason(here, waited));
    int status = await_following(source, r);
    if (status == ADMIN_OK)
        status = await_takeover(source, r);
    if (status == ADMIN_OK && r->selection.count == 0)
        status = mirror_alter(here, r->name, MIRROR_RETIRE, NULL, 0);
    return status == ADMIN_OK ? report(r, "reversed") : status;
}

// ---- after the whole command

// Prints the outcome if the other cluster has given its writes to this one, and copies all its topics.
static int confirm_reversed(struct admin *source)
{
    static const struct view view = {
        .line =
            "mirror {mirror} was reversed before: this cluster takes the writes, and the old source follows"};
    struct reversal *r = (struct reversal *)source->args.command;
    mirrors_report all;
    int status = admin_report(source, mirror_survey(source, r->name, &all));
    if (status != ADMIN_OK)
        return status;
    const mirror_report *m = mirror_report_find(&all, slice_str(r->name));
    if (!m || !slice_equal(m->source_cluster_id, r->cluster_id) || !slice_equal_str(m->switch_kind, "give") ||
        !slice_equal_str(m->switch_phase, "done"))
        return admin_refused(
            r->here, "this cluster has no mirror %s, and the other one shows no finished switch", r->name);
    const char *failing = mirror_first_failing(source, m, mirror_partition_is_copying);
    if (failing)
        return admin_refused(r->here, "mirror %s was reversed before, but the old source does not follow: %s",
                             r->name, failing);
    return admin_print(
        r->here,
        json_pack("{s:o, s:s}", "mirror", admin_text(slice_str(r->name)), "outcome", "reversed before"),
        &view);
}

// A finished reversal has removed the mirror here, with the source's address. Only the old source can then
// tell that from a wrong name or a wrong cluster.
static int answer_without_mirror(struct reversal *r)
{
    struct admin *a = r->here;
    r->verb.run = confirm_reversed;
    if (args_flag(&a->args, "source-server") || args_flag(&a->args, "source-profile"))
        return mirror_run_at_source(a, &(mirror_report){0}, &r->verb);
    return admin_refused(
        a,
        "this cluster has no mirror %s; nothing was changed. A mirror belongs to the cluster that holds the "
        "copies. If an earlier run has finished the switch, that is the old source. To confirm such a "
        "switch, "
        "repeat this command here with --source-server or --source-profile",
        r->name);
}

// ---- the command

static int show_plan(struct reversal *r)
{
    struct admin *here = r->here;
    if (!here->json || admin_may_ask(here))
        mirror_print_plan(r->plan, here->json ? stderr : stdout);
    int status = args_flag(&here->args, "dry-run") && here->json ? report(r, "would reverse") : ADMIN_OK;
    (void)admin_flush(here);
    const json_t *obstacle;
    for (size_t i = 0; (obstacle = field_at(r->plan, "obstacles", i)); i++)
        status = admin_refused(here, "nothing was changed: %s", json_string_value(obstacle));
    return status;
}

// A question can stay open for long, so the answer counts only if a new plan has nothing more in it.
static int confirm_plan(struct admin *source, struct reversal *r)
{
    struct admin *here = r->here;
    while (admin_confirm(here, "the source's clients must move here.")) {
        int status = admin_report(here, mirror_survey_one(here, r->name, &r->mirror));
        if (status != ADMIN_OK)
            return status;
        r->mirror = mirror_narrow(here, r->mirror, &r->selection);
        json_t *shown = r->plan;
        r->plan = NULL;
        status = make_plan(source, r);
        bool holds = status == ADMIN_OK && mirror_plan_covers(shown, r->plan);
        json_decref(shown);
        if (status != ADMIN_OK || holds)
            return status;
        (void)admin_refused(here, "the plan has changed meanwhile");
        if ((status = show_plan(r)) != ADMIN_OK)
            return status;
    }
    return admin_refused(here, "nothing was changed");
}

static int follow_plan(struct admin *source, struct reversal *r)
{
    bool is_open = mirror_report_is_switching(r->mirror);
    int status = show_plan(r);
    if (status != ADMIN_OK || args_flag(&r->here->args, "dry-run"))
        return status;
    if (!is_open && admin_may_ask(r->here) && (status = confirm_plan(source, r)) != ADMIN_OK)
        return status;
    status = run_switch(source, r, is_open);
    return status == ADMIN_OK ? finish(source, r) : status;
}

static int run_reversal(struct admin *source)
{
    struct reversal *r = (struct reversal *)source->args.command;
    int status = make_plan(source, r);
    if (status == ADMIN_OK)
        status = follow_plan(source, r);
    json_decref(r->plan);
    return status;
}

static const char *own_address(struct admin *a, const struct kp_metadata_response *m)
{
    const char *list = "";
    for (int32_t i = 0; i < m->brokers_count && i < ADDRESSES_MAX; i++) {
        struct slice host = m->brokers[i].host;
        bool ipv6 = host.len > 0 && memchr(host.data, ':', host.len);
        list = arena_printf(&a->arena, ipv6 ? "%s%s[" SLICE_FMT "]:%d" : "%s%s" SLICE_FMT ":%d", list,
                            i > 0 ? "," : "", SLICE_ARG(host), m->brokers[i].port);
    }
    return list;
}

static int reverse(struct admin *a)
{
    struct reversal r = {
        .verb = {{.name = a->verb}, run_reversal}, .here = a, .name = admin_need(a, "mirror")};
    struct kp_metadata_response metadata;
    if (!r.name || !mirror_read_ms(a, "wait", 0, MIRROR_WAIT_MS, &r.limit_ms) ||
        !mirror_read_ms(a, "deadline", 1000, r.limit_ms > DEADLINE_MS_MIN ? r.limit_ms : DEADLINE_MS_MIN,
                        &r.deadline_ms))
        return ADMIN_USAGE;
    mirrors_report all;
    int status = admin_report(a, mirror_survey(a, r.name, &all));
    if (status != ADMIN_OK ||
        (status = admin_report(a, admin_metadata(a, ADMIN_NEEDED, NULL, &metadata))) != ADMIN_OK)
        return status;
    r.cluster_id = metadata.cluster_id;
    if (!(r.mirror = mirror_report_find(&all, slice_str(r.name))))
        return answer_without_mirror(&r);
    if (r.mirror->topics_count == 0)
        return admin_refused(a, "mirror %s has no topics yet; see 'kraft-admin mirror status %s'", r.name,
                             r.name);
    if ((status = releases_refuse_outdated(a, "this cluster")) != ADMIN_OK ||
        (status = mirror_select(a, r.mirror, &r.selection)) != ADMIN_OK)
        return status;
    r.mirror = mirror_narrow(a, r.mirror, &r.selection);
    r.address = args_flag(&a->args, "address") ? args_value(&a->args, "address") : own_address(a, &metadata);
    status = mirror_run_at_source(a, r.mirror, &r.verb);
    if (status == ADMIN_UNREACHABLE)
        (void)admin_refused(
            a, "this command also needs the mirror's source. Run it again when both clusters answer, "
               "with --source-server if the source has another address from here");
    return status;
}

static const struct args_option options[] = {
    MIRROR_NAME_OPTION,
    MIRROR_TOPICS_OPTION,
    {"keep", NULL, "the source keeps the records that this cluster has deleted"},
    {"deadline", "SECONDS", "after which both clusters undo an unfinished switch (default: as --wait)"},
    MIRROR_SOURCE_OPTIONS,
    {"address", "HOST:PORT",
     "where the source's brokers reach this cluster (default: its advertised addresses)"},
    {"credentials", "NAME", "they connect with the keys kraft.mirror.NAME.* of their config files"},
    MIRROR_WAIT_OPTION,
    {0}};

const struct admin_verb mirror_reverse_verbs[] = {
    {{.name = "mirror reverse",
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "MIRROR",
      .refuses_repeats = true,
      .purpose = "swap a mirror's direction, so that this cluster takes the writes",
      .options = options,
      .details =
          "Run it on the cluster that has the mirror; the source must be Kraft. It shows a plan, makes the "
          "source read-only, promotes the mirror and moves it to the source, which keeps its data. If the "
          "mirror was promoted before, the source sets aside what this cluster lacks, for 'undo'. If the "
          "command is interrupted, the clusters finish the switch or undo it by themselves.",
      .example = "kraft-admin -P west mirror reverse dr --source-profile east --dry-run\n"
                 "kraft-admin -P west mirror reverse dr --source-profile east --topics 'payments.*'"},
     reverse},
    {.run = NULL},
};
