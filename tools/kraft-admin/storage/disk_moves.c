// SPDX-License-Identifier: Apache-2.0
// Reads a broker's log directories, asks it to move replicas between them, and follows the copies.
#include "tools/kraft-admin/storage/disk_moves.h"

#include <stdlib.h>

#include "core/base/disk_room.h"
#include "core/protocol/gen/alter_replica_log_dirs_request.h"
#include "core/protocol/gen/alter_replica_log_dirs_response.h"
#include "core/protocol/gen/describe_log_dirs_request.h"
#include "core/protocol/gen/describe_log_dirs_response.h"
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/storage/log_dirs_aside.h"
#include "tools/kraft-admin/text/progress.h"
#include "tools/kraft-admin/text/units.h"
#include "tools/kraft-admin/session/waiting.h"

typedef struct kp_describe_log_dirs_response_describe_log_dirs_result log_dir;

struct watch {
    const struct disks *plan; // the replicas with their targets
    struct progress progress; // on standard error
    int64_t working_ms;       // when the broker was last seen copying
};

static int by_partition(const void *a, const void *b)
{
    const struct disk_replica *x = a, *y = b;
    int order = strcmp(x->topic, y->topic);
    return order ? order : (x->partition > y->partition) - (x->partition < y->partition);
}

struct disk_replica *disks_replica(const struct disks *d, const char *topic, partition_id partition)
{
    return bsearch(&(struct disk_replica){.topic = topic, .partition = partition}, d->replicas,
                   (size_t)d->replicas_count, sizeof *d->replicas, by_partition);
}

// Adds a directory's replicas or, once all of those are sorted, its copies.
static void add_logs(struct admin *a, struct disks *d, const log_dir *dir, struct disk *disk, bool copies)
{
    for (int32_t i = 0; i < dir->topics_count; i++) {
        const char *topic = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(dir->topics[i].name));
        for (int32_t k = 0; k < dir->topics[i].partitions_count; k++) {
            const struct kp_describe_log_dirs_response_describe_log_dirs_partition *p =
                &dir->topics[i].partitions[k];
            struct disk_replica *replica =
                copies && p->is_future_key ? disks_replica(d, topic, p->partition_index) : NULL;
            if (replica) {
                replica->copy = disk;
                replica->copied = p->partition_size < replica->bytes ? p->partition_size : replica->bytes;
                disk->free_bytes -= replica->bytes - replica->copied;
            } else if (!copies && !p->is_future_key) {
                d->replicas[d->replicas_count++] = (struct disk_replica){.topic = topic,
                                                                         .partition = p->partition_index,
                                                                         .bytes = p->partition_size,
                                                                         .disk = disk};
            }
        }
    }
}

struct admin_result disks_read(struct admin *a, broker_id broker, struct disks *out)
{
    const struct kp_describe_log_dirs_request all = {.topics_count = -1};
    struct kp_describe_log_dirs_response r;
    *out = (struct disks){.broker = broker};
    int rc = admin_call_node(a, broker, KP_API_DESCRIBE_LOG_DIRS, -1, &all, &r);
    if (rc)
        return admin_failure_of_call(a, rc);
    if (r.error_code)
        return admin_failure_of_refusal(a, SLICE_LIT("log directories"), r.error_code, SLICE_NULL);
    size_t logs = 1;
    for (int32_t i = 0; i < r.results_count; i++)
        for (int32_t k = 0; k < r.results[i].topics_count; k++)
            logs += (size_t)r.results[i].topics[k].partitions_count;
    out->items = arena_alloc(&a->arena, ((size_t)r.results_count + 1) * sizeof *out->items);
    out->replicas = arena_alloc(&a->arena, logs * sizeof *out->replicas);
    for (const log_dir *dir = r.results; dir < r.results + r.results_count; dir++) {
        int32_t percent = kp_tag_get_fill_percent(&dir->unknown_tags);
        out->items[out->count] = (struct disk){
            arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(dir->log_dir)),
            dir->error_code == KE_NONE,
            dir->is_cordoned,
            dir->usable_bytes < 0 ? INT64_MAX
                                  : disk_room_for_moves(dir->total_bytes, inventory_dir_room(dir), percent),
            percent,
            kp_tag_has(&dir->unknown_tags, KP_TAG_DIR_LACKS_ROOM)};
        add_logs(a, out, dir, &out->items[out->count++], false);
    }
    qsort(out->replicas, (size_t)out->replicas_count, sizeof *out->replicas, by_partition);
    for (int32_t i = 0; i < r.results_count; i++)
        add_logs(a, out, &r.results[i], &out->items[i], true);
    return ADMIN_SUCCESS;
}

static struct slice without_final_slashes(const char *path)
{
    struct slice s = slice_str(path);
    while (s.len > 1 && s.data[s.len - 1] == '/')
        s.len--;
    return s;
}

struct disk *disks_find(const struct disks *d, const char *path)
{
    for (int32_t i = 0; i < d->count; i++)
        if (slice_equal(without_final_slashes(d->items[i].path), without_final_slashes(path)))
            return &d->items[i];
    return NULL;
}

