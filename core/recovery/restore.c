// SPDX-License-Identifier: Apache-2.0
// Builds the topics of a restore from a backup and the brokers' logs.
#include "core/recovery/restore.h"

#include <stdlib.h>

#include "core/base/hash.h"
#include "core/base/hmap.h"
#include "core/controller/loss/losses.h"
#include "core/controller/loss/lost_logs.h"
#include "core/controller/tier/tier_store.h"
#include "core/metadata/metadata_version.h"
#include "core/metadata/private_state.h"
#include "core/metadata/release.h"
#include "core/metadata/replay.h"
#include "core/metadata/tier_heads.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/kraft_tags.h"
#include "core/recovery/mirror/restored_drills.h"
#include "core/recovery/undo/restored_events.h"

// A log on some broker's disk.
struct found_log {
    struct uuid topic_id;                       // the log's, or the backup's if the log has none
    const copy_log *log;                        // as listed
    const struct kp_metadata_copy_header *node; // by whom
};

// A topic of the backup, of the disks, or of both.
struct candidate {
    struct uuid id;                   // topic id
    struct slice name;                // topic name
    const struct image_topic *old;    // in the backup; NULL none
    const struct image_topic *widest; // in the copy where it has the most partitions; NULL none
    const struct found_log *logs;     // sorted by partition, then broker
    size_t logs_count;                // of them
    time_ms seen_ms;                  // the latest time at which the topic is known to have existed
};

struct restore {
    const struct founding *f;      // the inputs
    const struct image *backup;    // the source's image
    struct image_builder *builder; // takes the topics
    struct arena arena;            // of the next four
    struct found_log *logs;        // sorted by topic id, partition and broker
    size_t logs_count;             // of them
    struct candidate *candidates;  // those on the disks first
    size_t candidates_count;       // of them
    struct hmap by_name;           // the candidate that gets each name
    struct hmap deleted;           // ids of the backup's topics whose logs are kept for an undo
    struct hmap listed;            // brokers that have listed their logs
    struct hmap used_dirs;         // directories in which they have found one
    struct arena scratch;          // of `records`
    struct record_list records;    // not yet replayed
    struct errmsg *msg;            // of the caller
};

// ---- what is where --------------------------------------------------------------------------------------
static int by_place(const void *a, const void *b)
{
    const struct found_log *x = a, *y = b;
    int order = memcmp(&x->topic_id, &y->topic_id, sizeof x->topic_id);
    if (order != 0)
        return order;
    if (x->log->partition != y->log->partition)
        return x->log->partition < y->log->partition ? -1 : 1;
    if (x->node->node_id != y->node->node_id)
        return x->node->node_id < y->node->node_id ? -1 : 1;
    return (x->log->leader_epoch < y->log->leader_epoch) - (x->log->leader_epoch > y->log->leader_epoch);
}

static void take_log(struct restore *r, const struct kp_metadata_copy_header *node, const copy_log *log)
{
    if (topic_name_check(log->topic) || node->node_id < 0)
        return;
    const struct image_topic *named = image_topic_named(r->backup, log->topic);
    struct uuid id = uuid_is_zero(log->topic_id) && named ? topic_id(named) : log->topic_id;
    const struct image_topic *same = image_topic(r->backup, id);
    bool in_range = log->partition >= 0 && (log->partition < RESTORE_PARTITIONS_MAX ||
                                            (same && log->partition < topic_partition_count(same)));
    if (uuid_is_zero(id) || !in_range || (same && same != named))
        strbuf_printf(r->f->notes,
                      SLICE_FMT
                      "-%d on broker %d: not a usable log of any topic; it will be kept as a stray\n",
                      SLICE_ARG(log->topic), log->partition, node->node_id);
    else
        r->logs[r->logs_count++] = (struct found_log){id, log, node};
}

