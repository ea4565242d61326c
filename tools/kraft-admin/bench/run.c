// SPDX-License-Identifier: Apache-2.0
// Takes kraft-admin bench through its phases, and decides when one is finished or has failed.
#include <stdlib.h>

#include "tools/kraft-admin/bench/worker.h"

#define TICK_NS (10 * NS_PER_MS)
#define REFRESH_NS NS_PER_S         // between metadata requests while no worker asks for one
#define LEAD_NS (3 * BENCH_IDLE_NS) // from publishing a phase to its start; every worker wakes in between
#define MISSING_NS (3 * NS_PER_S)   // a topic unknown for this long is deleted, not just new to one broker

static void begin(struct bench *b, struct bench_phase phase)
{
    bench_workers_collect(b);
    memset(b->total, 0, sizeof b->total);
    memset(b->interval, 0, sizeof b->interval);
    b->leader_changes = 0;
    pthread_mutex_lock(&b->lock);
    b->phase = phase;
    b->retries = 0;
    for (int32_t i = 0; i < b->partitions_count; i++) {
        b->partitions[i].taken = 0;
        memset(b->partitions[i].failing_ns, 0, sizeof b->partitions[i].failing_ns);
    }
    pthread_mutex_unlock(&b->lock);
}

// Needs the lock.
static bool is_finished(const struct bench *b, int32_t index, int64_t now)
{
    const struct bench_partition *p = &b->partitions[index];
    if (!b->phase.active[BENCH_PRODUCER])
        return !p->fetching;
    bool unsent = now < b->phase.take_until_ns && p->taken < schedule_count(&b->phase.schedule, index);
    bool unread = b->phase.active[BENCH_CONSUMER] && p->position < p->acked_end;
    return !unsent && !unread && p->in_flight == 0 && p->retries_count == 0;
}

// Sets *finished. Returns 0, or the ERR_ code of what ends the run, in a->err.
static int check(struct bench *b, bool *finished)
{
    int64_t timeout_ns = b->client.timeout_ms * NS_PER_MS;
    bool stuck = false;
    int rc = 0;
    pthread_mutex_lock(&b->lock);
    int64_t now = kclient_now_ns();
    *finished = now >= b->phase.end_ns || b->phase.end_ns == SCHEDULE_ENDLESS;
    for (int32_t i = 0; i < b->partitions_count; i++) {
        const int64_t *failing_ns = b->partitions[i].failing_ns;
        *finished = *finished && is_finished(b, i, now);
        for (int role = 0; role < BENCH_ROLES; role++)
            stuck |= failing_ns[role] && now - failing_ns[role] > timeout_ns;
    }
    if (b->failure.text[0])
        rc = err_set(&b->a->err, ERR_INVALID, "%s", b->failure.text);
    else if (stuck)
        rc = err_set(&b->a->err, b->trouble_code, "gave up after %d s: %s", b->client.timeout_ms / 1000,
                     b->trouble.text);
    else if (!*finished && now - b->phase.end_ns > timeout_ns)
        rc = err_set(&b->a->err, ERR_AGAIN, "the load was still behind %d s after its end: lower --rate",
                     b->client.timeout_ms / 1000);
    pthread_mutex_unlock(&b->lock);
    return rc;
}

// Only a lasting error is returned. If the cluster is merely unreachable, the workers will report that.
static int refresh(struct bench *b, int64_t *found_ns)
{
    int rc = bench_leaders_refresh(b);
    if (rc != ERR_NOTFOUND)
        *found_ns = kclient_now_ns();
    if (rc)
        b->stale = true;
    return rc == ERR_INVALID || kclient_now_ns() - *found_ns > MISSING_NS ? rc : 0;
}

static int run_phase(struct bench *b, struct bench_phase phase)
{
    int64_t interval_ns = b->o.interval_s * NS_PER_S, reported_ns = phase.schedule.start_ns;
    int64_t refreshed_ns = reported_ns, found_ns = reported_ns;
    int rc = 0;
    begin(b, phase);
    for (bool finished = false; rc == 0 && !finished && !bench_signal;) {
        bench_sleep_until(kclient_now_ns() + TICK_NS);
        int64_t now = kclient_now_ns();
        if (now - phase.schedule.start_ns >=
            ((reported_ns - phase.schedule.start_ns) / interval_ns + 1) * interval_ns) {
            bench_report_interval(b, reported_ns, now);
            reported_ns = now;
        }
        if (atomic_exchange(&b->stale, false) || now - refreshed_ns >= REFRESH_NS) {
            refreshed_ns = now;
            rc = refresh(b, &found_ns);
        }
        rc = rc ? rc : check(b, &finished);
    }
    return rc ? admin_failed(b->a, rc) : ADMIN_OK;
}

static int fill(struct bench *b)
{
    int64_t records = b->o.fill_bytes / b->o.record_bytes;
    struct bench_phase phase = {
        .name = "fill",
        .active[BENCH_PRODUCER] = true,
        .schedule = {.start_ns = kclient_now_ns(),
                     .records = records > b->partitions_count ? records : b->partitions_count,
                     .partitions = b->partitions_count},
        .end_ns = SCHEDULE_ENDLESS,
        .take_until_ns = SCHEDULE_ENDLESS};
    int status = run_phase(b, phase);
    pthread_mutex_lock(&b->lock);
    for (int32_t i = 0; i < b->partitions_count; i++)
        b->partitions[i].empty = false;
    pthread_mutex_unlock(&b->lock);
    return status;
}

