// SPDX-License-Identifier: Apache-2.0
// Lets a controller start on a damaged metadata directory, provided that other voters have the log.
//
//   1. quorum-state records the loss, so that returning.c restricts this voter from then on
//   2. the unusable files are renamed to `*.damaged`; the intact start of the log stays
//   3. the directory is loaded again. After a crash in between, that finds damage again or a shorter log
//
// A shortened log may name old voters, even this one alone. So `raft-last-known` keeps a copy:
//   u8 imported, i32 generation, the configuration (voter_set_encode), u32 CRC-32C of all that
#include <stdio.h>
#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/record/crc32c.h"
#include "raft/advice.h"
#include "raft/cursor.h"
#include "raft/format.h"
#include "raft/generation.h"
#include "raft/quorum_impl.h"
#include "storage/layout.h"

#define KNOWN_NAME "raft-last-known"
#define KNOWN_BYTES_MAX 65536 // QUORUM_SERVERS_MAX servers with the longest endpoints
#define KNOWN_HEAD_BYTES 5
#define COPY_BYTES (1U << 20)

// ---- raft-last-known ----
static void encode_known(const struct last_known *k, struct strbuf *b)
{
    strbuf_init(b);
    put_u8(b, k->imported);
    put_u32(b, (uint32_t)k->generation);
    if (k->voters)
        voter_set_encode(k->voters, b);
    put_u32(b, crc32c(b->data, b->len));
}

int last_known_load(struct quorum *q, struct errmsg *msg)
{
    struct vfs *fs = q->opts.fs;
    struct vfs_file *f;
    size_t got = 0;
    char *path = path_join(q->dir, KNOWN_NAME);
    int err = fs->ops->open(fs, path, VFS_READ, &f, NULL);
    if (!err) {
        uint8_t *b = mem_alloc(KNOWN_BYTES_MAX);
        if (fs->ops->pread(f, b, KNOWN_BYTES_MAX, 0, &got) == 0 && got > KNOWN_HEAD_BYTES + 4 &&
            bytes_load_be32(b + got - 4) == crc32c(b, got - 4))
            q->known = (struct last_known){
                voter_set_decode(slice_of(b + KNOWN_HEAD_BYTES, got - KNOWN_HEAD_BYTES - 4)),
                (leader_epoch)bytes_load_be32(b + 1), b[0] != 0};
        mem_free(b);
        vfs_file_unref(f);
    }
    err = err == 0 || err == ERR_NOTFOUND ? 0 : err_set(msg, err, "%s: %s", path, err_text(err));
    mem_free(path);
    return err;
}

struct known_write {
    struct node_job job;
    struct quorum *q; // its close waits for this
};

static void free_bytes(struct strbuf *bytes)
{
    strbuf_fini(bytes);
    mem_free(bytes);
}

// No file is better than an outdated one, and unlinking needs no space.
static void write_work(struct node_job *job)
{
    struct known_write *w = LIST_ENTRY(job, struct known_write, job);
    struct quorum *q = w->q;
    struct strbuf *bytes = atomic_exchange(&q->known_waiting, NULL);
    struct errmsg why = {""};
    int err = quorum_file_replace(q->opts.fs, q->dir, KNOWN_NAME, strbuf_slice(bytes), &why);
    free_bytes(bytes);
    if (err && err != ERR_NOSPACE)
        node_stop(q->opts.node, "the list of voters could not be written: %s", why.text);
    if (err) {
        char *path = path_join(q->dir, KNOWN_NAME);
        (void)q->opts.fs->ops->unlink(q->opts.fs, path);
        mem_free(path);
    }
}

static void write_done(struct node_job *job)
{
    struct known_write *w = LIST_ENTRY(job, struct known_write, job);
    struct quorum *q = w->q;
    mem_free(w);
    q->close_waits--;
    if (q->closing)
        quorum__close_settle(q);
}