static void gather_logs(struct restore *r)
{
    size_t total = 0;
    for (size_t i = 0; i < r->f->count; i++)
        total += (size_t)r->f->copies[i]->header.logs_count;
    r->logs = arena_alloc(&r->arena, (total + 1) * sizeof *r->logs);
    for (size_t i = 0; i < r->f->count; i++) {
        const struct kp_metadata_copy_header *node = &r->f->copies[i]->header;
        if (!node->logs_listed)
            continue;
        (void)hmap_put_u64(&r->listed, (uint64_t)node->node_id, r);
        for (int32_t k = 0; k < node->logs_count; k++) {
            (void)hmap_put_uuid(&r->used_dirs, node->logs[k].directory_id, r);
            take_log(r, node, &node->logs[k]);
        }
    }
    qsort(r->logs, r->logs_count, sizeof *r->logs, by_place);
}

static struct candidate *add_candidate(struct restore *r, struct uuid id, struct slice name)
{
    struct candidate *c = &r->candidates[r->candidates_count++];
    *c = (struct candidate){.id = id, .name = name, .old = image_topic(r->backup, id)};
    c->seen_ms = c->old ? r->f->source->header.time_ms : 0;
    c->widest = c->old;
    for (size_t i = 0; i < r->f->count; i++) {
        const struct image_topic *t = image_topic(r->f->copies[i]->image, id);
        if (t && (!c->widest || topic_partition_count(t) > topic_partition_count(c->widest)))
            c->widest = t;
    }
    return c;
}

static void gather_candidates(struct restore *r)
{
    size_t room = r->logs_count + (size_t)image_topic_count(r->backup) + 1;
    r->candidates = arena_alloc(&r->arena, room * sizeof *r->candidates);
    struct hmap on_disk;
    hmap_init(&on_disk, HMAP_UUID);
    struct candidate *c = NULL;
    for (const struct found_log *l = r->logs; l < r->logs + r->logs_count; l++) {
        if (!c || !uuid_equal(c->id, l->topic_id)) {
            c = add_candidate(r, l->topic_id, l->log->topic);
            c->logs = l;
            (void)hmap_put_uuid(&on_disk, c->id, c);
        }
        c->logs_count++;
        if (l->log->created_ms > c->seen_ms)
            c->seen_ms = l->log->created_ms;
    }
    for (const struct image_topic *t = NULL; (t = image_topic_next(r->backup, t)) != NULL;)
        if (!hmap_get_uuid(&on_disk, topic_id(t)))
            (void)add_candidate(r, topic_id(t), topic_name(t));
    hmap_fini(&on_disk);
    for (c = r->candidates; c < r->candidates + r->candidates_count; c++) {
        const struct candidate *rival = hmap_get(&r->by_name, c->name);
        if (!hmap_get_uuid(&r->deleted, c->id) && (!rival || c->seen_ms > rival->seen_ms))
            (void)hmap_put(&r->by_name, c->name, c);
    }
}

// ---- one partition --------------------------------------------------------------------------------------
// The logs of one partition.
struct holders {
    const struct found_log *first; // in the candidate's logs
    size_t count;                  // a broker with the log in two directories counts twice
};

static const struct found_log *log_on(struct holders h, broker_id id)
{
    for (size_t i = 0; i < h.count; i++)
        if (h.first[i].node->node_id == id)
            return &h.first[i];
    return NULL;
}

static void add_replica(struct kp_partition_record *p, broker_id id, struct uuid directory)
{
    for (int32_t i = 0; i < p->replicas_count; i++)
        if (p->replicas[i] == id)
            return;
    p->directories[p->replicas_count] = directory;
    p->replicas[p->replicas_count++] = id;
}

// Old replicas stay in their order. One that is known to have no log stays only if no other broker has taken
// its place, which a move that was under way at the backup may have done. Returns whether the list has
// changed.
static bool place_known(struct restore *r, const struct image_partition *old, struct holders h,
                        struct kp_partition_record *p)
{
    int32_t newcomers = 0;
    for (size_t i = 0; i < h.count; i++)
        newcomers += !partition_has_replica(old, h.first[i].node->node_id) &&
                     log_on(h, h.first[i].node->node_id) == &h.first[i];
    int32_t to_drop = newcomers + partition_move_surplus(old);
    for (uint32_t i = 0; i < old->replicas_count; i++) {
        broker_id id = partition_replicas(old)[i];
        const struct found_log *l = log_on(h, id);
        if (l)
            add_replica(p, id, l->log->directory_id);
        else if (!hmap_get_u64(&r->listed, (uint64_t)id))
            add_replica(p, id, partition_directory(old, i));
        else if (to_drop-- <= 0)
            add_replica(p, id, UUID_DIR_UNASSIGNED);
    }
    return newcomers > 0 || p->replicas_count < (int32_t)old->replicas_count;
}

