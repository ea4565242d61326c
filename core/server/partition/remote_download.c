// SPDX-License-Identifier: Apache-2.0
// The workers of the remote read cache: they download spans, verify them and find a place for each chunk.
#include "core/base/limits.h"
#include "core/base/mem.h"
#include "core/server/partition/remote_cache_priv.h"
#include "storage/remote/cache_file.h"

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

int64_t remote_download__spare_bytes(const struct replica_manager *m, unsigned dir)
{
    uint64_t available, total;
    if (!replica_manager_dir_is_online(m, dir) || replica_manager_dir_is_cordoned(m, dir))
        return -1;
    if (log_dir_space(m->dirs[dir].dir, &available, &total) != 0 || available > INT64_MAX)
        return log_dir_is_full(m->dirs[dir].dir) ? -1 : INT64_MAX;
    uint64_t share = total / FREE_SHARE;
    uint64_t kept = share < FREE_BYTES_MIN ? FREE_BYTES_MIN : share < FREE_BYTES_MAX ? share : FREE_BYTES_MAX;
    return (int64_t)available - (int64_t)kept;
}

static bool may_log(const struct remote_cache *c, struct log_limit *limit)
{
    return log_limit_allow(limit, node_clock(c->manager->broker->node), LOG_PERIOD_US, LOG_LINES, NULL);
}

// Returns the log directory that has taken the chunk, or -1.
static int write_to_disk(struct remote_cache *c, struct slice bytes, struct vfs_file **out)
{
    const struct replica_manager *m = c->manager;
    int best = -1;
    int64_t most = (int64_t)bytes.len;
    for (unsigned dir = 0; dir < m->dirs_count; dir++) {
        int64_t spare = remote_download__spare_bytes(m, dir);
        best = spare > most ? (int)dir : best;
        most = spare > most ? spare : most;
    }
    if (best < 0)
        return -1;
    const struct log_dir *dir = m->dirs[best].dir;
    struct errmsg why;
    if (cache_file_on_disk(log_dir_fs(dir), log_dir_path(dir), &c->naming, bytes, out, &why) == 0)
        return best;
    if (may_log(c, &c->failure_lines))
        log_warn(m->broker->log, "tier", "cannot write to the remote read cache", "reason=%s", why.text);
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
    result.err = span_load_chunk(c->manager->broker->store, span, buffer->data, why);
    if (result.err == 0)
        result.err = cached_chunk_init(&e->chunk, span, bytes, &e->parent->table.aborted, why);
    if (result.err == 0 && !e->in_memory)
        result.dir = write_to_disk(c, bytes, &e->chunk.file);
    if (result.err == 0 && result.dir < 0) {
        result.drop = !e->in_memory && !remote_cache__keep_in_memory(c, e);
        e->chunk.file = result.drop ? NULL : cache_file_in_memory(buffer, bytes.len);
    }
    chunk_unref(buffer);
    return result;
}

static struct download_result download(struct remote_cache *c, struct cache_entry *e)
{
    struct broker *b = c->manager->broker;
    struct errmsg why = {""};
    struct download_result result = {.dir = -1};
    if (e->span.kind == SPAN_CHUNK)
        result = download_chunk(c, e, &why);
    else
        result.err = span_table_load(b->store, &e->span, &e->table, &why);
    bool damaged = result.err == ERR_CORRUPT || result.err == ERR_RANGE;
    if (damaged && may_log(c, &c->damage_lines))
        log_error(b->log, "tier", "a remote object is damaged", "reason=%s", why.text);
    else if (!damaged && result.err != 0 && result.err != ERR_CANCELED && may_log(c, &c->failure_lines))
        log_warn(b->log, "tier", "cannot read from the object store", "reason=%s", why.text);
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
