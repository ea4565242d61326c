// SPDX-License-Identifier: Apache-2.0
// What must lie on the disk once a call has said so, seen from outside: no crash has to come first and take
// just the one name or page that was forgotten.
#include <stdio.h>
#include <string.h>
#include "storage/format/epoch_cache.h"
#include "storage/layout.h"
#include "storage/format/producer_state.h"
#include "tests/sim/log/lm_life.h"

#define NAMES_MAX 512u // files of a log

struct names {
    log_offset segments[NAMES_MAX], snapshots[NAMES_MAX]; // by the names that a crash would leave
    unsigned segments_count, snapshots_count;
    const char *wanted; // a name that is looked for
    bool there;         // it is one of them
};

static void note_name(void *data, const char *name)
{
    struct names *n = data;
    struct layout_name what = layout_parse(name);
    n->there = n->there || (n->wanted && strcmp(name, n->wanted) == 0);
    if (what.state != LAYOUT_PLAIN)
        return;
    if (what.kind == LAYOUT_LOG && n->segments_count < NAMES_MAX)
        n->segments[n->segments_count++] = what.offset;
    if (what.kind == LAYOUT_SNAPSHOT && n->snapshots_count < NAMES_MAX)
        n->snapshots[n->snapshots_count++] = what.offset;
}

static bool is_among(const log_offset *list, unsigned count, log_offset offset)
{
    for (unsigned i = 0; i < count; i++)
        if (list[i] == offset)
            return true;
    return false;
}

// Would the log's own directory be there after a crash?
static bool has_name(struct lm_life *f, const char *dir)
{
    struct names n = {.wanted = strrchr(dir, '/') + 1};
    vfs_faulty_peek_names(f->disk, "/data", true, note_name, &n);
    return n.there;
}

// ---- producer snapshots -----------------------------------------------------------------------------------
// Does it say what the batches below its offset say? Those up to some offset may be forgotten.
static bool is_right(const struct lm_book *b, log_offset at, struct producer_states *says)
{
    struct lm_book below = *b;
    struct lm_producer is[LM_PRODUCERS];
    below.in_count = lm_book_at(b, at);
    lm_book_replay(&below, b->history, is);
    for (unsigned i = 0; lm_first_mismatch(says, is) >= 0; i++) {
        if (i > below.in_count)
            return false;
        lm_book_replay(&below, i < below.in_count ? b->in[i]->base : at, is);
    }
    return true;
}

// A load needs the newest snapshot and those of rolls, and removes the others. No flush syncs those.
static bool is_stray(const struct names *n, log_offset at)
{
    bool has_newer = false;
    for (unsigned i = 0; i < n->snapshots_count; i++)
        has_newer |= n->snapshots[i] > at;
    return has_newer && !is_among(n->segments, n->segments_count, at);
}

static void check_snapshot(struct lm_life *f, int k, const char *dir, log_offset at, bool may_be_torn)
{
    char path[LAYOUT_PATH_BYTES];
    struct errmsg msg = {""};
    struct producer_states *says = producer_states_new();
    struct slice bytes = layout_path(path, dir, at, LAYOUT_SNAPSHOT, LAYOUT_PLAIN)
                             ? vfs_faulty_peek(f->disk, path, true)
                             : SLICE_NULL;
    int rc = producer_states_decode(says, bytes, &msg);
    LM_CHECK(f->run, "producer-snapshots-agree", rc == 0 || may_be_torn, "%s has %zu bytes on the disk: %s",
             path, bytes.len, msg.text);
    LM_CHECK(f->run, "producer-snapshots-agree", rc != 0 || is_right(&f->books[k], at, says),
             "%s says of producer %lld what no batches below it say", path,
             (long long)lm_producer_id(lm_first_mismatch(says, f->books[k].producers)));
    producer_states_free(says);
}

// ---- leader epochs ----------------------------------------------------------------------------------------
// The file rises in both columns, else Apache Kafka and the next start cannot use it, and it says of each
// batch what is in it.
static void check_epochs_file(struct lm_life *f, int k, const char *path)
{
    const struct lm_book *b = &f->books[k];
    struct slice text = vfs_faulty_peek(f->disk, path, true);
    struct epoch_cache says;
    struct errmsg msg = {""};
    if (text.len == 0)
        return;
    epoch_cache_init(&says);
    int rc = epoch_cache_parse(&says, text, &msg);
    LM_CHECK(f->run, "epochs-equal", rc == 0, "%s: %s", path, msg.text);
    for (unsigned i = lm_book_at(b, b->start); i < b->in_count; i++) {
        log_offset at = b->in[i]->base > b->start ? b->in[i]->base : b->start;
        LM_CHECK(f->run, "epochs-equal", epoch_cache_at(&says, at) == b->in[i]->epoch,
                 "%s: offset %lld is of epoch %d, not %d", path, (long long)at, (int)b->in[i]->epoch,
                 (int)epoch_cache_at(&says, at));
    }
    epoch_cache_fini(&says);
}