static int set_epochs(struct restore *r, const struct candidate *c, const struct image_partition *old,
                      struct holders h, struct kp_partition_record *p)
{
    leader_epoch epoch = old ? old->epoch : 0;
    for (size_t i = 0; i < h.count; i++)
        if (h.first[i].log->leader_epoch > epoch)
            epoch = h.first[i].log->leader_epoch;
    int32_t partition_epoch = old && old->partition_epoch > epoch ? old->partition_epoch : epoch;
    if (partition_epoch > INT32_MAX - 2 * FOUNDING_EPOCH_JUMP)
        return err_set(r->msg, ERR_RANGE, "the epochs of " SLICE_FMT "-%d are too high to be raised",
                       SLICE_ARG(c->name), p->partition_id);
    p->leader_epoch = epoch + FOUNDING_EPOCH_JUMP;
    p->partition_epoch = partition_epoch + FOUNDING_EPOCH_JUMP;
    return 0;
}

// Leaves the partition as the controller would after the loss of every replica. Without ELR the ISR cannot be
// empty, so its one member is marked. A sole replica leads as soon as it is back.
static void leave_leaderless(struct restore *r, struct kp_partition_record *p)
{
    bool elr = image_feature_level(r->backup, SLICE_LIT(FEATURE_ELR)) >= 1;
    p->isr = p->replicas;
    p->isr_count = elr ? 0 : 1;
    if (elr && p->replicas_count == 1) {
        p->eligible_leader_replicas = p->last_known_elr = p->replicas;
        p->eligible_leader_replicas_count = p->last_known_elr_count = 1;
    }
    if (p->replicas_count == 1)
        return;
    const struct image_topic *t = image_topic(image_builder_peek(r->builder), p->topic_id);
    log_mark_restored(&r->records, t, p->partition_id, p->leader_epoch);
    if (!elr)
        log_mark_set(&r->records, t, p->partition_id, p->replicas[0], LOG_MARK_LOST, p->leader_epoch);
}

// A partition without any log was never written to, or was deleted, unless all its disks are empty.
static void note_empty_disks(struct restore *r, const struct image_partition *old,
                             const struct kp_partition_record *p)
{
    for (uint32_t i = 0; i < old->replicas_count; i++) {
        struct uuid dir = partition_directory(old, i);
        if (!hmap_get_u64(&r->listed, (uint64_t)partition_replicas(old)[i]) ||
            (uuid_is_reserved(dir) ? r->logs_count > 0 : hmap_get_uuid(&r->used_dirs, dir) != NULL))
            return;
    }
    struct record_loss loss = {.topic_id = p->topic_id,
                               .partition = p->partition_id,
                               .cause = SLICE_LIT(LOSS_LOG_LOST),
                               .broker = partition_preferred(old),
                               .from = -1,
                               .to = -1};
    for (size_t i = 0; i < r->f->count; i++)
        if (r->f->copies[i]->header.time_ms > loss.time)
            loss.time = r->f->copies[i]->header.time_ms;
    loss_store(&r->records, r->backup, loss);
}

static int replay_records(struct restore *r)
{
    int err = 0;
    for (uint32_t i = 0; err == 0 && i < r->records.count; i++)
        err = image_replay(r->builder, &r->records.items[i], 0, r->f->generation, r->msg);
    arena_reset(&r->scratch);
    record_list_init(&r->records, &r->scratch);
    return err;
}

// Without a log of the partition, nothing shows that the cluster which wrote the tier is gone. The head gets
// a new branch, so its objects are only borrowed and never deleted.
static void borrow_tier(struct restore *r, const struct candidate *c, partition_id index)
{
    struct remote_head head;
    if (tier_head_of(r->backup, c->id, index, &head) != 0 || remote_head_is_off(&head))
        return;
    head.parent = head.objects > 0 ? head.branch : 0;
    head.branch = hash_u64(head.branch + (uint64_t)r->f->generation) | 1;
    head.generation = r->f->generation;
    tier_head_set(&r->records, c->id, index, &head);
}