// The log's thread writes it before the entry that changes the voters. A write that has not begun takes
// the newer bytes: a member that catches up would otherwise wait two syncs for each past configuration.
static void write_known(struct quorum *q, struct slice bytes)
{
    struct strbuf *copy = mem_alloc(sizeof *copy);
    strbuf_init(copy);
    strbuf_add(copy, bytes.data, bytes.len);
    struct strbuf *outdated = atomic_exchange(&q->known_waiting, copy);
    if (outdated) {
        free_bytes(outdated);
        return;
    }
    struct known_write *w = mem_alloc(sizeof *w);
    *w = (struct known_write){.job = {.work = write_work, .done = write_done, .loop = q->opts.loop}, .q = q};
    q->close_waits++;
    node_pool_run(q->opts.raft_log, &w->job);
}

void last_known_update(struct quorum *q)
{
    struct last_known *k = &q->known;
    struct last_known now = {q->state.lost && k->voters ? k->voters : quorum__voters(q), q->generation,
                             q->state.imported};
    if (!now.voters || q->close_begun ||
        (now.voters == k->voters && now.generation == k->generation && now.imported == k->imported))
        return;
    struct strbuf before, after;
    encode_known(k, &before);
    encode_known(&now, &after);
    if (!slice_equal(strbuf_slice(&before), strbuf_slice(&after)))
        write_known(q, strbuf_slice(&after));
    strbuf_fini(&before);
    strbuf_fini(&after);
    (void)voter_set_ref(now.voters);
    voter_set_unref(k->voters);
    *k = now;
}

// ---- setting files aside ----
static int copy_start(struct vfs *fs, const char *from, const char *to, uint64_t bytes)
{
    struct vfs_file *in = NULL, *out = NULL;
    uint8_t *buffer = mem_alloc(COPY_BYTES);
    int err = fs->ops->open(fs, from, VFS_READ, &in, NULL);
    if (!err)
        err = fs->ops->open(fs, to, VFS_WRITE | VFS_CREATE | VFS_TRUNCATE, &out, NULL);
    size_t got = 1;
    for (uint64_t pos = 0; !err && got > 0 && pos < bytes; pos += got) {
        err = fs->ops->pread(in, buffer, bytes - pos < COPY_BYTES ? (size_t)(bytes - pos) : COPY_BYTES, pos,
                             &got);
        if (!err && got > 0)
            err = fs->ops->pwritev(out, &(struct iovec){buffer, got}, 1, pos);
    }
    if (!err)
        err = fs->ops->sync(out);
    if (in)
        vfs_file_unref(in);
    if (out)
        vfs_file_unref(out);
    mem_free(buffer);
    return err;
}

// Leaves the first `keep` bytes under the old name, if they can be copied.
static int set_aside(const struct quorum *q, const char *name, uint64_t keep)
{
    struct vfs *fs = q->opts.fs;
    char from[MLOG_PATH_BYTES], to[MLOG_PATH_BYTES];
    (void)snprintf(from, sizeof from, "%s/%s", q->dir, name);
    (void)snprintf(to, sizeof to, "%s/%s.at-%llu.damaged", q->dir, name, (unsigned long long)keep);
    int err = fs->ops->rename(fs, from, to);
    if (!err && keep > 0 && copy_start(fs, to, from, keep) != 0)
        (void)fs->ops->unlink(fs, from);
    return err;
}

static int collect_cb(void *data, const char *name, bool is_dir)
{
    if (!is_dir)
        strbuf_add(data, name, strlen(name) + 1);
    return 0;
}

static int set_files_aside(const struct quorum *q, bool snapshots, struct mlog_place from)
{
    struct vfs *fs = q->opts.fs;
    struct strbuf names;
    strbuf_init(&names);
    int err = fs->ops->list(fs, q->dir, collect_cb, &names);
    for (size_t at = 0; !err && at < names.len; at += strlen((const char *)names.data + at) + 1) {
        const char *name = (const char *)names.data + at;
        struct layout_name file = layout_parse(name);
        struct manifest m;
        if (file.kind == LAYOUT_LOG && file.state == LAYOUT_PLAIN && file.offset >= from.segment)
            err = set_aside(q, name, file.offset == from.segment ? from.pos : 0);
        else if (snapshots && checkpoint_parse_name(name, &m.end_offset, &m.epoch))
            err = set_aside(q, name, 0);
    }
    strbuf_fini(&names);
    if (!err)
        err = fs->ops->sync_dir(fs, q->dir);
    char *mark = path_join(q->dir, "raft-mark");
    if (!err)
        err = fs->ops->unlink(fs, mark);
    mem_free(mark);
    return err == 0 || err == ERR_NOTFOUND ? fs->ops->sync_dir(fs, q->dir) : err;
}

