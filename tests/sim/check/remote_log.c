// SPDX-License-Identifier: Apache-2.0
// Reads manifests and segments from the simulated store, and looks for objects that no head names.
#include "tests/sim/check/remote_log.h"

#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/base/hmap.h"
#include "core/base/mem.h"
#include "core/metadata/tier_heads.h"
#include "core/record/batch.h"
#include "tests/sim/check/check.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/cluster/store.h"
#include "tests/sim/mirror.h"

static const struct image *committed_image(struct sim *s)
{
    return sim_reference_image(sim_checks_reference(s->checks));
}

static void append_segments(struct remote_manifest *to, const struct remote_manifest *from)
{
    to->segments =
        mem_realloc(to->segments, (to->segments_count + from->segments_count + 1) * sizeof *to->segments);
    for (uint32_t i = 0; i < from->segments_count; i++)
        to->segments[to->segments_count++] = from->segments[i];
}

void remote_log_open(struct remote_log *log, struct sim *s, struct uuid topic, partition_id partition)
{
    *log = (struct remote_log){.sim = s, .partition = partition};
    if (!s->store || tier_head_of(committed_image(s), topic, partition, &log->head) != 0)
        return;
    struct object_store *store = sim_store_direct(s->store);
    struct remote_manifest top = {0};
    struct errmsg why = {""};
    int err = remote_manifest_load(store, &log->head, partition, &top, NULL, &why);
    for (uint32_t i = 0; err == 0 && i < top.pages_count; i++) {
        struct remote_manifest page = {0};
        err = remote_page_load(store, &top.pages[i], partition, &page, NULL, &why);
        append_segments(&log->manifest, &page);
        remote_manifest_fini(&page);
    }
    if (err != 0)
        sim_fail(s, REMOTE_LOG_CHECKER, "the committed manifest cannot be read: %s", why.text);
    append_segments(&log->manifest, &top);
    log->manifest.pages = top.pages;
    log->manifest.pages_count = top.pages_count;
    mem_free(top.segments);
}

void remote_log_close(struct remote_log *log)
{
    remote_manifest_fini(&log->manifest);
}

struct slice remote_log_find(const struct remote_log *log, log_offset offset)
{
    const struct remote_manifest *m = &log->manifest;
    uint32_t i = remote_entry_search(m->segments, m->segments_count, offset);
    if (i == m->segments_count)
        return SLICE_NULL;
    char key[REMOTE_KEY_BYTES];
    struct slice object =
        sim_store_peek(log->sim->store, remote_key(&m->segments[i].ref, log->partition, REMOTE_SEGMENT, key));
    if (object.len < (size_t)m->segments[i].bytes)
        return SLICE_NULL;
    object.len = (size_t)m->segments[i].bytes;
    for (struct batch_iter it = batch_iter_of(object); batch_iter_next(&it);)
        if (batch_last_offset(it.batch) >= offset)
            return batch_base_offset(it.batch) <= offset && batch_check_crc(it.batch, NULL) == 0
                       ? slice_of(it.batch, it.size)
                       : SLICE_NULL;
    return SLICE_NULL;
}

// ---- lost objects ---------------------------------------------------------------------------------------
bool remote_log_names(struct sim *s, const struct remote_entry *segment, partition_id partition)
{
    struct remote_log log;
    bool is_named = false;
    remote_log_open(&log, s, segment->ref.place.topic, partition);
    for (uint32_t i = 0; i < log.manifest.segments_count; i++)
        is_named |= remote_id_equal(log.manifest.segments[i].ref.id, segment->ref.id);
    remote_log_close(&log);
    return is_named;
}

void remote_log_lose(struct sim *s, uint32_t percent)
{
    for (const struct image_topic *t = NULL; (t = image_topic_next(committed_image(s), t)) != NULL;) {
        for (partition_id i = 0; i < topic_partition_count(t); i++) {
            struct remote_log log;
            remote_log_open(&log, s, topic_id(t), i);
            for (uint32_t k = 0; k < log.manifest.segments_count; k++)
                sim_store_lose(s->store, &log.manifest.segments[k], i, percent);
            remote_log_close(&log);
        }
    }
}

void remote_log_put_back(struct sim *s)
{
    for (const struct sim_lost_object *o = s->store ? sim_store_lost(s->store) : NULL; o; o = o->next) {
        const struct remote_place *at = &o->entry.ref.place;
        struct remote_head head;
        (void)tier_head_of(committed_image(s), at->topic, o->partition, &head);
        if (!image_topic(committed_image(s), at->topic) || head.branch != at->branch ||
            head.start >= o->entry.end || sim_store_has(s->store, o->key) ||
            (s->mirror && !remote_log_names(s, &o->entry, o->partition)))
            continue;
        int err = store_put_bytes(sim_store_direct(s->store), o->key, slice_of(o->bytes, o->len), NULL, NULL);
        MUST(err == 0);
    }
}

// ---- what is still to be done ---------------------------------------------------------------------------
struct inventory {
    struct sim *sim;
    struct hmap named; // set of the hashes of the keys that the heads account for
    char *why;         // room for the result
};
#define WHY_BYTES (STORE_KEY_BYTES + 64)

