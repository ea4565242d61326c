// SPDX-License-Identifier: Apache-2.0
// Finds spans in the remote read cache, decides which downloads may start, and evicts.
//
// A chunk is charged when its download is queued, so the queues are as bounded as the cache. One that a
// reader is about to use is not evicted: with more readers than room, some wait instead of all downloading in
// vain.
//
// A long scan would push out everything else, and have its chunks written to the disk for nothing. So what it
// leaves behind goes early, and its prefetches stay in their download buffers as far as the memory allows.
//
// Eviction is by last use, but spares a chunk for 10 seconds before its first read and for 2 seconds between
// reads. A reader that has taken 32 MiB in sequence is a scan, and what scans have read takes at most an
// eighth of the cache. Prefetches cover four times what a reader has taken in sequence, up to 64 MiB or 32
// chunks. They use at most half of the cache, leave one thread free, and pause while any reader waits for
// room or for the fetch rate.
//
// Once a second the broker drops what was idle for five minutes, and all chunks in a directory that is
// offline, cordoned or nearly full. While no directory has room, 80 MiB of memory stand in.
#include "core/server/tier/cache/remote_cache_priv.h"

#include "core/base/mem.h"
#include "core/server/scheduler/waiter.h"

#define MEMORY_BYTES_MAX (80U << 20) // of chunks
#define SCAN_FROM_BYTES (32U << 20)  // read in sequence, or else the share below
#define SCAN_SHARE 8                 // a scan leaves at most this fraction of the cache behind
#define TABLE_BYTES (8U << 20)       // of tables
#define TABLE_BYTES_MAX (64U << 20)  // with those that are in use
#define TABLES_PENDING_MAX 128       // downloads
#define KEEP_UNREAD_US 10000000      // a chunk waits this long for its first read
#define KEEP_USED_US 2000000         // and any entry for its next
#define IDLE_US (300ULL * 1000000)   // then an entry is dropped
#define RETRY_US 1000000             // after a failed download
#define RETRY_CORRUPT_US 5000000     // which is unlikely to pass
#define NO_ROOM_RETRY_MS 50
#define NO_PREFETCH_US 1000000 // after a reader was delayed
#define NO_DISK_US 5000000     // after a chunk found no room on a disk

static mono_us now_of(const struct remote_cache *c)
{
    return node_clock(c->opts.node);
}

static bool is_chunk(const struct cache_entry *e)
{
    return e->span.kind == SPAN_CHUNK;
}

static struct shelf *shelf_of(struct remote_cache *c, const struct cache_entry *e)
{
    return is_chunk(e) ? &c->chunks : &c->tables;
}

static void move_to(struct remote_cache *c, struct list *list, struct cache_entry *e)
{
    struct shelf *shelf = shelf_of(c, e);
    shelf->passed_charge -= e->passed ? e->charge : 0;
    e->passed = list == &shelf->passed;
    shelf->passed_charge += e->passed ? e->charge : 0;
    list_remove(&e->age_link);
    list_add_tail(list, &e->age_link);
}

static struct cache_entry *entry_of(struct cached_chunk *chunk)
{
    return LIST_ENTRY(chunk, struct cache_entry, chunk);
}

// ---- entries

static struct cache_entry *entry_new(const struct span *span)
{
    struct cache_entry *e = mem_zalloc(sizeof *e);
    atomic_init(&e->refs, 1);
    e->span = *span;
    if (span->kind == SPAN_MANIFEST)
        e->span.head = e->head = mem_dup(span->head, sizeof *span->head);
    e->dir = -1;
    return e;
}

static struct cache_entry *entry_ref(struct cache_entry *e)
{
    (void)atomic_fetch_add(&e->refs, 1);
    return e;
}

void remote_cache__unref(struct cache_entry *e)
{
    if (!e || atomic_fetch_sub(&e->refs, 1) != 1)
        return;
    span_table_fini(&e->table);
    cached_chunk_fini(&e->chunk);
    mem_free(e->head);
    mem_free(e);
}

void remote_cache_release(struct cached_chunk *chunk)
{
    remote_cache__unref(entry_of(chunk));
}

static void end_ahead(struct remote_cache *c, struct cache_entry *e)
{
    c->ahead_charge -= e->ahead ? e->charge : 0;
    e->ahead = false;
}

