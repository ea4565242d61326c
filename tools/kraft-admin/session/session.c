// SPDX-License-Identifier: Apache-2.0
// Runs one command: reads the common options, connects unless the command does that itself, and cleans up.
#include "tools/cli/terminal.h"
#include "tools/kraft-admin/session/habits.h"
#include "tools/kraft-admin/session/impact_report.h"
#include "tools/kraft-admin/session/profile.h"
#include "tools/kraft-admin/session/watch.h"
#include "tools/kraft-admin/text/row_order.h"
#include "tools/kraft-admin/text/units.h"

#define CONNECT_PAUSE_MS 200 // between attempts of --retry-connect
#define SECONDS_MAX 86400    // of --timeout and --retry-connect

struct admin_session {
    struct config_values properties;  // of the client
    struct kclient_security security; // made from them
    struct kclient_options options;   // of every connection
    const char *servers;              // the bootstrap list, in the arena of `properties`; NULL until loaded
    int64_t retry_seconds;            // --retry-connect
};

static int load_settings(struct admin *a, struct admin_patience patience, struct admin_session *s)
{
    struct settings_review review = {.arena = &a->arena};
    const char *servers = profile_resolve(a, &s->properties, &review);
    bool loaded = servers && kclient_security_of_client(&s->security, &s->properties, &review, &a->err) == 0;
    if (!patience.is_optional)
        profile_warn(a, &review);
    if (!loaded)
        return ERR_INVALID;
    s->servers = arena_printf(&s->properties.arena, "%s", servers);
    if (args_value(&a->args, "client-id"))
        s->options.client_id = args_value(&a->args, "client-id");
    else if (config_values_get(&s->properties, "client.id").len > 0)
        s->options.client_id = (const char *)config_values_get(&s->properties, "client.id").data;
    return 0;
}

// A broker that is starting answers before it is unfenced, and can do nothing for a client until then.
static int find_live_broker(struct admin *a)
{
    int rc = kclient_refresh(a->client, &a->err);
    if (rc == ERR_UNSUPPORTED) // a controller
        return 0;
    return rc || a->client->brokers_count > 0 ? rc : err_set(&a->err, ERR_REFUSED, "no broker is ready");
}

static int open_client(struct admin *a, const struct admin_session *s)
{
    for (int64_t deadline = kclient_now_ms() + 1000 * s->retry_seconds;; sleep_ms(CONNECT_PAUSE_MS)) {
        int rc = kclient_open(&a->client, s->servers, &s->options, &a->err);
        if (rc == 0 && s->retry_seconds > 0 && (rc = find_live_broker(a)) != 0)
            admin_disconnect(a);
        if (rc == 0 || rc == ERR_INVALID || rc == ERR_LOGIN || kclient_now_ms() >= deadline)
            return rc;
    }
}

struct admin_result admin_connect(struct admin *a, struct admin_patience patience)
{
    if (a->client)
        return ADMIN_SUCCESS;
    a->session->options.timeout_ms = a->timeout_ms;
    int rc = a->session->servers ? 0 : load_settings(a, patience, a->session);
    rc = rc ? rc : open_client(a, a->session);
    return rc == ERR_INVALID ? admin_failure_of_usage(a, "%s", a->err.text)
           : rc              ? admin_failure_of_call(a, rc)
                             : ADMIN_SUCCESS;
}

void admin_disconnect(struct admin *a)
{
    kclient_close(a->client);
    a->client = NULL;
}

const struct config_values *admin_properties(const struct admin *a)
{
    return &a->session->properties;
}

// Shows on standard error what the command would delete, and asks. Returns ADMIN_OK to go on.
static int preview(struct admin *a, const struct admin_verb *v)
{
    FILE *output = stdout;
    bool json = a->json;
    if (!args_add(&a->args, "dry-run", NULL))
        return admin_usage(a, "too many names and options");
    stdout = stderr;
    a->json = false;
    int status = v->run(a);
    a->args.options_count--;
    a->json = json;
    stdout = output;
    bool agreed = status == ADMIN_OK && impact_report_confirm(a);
    json_array_clear(a->destroys);
    if (agreed || status == ADMIN_USAGE)
        return status;
    (void)admin_refused(a, "nothing was deleted");
    return status == ADMIN_OK ? ADMIN_REFUSED : status;
}

// Only the answer tells its columns. A change has been made by then, so it keeps its status.
static int check_order(struct admin *a, int status)
{
    json_t *columns = row_order_end();
    if (!columns)
        return status;
    const char *names = "";
    for (void *it = json_object_iter(columns); it; it = json_object_iter_next(columns, it))
        names = arena_printf(&a->arena, "%s%s%s", names, *names ? ", " : "", json_object_iter_key(it));
    json_decref(columns);
    (void)admin_refused(a, "the rows are not sorted: --sort takes one of %s", names);
    return status != ADMIN_OK || habits_changes(&a->args) || a->round != ADMIN_FIRST_ROUND ? status
                                                                                           : ADMIN_USAGE;
}

static int run_verb(struct admin *a)
{
    const struct admin_verb *v = (const struct admin_verb *)a->args.command;
    unsigned flags = v->command.flags;
    int status = flags & ADMIN_OFFLINE ? ADMIN_OK : admin_report(a, admin_connect(a, ADMIN_NEEDED));
    if (status == ADMIN_OK && (flags & ADMIN_DELETES) && admin_may_ask(a) && !admin_is_dry(a))
        status = preview(a, v);
    if (status == ADMIN_OK)
        status = v->run(a);
    if (!a->json && (admin_is_dry(a) || args_flag(&a->args, "plan")))
        impact_report_print(a, stdout);
    json_decref(a->destroys);
    json_decref(a->names);
    return status;
}

static int run_once(struct admin *a)
{
    unsigned flags = a->args.command->flags;
    table_set_screen((struct table_screen){.width = args_flag(&a->args, "wide") ? 0 : terminal_size().columns,
                                           .keeps_all = habits_changes(&a->args) || !(flags & ADMIN_TABLES)});
    row_order_begin(args_value(&a->args, "sort"));
    return check_order(a, run_verb(a));
}

// Completion and the session to a mirror's source are verbs without these flags, inside another command.
static int dispatch(struct admin *a)
{
    if (!(a->args.command->flags & (ADMIN_TABLES | ADMIN_CHANGES)))
        return run_verb(a);
    int status = habits_check(a);
    if (status != ADMIN_OK)
        return status;
    return args_flag(&a->args, "watch") ? watch_run(a, run_once) : run_once(a);
}

int admin_run(const struct args *args)
{
    const struct admin_verb *v = (const struct admin_verb *)args->command;
    struct admin_session s = {.options = {.client_id = "kraft-admin", .security = &s.security}};
    struct admin a = {
        .args = *args, .verb = v->command.name, .json = args_is(args, "output", "json"), .session = &s};
    int64_t seconds;
    if (!args_number(&a.args, "timeout", 1, SECONDS_MAX, 30, &seconds) ||
        !args_number(&a.args, "retry-connect", 0, SECONDS_MAX, 0, &s.retry_seconds))
        return admin_usage(&a, "%s", a.args.error);
    a.timeout_ms = (int)seconds * 1000;
    a.patient = args_flag(args, "timeout") || args_flag(args, "retry-connect") || args_flag(args, "wait");
    config_values_init(&s.properties);
    arena_init(&a.arena);
    int status = dispatch(&a);
    admin_disconnect(&a);
    kclient_security_fini(&s.security);
    config_values_fini(&s.properties);
    arena_fini(&a.arena);
    return status == ADMIN_OK ? admin_flush(&a) : status;
}
