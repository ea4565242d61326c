// SPDX-License-Identifier: Apache-2.0
// What a node should have done by itself by now, and has not.
#include <stdlib.h>
#include <string.h>
#include "core/controller/undo/history.h"
#include "core/server/replica_manager/replica_internal.h"
#include "raft/quorum_impl.h"
#include "storage/undo/kept_log.h"
#include "storage/log/log_impl.h"
#include "tests/sim/cluster/cluster_priv.h"
#include "tests/sim/cluster/format.h"

#define METADATA_DIR "/data/__cluster_metadata-0"
#define SNAPSHOTS_MAX 10  // two stay, and what was young when the last one was taken
#define SPARE_SEGMENTS 10 // rolled early, or too young to be pruned at the last snapshot

// ---- partitions -----------------------------------------------------------------------------------------
static bool is_overdue(const struct partition *p, time_ms wall)
{
    const struct partition_log *log = p ? p->log : NULL;
    const struct log_loaded *l = log && !log_dir_is_offline(plog_dir(log)) ? log->loaded : NULL;
    return l && l->count > 0 && log->config->flush_ms != INT64_MAX && l->unflushed_since > 0 &&
           plog_end_offset(log) > plog_durable_offset(log) &&
           wall - l->unflushed_since > log->config->flush_ms;
}

static const char *unflushed(const struct replica_manager *m, time_ms wall)
{
    for (size_t i = 0; i < m->topics.cap; i++) {
        const struct topic_replicas *t = m->topics.slots[i].value;
        for (int32_t k = 0; t && k < t->slots_count; k++)
            if (is_overdue(t->slots[k], wall))
                return "records are not on the disk after flush.ms";
    }
    return NULL;
}

// ---- files ----------------------------------------------------------------------------------------------
struct names {
    const char *end; // of the names that count
    unsigned count;  // of them
};

static int count_name(void *data, const char *name, bool is_dir)
{
    struct names *n = data;
    size_t len = strlen(name), end = strlen(n->end);
    n->count += len > end && strcmp(name + len - end, n->end) == 0;
    return 0;
}

static unsigned count_files(const struct sim_node *n, const char *dir, const char *end)
{
    struct vfs *fs = vfs_faulty_fs(world_host_disk(n->host));
    struct names names = {.end = end};
    (void)fs->ops->list(fs, dir, count_name, &names);
    return names.count;
}

struct kept_count {
    const struct image *earlier; // what was committed before the broker's time to act
    unsigned count;
};

// A kept log may stay while the history offers its undo. Its name ends with the entry's id.
static void count_kept(void *data, const char *name)
{
    struct kept_count *k = data;
    if (!kept_log_has_name(name))
        return;
    struct event e;
    log_offset id = strtoll(strrchr(name, '-') - 16, NULL, 16);
    k->count += id > image_offset(k->earlier) ||
                (event_find(k->earlier, id, &e) && (e.state == EVENT_KEPT || e.state == EVENT_UNDOING));
}

static const char *unremoved(const struct sim_node *n, const struct replica_manager *m, mono_us now,
                             const struct image *earlier)
{
    struct kept_count kept = {.earlier = earlier};
    unsigned pending = 0, there = 0;
    for (const struct pending_deletion *d = m->pending_deletions; d; d = d->next) {
        pending += d->dir != NULL;
        if (d->due < now)
            return "files that were to be removed are still there";
    }
    for (unsigned i = 0; i < n->dirs_count; i++) {
        if (!m->dirs[i].dir || log_dir_is_offline(m->dirs[i].dir)) // NULL: it could not be opened
            continue;
        there += count_files(n, format_dir_path(i), "-delete");
        vfs_faulty_peek_names(world_host_disk(n->host), format_dir_path(i), false, count_kept, &kept);
    }
    return there > pending + kept.count ? "a deleted log stays on the disk" : NULL;
}

// Clocks that jump back make snapshots look younger than they are.
static bool clocks_jump(const struct plan *p)
{
    for (size_t i = 0; i < p->events_count; i++)
        if (p->events[i].kind == PLAN_CLOCK_JUMP || p->events[i].kind == PLAN_CLOCK_WRONG)
            return true;
    return false;
}

// Besides the segments between the two newest snapshots, the log holds up to one snapshot interval. Large
// batches can leave segments half full.
static unsigned segments_max(const struct plan *p)
{
    uint64_t retained = 2ull * p->snapshot_bytes;
    return SPARE_SEGMENTS +
           (p->metadata_segment_bytes ? (unsigned)(retained / p->metadata_segment_bytes) : 0);
}

struct metadata_files {
    log_offset newest, older; // end offsets of the two newest snapshots; 0 none
    unsigned between;         // segments that begin between them
};

static int note_snapshot(void *data, const char *name, bool is_dir)
{
    struct metadata_files *f = data;
    const char *dot = strrchr(name, '.');
    log_offset end = dot && strcmp(dot, ".checkpoint") == 0 ? strtoll(name, NULL, 10) : 0;
    if (end > f->older) {
        f->older = end > f->newest ? f->newest : end;
        f->newest = end > f->newest ? end : f->newest;
    }
    return 0;
}

static int note_segment(void *data, const char *name, bool is_dir)
{
    struct metadata_files *f = data;
    struct layout_name what = layout_parse(name);
    f->between += what.kind == LAYOUT_LOG && what.offset >= f->older && what.offset < f->newest;
    return 0;
}

// A voter that was away gets everything it missed at once, and then takes one snapshot for all of it. And a
// burst of changes can fill many segments that are still within their retention at the last snapshot.
static unsigned segments_needed(struct sim_node *n)
{
    struct vfs *fs = vfs_faulty_fs(world_host_disk(n->host));
    struct metadata_files files = {0};
    (void)fs->ops->list(fs, METADATA_DIR, note_snapshot, &files);
    (void)fs->ops->list(fs, METADATA_DIR, note_segment, &files);
    const struct quorum *q = sim_node_quorum(n);
    unsigned young = 0;
    for (uint32_t i = 0; q && q->log_store && i < q->log_store->segments_count; i++) {
        const struct mlog_segment *s = q->log_store->segments[i];
        young += s->base < files.older && s->max_timestamp >= q->current.written - q->opts.retention_ms;
    }
    return files.between + young;
}

static const char *unpruned(struct sim_node *n)
{
    if (!n->sim->plan->snapshot_bytes || clocks_jump(n->sim->plan))
        return NULL;
    unsigned snapshots = count_files(n, METADATA_DIR, ".checkpoint"),
             logs = count_files(n, METADATA_DIR, ".log");
    return snapshots > SNAPSHOTS_MAX ? "old snapshots of the metadata stay on the disk"
           : logs > segments_needed(n) + segments_max(n->sim->plan) ? "the metadata log is not cut"
                                                                    : NULL;
}

const char *sim_node_neglects(struct sim_node *n, uint64_t patience_ms, const struct image *earlier)
{
    const char *metadata = n->running && n->server ? unpruned(n) : NULL;
    if (metadata || !n->running || !n->server || !n->server->broker_ready)
        return metadata;
    const struct replica_manager *m = n->server->broker.replicas;
    mono_us now = world_host_mono(n->host);
    const char *what = unflushed(m, world_host_wall(n->host) - (time_ms)patience_ms);
    return what ? what : unremoved(n, m, now - patience_ms * 1000, earlier);
}
