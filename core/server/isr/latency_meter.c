// SPDX-License-Identifier: Apache-2.0
// Reads the copy timers on a pool, and compares the replicas of each partition.
#include "core/server/isr/latency_meter.h"

#include "core/base/hash.h"
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "core/metadata/demotion.h"
#include "core/protocol/gen/describe_clients_response.h"
#include "core/server/link/partition_key.h"
#include "core/server/liveness/failure_detector.h"
#include "core/server/partition/partition_isr.h"
#include "core/server/partition/partition_priv.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/isr/backlog_meter.h"

#define WINDOW_MS 1000
#define WINDOW_LIFE_US 2500000 // the pool may be stuck
#define EARLY_ACKS_US 60000000 // after which more of them are not expected
// A longer round trip than these is a fault, not a distance.
#define WITHIN_RACK_MS 10
#define WITHOUT_RACKS_MS 120
#define BETWEEN_RACKS_MS 300
#define DETOUR_TRIPS 5
#define RACK_DETOUR_TRIPS 20

typedef struct kp_pace_report_replica row;

// The wait for one replica of one partition.
struct sample {
    broker_id id;
    bool demoted;
    int32_t wait_ms;
    int32_t others_ms;   // the shortest wait for another follower; 0 there is none
    uint64_t slow_slots; // as in its timer
};

struct window {
    struct kp_pace_report report;
    row rows[LATENCY_REPLICAS_MAX];
    struct kp_pace_report_backlog backlogs[LATENCY_REPLICAS_MAX];
    mono_us ended;
};

// The waits for one follower, over several windows.
struct follower_waits {
    struct rate_counter samples, ms;
};

struct latency_meter {
    struct broker *broker;
    struct node_loop *loop;
    void (*measured)(void *data);
    void *data;
    struct node_timer timer;
    struct node_job job;
    bool stopped;
    mono_us acked_early;           // 0 never
    bool knows_demotion;           // as the timers were read
    struct window last, next;      // the second belongs to the job
    struct backlog_meter backlogs; // so does this
    struct mutex lock;             // guards the rest
    struct strbuf timed;           // struct partition_key
    struct hmap followers;         // broker id -> struct follower_waits
};

// What the job has gathered.
struct reading {
    struct kp_pace_report *report;
    const struct window *last;
    mono_us now;
    struct strbuf samples;
    int64_t bytes, hottest_bytes;
};

void latency_meter_add(struct latency_meter *m, struct partition *p)
{
    struct partition_key key = {p->topic_id, p->index};
    mutex_lock(&m->lock);
    strbuf_add(&m->timed, &key, sizeof key);
    mutex_unlock(&m->lock);
}

static void add_sample(struct reading *r, broker_id id, uint8_t demotion, int32_t wait_ms,
                       struct copy_timer *t)
{
    struct sample s = {id, demotion != DEMOTION_NONE, wait_ms, 0, copy_timer_take_slow_slots(t)};
    if (wait_ms > 0)
        strbuf_add(&r->samples, &s, sizeof s);
}

static void note_commit(struct reading *r, int32_t wait_ms)
{
    if (wait_ms > r->report->commit_ms)
        r->report->commit_ms = wait_ms;
}

static void pair_samples(struct strbuf *samples, size_t from, broker_id self)
{
    struct sample *all = (void *)samples->data;
    size_t end = samples->len / sizeof *all;
    for (size_t i = from; i < end; i++)
        for (size_t k = from; k < end; k++)
            if (k != i && all[k].id != self && (all[i].others_ms == 0 || all[k].wait_ms < all[i].others_ms))
                all[i].others_ms = all[k].wait_ms;
}

static int32_t last_distance_to(const struct window *last, broker_id id)
{
    for (const row *r = last->rows; r < last->rows + last->report.replicas_count; r++)
        if (r->broker_id == id)
            return r->distance_ms;
    return 0;
}

// The ordinary waits for a distant or busy replica can fill a whole second. If they counted, one hiccup would
// look like a second of harm. So each timer learns from this reading which waits are slow in the next window.
static void set_slow_waits(const struct reading *r, size_t from, struct partition_state *s)
{
    const struct sample *all = (const void *)r->samples.data;
    for (size_t i = from; i < r->samples.len / sizeof *all; i++) {
        struct copy_timer *t = &s->sync_timer;
        for (struct replica_progress *o = s->others; o < s->others + s->others_count; o++)
            t = o->id == all[i].id ? &o->timer : t;
        int64_t ms = slow_wait_ms(all[i].others_ms, last_distance_to(r->last, all[i].id));
        t->slow_ms = ms < COPY_MS_MAX ? (int32_t)ms : COPY_MS_MAX;
    }
}