// The partitions that share the rate. The consume load skips the empty ones.
static int32_t count_loaded(const struct bench *b)
{
    int32_t count = 0;
    for (int32_t i = 0; i < b->partitions_count; i++)
        count += b->o.load != BENCH_CONSUME || !b->partitions[i].empty;
    return count;
}

static struct bench_phase timed_phase(const struct bench *b, const char *name, int64_t seconds)
{
    int64_t start_ns = kclient_now_ns() + LEAD_NS, end_ns = start_ns + seconds * NS_PER_S;
    // Without keys, stock producers give a partition a whole batch before they turn to the next.
    int32_t sticky = b->o.linger_ms > 0 && !b->o.keys ? (int32_t)bench_batch_records(&b->o) - 1 : 0;
    return (struct bench_phase){.name = name,
                                .active = {b->o.load != BENCH_CONSUME, b->o.load != BENCH_PRODUCE},
                                .schedule = {.start_ns = start_ns,
                                             .rate = b->o.rate,
                                             .records = b->o.rate ? b->o.rate * seconds : SCHEDULE_ENDLESS,
                                             .partitions = count_loaded(b),
                                             .sticky = sticky},
                                .end_ns = end_ns,
                                .take_until_ns = end_ns};
}

static void add_unfinished(struct bench *b, int32_t partition, int64_t first, int64_t count)
{
    b->unfinished += count;
    for (int role = 0; role < BENCH_ROLES; role++)
        schedule_add_waits(&b->phase.schedule, partition, first, count, b->ended_ns, &b->total[role].latency);
}

// Records that were due but never acknowledged, or never read, count with the time that they had waited.
// Leaving them out would hide the worst of a stall.
static void count_unfinished(struct bench *b)
{
    for (int32_t i = 0; i < b->partitions_count; i++) {
        const struct bench_partition *p = &b->partitions[i];
        int64_t acked = p->taken, unread = b->phase.active[BENCH_CONSUMER] ? p->acked_end - p->position : 0;
        for (int32_t k = 0; k < p->retries_count; k++) {
            add_unfinished(b, i, p->retries[k].first, p->retries[k].count);
            acked -= p->retries[k].count;
        }
        unread = unread < acked ? unread : acked; // others may write to the topic too
        if (unread > 0)
            schedule_add_waits(&b->phase.schedule, i, acked - unread, unread, b->ended_ns,
                               &b->total[BENCH_CONSUMER].latency);
        add_unfinished(b, i, p->taken, schedule_count_due(&b->phase.schedule, i, b->ended_ns) - p->taken);
    }
}

struct processor_time {
    uint64_t all, idle; // ticks of the whole machine; 0 if unknown
};

static struct processor_time processor_time(void)
{
    enum { IDLE = 3, IO_WAIT, FIELDS = 8 };
    struct processor_time t = {0};
    char line[256];
    FILE *f = fopen("/proc/stat", "re");
    char *at = f && fgets(line, sizeof line, f) ? strchr(line, ' ') : NULL;
    for (int field = 0; at && field < FIELDS; field++) {
        uint64_t ticks = strtoull(at, &at, 10);
        t.all += ticks;
        t.idle += field == IDLE || field == IO_WAIT ? ticks : 0;
    }
    if (f)
        (void)fclose(f);
    return t;
}

static int busy_percent_since(struct processor_time from)
{
    struct processor_time to = processor_time();
    uint64_t idle = to.idle > from.idle ? to.idle - from.idle : 0;
    return to.all > from.all ? 100 - (int)(100 * idle / (to.all - from.all)) : -1;
}

int bench_run(struct bench *b)
{
    int status = bench_leaders_await(b);
    if (status == ADMIN_OK)
        bench_make_keys(b);
    if (status == ADMIN_OK && !bench_signal && b->o.load == BENCH_CONSUME && !b->o.existing)
        status = fill(b);
    if (status == ADMIN_OK && !bench_signal && count_loaded(b) == 0)
        status = admin_refused(b->a, "%s has no records to read", b->topic);
    if (status == ADMIN_OK && !bench_signal && b->o.warmup_s > 0)
        status = run_phase(b, timed_phase(b, "warm-up", b->o.warmup_s));
    if (status == ADMIN_OK && !bench_signal) {
        struct bench_phase phase = timed_phase(b, "", b->o.duration_s);
        if (b->o.rate)
            phase.take_until_ns = SCHEDULE_ENDLESS; // an open loop skips nothing
        b->intervals = json_array();
        struct processor_time before = processor_time();
        status = run_phase(b, phase);
        b->busy_percent = busy_percent_since(before);
    }
    pthread_mutex_lock(&b->lock);
    b->phase.active[BENCH_PRODUCER] = false; // so that nothing due after `ended_ns` is taken
    b->ended_ns = kclient_now_ns();
    pthread_mutex_unlock(&b->lock);
    bench_workers_stop(b);
    if (b->intervals && b->o.rate && b->o.load != BENCH_CONSUME)
        count_unfinished(b);
    return status;
}
