// SPDX-License-Identifier: Apache-2.0
// Asks the brokers about mirrors, sends changes, and waits for their outcome.
#include "core/protocol/gen/alter_mirror_response.h"
#include "core/protocol/gen/describe_mirrors_request.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/mirror/mirror.h"
#include "tools/kraft-admin/text/units.h"

#define SPREAD_MS 3000 // for a change to reach the brokers
#define SPREAD_POLL_MS 20
#define WRITERS_MS 3000 // for the two rounds that confirm a topic as writable twice
#define WRITERS_POLL_MS 250

// Of one mirror, among the brokers that answer. A broker that lacks the mirror counts as -1.
struct versions {
    int64_t lowest, highest;
};

static void note_version(struct versions *v, const mirrors_report *r)
{
    int64_t version = r->mirrors_count > 0 ? r->mirrors[0].version : -1;
    v->lowest = version < v->lowest ? version : v->lowest;
    v->highest = version > v->highest ? version : v->highest;
}

// A broker that lacks the mirror has answered too.
static bool is_refusal(const mirrors_report *r)
{
    return r->error_code != KE_NONE && r->error_code != KE_RESOURCE_NOT_FOUND;
}

static struct admin_result survey(struct admin *a, const char *name, mirrors_report *out,
                                  struct versions *versions)
{
    const struct kp_describe_mirrors_request q = {.name = slice_str(name)};
    *versions = (struct versions){INT64_MAX, -1};
    struct admin_result result = admin_call_controller(a, ADMIN_NEEDED, KP_API_DESCRIBE_MIRRORS, &q, out);
    if (result.failed)
        return result;
    if (is_refusal(out))
        return admin_failure_of_refusal(a, SLICE_LIT("cluster"), out->error_code, out->error_message);
    note_version(versions, out);
    if (out->mirrors_count == 0)
        return ADMIN_SUCCESS;
    int err = kclient_refresh(a->client, &a->err);
    if (err != 0)
        return admin_failure_of_call(a, err);
    const struct admin_patience brief = {.limits.dial_ms = ADMIN_OPTIONAL_DIAL_MS, .is_optional = true};
    const struct kclient_node_call *call =
        a->client->brokers_count > 1 ? admin_ask_all(a, brief, KP_API_DESCRIBE_MIRRORS, &q) : NULL;
    for (; call; call = call->next) {
        mirrors_report r;
        if (admin_answer(a, call, &r) != 0 || is_refusal(&r))
            continue;
        note_version(versions, &r);
        mirror_report_merge(out, call->node, &r);
    }
    return ADMIN_SUCCESS;
}

struct admin_result mirror_survey(struct admin *a, const char *name, mirrors_report *out)
{
    struct versions ignored;
    return survey(a, name, out, &ignored);
}

static bool has_pending_check(const mirrors_report *r)
{
    for (int32_t i = 0; i < r->mirrors_count; i++)
        if (mirror_report_writers_check(&r->mirrors[i]) == WRITERS_PENDING)
            return true;
    return false;
}

struct admin_result mirror_survey_checked(struct admin *a, const char *name, mirrors_report *out)
{
    int64_t until = kclient_now_ms() + (a->timeout_ms < WRITERS_MS ? a->timeout_ms : WRITERS_MS);
    struct admin_result result = mirror_survey(a, name, out);
    while (!result.failed && has_pending_check(out) && kclient_now_ms() < until) {
        sleep_ms(WRITERS_POLL_MS);
        result = mirror_survey(a, name, out);
    }
    return result;
}

struct admin_result mirror_require(struct admin *a, const mirrors_report *r, const char *name,
                                   const mirror_report **out)
{
    *out = mirror_report_find(r, slice_str(name));
    if (*out)
        return ADMIN_SUCCESS;
    return admin_failure(
        a,
        "this cluster has no mirror %s. A mirror belongs to the cluster that holds the copies, "
        "where 'kraft-admin mirror status' lists it",
        name);
}

struct admin_result mirror_survey_one(struct admin *a, const char *name, const mirror_report **out)
{
    mirrors_report r;
    struct admin_result result = mirror_survey(a, name, &r);
    return !result.failed ? mirror_require(a, &r, name, out) : result;
}

json_t *mirror_names(struct admin *a)
{
    json_t *names = json_array();
    const struct kp_describe_mirrors_request all = {.name = SLICE_NULL};
    mirrors_report r;
    if (admin_call(a, KP_API_DESCRIBE_MIRRORS, &all, &r) == 0)
        for (int32_t i = 0; i < r.mirrors_count; i++)
            json_array_append_new(names, admin_text(r.mirrors[i].name));
    return names;
}

// Keeps no response. False if the cluster does not tell.
static bool read_versions(struct admin *a, const char *name, struct versions *out)
{
    struct arena kept = a->arena;
    mirrors_report ignored;
    arena_init(&a->arena);
    bool answered = !survey(a, name, &ignored, out).failed;
    arena_fini(&a->arena);
    a->arena = kept;
    return answered;
}