// Returns whether there will be more to read without another append.
static bool read_timers(struct reading *r, struct partition_state *s, time_ms now)
{
    size_t from = r->samples.len / sizeof(struct sample);
    bool runs = false, waited = false;
    for (struct replica_progress *o = s->others; o < s->others + s->others_count; o++) {
        bool holds_commits = partition_state_waits_for(s, o->id, now);
        bool is_timed = holds_commits || demotion_leaves_isrs(o->demotion);
        if (!o->eligible || o->disk_full || !is_timed || o->timer.end > s->log_end)
            o->timer = (struct copy_timer){0};
        int32_t wait_ms = copy_timer_read(&o->timer, now);
        if (holds_commits)
            note_commit(r, wait_ms);
        waited |= wait_ms > 0;
        runs |= o->timer.end != 0;
    }
    // Producers stop while they wait for one follower, so the others keep their last reading.
    for (struct replica_progress *o = s->others; waited && o < s->others + s->others_count; o++)
        add_sample(r, o->id, o->demotion, o->timer.last_ms, &o->timer);
    if (s->unsynced_from == INT64_MAX)
        s->sync_timer.end = 0;
    int32_t sync_ms = copy_timer_read(&s->sync_timer, now);
    note_commit(r, sync_ms);
    add_sample(r, s->self, s->demotion, sync_ms, &s->sync_timer);
    pair_samples(&r->samples, from, s->self);
    set_slow_waits(r, from, s);
    r->report->acks_early |= s->lease.early_end != 0;
    if (s->high_watermark >= s->lease.early_end || s->lease.early_end > s->log_end)
        s->lease.early_end = 0;
    return runs || s->sync_timer.end != 0 || s->lease.early_end != 0;
}

static void weigh(struct reading *r, struct partition *p)
{
    int64_t total = p->meter.written + atomic_load(&p->meter.read), bytes = total - p->meter.sampled;
    p->meter.sampled = total;
    r->bytes += bytes;
    if (bytes > r->hottest_bytes) {
        r->hottest_bytes = bytes;
        r->report->hot_partition =
            (int64_t)(hash_pair(&p->topic_id, sizeof p->topic_id, (uint64_t)p->index) | 1);
    }
}

// A hung disk holds locks, so all partitions of a window share one short wait for them.
static void read_partition(struct latency_meter *m, struct reading *r, struct partition *p, time_ms deadline)
{
    if (!mutex_try_lock(&p->lock) && !mutex_lock_until(&p->lock, deadline)) {
        r->report->acks_early |= m->last.report.acks_early;
        latency_meter_add(m, p);
        return;
    }
    bool leads = partition_may_locked(p, WORK_LEAD);
    if (leads)
        weigh(r, p);
    if (leads && m->last.report.acks_early)
        partition_leave_demoted_locked(p);
    p->meter.timed = leads && read_timers(r, &p->state, node_wall(m->broker->node));
    p->meter.timed |= leads && backlog_meter_read_locked(&m->backlogs, p, r->now);
    if (p->meter.timed)
        latency_meter_add(m, p);
    mutex_unlock(&p->lock);
}

// A full queue makes a steady round trip too. So one that has grown counts only while it explains the wait.
static int32_t distance_to(const struct broker *b, const struct image *image, const row *r)
{
    const struct image_broker *self = image_broker(image, b->settings.id);
    struct peer_view peer = failure_detector_peer(b->detector, r->broker_id);
    int64_t limit = self && self->rack.len > 0 ? WITHIN_RACK_MS : WITHOUT_RACKS_MS, trips = DETOUR_TRIPS;
    if (brokers_differ_in_rack(self, image_broker(image, r->broker_id))) {
        limit = BETWEEN_RACKS_MS;
        trips = RACK_DETOUR_TRIPS;
    }
    int64_t ms = (r->wait_ms <= trips * peer.distance / 1000 ? peer.distance : peer.nearest) / 1000;
    return ms <= limit ? (int32_t)ms : 0;
}