static void name_key(struct inventory *c, const char *key)
{
    (void)hmap_put_u64(&c->named, hash_bytes_seeded(key, strlen(key), 0), c);
}

static int name_key_cb(void *data, const struct store_entry *entry)
{
    name_key(data, entry->key);
    return 0;
}

static void name_directory(struct inventory *c, const char *directory)
{
    (void)store_list(sim_store_direct(c->sim->store), directory, STORE_ALL, name_key_cb, c, NULL, NULL);
}

static void name_objects(struct inventory *c, const struct remote_log *log, const struct image_topic *t)
{
    char key[REMOTE_KEY_BYTES];
    struct remote_ref head_copy = {.place = {.topic = topic_id(t), .branch = log->head.branch},
                                   .id = log->head.id};
    remote_cluster_name(sim_cluster_id(c->sim), head_copy.place.cluster);
    name_key(c, remote_topic_key(&head_copy.place, key));
    name_key(c, remote_key(&head_copy, log->partition, REMOTE_HEAD_COPY, key));
    if (log->head.objects > 0)
        name_key(c, remote_key(&log->head.manifest, log->partition, REMOTE_MANIFEST, key));
    for (uint32_t i = 0; i < log->manifest.pages_count; i++)
        name_key(c, remote_key(&log->manifest.pages[i].ref, log->partition, REMOTE_PAGE, key));
    for (uint32_t i = 0; i < log->manifest.segments_count; i++)
        name_key(c, remote_key(&log->manifest.segments[i].ref, log->partition, REMOTE_SEGMENT, key));
    // Only a leader deletes from a live tier, and a plan may remove the broker with the only replica.
    if (topic_partition(t, log->partition)->leader < 0) {
        name_directory(c, remote_head_copy_directory(&head_copy.place, log->partition, key));
        name_directory(c, remote_branch_directory(&head_copy.place, log->partition, key));
    }
}

// In a copy that has stopped, a transaction may hold the last stable offset back for good.
static bool has_backlog(struct sim *s, const struct image_topic *t, const struct remote_log *log)
{
    broker_id id = topic_partition(t, log->partition)->leader;
    const struct partition *leader =
        id < 0 ? NULL : sim_node_replica(sim_broker(s, id), topic_id(t), log->partition);
    if (!leader || !leader->rules->tier.enabled || !plog_is_loaded(leader->log) ||
        (s->mirror && slice_equal_str(topic_name(t), PLAN_TXN_TOPIC_NAME) &&
         s->mirror->stopped[s->site][log->partition] && sim_excused(s, EXCUSE_COPY_STOPPED)))
        return false;
    log_offset closed_end = plog_active_base(leader->log);
    return closed_end > log->head.end && closed_end > leader->state.log_start;
}

// Only a cluster with a tier looks for the leases of stopped processes.
static bool may_be_present(const struct image *img, const char *key)
{
    struct remote_process process;
    if (!store_lease_name_parse(key, &process))
        return false;
    const struct image_broker *b = image_broker(img, process.broker);
    if (b && uuid_equal(b->incarnation, process.incarnation))
        return true;
    for (const struct image_topic *t = NULL; (t = image_topic_next(img, t)) != NULL;)
        if (tier_topic_has_head(img, t))
            return false;
    return true;
}

// A broker that has not heard of a topic's deletion may write to it after the cleanup has ended.
static int find_orphan_cb(void *data, const struct store_entry *entry)
{
    struct inventory *c = data;
    if (hmap_get_u64(&c->named, hash_bytes_seeded(entry->key, strlen(entry->key), 0)) ||
        strstr(entry->key, "/store/") || sim_store_was_put_for_nobody(c->sim->store, entry->key) ||
        may_be_present(committed_image(c->sim), entry->key))
        return 0;
    (void)snprintf(c->why, WHY_BYTES, "the orphan %s stays in the store", entry->key);
    return ERR_EXISTS;
}

const char *remote_log_unsettled(struct sim *s)
{
    static char why[WHY_BYTES];
    struct inventory c = {.sim = s, .why = why};
    const struct image *img = committed_image(s);
    why[0] = '\0';
    hmap_init(&c.named, HMAP_U64);
    for (const struct image_topic *t = NULL; !why[0] && (t = image_topic_next(img, t)) != NULL;) {
        for (partition_id i = 0; i < topic_partition_count(t); i++) {
            struct remote_log log;
            remote_log_open(&log, s, topic_id(t), i);
            name_objects(&c, &log, t);
            if (has_backlog(s, t, &log))
                (void)snprintf(why, sizeof why, SLICE_FMT "-%d has closed segments above its remote end %lld",
                               SLICE_ARG(topic_name(t)), i, (long long)log.head.end);
            remote_log_close(&log);
        }
    }
    if (!why[0])
        (void)store_list(sim_store_direct(s->store), "", STORE_ALL, find_orphan_cb, &c, NULL, NULL);
    hmap_fini(&c.named);
    return why[0] ? why : NULL;
}
