// SPDX-License-Identifier: Apache-2.0
// Walks segments batch by batch.
#include "tests/sim/check/disk_log.h"

#include <stdio.h>
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/record/batch.h"
#include "raft/checkpoint.h"
#include "tests/sim/cluster/format.h"

struct pick {
    log_offset base, offset; // best so far (-1: none), wanted
    char path[1024];         // of the segment that was picked
};

static void note_segment(void *data, const char *name)
{
    struct pick *p = data;
    if (strlen(name) != 24 || strcmp(name + 20, ".log") != 0)
        return;
    log_offset base = strtoll(name, NULL, 10);
    if (base <= p->offset && base > p->base)
        p->base = base;
}

static struct slice batch_at(struct slice file, size_t pos)
{
    size_t size;
    if (slice_is_null(file) || pos >= file.len)
        return SLICE_NULL;
    struct slice rest = slice_of(file.data + pos, file.len - pos);
    return batch_parse(rest, &size, NULL) == 0 ? slice_of(rest.data, size) : SLICE_NULL;
}

// The bytes of the segment that holds p->offset; SLICE_NULL: there is none.
static struct slice pick_segment(const struct vfs_faulty *disk, const char *dir, bool durable, struct pick *p)
{
    vfs_faulty_peek_names(disk, dir, durable, note_segment, p);
    if (p->base < 0)
        return SLICE_NULL;
    (void)snprintf(p->path, sizeof p->path, "%s/%020lld.log", dir, (long long)p->base);
    return vfs_faulty_peek(disk, p->path, durable);
}

static bool is_intact(const struct vfs_faulty *disk, const struct pick *p, size_t pos, struct slice batch)
{
    return batch_check_crc(batch.data, NULL) == 0 && !vfs_faulty_is_misdirected(disk, p->path, pos);
}

// A batch's length is trusted only if it leads to another batch or to the end.
static size_t next_to_search(struct slice file, size_t pos)
{
    size_t next = pos + batch_at(file, pos).len;
    return next > pos && (next == file.len || !slice_is_null(batch_at(file, next))) ? next : pos + 1;
}

struct slice disk_log_search(const struct vfs_faulty *disk, const char *dir, log_offset offset,
                             struct disk_log_cursor *cursor)
{
    struct pick p = {.base = -1, .offset = offset};
    struct slice file = pick_segment(disk, dir, false, &p);
    for (size_t pos = 0; pos < file.len; pos = next_to_search(file, pos)) {
        struct slice b = batch_at(file, pos);
        if (!slice_is_null(b) && batch_base_offset(b.data) <= offset && batch_last_offset(b.data) >= offset &&
            is_intact(disk, &p, pos, b)) {
            *cursor = (struct disk_log_cursor){p.base, batch_base_offset(b.data), pos};
            return b;
        }
    }
    return SLICE_NULL;
}

struct slice disk_log_find(const struct vfs_faulty *disk, const char *dir, log_offset offset, bool durable,
                           struct disk_log_cursor *cursor)
{
    struct pick p = {.base = -1, .offset = offset};
    struct slice file = pick_segment(disk, dir, durable, &p);
    size_t pos = 0;
    if (cursor->segment == p.base && cursor->offset <= offset) {
        struct slice b = batch_at(file, cursor->pos);
        if (!slice_is_null(b) && batch_base_offset(b.data) == cursor->offset)
            pos = cursor->pos;
    }
    for (struct slice b; !slice_is_null(b = batch_at(file, pos)); pos += b.len) {
        *cursor = (struct disk_log_cursor){p.base, batch_base_offset(b.data), pos};
        if (batch_last_offset(b.data) >= offset)
            return batch_base_offset(b.data) <= offset && is_intact(disk, &p, pos, b) ? b : SLICE_NULL;
    }
    return SLICE_NULL;
}

