// SPDX-License-Identifier: Apache-2.0
// Replays the newest readable snapshot of a metadata directory and the log that follows it.
#include "raft/inspect.h"

#include <stdio.h>
#include "core/base/arena.h"
#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/metadata/image.h"
#include "core/metadata/private_state.h"
#include "core/metadata/replay.h"
#include "core/protocol/metadata_record.h"
#include "core/record/batch.h"
#include "raft/checkpoint.h"
#include "raft/entry_batch.h"
#include "raft/found.h"
#include "raft/generation.h"
#include "raft/quorum_state.h"
#include "storage/layout.h"

#define WINDOW_BYTES (2u * QUORUM_BATCH_BYTES_MAX) // read at once; holds the largest batch
#define UNREAD_TYPES 64                            // above all of Kafka's record types

struct inspection {
    struct vfs *fs;
    const char *dir;
    struct raft_copy *copy;
    struct image_builder *builder; // at copy->end_offset
    struct arena arena;            // for one record
    bool stopped;                  // the log cannot be followed any further
};

static void note_damage(struct inspection *in, const struct errmsg *why)
{
    if (in->copy->damage.text[0] == 0)
        in->copy->damage = *why;
}

static void note_voters(struct raft_copy *c, struct voter_set *set) // takes the reference
{
    voter_set_unref(c->voters);
    c->voters = set;
    c->dynamic = voter_set_is_dynamic(set);
    if (c->dynamic && !c->first_voters)
        c->first_voters = voter_set_ref(set);
}

static int replay_value(struct inspection *in, struct slice value, log_offset offset, leader_epoch epoch,
                        struct errmsg *msg)
{
    struct metadata_record r;
    int err = metadata_record_decode(&r, value, &in->arena, msg);
    if (!err)
        err = image_replay(in->builder, &r, offset, epoch, msg);
    if (!err && r.type == METADATA_ZK_MIGRATION_STATE)
        in->copy->zk_migration_state = r.body.zk_migration_state.zk_migration_state;
    arena_reset(&in->arena);
    return err;
}

// ---- snapshots ----
static void start_over(struct inspection *in)
{
    struct image *empty = image_empty();
    struct raft_copy *c = in->copy;
    image_builder_drop(in->builder);
    in->builder = image_builder_create(empty);
    image_unref(empty);
    c->snapshot_end = c->end_offset = 0;
    c->snapshot_epoch = c->last_epoch = 0;
    c->zk_migration_state = 0;
}

static int snapshot_value_cb(void *data, struct slice value, struct errmsg *msg)
{
    struct inspection *in = data;
    return replay_value(in, value, in->copy->end_offset - 1, in->copy->last_epoch, msg);
}

static int read_snapshot(struct inspection *in, const char *path, log_offset end, leader_epoch epoch,
                         struct errmsg *msg)
{
    struct raft_copy *c = in->copy;
    struct checkpoint_info info;
    c->snapshot_end = c->end_offset = end;
    c->snapshot_epoch = c->last_epoch = epoch;
    // The records of the formatted one are proposals, and no part of the state.
    int err = checkpoint_read(in->fs, path, &info, end > 0 ? snapshot_value_cb : NULL, in, msg);
    if (err) {
        start_over(in);
        return err;
    }
    if (end > 0)
        image_replay_offset(in->builder, end - 1, epoch);
    c->dynamic = info.dynamic;
    if (info.voters)
        note_voters(c, info.voters);
    return 0;
}

struct snapshot_search {
    log_offset below;   // only those that end before this count
    log_offset end;     // of the newest so far; -1: none
    leader_epoch epoch; // of it
};

static int newest_snapshot_cb(void *data, const char *name, bool is_dir)
{
    struct snapshot_search *s = data;
    log_offset end;
    leader_epoch epoch;
    if (!is_dir && checkpoint_parse_name(name, &end, &epoch) && end < s->below &&
        (end > s->end || (end == s->end && epoch > s->epoch)))
        *s = (struct snapshot_search){s->below, end, epoch};
    return 0;
}

