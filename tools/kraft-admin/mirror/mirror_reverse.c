// SPDX-License-Identifier: Apache-2.0
// kraft-admin mirror reverse: swaps the roles of a mirror's cluster and its source.
//
//   1. Wait until the copies are close behind, so that writes pause only briefly.
//   2. Create a failback mirror on the source, which makes its topics read-only.
//   3. Wait until every leader there refuses writes and has committed its whole log.
//   4. Promote the mirror here.
//   5. Wait until the old source copies, and delete the mirror here.
//
// The clusters hold all progress, so the command can be run again. A promoted mirror skips 1, 3 and 4.
#include <stdlib.h>

#include "core/group/pattern.h"
#include "tools/kraft-admin/mirror/mirror.h"
#include "tools/kraft-admin/text/units.h"

#define CLOSE_BEHIND_MS 3000
#define ADDRESSES_MAX 5 // of this cluster, for the source to contact

// A command of its own, because it runs with a session to the source.
struct reversal {
    struct admin_verb verb; // must come first
    struct admin *here;
    const char *name;
    const mirror_report *mirror; // here
    struct slice cluster_id;     // here
    const char *address;         // here
    int64_t limit_ms;
};

static bool is_close_behind(const mirror_partition_report *p)
{
    return slice_equal_str(p->state, "copying") && p->lag_ms >= 0 && p->lag_ms <= CLOSE_BEHIND_MS;
}

static const char *until_close_behind(struct admin *a, const mirror_report *m, void *data, bool *hopeless)
{
    struct mirror_sum sum = mirror_sum_of(m);
    *hopeless = sum.stopped > 0 || mirror_is(m, MIRROR_PAUSED);
    if (sum.copying == sum.partitions && sum.lag_ms > CLOSE_BEHIND_MS)
        return arena_printf(&a->arena, "the copies are %s behind", units_duration(sum.lag_ms).text);
    return mirror_first_failing(a, m, is_close_behind);
}

static bool is_settled(const mirror_partition_report *p)
{
    return slice_equal_str(p->state, "waiting") && p->log_end >= 0 && p->high_watermark == p->log_end;
}

static bool is_copying(const mirror_partition_report *p)
{
    return slice_equal_str(p->state, "copying");
}

static int compare_topics(const void *left, const void *right)
{
    return slice_compare(((const mirror_topic_report *)left)->name,
                         ((const mirror_topic_report *)right)->name);
}

// Checks the partitions of the source's mirror `m`, for those topics that the mirror here has.
static const char *first_failing(struct admin *a, const struct reversal *r, const mirror_report *m,
                                 bool (*passes)(const mirror_partition_report *p))
{
    mirror_report shared = {
        .topics = arena_alloc(&a->arena, (size_t)r->mirror->topics_count * sizeof *m->topics + 1)};
    size_t count = (size_t)m->topics_count;
    if (count > 0)
        qsort(m->topics, count, sizeof *m->topics, compare_topics);
    for (const mirror_topic_report *t = r->mirror->topics; t < r->mirror->topics + r->mirror->topics_count;
         t++) {
        const mirror_topic_report *found =
            count > 0 ? bsearch(t, m->topics, count, sizeof *m->topics, compare_topics) : NULL;
        if (!found && m->problems_count > 0)
            return arena_printf(&a->arena, "the source reports: " SLICE_FMT, SLICE_ARG(m->problems[0]));
        if (!found)
            return arena_printf(&a->arena, "the source has not made " SLICE_FMT " read-only yet",
                                SLICE_ARG(t->name));
        shared.topics[shared.topics_count++] = *found;
    }
    const char *failing = mirror_first_failing(a, &shared, passes);
    return failing ? arena_printf(&a->arena, "at the source, %s", failing) : NULL;
}

static const char *until_read_only(struct admin *a, const mirror_report *m, void *data, bool *hopeless)
{
    return first_failing(a, data, m, is_settled);
}

static const char *until_following(struct admin *a, const mirror_report *m, void *data, bool *hopeless)
{
    *hopeless = mirror_sum_of(m).stopped > 0;
    return first_failing(a, data, m, is_copying);
}