static void set_charge(struct remote_cache *c, struct cache_entry *e, uint64_t charge)
{
    shelf_of(c, e)->charge += charge - e->charge;
    c->ahead_charge += e->ahead ? charge - e->charge : 0;
    if (is_chunk(e))
        c->figures.bytes += ((charge > 0) - (e->charge > 0)) * (int64_t)e->span.bytes;
    e->charge = charge;
}

// ---- eviction

static void evict(struct remote_cache *c, struct cache_entry *e)
{
    MUST(e->state >= ENTRY_READY);
    move_to(c, &c->garbage, e);
    set_charge(c, e, 0);
    c->memory_bytes -= e->in_memory ? e->span.bytes : 0;
    (void)hmap_remove(&c->entries, span_name(&e->span));
}

// Evicts from `list`, oldest first, until *sum is at most `limit`.
static bool shrink(struct remote_cache *c, struct list *list, const uint64_t *sum, uint64_t limit)
{
    LIST_FOR_EACH_SAFE(node, list)
    {
        struct cache_entry *e = LIST_ENTRY(node, struct cache_entry, age_link);
        if (*sum <= limit)
            break;
        if (e->state == ENTRY_READY && (e->in_memory || sum != &c->memory_bytes))
            evict(c, e);
    }
    return *sum <= limit;
}

// The same for all that is not held.
static bool shrink_shelf(struct remote_cache *c, struct shelf *shelf, const uint64_t *sum, uint64_t limit)
{
    return shrink(c, &shelf->loose, sum, limit) || shrink(c, &shelf->passed, sum, limit);
}

// A chunk that exceeds the limit by itself gets the whole cache.
static uint64_t room_beside(uint64_t limit, uint64_t bytes)
{
    return limit > bytes ? limit - bytes : 0;
}

void remote_cache__free_garbage(struct remote_cache *c)
{
    struct list garbage;
    list_init(&garbage);
    mutex_lock(&c->lock);
    list_splice_tail(&garbage, &c->garbage);
    mutex_unlock(&c->lock);
    for (struct list_node *n; (n = list_pop(&garbage)) != NULL;)
        remote_cache__unref(LIST_ENTRY(n, struct cache_entry, age_link));
}

void remote_cache_discard(struct remote_cache *c, struct cached_chunk *chunk)
{
    struct cache_entry *e = entry_of(chunk);
    mutex_lock(&c->lock);
    if (hmap_get(&c->entries, span_name(&e->span)) == e)
        evict(c, e);
    mutex_unlock(&c->lock);
}

static void drop_idle(struct remote_cache *c, struct list *list, mono_us now)
{
    for (struct list_node *n; (n = list_first(list)) != NULL;) {
        struct cache_entry *e = LIST_ENTRY(n, struct cache_entry, age_link);
        if (e->used + IDLE_US > now)
            return;
        evict(c, e);
    }
}

static void review_shelf(struct remote_cache *c, struct shelf *shelf, uint64_t limit, mono_us now)
{
    LIST_FOR_EACH_SAFE(node, &shelf->held)
    {
        struct cache_entry *e = LIST_ENTRY(node, struct cache_entry, age_link);
        if (e->state < ENTRY_READY || e->keep_until > now)
            continue;
        end_ahead(c, e); // its reader has gone
        if (e->state == ENTRY_FAILED)
            evict(c, e);
        else
            move_to(c, e->in_memory ? &shelf->passed : &shelf->loose, e);
    }
    drop_idle(c, &shelf->loose, now);
    drop_idle(c, &shelf->passed, now);
    (void)shrink_shelf(c, shelf, &shelf->charge, limit);
}

static void drop_directory(struct remote_cache *c, struct list *chunks, unsigned dir)
{
    mutex_lock(&c->lock);
    LIST_FOR_EACH_SAFE(node, chunks)
    {
        struct cache_entry *e = LIST_ENTRY(node, struct cache_entry, age_link);
        if (e->state == ENTRY_READY && e->dir == (int)dir)
            evict(c, e);
    }
    mutex_unlock(&c->lock);
}

bool remote_cache_review_due(struct remote_cache *c)
{
    if (!c)
        return false;
    mutex_lock(&c->lock);
    bool due = hmap_count(&c->entries) > 0 || !list_is_empty(&c->garbage);
    mutex_unlock(&c->lock);
    return due;
}

