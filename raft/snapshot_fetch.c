// SPDX-License-Identifier: Apache-2.0
// A snapshot that a leader offers: fetched in chunks over the same connection, checked, built into an image,
// and only then told to libraft.
//
//        offer                last chunk            good
//   NONE -----> READING ----------------> CHECKING -----> the library, NONE
//                 | link lost, offer of a later term, bad answer: the message is forgotten, the partial file
//                 stays, and the next offer of the same snapshot goes on with it
//
// Chunks are written on the pool while the next ones arrive. No other fetch begins during a write.
//
// A file that did not pass CHECKING is begun again from nothing. After a failed sync that is the only way:
// the kernel counts the pages that it could not write as written, so that a second sync would prove nothing.
// What was offered in a term that is over by then is not told to the library.
//
// While the library installs a snapshot it neither votes nor stands: a fetch inside would let a dead leader
// stop the quorum.
#include <stdio.h>
#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/metadata/image.h"
#include "raft/quorum_impl.h"

static char *file_path(const struct quorum *q, const struct manifest *m, const char *suffix)
{
    char name[CHECKPOINT_NAME_BYTES];
    checkpoint_name(m->end_offset, m->epoch, suffix, name);
    return path_join(q->dir, name);
}

// Where a fetched file is filled; the bootstrap checkpoint's own name may be there already with other
// content.
static char *part_path(const struct quorum *q, const struct manifest *m)
{
    return file_path(q, m, ".part");
}

void quorum__fetch_drop(struct quorum *q)
{
    struct snapshot_fetch *f = &q->fetch;
    if (f->part)
        vfs_file_unref(f->part);
    voter_set_unref(f->offer.voters);
    strbuf_fini(&f->unwritten);
    strbuf_init(&f->unwritten);
    f->part = NULL;
    f->offer.voters = NULL;
    f->link = NULL;
    f->state = FETCH_NONE;
}

void quorum__fetch_link_lost(struct quorum *q, struct link *l)
{
    struct snapshot_fetch *f = &q->fetch;
    if (f->link != l)
        return;
    if (f->state == FETCH_READING)
        quorum__fetch_drop(q);
    else
        f->link = NULL; // the check goes on; its result is thrown away
}

// ---- telling the library
// ---------------------------------------------------------------------------------------
static void deliver(struct quorum *q, struct wire_install *offer, raft_id from)
{
    struct raft_message m = {.type = RAFT_INSTALL_SNAPSHOT};
    struct raft_install_snapshot *s = &m.install_snapshot;
    s->term = offer->term;
    s->last_index = offer->last_index;
    s->last_term = offer->last_term;
    s->conf_index = offer->conf_index;
    voter_set_to_configuration(offer->voters, &s->conf);
    s->data.len = MANIFEST_BYTES;
    s->data.base = raft_malloc(MANIFEST_BYTES);
    MUST(s->data.base != NULL);
    manifest_encode(&offer->manifest, s->data.base);
    quorum__deliver(q, &m, from);
}

static bool library_is_busy(const struct quorum *q)
{
    return q->raft.legacy.snapshot_taking || q->raft.snapshot.installing || q->take.image != NULL;
}

// The library would answer without installing: it has all of that.
static bool needs_no_file(struct quorum *q, const struct wire_install *o)
{
    return o->last_index <= q->raft.trail.snapshot.index || o->last_index <= q->raft.commit_index ||
           mlog_epoch_of_index(q->log_store, o->last_index) == (leader_epoch)o->last_term;
}

static void remove_file(struct quorum *q, char *path) // takes `path`
{
    (void)q->opts.fs->ops->unlink(q->opts.fs, path); // one that stays is found again at the next start
    mem_free(path);
}

// ---- checking
// --------------------------------------------------------------------------------------------------
static void check_work(struct node_job *j)
{
    struct snapshot_fetch *f = LIST_ENTRY(j, struct snapshot_fetch, job);
    struct quorum *q = f->q;
    struct vfs *fs = q->opts.fs;
    char *part = part_path(q, &f->offer.manifest), *path = file_path(q, &f->offer.manifest, "");
    f->image = NULL;
    f->err = fs->ops->sync(f->part);
    if (f->err)
        (void)err_set(&f->msg, f->err, "%s: sync: %s", part, err_text(f->err));
    if (!f->err)
        f->err = checkpoint_read_image(fs, part, &f->info, &f->image, &f->msg);
    if (!f->err)
        voter_set_unref(f->info.voters); // the offer's set is the one that is installed
    f->info.voters = NULL;
    if (!f->err)
        f->err = fs->ops->rename(fs, part, path);
    if (!f->err)
        f->err = fs->ops->sync_dir(fs, q->dir);
    if (checkpoint_is_damage(f->err))
        (void)fs->ops->unlink(fs, part); // begin again from nothing
    mem_free(part);
    mem_free(path);
}

// The addresses in a static leader's snapshot are those of its own controller.quorum.voters, which may name
// another listener than this member dials. So a static member keeps the addresses that it has.
static struct voter_set *voters_to_install(const struct quorum *q, struct voter_set *offered)
{
    bool is_static =
        !voter_set_is_dynamic(offered) && q->current_set && !voter_set_is_dynamic(q->current_set);
    return is_static ? voter_set_with_endpoints(offered, q->current_set) : voter_set_ref(offered);
}

