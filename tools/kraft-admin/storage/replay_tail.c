// SPDX-License-Identifier: Apache-2.0
// Finds the fork of a tail, and the keys that were written again beyond it.
#include "tools/kraft-admin/storage/replay_tail.h"

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/record/marker.h"
#include "storage/dir/log_dir.h"
#include "tools/kraft-admin/records/consumer.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/topics/configs.h"
#include "tools/kraft-admin/topics/topics.h"

#define OPEN_TRANSACTION_MS 3000 // that the search for newer keys waits for one

// The directory of a partition is named after its topic and index.
static int check_directory(const struct replay_tail *t, const char *path)
{
    const char *end = strrchr(path, '/'), *start = end;
    while (start && start > path && start[-1] != '/')
        start--;
    char topic[250];
    partition_id index;
    enum log_dir_kind kind;
    if (!end || !log_dir_parse_name(arena_printf(&t->a->arena, "%.*s", (int)(end - start), start), topic,
                                    &index, &kind))
        return ADMIN_OK;
    if (strcmp(topic, t->topic) != 0)
        (void)admin_refused(t->a, "warning: this is a tail of %s, not of %s", topic, t->topic);
    else if (t->partition >= 0 && t->partition != index)
        return admin_refused(t->a,
                             "nothing was sent: this is a tail of partition %d. To send it to partition %d, "
                             "copy it to another directory first",
                             index, t->partition);
    return ADMIN_OK;
}

bool replay_file_is(const char *path, enum aside_reason reason, struct cutoff_name *name)
{
    const char *slash = strrchr(path, '/');
    return cutoff_name_parse(slash ? slash + 1 : path, name) && name->reason == reason;
}

int replay_tail_open(struct replay_tail *t, char *const *names, int count)
{
    log_offset named_fork = -1;
    t->promoted_at = -1;
    hmap_init_for_peers(&t->keys, HMAP_SLICE);
    hmap_init_for_peers(&t->begun, HMAP_U64);
    arena_init(&t->arena);
    t->codecs = codec_cache_create();
    for (int i = 0; i < count; i++) {
        struct cutoff_name name;
        bool is_tail = replay_file_is(names[i], ASIDE_TAIL, &name);
        if (i == 0 && is_tail && check_directory(t, names[i]) != ADMIN_OK)
            return ADMIN_REFUSED;
        if (i > 0 && named_fork != (is_tail ? name.fork : -1))
            return admin_usage(
                t->a, "%s and %s are not of the same failback; replay one at a time, as in '*-fork-N.cutoff'",
                names[0], names[i]);
        if (i == 0 && is_tail) {
            named_fork = name.fork;
            t->start = name.begin > name.fork ? name.begin : 0;
            t->doubtful = name.begin > 0 ? -1 : name.offset;
            t->lacks_head = name.offset > name.begin || t->start > 0;
        }
    }
    t->is_named = named_fork >= 0;
    if (t->is_named)
        t->fork = named_fork;
    return ADMIN_OK;
}

void replay_tail_close(struct replay_tail *t)
{
    hmap_fini(&t->keys);
    hmap_fini(&t->begun);
    arena_fini(&t->arena);
    codec_cache_destroy(t->codecs);
}

log_offset replay_tail_first_missing(const struct replay_tail *t, const struct batch_cursor *at)
{
    if (t->start > 0)
        return t->start;
    log_offset decided = batch_files_decided_at(t->files, at);
    bool was_open = batch_is_transactional(at->batch) && (decided < 0 || decided >= t->fork);
    // The copy ended between two batches, so one that spans the fork has taken the offsets of lost records.
    bool spans = batch_base_offset(at->batch) > t->doubtful && batch_last_offset(at->batch) >= t->fork;
    return was_open || spans ? 0 : t->fork;
}