// `*skipped` says why a newer snapshot was passed over, and `*skipped_end` where the newest such ends.
static int read_newest_snapshot(struct inspection *in, struct errmsg *skipped, log_offset *skipped_end,
                                struct errmsg *msg)
{
    for (log_offset below = INT64_MAX;;) {
        struct snapshot_search s = {.below = below, .end = -1};
        int err = in->fs->ops->list(in->fs, in->dir, newest_snapshot_cb, &s);
        if (err || s.end < 0)
            return err ? err_set(msg, err, "%s: %s", in->dir, err_text(err)) : 0;
        char name[CHECKPOINT_NAME_BYTES];
        struct errmsg why = {{0}};
        checkpoint_name(s.end, s.epoch, "", name);
        char *path = path_join(in->dir, name);
        err = read_snapshot(in, path, s.end, s.epoch, &why);
        mem_free(path);
        if (err != ERR_CORRUPT && err != ERR_MALFORMED)
            return err ? err_set(msg, err, "%s", why.text) : 0;
        if (s.end > *skipped_end) {
            *skipped = why;
            *skipped_end = s.end;
        }
        below = s.end;
    }
}

// ---- the log ----
struct segment_search {
    log_offset at;     // the offset that is looked for
    log_offset first;  // lowest base offset; INT64_MAX: there is no segment
    log_offset holder; // highest base offset that is not above `at`; -1: none
    log_offset next;   // lowest base offset above `at`; INT64_MAX: none
};

static int segment_cb(void *data, const char *name, bool is_dir)
{
    struct segment_search *s = data;
    struct layout_name file = layout_parse(name);
    if (is_dir || file.kind != LAYOUT_LOG || file.state != LAYOUT_PLAIN)
        return 0;
    if (file.offset < s->first)
        s->first = file.offset;
    if (file.offset <= s->at && file.offset > s->holder)
        s->holder = file.offset;
    if (file.offset > s->at && file.offset < s->next)
        s->next = file.offset;
    return 0;
}

static int find_segments(struct inspection *in, log_offset at, struct segment_search *out, struct errmsg *msg)
{
    *out = (struct segment_search){at, INT64_MAX, -1, INT64_MAX};
    int err = in->fs->ops->list(in->fs, in->dir, segment_cb, out);
    return err ? err_set(msg, err, "%s: %s", in->dir, err_text(err)) : 0;
}

static int replay_batch(struct inspection *in, const struct entry_batch *e, struct errmsg *msg)
{
    struct record_iter it;
    struct record r;
    bool control = batch_is_control(e->bytes.data), configuration;
    int err = 0;
    record_iter_init(&it, e->bytes.data, NULL, NULL);
    while (!err && (err = record_iter_next(&it, &r, msg)) == 0) {
        struct voter_set *set = control && control_type_of(r.key) == CONTROL_KRAFT_VOTERS
                                    ? voter_set_decode_record(r.value, &configuration)
                                    : NULL;
        if (set)
            note_voters(in->copy, set);
        if (!control)
            err = replay_value(in, r.value, r.offset, e->epoch, msg);
    }
    record_iter_fini(&it);
    if (err != ERR_NOTFOUND)
        return err;
    in->copy->end_offset = e->base + e->offsets;
    in->copy->last_epoch = e->epoch;
    image_replay_offset(in->builder, in->copy->end_offset - 1, e->epoch);
    return 0;
}

// Takes an intact batch. ERR_CORRUPT: it does not fit what came before.
static int take_batch(struct inspection *in, const struct entry_batch *e, struct errmsg *why)
{
    struct raft_copy *c = in->copy;
    log_offset end = e->base + e->offsets;
    if (end <= c->snapshot_end && c->end_offset == c->snapshot_end) {
        // A crash while a snapshot is installed leaves the log that it replaces.
        in->stopped = end == c->snapshot_end && e->epoch != c->snapshot_epoch;
        return 0;
    }
    if (e->base < c->snapshot_end && c->end_offset == c->snapshot_end) {
        in->stopped = e->epoch != c->snapshot_epoch; // the same
        return in->stopped ? 0 : err_set(why, ERR_CORRUPT, "the newest snapshot ends inside this batch");
    }
    if (e->base != c->end_offset || e->epoch < c->last_epoch)
        return err_set(why, ERR_CORRUPT, "offset %lld in epoch %d does not follow", (long long)e->base,
                       (int)e->epoch);
    return replay_batch(in, e, why);
}

