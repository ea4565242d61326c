// SPDX-License-Identifier: Apache-2.0
// A stack of idle sessions, and a limit that follows the store's refusals.
#include "net/s3/s3_sessions.h"

#include <time.h>

#include "core/base/lock_rank.h"
#include "net/s3/xml.h"

#define RISE_US 250000 // between two rises of the limit
#define WAIT_US 90000  // between two looks at a cancellation

void s3_sessions_init(struct s3_sessions *s)
{
    *s = (struct s3_sessions){.limit = S3_SESSIONS_MAX};
    pthread_condattr_t attributes;
    (void)pthread_condattr_init(&attributes);
    (void)pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC); // that of http_clock
    (void)pthread_cond_init(&s->released, &attributes);
    (void)pthread_condattr_destroy(&attributes);
    mutex_init(&s->lock, LOCK_S3_SESSIONS);
}

void s3_sessions_fini(struct s3_sessions *s)
{
    for (unsigned i = 0; i < s->idle_count; i++)
        http_session_close(s->idle[i]);
    (void)pthread_cond_destroy(&s->released);
    mutex_fini(&s->lock);
}

static bool is_exhausted(const struct s3_sessions *s)
{
    return s->idle_count == 0 && s->open_count >= s->limit;
}

static void await_room(struct s3_sessions *s)
{
    mono_us now = http_clock(), until = now + WAIT_US;
    if (now < s->rises_at || s->limit == S3_SESSIONS_MAX) {
        const struct timespec end = {(time_t)(until / 1000000), (long)(until % 1000000) * 1000};
        (void)pthread_cond_timedwait(&s->released, &s->lock.m, &end);
        return;
    }
    s->limit = s->limit + s->rise < S3_SESSIONS_MAX ? s->limit + s->rise : S3_SESSIONS_MAX;
    s->rise *= 2;
    s->rises_at = now + RISE_US;
}

static void give_place_back(struct s3_sessions *s)
{
    mutex_lock(&s->lock);
    s->open_count--;
    mutex_unlock(&s->lock);
}

int s3_sessions_acquire(struct s3_sessions *s, struct http_cancel cancel, struct http_session **out,
                        struct errmsg *msg)
{
    mutex_lock(&s->lock);
    while (is_exhausted(s) && !cancel.is_set(cancel.data))
        await_room(s);
    bool is_canceled = is_exhausted(s);
    *out = s->idle_count > 0 ? s->idle[--s->idle_count] : NULL;
    s->open_count += !*out && !is_canceled;
    mutex_unlock(&s->lock);
    if (is_canceled)
        return err_set(msg, ERR_CANCELED, "canceled");
    if (*out)
        return 0;
    int err = xml_load(msg); // without it, a missing object could not be told from other errors
    err = err != 0 ? err : http_session_open(out, msg);
    if (err != 0)
        give_place_back(s);
    return err;
}

void s3_sessions_release(struct s3_sessions *s, struct http_session *session, enum s3_session_end end)
{
    if (end == S3_SESSION_TURNED_AWAY)
        http_session_close(session);
    mutex_lock(&s->lock);
    if (end == S3_SESSION_TURNED_AWAY) {
        s->open_count--;
        s->limit = s->open_count > 0 ? s->open_count : 1;
        s->rise = 1;
        s->rises_at = http_clock() + RISE_US;
    } else {
        s->idle[s->idle_count++] = session;
    }
    (void)pthread_cond_signal(&s->released);
    mutex_unlock(&s->lock);
}