// ---- what calls have said ---------------------------------------------------------------------------------
// Behind a flush the recovery point is the end, so that a start reads nothing of it again. Each roll has left
// a snapshot of the producers: without it they are forgotten once retention has taken the segments below.
void lm_check_flushed(struct lm_life *f, int k)
{
    log_offset bases[256];
    unsigned count = lm_bases(f, k, bases, 256);
    char dir[LM_LINE_BYTES], path[LM_LINE_BYTES + 64];
    if (count == 0) // without a segment there was nothing to flush
        return;
    plog_path(f->logs[k], dir, sizeof(dir));
    for (unsigned i = 0; i <= count; i++) {
        if (i < count)
            (void)snprintf(path, sizeof(path), "%s/%020lld.log", dir, (long long)bases[i]);
        else
            (void)snprintf(path, sizeof(path), "%s/leader-epoch-checkpoint", dir);
        struct slice now = vfs_faulty_peek(f->disk, path, false), kept = vfs_faulty_peek(f->disk, path, true);
        LM_CHECK(f->run, "flushed-is-on-disk",
                 now.len == kept.len && (now.len == 0 || memcmp(now.data, kept.data, now.len) == 0),
                 "%s has %zu bytes, on the disk %zu", path, now.len, kept.len);
    }
    check_epochs_file(f, k, path);
    struct names n = {.wanted = NULL};
    vfs_faulty_peek_names(f->disk, dir, true, note_name, &n);
    for (unsigned i = 0; i < n.snapshots_count; i++)
        if (n.snapshots[i] >= bases[0]) // one of a segment that retention took is never read
            check_snapshot(f, k, dir, n.snapshots[i], is_stray(&n, n.snapshots[i]));
    for (unsigned i = 1; i < count; i++)
        LM_CHECK(f->run, "producer-snapshots-agree", is_among(n.snapshots, n.snapshots_count, bases[i]),
                 "log %d was flushed, but the producers at the roll to segment %lld are not on the disk", k,
                 (long long)bases[i]);
}

// A segment that this process removes may return under the same name, and that name need not be durable yet.
void lm_note_segments(struct lm_life *f, int k)
{
    log_offset bases[256];
    unsigned count = f->recovered_count[k];
    if (count &&
        (lm_bases(f, k, bases, 256) != count || memcmp(bases, f->recovered[k], count * sizeof *bases) != 0))
        f->recovered_count[k] = 0;
}

// At the first append after a start that read the log: what a process before it has removed must not come
// back behind what is appended now. Segments that this process has added or removed need not be durable yet.
void lm_check_recovered(struct lm_life *f, int k)
{
    lm_note_segments(f, k);
    const log_offset *bases = f->recovered[k];
    unsigned count = f->recovered_count[k];
    f->recovered_count[k] = 0;
    if (count == 0)
        return;
    char dir[LM_LINE_BYTES];
    struct names n = {.wanted = NULL};
    plog_path(f->logs[k], dir, sizeof(dir));
    if (!has_name(f, dir))
        return;
    vfs_faulty_peek_names(f->disk, dir, true, note_name, &n);
    for (unsigned i = 0; i < n.segments_count; i++)
        LM_CHECK(f->run, "recovered-is-on-disk", is_among(bases, count, n.segments[i]),
                 "log %d has no segment %lld any more, but a crash would bring it back", k,
                 (long long)n.segments[i]);
    for (unsigned i = 0; i < count; i++)
        LM_CHECK(f->run, "recovered-is-on-disk", is_among(n.segments, n.segments_count, bases[i]),
                 "log %d has a segment %lld, but a crash would take its name", k, (long long)bases[i]);
}

// After a clean stop, the disk at rest: the producers at the log's end, as Apache Kafka would look for them.
void lm_check_closed(struct lm_life *f, int k)
{
    char dir[64];
    struct names n = {.wanted = NULL};
    (void)snprintf(dir, sizeof(dir), "/data/model-%d", k);
    vfs_faulty_peek_names(f->disk, dir, true, note_name, &n);
    if (n.segments_count == 0 || f->books[k].end == 0)
        return;
    LM_CHECK(f->run, "producer-snapshots-agree", is_among(n.snapshots, n.snapshots_count, f->books[k].end),
             "log %d was closed at %lld, and its producers are not on the disk", k,
             (long long)f->books[k].end);
    check_snapshot(f, k, dir, f->books[k].end, false);
}

void lm_check_deleted(struct lm_life *f, int k)
{
    char dir[64];
    (void)snprintf(dir, sizeof(dir), "/data/model-%d", k);
    LM_CHECK(f->run, "deleted-stays-deleted", !has_name(f, dir),
             "log %d was deleted, but a crash would bring it back", k);
}