// -1 if the report is full. Other leaders tell of that broker.
static int32_t row_of(struct window *w, const struct sample *s)
{
    for (int32_t i = 0; i < w->report.replicas_count; i++)
        if (w->rows[i].broker_id == s->id && w->rows[i].demoted == s->demoted)
            return i;
    if (w->report.replicas_count == LATENCY_REPLICAS_MAX)
        return -1;
    w->rows[w->report.replicas_count] = (row){.broker_id = s->id, .demoted = s->demoted};
    return w->report.replicas_count++;
}

// What a partition's only follower is compared with: the followers of the other partitions. 0 if there are
// none.
static int32_t mean_of_others(const struct window *w, broker_id id, broker_id self)
{
    int64_t sum = 0, count = 0;
    for (const row *r = w->rows; r < w->rows + w->report.replicas_count; r++) {
        if (r->broker_id != id && r->broker_id != self && !r->demoted) {
            sum += r->wait_ms;
            count++;
        }
    }
    return count > 0 ? (int32_t)(sum / count) : 0;
}

static void sum_up(struct broker *b, struct window *w, const struct sample *samples, size_t count)
{
    int64_t waits[LATENCY_REPLICAS_MAX] = {0}, slow_waits[LATENCY_REPLICAS_MAX] = {0};
    uint64_t slow_slots[LATENCY_REPLICAS_MAX] = {0};
    for (size_t i = 0; i < count; i++) {
        int32_t at = row_of(w, &samples[i]);
        if (at < 0)
            continue;
        waits[at] += samples[i].wait_ms;
        w->rows[at].wait_ms = (int32_t)(waits[at] / ++w->rows[at].partitions);
    }
    const struct image *image = broker_image(b);
    for (row *r = w->rows; r < w->rows + w->report.replicas_count; r++)
        r->distance_ms = distance_to(b, image, r);
    image_unref(image);
    for (size_t i = 0; i < count; i++) {
        const struct sample *s = &samples[i];
        int32_t at = row_of(w, s);
        if (at < 0)
            continue;
        row *r = &w->rows[at];
        if (!wait_is_outlier(s->wait_ms, 0, r->distance_ms)) {
            r->quick++;
            continue;
        }
        slow_slots[at] |= s->slow_slots;
        r->held_percent = copy_slots_percent(slow_slots[at]);
        int32_t usual = s->others_ms > 0 ? s->others_ms : mean_of_others(w, s->id, b->settings.id);
        if (usual > 0 && wait_is_outlier(s->wait_ms, usual, r->distance_ms)) {
            slow_waits[at] += s->wait_ms;
            r->slow_wait_ms = (int32_t)(slow_waits[at] / ++r->slow);
        }
    }
}

// ---- a window ----
static void measure(struct node_job *job)
{
    struct latency_meter *m = LIST_ENTRY(job, struct latency_meter, job);
    mutex_lock(&m->lock);
    struct strbuf timed = m->timed;
    strbuf_init(&m->timed);
    mutex_unlock(&m->lock);
    const struct partition_key *keys = (const void *)timed.data;
    struct reading r = {.report = &m->next.report, .last = &m->last, .now = node_clock(m->broker->node)};
    time_ms deadline = node_wall(m->broker->node) + PARTITION_LOCK_WAIT_MS;
    for (size_t i = 0; i < timed.len / sizeof *keys; i++) {
        struct partition *p = replica_manager_find(m->broker->replicas, &keys[i].topic_id, keys[i].index);
        if (p)
            read_partition(m, &r, p, deadline);
        partition_unref(p);
    }
    if (3 * r.hottest_bytes < 2 * r.bytes)
        r.report->hot_partition = 0;
    sum_up(m->broker, &m->next, (const void *)r.samples.data, r.samples.len / sizeof(struct sample));
    strbuf_fini(&r.samples);
    strbuf_fini(&timed);
}

static void remember_waits(struct latency_meter *m, const struct window *w)
{
    mutex_lock(&m->lock);
    for (const row *r = w->rows; r < w->rows + w->report.replicas_count; r++) {
        if (r->broker_id == m->broker->settings.id)
            continue;
        struct follower_waits *f = hmap_get_u64(&m->followers, (uint64_t)r->broker_id);
        if (!f) {
            f = mem_zalloc(sizeof *f);
            (void)hmap_put_u64(&m->followers, (uint64_t)r->broker_id, f);
        }
        rate_counter_add(&f->samples, w->ended, r->partitions);
        rate_counter_add(&f->ms, w->ended, (int64_t)r->partitions * r->wait_ms);
    }
    mutex_unlock(&m->lock);
}

