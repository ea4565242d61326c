// SPDX-License-Identifier: Apache-2.0
// Finds the fork of a tail, and the keys that were written again beyond it.
#include "tools/kraft-admin/storage/replay_tail.h"

#include "core/base/hash.h"
#include "core/config/check.h"
#include "core/record/marker.h"
#include "storage/log/cutoff.h"
#include "storage/log/log_dir.h"
#include "tools/kraft-admin/records/consumer.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/topics/topics.h"

#define OPEN_TRANSACTION_MS 3000 // that the search for newer keys waits for one

// The directory of a partition is named after its topic and index.
static int check_directory(struct admin *a, const char *path, int32_t partition)
{
    const char *end = strrchr(path, '/'), *start = end;
    while (start && start > path && start[-1] != '/')
        start--;
    char topic[250];
    partition_id index;
    enum log_dir_kind kind;
    if (!end ||
        !log_dir_parse_name(arena_printf(&a->arena, "%.*s", (int)(end - start), start), topic, &index, &kind))
        return ADMIN_OK;
    if (strcmp(topic, args_value(&a->args, "topic")) != 0)
        (void)admin_refused(a, "warning: this is a tail of %s, not of %s", topic,
                            args_value(&a->args, "topic"));
    else if (partition >= 0 && partition != index)
        return admin_refused(a,
                             "nothing was sent: this is a tail of partition %d. To send it to partition %d, "
                             "copy it to another directory first",
                             index, partition);
    return ADMIN_OK;
}

static bool has_reason(const char *path, enum aside_reason reason, struct cutoff_name *name)
{
    const char *slash = strrchr(path, '/');
    return cutoff_name_parse(slash ? slash + 1 : path, name) && name->reason == reason;
}

// A log that is copied anew leaves what lay in front of its tail beside it.
static void leave_out_replaced(struct admin *a)
{
    struct cutoff_name name;
    bool has_tail = false;
    for (int i = 0; i < a->args.words_count; i++)
        has_tail |= has_reason(a->args.words[i], ASIDE_TAIL, &name);
    int kept = 0;
    for (int i = 0; i < a->args.words_count; i++) {
        if (has_tail && has_reason(a->args.words[i], ASIDE_REPLACED, &name))
            (void)admin_refused(a, "warning: %s is no part of the tail, and is left out", a->args.words[i]);
        else
            a->args.words[kept++] = a->args.words[i];
    }
    a->args.words_count = kept;
}

