// SPDX-License-Identifier: Apache-2.0
// ManageSetAside (Kraft's own): lists, removes or reads cutoff files and stray directories. It also
// tells what is kept for an undo, and the segments that a removal would free or keep.
//
// A name in the request never becomes a path. It only selects among the items that the broker has listed.
#include "core/base/mem.h"
#include "core/protocol/gen/manage_set_aside_request.h"
#include "core/protocol/gen/manage_set_aside_response.h"
#include "core/security/audit.h"
#include "core/security/authorize.h"
#include "core/server/api/api.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/partition_query.h"
#include "core/server/replica_manager/replica_aside.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/replica_manager/undo/kept_copies.h"
#include "core/server/replica_manager/undo/replica_kept.h"
#include "storage/format/known_dirs.h"
#include "storage/aside/log_aside_fetch.h"
#include "storage/log/segment_list.h"
#include "storage/undo/kept_room.h"

#define ITEMS_MAX 5000            // of one directory in a response, and of the names in a request
#define READ_BYTES_MAX (4U << 20) // in a response

typedef struct kp_manage_set_aside_response_set_aside_dir dir_answer;
typedef struct kp_manage_set_aside_response_set_aside_item item_answer;

struct aside_op {
    struct node_job job;                          // lists and removes
    struct request *rq;                           // its arena is the job's while that runs
    struct broker *broker;                        // whose
    const struct kp_manage_set_aside_request *in; // the request
    int only_dir;                                 // index in log.dirs; -1 all
    enum aside_reason only_reason;                // ASIDE_REASONS: all
    struct kp_manage_set_aside_response out;      // filled by the job
};

static struct slice copy_text(struct aside_op *op, const char *text)
{
    return arena_dup_slice(&op->rq->arena, slice_str(text));
}

static bool refuse(struct aside_op *op, int16_t error, const char *message)
{
    op->out.error_code = error;
    op->out.error_message = copy_text(op, message);
    return false;
}

static void read_item(struct aside_op *op, struct log_dir *dir, const struct aside_item *item)
{
    struct errmsg why;
    struct aside_read r = {.file = op->in->read_file,
                           .position = (uint64_t)op->in->read_position,
                           .size = item->bytes < READ_BYTES_MAX ? (size_t)item->bytes : READ_BYTES_MAX};
    r.buffer = arena_alloc(&op->rq->arena, r.size + 1);
    if (log_aside_fetch(dir, item, &r, &why) != 0) {
        (void)refuse(op, KE_KAFKA_STORAGE_ERROR, why.text);
        return;
    }
    op->out.files = r.files;
    op->out.data = slice_of(r.buffer, r.size);
    if (r.size > 0 && r.position == 0)
        audit_change(op->broker->log, op->rq->ctx, "set-aside data read", "dir=%s name=%s file=%d",
                     AUDIT_TEXT(op->in->directory), AUDIT_TEXT(slice_str(item->name)), r.file);
}

static void accept_disk(struct aside_op *op, struct log_dir *dir, dir_answer *d)
{
    bool is_named = false;
    for (int32_t i = 0; i < op->in->names_count; i++)
        is_named |= slice_equal_str(op->in->names[i], KNOWN_DIRS_NEW_DISK);
    if (!is_named || !op->in->remove || op->in->validate_only)
        return;
    int err = known_dirs_accept_disk(log_dir_fs(dir), log_dir_path(dir));
    if (err == 0)
        audit_change(op->broker->log, op->rq->ctx, "new disk accepted", "dir=%s", AUDIT_TEXT(d->path));
    else if (err != ERR_NOTFOUND)
        d->problem = slice_str(
            arena_printf(&op->rq->arena, "cannot remove " KNOWN_DIRS_NEW_DISK ": %s", err_text(err)));
}