bool disk_log_is_durable_below(const struct vfs_faulty *disk, const char *dir, log_offset offset)
{
    struct pick p = {.base = -1, .offset = offset - 1};
    struct slice is = pick_segment(disk, dir, false, &p);
    if (slice_is_null(is))
        return true;
    struct disk_log_cursor at;
    struct slice last; // a failed sync may have taken the batch at `offset` out of the cache
    if (!slice_is_null(disk_log_search(disk, dir, offset, &at)) && at.segment == p.base)
        is.len = at.pos;
    else if (!slice_is_null(last = disk_log_search(disk, dir, offset - 1, &at)))
        is.len = at.pos + last.len;
    struct slice kept = vfs_faulty_peek(disk, p.path, true);
    return !slice_is_null(kept) && kept.len >= is.len && slice_equal(is, slice_of(kept.data, is.len));
}

bool disk_log_dir(const struct sim_node *n, const struct ledger_partition *p, char *out, size_t size)
{
    char id[UUID_TEXT_BYTES], path[1024];
    uuid_format(p->topic_id, id);
    for (unsigned i = 0; i < n->dirs_count; i++) {
        (void)snprintf(out, size, "%s/%s-%d", format_dir_path(i), p->topic, p->partition);
        (void)snprintf(path, sizeof path, "%s/partition.metadata", out);
        struct slice text = vfs_faulty_peek(world_host_disk(n->host), path, false);
        if (text.len > 0 && memmem(text.data, text.len, id, strlen(id)))
            return true;
    }
    return false;
}

struct segments {
    log_offset *bases;
    size_t count;
};

static void collect_segment(void *data, const char *name)
{
    struct segments *s = data;
    if (strlen(name) != 24 || strcmp(name + 20, ".log") != 0)
        return;
    s->bases = realloc(s->bases, (s->count + 1) * sizeof *s->bases);
    MUST(s->bases != NULL);
    size_t at = s->count++;
    log_offset base = strtoll(name, NULL, 10);
    for (; at > 0 && s->bases[at - 1] > base; at--)
        s->bases[at] = s->bases[at - 1];
    s->bases[at] = base;
}

// Also gives the replica's directory. The caller frees the bases.
static struct segments list_segments(const struct sim_node *n, const struct ledger_partition *p, char *dir,
                                     size_t size)
{
    struct segments all = {0};
    if (disk_log_dir(n, p, dir, size))
        vfs_faulty_peek_names(world_host_disk(n->host), dir, false, collect_segment, &all);
    return all;
}

log_offset disk_log_start(const struct sim_node *n, const struct ledger_partition *p)
{
    char dir[300];
    struct segments all = list_segments(n, p, dir, sizeof dir);
    log_offset start = all.count > 0 ? all.bases[0] : 0;
    free(all.bases);
    return start;
}

// A comparison of a replica with the committed batches.
struct walk {
    const struct ledger_partition *p;
    bool has_gaps;      // the log is compacted
    bool skips_rot;     // bad batches of a rotten segment do not end the walk
    bool is_behind_rot; // some were skipped since the last batch that agreed
    log_offset next;    // the end of that batch
};

// A batch of another branch may begin below the committed end and reach beyond it, so its last committed
// offset is compared. Behind rot, only a committed batch in its own epoch shows that the log goes on.
static bool agrees(const struct walk *w, struct slice b)
{
    log_offset last = batch_last_offset(b.data);
    if (last < w->next)
        return true;
    log_offset compared = last < w->p->committed ? last : w->p->committed - 1;
    leader_epoch committed = compared >= batch_base_offset(b.data) ? w->p->commits[compared].epoch : -1;
    if (w->is_behind_rot)
        return committed >= 0 && committed == batch_leader_epoch(b.data);
    return (batch_base_offset(b.data) <= w->next || w->has_gaps) &&
           (committed < 0 || committed == batch_leader_epoch(b.data));
}

// No checksum covers a base offset. If rot has raised one beyond the committed end, the jump would pass for a
// gap of compaction, and the log would seem to have all that was committed.
static bool may_have_rotten_offset(const struct vfs_faulty *disk, const struct pick *segment,
                                   const struct walk *w, struct slice b)
{
    log_offset base = batch_base_offset(b.data);
    return base > w->next && base >= w->p->committed && vfs_faulty_is_rotten(disk, segment->path);
}

