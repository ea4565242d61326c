// SPDX-License-Identifier: Apache-2.0
// The threads of kraft-admin bench: their life, their connection and how they report failures.
#ifndef KRAFT_TOOLS_ADMIN_BENCH_WORKER_H
#define KRAFT_TOOLS_ADMIN_BENCH_WORKER_H

#include "tools/kraft-admin/bench/bench.h"

// For the main thread, with the run's lock held. Starts the worker or updates its address. Returns 0 or an
// ERR_ code in a->err.
int bench_worker_ensure(struct bench *b, enum bench_role role, const struct kclient_broker *broker,
                        int32_t connection);
// For the main thread, without the lock.
void bench_workers_collect(struct bench *b); // moves the workers' meters into the run's
void bench_workers_stop(struct bench *b);    // joins, collects and frees them

// The bodies of the threads. They return once the run is stopping.
void bench_produce(struct bench_worker *w);
void bench_consume(struct bench_worker *w);

// Connects if necessary and picks the API's version. Returns 0 or an ERR_ code in w->err.
int bench_worker_connect(struct bench_worker *w, int api_key, int version_max, int *version);
// Closes the connection after the error in w->err, and ends the run if a retry cannot help.
void bench_worker_disconnect(struct bench_worker *w, int rc);
// Whether the run is stopping, or the oldest request waits for a broker that has been replaced as leader.
bool bench_worker_is_cancelled(void *worker);
void bench_sleep_until(int64_t ns);

// The rest needs the run's lock.
static inline bool bench_worker_owns(const struct bench_worker *w, const struct bench_partition *p)
{
    return p->leader == w->broker && p->connection == w->connection;
}
// Notes that the partition's request failed with `rc` and w->err, and delays the next attempt.
void bench_worker_retry(struct bench_worker *w, struct bench_partition *p, int rc);
// Handles a partition's error code: retries, or ends the run.
void bench_worker_refused(struct bench_worker *w, struct bench_partition *p, int error, struct slice message);
void bench_worker_fail(struct bench_worker *w); // ends the run with w->err

#endif
