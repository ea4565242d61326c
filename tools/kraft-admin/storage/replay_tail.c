// SPDX-License-Identifier: Apache-2.0
// Finds the fork of a tail, and the keys that were written again beyond it.
#include "tools/kraft-admin/storage/replay_tail.h"

#include "core/config/check.h"
#include "storage/log/cutoff.h"
#include "tools/kraft-admin/records/consumer.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/topics/topics.h"

int replay_tail_open(struct replay_tail *t, struct admin *a)
{
    *t = (struct replay_tail){.fork = -1};
    hmap_init_for_peers(&t->keys, HMAP_SLICE);
    hmap_init_for_peers(&t->begun, HMAP_U64);
    arena_init(&t->arena);
    for (int i = 0; i < a->args.words_count; i++) {
        const char *path = a->args.words[i], *slash = strrchr(path, '/');
        struct cutoff_name name;
        bool is_tail = cutoff_name_parse(slash ? slash + 1 : path, &name) && name.reason == ASIDE_TAIL;
        if (i > 0 && t->fork != (is_tail ? name.fork : -1))
            return admin_usage(
                a, "%s and %s are not of the same failback; replay one at a time, as in '*-fork-N.cutoff'",
                a->args.words[0], path);
        if (i == 0 && is_tail) {
            t->fork = name.fork;
            t->cut_at = name.time;
            t->lacks_head = name.offset > name.begin;
        }
    }
    return ADMIN_OK;
}

void replay_tail_close(struct replay_tail *t)
{
    hmap_fini(&t->keys);
    hmap_fini(&t->begun);
    arena_fini(&t->arena);
}

log_offset replay_tail_first_missing(const struct replay_tail *t, const struct batch_files *files,
                                     const struct batch_cursor *at)
{
    log_offset decided = batch_files_decided_at(files, at);
    bool was_open = batch_is_transactional(at->batch) && (decided < 0 || decided >= t->fork);
    return was_open ? 0 : t->fork;
}

// Behind a gap, a producer's transactions are whole from its next marker or its next sequence 0 on.
enum batch_outcome replay_tail_outcome(struct replay_tail *t, const struct batch_files *files,
                                       const struct batch_cursor *at)
{
    enum batch_outcome outcome = batch_files_outcome(files, at);
    int64_t gaps = at->breaks + t->lacks_head;
    if (t->fork < 0 || gaps == 0 || !batch_is_transactional(at->batch))
        return outcome;
    uint64_t producer = (uint64_t)batch_producer_id(at->batch);
    int64_t *begun = hmap_get_u64(&t->begun, producer);
    if (!begun) {
        begun = arena_zalloc(&t->arena, sizeof *begun);
        (void)hmap_put_u64(&t->begun, producer, begun);
    }
    if (batch_is_control(at->batch) || batch_base_sequence(at->batch) == 0)
        *begun = gaps;
    return outcome == BATCH_VISIBLE && *begun != gaps ? BATCH_UNDECIDED : outcome;
}

// ---- newer keys

static void list_keys(struct replay_tail *t, const struct batch_files *files, struct codec_cache *codecs)
{
    for (struct batch_cursor at = {0}; batch_files_next(files, &at);) {
        struct record_iter it;
        struct record r;
        record_iter_init(&it, at.batch, codecs, NULL);
        while (!batch_is_control(at.batch) && record_iter_next(&it, &r, NULL) == 0)
            if (!slice_is_null(r.key) && !hmap_get(&t->keys, r.key))
                (void)hmap_put(&t->keys, arena_dup_slice(&t->arena, r.key), &t->fork);
        record_iter_fini(&it);
    }
}

static void note_key(struct consumer *c, const struct source_partition *s, const struct record *r)
{
    struct replay_tail *t = c->data;
    if (!slice_is_null(r->key) && hmap_get(&t->keys, r->key) == &t->fork)
        (void)hmap_put(&t->keys, arena_dup_slice(&t->arena, r->key), &t->keys);
}

static int read_topic(struct replay_tail *t, struct consumer *c, int32_t partition)
{
    int status = consumer_seek(c, &(struct consumer_range){.partition = partition,
                                                           .place = OFFSET_EARLIEST,
                                                           .offset = -1,
                                                           .since_ms = -1,
                                                           .until_ms = -1,
                                                           .stop_at_end = true});
    if (status != ADMIN_OK || c->sources[0].stop <= t->fork)
        return status;
    if (c->sources[0].next < t->fork) {
        c->sources[0].next = t->fork;
        c->sources[0].epoch = -1;
    }
    return consumer_run(c);
}

static void warn_of_purges(const struct replay_tail *t, struct admin *a, const char *topic)
{
    struct slice text;
    int64_t retention_ms;
    if (configs_value(a, CONFIG_RESOURCE_TOPIC, topic, "delete.retention.ms", &text) == ADMIN_OK &&
        config_read_long(text, &retention_ms) && group_wall_ms() - t->cut_at > retention_ms)
        (void)admin_refused(a,
                            "warning: the tail is older than delete.retention.ms, so a key that was deleted "
                            "since may come back");
}

int replay_tail_find_newer(struct replay_tail *t, struct admin *a, const struct batch_files *files,
                           const char *topic, int32_t partition)
{
    struct slice policy;
    int status = configs_value(a, CONFIG_RESOURCE_TOPIC, topic, "cleanup.policy", &policy);
    if (status != ADMIN_OK || policy.len == 0 ||
        !memmem(policy.data, policy.len, "compact", strlen("compact")))
        return status;
    if (partition < 0)
        return admin_usage(
            a, "%s is compacted; give the tail's --partition, in which to look for newer values", topic);
    warn_of_purges(t, a, topic);
    struct source_topic source = {.name = topic};
    struct consumer c = {.a = a,
                         .topics = &source,
                         .topics_count = 1,
                         .left = INT64_MAX,
                         .idle_ms = -1,
                         .exit_eof = true,
                         .committed = true,
                         .cache = codec_cache_create(),
                         .deliver = note_key,
                         .data = t};
    list_keys(t, files, c.cache);
    status = read_topic(t, &c, partition);
    consumer_drop_sources(&c);
    codec_cache_destroy(c.cache);
    return status;
}

bool replay_tail_is_replaced(const struct replay_tail *t, const struct record *r)
{
    return !slice_is_null(r->key) && hmap_get(&t->keys, r->key) == &t->keys;
}
