// SPDX-License-Identifier: Apache-2.0
// Builds a shard from its partition's log, on a pool thread.
//
// It reads to the log end, not to the high watermark, which may lag behind what the previous leader
// acknowledged. Reading is by offset, so the cleaner may replace segments meanwhile.
#include <inttypes.h>

#include "core/base/mem.h"
#include "core/server/coordinator/host.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_outages.h"
#include "core/server/partition/partition_query.h"

#define READ_BYTES (256U << 10)
#define RETRY_MS 1000
#define FAILURE_LOG_PERIOD_US 60000000

struct load {
    struct node_job job;
    struct host *host; // the pool thread reads only its `term`
    const struct shard_type *type;
    struct partition *partition; // one reference
    unsigned term;
    leader_epoch epoch;
    int64_t started;
    struct shard *shard;
    log_offset next, end;
    int64_t records;
    int err;
    struct errmsg why;
};

static int replay_record(struct load *l, const uint8_t *batch, const struct record *record)
{
    if (!batch_is_transactional(batch) && !batch_is_control(batch))
        return l->type->replay(l->shard, record, &l->why);
    if (!l->type->replay_pending)
        return 0;
    if (!batch_is_control(batch))
        return l->type->replay_pending(l->shard, batch_producer_id(batch), record, &l->why);
    l->type->replay_marker(l->shard, batch_producer_id(batch),
                           control_type_of(record->key) == CONTROL_COMMIT);
    return 0;
}

static int replay_records(struct load *l, const uint8_t *batch)
{
    struct record_iter it;
    struct record record;
    int err = 0;
    record_iter_init(&it, batch, NULL, NULL);
    while (err == 0 && (err = record_iter_next(&it, &record, &l->why)) == 0) {
        err = replay_record(l, batch, &record);
        shard_end_step(l->shard);
        l->records++;
    }
    record_iter_fini(&it);
    return err == ERR_NOTFOUND ? 0 : err;
}

// Updates the bounds and, if `batches` is given, reads the next ones.
static int read_next(struct load *l, struct slice *batches)
{
    struct plog_read_args args = {.offset = l->next, .max_bytes = READ_BYTES, .min_one = true};
    int err = partition_read_as_leader(l->partition, l->epoch, &args, batches, &l->why);
    l->next = args.offset;
    l->end = args.bound;
    return err;
}

static int replay_log(struct load *l)
{
    int err = read_next(l, NULL);
    if (err == 0 && l->end > 0 && partition_load(l->partition) != KE_NONE)
        return ERR_IO;
    while (err == 0 && l->next < l->end && l->term == l->host->term) {
        struct slice batches = SLICE_NULL;
        partition_preload_index(l->partition, l->next);
        err = read_next(l, &batches);
        if (batches.len == 0)
            break;
        for (struct batch_iter it = batch_iter_of(batches); err == 0 && batch_iter_next(&it);) {
            err = replay_records(l, it.batch);
            l->next = err ? batch_base_offset(it.batch) : batch_next_offset(it.batch);
        }
        mem_free((void *)(uintptr_t)batches.data);
    }
    return err;
}

static void load_work(struct node_job *job)
{
    struct load *l = LIST_ENTRY(job, struct load, job);
    l->shard = l->type->create();
    l->err = replay_log(l);
    if (l->err != ERR_NOTLEADER)
        partition_note_coordinator_load(l->partition, l->err);
    if (l->err == ERR_CORRUPT)
        partition_suspect(l->partition, l->next, INT64_MAX);
}

static void load_done(struct node_job *job)
{
    struct load *l = LIST_ENTRY(job, struct load, job);
    struct host *h = l->host;
    struct log_sink *log = h->loop->coordinator->broker->log;
    if (l->term != h->term) {
        l->type->destroy(l->shard);
    } else if (l->err != 0) {
        if (l->err != ERR_NOTLEADER &&
            log_limit_allow(&h->failures, node_now(host_loop(h)), FAILURE_LOG_PERIOD_US, 1, NULL))
            log_error(log, l->type->name, "the coordinator cannot load its log and will retry",
                      "topic=%s partition=%d offset=%" PRId64 " reason=%s", l->type->topic, h->index, l->next,
                      l->why.text[0] ? l->why.text : err_text(l->err));
        l->type->destroy(l->shard);
        host_retry_after(h, RETRY_MS + host_now(h) - l->started);
    } else {
        if (l->records > 0)
            log_info(log, l->type->name, "coordinator loaded",
                     "partition=%d epoch=%d records=%" PRId64 " ms=%" PRId64, h->index, h->epoch, l->records,
                     host_now(h) - l->started);
        host_activate(h, l->shard, l->end);
    }
    partition_unref(l->partition);
    mem_free(l);
}

void host_load(struct host *h)
{
    struct load *l = mem_alloc(sizeof *l);
    *l = (struct load){
        .job = {.work = load_work, .done = load_done, .loop = host_loop(h)},
        .host = h,
        .type = h->loop->coordinator->type,
        .partition = partition_ref(h->partition),
        .term = h->term,
        .epoch = h->epoch,
        .started = host_now(h),
    };
    node_pool_run(h->loop->coordinator->broker->pool_load, &l->job);
}
