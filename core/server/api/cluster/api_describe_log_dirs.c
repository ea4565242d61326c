// SPDX-License-Identifier: Apache-2.0
// DescribeLogDirs: the log directories of this broker, their space and the partitions in them.
#include <stdlib.h>
#include "core/protocol/gen/describe_log_dirs_request.h"
#include "core/protocol/gen/describe_log_dirs_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/server/api/api.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/partition_query.h"
#include "core/server/replica_manager/copy_room.h"
#include "core/server/replica_manager/replica_manager.h"
#include "storage/format/known_dirs.h"
#include "storage/journal/log_journal.h"
#include "storage/log/log_deleted_files.h"
#include "storage/vfs.h"

typedef struct kp_describe_log_dirs_response_describe_log_dirs_result dir_answer;
typedef struct kp_describe_log_dirs_response_describe_log_dirs_topic topic_answer;
typedef struct kp_describe_log_dirs_response_describe_log_dirs_partition partition_answer;

// A partition as it is now.
struct found {
    const struct log_dir *dir;   // where it is
    struct slice topic;          // in the arena
    partition_id index;          // which
    int64_t size;                // bytes
    bool future;                 // the copy that a move is making
    int64_t lag;                 // offsets that such a copy is behind
    struct kp_unknown_tags tags; // Kraft's own fields
};

// A partition that is asked for.
struct wanted {
    struct slice topic; // its name
    partition_id index; // which
};

struct finding {
    struct request *rq;    // the request
    struct wanted *wanted; // in order; NULL: all
    size_t wanted_count;   // number of them
    struct found *found;   // what matches; grown by doubling in the arena
    size_t count, cap;     // used, room
};

static int by_partition(const void *a, const void *b)
{
    const struct wanted *x = a;
    const struct wanted *y = b;
    int c = slice_compare(x->topic, y->topic);
    return c != 0 ? c : (x->index > y->index) - (x->index < y->index);
}

// Sorts what is asked for: every partition of this broker is looked up in it.
static void list_wanted(struct finding *f, const struct kp_describe_log_dirs_request *in)
{
    if (in->topics_count < 0) {
        return;
    }
    size_t all = 0;
    for (int32_t i = 0; i < in->topics_count; i++) {
        all += (size_t)in->topics[i].partitions_count;
    }
    f->wanted = arena_alloc(&f->rq->arena, all * sizeof *f->wanted);
    for (int32_t i = 0; i < in->topics_count; i++) {
        for (int32_t k = 0; k < in->topics[i].partitions_count; k++) {
            f->wanted[f->wanted_count++] = (struct wanted){in->topics[i].topic, in->topics[i].partitions[k]};
        }
    }
    if (all > 0) {
        qsort(f->wanted, all, sizeof *f->wanted, by_partition);
    }
}

static bool is_wanted(const struct finding *f, struct slice topic, partition_id index)
{
    struct wanted key = {topic, index};
    return f->wanted == NULL || (f->wanted_count > 0 &&
                                 bsearch(&key, f->wanted, f->wanted_count, sizeof key, by_partition) != NULL);
}

static void look_at(void *data, struct partition *p)
{
    struct finding *f = data;
    struct partition_storage s;
    partition_id index = partition_index(p);
    if (!partition_storage(p, &f->rq->arena, &s) || !is_wanted(f, slice_str(s.topic), index)) {
        return;
    }
    if (f->count + 2 > f->cap) {
        size_t cap = f->cap == 0 ? 64 : f->cap * 2;
        struct found *more = arena_alloc(&f->rq->arena, cap * sizeof *more);
        if (f->count > 0) {
            memcpy(more, f->found, f->count * sizeof *more);
        }
        f->found = more;
        f->cap = cap;
    }
    struct slice topic = arena_dup_slice(&f->rq->arena, slice_str(s.topic));
    f->found[f->count++] = (struct found){.dir = s.dir, .topic = topic, .index = index, .size = s.size};
    if (s.moving_to != NULL) {
        f->found[f->count++] = (struct found){.dir = s.moving_to,
                                              .topic = topic,
                                              .index = index,
                                              .size = s.moved_bytes,
                                              .future = true,
                                              .lag = s.move_lag};
    }
    if (!slice_is_null(s.uncleanable)) {
        kp_tag_add(&f->found[f->count - 1].tags, KP_TAG_UNCLEANABLE_REASON, s.uncleanable, &f->rq->arena);
    }
}

static int by_topic(const void *a, const void *b)
{
    const struct found *x = a;
    const struct found *y = b;
    int c = slice_compare(x->topic, y->topic);
    return c != 0 ? c : (x->index > y->index) - (x->index < y->index);
}