// Sets *exists if an earlier run has created the failback mirror.
static int check_source(struct admin *source, const struct reversal *r, bool *exists)
{
    struct kp_metadata_response metadata;
    struct kclient_conn *conn;
    mirrors_report theirs;
    int status = admin_metadata(source, NULL, &metadata);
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
    if ((status = mirror_survey(source, r->name, &theirs)) != ADMIN_OK)
        return status;
    const mirror_report *m = mirror_report_find(&theirs, slice_str(r->name));
    *exists = m && !mirror_is(m, MIRROR_PROMOTED);
    if (*exists && (!slice_equal_str(mirror_report_setting(m, MIRROR_FAILBACK), "true") ||
                    (m->source_cluster_id.len > 0 && !slice_equal(m->source_cluster_id, r->cluster_id))))
        return admin_refused(
            source,
            "the source has another mirror named %s. Run 'kraft-admin mirror create --failback' "
            "there with a new name, and then 'mirror promote' here",
            r->name);
    return ADMIN_OK;
}

static bool matches(const mirror_report *m, const char *setting, struct slice topic)
{
    struct slice text = mirror_report_setting(m, setting);
    struct pattern *p = text.len > 0 ? pattern_compile_utf8(text, &(struct errmsg){""}) : NULL;
    bool found = p && pattern_match(p, topic) == PATTERN_MATCH;
    pattern_free(p);
    return found;
}

// A mirror goes on copying a topic that no longer matches, but the failback mirror would leave it out.
static const mirror_topic_report *first_unmatched(const mirror_report *m)
{
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++)
        if (!matches(m, MIRROR_TOPICS, t->name) || matches(m, MIRROR_EXCLUDE, t->name))
            return t;
    return NULL;
}

static int create_failback(struct admin *source, const struct reversal *r, bool exists)
{
    // Without `keep`, the switch back would delete what only this cluster has kept.
    static const char *const copied[] = {MIRROR_TOPICS, MIRROR_EXCLUDE, MIRROR_GROUPS, MIRROR_ACLS,
                                         MIRROR_KEEP};
    const char *credentials = args_value(&r->here->args, "credentials");
    mirror_setting settings[3 + sizeof copied / sizeof *copied] = {
        {.name = SLICE_LIT(MIRROR_SOURCE), .value = slice_str(r->address)}};
    int32_t count = 1;
    if (credentials)
        settings[count++] =
            (mirror_setting){.name = SLICE_LIT(MIRROR_CREDENTIALS), .value = slice_str(credentials)};
    if (exists)
        return credentials || args_flag(&r->here->args, "address")
                   ? mirror_alter(source, r->name, MIRROR_CHANGE, settings, count)
                   : ADMIN_OK;
    settings[count++] = (mirror_setting){.name = SLICE_LIT(MIRROR_FAILBACK), .value = SLICE_LIT("true")};
    for (size_t i = 0; i < sizeof copied / sizeof *copied; i++) {
        struct slice value = mirror_report_setting(r->mirror, copied[i]);
        if (!slice_is_null(value))
            settings[count++] = (mirror_setting){.name = slice_str(copied[i]), .value = value};
    }
    return mirror_alter(source, r->name, MIRROR_CREATE, settings, count);
}

// Steps 3 and 4. On failure, source->said has the reason.
static int hand_over(struct admin *source, struct reversal *r)
{
    int status = mirror_wait(source, r->name, r->limit_ms, until_read_only, r);
    if (status != ADMIN_OK)
        return status;
    r->here->muted = true;
    status = mirror_alter(r->here, r->name, MIRROR_PROMOTE, NULL, 0);
    r->here->muted = false;
    if (status == ADMIN_OK)
        status = mirror_wait(r->here, r->name, r->limit_ms, mirror_until_promoted, NULL);
    source->said = r->here->said;
    return status;
}