static void check_done(struct node_job *j)
{
    struct snapshot_fetch *f = LIST_ENTRY(j, struct snapshot_fetch, job);
    struct quorum *q = f->q;
    // The library would answer an offer of an old term as a success, with an index that it never set.
    bool over = f->offer.term < q->raft.current_term || quorum__leads_in(q, f->offer.term);
    bool ours = !f->err && f->link && !over && !library_is_busy(q) && !q->closing &&
                (f->link->by_position ? quorum__offer_from_positions(q, &f->offer)
                                      : f->info.index == f->offer.last_index);
    if (f->err)
        log_error(q->log, "raft", "the fetched snapshot is invalid", "reason=\"%s\"", f->msg.text);
    if (!f->err)
        f->begun = (struct manifest){0}; // it has its own name now
    if (!ours) {
        // Nobody knows of it, so nothing would ever prune it. The formatted one has that name from the start.
        if (!f->err && f->offer.manifest.end_offset > 0)
            remove_file(q, file_path(q, &f->offer.manifest, ""));
        image_unref(f->image);
        f->image = NULL;
        quorum__fetch_drop(q);
        if (q->closing)
            quorum__close_settle(q);
        return;
    }
    struct wire_install offer = f->offer;
    f->offer.voters = NULL;
    raft_id from = f->from;
    q->install_image = f->image;
    q->install_info = f->info;
    q->install_info.index = offer.last_index;
    q->install_info.voters = voters_to_install(q, offer.voters);
    f->image = NULL;
    quorum__fetch_drop(q);
    log_info(q->log, "raft", "fetched a metadata snapshot", "end_offset=%lld epoch=%d bytes=%llu",
             (long long)offer.manifest.end_offset, (int)offer.manifest.epoch,
             (unsigned long long)offer.manifest.size);
    deliver(q, &offer, from);
    if (!q->raft.snapshot.installing && q->install_image) { // the library had more recent things
        image_unref(q->install_image);
        voter_set_unref(q->install_info.voters);
        q->install_image = NULL;
        q->install_info.voters = NULL;
    }
    voter_set_unref(offer.voters);
}

static void start_check(struct quorum *q)
{
    struct snapshot_fetch *f = &q->fetch;
    f->state = FETCH_CHECKING;
    f->begun.size = 0;
    f->q = q;
    f->err = 0;
    f->msg.text[0] = 0;
    f->job = (struct node_job){.work = check_work, .done = check_done, .loop = q->opts.loop};
    node_pool_run(q->opts.short_pool, &f->job);
}

// ---- reading
// ---------------------------------------------------------------------------------------------------
static void ask_next(struct quorum *q)
{
    struct snapshot_fetch *f = &q->fetch;
    struct rope frame;
    struct wire_snapshot_read r = {.file = f->offer.manifest,
                                   .pos = f->pos,
                                   .bytes_max = q->opts.snapshot_fetch_bytes ? q->opts.snapshot_fetch_bytes
                                                                             : RAFT_SNAPSHOT_CHUNK_BYTES_MAX};
    rope_init(&frame);
    wire_put_snapshot_read(&frame, &r);
    f->asked = true;
    transport_send_link(f->link, &frame);
}

struct chunk_write {
    struct node_job job;
    struct quorum *q;      // owner
    struct vfs_file *file; // one reference
    uint64_t pos;          // in the file
    struct strbuf bytes;   // to write
    int err;               // result
};

static void write_work(struct node_job *j)
{
    struct chunk_write *w = LIST_ENTRY(j, struct chunk_write, job);
    struct iovec iov = {(void *)(uintptr_t)strbuf_text(&w->bytes), w->bytes.len};
    w->err = w->q->opts.fs->ops->pwritev(w->file, &iov, 1, w->pos);
}

static void write_done(struct node_job *j);

static void start_write(struct quorum *q)
{
    struct snapshot_fetch *f = &q->fetch;
    struct chunk_write *w = f->write = mem_alloc(sizeof *w);
    *w = (struct chunk_write){.job = {.work = write_work, .done = write_done, .loop = q->opts.loop},
                              .q = q,
                              .file = f->part,
                              .pos = f->pos - f->unwritten.len,
                              .bytes = f->unwritten};
    strbuf_init(&f->unwritten);
    vfs_file_ref(w->file);
    q->close_waits++;
    node_pool_run(q->opts.short_pool, &w->job);
}

// Takes the next step, after an offer, a chunk or a write.
static void advance(struct quorum *q)
{
    struct snapshot_fetch *f = &q->fetch;
    bool complete = f->pos == f->offer.manifest.size;
    if (!f->write && f->unwritten.len > 0)
        start_write(q);
    if (complete && !f->write)
        start_check(q);
    else if (!complete && !f->asked && f->unwritten.len < RAFT_SNAPSHOT_CHUNK_BYTES_MAX)
        ask_next(q);
}