int replay_tail_open(struct replay_tail *t, struct admin *a, int32_t partition)
{
    *t = (struct replay_tail){.fork = -1, .promoted_at = -1};
    hmap_init_for_peers(&t->keys, HMAP_SLICE);
    hmap_init_for_peers(&t->begun, HMAP_U64);
    arena_init(&t->arena);
    leave_out_replaced(a);
    for (int i = 0; i < a->args.words_count; i++) {
        const char *path = a->args.words[i];
        struct cutoff_name name;
        bool is_tail = has_reason(path, ASIDE_TAIL, &name);
        if (has_reason(path, ASIDE_RECOPIED, &name) && !args_flag(&a->args, "from"))
            return admin_usage(
                a, "%s is of a whole copy; give --from with the first offset that its source has lost", path);
        if (i == 0 && is_tail && check_directory(a, path, partition) != ADMIN_OK)
            return ADMIN_REFUSED;
        if (i > 0 && t->fork != (is_tail ? name.fork : -1))
            return admin_usage(
                a, "%s and %s are not of the same failback; replay one at a time, as in '*-fork-N.cutoff'",
                a->args.words[0], path);
        if (i == 0 && is_tail) {
            t->fork = name.fork;
            t->start = name.begin > name.fork ? name.begin : 0;
            t->doubtful = name.begin > 0 ? -1 : name.offset;
            t->lacks_head = name.offset > name.begin || t->start > 0;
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
    if (t->start > 0)
        return t->start;
    log_offset decided = batch_files_decided_at(files, at);
    bool was_open = batch_is_transactional(at->batch) && (decided < 0 || decided >= t->fork);
    // The copy ended between two batches, so one that spans the fork has taken the offsets of lost records.
    bool spans = batch_base_offset(at->batch) > t->doubtful && batch_last_offset(at->batch) >= t->fork;
    return was_open || spans ? 0 : t->fork;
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
    if (!batch_is_control(at->batch) && batch_base_offset(at->batch) < t->start)
        *begun = 0;
    else if (batch_is_control(at->batch) || batch_base_sequence(at->batch) == 0)
        *begun = gaps;
    return outcome == BATCH_VISIBLE && *begun != gaps ? BATCH_UNDECIDED : outcome;
}

// ---- newer keys

struct tail_key {
    bool rewritten;      // the topic has it beyond the fork
    uint64_t newest;     // the sum of its last record there
    time_ms time;        // of that record
    log_offset replaced; // the topic has the tail's records of it up to here, or newer ones; -1 none
};

// Of the partition, from the fork to its present end.
struct search {
    struct replay_tail *tail;
    log_offset start, end; // of the log
    int64_t present;       // records, markers included
    time_ms forked_at;     // -1 unknown
};

static uint64_t sum_of(const struct record *r)
{
    return hash_pair(r->value.data, r->value.len, (uint64_t)r->timestamp) + slice_is_null(r->value);
}

static struct tail_key *key_of(const struct replay_tail *t, const struct record *r)
{
    return slice_is_null(r->key) ? NULL : hmap_get(&t->keys, r->key);
}

static void visit_records(struct replay_tail *t, const struct batch_files *files, struct codec_cache *codecs,
                          void (*visit)(struct replay_tail *t, const struct record *r))
{
    for (struct batch_cursor at = {0}; batch_files_next(files, &at);) {
        struct record_iter it;
        struct record r;
        record_iter_init(&it, at.batch, codecs, NULL);
        while (!batch_is_control(at.batch) && record_iter_next(&it, &r, NULL) == 0)
            visit(t, &r);
        record_iter_fini(&it);
    }
}

static void add_key(struct replay_tail *t, const struct record *r)
{
    const struct tail_key key = {.replaced = -1};
    if (!slice_is_null(r->key) && !key_of(t, r))
        (void)hmap_put(&t->keys, arena_dup_slice(&t->arena, r->key), arena_dup(&t->arena, &key, sizeof key));
}

// A replay that was interrupted has left one of the tail's own records as the newest. The later ones are due.
static void find_replayed(struct replay_tail *t, const struct record *r)
{
    struct tail_key *key = key_of(t, r);
    if (key && key->rewritten && key->newest == sum_of(r))
        key->replaced = r->offset;
}

// The replay of an earlier tail leaves records beyond the fork that are older than this one's. So does a
// source that has lost copied records, since its tail begins below the promotion.
static bool supersedes(const struct replay_tail *t, const struct record *r)
{
    const struct tail_key *key = key_of(t, r);
    return key && key->replaced == INT64_MAX && key->time < t->promoted_at && key->time < r->timestamp;
}

static void find_older(struct replay_tail *t, const struct record *r)
{
    t->meets_older |= supersedes(t, r);
}

static void overwrite_older(struct replay_tail *t, const struct record *r)
{
    if (supersedes(t, r))
        key_of(t, r)->replaced = r->offset - 1;
}

static void note_key(struct consumer *c, const struct source_partition *s, const struct record *r)
{
    const struct search *search = c->data;
    struct tail_key *key = key_of(search->tail, r);
    if (key)
        *key = (struct tail_key){
            .rewritten = true, .newest = sum_of(r), .time = r->timestamp, .replaced = INT64_MAX};
}

static void note_batch(struct consumer *c, const uint8_t *batch)
{
    struct search *s = c->data;
    log_offset base = batch_base_offset(batch);
    if (base >= s->tail->fork && base < s->end)
        s->present += batch_count(batch);
    if (base == s->tail->fork && batch_producer_id(batch) == MARKER_FORK_PRODUCER)
        s->forked_at = batch_max_timestamp(batch);
    if (base >= s->tail->fork && batch_producer_id(batch) == MARKER_FORK_PRODUCER && s->tail->promoted_at < 0)
        s->tail->promoted_at = batch_max_timestamp(batch);
    c->last_ms = kclient_now_ms();
}

static int pause_at_end(struct consumer *c)
{
    c->paused = c->sources[0].next >= c->sources[0].stop;
    return ADMIN_OK;
}

// The end is the high watermark, since an open transaction hides the records of others too.
static int read_topic(struct search *s, struct consumer *c, int32_t partition)
{
    int status = consumer_seek(c, &(struct consumer_range){.partition = partition,
                                                           .place = OFFSET_EARLIEST,
                                                           .offset = -1,
                                                           .since_ms = -1,
                                                           .until_ms = -1,
                                                           .stop_at_end = true});
    if (status != ADMIN_OK)
        return status;
    s->start = c->sources[0].next;
    s->end = c->sources[0].stop;
    if (s->start < s->tail->fork) {
        c->sources[0].next = s->tail->fork;
        c->sources[0].epoch = -1;
    }
    c->committed = true;
    return consumer_run(c);
}

// Why the search may have missed a newer record or a deletion; NULL if it cannot have.
static const char *find_doubt(const struct search *s, const struct consumer *c)
{
    struct slice text;
    int64_t retention_ms;
    if (c->sources[0].next < s->end)
        return "an open transaction hides its newest records; try again when that has ended";
    if (s->start > s->tail->fork)
        return "it no longer has all that was written since the fork";
    if (s->present >= s->end - s->tail->fork)
        return NULL;
    bool keeps_tombstones = s->forked_at >= 0 && c->purged_below <= s->tail->fork &&
                            configs_value(c->a, CONFIG_RESOURCE_TOPIC, c->topics->name, "delete.retention.ms",
                                          &text) == ADMIN_OK &&
                            config_read_long(text, &retention_ms) &&
                            group_wall_ms() - s->forked_at < retention_ms;
    return keeps_tombstones ? NULL
                            : "it has been compacted since the fork, and may have forgotten deletions after "
                              "delete.retention.ms";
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
    struct source_topic source = {.name = topic};
    struct search search = {.tail = t, .forked_at = -1};
    struct consumer c = {.a = a,
                         .topics = &source,
                         .topics_count = 1,
                         .left = INT64_MAX,
                         .asks_purges = true,
                         .idle_ms = OPEN_TRANSACTION_MS,
                         .cache = codec_cache_create(),
                         .deliver = note_key,
                         .note_batch = note_batch,
                         .after_round = pause_at_end,
                         .data = &search};
    visit_records(t, files, c.cache, add_key);
    status = read_topic(&search, &c, partition);
    visit_records(t, files, c.cache, find_replayed);
    visit_records(t, files, c.cache, args_flag(&a->args, "overwrite-older") ? overwrite_older : find_older);
    const char *doubt = status == ADMIN_OK && !args_flag(&a->args, "force") ? find_doubt(&search, &c) : NULL;
    if (doubt)
        status = admin_refused(a,
                               "nothing was sent, because old values could come back to %s-%d: %s. --force "
                               "leaves out only the keys that are seen to be newer",
                               topic, partition, doubt);
    if (status == ADMIN_OK && t->meets_older && !args_flag(&a->args, "force"))
        status = admin_refused(a,
                               "nothing was sent: beyond the fork, %s-%d has values with older timestamps "
                               "than the tail's. They may be of an earlier tail, or records that the old "
                               "source had lost. --overwrite-older replaces them, and --force keeps them",
                               topic, partition);
    consumer_drop_sources(&c);
    codec_cache_destroy(c.cache);
    return status;
}

bool replay_tail_is_replaced(const struct replay_tail *t, const struct record *r)
{
    const struct tail_key *key = key_of(t, r);
    return key && r->offset <= key->replaced;
}