// Behind a gap, a producer's transactions are whole from its next marker or its next sequence 0 on.
enum batch_outcome replay_tail_outcome(struct replay_tail *t, const struct batch_cursor *at)
{
    enum batch_outcome outcome = batch_files_outcome(t->files, at);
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
//
// A key stays in its partition until the topic gets more partitions. From then on it can be in any, so all
// are searched. A promotion leaves a marker in every partition that has copied records. Counted from the end,
// the markers therefore show the fork of another partition. One with too few of them is read from its start,
// and may have been added later.
//
// A source that has lost copied records has a tail that begins below the promotion's marker. The topic's
// records up to that marker are the lost ones, which the source had written before its tail. If this
// site was restored instead, they are the later ones. Only the timestamps tell the two cases apart.

// All but `settled` is about the partition that is being searched.
struct tail_key {
    int markers;         // of promotions, between the fork and its last record
    uint64_t newest;     // the sum of that record
    time_ms time;        // of that record
    log_offset replaced; // the topic has the tail's records of it up to here, or newer ones; -1 none
    log_offset settled; // the highest `replaced` of the partitions so far, or its last offset that was copied
};

// Of one partition, from its fork to its present end.
struct search {
    struct replay_tail *tail;
    int32_t partition;
    log_offset fork;
    bool only_markers;     // it notes no keys
    log_offset start, end; // of the log
    int64_t present;       // records, markers included
    time_ms forked_at;     // -1 unknown
    log_offset *markers;   // of promotions; owned
    int markers_count;
    bool is_hidden;    // an open transaction has kept it from the end
    const char *doubt; // why it may have missed a newer record or a deletion; NULL if it cannot have
};

static uint64_t sum_of(const struct record *r)
{
    return hash_pair(r->value.data, r->value.len, (uint64_t)r->timestamp) + slice_is_null(r->value);
}

static struct tail_key *key_of(const struct replay_tail *t, const struct record *r)
{
    return slice_is_null(r->key) ? NULL : hmap_get(&t->keys, r->key);
}

static void visit_records(struct replay_tail *t, void (*visit)(struct replay_tail *t, const struct record *r))
{
    for (struct batch_cursor at = {0}; batch_files_next(t->files, &at);) {
        struct record_iter it;
        struct record r;
        record_iter_init(&it, at.batch, t->codecs, NULL);
        while (!batch_is_control(at.batch) && record_iter_next(&it, &r, NULL) == 0)
            visit(t, &r);
        record_iter_fini(&it);
    }
}

static void add_key(struct replay_tail *t, const struct record *r)
{
    const struct tail_key key = {.replaced = -1, .settled = -1};
    if (!slice_is_null(r->key) && !key_of(t, r))
        (void)hmap_put(&t->keys, arena_dup_slice(&t->arena, r->key), arena_dup(&t->arena, &key, sizeof key));
}

// A transaction that was open at the fork can be older than records which the topic has below the fork. The
// files have those too.
static void settle_below_fork(struct replay_tail *t)
{
    struct batch_cursor at = {0};
    for (log_offset next = 0; next < t->fork && batch_files_next(t->files, &at);
         next = batch_next_offset(at.batch)) {
        if (batch_is_control(at.batch) || batch_files_outcome(t->files, &at) != BATCH_VISIBLE)
            continue;
        log_offset missing = replay_tail_first_missing(t, &at);
        struct record_iter it;
        struct record r;
        record_iter_init(&it, at.batch, t->codecs, NULL);
        while (record_iter_next(&it, &r, NULL) == 0 && r.offset < missing) {
            struct tail_key *key = key_of(t, &r);
            if (key)
                key->settled = r.offset;
        }
        record_iter_fini(&it);
    }
}

// A replay that was interrupted has left one of the tail's own records as the newest. The later ones are due.
static void find_replayed(struct replay_tail *t, const struct record *r)
{
    struct tail_key *key = key_of(t, r);
    if (key && key->replaced >= 0 && key->newest == sum_of(r))
        key->replaced = r->offset;
}

// A value beyond the fork with an older timestamp than the tail's stays if it was written after the last
// promotion or a plain loss, and gives way if it was copied. Any other may be a later write, or the replay of
// an earlier tail. After partitions were added, another partition's tail can have left one at any time.
static void weigh_older(struct replay_tail *t, const struct record *r)
{
    struct tail_key *key = key_of(t, r);
    if (!key || key->replaced != INT64_MAX || key->time >= r->timestamp)
        return;
    bool follows_promotions = !t->is_named || (t->markers > 0 && key->markers == t->markers);
    if (follows_promotions && key->time >= t->promoted_at && !t->has_grown)
        return;
    bool was_copied = key->markers == 0 && t->lost_copied;
    if (was_copied)
        key->replaced = r->offset - 1;
    else
        t->meets_older = true;
}

static void settle_key(struct replay_tail *t, const struct record *r)
{
    struct tail_key *key = key_of(t, r);
    if (key)
        *key = (struct tail_key){.replaced = -1,
                                 .settled = key->replaced > key->settled ? key->replaced : key->settled};
}

static void note_key(struct consumer *c, const struct source_partition *s, const struct record *r)
{
    const struct search *search = c->data;
    struct tail_key *key = search->only_markers ? NULL : key_of(search->tail, r);
    if (key)
        *key = (struct tail_key){.markers = search->markers_count,
                                 .newest = sum_of(r),
                                 .time = r->timestamp,
                                 .replaced = INT64_MAX,
                                 .settled = key->settled};
}

static void note_batch(struct consumer *c, const uint8_t *batch)
{
    struct search *s = c->data;
    log_offset base = batch_base_offset(batch);
    c->last_ms = kclient_now_ms();
    if (base < s->fork || base >= s->end)
        return;
    s->present += batch_count(batch);
    if (batch_producer_id(batch) != MARKER_FORK_PRODUCER)
        return;
    s->markers = mem_realloc(s->markers, ((size_t)s->markers_count + 1) * sizeof *s->markers);
    s->markers[s->markers_count++] = base;
    if (base == s->fork)
        s->forked_at = batch_max_timestamp(batch);
    if (s->tail->promoted_at < 0)
        s->tail->promoted_at = batch_max_timestamp(batch);
}

static const char *find_doubt(const struct search *s, const struct consumer *c)
{
    struct slice text;
    int64_t retention_ms;
    if (s->start > s->fork)
        return "it no longer has all that was written since the fork";
    if (s->present >= s->end - s->fork)
        return NULL;
    bool keeps_tombstones =
        s->forked_at >= 0 && c->purged_below <= s->fork &&
        admin_report(c->a, configs_value(c->a, ADMIN_NEEDED, CONFIG_RESOURCE_TOPIC, c->topics->name,
                                         "delete.retention.ms", &text)) == ADMIN_OK &&
        config_read_long(text, &retention_ms) && group_wall_ms() - s->forked_at < retention_ms;
    return keeps_tombstones ? NULL
                            : "it has been compacted since the fork, and may have forgotten deletions after "
                              "delete.retention.ms";
}

// The first marker is that of the tail's promotion, unless that one was purged or the log was empty then.
static bool lies_below_promotion(const struct search *s, const struct consumer *c)
{
    if (!s->tail->is_named || s->partition != s->tail->partition || s->markers_count == 0)
        return false;
    return s->markers[0] > s->fork && s->fork > 0 && c->purged_below <= s->fork;
}

static int run_search(struct search *s)
{
    struct source_topic source = {.name = s->tail->topic};
    struct consumer c = {.a = s->tail->a,
                         .topics = &source,
                         .topics_count = 1,
                         .left = INT64_MAX,
                         .asks_purges = true,
                         .idle_ms = OPEN_TRANSACTION_MS,
                         .cache = s->tail->codecs,
                         .deliver = note_key,
                         .note_batch = note_batch,
                         .data = s};
    int status = consumer_seek_from(&c, s->partition, s->fork, &s->start);
    if (status == ADMIN_OK) {
        s->end = c.sources[0].stop;
        s->tail->partitions = source.partitions;
        c.committed = !s->only_markers;
        status = consumer_run(&c);
    }
    if (status == ADMIN_OK && !s->only_markers) {
        s->tail->markers = s->markers_count;
        s->tail->lost_copied = lies_below_promotion(s, &c);
        if (s->tail->lost_copied)
            s->forked_at = s->tail->promoted_at;
        s->is_hidden = c.sources[0].next < s->end;
        s->doubt = find_doubt(s, &c);
    }
    consumer_drop_sources(&c);
    return status;
}

// From the tail's on, whose marker is missing if the partition was empty, and may be if it has lost records.
static int count_promotions(const struct search *own)
{
    bool may_lack_marker = own->fork == 0 || own->markers_count == 0 || own->present < own->end - own->fork;
    return own->markers_count + (own->forked_at < 0 && may_lack_marker);
}

// *fork is -1 if the partition does not show that it existed at the tail's promotion.
static int find_fork(const struct search *own, int32_t partition, log_offset *fork)
{
    struct search s = {.tail = own->tail, .partition = partition, .only_markers = true};
    int status = run_search(&s), promotions = count_promotions(own);
    *fork = s.markers_count >= promotions ? s.markers[s.markers_count - promotions] : -1;
    mem_free(s.markers);
    return status;
}

static int refuse(const struct replay_tail *t, int32_t partition, const char *why)
{
    return admin_refused(
        t->a,
        "this tail was not sent, because old values could come back to %s-%d: %s. 'kraft-admin "
        "replay --topic NEW FILE...' sends the records to a topic of their own",
        t->topic, partition, why);
}

// Takes over what a search has found, or refuses.
static int settle(const struct search *s)
{
    struct replay_tail *t = s->tail;
    visit_records(t, find_replayed);
    visit_records(t, weigh_older);
    visit_records(t, settle_key);
    if (s->is_hidden)
        return admin_refused(t->a,
                             "nothing was sent: an open transaction hides the newest records of %s-%d; try "
                             "again when it has ended",
                             t->topic, s->partition);
    if (s->doubt)
        return refuse(t, s->partition, s->doubt);
    if (t->meets_older)
        return refuse(t, s->partition,
                      "it has got values since the fork whose timestamps are older than the tail's, so "
                      "either may be the newer one");
    return ADMIN_OK;
}

static int search_other(const struct search *own, int32_t partition)
{
    struct search s = {.tail = own->tail, .partition = partition, .forked_at = own->forked_at};
    int status = find_fork(own, partition, &s.fork);
    s.fork = s.fork < 0 ? 0 : s.fork;
    if (status == ADMIN_OK)
        status = run_search(&s);
    mem_free(s.markers);
    return status == ADMIN_OK ? settle(&s) : status;
}

static int search_topic(struct search *own)
{
    struct replay_tail *t = own->tail;
    log_offset last_fork = 0;
    int status = run_search(own);
    if (status == ADMIN_OK && t->partitions > 1 && t->is_named) // only a promotion shows added partitions
        status = find_fork(own, t->partitions - 1, &last_fork);
    t->has_grown = last_fork < 0;
    if (status == ADMIN_OK)
        status = settle(own);
    for (int32_t i = 0; status == ADMIN_OK && t->has_grown && i < t->partitions; i++)
        if (i != own->partition)
            status = search_other(own, i);
    return status;
}

static void find_moved(struct replay_tail *t, const struct record *r)
{
    t->has_moved_keys |= key_of(t, r) && !replay_tail_is_replaced(t, r) &&
                         hash_murmur2_partition(r->key, t->partitions) != t->partition;
}

int replay_tail_find_newer(struct replay_tail *t)
{
    struct slice policy;
    int status = admin_report(
        t->a, configs_value(t->a, ADMIN_NEEDED, CONFIG_RESOURCE_TOPIC, t->topic, "cleanup.policy", &policy));
    if (status != ADMIN_OK || policy.len == 0 ||
        !memmem(policy.data, policy.len, "compact", strlen("compact")))
        return status;
    if (t->partition < 0)
        return admin_usage(t->a,
                           "%s is compacted; give the tail's --partition, in which to look for newer values",
                           t->topic);
    struct search own = {.tail = t, .partition = t->partition, .fork = t->fork, .forked_at = -1};
    visit_records(t, add_key);
    settle_below_fork(t);
    status = search_topic(&own);
    if (t->has_grown)
        visit_records(t, find_moved);
    mem_free(own.markers);
    if (status == ADMIN_OK && t->has_moved_keys)
        return refuse(t, t->partition,
                      "the topic may have got more partitions since the fork, and only its producers know "
                      "where a key belongs now");
    return status;
}

bool replay_tail_is_replaced(const struct replay_tail *t, const struct record *r)
{
    const struct tail_key *key = key_of(t, r);
    return key && r->offset <= key->settled;
}