static void add_extent(struct aside_op *op, struct log_dir *dir, const struct aside_item *item,
                       item_answer *a)
{
    struct aside_extent extent = log_aside_extent(dir, item);
    a->end_offset = extent.end;
    a->epochs_count = extent.epochs_count;
    a->epochs = arena_alloc(&op->rq->arena, ((size_t)extent.epochs_count + 1) * sizeof *a->epochs);
    for (int32_t i = 0; i < extent.epochs_count; i++)
        a->epochs[i] = (struct kp_manage_set_aside_response_set_aside_epoch){
            .epoch = extent.epochs[i].epoch, .end_offset = extent.epochs[i].end};
    if (item->reason == ASIDE_STRAY)
        a->topic_id = log_aside_topic_id(dir, item);
}

static void add_item(struct aside_op *op, struct log_dir *dir, struct aside_item *item, dir_answer *d)
{
    struct errmsg why;
    bool removes = op->in->remove && !op->in->validate_only;
    item_answer *a = &d->items[d->items_count++];
    *a = (item_answer){.name = copy_text(op, item->name),
                       .reason = slice_str(aside_reason_name(item->reason)),
                       .bytes = (int64_t)item->bytes,
                       .offset = item->offset,
                       .time_ms = item->time,
                       .end_offset = -1,
                       .until_ms = -1,
                       .problem = SLICE_NULL};
    if (!removes && !op->in->read)
        a->until_ms = replica_aside_expiry(op->broker->replicas, dir, item);
    if (op->in->with_extents)
        add_extent(op, dir, item, a);
    if (removes && log_aside_remove(dir, item, &why) != 0)
        a->problem = copy_text(op, why.text);
    if (op->in->read)
        read_item(op, dir, item);
    if (item->removed)
        audit_change(op->broker->log, op->rq->ctx, "set-aside data removed",
                     "dir=%s name=%s reason=%s bytes=%lld", AUDIT_TEXT(d->path), AUDIT_TEXT(a->name),
                     aside_reason_name(item->reason), (long long)a->bytes);
}

static void add_items(struct aside_op *op, struct log_dir *dir, const struct aside_list *list, dir_answer *d)
{
    bool *named = mem_calloc(list->count, sizeof *named);
    for (int32_t i = 0; i < op->in->names_count; i++) {
        const struct aside_item *item = aside_list_find(list, op->in->names[i]);
        if (item != NULL)
            named[item - list->items] = true;
    }
    d->items =
        arena_alloc(&op->rq->arena, (list->count < ITEMS_MAX ? list->count : ITEMS_MAX) * sizeof *d->items);
    for (size_t i = 0; i < list->count; i++) {
        struct aside_item *item = &list->items[i];
        if ((op->in->names_count > 0 && !named[i]) ||
            (op->only_reason != ASIDE_REASONS && item->reason != op->only_reason))
            continue;
        d->bytes += (int64_t)item->bytes;
        if (d->items_count < ITEMS_MAX)
            add_item(op, dir, item, d);
        else
            d->omitted++;
    }
    mem_free(named);
}

static bool has_topic(const void *image, struct uuid id)
{
    return image != NULL && image_topic(image, id) != NULL;
}

// A replica that moves away leaves its tail in a stray. It is still the tail of its failback, whose undo
// would otherwise leave those records out.
static void split_tails(struct aside_op *op, struct log_dir *dir, struct aside_list *list)
{
    const struct image *image = broker_image(op->broker);
    log_aside_split_tails(dir, list, has_topic, image);
    image_unref(image);
}

static void add_dir(struct aside_op *op, unsigned index)
{
    struct replica_manager *m = op->broker->replicas;
    struct log_dir *dir = replica_manager_dir(m, index);
    struct aside_list list;
    struct errmsg why;
    dir_answer *d = &op->out.dirs[op->out.dirs_count++];
    *d = (dir_answer){.path = slice_str(replica_manager_dir_path(m, index)),
                      .limit_bytes = (int64_t)replica_aside_limit(m, index)};
    if (log_aside_list(dir, &list, &why) != 0) {
        d->problem = copy_text(op, why.text);
    } else if (list.count > 0) {
        split_tails(op, dir, &list);
        add_items(op, dir, &list, d);
    }
    aside_list_fini(&list);
    accept_disk(op, dir, d);
    d->new_disk_ms = known_dirs_new_disk_ms(log_dir_fs(dir), log_dir_path(dir));
}