// A crash tears the end of the last segment only, so an intact batch behind a bad one means damage.
static size_t find_good_batch(struct slice rest, size_t from) // its position, or the length
{
    for (size_t at = from; at + BATCH_HEADER_BYTES <= rest.len; at++) {
        const uint8_t *b = rest.data + at;
        size_t size;
        if (batch_magic(b) == 2 && batch_count(b) > 0 && batch_last_offset_delta(b) == batch_count(b) - 1 &&
            batch_parse(slice_of(b, rest.len - at), &size, NULL) == 0 && batch_check_crc(b, NULL) == 0)
            return at;
    }
    return rest.len;
}

// Takes the batches of `bytes` and advances `*pos` past them. `more`: the file goes on after them.
static int take_window(struct inspection *in, struct slice bytes, bool more, bool is_last, uint64_t *pos,
                       struct errmsg *why)
{
    for (size_t at = 0; at < bytes.len && !in->stopped;) {
        struct slice rest = slice_of(bytes.data + at, bytes.len - at);
        struct entry_batch e;
        int err = entry_batch_parse(rest, &e, why);
        if (err && more && at > 0)
            return 0; // the next window begins with it
        if (err && is_last && err != ERR_MALFORMED && find_good_batch(rest, 1) == rest.len) {
            in->copy->torn = in->stopped = true;
            return 0;
        }
        if (err)
            return err == ERR_AGAIN ? err_set(why, ERR_CORRUPT, "a batch is truncated") : ERR_CORRUPT;
        err = take_batch(in, &e, why);
        voter_set_unref(e.voters);
        if (err)
            return err;
        at += e.bytes.len;
        *pos += e.bytes.len;
    }
    return 0;
}

static int read_segment(struct inspection *in, log_offset base, bool is_last, struct errmsg *msg)
{
    char name[32];
    struct errmsg why = {{0}};
    struct vfs_file *f = NULL;
    uint64_t pos = 0, size = 0;
    (void)snprintf(name, sizeof name, "%020lld.log", (long long)base);
    char *path = path_join(in->dir, name);
    int err = in->fs->ops->open(in->fs, path, VFS_READ, &f, NULL);
    if (!err)
        err = in->fs->ops->size(f, &size);
    size_t window_bytes = size < WINDOW_BYTES ? (size_t)size + 1 : WINDOW_BYTES;
    uint8_t *window = mem_alloc(window_bytes);
    for (size_t got = window_bytes; !err && !in->stopped && got == window_bytes;) {
        err = in->fs->ops->pread(f, window, window_bytes, pos, &got);
        if (!err)
            err = take_window(in, slice_of(window, got), got == window_bytes, is_last, &pos, &why);
    }
    if (err && why.text[0] == 0)
        (void)err_set(&why, err, "%s", err_text(err));
    if (err)
        err_prefix(&why, "%s at position %llu", path, (unsigned long long)pos);
    if (err == ERR_CORRUPT) {
        note_damage(in, &why);
        in->stopped = true;
        err = 0;
    }
    mem_free(window);
    mem_free(path);
    if (f)
        vfs_file_unref(f);
    return err ? err_set(msg, err, "%s", why.text) : 0;
}

