// SPDX-License-Identifier: Apache-2.0
// Applies a topic's former retention to its kept segments, as if they were still the front of its log.
//
// Routine trims are an application's retention. They keep as much as the log has had at its largest, so
// the last trim stays whole.
#include "core/base/mem.h"
#include "core/config/cleanup_pause.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/undo/removal.h"
#include "core/server/partition/image_configs.h"
#include "core/server/replica_manager/replica_retention.h"
#include "core/server/replica_manager/undo/kept_review.h"
#include "storage/undo/kept_segments.h"
#include "core/metadata/cleanup_hold.h"

#define LIMIT_BYTES_MIN (1 << 20)
#define DEFAULT_RETENTION_MS (7LL * 86400000)

static struct vfs_stat stat_of(struct vfs *fs, const struct segment_file *s)
{
    struct vfs_stat st;
    return fs->ops->stat(fs, s->path, &st) == 0 ? st : (struct vfs_stat){0};
}

static uint64_t size_from(struct vfs *fs, const struct segment_files *files, log_offset from)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < files->count; i++) {
        if (files->items[i].base < from)
            continue;
        bytes += stat_of(fs, &files->items[i]).size;
        from = files->items[i].end;
    }
    return bytes;
}

// Of the segments from `from` on that the topic's other removals keep.
static uint64_t size_of_later(const struct review *r, struct log_dir *dir, struct kept_log_name name,
                              log_offset from)
{
    struct removals all = replica_removals_of(r->m->env, name.topic_id);
    struct segment_files files = {0};
    for (int32_t i = 0; all.count > 1 && i < all.count; i++) {
        name.event = all.events[i].id;
        (void)segment_files_kept(dir, &name, &files);
    }
    uint64_t bytes = size_from(log_dir_fs(dir), &files, from);
    segment_files_fini(&files);
    replica_removals_fini(&all);
    return bytes;
}

// Negative while the topic's cleanup rests, or the replica cannot be asked.
static int64_t size_of_replica(const struct review *r, const struct kept_log_name *name)
{
    const struct broker_settings *s = r->m->env->settings;
    struct config_chain chain =
        image_configs(r->applied, s->config, s->id, CONFIG_RESOURCE_BROKER, SLICE_NULL);
    if (config_resolve_bool(&chain, CONFIG_KIND_BROKER, CLEANUP_PAUSED_KEY) ||
        cleanup_hold_covers(r->applied, name->topic_id))
        return -1;
    struct partition *p = replica_manager_find(r->m, &name->topic_id, name->partition);
    if (p == NULL)
        return 0;
    int64_t bytes = -1;
    if (partition_lock_soon(p)) {
        if (p->log != NULL && p->rules->log->cleanup_delete)
            bytes = (int64_t)plog_size(p->log);
        mutex_unlock(&p->lock);
    }
    partition_unref(p);
    return bytes;
}

static size_t count_expired(const struct review *r, const struct segment_files *files, uint64_t total,
                            struct former_retention limit)
{
    struct vfs *fs = r->m->env->vfs;
    time_ms now = limit.ms == INT64_MAX
                      ? 0
                      : replica_retention_time(r->m, image_broker_count(r->applied) > 1, limit.ms);
    for (size_t i = 0; i < files->count; i++) {
        struct vfs_stat st = stat_of(fs, &files->items[i]);
        total -= st.size < total ? st.size : total;
        // An event does not say whether its former retention was the default, which spares old timestamps.
        bool is_spared = limit.ms == DEFAULT_RETENTION_MS && now - st.mtime <= limit.ms;
        bool is_old = now > 0 && st.mtime > 0 && !is_spared &&
                      now - kept_segment_time(fs, &files->items[i], st.mtime) > limit.ms;
        if (total < (uint64_t)limit.bytes && !is_old)
            return i;
    }
    return files->count;
}

// Stands in for the former compaction, which let as much come as there was. The segments that were there at
// the event stay, with the one that was open then, and so do the newest of those that came later.
static void thin_out(struct log_dir *d, const struct segment_files *files, time_ms event_time)
{
    struct vfs *fs = log_dir_fs(d);
    size_t first = files->count; // that has a record from after the event
    for (; first > 0; first--) {
        time_ms written = stat_of(fs, &files->items[first - 1]).mtime;
        if (written <= event_time || kept_segment_time(fs, &files->items[first - 1], written) <= event_time)
            break;
    }
    if (first == files->count)
        return;
    uint64_t later = size_from(fs, files, files->items[first].end), all = size_from(fs, files, 0);
    uint64_t limit = all > later + LIMIT_BYTES_MIN ? all - later : LIMIT_BYTES_MIN;
    for (size_t i = first + 1; i + 1 < files->count && later > limit; i++) {
        uint64_t size = stat_of(fs, &files->items[i]).size;
        if (kept_segment_remove(d, &files->items[i]) != 0)
            return;
        later -= size < later ? size : later;
    }
}

void kept_expiry_run(struct review *r, const struct event *e, unsigned dir, struct kept_log *log)
{
    char topic[KEPT_TOPIC_BYTES];
    struct kept_log_name name = replica_kept_name(e, log->partition, topic);
    struct log_dir *d = r->m->dirs[dir].dir;
    struct segment_files files = {0};
    int64_t live = size_of_replica(r, &name);
    if (live < 0 || segment_files_kept(d, &name, &files) != 0 || files.count == 0 ||
        atomic_load(&r->k->expiry_holds) > 0 || size_of_replica(r, &name) < live) {
        segment_files_fini(&files);
        return;
    }
    uint64_t kept = size_from(log_dir_fs(d), &files, 0);
    if (kept > log->seen_bytes && (uint64_t)live + kept - log->seen_bytes > log->peak_bytes)
        log->peak_bytes = (uint64_t)live + kept - log->seen_bytes;
    struct former_retention limit = removal_former_retention(r->applied, e->id);
    int64_t routine = log->peak_bytes > LIMIT_BYTES_MIN ? (int64_t)log->peak_bytes : LIMIT_BYTES_MIN;
    if (removal_of_partition(r->applied, e->id, log->partition).trims > EXACT_TRIMS_MAX &&
        routine + live < limit.bytes)
        limit.bytes = routine + live;
    uint64_t later = size_of_later(r, d, name, files.items[files.count - 1].end);
    size_t count = count_expired(r, &files, kept + later + (uint64_t)live, limit);
    if (count > 0)
        (void)kept_segments_expire(d, &files, count); // or else with the next pass of retention
    else if (limit.is_compacted && !removal_is_trim(r->applied, e))
        thin_out(d, &files, e->time);
    log->seen_bytes = count > 0 ? size_from(log_dir_fs(d), &files, 0) : kept;
    segment_files_fini(&files);
}