static void add_kept(struct aside_op *op)
{
    size_t count = 0;
    struct kept_size *sizes = replica_kept_sizes(op->broker->replicas, &count, &op->out.kept_up_to);
    op->out.kept = arena_zalloc(&op->rq->arena, (count + 1) * sizeof *op->out.kept);
    for (size_t i = 0; i < count; i++) {
        op->out.kept_count += i == 0 || sizes[i].event != sizes[i - 1].event;
        op->out.kept[op->out.kept_count - 1].id = sizes[i].event;
        op->out.kept[op->out.kept_count - 1].bytes += (int64_t)sizes[i].bytes;
    }
    mem_free(sizes);
}

// From the files, since an idle log does not know its segments.
static void add_segments(struct aside_op *op, struct log_dir *dir, struct slice topic, partition_id index)
{
    struct arena *arena = &op->rq->arena;
    struct vfs *fs = log_dir_fs(dir);
    const char *folder = arena_printf(arena, "%s/%.*s-%d", log_dir_path(dir), SLICE_ARG(topic), index);
    struct segment_list list;
    int err = segment_list_read(fs, folder, &list);
    struct kp_manage_set_aside_response_segmented_log log = {
        .partition_index = index,
        .bases = arena_alloc(arena, (list.count + 1) * sizeof *log.bases),
        .keepable_bytes = kept_logs_keepable_bytes(dir),
        .sizes = arena_alloc(arena, (list.count + 1) * sizeof *log.sizes)};
    for (unsigned i = 0; i < list.count; i++) {
        char path[LAYOUT_PATH_BYTES];
        struct vfs_stat st;
        if (!layout_path(path, folder, list.bases[i], LAYOUT_LOG, LAYOUT_PLAIN) ||
            fs->ops->stat(fs, path, &st) != 0)
            continue;
        log.bases[log.bases_count++] = list.bases[i];
        log.sizes[log.sizes_count++] = (int64_t)st.size;
    }
    if (err == 0 || err == ERR_NOTFOUND)
        op->out.logs[op->out.logs_count++] = log;
    segment_list_fini(&list);
}

static void list_segments(struct node_job *j)
{
    struct aside_op *op = LIST_ENTRY(j, struct aside_op, job);
    const struct image *image = broker_image(op->broker);
    const struct image_topic *t = image_topic_named(image, op->in->segments_of);
    int32_t count = t != NULL ? topic_partition_count(t) : 0;
    op->out.logs = arena_alloc(&op->rq->arena, ((size_t)count + 1) * sizeof *op->out.logs);
    for (partition_id i = 0; i < count; i++) {
        struct uuid id = topic_id(t);
        struct partition *p = replica_manager_find(op->broker->replicas, &id, i);
        struct log_dir *dir = p != NULL ? partition_log_dir(p) : NULL;
        if (dir != NULL && !log_dir_is_offline(dir))
            add_segments(op, dir, topic_name(t), i);
        partition_unref(p);
    }
    image_unref(image);
}

static void list_copies(struct node_job *j)
{
    struct aside_op *op = LIST_ENTRY(j, struct aside_op, job);
    const struct image *image = broker_image(op->broker);
    kept_copies_list(op->broker->replicas, image, &op->rq->arena, &op->out);
    image_unref(image);
}

static void work(struct node_job *j)
{
    struct aside_op *op = LIST_ENTRY(j, struct aside_op, job);
    struct replica_manager *m = op->broker->replicas;
    op->out.dirs = arena_alloc(&op->rq->arena, replica_manager_dirs(m) * sizeof *op->out.dirs);
    for (unsigned i = 0; i < replica_manager_dirs(m); i++)
        if (replica_manager_dir_is_online(m, i) && (op->only_dir < 0 || op->only_dir == (int)i))
            add_dir(op, i);
    if (!op->in->remove && op->in->names_count == 0)
        add_kept(op);
    if (op->in->remove)
        replica_aside_changed(m);
}