static int read_log(struct inspection *in, struct errmsg *msg)
{
    struct raft_copy *c = in->copy;
    struct segment_search s;
    int err = find_segments(in, c->snapshot_end, &s, msg);
    c->start_offset = s.first == INT64_MAX ? c->snapshot_end : s.first;
    if (!err && s.holder >= 0)
        err = read_segment(in, s.holder, s.next == INT64_MAX, msg);
    while (!err && !in->stopped && s.next != INT64_MAX) {
        if (s.next != c->end_offset) {
            struct errmsg why;
            (void)err_set(&why, ERR_CORRUPT, "%s: the log ends at offset %lld and goes on at %lld", in->dir,
                          (long long)c->end_offset, (long long)s.next);
            note_damage(in, &why);
            return 0;
        }
        err = find_segments(in, s.next, &s, msg);
        if (!err)
            err = read_segment(in, s.at, s.next == INT64_MAX, msg);
    }
    return err;
}

// ---- what lies behind damage ----
// These records cannot be replayed, because they may build on lost ones.
struct unread {
    struct inspection *in;
    uint32_t counts[UNREAD_TYPES]; // by record type
    struct strbuf topics;          // that they create or configure
};

static void note_topic(struct unread *u, struct slice name)
{
    const char *word = arena_printf(&u->in->arena, " " SLICE_FMT ",", SLICE_ARG(name));
    if (u->topics.len < ERRMSG_BYTES && !strstr(strbuf_text(&u->topics), word))
        strbuf_add_str(&u->topics, word);
}

static bool is_change(const struct metadata_record *m)
{
    struct private_section s;
    if (m->type != METADATA_CONFIG)
        return m->type != METADATA_NO_OP;
    return !private_section_parse(PRIVATE_TIMELINE, m->body.config.resource_type,
                                  m->body.config.resource_name, &s);
}

static void count_batch(struct unread *u, const uint8_t *batch)
{
    struct record_iter it;
    struct record r;
    struct metadata_record m;
    record_iter_init(&it, batch, NULL, NULL);
    while (!batch_is_control(batch) && record_iter_next(&it, &r, NULL) == 0) {
        if (r.offset >= u->in->copy->end_offset &&
            metadata_record_decode(&m, r.value, &u->in->arena, NULL) == 0 && is_change(&m) &&
            (unsigned)m.type < UNREAD_TYPES) {
            u->counts[m.type]++;
            if (m.type == METADATA_TOPIC)
                note_topic(u, m.body.topic.name);
            if (m.type == METADATA_CONFIG && m.body.config.resource_type == CONFIG_RESOURCE_TOPIC)
                note_topic(u, m.body.config.resource_name);
        }
        arena_reset(&u->in->arena);
    }
    record_iter_fini(&it);
}

static int count_segment_cb(void *data, const char *name, bool is_dir)
{
    struct unread *u = data;
    struct vfs *fs = u->in->fs;
    struct layout_name file = layout_parse(name);
    struct vfs_file *f;
    char *path = path_join(u->in->dir, name);
    bool opened = !is_dir && file.kind == LAYOUT_LOG && file.state == LAYOUT_PLAIN &&
                  fs->ops->open(fs, path, VFS_READ, &f, NULL) == 0;
    mem_free(path);
    if (!opened)
        return 0;
    uint8_t *window = mem_alloc(WINDOW_BYTES);
    size_t got = WINDOW_BYTES;
    for (uint64_t pos = 0; got == WINDOW_BYTES && fs->ops->pread(f, window, WINDOW_BYTES, pos, &got) == 0;) {
        size_t done = 0;
        for (size_t at; (at = find_good_batch(slice_of(window, got), done)) < got;
             done = at + batch_size(window + at))
            count_batch(u, window + at);
        pos += done > WINDOW_BYTES / 2 ? done : WINDOW_BYTES / 2; // a batch that starts earlier was whole
    }
    mem_free(window);
    vfs_file_unref(f);
    return 0;
}