// Moves w->next over the segment's batches. False: it has stopped at one that does not agree.
static bool walk_segment(const struct vfs_faulty *disk, const struct pick *segment, struct walk *w)
{
    struct slice file = vfs_faulty_peek(disk, segment->path, false);
    for (size_t pos = 0; pos < file.len;) {
        struct slice b = batch_at(file, pos);
        if (slice_is_null(b) || !is_intact(disk, segment, pos, b) ||
            may_have_rotten_offset(disk, segment, w, b) || !agrees(w, b)) {
            if (!w->skips_rot || !vfs_faulty_is_rotten(disk, segment->path))
                return false;
            w->is_behind_rot = true;
            pos = next_to_search(file, pos);
            continue;
        }
        if (batch_last_offset(b.data) >= w->next) {
            w->next = batch_last_offset(b.data) + 1;
            w->is_behind_rot = false;
        }
        pos += b.len;
    }
    return true;
}

log_offset disk_log_agrees_until(const struct sim_node *n, const struct ledger_partition *p, log_offset start,
                                 bool has_gaps, bool skips_rot)
{
    const struct vfs_faulty *disk = world_host_disk(n->host);
    char dir[300];
    struct segments all = list_segments(n, p, dir, sizeof dir);
    struct walk w = {.p = p, .has_gaps = has_gaps, .skips_rot = skips_rot, .next = start};
    // A trim without an answer may have reached only this replica.
    log_offset owed = p->deleted_to > p->committed_start ? p->deleted_to : p->committed_start;
    if (all.count > 0 && all.bases[0] > start)
        w.next = all.bases[0] < owed ? all.bases[0] : owed;
    w.next = w.next > start ? w.next : start;
    for (size_t i = 0; i < all.count; i++) {
        if (i + 1 < all.count && all.bases[i + 1] <= start)
            continue;
        struct pick segment = {.base = all.bases[i]};
        (void)snprintf(segment.path, sizeof segment.path, "%s/%020lld.log", dir, (long long)segment.base);
        bool is_missing = segment.base > w.next && !w.is_behind_rot && (!has_gaps || i == 0);
        if (is_missing || !walk_segment(disk, &segment, &w))
            break;
    }
    free(all.bases);
    return w.next;
}

struct newest {
    log_offset end; // of the newest snapshot
};

static void note_snapshot(void *data, const char *name)
{
    struct newest *n = data;
    log_offset end;
    leader_epoch epoch;
    if (checkpoint_parse_name(name, &end, &epoch) && end > n->end)
        n->end = end;
}

log_offset disk_log_snapshot(const struct vfs_faulty *disk, const char *dir)
{
    struct newest n = {.end = 0};
    vfs_faulty_peek_names(disk, dir, true, note_snapshot, &n);
    return n.end;
}

bool disk_log_holds(const struct vfs_faulty *disk, const char *dir, log_offset offset, struct slice batch,
                    struct disk_log_cursor *cursor)
{
    struct slice found = disk_log_find(disk, dir, offset, true, cursor);
    return slice_equal(found, batch) || disk_log_snapshot(disk, dir) > batch_last_offset(batch.data);
}

struct rotten {
    const struct vfs_faulty *disk; // whose names are listed
    const char *dir;               // where
    bool any;                      // one of them is
};

static void look_for_rot(void *data, const char *name)
{
    struct rotten *r = data;
    char path[1024];
    (void)snprintf(path, sizeof path, "%s/%s", r->dir, name);
    r->any |= vfs_faulty_is_rotten(r->disk, path);
}

bool disk_dir_is_rotten(const struct vfs_faulty *disk, const char *dir)
{
    struct rotten r = {.disk = disk, .dir = dir};
    vfs_faulty_peek_names(disk, dir, false, look_for_rot, &r);
    return r.any;
}