static void done(struct node_job *j)
{
    struct aside_op *op = LIST_ENTRY(j, struct aside_op, job);
    if (request_gone(op->rq))
        request_abandon(op->rq);
    else
        REQUEST_REPLY(op->rq, manage_set_aside_response, &op->out);
}

// The name of an item begins with that of its partition.
static bool accept_reading(struct aside_op *op)
{
    const struct kp_manage_set_aside_request *in = op->in;
    if (in->remove || in->names_count != 1 || slice_is_null(in->directory) || in->read_file < 0 ||
        in->read_position < 0 || in->read_position > INT64_MAX / 2)
        return refuse(op, KE_INVALID_REQUEST, "reading takes a directory, one name and a position");
    char topic[250], *folder = arena_printf(&op->rq->arena, SLICE_FMT, SLICE_ARG(in->names[0]));
    partition_id index;
    enum log_dir_kind kind;
    folder[strcspn(folder, "/")] = '\0';
    if (!log_dir_parse_name(folder, topic, &index, &kind))
        return refuse(op, KE_INVALID_REQUEST, "that is not the name of an item");
    return authorize(op->rq->ctx, ACL_READ, ACL_TOPIC, slice_str(topic)) ||
           refuse(op, KE_TOPIC_AUTHORIZATION_FAILED, "reading needs READ on the topic");
}

static bool accept_request(struct aside_op *op)
{
    const struct kp_manage_set_aside_request *in = op->in;
    const struct replica_manager *m = op->broker->replicas;
    if (in->remove && !authorize(op->rq->ctx, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return refuse(op, KE_CLUSTER_AUTHORIZATION_FAILED, "removing needs ALTER on the cluster");
    if (in->read && !accept_reading(op))
        return false;
    if (in->names_count > ITEMS_MAX)
        return refuse(op, KE_INVALID_REQUEST, "too many names");
    while (op->only_reason < ASIDE_REASONS &&
           !slice_equal_str(in->reason, aside_reason_name(op->only_reason)))
        op->only_reason++;
    if (!slice_is_null(in->reason) && op->only_reason == ASIDE_REASONS)
        return refuse(op, KE_INVALID_REQUEST,
                      "the reason is replaced, unconfirmed, committed, recovery, damaged, found, tail, "
                      "recopied or stray");
    if (slice_is_null(in->directory))
        return true;
    op->only_dir = replica_manager_dir_named(m, in->directory);
    if (op->only_dir < 0)
        return refuse(op, KE_LOG_DIR_NOT_FOUND, "the directory is not in this broker's log.dirs");
    return replica_manager_dir_is_online(m, (unsigned)op->only_dir) ||
           refuse(op, KE_KAFKA_STORAGE_ERROR, "the directory is offline");
}

// A job that is stuck on a failed disk may hold the long pool's only thread, and that is when operators ask.
static struct node_pool *pool_of(const struct broker *b)
{
    for (unsigned i = 0; i < replica_manager_dirs(b->replicas); i++)
        if (!replica_manager_dir_is_online(b->replicas, i))
            return b->pool_short;
    return b->pool_long;
}

void api_manage_set_aside(struct request *rq)
{
    struct kp_manage_set_aside_request *in = REQUEST_DECODE(rq, manage_set_aside_request);
    if (!in)
        return;
    struct aside_op *op = arena_alloc(&rq->arena, sizeof *op);
    *op = (struct aside_op){.job = {.work = work, .done = done, .loop = rq->loop->loop},
                            .rq = rq,
                            .broker = request_broker(rq),
                            .in = in,
                            .only_dir = -1};
    kp_manage_set_aside_response_init(&op->out);
    if (!accept_request(op)) {
        REQUEST_REPLY(rq, manage_set_aside_response, &op->out);
        return;
    }
    (void)request_keep_context(rq); // for the audit lines
    if (in->segments_of.len > 0)
        op->job.work = list_segments;
    else if (in->with_copies)
        op->job.work = list_copies;
    node_pool_run(op->job.work == work ? pool_of(op->broker) : op->broker->pool_stats, &op->job);
}
