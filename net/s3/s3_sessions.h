// SPDX-License-Identifier: Apache-2.0
// The sessions of one store, each with a connection, and how many of them the store takes; for this folder
// only.
//
// A store may limit the connections of a client, and no store tells its limit. Those that it has accepted
// stay open, so a refused request that dials again is refused again. The rule is therefore:
//
// - A session that the store has turned away is closed, and the limit falls to the number of the others.
// - At the limit, a request waits for one of those.
// - While requests wait and none is turned away, the limit rises by ever larger steps, since the trouble may
//   have been a passing one.
#ifndef KRAFT_NET_S3_S3_SESSIONS_H
#define KRAFT_NET_S3_S3_SESSIONS_H

#include "core/base/mutex.h"
#include "net/http_session.h"

#define S3_SESSIONS_MAX 512 // a restore uses as many at once

struct s3_sessions {
    struct mutex lock; // guards the rest
    pthread_cond_t released;
    struct http_session *idle[S3_SESSIONS_MAX];
    unsigned idle_count;
    unsigned open_count; // idle, in use or being opened
    unsigned limit;      // of that; 1 to S3_SESSIONS_MAX
    unsigned rise;       // of the limit, at `rises_at`
    mono_us rises_at;
};

enum s3_session_end { S3_SESSION_SERVED, S3_SESSION_TURNED_AWAY };

void s3_sessions_init(struct s3_sessions *s);
void s3_sessions_fini(struct s3_sessions *s); // none may be in use
// May wait. Returns 0, ERR_CANCELED or an error of http_session_open. Any thread.
int s3_sessions_acquire(struct s3_sessions *s, struct http_cancel cancel, struct http_session **out,
                        struct errmsg *msg);
void s3_sessions_release(struct s3_sessions *s, struct http_session *session, enum s3_session_end end);

#endif