static void describe_unread(struct inspection *in)
{
    struct unread u = {.in = in};
    struct strbuf text;
    strbuf_init(&u.topics);
    strbuf_init(&text);
    (void)in->fs->ops->list(in->fs, in->dir, count_segment_cb, &u);
    for (uint32_t type = 0; type < UNREAD_TYPES; type++) {
        if (u.counts[type])
            strbuf_printf(&text, "%s%u %s", text.len ? ", " : "", u.counts[type],
                          metadata_record_type_name(type));
    }
    if (u.topics.len)
        strbuf_printf(&text, "; for the topics%.*s", (int)u.topics.len - 1, strbuf_text(&u.topics));
    if (text.len)
        (void)err_set(&in->copy->unread, 0, "%s", strbuf_text(&text));
    strbuf_fini(&text);
    strbuf_fini(&u.topics);
}

// ---- the directory ----
static int read_state(struct inspection *in, struct errmsg *msg)
{
    struct raft_copy *c = in->copy;
    struct quorum_state state;
    struct errmsg why = {{0}};
    int err = quorum_state_read(in->fs, in->dir, &state, c->voters || c->dynamic ? NULL : &c->voters, &why);
    if (err != ERR_NOTFOUND)
        c->writer = quorum_state_is_kafkas(in->fs, in->dir) ? RAFT_WRITER_KAFKA : RAFT_WRITER_KRAFT;
    if (!err)
        c->term = state.term;
    if (!err && state.lost) {
        c->is_only_short = !c->damage.text[0];
        (void)err_set(&why, ERR_CORRUPT, "%s lost part of its log, and no other voter has sent it again",
                      in->dir);
        note_damage(in, &why);
    }
    if (err == ERR_CORRUPT)
        note_damage(in, &why);
    if (!err || err == ERR_NOTFOUND || err == ERR_CORRUPT)
        err = generation_read(in->fs, in->dir, &c->generation, &why);
    if (err == ERR_CORRUPT)
        note_damage(in, &why);
    return err && err != ERR_CORRUPT ? err_set(msg, err, "%s", why.text) : 0;
}

static int read_directory(struct inspection *in, struct errmsg *msg)
{
    struct errmsg skipped = {{0}};
    log_offset skipped_end = -1;
    if (raft_found_is_unfinished(in->fs, in->dir))
        return err_set(msg, ERR_AGAIN, "%s: a recovery was interrupted. Start the controller to complete it",
                       in->dir);
    int err = read_newest_snapshot(in, &skipped, &skipped_end, msg);
    if (!err)
        err = read_log(in, msg);
    if (!err && skipped_end > in->copy->end_offset) // else the log has made up for it
        in->copy->damage = skipped;
    if (!err && in->copy->damage.text[0])
        describe_unread(in);
    return err ? err : read_state(in, msg);
}

static int read_snapshot_file(struct inspection *in, const char *path, struct errmsg *msg)
{
    log_offset end;
    leader_epoch epoch;
    if (!checkpoint_parse_name(path_base(path), &end, &epoch))
        return err_set(msg, ERR_INVALID, "%s is neither a directory nor named OFFSET-EPOCH.checkpoint", path);
    in->copy->start_offset = end;
    return read_snapshot(in, path, end, epoch, msg);
}

int raft_inspect(struct vfs *fs, const char *path, struct raft_copy *out, struct image **image,
                 struct errmsg *msg)
{
    struct inspection in = {.fs = fs, .dir = path, .copy = out};
    struct vfs_stat st;
    *out = (struct raft_copy){0};
    int err = fs->ops->stat(fs, path, &st);
    if (err)
        return err_set(msg, err, "%s: %s", path, err_text(err));
    arena_init(&in.arena);
    start_over(&in);
    err = st.is_dir ? read_directory(&in, msg) : read_snapshot_file(&in, path, msg);
    arena_fini(&in.arena);
    if (out->term < out->last_epoch)
        out->term = out->last_epoch;
    if (out->term < out->generation)
        out->term = out->generation;
    if (!err && image)
        *image = image_builder_finish(in.builder);
    else
        image_builder_drop(in.builder);
    if (err)
        raft_copy_fini(out);
    return err;
}

void raft_copy_fini(struct raft_copy *copy)
{
    voter_set_unref(copy->voters);
    voter_set_unref(copy->first_voters);
    copy->voters = copy->first_voters = NULL;
}