void remote_cache_review(struct remote_cache *c)
{
    if (!remote_cache_review_due(c))
        return;
    for (unsigned dir = 0; dir < c->opts.dirs_count; dir++) {
        if (remote_download__spare_bytes(c->opts.usable_dir(c->opts.data, dir)) < 0) {
            drop_directory(c, &c->chunks.held, dir);
            drop_directory(c, &c->chunks.loose, dir);
            drop_directory(c, &c->chunks.passed, dir);
        }
    }
    mutex_lock(&c->lock);
    review_shelf(c, &c->chunks, c->limit, now_of(c));
    review_shelf(c, &c->tables, TABLE_BYTES, now_of(c));
    mutex_unlock(&c->lock);
    remote_cache__free_garbage(c);
}

// ---- starting a download

static bool is_scan(const struct remote_cache *c, uint64_t run_bytes)
{
    return run_bytes > SCAN_FROM_BYTES || run_bytes > c->limit / SCAN_SHARE;
}

static bool reserve_memory(struct remote_cache *c, struct cache_entry *e)
{
    e->in_memory =
        shrink(c, &c->chunks.passed, &c->memory_bytes, room_beside(MEMORY_BYTES_MAX, e->span.bytes));
    c->memory_bytes += e->in_memory ? e->span.bytes : 0;
    return e->in_memory;
}

static uint64_t chunk_charge(const struct remote_cache *c, const struct span *span)
{
    uint64_t least = c->limit / c->chunks_max;
    return span->bytes > least ? span->bytes : least;
}

// Returns 0 if the download may start, or else after how many milliseconds to ask again.
static int32_t admit_chunk(struct remote_cache *c, const struct span *span, enum remote_use use, mono_us now)
{
    uint64_t charge = chunk_charge(c, span), limit = c->limit;
    if (now < c->no_disk_until && limit > MEMORY_BYTES_MAX)
        limit = MEMORY_BYTES_MAX;
    if (use == REMOTE_PREFETCH && (now < c->no_prefetch_until || c->ahead_charge + charge > limit / 2))
        return NO_ROOM_RETRY_MS;
    int32_t wait_ms = use == REMOTE_SEARCH ? 0 : throttle_ask(&c->rate, now).wait_ms;
    if (wait_ms == 0 && !shrink_shelf(c, &c->chunks, &c->chunks.charge, room_beside(limit, charge)))
        wait_ms = NO_ROOM_RETRY_MS;
    if (wait_ms == 0)
        throttle_charge(&c->rate, (int64_t)span->bytes);
    else if (use != REMOTE_PREFETCH)
        c->no_prefetch_until = now + NO_PREFETCH_US;
    return wait_ms;
}

static int32_t admit(struct remote_cache *c, const struct span *span, enum remote_use use, mono_us now)
{
    if (span->kind == SPAN_CHUNK)
        return admit_chunk(c, span, use, now);
    uint32_t pending_max = use == REMOTE_PREFETCH ? TABLES_PENDING_MAX / 2 : TABLES_PENDING_MAX;
    return c->tables_pending < pending_max ? 0 : NO_ROOM_RETRY_MS;
}

// Tables are small, and a prefetch cannot go on without them, so they are always urgent.
static void enqueue(struct remote_cache *c, struct cache_entry *e)
{
    list_remove(&e->queue_link);
    list_add_tail(e->ahead && is_chunk(e) ? &c->prefetch : &c->urgent, &e->queue_link);
    if (c->workers < c->threads) {
        c->workers++;
        remote_download__start_worker(c);
    }
}

static struct cache_entry *start(struct remote_cache *c, const struct span *span, struct cache_entry *parent,
                                 const struct remote_query *q)
{
    struct cache_entry *e = entry_new(span);
    e->ahead = q->use == REMOTE_PREFETCH && is_chunk(e);
    if (is_chunk(e)) {
        set_charge(c, e, chunk_charge(c, span));
        e->parent = entry_ref(parent);
        e->segment_base = parent->span.base;
        c->figures.misses += !e->ahead;
        if (is_scan(c, q->run_bytes))
            (void)reserve_memory(c, e);
    } else {
        c->tables_pending++;
    }
    (void)hmap_put(&c->entries, span_name(&e->span), e);
    enqueue(c, e);
    return e;
}

