// SPDX-License-Identifier: Apache-2.0
// Takes the tail of a failback off the tier, before the leader cuts its log (partition_mirror_cut.c).
//
//   remote segments   |-------|-------|-------|-------|
//   the new end               ^   ^ fork          ^ local start
//   downloaded                |-------------------|
//
// A footer says how each transaction of its segment has ended, and the other site may have ended those that
// were open at the fork in another way. So the tail begins at the first of them, and the segment that holds
// that offset goes whole. The mirror copies again what a replica then lacks below the fork.
//
//  1. What only the store has of those segments is saved in cutoff files, and the log is flushed.
//  2. The head without them is committed. Their objects are deleted like any others.
//  3. Each replica cuts its log, or restarts it at the new remote end if it begins later.
//
// A leader that fails before the commit leaves the tier as it was, and the next one saves its own files.
#include "core/server/tier/tier_priv.h"

#include "core/base/mem.h"
#include "core/server/replica_manager/replica_internal.h"
#include "storage/aside/log_cutoff.h"
#include "storage/format/producer_state.h"
#include "storage/tier/segment_download.h"

struct cutting {
    struct tier_step *step;
    log_offset end;               // the segments from here on go
    struct cutoff_name name;      // of their files, but for the offset
    struct log_dir *dir;          // of the log
    char path[LAYOUT_PATH_BYTES]; // of the log's own directory in it
    uint64_t missing_bytes;       // of the segments that have no file yet
};

static int walk(struct tier_step *step, log_offset from, remote_segment_cb *each, void *data)
{
    return remote_segments_each(step->store, &step->task->head, step->task->key.index, from, each, data,
                                &step->call, &step->msg);
}

// ---- the new end
// ERR_EXISTS ends the walk.
static int take_first_cb(void *data, const struct remote_entry *segment)
{
    *(struct remote_entry *)data = *segment;
    return ERR_EXISTS;
}

// The first segment that ends above `offset`, which lies below the remote end.
static int find_segment(struct tier_step *step, log_offset offset, struct remote_entry *out)
{
    int rc = walk(step, offset, take_first_cb, out);
    if (rc == 0)
        return err_set(&step->msg, ERR_CORRUPT, "the manifest does not end at the remote end");
    return rc == ERR_EXISTS ? 0 : rc;
}

// Lowers *from to where the transactions that are open at the fork can begin, for a local log that does not
// have the fork. Each has begun in the fork's segment, or was open at the end of the one before. Without such
// a segment, the files' names say that the beginning is not known.
static int bound_tail(struct cutting *c, log_offset *from)
{
    struct tier_step *step = c->step;
    struct remote_entry own = {0}, before = {0};
    struct remote_footer footer = {0};
    c->name.begin = 0;
    int rc = find_segment(step, c->name.fork, &own);
    rc = rc ? rc : find_segment(step, own.base - 1, &before);
    if (rc || before.end > own.base)
        return rc;
    struct producer_states *producers = producer_states_new();
    rc = remote_footer_load(step->store, &before, step->task->key.index, &footer, &step->call, &step->msg);
    if (rc == 0 && footer.producers != NULL)
        rc =
            producer_states_decode(producers, slice_of(footer.producers, footer.producers_bytes), &step->msg);
    log_offset open = producer_states_first_open(producers);
    *from = c->name.begin = open >= 0 ? open : before.end;
    producer_states_free(producers);
    remote_footer_fini(&footer);
    return rc;
}

static int find_end(struct cutting *c)
{
    const struct tier_view *v = &c->step->view;
    log_offset from = v->cut.begin;
    c->name =
        (struct cutoff_name){.reason = ASIDE_TAIL, .time = v->cut.asked, .fork = v->cut.fork, .begin = from};
    if (v->cut.fork < v->log_start) { // every segment goes
        c->name.begin = v->log_start;
        return 0;
    }
    if (from >= v->local_start) // the log has the whole tail
        c->name.reason = ASIDE_REPLACED;
    struct remote_entry first = {0};
    int rc = v->cut.fork < v->local_start ? bound_tail(c, &from) : 0;
    rc = rc ? rc : find_segment(c->step, from, &first);
    c->end = first.base;
    return rc;
}

// ---- the files
// ERR_NOTFOUND: the segment needs the file `path`. 0: it has one, or needs none.
static int find_file(struct cutting *c, const struct remote_entry *segment, char path[LAYOUT_PATH_BYTES])
{
    const struct tier_view *v = &c->step->view;
    if (segment->base >= v->local_start || segment->end <= v->log_start || v->log_start == v->local_start)
        return 0;
    char name[CUTOFF_NAME_BYTES];
    struct vfs *fs = log_dir_fs(c->dir);
    c->name.offset = segment->base;
    cutoff_name_format(&c->name, name);
    int rc =
        layout_join(path, c->path, name) ? fs->ops->stat(fs, path, &(struct vfs_stat){0}) : ERR_TOO_LARGE;
    return rc ? err_set(&c->step->msg, rc, "cannot look for %s in %s: %s", name, c->path, err_text(rc)) : 0;
}

