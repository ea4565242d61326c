// SPDX-License-Identifier: Apache-2.0
// Creates and destroys the remote read cache, applies its settings and reports its figures.
#include "core/base/lock_rank.h"
#include "core/base/mem.h"
#include "core/config/pools.h"
#include "core/config/resolve.h"
#include "core/server/scheduler/fan_out.h"
#include "core/server/tier/cache/remote_cache_priv.h"

#define THREADS_KEY "remote.log.reader.threads"
#define THREADS_UNLESS_SET 16 // the prefetch window of one reader; Kafka's default is too few for that
#define THREADS_MAX 256
#define BORROWERS_MAX 4 // each runs up to FAN_OUT_JOBS_MAX jobs
#define CHUNKS_MIN 16
#define CHUNKS_MAX 4096
#define DESCRIPTOR_SHARE 4 // chunks add at most this fraction to the open files of the logs

struct remote_cache *remote_cache_create(const struct remote_cache_opts *opts)
{
    if (!opts->store)
        return NULL;
    struct remote_cache *c = mem_zalloc(sizeof *c);
    c->opts = *opts;
    _Static_assert(POOL_REMOTE_READ_THREADS == THREADS_MAX + BORROWERS_MAX * FAN_OUT_JOBS_MAX,
                   "nobody waits for a thread");
    c->pool = pool_create(opts->node, POOL_REMOTE_READ);
    uint32_t files = opts->open_files_max > 0 ? opts->open_files_max / DESCRIPTOR_SHARE : CHUNKS_MAX;
    c->chunks_max = files < CHUNKS_MIN ? CHUNKS_MIN : files < CHUNKS_MAX ? files : CHUNKS_MAX;
    throttle_init(&c->rate);
    mutex_init(&c->naming, LOCK_REMOTE_CACHE_NAMES);
    mutex_init(&c->lock, LOCK_REMOTE_CACHE);
    hmap_init(&c->entries, HMAP_SLICE);
    list_init(&c->chunks.held);
    list_init(&c->chunks.loose);
    list_init(&c->chunks.passed);
    list_init(&c->tables.passed);
    list_init(&c->tables.held);
    list_init(&c->tables.loose);
    list_init(&c->garbage);
    list_init(&c->urgent);
    list_init(&c->prefetch);
    remote_cache_configure(c, &(struct config_chain){.file = opts->config});
    return c;
}

void remote_cache_destroy(struct remote_cache *c)
{
    if (!c)
        return;
    MUST(c->workers == 0);
    list_splice_tail(&c->garbage, &c->chunks.held);
    list_splice_tail(&c->garbage, &c->chunks.loose);
    list_splice_tail(&c->garbage, &c->chunks.passed);
    list_splice_tail(&c->garbage, &c->tables.held);
    list_splice_tail(&c->garbage, &c->tables.loose);
    remote_cache__free_garbage(c);
    hmap_fini(&c->entries);
    mutex_fini(&c->lock);
    mutex_fini(&c->naming);
    throttle_fini(&c->rate);
    mem_free(c);
}

static int64_t setting(const struct config_chain *broker, const char *key)
{
    return config_resolve_long(broker, CONFIG_KIND_BROKER, key);
}

static int64_t threads_of(const struct config_chain *broker)
{
    struct config_answer answer;
    config_resolve(broker, config_find(CONFIG_KIND_BROKER, SLICE_LIT(THREADS_KEY)), SLICE_LIT(THREADS_KEY),
                   &answer);
    return answer.source == CONFIG_SOURCE_DEFAULT ? THREADS_UNLESS_SET : setting(broker, THREADS_KEY);
}

void remote_cache_configure(struct remote_cache *c, const struct config_chain *broker)
{
    if (!c)
        return;
    throttle_set_rate(&c->rate, setting(broker, "remote.log.manager.fetch.max.bytes.per.second"));
    c->fetch_wait_ms = (int32_t)setting(broker, "remote.fetch.max.wait.ms");
    c->search_wait_ms = setting(broker, "remote.list.offsets.request.timeout.ms");
    int64_t threads = threads_of(broker);
    int64_t limit = setting(broker, "kraft.remote.cache.bytes");
    mutex_lock(&c->lock);
    c->threads = threads < THREADS_MAX ? (uint32_t)threads : THREADS_MAX;
    c->limit = (uint64_t)limit;
    mutex_unlock(&c->lock);
}

struct node_pool *remote_cache_borrow_pool(struct remote_cache *c)
{
    if (atomic_fetch_add(&c->borrowers, 1) < BORROWERS_MAX)
        return c->pool;
    remote_cache_return_pool(c);
    return NULL;
}

void remote_cache_return_pool(struct remote_cache *c)
{
    (void)atomic_fetch_sub(&c->borrowers, 1);
}

struct remote_cache_figures remote_cache_figures(struct remote_cache *c)
{
    if (!c)
        return (struct remote_cache_figures){0};
    mutex_lock(&c->lock);
    struct remote_cache_figures figures = c->figures;
    figures.limit_bytes = (int64_t)c->limit;
    figures.table_bytes = (int64_t)c->tables.charge;
    mutex_unlock(&c->lock);
    return figures;
}

int32_t remote_cache_fetch_wait_ms(struct remote_cache *c)
{
    return c ? c->fetch_wait_ms : 0;
}

int64_t remote_cache_search_wait_ms(struct remote_cache *c)
{
    return c ? c->search_wait_ms : 0;
}
