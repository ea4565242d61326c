// SPDX-License-Identifier: Apache-2.0
// What must hold at every step of a quorum under test, each check by its name.
//
// The reference is a replay of the committed batches, in order, by whoever showed them first: every batch,
// image and snapshot of every member is compared with it. Memory of it is nobody's: it is built between the
// events.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/base/mem.h"
#include "core/base/path.h"
#include "core/metadata/image.h"
#include "core/metadata/replay.h"
#include "core/metadata/snapshot.h"
#include "core/protocol/metadata_record.h"
#include "core/record/batch.h"
#include "raft/quorum_impl.h"
#include "tests/unit/raft/cluster.h"

#define FIRST_INDEX 3 // of the batch at offset 0: a formatted directory counts as a snapshot at index 2

// ---- batches
// ---------------------------------------------------------------------------------------------------
// First batch that does not begin below `base`.
static size_t batch_at(const struct cluster *c, log_offset base)
{
    size_t lo = 0, hi = c->batches_count;
    while (lo < hi) {
        size_t mid = (lo + hi) / 2;
        if (c->batches[mid].base < base)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

static void check_batch(struct cluster *c, const struct server *s, const uint8_t *b)
{
    log_offset base = batch_base_offset(b);
    size_t at = batch_at(c, base);
    if (at < c->batches_count && c->batches[at].base == base) {
        if (c->batches[at].crc != batch_crc(b) || c->batches[at].epoch != batch_leader_epoch(b))
            cluster_fail("committed-prefix", "server %u: other bytes at committed offset %lld", s->number,
                         (long long)base);
        return;
    }
    if (at > 0 && c->batches[at - 1].next > base)
        cluster_fail("offsets-dense", "server %u: offsets overlap at %lld", s->number, (long long)base);
    if (at < c->batches_count && batch_next_offset(b) > c->batches[at].base)
        cluster_fail("offsets-dense", "server %u: offsets overlap after %lld", s->number, (long long)base);
    if (c->batches_count == c->batches_cap) {
        c->batches_cap = c->batches_cap ? c->batches_cap * 2 : 256;
        c->batches = realloc(c->batches, c->batches_cap * sizeof *c->batches);
    }
    memmove(c->batches + at + 1, c->batches + at, (c->batches_count - at) * sizeof *c->batches);
    size_t size = batch_size(b);
    struct seen_batch *n = &c->batches[at];
    *n = (struct seen_batch){.base = base,
                             .next = batch_next_offset(b),
                             .crc = batch_crc(b),
                             .epoch = batch_leader_epoch(b),
                             .bytes = malloc(size),
                             .size = size};
    memcpy(n->bytes, b, size);
    c->batches_count++;
}

static void replay_records(struct image_builder *builder, const uint8_t *b)
{
    struct record_iter it;
    struct record r;
    struct arena arena;
    struct errmsg msg = {{0}};
    arena_init(&arena);
    record_iter_init(&it, b, NULL, NULL);
    while (record_iter_next(&it, &r, &msg) == 0) {
        struct metadata_record m;
        if (metadata_record_decode(&m, r.value, &arena, &msg) != 0 ||
            image_replay(builder, &m, r.offset, batch_leader_epoch(b), &msg) != 0)
            cluster_fail("committed-is-replayable", "offset %lld: %s", (long long)r.offset, msg.text);
        arena_reset(&arena);
    }
    record_iter_fini(&it);
    arena_fini(&arena);
}

static void replay(struct cluster *c)
{
    if (!c->reference)
        c->reference = image_empty();
    while (c->replayed < c->batches_count &&
           c->batches[c->replayed].base == (c->replayed ? c->batches[c->replayed - 1].next : 0)) {
        struct seen_batch *b = &c->batches[c->replayed++];
        struct image_builder *builder = image_builder_create(c->reference);
        struct entry_batch e;
        struct errmsg msg = {{0}};
        if (entry_batch_parse(slice_of(b->bytes, b->size), &e, &msg) != 0)
            cluster_fail("committed-is-replayable", "offset %lld: %s", (long long)b->base, msg.text);
        if (e.type == RAFT_CHANGE)
            b->conf = voter_set_ref(e.voters);
        voter_set_unref(e.voters);
        if (!batch_is_control(b->bytes))
            replay_records(builder, b->bytes);
        image_replay_offset(builder, b->next - 1, b->epoch);
        image_unref(c->reference);
        c->reference = image_builder_finish(builder);
        if (c->bytes_proposed <= 500000 || b->next % 64 == 0) {
            struct image_hash h = image_hash_of(c->reference);
            b->low = h.low;
            b->high = h.high;
        }
        free(b->bytes);
        b->bytes = NULL;
    }
}

// The replayed batch that ends at `end`; NULL: not (yet) known.
static const struct seen_batch *replayed_to(const struct cluster *c, log_offset end)
{
    if (c->replayed == 0 || end > c->batches[c->replayed - 1].next)
        return NULL;
    size_t at = batch_at(c, end);
    return at > 0 && c->batches[at - 1].next == end ? &c->batches[at - 1] : NULL;
}

// ---- logs
// ------------------------------------------------------------------------------------------------------
// Committed bytes of this server against everyone's: the same batch at every offset, offsets dense.
static void check_log(struct server *s)
{
    const struct set_at *change = quorum__change_at(s->q, s->q->raft.last_applied);
    if (change && s->q->raft.configuration_committed_index < change->index)
        cluster_fail("configuration-is-noted",
                     "server %u: the configuration at index %llu is not noted as committed", s->number,
                     change->index);
    if (s->q->raft.commit_index < s->commit)
        cluster_fail("commit-index-monotonic", "server %u: commit index fell from %llu to %llu", s->number,
                     (unsigned long long)s->commit, s->q->raft.commit_index);
    s->commit = s->q->raft.commit_index;
    log_offset hw = quorum_high_watermark(s->q);
    if (hw < s->high_watermark)
        cluster_fail("high-watermark-monotonic", "server %u: high watermark fell from %lld to %lld",
                     s->number, (long long)s->high_watermark, (long long)hw);
    s->high_watermark = hw;
    if (s->checked < quorum_log_start(s->q))
        s->checked = quorum_log_start(s->q);
    while (s->checked < hw) {
        struct rope r;
        rope_init(&r);
        int err = quorum_read(s->q, s->checked, 65536, &r);
        if (err)
            cluster_fail("committed-is-readable", "server %u: read at %lld: %s", s->number,
                         (long long)s->checked, err_text(err));
        size_t len = r.len;
        uint8_t *bytes = malloc(len + 1);
        if (rope_flatten(&r, bytes) != 0)
            cluster_fail("committed-is-readable", "server %u: bytes at %lld are not there", s->number,
                         (long long)s->checked);
        rope_clear(&r);
        struct batch_iter it = batch_iter_of(slice_of(bytes, len));
        log_offset before = s->checked;
        while (batch_iter_next(&it)) {
            if (s->checked != batch_base_offset(it.batch))
                cluster_fail("offsets-dense", "server %u: gap before offset %lld", s->number,
                             (long long)batch_base_offset(it.batch));
            check_batch(s->c, s, it.batch);
            s->checked = batch_next_offset(it.batch);
        }
        free(bytes);
        if (s->checked == before)
            cluster_fail("committed-is-readable", "server %u: no batch at %lld", s->number,
                         (long long)before);
    }
}

// A read anywhere gives the batch that holds the offset, and the epoch of every offset is known: what
// observers ask.
static void check_served(struct cluster *c, struct server *s)
{
    const struct quorum *q = s->q;
    if (c->replayed == 0)
        return;
    const struct seen_batch *b = &c->batches[c->probes++ * 31 % c->replayed];
    if (b->base < quorum_log_start(q) || b->next > quorum_high_watermark(q))
        return;
    struct rope r;
    rope_init(&r);
    log_offset at = c->probes % 2 ? b->base : b->next - 1;
    int err = quorum_read(s->q, at, 1, &r);
    size_t len = r.len;
    uint8_t *bytes = malloc(len + 1);
    if (err || len < BATCH_HEADER_BYTES || rope_flatten(&r, bytes) != 0 ||
        batch_base_offset(bytes) != b->base || batch_crc(bytes) != b->crc || batch_size(bytes) != len)
        cluster_fail("committed-is-readable", "server %u: a read at %lld gives %zu bytes of another batch",
                     s->number, (long long)at, len);
    free(bytes);
    rope_clear(&r);
    if (quorum_epoch_at(q, b->next) != b->epoch)
        cluster_fail("epochs-are-known", "server %u: the epoch at %lld is said to be %d, it is %d", s->number,
                     (long long)b->next, (int)quorum_epoch_at(q, b->next), (int)b->epoch);
    const struct seen_batch *next = b; // the first one of a later epoch
    while (next < c->batches + c->replayed && next->epoch == b->epoch)
        next++;
    leader_epoch epoch;
    log_offset end = quorum_end_offset_of_epoch(q, b->epoch, &epoch);
    bool known = next < c->batches + c->replayed && next->base < quorum_high_watermark(q);
    if (epoch != b->epoch || end < b->next || (known && end != next->base))
        cluster_fail("epochs-are-known", "server %u: epoch %d is said to be %d and to end at %lld", s->number,
                     (int)b->epoch, (int)epoch, (long long)end);
}

// What is on disk counts for the library as well, or it could neither stand nor be handed leadership.
static void check_stored_index(const struct server *s)
{
    const struct quorum *q = s->q;
    bool idle = !q->log_store->busy && list_is_empty(&q->log_store->queue) && list_is_empty(&q->appends);
    if (idle && !q->raft.snapshot.installing &&
        q->raft.last_stored != raft_last_index((struct raft *)&q->raft))
        cluster_fail("stored-is-counted", "server %u: %llu entries are on disk, the library counts %llu",
                     s->number, raft_last_index((struct raft *)&q->raft), q->raft.last_stored);
}

// ---- images
// ----------------------------------------------------------------------------------------------------
void cluster_check_image(struct server *s, const struct image *img, log_offset end)
{
    struct cluster *c = s->c;
    if (image_offset(img) + 1 != end)
        cluster_fail("image-equality", "server %u: image of another offset", s->number);
    if (end < s->image_end)
        cluster_fail("image-monotonic", "server %u: image went back from %lld to %lld", s->number,
                     (long long)s->image_end, (long long)end);
    if (s->q)
        check_log(s);
    if (c->bytes_proposed > 500000 && end % 64 != 0)
        return;
    struct image_hash h = image_hash_of(img);
    if (c->images_count == c->images_cap) {
        c->images_cap = c->images_cap ? c->images_cap * 2 : 256;
        c->images = realloc(c->images, c->images_cap * sizeof *c->images);
    }
    c->images[c->images_count++] = (struct seen_image){s->number, end, h.low, h.high};
}

static void check_images(struct cluster *c)
{
    size_t kept = 0;
    for (size_t i = 0; i < c->images_count; i++) {
        const struct seen_image *m = &c->images[i];
        const struct seen_batch *b = replayed_to(c, m->end);
        if (!b && c->replayed && m->end < c->batches[c->replayed - 1].next && m->end > 0)
            cluster_fail("image-equality", "server %u: an image ends inside a batch, at %lld", m->server,
                         (long long)m->end);
        if (b && (b->low | b->high) && (b->low != m->low || b->high != m->high))
            cluster_fail("image-equality", "server %u: another image at offset %lld", m->server,
                         (long long)m->end);
        if (!b && m->end > 0)
            c->images[kept++] = *m;
    }
    c->images_count = kept;
}

// ---- snapshots
// -------------------------------------------------------------------------------------------------
static void check_configuration(const struct server *s, const struct checkpoint_info *info, size_t upto)
{
    const struct voter_set *conf = NULL;
    for (size_t i = upto; i > 0 && !conf; i--)
        conf = s->c->batches[i - 1].conf;
    if (!conf)
        return; // the first one
    bool same = info->voters && info->voters->count == conf->count;
    for (uint32_t i = 0; same && i < conf->count; i++) {
        const struct quorum_server *v = voter_set_find_voter(info->voters, conf->servers[i].voter.id,
                                                             conf->servers[i].voter.directory_id);
        same = v && v->role == conf->servers[i].role;
    }
    if (!same)
        cluster_fail("snapshot-has-its-configuration",
                     "server %u: the snapshot at %lld has another configuration than its offset", s->number,
                     (long long)info->end_offset);
}

static void check_snapshot(struct server *s)
{
    const struct snapshot_file *f = &s->q->current;
    const struct seen_batch *b = replayed_to(s->c, f->manifest.end_offset);
    if (f->manifest.end_offset <= s->snapshot_seen || f->manifest.size <= 1 || !b)
        return;
    char name[CHECKPOINT_NAME_BYTES];
    struct checkpoint_info info;
    struct image *image = NULL;
    struct errmsg msg = {{0}};
    s->snapshot_seen = f->manifest.end_offset;
    checkpoint_name(f->manifest.end_offset, f->manifest.epoch, "", name);
    char *path = path_join(CLUSTER_DIR, name);
    int err = checkpoint_read_image(vfs_faulty_fs(world_host_disk(s->host)), path, &info, &image, &msg);
    mem_free(path);
    if (err)
        cluster_fail("snapshot-equals-replay", "server %u: %s", s->number, msg.text);
    struct image_hash h = image_hash_of(image);
    image_unref(image);
    size_t upto = (size_t)(b - s->c->batches) + 1;
    if ((b->low | b->high) && (h.low != b->low || h.high != b->high))
        cluster_fail("snapshot-equals-replay", "server %u: the snapshot at %lld holds another image",
                     s->number, (long long)info.end_offset);
    if (!s->q->state.imported && info.index != FIRST_INDEX - 1 + upto)
        cluster_fail("snapshot-equals-replay", "server %u: the snapshot at %lld has index %llu", s->number,
                     (long long)info.end_offset, info.index);
    check_configuration(s, &info, upto);
    voter_set_unref(info.voters);
}

// ---- terms, votes, leaders
// -------------------------------------------------------------------------------------
void cluster_check_leader(struct server *s, bool active, node_id leader, leader_epoch term)
{
    struct cluster *c = s->c;
    if (term < s->term)
        cluster_fail("terms-and-votes-never-regress", "server %u: term went back from %d to %d", s->number,
                     (int)s->term, (int)term);
    if (term >= 4096)
        cluster_fail("terms-are-counted", "server %u: nobody counted up to term %d", s->number, (int)term);
    if (leader >= 0 && !active && leader != (node_id)s->number && c->leader_of_term[term] != 0 &&
        c->leader_of_term[term] != leader + 1)
        cluster_fail("one-leader-per-term", "server %u: node %d is said to lead term %d of another",
                     s->number, (int)leader, (int)term);
    if (!active)
        return;
    if (c->leader_of_term[term] != 0 && c->leader_of_term[term] != (int)s->number + 1)
        cluster_fail("one-leader-per-term", "two leaders in term %d", (int)term);
    c->leader_of_term[term] = (int)s->number + 1;
    if (s->image_end < mlog_end_of_index(s->q->log_store, s->q->barrier_index))
        cluster_fail("active-after-its-barrier", "server %u: active before the image of its own barrier",
                     s->number);
    if (leader != (node_id)s->number)
        cluster_fail("one-leader-per-term", "server %u is active and names %d", s->number, (int)leader);
}

static void check_state(const struct server *s, const struct quorum_state *now)
{
    const struct quorum_state *was = &s->kept;
    if (now->term < was->term)
        cluster_fail("terms-and-votes-never-regress", "server %u: term %d was given out, %d is known",
                     s->number, (int)was->term, (int)now->term);
    // A vote that is stored again across an upgrade gains or loses its directory id.
    bool upgrading =
        !s->c->opts.dynamic && (uuid_is_zero(now->voted_directory) || uuid_is_zero(was->voted_directory));
    if (now->term == was->term && was->voted >= 0 &&
        (now->voted != was->voted || (!upgrading && !uuid_equal(now->voted_directory, was->voted_directory))))
        cluster_fail("terms-and-votes-never-regress", "server %u: voted for %d in term %d, and now for %d",
                     s->number, (int)was->voted, (int)was->term, (int)now->voted);
}

void cluster_check_keep(struct server *s)
{
    if (!s->q)
        return;
    check_state(s, &s->q->state);
    s->kept = s->q->state;
}

// ---- what is promised on the wire
// ------------------------------------------------------------------------------
static int number_after(struct slice text, const char *key)
{
    char copy[4096];
    size_t n = text.len < sizeof copy - 1 ? text.len : sizeof copy - 1;
    memcpy(copy, text.data, n);
    copy[n] = 0;
    const char *at = strstr(copy, key);
    return at ? (int)strtol(at + strlen(key), NULL, 10) : -1;
}

// A vote that is given or asked for: term and vote are on disk.
static void check_vote(const struct server *s, raft_term term)
{
    struct slice text = vfs_faulty_peek(world_host_disk(s->host), CLUSTER_DIR "/quorum-state", true);
    int on_disk = slice_is_null(text) ? -1 : number_after(text, "\"leaderEpoch\":");
    int voted = slice_is_null(text) ? -1 : number_after(text, "\"votedId\":");
    if (on_disk < 0 || (raft_term)on_disk < term || ((raft_term)on_disk == term && voted < 0))
        cluster_fail("terms-and-votes-are-durable",
                     "server %u: a vote in term %llu is out, on disk are term %d and vote %d", s->number,
                     term, on_disk, voted);
}

// An answer that acknowledges entries: the last of them is on disk.
static void check_stored(const struct server *s, raft_index index)
{
    const struct mlog *m = s->q->log_store;
    const struct mlog_entry *e = mlog_entry_at(m, index);
    char path[MLOG_PATH_BYTES];
    if (!e || index <= s->q->current.index)
        return; // in the snapshot: the log below it may be pruned
    (void)snprintf(path, sizeof path, CLUSTER_DIR "/%020lld.log", (long long)e->segment->base);
    struct slice bytes = vfs_faulty_peek(world_host_disk(s->host), path, true);
    bool there = !slice_is_null(bytes) && bytes.len >= e->pos + e->bytes;
    const uint8_t *b = there ? bytes.data + e->pos : NULL;
    if (!there || batch_base_offset(b) != e->offset || batch_leader_epoch(b) != e->epoch ||
        batch_size(b) != e->bytes || batch_check_crc(b, NULL) != 0)
        cluster_fail("no-answer-before-durable", "server %u: index %llu is acknowledged and not on disk",
                     s->number, index);
}

// Entries go in messages of a bounded size; one that is larger goes alone.
static void check_append(const struct server *s, struct slice body)
{
    struct wire_append w;
    size_t most = s->c->opts.append_bytes ? s->c->opts.append_bytes : RAFT_APPEND_BYTES_MAX;
    if (wire_get_append(body, &w) && w.count > 1 && w.batches.len > most)
        cluster_fail("messages-are-bounded", "server %u: %u entries of %zu bytes in one message", s->number,
                     w.count, w.batches.len);
}

static void keep_append(struct cluster *c, const uint8_t *frame, size_t len)
{
    struct kept_append *k = &c->appends[c->appends_count++ % CLUSTER_APPENDS];
    free(k->bytes);
    *k = (struct kept_append){malloc(len), len};
    memcpy(k->bytes, frame, len);
}

raft_index cluster_frame_index(const struct server *s, uint64_t field)
{
    const struct mlog *m = s->q->log_store;
    if (!s->c->frame_by_position)
        return field;
    for (raft_index i = mlog_last_index(m); i >= m->base.index && i > 0; i--) {
        if ((uint64_t)mlog_end_of_index(m, i) + 2 == field)
            return i;
    }
    return 0;
}

void cluster_check_frame(struct server *s, const uint8_t *frame, size_t len)
{
    struct raft_message m;
    if (len < 5)
        return;
    enum wire_kind kind = (enum wire_kind)frame[4];
    struct slice body = slice_of(frame + 5, len - 5);
    if (kind == WIRE_APPEND)
        check_append(s, body);
    if (kind == WIRE_APPEND && s->c->stranger)
        keep_append(s->c, frame, len);
    memset(&m, 0, sizeof m);
    if ((kind != WIRE_VOTE && kind != WIRE_VOTE_RESULT && kind != WIRE_APPEND_RESULT) ||
        !wire_get_small(kind, body, &m))
        return;
    if (kind == WIRE_VOTE && !m.request_vote.pre_vote)
        check_vote(s, m.request_vote.term);
    else if (kind == WIRE_VOTE_RESULT && m.request_vote_result.vote_granted &&
             !m.request_vote_result.pre_vote)
        check_vote(s, m.request_vote_result.term);
    else if (kind == WIRE_APPEND_RESULT && m.append_entries_result.rejected == 0)
        check_stored(s, cluster_frame_index(s, m.append_entries_result.last_log_index));
}

// ---- what reaches the library
// ---------------------------------------------------------------------------------------------
static raft_io_recv_cb library_recv;

// It would answer these with an index that it never set.
static void watched_recv(struct raft_io *io, struct raft_message *m)
{
    const struct quorum *q = quorum_of_io(io);
    raft_term now = q->raft.current_term;
    if ((m->type == RAFT_INSTALL_SNAPSHOT && m->install_snapshot.term < now) ||
        (m->type == RAFT_APPEND_ENTRIES && m->append_entries.term < now &&
         m->append_entries.prev_log_index == 0))
        cluster_fail("answers-are-set", "server %d: what is of an old term would be answered",
                     (int)q->opts.id);
    cluster_rules_recv(quorum_of_io(io), m);
    library_recv(io, m);
    cluster_rules_received(quorum_of_io(io));
}

void cluster_check_start(struct server *s)
{
    check_state(s, &s->q->state);
    s->kept = s->q->state;
    s->snapshot_seen = 0;
    library_recv = s->q->recv;
    s->q->recv = watched_recv;
    cluster_rules_start(s);
}

// ---- all of it
// -------------------------------------------------------------------------------------------------
void cluster_check(struct cluster *c)
{
    for (unsigned i = 0; i < c->count; i++) {
        struct server *s = &c->servers[i];
        if (!s->q || !world_host_node(s->host) || world_host_stopped(s->host))
            continue;
        cluster_check_keep(s);
        check_log(s);
        check_stored_index(s);
    }
    replay(c);
    check_images(c);
    cluster_rules(c);
    for (unsigned i = 0; i < c->count; i++) {
        struct server *s = &c->servers[i];
        if (s->q && world_host_node(s->host) && !world_host_stopped(s->host)) {
            check_snapshot(s);
            check_served(c, s);
        }
    }
}

void cluster_check_free(struct cluster *c)
{
    for (size_t i = 0; i < c->batches_count; i++) {
        free(c->batches[i].bytes);
        voter_set_unref(c->batches[i].conf);
    }
    for (size_t i = 0; i < CLUSTER_APPENDS; i++)
        free(c->appends[i].bytes);
    image_unref(c->reference);
    free(c->batches);
    free(c->images);
}
