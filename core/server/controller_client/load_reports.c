// SPDX-License-Identifier: Apache-2.0
// ReportLoad on the broker. A round is a job that measures, the request, and a job that obeys the response.
// If that asks to compare strays, a request to their leaders and a job that deletes follow.
//
// The controller says when the next round is due. Failures:
//  - no controller answers, or it does not serve the API: the next round tries again;
//  - a disk hangs under the job: the reports stop, and the autopilot gives this broker no replicas.
#include "core/server/controller_client/load_reports.h"

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/controller/deleted_topics.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/report_load_response.h"
#include "core/recovery/generation.h"
#include "core/server/controller_client/aside_inventory.h"
#include "core/server/controller_client/controller_channel.h"
#include "core/server/controller_client/stray_comparison.h"
#include "core/server/partition/partition_usage.h"
#include "core/server/replica_manager/replica_aside.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/upkeep/log_mover.h"
#include "storage/journal/journal_life.h"

#define START_POLL_MS 200 // until the broker is unfenced
#define INTERVAL_MS 10000 // until a controller has named its own
#define INTERVAL_MS_MIN 100
#define REQUEST_TIMEOUT_MS 10000
#define STRAYS_MAX 1000 // of one report

typedef struct kp_report_load_request_dir dir_report;
typedef struct kp_report_load_request_replica replica_report;

// Where a stray of the report is.
struct stray_place {
    unsigned dir;
    struct stray_log *log;
};

struct load_reports {
    struct broker *broker;
    struct node_loop *loop;
    struct controller_channel *ch;
    struct node_timer timer;
    uint32_t interval_ms;
    bool stopped;

    // The rest belongs to the round, and to its job while that runs.
    struct node_job job;
    struct channel_request request;
    mono_us sampled, elapsed;       // when the last sample ended, and how long it lasted
    struct aside_inventory *asides; // for each of log.dirs
    unsigned dirs_count;            // of log.dirs
    struct arena arena;             // of what follows
    struct kp_report_load_request out;
    int32_t replicas_room;             // of `out.replicas`
    unsigned *dirs;                    // for each of `out.dirs`, its index in log.dirs
    struct stray_place *strays;        // for each of `out.strays`
    struct kp_report_load_response in; // only the deletions, comparisons and transfers
    struct stray_comparison comparison;
    struct stray_question *questions;
    int32_t questions_count;
};

// ---- measuring ----

static int32_t report_index(const struct load_reports *r, const struct log_dir *dir)
{
    for (int32_t i = 0; dir && i < r->out.dirs_count; i++)
        if (replica_manager_dir(r->broker->replicas, r->dirs[i]) == dir)
            return i;
    return -1;
}

// Containers on one machine see the same boot and the same devices.
static int64_t name_file_system(struct vfs *fs, uint64_t device)
{
    uint64_t boot;
    if (!fs->ops->boot_id || fs->ops->boot_id(fs, &boot) != 0)
        return 0;
    return (int64_t)(hash_pair(&boot, sizeof boot, device) >> 1);
}

static void measure_dir(struct load_reports *r, unsigned index, uint64_t *file_systems)
{
    struct replica_manager *m = r->broker->replicas;
    struct log_dir *dir = replica_manager_dir(m, index);
    struct vfs *fs = log_dir_fs(dir);
    struct vfs_stat stat;
    uint64_t available = 0, total = 0;
    if (fs->ops->stat(fs, log_dir_path(dir), &stat) != 0)
        return;
    (void)log_dir_room(dir, &available, &total); // an unknown size is reported as 0
    uint64_t journal_bytes = log_journal_due_bytes(dir, r->broker->settings.journal_bytes);
    available -= journal_bytes < available ? journal_bytes : available;
    int32_t at = r->out.dirs_count++, disk = 0;
    file_systems[at] = stat.fs;
    while (file_systems[disk] != stat.fs)
        disk++;
    r->dirs[at] = index;
    r->out.dirs[at] = (dir_report){.id = log_dir_id(dir),
                                   .disk = disk,
                                   .capacity = (int64_t)total,
                                   .free = log_dir_is_full(dir) ? 0 : (int64_t)available,
                                   .releasing = atomic_load(&r->broker->env.dirs[index].releasing),
                                   .cordoned = replica_manager_dir_is_cordoned(m, index),
                                   .file_system = name_file_system(fs, stat.fs)};
}

