// SPDX-License-Identifier: Apache-2.0
// Watches the voters, over a second connection, while a forwarded request waits.
#include "tools/kraft-admin/session/no_quorum.h"

#include "core/base/strbuf.h"
#include "core/protocol/gen/describe_voters_request.h"

#define FIRST_LOOK_MS 1000 // most elections are over by then
#define NEXT_LOOK_MS 3000
#define SURVEY_TIMEOUT_MS 4000 // the server waits two seconds for a silent voter

typedef struct kp_describe_voters_response_voter voter;

static int32_t count_answering(const struct kp_describe_voters_response *r)
{
    int32_t count = 0;
    for (int32_t i = 0; i < r->voters_count; i++)
        count += slice_is_null(r->voters[i].error);
    return count;
}

static bool lacks_majority(const struct kp_describe_voters_response *r)
{
    return count_answering(r) <= r->voters_count / 2;
}

// Only --initial-controllers gives a directory id to a voter with an empty log.
static bool has_never_formed(const struct kp_describe_voters_response *r)
{
    for (const voter *v = r->voters; v < r->voters + r->voters_count; v++)
        if (slice_is_null(v->error) && (v->log_end_offset != 0 || uuid_is_zero(v->directory_id)))
            return false;
    return count_answering(r) > 0;
}

// A voter with a mistake in its set-up, which explains the missing leader better than silent voters do; or
// NULL.
static const voter *find_refused(const struct kp_describe_voters_response *r)
{
    for (const voter *v = r->voters; v < r->voters + r->voters_count; v++)
        if (!slice_is_null(v->refusal) && (!slice_is_null(v->error) || !lacks_majority(r)))
            return v;
    return NULL;
}

bool no_quorum_is_refused(const struct kp_describe_voters_response *r, const voter *v)
{
    return !slice_is_null(v->refusal) && find_refused(r) != NULL;
}

static void explain(const struct kp_describe_voters_response *r, struct errmsg *out)
{
    struct strbuf missing;
    strbuf_init(&missing);
    for (const voter *v = r->voters; v < r->voters + r->voters_count; v++)
        if (!slice_is_null(v->error))
            strbuf_printf(&missing, "%s%d (" SLICE_FMT ":%u: " SLICE_FMT ")", missing.len ? ", " : "",
                          v->node_id, SLICE_ARG(v->host), v->port, SLICE_ARG(v->error));
    const voter *refused = find_refused(r);
    if (refused)
        (void)err_set(out, ERR_TIMEOUT,
                      "no active controller: check the cluster id, the voters and the security settings of "
                      "each node. Voter %d at " SLICE_FMT ":%u: " SLICE_FMT,
                      refused->node_id, SLICE_ARG(refused->host), refused->port, SLICE_ARG(refused->refusal));
    else if (lacks_majority(r) && has_never_formed(r))
        (void)err_set(
            out, ERR_TIMEOUT,
            "no active controller: %d of %d voters answer, and none of them has had a leader yet. "
            "Start these controllers: %.200s. Only if this cluster has never run and they do, "
            "move their directories away and format all of them again with one --initial-controllers list",
            count_answering(r), r->voters_count, strbuf_text(&missing));
    else if (lacks_majority(r))
        (void)err_set(
            out, ERR_TIMEOUT,
            "no active controller: %d of %d voters answer, and a majority is %d. Start these "
            "controllers: %.260s. If their disks are lost, do not format them: run kraft-format recover "
            "--config FILE --dry-run on a stopped controller (recovery.md)",
            count_answering(r), r->voters_count, r->voters_count / 2 + 1, strbuf_text(&missing));
    else
        (void)err_set(
            out, ERR_TIMEOUT,
            "no controller says that it is active, although %d of %d voters answer. If this lasts, check "
            "their logs and whether they can reach each other",
            count_answering(r), r->voters_count);
    strbuf_fini(&missing);
}

