// SPDX-License-Identifier: Apache-2.0
// Looks for problems in a broker's replicas, leaders, coordinators, certificates and clock.
#include "core/server/health/node_problems.h"

#include "core/base/unit_text.h"
#include "core/config/check.h"
#include "core/config/resolve.h"
#include "core/record/batch.h"
#include "core/server/broker/replica_sample.h"
#include "core/server/controller_client/internal_topics.h"
#include "core/server/partition/image_configs.h"
#include "core/server/partition/partition_damage.h"
#include "core/server/partition/partition_outages.h"
#include "core/server/replica_manager/copy_room.h"
#include "core/server/replica_manager/replica_aside.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/replica_manager/replica_retention.h"
#include "core/server/replica_manager/retention_report.h"
#include "core/server/upkeep/file_watch.h"
#include "storage/format/known_dirs.h"
#include "storage/journal/journal_replay.h"
#include "storage/journal/log_journal.h"

#define SMALLEST_BATCH_BYTES (BATCH_HEADER_BYTES + 7) // with one record that has no key and no value

struct file_examination {
    struct problems *list;
    const struct image *image;
    broker_id broker;
};

static void add_deleted_files(void *data, struct uuid id, partition_id index, enum plog_files files)
{
    const struct file_examination *e = data;
    const struct image_topic *t = image_topic(e->image, id);
    if (t)
        problems_add_partition(e->list,
                               files == PLOG_FILES_OPEN ? PROBLEM_FILES_DELETED : PROBLEM_DIRECTORY_GONE,
                               e->broker, topic_name(t), index);
}

static void examine_found_files(struct problems *list, struct broker *b)
{
    int64_t bytes = 0;
    for (unsigned dir = 0; dir < replica_manager_dirs(b->replicas); dir++)
        bytes += replica_aside_bytes(b->replicas, dir, ASIDE_FOUND);
    if (bytes > 0)
        problems_add(list, PROBLEM_FILES_REPLACED, OF_NODE(b->settings.id), "%lld bytes", (long long)bytes);
}

static void examine_directories(struct problems *list, struct broker *b)
{
    for (unsigned i = 0; i < replica_manager_dirs(b->replicas); i++) {
        if (!replica_manager_dir_is_online(b->replicas, i))
            continue;
        const char *path = replica_manager_dir_path(b->replicas, i);
        if (!log_dir_is_mounted(b->env.dirs[i].dir))
            problems_add(list, PROBLEM_LOG_DIR_MISSING, OF_NODE(b->settings.id), "%s", path);
        if (known_dirs_is_new_disk(b->vfs, path))
            problems_add(list, PROBLEM_LOG_DIR_REPLACED, OF_NODE(b->settings.id), "%s", path);
        if (copy_room_is_lacking(&b->env, &b->env.dirs[i]))
            problems_add(list, PROBLEM_MOVE_LACKS_ROOM, OF_NODE(b->settings.id), "%s", path);
        if (replica_manager_arrivals_in_cordon(b->replicas, i) > 0)
            problems_add(list, PROBLEM_DRAINED_DIR_IN_USE, OF_NODE(b->settings.id), "%s", path);
        if (log_journal_was_damaged(b->env.dirs[i].dir))
            problems_add(list, PROBLEM_JOURNAL_DAMAGED, OF_NODE(b->settings.id), "%s", path);
        if (journal_replay_was_incomplete(b->env.dirs[i].dir))
            problems_add(list, PROBLEM_JOURNAL_NOT_REPLAYED, OF_NODE(b->settings.id), "%s", path);
    }
}

static void examine_batch_limit(struct problems *list, struct broker *b, const struct image *image,
                                struct problem_subject s)
{
    struct config_chain chain =
        image_configs(image, b->settings.config, b->settings.id, CONFIG_RESOURCE_TOPIC, s.topic);
    long long limit = config_resolve_long(&chain, CONFIG_KIND_TOPIC, "max.message.bytes");
    if (limit < SMALLEST_BATCH_BYTES)
        problems_add(list, PROBLEM_BATCH_LIMIT_TOO_LOW, s, SLICE_FMT " (%lld bytes)", SLICE_ARG(s.topic),
                     limit);
}

// A topic that would keep such records now is no longer listed.
static void examine_expired(struct problems *list, struct broker *b, const struct image *image)
{
    struct expired_topic all[EXPIRED_TOPICS_MAX];
    unsigned count = retention_report_expired(b->replicas, all);
    for (const struct expired_topic *e = all; e < all + count; e++) {
        const struct image_topic *t = image_topic(image, e->id);
        if (!t)
            continue;
        struct problem_subject s = {.node = b->settings.id, .topic = topic_name(t)};
        struct config_chain chain =
            image_configs(image, b->settings.config, b->settings.id, CONFIG_RESOURCE_TOPIC, s.topic);
        int64_t keep_ms = config_resolve_long(&chain, CONFIG_KIND_TOPIC, "retention.ms");
        struct slice stamps = config_resolve_text(&chain, CONFIG_KIND_TOPIC, "message.timestamp.type");
        if (keep_ms >= 0 && e->age_ms > keep_ms && !text_equal_fold(stamps, "LogAppendTime"))
            problems_add(list, PROBLEM_EXPIRED_ON_ARRIVAL, s,
                         SLICE_FMT " (%s old on arrival, retention.ms is %s)", SLICE_ARG(s.topic),
                         units_period(e->age_ms).text, units_period(keep_ms).text);
    }
}