static void add_reader(struct remote_cache *c, struct cache_entry *e, struct partition *p)
{
    for (uint32_t i = 0; i < e->readers_count; i++)
        if (e->readers[i] == p)
            return;
    e->readers = mem_realloc(e->readers, (e->readers_count + 1) * sizeof(struct partition *));
    e->readers[e->readers_count++] = c->opts.hold(p);
}

// ---- lookups

static void note_use(struct remote_cache *c, struct cache_entry *e, const struct remote_query *q, mono_us now)
{
    e->used = now;
    move_to(c, &shelf_of(c, e)->held, e);
    if (e->keep_until < now + KEEP_USED_US)
        e->keep_until = now + KEEP_USED_US;
    if (e->run_bytes < q->run_bytes)
        e->run_bytes = q->run_bytes;
    if (q->use != REMOTE_PREFETCH && e->ahead) {
        end_ahead(c, e);
        c->figures.misses += e->state != ENTRY_READY;
        if (e->state == ENTRY_QUEUED)
            enqueue(c, e);
    }
    if (q->reader && e->state != ENTRY_READY)
        add_reader(c, e, q->reader);
}

// Returns the span's entry if it is ready. Otherwise `a` says why not.
static struct cache_entry *need(struct remote_cache *c, const struct span *span, struct cache_entry *parent,
                                const struct remote_query *q, mono_us now, struct remote_answer *a)
{
    struct cache_entry *e = hmap_get(&c->entries, span_name(span));
    a->end = span->end;
    a->bytes = span->bytes;
    if (e && e->state == ENTRY_FAILED) {
        if (now < e->keep_until && (!e->ahead || q->use == REMOTE_PREFETCH)) {
            a->status = REMOTE_FAILED;
            a->retry_ms = (int32_t)((e->keep_until - now) / 1000 + 1);
            return NULL;
        }
        evict(c, e);
        e = NULL;
    }
    if (!e && (a->retry_ms = admit(c, span, q->use, now)) > 0) {
        a->status = REMOTE_DELAYED;
        return NULL;
    }
    e = e ? e : start(c, span, parent, q);
    note_use(c, e, q, now);
    a->status = e->state == ENTRY_READY ? REMOTE_FOUND : REMOTE_LOADING;
    return e->state == ENTRY_READY ? e : NULL;
}

static const struct span *first_child(const struct span_table *t, log_offset offset,
                                      const struct remote_query *q)
{
    for (uint32_t i = span_table_find(t, offset); i < t->count && t->spans[i].base < q->bound; i++)
        if (t->spans[i].max_timestamp >= q->timestamp)
            return &t->spans[i];
    return NULL;
}

// Returns the child that q->offset cuts, if it may have a larger timestamp than those after it.
static const struct span *cut_child(const struct span_table *t, const struct remote_query *q,
                                    time_ms *largest)
{
    uint32_t first = span_table_find(t, q->offset);
    for (uint32_t i = first; i < t->count && t->spans[i].base < q->bound; i++)
        if (t->spans[i].base >= q->offset && t->spans[i].max_timestamp > *largest)
            *largest = t->spans[i].max_timestamp;
    const struct span *cut = first < t->count ? &t->spans[first] : NULL;
    return cut && cut->base < q->offset && cut->max_timestamp > *largest && cut->max_timestamp >= q->timestamp
               ? cut
               : NULL;
}

static void descend(struct remote_cache *c, const struct remote_query *q, mono_us now,
                    struct remote_answer *a)
{
    const struct span *span = q->root;
    log_offset offset = q->offset;
    for (struct cache_entry *e = NULL; (e = need(c, span, e, q, now, a)) != NULL;) {
        if (is_chunk(e)) {
            a->chunk = &entry_ref(e)->chunk;
            return;
        }
        const struct span *child =
            q->largest ? cut_child(&e->table, q, &a->largest) : first_child(&e->table, offset, q);
        if (!child && (q->largest || span == q->root)) {
            a->status = REMOTE_NONE;
            return;
        }
        offset = child ? offset : span->end; // nothing in this span: go on after it
        span = child ? child : q->root;
    }
}

struct remote_answer remote_cache_find(struct remote_cache *c, const struct remote_query *q)
{
    struct remote_answer a = {.largest = INT64_MIN};
    mutex_lock(&c->lock);
    descend(c, q, now_of(c), &a);
    mutex_unlock(&c->lock);
    return a;
}