// ---- the salvage ----
// A directory that an older release wrote last has no raft-last-known. Its log must do, where that is enough.
static struct voter_set *last_voters(const struct quorum *q)
{
    return q->known.voters ? q->known.voters : q->damage == DAMAGED_LOG ? quorum__voters(q) : NULL;
}

// A file that cannot be opened has the wrong owner rather than damage, and may have it on every voter.
static bool can_open_all(const struct quorum *q)
{
    struct vfs *fs = q->opts.fs;
    struct strbuf names;
    strbuf_init(&names);
    int err = fs->ops->list(fs, q->dir, collect_cb, &names);
    for (size_t at = 0; !err && at < names.len; at += strlen((const char *)names.data + at) + 1) {
        struct vfs_file *file;
        char *path = path_join(q->dir, (const char *)names.data + at);
        err = fs->ops->open(fs, path, VFS_WRITE, &file, NULL);
        if (!err)
            vfs_file_unref(file);
        mem_free(path);
    }
    strbuf_fini(&names);
    return err == 0;
}

bool salvage_is_possible(struct quorum *q, struct errmsg *msg)
{
    if (!can_open_all(q))
        return false;
    const struct voter_set *set = last_voters(q);
    const struct quorum_server *self = voter_set_find_node(set, q->opts.id);
    bool alone = self && self->role == RAFT_VOTER && voter_set_voters(set) == 1;
    if (q->damage == DAMAGED_GENERATION || (set && !alone && !q->state.kafkas))
        return true;
    struct errmsg why = *msg;
    (void)err_set(msg, ERR_CORRUPT, "%s. %s", why.text,
                  alone && q->known.voters ? ADVICE_ALONE : ADVICE_REPLACE);
    return false;
}

static int record_loss(struct quorum *q, struct errmsg *msg)
{
    const struct voter_set *set = last_voters(q);
    struct quorum_state s = q->state;
    if (q->damage == DAMAGED_STATE)
        s = (struct quorum_state){.voted = -1, .imported = q->known.imported, .lost = LOST_VOTE};
    else if (s.lost == LOST_NOTHING)
        s.lost = LOST_LOG;
    bool dynamic = voter_set_is_dynamic(set) || !uuid_is_zero(s.voted_directory);
    return quorum_state_write(q->opts.fs, q->dir, dynamic, q->cluster_id, set, &s, msg);
}

int salvage(struct quorum *q, struct errmsg *msg)
{
    log_error(q->log, "raft", "metadata on disk is damaged; the other voters will send it again",
              "reason=\"%s\"", msg->text);
    if (q->damage == DAMAGED_GENERATION)
        return generation_write(q->opts.fs, q->dir, q->known.generation, msg);
    int err = record_loss(q, msg);
    if (err || (q->damage == DAMAGED_STATE && q->damage_at.segment < 0))
        return err;
    bool all = q->damage == DAMAGED_SNAPSHOTS;
    err = set_files_aside(q, all, all ? (struct mlog_place){0} : q->damage_at);
    if (err)
        return err_set(msg, err, "%s: cannot set the damaged metadata aside: %s", q->dir, err_text(err));
    struct raft_format empty = {.dynamic = true,
                                .values = q->bootstrap,
                                .values_count = q->bootstrap_count,
                                .now = node_wall(q->opts.node)};
    return all ? raft_format_write(q->opts.fs, q->dir, &empty, msg) : 0;
}