// A partition that no copy and no disk has was never written to. It goes to the brokers of `model`. Counts a
// partition whose replicas have changed in `*moved`.
static int restore_partition(struct restore *r, const struct candidate *c, partition_id index,
                             struct holders h, struct holders model, int32_t *moved)
{
    const struct image_partition *old = c->old ? topic_partition(c->old, index) : NULL;
    if (!old && h.count == 0 && c->widest)
        old = topic_partition(c->widest, index);
    int16_t version = metadata_version_writing(image_metadata_version(r->backup))->partition;
    struct kp_partition_record p;
    kp_partition_record_init(&p);
    p.topic_id = c->id;
    p.partition_id = index;
    size_t room = h.count + model.count + (old ? old->replicas_count : 0) + 1;
    p.replicas = arena_alloc(&r->scratch, room * sizeof *p.replicas);
    p.directories = arena_alloc(&r->scratch, room * sizeof *p.directories);
    if (old)
        *moved += place_known(r, old, h, &p);
    size_t turn = old ? 0 : (size_t)index; // spreads the preferred leaders of an adopted topic
    for (size_t i = 0; i < h.count; i++) {
        broker_id id = h.first[(i + turn) % h.count].node->node_id;
        add_replica(&p, id, log_on(h, id)->log->directory_id);
    }
    for (size_t i = 0; !old && h.count == 0 && i < model.count; i++)
        add_replica(&p, model.first[(i + turn) % model.count].node->node_id, UUID_DIR_UNASSIGNED);
    p.directories_count = version >= 1 ? p.replicas_count : 0;
    int err = set_epochs(r, c, old, h, &p);
    if (err)
        return err;
    leave_leaderless(r, &p);
    if (h.count == 0)
        borrow_tier(r, c, index);
    if (h.count == 0 && old)
        note_empty_disks(r, old, &p);
    record_list_add(&r->records, METADATA_PARTITION, version)->body.partition = p;
    return replay_records(r);
}

// ---- one topic ------------------------------------------------------------------------------------------
// Groups and transactional ids are found by hashing over the partitions, so the number must be exact.
static int32_t internal_partitions(const struct candidate *c)
{
    if (c->widest)
        return 0;
    if (slice_equal_str(c->name, TOPIC_CONSUMER_OFFSETS))
        return c->logs->node->offsets_partitions;
    if (slice_equal_str(c->name, TOPIC_SHARE_GROUP_STATE))
        return c->logs->node->share_partitions;
    return slice_equal_str(c->name, TOPIC_TRANSACTION_STATE) ? c->logs->node->transaction_partitions : 0;
}

static int32_t count_partitions(const struct candidate *c)
{
    int32_t count = c->widest ? topic_partition_count(c->widest) : 0, internal = internal_partitions(c);
    if (c->logs_count > 0 && c->logs[c->logs_count - 1].log->partition >= count)
        count = c->logs[c->logs_count - 1].log->partition + 1;
    return internal > count && internal <= RESTORE_PARTITIONS_MAX ? internal : count;
}

static void set_config(struct restore *r, const struct candidate *c, const char *key, const char *value)
{
    config_record_add(&r->records, CONFIG_RESOURCE_TOPIC, c->name, slice_str(key), slice_str(value));
}

static void adopt(struct restore *r, const struct candidate *c, int32_t partitions)
{
    bool internal = topic_name_is_internal(c->name);
    // Compaction would drop the share coordinator's updates, which have the same key.
    if (internal && !slice_equal_str(c->name, TOPIC_SHARE_GROUP_STATE)) {
        set_config(r, c, "cleanup.policy", "compact");
    } else {
        set_config(r, c, "cleanup.policy", "delete");
        set_config(r, c, "retention.ms", "-1");
        set_config(r, c, "retention.bytes", "-1");
    }
    strbuf_printf(r->f->notes, SLICE_FMT ": %s; adopted with %d partition%s%s\n", SLICE_ARG(c->name),
                  image_topic_named(r->backup, c->name) ? "created again since the backup"
                                                        : "not in the backup",
                  partitions, partitions == 1 ? "" : "s", internal ? "" : " and unlimited retention");
}