// After the last chunk of a segment, its footer is not needed either.
static void let_go(struct remote_cache *c, struct cache_entry *chunk)
{
    struct span segment = chunk->span;
    segment.kind = SPAN_SEGMENT;
    segment.base = chunk->segment_base;
    struct cache_entry *footer = hmap_get(&c->entries, span_name(&segment));
    if (footer && footer->state == ENTRY_READY)
        move_to(c, &c->tables.loose, footer);
    if (hmap_get(&c->entries, span_name(&chunk->span)) != chunk)
        return;
    bool passed = chunk->in_memory || is_scan(c, chunk->run_bytes);
    move_to(c, passed ? &c->chunks.passed : &c->chunks.loose, chunk);
    (void)shrink(c, &c->chunks.passed, &c->chunks.passed_charge, c->limit / SCAN_SHARE);
}

uint64_t remote_cache_served(struct remote_cache *c, struct cached_chunk *chunk, size_t bytes, bool finished)
{
    struct cache_entry *e = entry_of(chunk);
    mutex_lock(&c->lock);
    e->keep_until = finished ? 0 : e->used + KEEP_USED_US;
    if (finished)
        let_go(c, e);
    uint64_t run_bytes = e->run_bytes += bytes;
    c->figures.hits += bytes > 0;
    c->figures.served_bytes += (int64_t)bytes;
    mutex_unlock(&c->lock);
    return run_bytes;
}

// ---- for the workers

struct cache_entry *remote_cache__next(struct remote_cache *c, bool *prefetch)
{
    mutex_lock(&c->lock);
    struct list_node *n = list_pop(&c->urgent);
    *prefetch = !n;
    if (!n && (c->prefetching == 0 || c->prefetching + 1 < c->threads)) // one thread is left to readers
        n = list_pop(&c->prefetch);
    struct cache_entry *e = n ? LIST_ENTRY(n, struct cache_entry, queue_link) : NULL;
    if (e) {
        e->state = ENTRY_LOADING;
        c->prefetching += *prefetch;
    } else {
        c->workers--;
    }
    mutex_unlock(&c->lock);
    return e;
}

bool remote_cache__keep_in_memory(struct remote_cache *c, struct cache_entry *e)
{
    mutex_lock(&c->lock);
    c->no_disk_until = now_of(c) + NO_DISK_US;
    bool kept = reserve_memory(c, e);
    mutex_unlock(&c->lock);
    return kept;
}

static void publish(struct remote_cache *c, struct cache_entry *e, struct download_result result)
{
    mono_us now = now_of(c);
    if (!is_chunk(e)) { // the new table stays, however large it is
        c->tables_pending--;
        (void)shrink_shelf(c, &c->tables, &c->tables.charge, TABLE_BYTES);
        (void)shrink(c, &c->tables.held, &c->tables.charge, TABLE_BYTES_MAX);
    }
    e->state = result.err == 0 ? ENTRY_READY : ENTRY_FAILED;
    e->dir = result.dir;
    e->used = now;
    if (result.err != 0) {
        set_charge(c, e, 0);
        e->keep_until = now + (result.err == ERR_CORRUPT ? RETRY_CORRUPT_US : RETRY_US);
        c->figures.errors++;
    } else if (result.drop) {
        evict(c, e);
    } else if (is_chunk(e)) {
        e->keep_until = now + KEEP_UNREAD_US;
        c->figures.downloaded_bytes += (int64_t)e->span.bytes;
    } else {
        e->keep_until = now + KEEP_USED_US;
        set_charge(c, e, sizeof *e + span_table_memory(&e->table));
    }
}

void remote_cache__finish(struct remote_cache *c, struct cache_entry *e, bool prefetch,
                          struct download_result result)
{
    mutex_lock(&c->lock);
    struct cache_entry *parent = e->parent;
    struct partition **readers = e->readers;
    uint32_t readers_count = e->readers_count;
    e->parent = NULL;
    e->readers = NULL;
    e->readers_count = 0;
    c->prefetching -= prefetch;
    publish(c, e, result);
    mutex_unlock(&c->lock);
    struct wake_list wl = {.count = 0};
    for (uint32_t i = 0; i < readers_count; i++)
        c->opts.wake(readers[i], &wl);
    wake_list_send(&wl);
    mem_free(readers);
    remote_cache__unref(parent);
}