// Takes no lock of a partition on a failed disk, where a stuck thread may hold it.
static void measure_replica(void *data, struct partition *p)
{
    struct load_reports *r = data;
    struct log_dir *dir = partition_log_dir(p);
    struct partition_usage usage;
    if (!dir || log_dir_is_offline(dir) || r->out.replicas_count == r->replicas_room ||
        !partition_usage_sample(p, r->elapsed, &usage) || report_index(r, usage.dir) < 0)
        return;
    int64_t age_ms = usage.moved < r->sampled ? (int64_t)(r->sampled - usage.moved) / 1000 : 0;
    r->out.replicas[r->out.replicas_count++] = (replica_report){.topic_id = partition_topic_id(p),
                                                                .partition_index = partition_index(p),
                                                                .dir = report_index(r, usage.dir),
                                                                .moving_to = report_index(r, usage.moving_to),
                                                                .size = usage.size,
                                                                .bytes_in = usage.bytes_in,
                                                                .bytes_out = usage.bytes_out,
                                                                .moved_age_ms = usage.moved ? age_ms : -1,
                                                                .damaged = usage.damaged};
}

static bool may_go(const struct stray_log *s, const struct image *image)
{
    if (!image_topic(image, s->described.topic_id))
        return deleted_topics_have(image, s->described.topic_id);
    // A stray may hold what the recovery of a quorum has dropped, under epochs that were given out again.
    return !s->has_cutoff && generation_of(image) == 0 &&
           image_partition(image, s->described.topic_id, s->described.partition_index);
}

static void describe_aside(struct load_reports *r, unsigned dir, const struct image *image)
{
    struct aside_inventory *inv = &r->asides[dir];
    aside_inventory_refresh(inv, r->broker->replicas, dir);
    for (size_t i = 0; i < inv->list.count; i++) {
        struct uuid topic;
        partition_id index;
        if (!aside_inventory_cutoff_of(&inv->list.items[i], image, &topic, &index))
            continue;
        for (replica_report *p = r->out.replicas; p < r->out.replicas + r->out.replicas_count; p++)
            p->has_cutoff = p->has_cutoff || (p->partition_index == index && uuid_equal(p->topic_id, topic));
    }
    for (size_t i = 0; i < inv->strays_count && r->out.strays_count < STRAYS_MAX; i++) {
        struct stray_log *s = &inv->strays[i];
        if (s->item->removed || !may_go(s, image))
            continue;
        if (!r->strays) {
            r->strays = arena_alloc(&r->arena, STRAYS_MAX * sizeof *r->strays);
            r->out.strays = arena_alloc(&r->arena, STRAYS_MAX * sizeof *r->out.strays);
        }
        r->strays[r->out.strays_count] = (struct stray_place){dir, s};
        r->out.strays[r->out.strays_count++] = s->described;
    }
}

static void measure(struct node_job *job)
{
    struct load_reports *r = LIST_ENTRY(job, struct load_reports, job);
    struct broker *b = r->broker;
    const struct image *image = broker_image(b);
    mono_us now = node_clock(b->node);
    r->elapsed = now - r->sampled;
    r->sampled = now;
    r->replicas_room = (int32_t)image_set_count(image, IMAGE_SET_REPLICA, b->settings.id);
    r->dirs = arena_alloc(&r->arena, r->dirs_count * sizeof *r->dirs);
    r->strays = NULL;
    r->out = (struct kp_report_load_request){
        .broker_id = b->settings.id,
        .broker_epoch = atomic_load(&b->epoch),
        .metadata_offset = image_offset(image),
        .dirs = arena_alloc(&r->arena, r->dirs_count * sizeof(dir_report)),
        .replicas = arena_alloc(&r->arena, (size_t)r->replicas_room * sizeof(replica_report) + 1)};
    uint64_t *file_systems = arena_alloc(&r->arena, r->dirs_count * sizeof *file_systems);
    for (unsigned i = 0; i < r->dirs_count; i++)
        if (replica_manager_dir_is_online(b->replicas, i))
            measure_dir(r, i, file_systems);
    replica_manager_each(b->replicas, measure_replica, r);
    for (int32_t i = 0; i < r->out.dirs_count; i++)
        describe_aside(r, r->dirs[i], image);
    image_unref(image);
}

// ---- obeying ----