static void examine_damage(struct problems *list, struct broker *b, const struct image *image)
{
    if (damage_stats(&b->env).damaged_replicas == 0)
        return;
    struct broker_sample all = replica_sample_all(b, image, list->arena);
    for (const struct topic_sample *t = all.topics; t < all.topics + all.count; t++) {
        for (const struct replica_sample *r = t->replicas; r < t->replicas + t->count; r++)
            if (r->damaged)
                problems_add_partition(
                    list, r->expects_repair ? PROBLEM_DAMAGED_REPLICAS : PROBLEM_UNREADABLE_RECORDS,
                    b->settings.id, topic_name(t->topic), r->index);
    }
}

// The controller finds these too, but a broker that is locked out may be unable to ask it.
static void examine_access(struct problems *list, struct broker *b, const struct image *image)
{
    const struct scram_login *failing = atomic_load(&b->failing_login);
    if (failing)
        problem_of_login(list, image, b->settings.id, failing->mechanism, slice_str(failing->user));
    if (atomic_load(&b->heartbeats_denied))
        problems_add(list, PROBLEM_NODE_RIGHT_LOST, OF_NODE(b->settings.id),
                     "the controller denies its heartbeats, and logs the principal");
}

static void add_outages(struct problems *list, struct problem_subject s, struct leader_outages o)
{
    if (o.refusal)
        problems_add(list, PROBLEM_LEADER_NOT_SERVING, s, SLICE_FMT "-%d (%s)", SLICE_ARG(s.topic),
                     s.partition, o.refusal);
    if (o.coordinator_err != 0)
        problems_add(list, PROBLEM_COORDINATOR_NOT_LOADING, s, SLICE_FMT "-%d (%s)", SLICE_ARG(s.topic),
                     s.partition, err_text(o.coordinator_err));
    if (o.remote >= 0)
        problems_add(list, PROBLEM_REMOTE_READS_FAILING, s, SLICE_FMT "-%d at offset %lld",
                     SLICE_ARG(s.topic), s.partition, (long long)o.remote);
    if (o.transaction >= 0)
        problems_add(list, PROBLEM_TRANSACTION_HANGING, s, SLICE_FMT "-%d at offset %lld", SLICE_ARG(s.topic),
                     s.partition, (long long)o.transaction);
    if (!slice_is_null(o.share_group))
        problems_add(list, PROBLEM_SHARE_STATE_MISSING, s, SLICE_FMT "-%d (group " SLICE_FMT ")",
                     SLICE_ARG(s.topic), s.partition, SLICE_ARG(o.share_group));
}

static void examine_leaders(struct problems *list, struct broker *b, const struct image *image)
{
    int64_t transaction_ms_max = config_resolve_long(&(struct config_chain){.file = b->settings.config},
                                                     CONFIG_KIND_BROKER, "transaction.max.timeout.ms");
    const struct image_topic *last = NULL; // the partitions of a topic come in a row
    for (struct image_walk w = {0}; image_walk_next(image, IMAGE_SET_LEADER, b->settings.id, &w);) {
        struct uuid id = topic_id(w.topic);
        struct partition *p = replica_manager_find(b->replicas, &id, w.index);
        struct problem_subject subject = {
            .node = b->settings.id, .topic = topic_name(w.topic), .partition = w.index};
        if (w.topic != last)
            examine_batch_limit(list, b, image, subject);
        last = w.topic;
        if (p)
            add_outages(list, subject, partition_review_outages(p, transaction_ms_max, list->arena));
        partition_unref(p);
    }
}

static void examine_internal_topics(struct problems *list, struct broker *b, const struct image *image)
{
    for (int i = 0; i < INTERNAL_TOPICS; i++) {
        const char *why = internal_topic_outage(b, image, i, list->arena);
        if (why)
            problems_add(list, PROBLEM_INTERNAL_TOPIC_MISSING, OF_CLUSTER, "%s", why);
    }
}

void problems_of_broker(struct problems *list, struct broker *b, const struct image *image)
{
    examine_damage(list, b, image);
    file_watch_list(b->replicas, add_deleted_files, &(struct file_examination){list, image, b->settings.id});
    examine_found_files(list, b);
    examine_directories(list, b);
    if (replica_manager_lacks_descriptors(b->replicas))
        problems_add(list, PROBLEM_OUT_OF_DESCRIPTORS, OF_NODE(b->settings.id),
                     "reads, writes or syncs fail");
    for (enum budget_use use = 0; use < BUDGET_USES; use++)
        problems_of_memory(list, b->budget[use], use, b->settings.id, node_clock(b->node));
    problems_of_leftovers(list, b);
    examine_access(list, b, image);
    problems_of_setup(list, b->tls, b->start_check, b->settings.id, node_wall(b->node));
    long long lead_seconds = replica_retention_clock_lead_ms(b->replicas) / 1000;
    if (lead_seconds > 0)
        problems_add(list, PROBLEM_CLOCK_AHEAD, OF_NODE(b->settings.id), "by %lld s", lead_seconds);
    examine_leaders(list, b, image);
    examine_expired(list, b, image);
    examine_internal_topics(list, b, image);
}
