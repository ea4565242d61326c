// SPDX-License-Identifier: Apache-2.0
// The workers of the remote read cache: they download spans, verify them and find a place for each chunk.
#include "core/base/limits.h"
#include "core/base/mem.h"
#include "core/server/tier/cache/remote_cache_priv.h"
#include "storage/chunk_file.h"
#include "storage/dir/log_dir.h"
#include "storage/tier/cache_file.h"

// The cache leaves this much of a disk free, so that its next review comes before the logs need the space.
#define FREE_SHARE 10
#define FREE_BYTES_MIN (64ULL << 20)
#define FREE_BYTES_MAX (4ULL << 30)
#define LOG_PERIOD_US 60000000
#define LOG_LINES 10

struct worker {
    struct node_job job;
    struct remote_cache *cache;
};

int64_t remote_download__spare_bytes(struct log_dir *dir)
{
    uint64_t available, total;
    if (!dir)
        return -1;
    if (log_dir_room(dir, &available, &total) != 0 || available > INT64_MAX)
        return log_dir_is_full(dir) ? -1 : INT64_MAX;
    uint64_t share = total / FREE_SHARE;
    uint64_t kept = share < FREE_BYTES_MIN ? FREE_BYTES_MIN : share < FREE_BYTES_MAX ? share : FREE_BYTES_MAX;
    return (int64_t)available - (int64_t)kept;
}

static bool may_log(const struct remote_cache *c, struct log_limit *limit)
{
    return log_limit_allow(limit, node_clock(c->opts.node), LOG_PERIOD_US, LOG_LINES, NULL);
}

// Returns the log directory that has taken the chunk, or -1.
static int write_to_disk(struct remote_cache *c, struct slice bytes, struct vfs_file **out)
{
    int best = -1;
    const struct log_dir *dir = NULL;
    int64_t most = (int64_t)bytes.len;
    for (unsigned i = 0; i < c->opts.dirs_count; i++) {
        struct log_dir *candidate = c->opts.usable_dir(c->opts.data, i);
        int64_t spare = remote_download__spare_bytes(candidate);
        if (spare > most) {
            best = (int)i;
            dir = candidate;
            most = spare;
        }
    }
    if (!dir)
        return -1;
    struct errmsg why;
    if (cache_file_on_disk(log_dir_fs(dir), log_dir_path(dir), &c->naming, bytes, out, &why) == 0)
        return best;
    if (may_log(c, &c->failure_lines))
        log_warn(c->opts.log, "tier", "cannot write to the remote read cache", "reason=%s", why.text);
    return -1;
}

static struct download_result download_chunk(struct remote_cache *c, struct cache_entry *e,
                                             struct errmsg *why)
{
    const struct span *span = &e->span;
    struct download_result result = {.dir = -1};
    if (span->bytes > CHUNK_BYTES_MAX) {
        result.err = err_set(why, ERR_TOO_LARGE, "the chunk at offset %lld has %llu bytes",
                             (long long)span->base, (unsigned long long)span->bytes);
        return result;
    }
    struct chunk *buffer = chunk_alloc(span->bytes);
    struct slice bytes = slice_of(buffer->data, span->bytes);
    result.err = span_load_chunk(c->opts.store, span, buffer->data, why);
    if (result.err == 0)
        result.err = cached_chunk_init(&e->chunk, span, bytes, &e->parent->table.aborted, why);
    if (result.err == 0 && !e->in_memory)
        result.dir = write_to_disk(c, bytes, &e->chunk.file);
    if (result.err == 0 && result.dir >= 0)
        file_trust_add(e->chunk.file, 0, bytes.len, node_wall(c->opts.node));
    if (result.err == 0 && result.dir < 0) {
        result.drop = !e->in_memory && !remote_cache__keep_in_memory(c, e);
        e->chunk.file = result.drop ? NULL : chunk_file_new(buffer, bytes.len);
    }
    chunk_unref(buffer);
    return result;
}

static struct download_result download(struct remote_cache *c, struct cache_entry *e)
{
    struct errmsg why = {""};
    struct download_result result = {.dir = -1};
    if (e->span.kind == SPAN_CHUNK)
        result = download_chunk(c, e, &why);
    else
        result.err = span_table_load(c->opts.store, &e->span, &e->table, &why);
    bool damaged = result.err == ERR_CORRUPT || result.err == ERR_RANGE;
    if (damaged && may_log(c, &c->damage_lines))
        log_error(c->opts.log, "tier", "a remote object is damaged", "reason=%s", why.text);
    else if (!damaged && result.err != 0 && result.err != ERR_CANCELED && may_log(c, &c->failure_lines))
        log_warn(c->opts.log, "tier", "cannot read from the object store", "reason=%s", why.text);
    return result;
}

static void work(struct node_job *job)
{
    struct worker *w = LIST_ENTRY(job, struct worker, job);
    struct remote_cache *c = w->cache;
    mem_free(w);
    bool prefetch;
    for (struct cache_entry *e; (e = remote_cache__next(c, &prefetch)) != NULL;) {
        remote_cache__free_garbage(c); // which has made room for this one
        remote_cache__finish(c, e, prefetch, download(c, e));
    }
}

void remote_download__start_worker(struct remote_cache *c)
{
    struct worker *w = mem_alloc(sizeof *w);
    *w = (struct worker){.job = {.work = work}, .cache = c};
    node_pool_run(c->pool, &w->job);
}