void latency_meter_list_waits(struct latency_meter *m, struct arena *arena,
                              struct kp_describe_clients_response *out)
{
    mono_us now = node_clock(m->broker->node);
    size_t at = 0;
    mutex_lock(&m->lock);
    out->waits = arena_alloc(arena, hmap_count(&m->followers) * sizeof *out->waits);
    for (const struct hmap_slot *slot; (slot = hmap_next(&m->followers, &at));) {
        const struct follower_waits *f = slot->value;
        double samples = rate_counter_rate(f->samples, 0, now);
        if (samples > 0)
            out->waits[out->waits_count++] = (struct kp_describe_clients_response_wait){
                .broker_id = (broker_id)slot->key.u64,
                .wait_ms = (int32_t)rate_round(rate_counter_rate(f->ms, 0, now) / samples)};
    }
    mutex_unlock(&m->lock);
}

static void publish(struct node_job *job)
{
    struct latency_meter *m = LIST_ENTRY(job, struct latency_meter, job);
    if (m->stopped)
        return;
    m->last = m->next;
    m->last.report.replicas = m->last.rows;
    m->last.ended = node_now(m->loop);
    m->last.report.backlogs = m->last.backlogs;
    m->last.report.backlogs_count =
        backlog_meter_sum_up(&m->backlogs, node_clock(m->broker->node), m->last.backlogs);
    remember_waits(m, &m->last);
    if (m->last.report.acks_early)
        m->acked_early = m->last.ended;
    // Until it knows of its demotion, the next early acknowledgement can come at any moment.
    m->last.report.acks_early |=
        !m->knows_demotion && m->acked_early != 0 && m->last.ended < m->acked_early + EARLY_ACKS_US;
    node_timer_start(m->loop, &m->timer, WINDOW_MS);
    m->measured(m->data);
}

static void window_cb(struct node_timer *t)
{
    struct latency_meter *m = LIST_ENTRY(t, struct latency_meter, timer);
    kp_pace_report_init(&m->next.report);
    const struct image *image = broker_image(m->broker);
    m->knows_demotion = image && broker_is_demoted(image, m->broker->settings.id);
    image_unref(image);
    mutex_lock(&m->lock);
    bool idle = m->timed.len == 0;
    mutex_unlock(&m->lock);
    if (idle)
        publish(&m->job);
    else
        node_pool_run(m->broker->pool_failover, &m->job);
}

struct kp_pace_report latency_meter_report(const struct latency_meter *m)
{
    struct kp_pace_report report = m->last.report;
    if (node_now(m->loop) >= m->last.ended + WINDOW_LIFE_US)
        return (struct kp_pace_report){.acks_early = report.acks_early};
    report.lag_limit_ms = m->broker->settings.replica_lag_time_ms_max;
    return report;
}

struct latency_meter *latency_meter_start(struct broker *b, struct node_loop *loop,
                                          void (*measured)(void *data), void *data)
{
    struct latency_meter *m = mem_alloc(sizeof *m);
    *m = (struct latency_meter){.broker = b,
                                .loop = loop,
                                .measured = measured,
                                .data = data,
                                .timer.fire = window_cb,
                                .job = {.work = measure, .done = publish, .loop = loop}};
    mutex_init(&m->lock, LOCK_LATENCY_METER);
    hmap_init(&m->followers, HMAP_U64);
    backlog_meter_init(&m->backlogs);
    node_timer_start(loop, &m->timer, WINDOW_MS);
    return m;
}

void latency_meter_stop(struct latency_meter *m)
{
    m->stopped = true;
    node_timer_stop(m->loop, &m->timer);
}

void latency_meter_free(struct latency_meter *m)
{
    if (!m)
        return;
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&m->followers, &at));)
        mem_free(slot->value);
    hmap_fini(&m->followers);
    backlog_meter_fini(&m->backlogs);
    strbuf_fini(&m->timed);
    mutex_fini(&m->lock);
    mem_free(m);
}