int mirror_send(struct admin *a, const struct kp_alter_mirror_request *q, int64_t *switch_id)
{
    const char *name = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(q->name));
    struct kp_alter_mirror_response r;
    struct versions before, now;
    bool known = read_versions(a, name, &before);
    int status = admin_report(a, admin_call_controller(a, ADMIN_NEEDED, KP_API_ALTER_MIRROR, q, &r));
    if (status != ADMIN_OK)
        return status;
    if (known && q->action == MIRROR_CREATE && before.highest < 0)
        admin_settle_repeated(a, &r.error_code, KE_DUPLICATE_RESOURCE);
    if (known && q->action == MIRROR_DELETE && before.highest >= 0)
        admin_settle_repeated(a, &r.error_code, KE_RESOURCE_NOT_FOUND);
    if (r.error_code)
        return admin_refusal(a,
                             r.error_code == KE_CLUSTER_AUTHORIZATION_FAILED ? SLICE_LIT("cluster") : q->name,
                             r.error_code, r.error_message);
    *switch_id = r.switch_id;
    bool is_repeated = q->action != MIRROR_GIVE && r.switch_id >= 0 && r.switch_id <= before.lowest;
    for (int64_t until = kclient_now_ms() + SPREAD_MS; known && !is_repeated && kclient_now_ms() < until;
         sleep_ms(SPREAD_POLL_MS))
        if (!read_versions(a, name, &now) || now.lowest > before.highest ||
            (now.highest < 0 && before.highest >= 0))
            break;
    return ADMIN_OK;
}

int mirror_alter(struct admin *a, const char *name, enum mirror_action action, mirror_setting *settings,
                 int32_t count)
{
    const struct kp_alter_mirror_request q = {
        .name = slice_str(name), .action = (int8_t)action, .settings = settings, .settings_count = count};
    return mirror_send(a, &q, &(int64_t){0});
}

const char *mirror_first_failing(struct admin *a, const mirror_report *m,
                                 bool (*passes)(const mirror_partition_report *p))
{
    const char *first = NULL;
    int count = 0;
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++) {
        for (const mirror_partition_report *p = t->partitions; p < t->partitions + t->partitions_count; p++) {
            if (passes(p) || count++ > 0)
                continue;
            struct slice state = p->leader_id < 0 ? SLICE_LIT("offline")
                                 : slice_equal_str(p->state, "unknown")
                                     ? SLICE_LIT("not reported by its leader")
                                     : p->state;
            first = arena_printf(&a->arena, SLICE_FMT "-%d is " SLICE_FMT "%s" SLICE_FMT, SLICE_ARG(t->name),
                                 p->partition_index, SLICE_ARG(state), p->reason.len > 0 ? ": " : "",
                                 SLICE_ARG(p->reason));
        }
    }
    return count > 1 ? arena_printf(&a->arena, "%s (and %d more partition%s)", first, count - 1,
                                    count == 2 ? "" : "s")
                     : first;
}

struct wait {
    const char *name;
    mirror_obstacle *obstacle;
    void *data;
};

static enum waiting_outcome check(struct admin *a, void *data, struct admin_result *result)
{
    const struct wait *w = data;
    const mirror_report *m;
    bool hopeless = false;
    if ((*result = mirror_survey_one(a, w->name, &m)).failed)
        return WAITING_AGAIN; // a broker may be restarting, or behind
    const char *obstacle = w->obstacle(a, m, w->data, &hopeless);
    if (!obstacle)
        return WAITING_DONE;
    *result = admin_failure(a, "%s", obstacle);
    return hopeless ? WAITING_FAILED : WAITING_AGAIN;
}

struct admin_result mirror_wait(struct admin *a, const char *name, int64_t limit_ms,
                                mirror_obstacle *obstacle, void *data)
{
    return waiting_poll(a, limit_ms, check, &(struct wait){name, obstacle, data});
}

struct round_wait {
    const char *name;
    int64_t began_ms;
};

static enum waiting_outcome check_round(struct admin *a, void *data, struct admin_result *result)
{
    const struct round_wait *w = data;
    const mirror_report *m;
    int64_t waited_ms = kclient_now_ms() - w->began_ms; // before the question, which may take long
    if ((*result = mirror_survey_one(a, w->name, &m)).failed)
        return WAITING_AGAIN;
    if (m->sync_age_ms >= 0 && m->sync_age_ms + 1 < waited_ms)
        return WAITING_DONE;
    struct slice why = m->problems_count > 0 ? m->problems[0]
                                             : SLICE_LIT("the mirror has not compared configs and ACLs yet");
    *result = admin_failure(a, SLICE_FMT, SLICE_ARG(why));
    return WAITING_AGAIN;
}

struct admin_result mirror_wait_for_round(struct admin *a, const char *name, int64_t limit_ms)
{
    return waiting_poll(a, limit_ms, check_round, &(struct round_wait){name, kclient_now_ms()});
}

static void add_common_option(struct args *line, const char *name, const char *value)
{
    for (const struct args_option *o = line->program->options; value && o->name; o++)
        if (strncmp(o->name, name, strlen(name)) == 0)
            line->options[line->options_count++] = (struct args_given){o, value};
}

// An empty --command-config keeps the environment's login, which is this cluster's, from the source.
int mirror_run_at_source(struct admin *a, const mirror_report *m, const struct admin_verb *verb)
{
    const char *profile = args_value(&a->args, "source-profile");
    const char *file = args_value(&a->args, "source-config");
    const char *servers = args_value(&a->args, "source-server");
    if (profile && file)
        return admin_usage(a, "give either --source-profile or --source-config");
    if (!servers && !profile)
        servers = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(mirror_report_setting(m, MIRROR_SOURCE)));
    struct args line = {.program = a->args.program, .command = &verb->command};
    add_common_option(&line, "bootstrap-server", servers);
    add_common_option(&line, "profile", profile);
    add_common_option(&line, "command-config", profile || file ? file : "");
    add_common_option(&line, "timeout", args_value(&a->args, "timeout"));
    add_common_option(&line, "retry-connect", args_value(&a->args, "retry-connect"));
    return admin_run(&line);
}