struct disk *disks_need(struct admin *a, const struct disks *d, const char *path)
{
    struct disk *disk = disks_find(d, path);
    if (disk && disk->online)
        return disk;
    const char *all = "";
    for (int32_t i = 0; i < d->count; i++)
        all = arena_printf(&a->arena, "%s%s%s%s", all, i ? ", " : "", d->items[i].path,
                           d->items[i].online ? "" : " (offline)");
    (void)admin_refused(a, "%s is not an online log directory of broker %d, which has %s", path, d->broker,
                        all);
    return NULL;
}

int disks_assign(struct admin *a, struct disk_replica *replica, struct disk *target)
{
    replica->target = target;
    if (target == replica->disk || target == replica->copy)
        return ADMIN_OK;
    if (target->cordoned)
        return admin_refused(a, "%s is cordoned; 'kraft-admin log-dirs undrain' lifts that", target->path);
    if (replica->bytes > 0 && replica->bytes > target->free_bytes)
        return admin_refused(
            a, "%s has no room for %s-%d (%s): moves fill a disk to %d %%. Nothing was moved.", target->path,
            replica->topic, replica->partition, units_bytes(replica->bytes).text, target->fill_percent);
    target->free_bytes -= replica->bytes;
    return ADMIN_OK;
}

// The name of a cutoff file is TOPIC-PARTITION/FILE.
static const struct disk_replica *owner_of(struct admin *a, const struct disks *d, const char *name)
{
    char *topic = arena_printf(&a->arena, "%.*s", (int)strcspn(name, "/"), name), *dash = strrchr(topic, '-');
    if (!dash)
        return NULL;
    *dash = 0;
    return disks_replica(d, topic, (partition_id)strtol(dash + 1, NULL, 10));
}

int disks_check_cutoffs(struct admin *a, const struct disks *d)
{
    json_t *rows = json_array();
    for (int32_t i = 0; i < d->count; i++)
        json_array_append_new(rows, json_pack("{s:i, s:o}", "broker", d->broker, "directory",
                                              admin_text(slice_str(d->items[i].path))));
    struct kclient_calls calls = {.arena = &a->arena};
    (void)log_dirs_ask_aside(&calls, d->broker);
    // Other directories may be offline.
    (void)log_dirs_add_aside(a, kclient_calls_run(a->client, &calls), rows);
    int status = ADMIN_OK;
    for (int32_t i = 0; i < d->count; i++) {
        const json_t *row = json_array_get(rows, (size_t)i), *item;
        for (size_t k = 0; status == ADMIN_OK && (item = field_at(row, "set_aside", k)); k++) {
            const struct disk_replica *r = owner_of(a, d, field_text(item, "name"));
            const char *reason = field_text(item, "reason");
            if (r && r->disk == &d->items[i] && r->target && r->target != r->disk &&
                (strcmp(reason, "committed") == 0 || strcmp(reason, "damaged") == 0))
                status = admin_refused(a,
                                       "the move would delete %s/%s, which holds committed records. Find it "
                                       "with 'kraft-admin history', "
                                       "undo that entry if you want the records, and accept it.",
                                       r->disk->path, field_text(item, "name"));
        }
    }
    json_decref(rows);
    return status;
}

static int check_results(struct admin *a, const struct kp_alter_replica_log_dirs_response *r)
{
    int status = ADMIN_OK;
    for (int32_t i = 0; i < r->results_count; i++) {
        for (int32_t k = 0; k < r->results[i].partitions_count; k++) {
            const struct kp_alter_replica_log_dirs_response_alter_replica_log_dir_partition_result *p =
                &r->results[i].partitions[k];
            if (p->error_code)
                status = admin_refusal(
                    a,
                    slice_str(arena_printf(&a->arena, SLICE_FMT "-%d", SLICE_ARG(r->results[i].topic_name),
                                           p->partition_index)),
                    p->error_code, SLICE_NULL);
        }
    }
    return status;
}

static int start_to(struct admin *a, const struct disks *d, const struct disk *target)
{
    size_t room = (size_t)d->replicas_count + 1;
    struct kp_alter_replica_log_dirs_request_alter_replica_log_dir dir = {
        .path = slice_str(target->path), .topics = arena_zalloc(&a->arena, room * sizeof *dir.topics)};
    struct kp_alter_replica_log_dirs_request_alter_replica_log_dir_topic *topic = NULL;
    int32_t *next = arena_alloc(&a->arena, room * sizeof *next);
    for (const struct disk_replica *replica = d->replicas; replica < d->replicas + d->replicas_count;
         replica++) {
        if (replica->target != target)
            continue;
        if (!topic || !slice_equal_str(topic->name, replica->topic)) {
            topic = &dir.topics[dir.topics_count++];
            topic->name = slice_str(replica->topic);
            topic->partitions = next;
        }
        *next++ = replica->partition;
        topic->partitions_count++;
    }
    if (!topic)
        return ADMIN_OK;
    const struct kp_alter_replica_log_dirs_request q = {.dirs = &dir, .dirs_count = 1};
    struct kp_alter_replica_log_dirs_response r;
    int rc = admin_call_node(a, d->broker, KP_API_ALTER_REPLICA_LOG_DIRS, -1, &q, &r);
    return rc ? admin_failed(a, rc) : check_results(a, &r);
}

