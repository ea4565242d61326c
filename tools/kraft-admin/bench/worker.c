// SPDX-License-Identifier: Apache-2.0
// Starts and stops the threads of kraft-admin bench, and handles the failures common to both roles.
#include "tools/kraft-admin/bench/worker.h"

#include <sys/prctl.h>
#include <time.h>

#include "core/base/mem.h"

#define RETRY_PAUSE_NS (20 * NS_PER_MS)
#define DEPOSED_GRACE_NS NS_PER_S // a live former leader answers its open requests within this time

static void *work(void *worker)
{
    struct bench_worker *w = worker;
    (void)prctl(PR_SET_TIMERSLACK, 1); // the default would add 50 microseconds to every latency
    if (w->role == BENCH_PRODUCER)
        bench_produce(w);
    else
        bench_consume(w);
    kclient_hangup(w->conn);
    arena_fini(&w->arena);
    return NULL;
}

static void worker_free(struct bench_worker *w)
{
    kclient_identity_close(&w->security);
    pthread_mutex_destroy(&w->meter_lock);
    mem_free(w);
}

int bench_worker_ensure(struct bench *b, enum bench_role role, const struct kclient_broker *broker,
                        int32_t connection)
{
    struct errmsg *err = &b->a->err;
    for (int32_t i = 0; i < b->workers_count; i++) {
        struct bench_worker *w = b->workers[i];
        if (w->role == role && w->broker == broker->id && w->connection == connection) {
            w->address = *broker;
            return 0;
        }
    }
    if (b->workers_count == BENCH_WORKERS_MAX)
        return err_set(err, ERR_INVALID,
                       "more than %d connections are needed: lower --connections or --partitions",
                       BENCH_WORKERS_MAX);
    struct bench_worker *w = mem_zalloc(sizeof *w);
    w->b = b;
    w->role = role;
    w->broker = broker->id;
    w->connection = connection;
    w->address = *broker;
    w->security = *b->client.security;
    w->security.identity = NULL;
    pthread_mutex_init(&w->meter_lock, NULL);
    int rc = kclient_identity_open(&w->security, false, NULL, err);
    if (rc == 0 && (rc = pthread_create(&w->thread, NULL, work, w)))
        rc = err_set(err, ERR_INVALID, "cannot start a thread: %s", strerror(rc));
    if (rc)
        worker_free(w);
    else
        b->workers[b->workers_count++] = w;
    return rc;
}

static void meter_add(struct bench_meter *into, const struct bench_meter *from)
{
    into->records += from->records;
    into->bytes += from->bytes;
    if (from->last_ns > into->last_ns)
        into->last_ns = from->last_ns;
    hist_merge(&into->latency, &from->latency);
}

void bench_workers_collect(struct bench *b)
{
    for (int32_t i = 0; i < b->workers_count; i++) {
        struct bench_worker *w = b->workers[i];
        pthread_mutex_lock(&w->meter_lock);
        meter_add(&b->total[w->role], &w->meter);
        meter_add(&b->interval[w->role], &w->meter);
        memset(&w->meter, 0, sizeof w->meter);
        pthread_mutex_unlock(&w->meter_lock);
    }
}

void bench_workers_stop(struct bench *b)
{
    b->stopping = true;
    for (int32_t i = 0; i < b->workers_count; i++)
        pthread_join(b->workers[i]->thread, NULL);
    bench_workers_collect(b);
    while (b->workers_count > 0)
        worker_free(b->workers[--b->workers_count]);
}

bool bench_worker_is_cancelled(void *worker)
{
    struct bench_worker *w = worker;
    int64_t deposed_ns = w->deposed_ns;
    return w->b->stopping ||
           (w->waiting_ns <= deposed_ns && kclient_now_ns() - deposed_ns > DEPOSED_GRACE_NS);
}

int bench_worker_connect(struct bench_worker *w, int api_key, int version_max, int *version)
{
    if (!w->conn) {
        struct kclient_options opts = w->b->client;
        opts.security = &w->security;
        opts.is_cancelled = bench_worker_is_cancelled;
        opts.context = w;
        pthread_mutex_lock(&w->b->lock);
        struct kclient_broker address = w->address;
        struct slice cluster_id = slice_str(w->b->cluster_id);
        pthread_mutex_unlock(&w->b->lock);
        int rc =
            kclient_dial_broker(&w->conn, address.host, address.port, cluster_id, w->broker, &opts, &w->err);
        if (rc)
            return rc;
    }
    *version = kclient_version(w->conn, api_key, version_max);
    if (*version < 0)
        return err_set(&w->err, ERR_UNSUPPORTED, "broker %d and this tool have no version of %s in common",
                       w->broker, kp_api_find(api_key)->name);
    return 0;
}

void bench_worker_disconnect(struct bench_worker *w, int rc)
{
    kclient_hangup(w->conn);
    w->conn = NULL;
    if (rc != ERR_LOGIN && rc != ERR_UNSUPPORTED && rc != ERR_MALFORMED)
        return;
    pthread_mutex_lock(&w->b->lock);
    bench_worker_fail(w);
    pthread_mutex_unlock(&w->b->lock);
}

void bench_sleep_until(int64_t ns)
{
    (void)clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &(struct timespec){ns / NS_PER_S, ns % NS_PER_S},
                          NULL);
}

void bench_worker_retry(struct bench_worker *w, struct bench_partition *p, int rc)
{
    struct bench *b = w->b;
    if (b->stopping)
        return;
    p->retry_ns[w->role] = kclient_now_ns() + RETRY_PAUSE_NS;
    if (p->failing_ns[w->role] == 0)
        p->failing_ns[w->role] = w->waiting_ns;
    b->retries++;
    b->trouble = w->err;
    b->trouble_code = rc;
    b->stale = true;
}

void bench_worker_refused(struct bench_worker *w, struct bench_partition *p, int error, struct slice message)
{
    struct slice text = message.len ? message : slice_str(kafka_error_text(error));
    bool too_large = error == KE_MESSAGE_TOO_LARGE || error == KE_RECORD_LIST_TOO_LARGE;
    (void)err_set(&w->err, ERR_AGAIN, "%s-%d: %s: " SLICE_FMT "%s", w->b->topic, (int)(p - w->b->partitions),
                  kafka_error_name(error), SLICE_ARG(text),
                  too_large ? " (lower --batch-bytes or --record-bytes)" : "");
    if (kafka_error_is_retriable(error) || error == KE_OFFSET_OUT_OF_RANGE)
        bench_worker_retry(w, p, ERR_AGAIN);
    else
        bench_worker_fail(w);
}

void bench_worker_fail(struct bench_worker *w)
{
    if (!w->b->stopping)
        w->b->failure = w->err;
    w->b->stopping = true;
}