static void write_done(struct node_job *j)
{
    struct chunk_write *w = LIST_ENTRY(j, struct chunk_write, job);
    struct quorum *q = w->q;
    int err = w->err;
    vfs_file_unref(w->file);
    strbuf_fini(&w->bytes);
    mem_free(w);
    q->fetch.write = NULL;
    q->close_waits--;
    if (q->closing) {
        quorum__close_settle(q);
    } else if (err) {
        log_error(q->log, "raft", "snapshot could not be written", "reason=%s", err_text(err));
        quorum__fetch_drop(q);
    } else if (q->fetch.state == FETCH_READING) {
        advance(q);
    }
}

static int open_part(struct quorum *q, const struct manifest *m)
{
    struct snapshot_fetch *f = &q->fetch;
    char *path = part_path(q, m);
    bool goes_on =
        f->begun.end_offset == m->end_offset && f->begun.epoch == m->epoch && f->begun.size == m->size;
    bool other = f->begun.end_offset != m->end_offset || f->begun.epoch != m->epoch;
    if (other && f->begun.end_offset > 0) // of a leader that went: each would leave one
        remove_file(q, part_path(q, &f->begun));
    int flags = VFS_WRITE | VFS_CREATE | (goes_on ? 0 : VFS_TRUNCATE);
    int err = q->opts.fs->ops->open(q->opts.fs, path, flags, &f->part, NULL);
    if (!err)
        err = q->opts.fs->ops->size(f->part, &f->pos);
    if (!err)
        f->begun = *m;
    mem_free(path);
    return err;
}

// The index in that file is the sender's, so from now on this member's indexes are its own too.
static void become_imported(struct quorum *q)
{
    struct quorum_state s = q->state;
    s.imported = true;
    quorum__store_state(q, &s);
    transport_close_counting(q);
}

int quorum__fetch_offer(struct quorum *q, struct link *l, struct wire_install *offer)
{
    struct snapshot_fetch *f = &q->fetch;
    if (offer->term < q->raft.current_term) { // as at the end of the check
        voter_set_unref(offer->voters);
        return 0;
    }
    if (l->by_position && !quorum__offer_from_positions(q, offer)) {
        voter_set_unref(offer->voters);
        return ERR_MALFORMED;
    }
    if (needs_no_file(q, offer)) {
        if (!library_is_busy(q))
            deliver(q, offer, l->peer->id);
        voter_set_unref(offer->voters);
        return 0;
    }
    q->heard_leader_at = node_clock(q->opts.node);
    q->heard_term = offer->term;
    bool repeat = f->state != FETCH_NONE && (f->state == FETCH_CHECKING || offer->term <= f->offer.term);
    if (repeat || f->write || library_is_busy(q) || q->closing) {
        voter_set_unref(offer->voters);
        return 0;
    }
    if (l->by_position && !q->state.imported)
        become_imported(q);
    quorum__fetch_drop(q);
    f->offer = *offer;
    f->link = l;
    f->from = l->peer->id;
    if (open_part(q, &offer->manifest) != 0) {
        log_error(q->log, "raft", "cannot create a file for the leader's snapshot", "dir=%s", q->dir);
        quorum__fetch_drop(q);
        return 0;
    }
    f->state = FETCH_READING;
    f->asked = false;
    advance(q); // the file can be complete, if the link was lost during the last write
    return 0;
}

int quorum__fetch_data(struct quorum *q, struct link *l, const struct wire_snapshot_data *d)
{
    struct snapshot_fetch *f = &q->fetch;
    const struct manifest *want = &f->offer.manifest;
    if (f->state != FETCH_READING || f->link != l || !f->asked || d->file.end_offset != want->end_offset ||
        d->file.epoch != want->epoch)
        return 0; // an answer to what was forgotten
    if (d->file.size != want->size || d->pos != f->pos || d->bytes.len == 0) {
        log_warn(q->log, "raft", "the leader no longer has the snapshot that it offered", "end_offset=%lld",
                 (long long)want->end_offset);
        quorum__fetch_drop(q);
        return 0;
    }
    strbuf_add(&f->unwritten, d->bytes.data, d->bytes.len);
    f->pos += d->bytes.len;
    f->asked = false;
    advance(q);
    return 0;
}

// ---- serving
// ---------------------------------------------------------------------------------------------------
int quorum__serve_snapshot(struct quorum *q, struct link *l, const struct wire_snapshot_read *r)
{
    struct quorum_snapshot_id id = {r->file.end_offset, r->file.epoch};
    struct manifest m = r->file;
    struct rope bytes, frame;
    uint32_t most =
        r->bytes_max < RAFT_SNAPSHOT_CHUNK_BYTES_MAX ? r->bytes_max : RAFT_SNAPSHOT_CHUNK_BYTES_MAX;
    rope_init(&bytes);
    rope_init(&frame);
    m.size = 0;
    if (quorum_read_snapshot(q, &id, r->pos, most, &bytes, &m.size) != 0) {
        rope_clear(&bytes);
        m.size = 0;
    }
    wire_put_snapshot_data(&frame, &m, m.size ? r->pos : 0, bytes.len);
    rope_move(&frame, &bytes);
    transport_send_link(l, &frame);
    return 0;
}