// Lets a client count the free space of a file system once.
static void tag_file_system(struct finding *f, struct broker *b, unsigned index, dir_answer *a)
{
    struct vfs_stat own, other;
    if (index == 0 || b->vfs->ops->stat(b->vfs, replica_manager_dir_path(b->replicas, index), &own) != 0)
        return;
    for (unsigned i = 0; i < index; i++) {
        if (replica_manager_dir_is_online(b->replicas, i) &&
            b->vfs->ops->stat(b->vfs, replica_manager_dir_path(b->replicas, i), &other) == 0 &&
            other.fs == own.fs) {
            kp_tag_add_same_file_system(&a->unknown_tags, i, &f->rq->arena);
            return;
        }
    }
}

static void answer_dir(struct finding *f, struct broker *b, unsigned index, dir_answer *a)
{
    kp_describe_log_dirs_response_describe_log_dirs_result_init(a);
    struct log_dir *dir = replica_manager_dir(b->replicas, index);
    a->log_dir = slice_str(replica_manager_dir_path(b->replicas, index));
    if (!replica_manager_dir_is_online(b->replicas, index)) {
        a->error_code = KE_KAFKA_STORAGE_ERROR;
        return;
    }
    a->is_cordoned = replica_manager_dir_is_cordoned(b->replicas, index);
    uint64_t journal_used, journal_bytes;
    log_journal_fill(dir, &journal_used, &journal_bytes);
    struct kp_journal_bytes journal = {(int64_t)journal_bytes,
                                       (int64_t)log_journal_due_bytes(dir, b->settings.journal_bytes)};
    kp_tag_add_journal_bytes(&a->unknown_tags, journal, &f->rq->arena);
    bool is_mounted = log_dir_is_mounted(dir);
    if (!is_mounted) {
        kp_tag_add_flag(&a->unknown_tags, KP_TAG_DIR_MISSING, &f->rq->arena);
    } else if (known_dirs_is_new_disk(b->vfs, log_dir_path(dir))) {
        kp_tag_add_flag(&a->unknown_tags, KP_TAG_DIR_REPLACED, &f->rq->arena);
    }
    if (log_dir_is_full(dir)) {
        kp_tag_add_flag(&a->unknown_tags, KP_TAG_DIR_FULL, &f->rq->arena);
    }
    if (copy_room_is_lacking(&b->env, &b->env.dirs[index])) {
        kp_tag_add_flag(&a->unknown_tags, KP_TAG_DIR_LACKS_ROOM, &f->rq->arena);
    }
    kp_tag_add_fill_percent(&a->unknown_tags, copy_room_percent(&b->env.dirs[index]), &f->rq->arena);
    struct kp_kept_bytes kept = {(int64_t)log_dir_kept_bytes(dir), (int64_t)log_dir_evictable_bytes(dir)};
    kp_tag_add_kept_bytes(&a->unknown_tags, kept, &f->rq->arena);
    uint64_t free_bytes = 0;
    uint64_t total_bytes = 0;
    if (is_mounted && log_dir_space(dir, &free_bytes, &total_bytes) == 0) {
        a->total_bytes = (int64_t)total_bytes;
        a->usable_bytes = (int64_t)free_bytes;
        tag_file_system(f, b, index, a);
    }
    a->topics = arena_alloc(&f->rq->arena, f->count * sizeof *a->topics);
    partition_answer *parts = arena_alloc(&f->rq->arena, f->count * sizeof *parts);
    for (size_t i = 0; i < f->count; i++) {
        if (f->found[i].dir != dir) {
            continue;
        }
        topic_answer *t = a->topics_count > 0 ? &a->topics[a->topics_count - 1] : NULL;
        if (t == NULL || !slice_equal(t->name, f->found[i].topic)) {
            t = &a->topics[a->topics_count++];
            kp_describe_log_dirs_response_describe_log_dirs_topic_init(t);
            t->name = f->found[i].topic;
            t->partitions = parts;
        }
        kp_describe_log_dirs_response_describe_log_dirs_partition_init(parts);
        parts->partition_index = f->found[i].index;
        parts->partition_size = f->found[i].size;
        parts->unknown_tags = f->found[i].tags;
        parts->is_future_key = f->found[i].future;
        parts->offset_lag = f->found[i].lag;
        parts++;
        t->partitions_count++;
    }
}

void api_describe_log_dirs(struct request *rq)
{
    struct kp_describe_log_dirs_request *in = REQUEST_DECODE(rq, describe_log_dirs_request);
    if (in == NULL) {
        return;
    }
    struct kp_describe_log_dirs_response out;
    kp_describe_log_dirs_response_init(&out);
    out.throttle_time_ms = rq->throttle_ms;
    struct broker *b = request_broker(rq);
    struct finding f = {.rq = rq};
    list_wanted(&f, in);
    replica_manager_each(b->replicas, look_at, &f);
    if (f.count > 0) {
        qsort(f.found, f.count, sizeof *f.found, by_topic);
    }
    unsigned dirs = replica_manager_dirs(b->replicas);
    out.results = arena_alloc(&rq->arena, dirs * sizeof *out.results);
    for (unsigned i = 0; i < dirs; i++) {
        answer_dir(&f, b, i, &out.results[out.results_count++]);
    }
    REQUEST_REPLY(rq, describe_log_dirs_response, &out);
}