int disks_start(struct admin *a, const struct disks *d)
{
    int status = ADMIN_OK;
    for (int32_t i = 0; status == ADMIN_OK && i < d->count; i++)
        status = start_to(a, d, &d->items[i]);
    return status;
}

// Returns a replica that has not arrived, or NULL. One that is gone was deleted or has left the broker,
// unless it went offline with its directory.
static const struct disk_replica *count_arrivals(struct watch *w, const struct disks *now,
                                                 struct progress_counts *counts)
{
    const struct disk_replica *pending = NULL;
    for (const struct disk_replica *p = w->plan->replicas; p < w->plan->replicas + w->plan->replicas_count;
         p++) {
        if (!p->target)
            continue;
        const struct disk_replica *replica = disks_replica(now, p->topic, p->partition);
        const struct disk *source = disks_find(now, p->disk->path),
                          *target = disks_find(now, p->target->path);
        bool arrived = replica ? replica->disk == target && !replica->copy
                               : source && source->online && target && target->online;
        int64_t copied = replica && replica->copied < p->bytes ? replica->copied : replica ? p->bytes : 0;
        counts->partitions_total++;
        counts->partitions += arrived;
        counts->bytes_total += p->bytes;
        counts->bytes += arrived ? p->bytes : copied;
        pending = arrived ? pending : p;
        if (!arrived && replica && replica->copy)
            w->working_ms = kclient_now_ms();
    }
    return pending;
}

// A move that the broker has given up looks like one that has not begun, so it fails only after --timeout.
static enum waiting_outcome check_arrived(struct admin *a, void *data, struct admin_result *result)
{
    struct watch *w = data;
    struct disks now;
    struct progress_counts counts = {0};
    if (!(*result = disks_read(a, w->plan->broker, &now)).failed) {
        const struct disk_replica *pending = count_arrivals(w, &now, &counts);
        if (!pending)
            return WAITING_DONE;
        progress_sample(&w->progress, counts.bytes);
        progress_draw(&w->progress, counts);
        *result = admin_failure(a, "broker %d is not moving %s-%d to %s; its log says why", now.broker,
                                pending->topic, pending->partition, pending->target->path);
    }
    if (kclient_now_ms() - w->working_ms > a->timeout_ms)
        return WAITING_FAILED;
    if (counts.partitions_total > 0) // the progress display says enough
        *result = admin_failure(a, "%s", "");
    for (int32_t i = 0; i < now.count; i++)
        if (now.items[i].lacks_room)
            *result = admin_failure(a, "%s has no room: moves fill a disk to %d %%", now.items[i].path,
                                    now.items[i].fill_percent);
    return WAITING_AGAIN;
}

static int await_arrivals(struct admin *a, const struct disks *d)
{
    struct watch w = {d, progress_begin(), kclient_now_ms()};
    struct admin_result waited = waiting_poll(a, waiting_limit_ms(a), check_arrived, &w);
    progress_clear(&w.progress);
    if (waited.failed && !*admin_reason(a, waited))
        return admin_refused(a, "the time of --wait is over; the moves go on");
    return admin_report(a, waited);
}

int disks_run(struct admin *a, const struct disks *d)
{
    static const struct view view = {.empty = "nothing to move",
                                     .columns = {{"TOPIC", "{topic}"},
                                                 {"PARTITION", "{partition}"},
                                                 {TABLE_VITAL "FROM", "{from}"},
                                                 {TABLE_VITAL "TO", "{to}"},
                                                 {"SIZE", "{bytes/size}"},
                                                 {"STATE", "{state}"}}};
    bool dry_run = args_flag(&a->args, "dry-run"), wait = args_flag(&a->args, "wait");
    int status = dry_run ? ADMIN_OK : disks_start(a, d);
    if (status != ADMIN_OK || (wait && !dry_run && (status = await_arrivals(a, d)) != ADMIN_OK))
        return status;
    json_t *rows = json_array();
    for (const struct disk_replica *r = d->replicas; r < d->replicas + d->replicas_count; r++)
        if (r->target && r->target != r->disk)
            json_array_append_new(rows, json_pack("{s:i, s:o, s:i, s:o, s:o, s:I, s:s}", "broker", d->broker,
                                                  "topic", admin_text(slice_str(r->topic)), "partition",
                                                  r->partition, "from", admin_text(slice_str(r->disk->path)),
                                                  "to", admin_text(slice_str(r->target->path)), "bytes",
                                                  (json_int_t)r->bytes, "state",
                                                  dry_run ? "planned"
                                                  : wait  ? "moved"
                                                          : "moving"));
    return admin_print(a, rows, &view);
}