static void delete_stray(struct load_reports *r, struct stray_place place)
{
    struct replica_manager *m = r->broker->replicas;
    struct errmsg why = {""};
    if (place.log->item->removed || !replica_manager_dir_is_online(m, place.dir))
        return;
    if (log_aside_remove(replica_manager_dir(m, place.dir), place.log->item, &why) == 0)
        log_info(r->broker->log, "autopilot",
                 "deleted the old copy of a replica that was replaced or deleted",
                 "dir=%s name=%s bytes=%llu", replica_manager_dir_path(m, place.dir), place.log->item->name,
                 (unsigned long long)place.log->item->bytes);
    else
        log_warn(r->broker->log, "autopilot", "cannot delete the old copy of a replica", "name=%s reason=%s",
                 place.log->item->name, why.text);
    replica_aside_changed(m);
    r->asides[place.dir].stray_bytes = -1; // a new stray of the same size must not go unnoticed
}

static void transfer(struct load_reports *r, const struct kp_report_load_response_transfer *t)
{
    struct replica_manager *m = r->broker->replicas;
    struct partition *p = replica_manager_find(m, &t->topic_id, t->partition_index);
    for (int32_t i = 0; p && i < r->out.dirs_count; i++)
        if (uuid_equal(r->out.dirs[i].id, t->dir) && replica_manager_dir_is_online(m, r->dirs[i]) &&
            !replica_manager_dir_is_cordoned(m, r->dirs[i]) && log_mover_move(p, r->dirs[i]) == KE_NONE)
            partition_usage_note_move(p);
    partition_unref(p);
}

static void prepare_question(struct load_reports *r, const struct kp_report_load_response_comparison *c,
                             const struct image *image)
{
    if (c->stray < 0 || c->stray >= r->out.strays_count)
        return;
    struct replica_manager *m = r->broker->replicas;
    struct stray_place place = r->strays[c->stray];
    const struct image_topic *t = image_topic(image, r->out.strays[c->stray].topic_id);
    if (!t || !replica_manager_dir_is_online(m, place.dir) ||
        !aside_inventory_read_end(place.log, replica_manager_dir(m, place.dir)))
        return;
    r->questions[r->questions_count++] =
        (struct stray_question){.stray = c->stray,
                                .topic = arena_dup_slice(&r->arena, topic_name(t)),
                                .partition = place.log->described.partition_index,
                                .leader = c->leader,
                                .current_epoch = c->leader_epoch,
                                .last_epoch = place.log->last_epoch,
                                .end = place.log->end};
}

static void delete_held_strays(struct node_job *job)
{
    struct load_reports *r = LIST_ENTRY(job, struct load_reports, job);
    for (int32_t i = 0; i < r->questions_count; i++)
        if (r->questions[i].held)
            delete_stray(r, r->strays[r->questions[i].stray]);
}

static void obey(struct node_job *job)
{
    struct load_reports *r = LIST_ENTRY(job, struct load_reports, job);
    for (int32_t i = 0; i < r->in.transfers_count; i++)
        transfer(r, &r->in.transfers[i]);
    for (int32_t i = 0; i < r->in.deletions_count; i++)
        if (r->in.deletions[i] >= 0 && r->in.deletions[i] < r->out.strays_count)
            delete_stray(r, r->strays[r->in.deletions[i]]);
    const struct image *image = broker_image(r->broker);
    r->questions = arena_alloc(&r->arena, ((size_t)r->in.comparisons_count + 1) * sizeof *r->questions);
    r->questions_count = 0;
    for (int32_t i = 0; i < r->in.comparisons_count; i++)
        prepare_question(r, &r->in.comparisons[i], image);
    image_unref(image);
}

// ---- rounds ----

static void end_round(struct node_job *job)
{
    struct load_reports *r = LIST_ENTRY(job, struct load_reports, job);
    arena_fini(&r->arena);
    arena_init(&r->arena);
    if (!r->stopped)
        node_timer_start(r->loop, &r->timer, r->interval_ms);
}

static void compared(struct stray_comparison *c)
{
    struct load_reports *r = LIST_ENTRY(c, struct load_reports, comparison);
    r->job = (struct node_job){.work = delete_held_strays, .done = end_round, .loop = r->loop};
    node_pool_run(r->broker->pool_stats, &r->job);
}

static void obeyed(struct node_job *job)
{
    struct load_reports *r = LIST_ENTRY(job, struct load_reports, job);
    if (r->questions_count > 0 && !r->stopped)
        stray_comparison_start(&r->comparison, r->questions, r->questions_count, &r->arena);
    else
        end_round(job);
}

