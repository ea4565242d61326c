// SPDX-License-Identifier: Apache-2.0
// Compares copies of the metadata, and rewrites the chosen one record by record.
#include "core/recovery/founding.h"

#include <stdlib.h>

#include "core/config/cleanup_pause.h"
#include "core/metadata/private_state.h"
#include "core/metadata/replay.h"
#include "core/metadata/snapshot.h"
#include "core/recovery/differences.h"
#include "core/recovery/restore.h"

#define PRODUCER_ID_JUMP 1000000000LL

static int64_t larger(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

// ---- comparing ------------------------------------------------------------------------------------------
const struct metadata_copy *founding_best(const struct metadata_copy *const *copies, size_t count)
{
    const struct metadata_copy *best = NULL;
    for (size_t i = 0; i < count; i++)
        if (image_metadata_version(copies[i]->image) > 0 &&
            (!best || history_is_ahead(metadata_copy_position(copies[i]), metadata_copy_position(best))))
            best = copies[i];
    return best;
}

static bool lacks_part_of(const struct image *image, const struct image_topic *topic, struct errmsg *why)
{
    const struct image_topic *same = image_topic(image, topic_id(topic));
    if (!same)
        return err_set(why, true, "it has the topic " SLICE_FMT, SLICE_ARG(topic_name(topic)));
    for (partition_id i = 0; i < topic_partition_count(topic); i++) {
        const struct image_partition *theirs = topic_partition(topic, i), *ours = topic_partition(same, i);
        if (theirs && (!ours || theirs->partition_epoch > ours->partition_epoch))
            return err_set(why, true, "it has a newer state of " SLICE_FMT "-%d",
                           SLICE_ARG(topic_name(topic)), i);
    }
    return false;
}

static struct history_position applied_position(const struct metadata_copy *copy)
{
    return (struct history_position){copy->header.applied_epoch, copy->header.applied_end_offset};
}

bool founding_conflicts(const struct metadata_copy *source, const struct metadata_copy *other,
                        struct errmsg *why)
{
    if (!other->header.is_broker)
        return false;
    for (const struct image_topic *t = NULL; (t = image_topic_next(other->image, t)) != NULL;)
        if (lacks_part_of(source->image, t, why))
            return true;
    if (history_is_ahead(applied_position(other), metadata_copy_position(source)))
        return err_set(why, true, "its logs have seen newer metadata, up to offset %lld",
                       (long long)other->header.applied_end_offset);
    if (!generation_covers(source->image, metadata_copy_position(other), other->image))
        return err_set(why, true, "it has changes that an earlier recovery left out");
    if (other->header.older_than_logs)
        return err_set(why, true, "it has refused to start on its metadata");
    if (other->header.diverged && !source->header.diverged)
        return err_set(why, true, "it has refused a controller that lacks its metadata");
    return false;
}

int founding_generation(const struct metadata_copy *const *copies, size_t count, leader_epoch *out,
                        struct errmsg *msg)
{
    int64_t term = 0;
    for (size_t i = 0; i < count; i++) {
        const struct kp_metadata_copy_header *h = &copies[i]->header;
        term = larger(larger(term, h->term), larger(h->epoch, h->applied_epoch));
    }
    if (term > INT32_MAX - 2 * FOUNDING_TERM_JUMP)
        return err_set(msg, ERR_RANGE, "a node knows term %lld, which leaves no room for a new quorum",
                       (long long)term);
    *out = (leader_epoch)(term + FOUNDING_TERM_JUMP);
    return 0;
}

// ---- the first image ------------------------------------------------------------------------------------
// What the compared nodes have reached together.
struct reach {
    struct history_position position; // the furthest
    log_offset end;                   // the highest offset, in any epoch
    int64_t next_producer_id;         // the highest
};

static void reach_position(struct reach *r, struct history_position at)
{
    if (history_is_ahead(at, r->position))
        r->position = at;
    r->end = larger(r->end, at.end);
}

static struct reach reach_of(const struct founding *f)
{
    struct reach r = {.position = {-1, 0}};
    for (size_t i = 0; i < f->count; i++) {
        reach_position(&r, metadata_copy_position(f->copies[i]));
        reach_position(&r, applied_position(f->copies[i]));
        r.next_producer_id = larger(r.next_producer_id, image_next_producer_id(f->copies[i]->image));
    }
    return r;
}

static bool has_missed_changes(const struct founding *f)
{
    for (size_t i = 0; i < f->count; i++)
        if (founding_conflicts(f->source, f->copies[i], NULL))
            return true;
    return f->brokers_missing;
}

bool founding_pauses_cleanup(const struct founding *f)
{
    return f->restore || has_missed_changes(f) ||
           history_is_ahead(reach_of(f).position, metadata_copy_position(f->source));
}

// Another copy may come from an earlier recovery, whose epochs have jumped already. The same jump from the
// source's epochs would repeat those, and replicas would take different records for the same.
static void raise_epochs_of(const struct founding *f, struct kp_partition_record *p)
{
    int64_t epoch = p->leader_epoch, partition_epoch = p->partition_epoch;
    for (size_t i = 0; i < f->count; i++) {
        const struct image_partition *other =
            image_partition(f->copies[i]->image, p->topic_id, p->partition_id);
        if (other) {
            epoch = larger(epoch, other->epoch);
            partition_epoch = larger(partition_epoch, other->partition_epoch);
        }
    }
    if (larger(epoch, partition_epoch) < INT32_MAX - 2 * FOUNDING_EPOCH_JUMP) {
        p->leader_epoch = (leader_epoch)(epoch + FOUNDING_EPOCH_JUMP);
        p->partition_epoch = (int32_t)(partition_epoch + FOUNDING_EPOCH_JUMP);
    }
}

// Adapts a record of the source. False: the new generation does without it.
static bool adapt(const struct founding *f, bool raise_epochs, struct metadata_record *r)
{
    // The controllers of the new quorum register again, and nodes must not look for the old ones.
    if (r->type == METADATA_REGISTER_CONTROLLER || r->type == METADATA_PRODUCER_IDS)
        return false;
    if (f->restore && r->type == METADATA_REGISTER_BROKER) {
        r->body.register_broker.fenced = true;
        r->body.register_broker.in_controlled_shutdown = false;
    }
    if (f->restore)
        return r->type != METADATA_TOPIC && r->type != METADATA_PARTITION;
    // A lost election must not share its epoch with a later one. The marks of a partition without a leader
    // hold only in its present epoch.
    if (raise_epochs && r->type == METADATA_PARTITION && r->body.partition.leader != LEADER_NONE)
        raise_epochs_of(f, &r->body.partition);
    return true;
}

static int copy_source(const struct founding *f, struct image_builder *b, struct errmsg *msg)
{
    bool raise_epochs = has_missed_changes(f);
    struct image_snapshot *walk = image_snapshot_create(f->source->image);
    struct metadata_record record;
    struct arena arena;
    int err = 0;
    arena_init(&arena);
    while (err == 0 && image_snapshot_next(walk, &arena, &record)) {
        if (adapt(f, raise_epochs, &record))
            err = image_replay(b, &record, 0, f->generation, msg);
        arena_reset(&arena);
    }
    arena_fini(&arena);
    image_snapshot_free(walk);
    return err;
}

static int by_position(const void *a, const void *b)
{
    const struct history_position *x = a, *y = b;
    return history_is_ahead(*x, *y) - history_is_ahead(*y, *x);
}

// A broker that an earlier recovery has left out checks the record of that recovery, and would refuse this
// quorum too although it has been compared now. So that record is extended. The furthest position goes last.
static void cover_copies(const struct founding *f, struct record_list *records)
{
    struct history_position *positions = arena_alloc(records->arena, (2 * f->count + 1) * sizeof *positions);
    for (size_t i = 0; i < f->count; i++) {
        positions[2 * i] = metadata_copy_position(f->copies[i]);
        positions[2 * i + 1] = applied_position(f->copies[i]);
    }
    qsort(positions, 2 * f->count, sizeof *positions, by_position);
    for (size_t i = 0; i < 2 * f->count; i++)
        generation_extend(records, f->source->image, positions[i]);
}

static int add_generation(const struct founding *f, const struct reach *reach, struct image_builder *b,
                          struct errmsg *msg)
{
    if (reach->next_producer_id > INT64_MAX / 2)
        return err_set(msg, ERR_RANGE, "the producer ids are used up");
    struct arena arena;
    struct record_list records;
    arena_init(&arena);
    record_list_init(&records, &arena);
    struct kp_producer_ids_record *ids =
        &record_list_add(&records, METADATA_PRODUCER_IDS, 0)->body.producer_ids;
    ids->broker_id = -1;
    ids->next_producer_id = larger(reach->next_producer_id + PRODUCER_ID_JUMP,
                                   (int64_t)f->generation * FOUNDING_PRODUCER_IDS_PER_TERM);
    cover_copies(f, &records);
    generation_add(&records, f->generation, f->source->image, reach->position);
    if (founding_pauses_cleanup(f))
        config_record_add(&records, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), SLICE_LIT(CLEANUP_PAUSED_KEY),
                          SLICE_LIT("true"));
    int err = 0;
    for (uint32_t i = 0; err == 0 && i < records.count; i++)
        err = image_replay(b, &records.items[i], 0, f->generation, msg);
    arena_fini(&arena);
    return err;
}

int founding_image(const struct founding *f, struct image **out, struct errmsg *msg)
{
    struct reach reach = reach_of(f);
    struct image *empty = image_empty();
    struct image_builder *b = image_builder_create(empty);
    image_unref(empty);
    int err = copy_source(f, b, msg);
    if (err == 0 && f->restore)
        err = restore_topics(f, b, msg);
    if (err == 0)
        err = add_generation(f, &reach, b, msg);
    if (err) {
        image_builder_drop(b);
        return err;
    }
    image_replay_offset(b, reach.end + FOUNDING_OFFSET_JUMP - 1, f->generation);
    *out = image_builder_finish(b);
    const struct metadata_copy *newest = founding_best(f->copies, f->count);
    if (f->notes && newest &&
        history_is_ahead(metadata_copy_position(newest), metadata_copy_position(f->source)))
        differences_note(*out, newest, f->notes);
    return 0;
}
