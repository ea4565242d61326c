// SPDX-License-Identifier: Apache-2.0
// The sessions of viewers who have logged in.
#include "core/base/mem.h"
#include "core/monitor/reply.h"
#include "core/console/viewer.h"
#include "core/security/audit.h"
#include "core/security/scan.h"

#define SESSION_MS (8 * 3600 * 1000LL)
#define IDLE_US (30 * 60 * SECOND_US)
#define USER_SESSIONS_MAX 8 // so that one user cannot push out the others

struct viewers *viewers_of(struct monitor *m)
{
    if (!m->viewers) {
        m->viewers = mem_zalloc(sizeof *m->viewers);
        m->viewers->seed = node_random_u64(m->opts.node);
    }
    return m->viewers;
}

static void end_session(struct viewer_session *s)
{
    mem_free((void *)(uintptr_t)s->user.data);
    *s = (struct viewer_session){0};
}

void viewers_free(struct viewers *v)
{
    for (size_t i = 0; v && i < VIEWER_SESSIONS_MAX; i++)
        end_session(&v->sessions[i]);
    mem_free(v);
}

static struct slice stored_key(const struct image *image, const struct viewer_session *s)
{
    const struct image_scram *credential =
        sasl_is_scram(s->mechanism) ? image_scram(image_visible(image), (int8_t)s->mechanism, s->user) : NULL;
    return credential && credential->stored_key.len <= sizeof s->stored_key ? credential->stored_key
                                                                            : SLICE_NULL;
}

static bool is_over(const struct monitor *m, const struct viewer_session *s)
{
    struct slice key = stored_key(m->image, s);
    if (sasl_is_scram(s->mechanism) && (key.len == 0 || !slice_equal(key, slice_of(s->stored_key, key.len))))
        return true;
    return monitor_now(m) >= s->end || monitor_now(m) >= s->used + IDLE_US;
}

struct viewer_session *viewer_session_of(struct monitor *m, const struct http_call *call)
{
    struct slice id = slice_str(call->viewer);
    if (!m->viewers || !scan_prefix(&id, "Session "))
        return NULL;
    for (size_t i = 0; i < VIEWER_SESSIONS_MAX; i++) {
        struct viewer_session *s = &m->viewers->sessions[i];
        if (slice_is_null(s->user) || !scram_equal(slice_str(s->id), id))
            continue;
        if (!is_over(m, s))
            return s;
        end_session(s);
    }
    return NULL;
}

// A free slot or the least recently used one; for a user with many sessions, one of those.
static struct viewer_session *vacate_session(struct viewers *v, struct slice user)
{
    struct viewer_session *oldest = v->sessions, *own = NULL;
    unsigned owned = 0;
    for (struct viewer_session *s = v->sessions; s < v->sessions + VIEWER_SESSIONS_MAX; s++) {
        oldest = s->used < oldest->used ? s : oldest;
        if (slice_equal(s->user, user) && (owned++ == 0 || s->used < own->used))
            own = s;
    }
    struct viewer_session *slot = owned >= USER_SESSIONS_MAX ? own : oldest;
    end_session(slot);
    return slot;
}

void viewer_begin_session(struct monitor *m, struct http_call *call, const struct sasl_server *login,
                          const struct image *image)
{
    int64_t lifetime_ms = SESSION_MS, reauth_ms = login->policy->session_ms[login->mechanism];
    int64_t credential_ms = login->expires - node_wall(m->opts.node);
    if (reauth_ms > 0 && reauth_ms < lifetime_ms)
        lifetime_ms = reauth_ms;
    if (login->expires > 0 && credential_ms < lifetime_ms)
        lifetime_ms = credential_ms > 0 ? credential_ms : 0;
    struct viewer_session *s = vacate_session(viewers_of(m), login->user);
    *s =
        (struct viewer_session){.user = slice_of(mem_dup(login->user.data, login->user.len), login->user.len),
                                .mechanism = login->mechanism,
                                .used = monitor_now(m),
                                .end = monitor_now(m) + (mono_us)lifetime_ms * 1000};
    uint8_t random[VIEWER_ID_BYTES];
    node_random(m->opts.node, random, sizeof random);
    (void)base64_encode(BASE64_URL, slice_of(random, sizeof random), s->id);
    struct slice key = stored_key(image, s);
    if (key.len > 0)
        memcpy(s->stored_key, key.data, key.len);
    struct request_context ctx = viewer_context(m, call, s);
    audit_change(m->server->log, &ctx, "console login", "mechanism=%s", sasl_mechanism_name(s->mechanism));
    reply_json(call, 200,
               json_pack("{s:s, s:o, s:I}", "session", s->id, "user", reply_string(s->user), "lifetime_ms",
                         (json_int_t)lifetime_ms));
}

void viewer_log_out(struct monitor *m, struct http_call *call)
{
    struct viewer_session *s = viewer_session_of(m, call);
    if (s) {
        struct request_context ctx = viewer_context(m, call, s);
        audit_change(m->server->log, &ctx, "console logout", "mechanism=%s",
                     sasl_mechanism_name(s->mechanism));
        end_session(s);
    }
    reply_json(call, 200, json_object());
}