static void take_response(struct load_reports *r, const struct kp_report_load_response *in)
{
    r->interval_ms = in->interval_ms > INTERVAL_MS_MIN ? (uint32_t)in->interval_ms : INTERVAL_MS_MIN;
    for (int32_t i = 0; i < in->rooms_count && i < r->out.dirs_count; i++) {
        struct replica_dir *d = &r->broker->env.dirs[r->dirs[i]];
        atomic_store(&d->room, in->rooms[i]);
        atomic_store(&d->arrivals, 0);
        atomic_store(&d->fill_percent, in->fill_percent);
    }
    r->in = (struct kp_report_load_response){.deletions_count = in->deletions_count,
                                             .transfers_count = in->transfers_count};
    if (in->deletions_count > 0)
        r->in.deletions =
            arena_dup(&r->arena, in->deletions, (size_t)in->deletions_count * sizeof *in->deletions);
    if (in->comparisons_count > 0) {
        r->in.comparisons_count = in->comparisons_count;
        r->in.comparisons =
            arena_dup(&r->arena, in->comparisons, (size_t)in->comparisons_count * sizeof *in->comparisons);
    }
    if (in->transfers_count > 0)
        r->in.transfers =
            arena_dup(&r->arena, in->transfers, (size_t)in->transfers_count * sizeof *in->transfers);
}

static enum channel_verdict answer(struct channel_request *request, int err, const void *response,
                                   struct slice body)
{
    struct load_reports *r = LIST_ENTRY(request, struct load_reports, request);
    const struct kp_report_load_response *in = response;
    if (in && in->error_code == KE_NOT_CONTROLLER)
        return CHANNEL_ELSEWHERE;
    bool taken = in && in->error_code == KE_NONE && !r->stopped;
    if (taken)
        take_response(r, in);
    r->job = (struct node_job){.work = obey, .done = obeyed, .loop = r->loop};
    if (taken && (in->deletions_count > 0 || in->comparisons_count > 0 || in->transfers_count > 0))
        node_pool_run(r->broker->pool_stats, &r->job);
    else
        end_round(&r->job);
    return CHANNEL_DONE;
}

static int encode(struct channel_request *request, int16_t version, struct arena *arena, struct rope *out)
{
    return kp_report_load_request_encode(&LIST_ENTRY(request, struct load_reports, request)->out, out,
                                         version);
}

static void send_report(struct node_job *job)
{
    struct load_reports *r = LIST_ENTRY(job, struct load_reports, job);
    r->request = (struct channel_request){
        .api = KP_API_REPORT_LOAD, .timeout_ms = REQUEST_TIMEOUT_MS, .encode = encode, .answer = answer};
    if (!r->stopped)
        controller_channel_send(r->ch, &r->request);
}

static void start_round(struct node_timer *timer)
{
    struct load_reports *r = LIST_ENTRY(timer, struct load_reports, timer);
    const struct image *image = broker_image(r->broker);
    const struct image_broker *self = image ? image_broker(image, r->broker->settings.id) : NULL;
    bool serving = self && !self->fenced && self->epoch == atomic_load(&r->broker->epoch);
    image_unref(image);
    r->job = (struct node_job){.work = measure, .done = send_report, .loop = r->loop};
    if (serving)
        node_pool_run(r->broker->pool_stats, &r->job);
    else
        node_timer_start(r->loop, &r->timer, START_POLL_MS);
}

struct load_reports *load_reports_start(struct broker *b, struct node_loop *loop,
                                        struct controller_channel *ch)
{
    struct load_reports *r = mem_alloc(sizeof *r);
    *r = (struct load_reports){.broker = b,
                               .loop = loop,
                               .ch = ch,
                               .timer.fire = start_round,
                               .comparison.done = compared,
                               .interval_ms = INTERVAL_MS,
                               .sampled = node_clock(b->node),
                               .asides = mem_calloc(b->settings.log_dirs_count, sizeof *r->asides),
                               .dirs_count = b->settings.log_dirs_count};
    arena_init(&r->arena);
    stray_comparison_init(&r->comparison, b, loop);
    node_timer_start(loop, &r->timer, START_POLL_MS);
    return r;
}

void load_reports_stop(struct load_reports *r)
{
    r->stopped = true;
    node_timer_stop(r->loop, &r->timer);
    stray_comparison_close(&r->comparison);
}

void load_reports_free(struct load_reports *r)
{
    if (!r)
        return;
    for (unsigned i = 0; i < r->dirs_count; i++)
        aside_inventory_fini(&r->asides[i]);
    mem_free(r->asides);
    arena_fini(&r->arena);
    mem_free(r);
}