bool no_quorum_find(struct admin *a, const struct kclient_conn *conn)
{
    struct kp_describe_voters_response *r = arena_alloc(&a->arena, sizeof *r);
    struct kclient_options options = a->client->opts;
    struct kclient_conn *second = NULL;
    struct errmsg ignored;
    options.timeout_ms = SURVEY_TIMEOUT_MS;
    bool known = kclient_dial(&second, conn->host, conn->port, &options, &ignored) == 0 &&
                 kclient_call(second, KP_API_DESCRIBE_VOTERS, -1, &(struct kp_describe_voters_request){0}, r,
                              &a->arena, &ignored) == 0 &&
                 r->error_code == KE_NONE && r->voters_count > 0;
    kclient_hangup(second);
    a->no_quorum = known && (r->leader_id < 0 || lacks_majority(r)) ? r : NULL;
    if (a->no_quorum)
        explain(r, &a->err);
    return a->no_quorum != NULL;
}

bool no_quorum_is_lost(const struct admin *a)
{
    return a->no_quorum && lacks_majority(a->no_quorum);
}

bool no_quorum_ends_retries(struct admin *a, struct admin_patience patience, int64_t since_ms)
{
    struct errmsg failure = a->err;
    struct kclient_conn *conn = NULL;
    int64_t now = kclient_now_ms();
    if (a->patient || a->majority_lost || now - since_ms < FIRST_LOOK_MS ||
        now - a->voters_seen_ms < NEXT_LOOK_MS)
        return a->majority_lost;
    a->voters_seen_ms = now;
    a->majority_lost =
        kclient_any(a->client, &conn, NULL) == 0 && no_quorum_find(a, conn) && lacks_majority(a->no_quorum);
    a->no_quorum = NULL; // the caller may reset the arena
    if (a->majority_lost)
        admin_notice(a, patience, "%s", failure.text);
    else
        a->err = failure;
    return a->majority_lost;
}

bool no_quorum_applies(const struct kclient_conn *conn, int api_key)
{
    return kp_api_find(api_key)->forwarded && kclient_version(conn, api_key, -1) >= 0 &&
           kclient_version(conn, KP_API_DESCRIBE_VOTERS, -1) >= 0;
}

static bool wait_until(struct kclient_conn *conn, int64_t ms, int64_t deadline_ms)
{
    return kclient_wait_response(conn, (ms < deadline_ms ? ms : deadline_ms) * 1000000);
}

// False if the caller should give up.
static bool await_response(struct admin *a, struct admin_patience patience, struct kclient_conn *conn)
{
    int64_t deadline = kclient_now_ms() + kclient_timeout_ms(&conn->opts, patience.limits);
    bool told = false;
    for (int pause = FIRST_LOOK_MS; !wait_until(conn, kclient_now_ms() + pause, deadline);
         pause = NEXT_LOOK_MS) {
        bool hopeless = no_quorum_find(a, conn) && lacks_majority(a->no_quorum);
        if (wait_until(conn, 0, 0))
            return true;
        if ((hopeless && (patience.impatient || (told && !a->patient))) || kclient_now_ms() >= deadline)
            return false;
        int64_t left_ms = a->patient ? deadline - kclient_now_ms() : NEXT_LOOK_MS; // for a quick restart
        if (hopeless && !told)
            admin_notice(a, patience, "%s. Waiting up to %lld s more", a->err.text,
                         (long long)(left_ms + 999) / 1000);
        told = told || hopeless;
    }
    return true;
}

int no_quorum_call(struct admin *a, struct admin_patience patience, struct kclient_conn *conn, int api_key,
                   const void *request, void *response)
{
    int version = kclient_version(conn, api_key, -1);
    patience.impatient |= a->impatient;
    a->no_quorum = NULL;
    int rc = kclient_send(conn, api_key, version, request, &a->err);
    if (rc != 0)
        return rc;
    if (await_response(a, patience, conn)) {
        rc = kclient_receive(conn, api_key, version, response, &a->arena, &a->err);
    } else {
        rc = err_set(&a->err, ERR_TIMEOUT, "%s:%u: no answer in time", conn->host, conn->port);
        kclient_hangup(conn);
        a->client->first = NULL;
    }
    if (rc == 0) {
        a->no_quorum = NULL;
        a->patient = true; // a command of several steps is not given up halfway
    }
    if (!a->no_quorum)
        return rc;
    if (!a->patient && !patience.impatient)
        admin_notice(
            a, patience,
            "the request may still take effect if the quorum returns soon; --timeout waits for that");
    explain(a->no_quorum, &a->err); // a broker closes the connection when it gives up forwarding
    return ERR_TIMEOUT;
}