static int measure_cb(void *data, const struct remote_entry *segment)
{
    struct cutting *c = data;
    char path[LAYOUT_PATH_BYTES];
    int rc = find_file(c, segment, path);
    if (rc == ERR_NOTFOUND)
        c->missing_bytes += (uint64_t)segment->bytes;
    return rc == ERR_NOTFOUND ? 0 : rc;
}

static int save_cb(void *data, const struct remote_entry *segment)
{
    struct cutting *c = data;
    struct tier_step *step = c->step;
    char path[LAYOUT_PATH_BYTES];
    tier__drop(step, &segment->ref, REMOTE_SEGMENT);
    int rc = find_file(c, segment, path);
    if (rc != ERR_NOTFOUND)
        return rc;
    const struct remote_download download = {.segment = segment,
                                             .partition = step->task->key.index,
                                             .until = step->view.local_start,
                                             .fs = log_dir_fs(c->dir),
                                             .dir = c->path,
                                             .path = path};
    rc = remote_segment_download(step->store, &download, &step->call, &step->msg);
    step->p->env->aside_changed = true;
    return rc;
}

static int check_locked(struct cutting *c)
{
    MUST_HOLD(&c->step->p->lock);
    struct partition *p = c->step->p;
    struct tier_view v = tier__view_locked(c->step->tier, p, c->step->task->head.end);
    bool is_same = v.leads && v.cuts && v.epoch == c->step->view.epoch &&
                   v.local_start == c->step->view.local_start &&
                   (c->dir == NULL || c->dir == plog_dir(p->log));
    return is_same ? 0 : ERR_CANCELED;
}

static int save(struct cutting *c)
{
    struct tier_step *step = c->step;
    struct partition *p = step->p;
    mutex_lock(&p->lock);
    int rc = check_locked(c);
    if (rc == 0)
        c->dir = plog_cutoff_place(p->log, c->path);
    mutex_unlock(&p->lock);
    rc = rc ? rc : walk(step, c->end, measure_cb, c);
    uint64_t evicted = 0;
    if (rc == 0 && !plog_cutoff_make_room(c->dir, c->missing_bytes, ASIDE_TAIL, &evicted))
        rc = err_set(&step->msg, ERR_NOSPACE,
                     "%s needs room for %llu bytes of them; free it, or run 'kraft-admin partitions move' to "
                     "a larger disk",
                     log_dir_path(c->dir), (unsigned long long)c->missing_bytes);
    p->env->aside_dropped += (int64_t)evicted;
    rc = rc ? rc : walk(step, c->end, save_cb, c);
    if (rc == 0 && c->missing_bytes > 0)
        tier__log(step, LOG_LEVEL_WARN, "kept the remote records that a failback removes in cutoff files");
    // The other replicas may have left to the store what this one has only in its page cache.
    struct wake_list wl = {.count = 0};
    if (rc == 0 && replica_flush_partition(p, &wl) != KE_NONE)
        rc = err_set(&step->msg, ERR_IO, "the log cannot be flushed");
    wake_list_send(&wl);
    return rc;
}

// ---- the head
// A log that starts beyond the fork is copied anew, and a head with a start would raise it again.
static log_offset start_without_objects(const struct tier_view *v)
{
    return v->log_start <= v->cut.fork ? v->log_start : 0;
}

static int propose_rest(struct cutting *c)
{
    struct tier_step *step = c->step;
    struct remote_head next = tier__next_head(step);
    struct remote_manifest m;
    int rc = tier__load_manifest(step, &m);
    rc = rc ? rc : tier__cut_manifest(step, &m, c->end);
    struct remote_entry rest = remote_manifest_summary(&m);
    if (rest.objects == 0 || rest.end <= step->view.log_start) {
        remote_manifest_fini(&m);
        next.start = start_without_objects(&step->view);
    }
    mutex_lock(&step->p->lock);
    rc = rc ? rc : check_locked(c);
    if (rc == 0 && m.segments_count > 0)
        next.last_epoch = plog_epoch_of(step->p->log, rest.end - 1);
    mutex_unlock(&step->p->lock);
    rc = rc ? rc : tier__propose_manifest(step, &next, &m);
    remote_manifest_fini(&m);
    tier__sweep_soon(step->task); // for the pages
    return rc;
}

static int cut(struct tier_step *step)
{
    if (step->task->head.objects == 0) {
        // The tail can begin below the log start, and so below any head. Each step would commit this one
        // again.
        if (step->task->head.end <= step->view.cut.fork)
            return 0;
        struct remote_head next = tier__next_head(step);
        next.start = next.end = start_without_objects(&step->view);
        tier__propose(step, &next);
        return 0;
    }
    struct cutting c = {.step = step};
    int rc = find_end(&c);
    rc = rc ? rc : save(&c);
    return rc ? rc : propose_rest(&c);
}

int tier__cut(struct tier_step *step)
{
    int rc = step->view.cuts ? cut(step) : 0;
    if (rc && step->task->state != TIER_COMMITTING)
        err_prefix(&step->msg, "a failback cannot set the uploaded records beyond its fork aside");
    return rc;
}
