// SPDX-License-Identifier: Apache-2.0
// Builds a shard from its partition's log, on a pool thread.
//
// It reads to the log end, not to the high watermark, which may lag behind what the previous leader
// acknowledged. Reading is by offset, so the cleaner may replace segments meanwhile.
#include <inttypes.h>

#include "core/base/mem.h"
#include "core/server/coordinator/host.h"
#include "core/server/partition/partition_damage.h"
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

static int replay_batch(struct load *l, const uint8_t *batch)
{
    int err = batch_check_crc(batch, &l->why);
    return err != 0 ? err : replay_records(l, batch);
}

static int replay_range(struct load *l, const struct plog_range *range)
{
    uint8_t *bytes = mem_alloc(range->len);
    int err = plog_range_copy(range, bytes);
    struct batch_iter it = batch_iter_of(slice_of(bytes, range->len));
    while (err == 0 && batch_iter_next(&it)) {
        l->next = batch_base_offset(it.batch);
        err = replay_batch(l, it.batch);
    }
    mem_free(bytes);
    if (err == 0 && it.rest.len > 0)
        err = ERR_CORRUPT;
    if (err == 0)
        l->next = range->next_offset;
    return err;
}

// Updates the bounds and, if `range` is given, finds the next batches.
static int locate(struct load *l, struct plog_range *range)
{
    struct plog_read_args args = {.offset = l->next, .max_bytes = READ_BYTES, .min_one = true};
    int err = partition_read_as_leader(l->partition, l->epoch, &args, range, &l->why);
    l->next = args.offset;
    l->end = args.bound;
    return err;
}

// A flipped bit in a base offset passes the checksum, and would make the load skip records. The range's next
// offset can come from the header behind it, so the check goes by offsets, not by the range's length.
static int verify_range(struct load *l, const struct plog_range *range)
{
    struct plog_check_args args = {.from = l->next,
                                   .bound = range->next_offset > l->next ? range->next_offset : l->end,
                                   .max_bytes = UINT64_MAX};
    struct plog_check_result result;
    int err = partition_verify_read(l->partition, args, &result, &l->why);
    if (err != 0 || !result.damaged)
        return err;
    l->next = result.damage.from;
    return err_set(&l->why, ERR_CORRUPT, "the log is damaged");
}

static int replay_log(struct load *l)
{
    int err = locate(l, NULL);
    if (err == 0 && l->end > 0 && partition_load(l->partition) != KE_NONE)
        return ERR_IO;
    while (err == 0 && l->next < l->end && l->term == l->host->term) {
        struct plog_range range = {0};
        partition_preload_index(l->partition, l->next);
        err = locate(l, &range);
        if (err != 0 || !range.file)
            break;
        err = verify_range(l, &range);
        if (err == 0)
            err = replay_range(l, &range);
        else if (err == ERR_AGAIN) // the cleaner has replaced a segment: read the range again
            err = 0;
        plog_range_release(&range);
    }
    return err;
}

static void load_work(struct node_job *job)
{
    struct load *l = LIST_ENTRY(job, struct load, job);
    l->shard = l->type->create();
    l->err = replay_log(l);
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
