// SPDX-License-Identifier: Apache-2.0
// RestoreBackup: creates topics as read-only copies, takes them up again, and promotes them.
#include "core/controller/backup/controller_backups.h"

#include "core/controller/mirror/controller_mirrors.h"
#include "core/controller/controller_priv.h"
#include "core/metadata/backup_restores.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "core/protocol/gen/restore_backup_request.h"
#include "core/protocol/gen/restore_backup_response.h"
#include "core/metadata/cleanup_hold.h"

#define RECORDS_MAX (CONTROLLER_RECORDS_MAX * 2 / 3) // at which no further topic is taken up
#define RECORDS_PER_TOPIC 8
#define RECORDS_PER_PARTITION 5 // of a promotion

typedef struct kp_restore_backup_request request;
typedef struct kp_restore_backup_response response;
typedef struct kp_restore_backup_request_topic wanted_topic;
typedef struct kp_restore_backup_response_result topic_result;

// The topics of a request that get an answer.
struct batch {
    const request *request;
    bool holds_cleanup;
    wanted_topic *topics;
    topic_result *results;
    int32_t count;
    int32_t *missing; // the indexes of those that are to be created
    int32_t missing_count;
};

static struct kp_create_topics_request_creatable_topic creatable_of(struct controller *c,
                                                                    const wanted_topic *in)
{
    struct kp_create_topics_request_creatable_topic topic = {
        .name = in->name,
        .num_partitions = in->partitions,
        .replication_factor = in->replication_factor,
        .configs = arena_zalloc(c->arena, ((size_t)in->configs_count + 1) * sizeof *topic.configs)};
    for (; topic.configs_count < in->configs_count; topic.configs_count++) {
        topic.configs[topic.configs_count].name = in->configs[topic.configs_count].name;
        topic.configs[topic.configs_count].value = in->configs[topic.configs_count].value;
    }
    return topic;
}

static void take_created(struct controller *c, const struct batch *b, int32_t index,
                         const struct kp_create_topics_response_creatable_topic_result *created,
                         struct record_list *records)
{
    topic_result *out = &b->results[index];
    out->error_code = created->error_code;
    out->error_message = created->error_message;
    if (created->error_code != KE_NONE)
        return;
    if (b->request->validate_only) {
        out->configs = arena_zalloc(c->arena, ((size_t)created->configs_count + 1) * sizeof *out->configs);
        for (; out->configs_count < created->configs_count; out->configs_count++) {
            out->configs[out->configs_count].name = created->configs[out->configs_count].name;
            out->configs[out->configs_count].value = created->configs[out->configs_count].value;
        }
        return;
    }
    backup_restore_write(records, created->topic_id, b->topics[index].series_id, c->wall);
    if (b->holds_cleanup)
        cleanup_hold_add(records, c->image, created->topic_id);
    out->topic_id = created->topic_id;
    out->phase = BACKUP_RESTORE_FILLING;
}

// In one call, since the image shows none of them yet, and their names may collide.
static void create_missing(struct controller *c, const struct batch *b, struct record_list *records)
{
    struct kp_create_topics_request q = {
        .topics = arena_alloc(c->arena, (size_t)b->missing_count * sizeof *q.topics)};
    for (; q.topics_count < b->missing_count; q.topics_count++)
        q.topics[q.topics_count] = creatable_of(c, &b->topics[b->missing[q.topics_count]]);
    struct kp_create_topics_response created;
    controller_create_topics(c, &q, b->request->validate_only, &created, records);
    for (int32_t i = 0; i < b->missing_count; i++)
        take_created(c, b, b->missing[i], &created.topics[i], records);
}

// The refusal is one that the client retries, since a leader reports its fork a moment after the promotion.
static struct refusal sum_forks(struct controller *c, const struct image_topic *t, topic_result *out)
{
    uint64_t sum = 0;
    for (partition_id i = 0; i < topic_partition_count(t); i++) {
        struct mirrored_partition p = mirrored_partition_in(c->image, topic_id(t), i);
        if (p.mode == MIRROR_MODE_PROMOTED && p.fork_offset < 0)
            return controller__refuse(
                c, KE_LEADER_NOT_AVAILABLE,
                "The topic has been restored, but partition %d has yet to confirm that. "
                "Try again once it has a leader and enough in-sync replicas.",
                i);
        sum += p.mode == MIRROR_MODE_PROMOTED ? (uint64_t)p.fork_offset : 0;
    }
    out->forks_sum = (int64_t)sum;
    return NO_REFUSAL;
}