static int run_reversal(struct admin *source)
{
    static const struct view view = {
        .line =
            "reversed mirror {mirror}: this cluster takes the writes, and the old source follows {address}"};
    struct reversal *r = (struct reversal *)source->args.command;
    struct admin *here = r->here;
    bool exists = false,
         promoted = mirror_is(r->mirror, MIRROR_PROMOTED) || mirror_is(r->mirror, MIRROR_PROMOTING);
    int status = check_source(source, r, &exists);
    if (status != ADMIN_OK)
        return status;
    const mirror_topic_report *unmatched = promoted || exists ? NULL : first_unmatched(r->mirror);
    if (unmatched)
        return admin_refused(here,
                             "nothing was changed: topic " SLICE_FMT " no longer matches the mirror. Include "
                             "it with 'kraft-admin mirror alter'",
                             SLICE_ARG(unmatched->name));
    if (!promoted && !exists && mirror_wait(here, r->name, r->limit_ms, until_close_behind, NULL) != ADMIN_OK)
        return admin_refused(here, "nothing was changed: %s", here->said.text);
    if (!exists &&
        !admin_confirm(here, promoted ? "the old source becomes read-only, and moves what it accepted "
                                        "beyond the promotion to cutoff files."
                                      : "the source becomes read-only, and its clients must move here."))
        return admin_refused(here, "nothing was changed");
    if ((status = mirror_survey_one(here, r->name, &r->mirror)) != ADMIN_OK ||
        (status = create_failback(source, r, exists)) != ADMIN_OK)
        return status;
    if (!promoted && hand_over(source, r) != ADMIN_OK)
        return admin_refused(
            here,
            "%s. Neither cluster may be taking writes. Run this command again to go on. To "
            "cancel, run 'mirror resume %s' here, and only if that succeeds, 'mirror promote %s "
            "--force' at the source",
            source->said.text, r->name, r->name);
    if ((status = mirror_survey_one(here, r->name, &r->mirror)) != ADMIN_OK)
        return status;
    if (mirror_wait(source, r->name, r->limit_ms, until_following, r) != ADMIN_OK)
        return admin_refused(
            here,
            "this cluster takes writes, but the old source does not follow yet: %s. Run this "
            "command again to finish",
            source->said.text);
    if ((status = mirror_alter(here, r->name, MIRROR_DELETE, NULL, 0)) != ADMIN_OK)
        return status;
    return admin_print(here,
                       json_pack("{s:o, s:s, s:o}", "mirror", admin_text(slice_str(r->name)), "outcome",
                                 "reversed", "address", admin_text(slice_str(r->address))),
                       &view);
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

static void add_common_option(struct args *line, const char *name, const char *value)
{
    for (const struct args_option *o = line->program->options; value && o->name; o++)
        if (strncmp(o->name, name, strlen(name)) == 0)
            line->options[line->options_count++] = (struct args_given){o, value};
}

static int reverse(struct admin *a)
{
    struct reversal r = {
        .verb = {{.name = a->verb}, run_reversal}, .here = a, .name = admin_need(a, "mirror")};
    const char *profile = args_value(&a->args, "source-profile"),
               *file = args_value(&a->args, "source-config"),
               *servers = args_value(&a->args, "source-server");
    struct kp_metadata_response metadata;
    if (!r.name || !mirror_wait_limit(a, &r.limit_ms))
        return ADMIN_USAGE;
    if (profile && file)
        return admin_usage(a, "give either --source-profile or --source-config");
    int status = mirror_survey_one(a, r.name, &r.mirror);
    if (status != ADMIN_OK || (status = admin_metadata(a, NULL, &metadata)) != ADMIN_OK)
        return status;
    if (r.mirror->topics_count == 0)
        return admin_refused(a, "mirror %s has no topics yet; see 'kraft-admin mirror status %s'", r.name,
                             r.name);
    r.cluster_id = metadata.cluster_id;
    r.address = args_flag(&a->args, "address") ? args_value(&a->args, "address") : own_address(a, &metadata);
    if (!servers && !profile)
        servers =
            arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(mirror_report_setting(r.mirror, MIRROR_SOURCE)));

    // An empty --command-config keeps the environment's login, which is this cluster's, from the source.
    struct args line = {.program = a->args.program, .command = &r.verb.command};
    add_common_option(&line, "bootstrap-server", servers);
    add_common_option(&line, "profile", profile);
    add_common_option(&line, "command-config", profile || file ? file : "");
    add_common_option(&line, "timeout", args_value(&a->args, "timeout"));
    add_common_option(&line, "retry-connect", args_value(&a->args, "retry-connect"));
    return admin_run(&line);
}

static const struct args_option options[] = {
    MIRROR_NAME_OPTION,
    {"source-profile", "NAME", "reach the source with this profile"},
    {"source-config", "FILE", "or with these client properties (default: no login)"},
    {"source-server", "HOST:PORT", "and at this address (default: the profile's, else the mirror's)"},
    {"address", "HOST:PORT",
     "where the source's brokers reach this cluster (default: its advertised addresses)"},
    {"credentials", "NAME", "they connect with the keys kraft.mirror.NAME.* of their config files"},
    MIRROR_WAIT_OPTION,
    ADMIN_YES_OPTION,
    {0}};

const struct admin_verb mirror_reverse_verbs[] = {
    {{.name = "mirror reverse",
      .positional = "MIRROR",
      .refuses_repeats = true,
      .purpose = "make this cluster the writable one, and its source the mirror",
      .options = options,
      .details =
          "Run it on the cluster that has the mirror; the source must be Kraft. It makes the source "
          "read-only, promotes the mirror and moves it to the source, which keeps its data. If the mirror "
          "was promoted before, the source moves what this cluster lacks to cutoff files, for 'replay'. "
          "After an interruption, run it again.",
      .example = "kraft-admin -P west mirror reverse dr --source-profile east"},
     reverse},
    {.run = NULL},
};
