// SPDX-License-Identifier: Apache-2.0
// Collects a turn's appends per partition, flushes them, continues what waited.
#include "core/server/broker/data_plane.h"

#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/server/broker/broker.h"
#include "core/server/broker/deferred_append.h"
#include "storage/dir/log_dir.h"

struct append_run {
    struct partition *partition;       // one reference
    struct append_entry *first, *last; // batches in order of arrival
    uint32_t next;                     // next run + 1 of the bucket; 0 none
};

// ---- appends --------------------------------------------------------------------------------------------

void data_plane_append(struct data_plane *d, struct partition *p, struct append_entry *e)
{
    e->next = NULL;
    uint32_t *bucket = &d->buckets[hash_u64((uint64_t)(uintptr_t)p) & (RUN_BUCKETS - 1)];
    for (uint32_t at = *bucket; at != 0; at = d->runs[at - 1].next) {
        struct append_run *r = &d->runs[at - 1];
        if (r->partition == p) {
            r->last->next = e;
            r->last = e;
            return;
        }
    }
    if (d->runs_count == d->runs_cap) {
        d->runs_cap = d->runs_cap == 0 ? 64 : d->runs_cap * 2;
        d->runs = mem_realloc(d->runs, d->runs_cap * sizeof *d->runs);
    }
    d->runs[d->runs_count++] =
        (struct append_run){.partition = partition_ref(p), .first = e, .last = e, .next = *bucket};
    *bucket = d->runs_count;
}

void data_plane_add_op(struct data_plane *d, struct append_op *op)
{
    op->next = NULL;
    if (d->ops_last != NULL) {
        d->ops_last->next = op;
    } else {
        d->ops_first = op;
    }
    d->ops_last = op;
}

#define FULL_PERIOD_US (10ull * 1000000) // one line in this time tells of a full disk

// Every refused write would say the same.
void data_plane_tell_full(struct data_plane *d, struct partition *p)
{
    struct broker *b = d->loop->broker;
    if (!log_limit_allow(&d->full_limit, node_clock(b->node), FULL_PERIOD_US, 1, NULL)) {
        return;
    }
    const struct log_dir *dir = partition_log_dir(p);
    log_error(b->log, "log",
              "the disk is full: produce is refused until space is freed; reads and deletes still work",
              "dir=%s", dir != NULL ? log_dir_path(dir) : "");
}

void data_plane_flush(struct data_plane *d)
{
    if (d->ops_first == NULL) {
        return;
    }
    d->awaited_at = node_now(d->loop->requests.loop);
    struct wake_list wl = {.count = 0};
    for (unsigned i = 0; i < d->runs_count; i++) {
        struct append_run *r = &d->runs[i];
        int err = deferred_appends_try(d, r->partition, r->first, &wl);
        if (err == ERR_NOSPACE) {
            data_plane_tell_full(d, r->partition);
        }
        d->buckets[hash_u64((uint64_t)(uintptr_t)r->partition) & (RUN_BUCKETS - 1)] = 0;
        partition_unref(r->partition);
    }
    d->runs_count = 0;
    wake_list_send(&wl);
    struct append_op *op = d->ops_first;
    d->ops_first = d->ops_last = NULL;
    while (op != NULL) {
        struct append_op *next = op->next;
        (op->deferred_count > 0 ? op->deferred : op->appended)(op);
        op = next;
    }
    deferred_appends_start(d);
}

static void turn_end(struct node_hook *h)
{
    struct data_plane *d = (struct data_plane *)(void *)((char *)h - offsetof(struct data_plane, turn_end));
    // Those who are woken may append or wake others in turn.
    do {
        d->woken.woken_here = false;
        data_plane_flush(d);
        if (atomic_load_explicit(&d->woken.stack, memory_order_relaxed) != NULL) {
            wake_queue_run(&d->woken);
        }
    } while (d->ops_first != NULL || d->woken.woken_here);
    d->wall = 0;
}

time_ms data_plane_wall(struct data_plane *d)
{
    if (d->wall == 0) {
        d->wall = node_wall(d->loop->broker->node);
    }
    return d->wall;
}

struct data_plane *data_plane_create(struct broker_loop *loop)
{
    struct data_plane *d = mem_zalloc(sizeof *d);
    d->loop = loop;
    d->turn_end.run = turn_end;
    d->codecs = codec_cache_create();
    hmap_init(&d->deferred, HMAP_U64);
    list_init(&d->unstarted);
    wake_queue_init(&d->woken, loop->requests.loop);
    node_loop_add_turn_end(loop->requests.loop, &d->turn_end);
    return d;
}

void data_plane_destroy(struct data_plane *d)
{
    if (d != NULL) {
        MUST(d->ops_first == NULL);
        codec_cache_destroy(d->codecs);
        hmap_fini(&d->deferred);
        mem_free(d->runs);
        mem_free(d);
    }
}