static struct refusal decide(struct controller *c, struct batch *b, int32_t index,
                             struct record_list *records)
{
    const wanted_topic *in = &b->topics[index];
    topic_result *out = &b->results[index];
    if (topic_name_is_internal(in->name) || in->partitions <= 0 || uuid_is_zero(in->series_id))
        return controller__refuse(c, KE_INVALID_REQUEST,
                                  "A restore needs a series, partitions and a topic that is not internal.");
    const struct image_topic *t = image_topic_named(c->image, in->name);
    bool finishes = !uuid_is_zero(in->finishes);
    if (finishes && !(t && uuid_equal(topic_id(t), in->finishes)))
        return controller__refuse(c, KE_UNKNOWN_TOPIC_ID, "The topic was deleted during its restore.");
    if (!t) {
        b->missing[b->missing_count++] = index;
        return NO_REFUSAL;
    }
    struct backup_restore found = backup_restore_of(c->image, topic_id(t));
    if (!uuid_equal(found.series, in->series_id))
        return controller__refuse(
            c, KE_TOPIC_ALREADY_EXISTS, "Topic '" SLICE_FMT "' already exists%s.", SLICE_ARG(in->name),
            backup_restore_is_unfinished(found) ? ", as the unfinished restore of another backup or series"
                                                : "");
    out->topic_id = topic_id(t);
    out->phase = (int8_t)found.phase;
    out->lacks_records = backup_restore_lacks_records(c->image, topic_id(t));
    if (found.phase == BACKUP_RESTORE_FINISHED && b->request->validate_only)
        return sum_forks(c, t, out);
    if (found.phase == BACKUP_RESTORE_FILLING && in->lacks_records && !out->lacks_records)
        backup_restore_write_lack(records, topic_id(t));
    if (backup_restore_is_unfinished(found) && !b->request->validate_only &&
        (b->holds_cleanup || cleanup_hold_covers(c->image, topic_id(t))))
        cleanup_hold_add(records, c->image, topic_id(t));
    if (found.phase == BACKUP_RESTORE_FILLING && finishes && b->request->needs_no_fork) {
        backup_restore_write_end(records, c->image, topic_id(t), found.series);
        out->phase = BACKUP_RESTORE_FINISHED;
        return NO_REFUSAL;
    }
    if (finishes && backup_restore_is_unfinished(found))
        out->phase =
            mirrors__promote_restored(c, t, records) ? BACKUP_RESTORE_FINISHED : BACKUP_RESTORE_PROMOTING;
    else if (found.phase == BACKUP_RESTORE_FILLING && in->partitions > topic_partition_count(t))
        return controller__grow_topic(c, in->name, in->partitions, records); // the series has grown since
    return NO_REFUSAL;
}

static int64_t records_at_most(const struct controller *c, const wanted_topic *in)
{
    const struct image_topic *t = image_topic_named(c->image, in->name);
    int64_t partitions = t ? topic_partition_count(t) : 0;
    partitions = in->partitions > partitions ? in->partitions : partitions;
    return RECORDS_PER_TOPIC + (int64_t)in->configs_count + (RECORDS_PER_PARTITION * partitions);
}

// Takes the first topic, and the next ones until the batch of records is full or a name repeats.
static void choose_topics(struct controller *c, struct batch *b)
{
    const request *in = b->request;
    b->topics = arena_alloc(c->arena, (RECORDS_MAX / RECORDS_PER_TOPIC + 1) * sizeof *b->topics);
    b->topics[b->count++] = (wanted_topic){.name = in->name,
                                           .series_id = in->series_id,
                                           .partitions = in->partitions,
                                           .replication_factor = in->replication_factor,
                                           .configs = in->configs,
                                           .configs_count = in->configs_count,
                                           .finishes = in->finishes,
                                           .lacks_records = in->lacks_records};
    struct hmap names;
    hmap_init_for_peers(&names, HMAP_SLICE);
    (void)controller__seen(&names, in->name);
    int64_t records = records_at_most(c, b->topics);
    for (int32_t i = 0; i < in->more_count; i++) {
        records += records_at_most(c, &in->more[i]);
        if (records > RECORDS_MAX || controller__seen(&names, in->more[i].name))
            break;
        b->topics[b->count++] = in->more[i];
    }
    hmap_fini(&names);
    b->results = arena_zalloc(c->arena, (size_t)b->count * sizeof *b->results);
    b->missing = arena_alloc(c->arena, (size_t)b->count * sizeof *b->missing);
}

static void answer(const struct batch *b, response *out)
{
    const topic_result *first = b->results;
    out->error_code = first->error_code;
    out->error_message = first->error_message;
    out->topic_id = first->topic_id;
    out->phase = first->phase;
    out->forks_sum = first->forks_sum;
    out->configs = first->configs;
    out->configs_count = first->configs_count;
    out->lacks_records = first->lacks_records;
    out->more = b->results + 1;
    out->more_count = b->count - 1;
}

void controller_restore_backup(struct controller *c, const request *in, response *out,
                               struct record_list *records)
{
    uint32_t first = records->count;
    if (in->validate_only)
        c->mutations = (struct mutation_budget){0};
    struct refusal of_all = controller__require_kraft(c, "restore a backup", KE_UNSUPPORTED_VERSION);
    out->can_hold = cluster_is_upgraded(c->image);
    struct batch b = {.request = in, .holds_cleanup = in->holds_cleanup && out->can_hold};
    choose_topics(c, &b);
    for (int32_t i = 0; i < b.count; i++) {
        uint32_t before = records->count;
        struct refusal no = of_all.code != KE_NONE ? of_all : decide(c, &b, i, records);
        if (no.code != KE_NONE)
            record_list_cut(records, before);
        b.results[i].error_code = (int16_t)no.code;
        b.results[i].error_message = no.text;
    }
    if (b.missing_count > 0)
        create_missing(c, &b, records);
    if (in->validate_only)
        record_list_cut(records, first);
    answer(&b, out);
}