static void note_changes(struct restore *r, const struct candidate *c, int32_t partitions, int32_t moved)
{
    if (c->logs_count == 0)
        strbuf_printf(r->f->notes, SLICE_FMT ": no broker has a log of it; restored %s\n", SLICE_ARG(c->name),
                      tier_topic_has_head(r->backup, c->old)
                          ? "with those remote records that the store still has"
                          : "empty");
    if (partitions > topic_partition_count(c->old))
        strbuf_printf(r->f->notes, SLICE_FMT ": has grown from %d to %d partitions\n", SLICE_ARG(c->name),
                      topic_partition_count(c->old), partitions);
    if (moved > 0)
        strbuf_printf(r->f->notes, SLICE_FMT ": the replicas of %d partition%s have moved\n",
                      SLICE_ARG(c->name), moved, moved == 1 ? "" : "s");
}

// The logs from number `at` on that belong to partition `index`.
static struct holders holders_at(const struct candidate *c, size_t at, partition_id index)
{
    struct holders h = {c->logs_count > 0 ? c->logs + at : NULL, 0};
    while (at + h.count < c->logs_count && h.first[h.count].log->partition == index)
        h.count++;
    return h;
}

static int restore_topic(struct restore *r, const struct candidate *c)
{
    int32_t partitions = count_partitions(c), moved = 0;
    struct kp_topic_record *topic = &record_list_add(&r->records, METADATA_TOPIC, 0)->body.topic;
    topic->name = c->name;
    topic->topic_id = c->id;
    if (c->old && topic_began_with_default_factor(c->old))
        kp_tag_add_flag(&topic->unknown_tags, KP_TAG_DEFAULT_FACTOR, r->records.arena);
    if (c->old)
        restored_drills_promote(r->backup, c->old, &r->records, r->f->notes);
    else
        adopt(r, c, partitions);
    int err = replay_records(r);
    struct holders model = holders_at(c, 0, c->logs_count > 0 ? c->logs->log->partition : 0);
    size_t at = 0;
    for (partition_id index = 0; err == 0 && index < partitions; index++) {
        struct holders h = holders_at(c, at, index);
        at += h.count;
        if (h.count > 0)
            model = h;
        err = restore_partition(r, c, index, h, model, &moved);
    }
    if (c->old)
        note_changes(r, c, partitions, moved);
    return err;
}

// A head without its topic would order the deletion of its objects, but a restore deletes nothing.
static int drop_heads(struct restore *r, const struct candidate *c)
{
    for (partition_id index = 0; c->old && index < topic_partition_count(c->old); index++)
        if (tier_section(r->backup, c->id, index))
            tier_head_set(&r->records, c->id, index, NULL);
    return replay_records(r);
}

int restore_topics(const struct founding *f, struct image_builder *b, struct errmsg *msg)
{
    struct restore r = {.f = f, .backup = f->source->image, .builder = b, .msg = msg};
    arena_init(&r.arena);
    arena_init(&r.scratch);
    record_list_init(&r.records, &r.scratch);
    hmap_init(&r.by_name, HMAP_SLICE);
    hmap_init(&r.listed, HMAP_U64);
    hmap_init(&r.used_dirs, HMAP_UUID);
    hmap_init(&r.deleted, HMAP_UUID);
    restored_events_store(f, &r.records, &r.deleted);
    int err = replay_records(&r);
    gather_logs(&r);
    gather_candidates(&r);
    for (const struct candidate *c = r.candidates; err == 0 && c < r.candidates + r.candidates_count; c++) {
        bool restored = hmap_get(&r.by_name, c->name) == c;
        err = restored ? restore_topic(&r, c) : drop_heads(&r, c);
        if (!restored && c->logs_count > 0)
            strbuf_printf(f->notes,
                          SLICE_FMT ": the logs of an older topic of this name will be kept as strays\n",
                          SLICE_ARG(c->name));
    }
    hmap_fini(&r.deleted);
    hmap_fini(&r.used_dirs);
    hmap_fini(&r.listed);
    hmap_fini(&r.by_name);
    arena_fini(&r.scratch);
    arena_fini(&r.arena);
    return err;
}
