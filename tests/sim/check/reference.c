// SPDX-License-Identifier: Apache-2.0
// Gathers the committed metadata log from the nodes, replays it, and compares what other nodes hold.
#include "tests/sim/check/reference.h"

#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/metadata/replay.h"
#include "core/protocol/metadata_record.h"
#include "core/record/batch.h"
#include "core/server/controller_client/metadata_follower_priv.h"
#include "raft/quorum_impl.h"
#include "tests/sim/check/check.h"

#define NAME "committed-prefix"

// How far a node's log was compared.
struct cursor_of {
    log_offset verified;   // below it everything was
    log_offset segment;    // file that the next batch is in, on a node without the controller role
    size_t pos;            // where in it
    raft_index next_index; // next entry, on a controller
};

struct sim_reference {
    struct sim *sim;
    struct reference_batch *list;
    size_t count, cap;
    log_offset end;       // offset after the last batch
    log_offset committed; // highest offset that any controller has applied
    const struct image *image;
    struct arena arena;
    struct cursor_of of[SIM_NODES_MAX];
};

struct sim_reference *sim_reference_new(struct sim *s)
{
    struct sim_reference *r = calloc(1, sizeof *r);
    MUST(r != NULL);
    r->sim = s;
    r->committed = -1;
    r->image = image_empty();
    arena_init(&r->arena);
    return r;
}

void sim_reference_free(struct sim_reference *r)
{
    for (size_t i = 0; i < r->count; i++) {
        image_unref(r->list[i].after);
        free(r->list[i].bytes);
    }
    free(r->list);
    image_unref(r->image);
    arena_fini(&r->arena);
    free(r);
}

// ---- replay ---------------------------------------------------------------------------------------------
static void replay_records(struct sim_reference *r, struct image_builder *b, const uint8_t *batch)
{
    struct record_iter it;
    struct record rec;
    struct metadata_record m;
    struct errmsg msg = {.text = ""};
    int err;
    record_iter_init(&it, batch, NULL, NULL);
    while ((err = record_iter_next(&it, &rec, &msg)) == 0) {
        err = metadata_record_decode(&m, rec.value, &r->arena, &msg);
        if (!err)
            err = image_replay(b, &m, rec.offset, batch_leader_epoch(batch), &msg);
        arena_reset(&r->arena);
        if (err)
            break;
    }
    record_iter_fini(&it);
    if (err != ERR_NOTFOUND)
        sim_fail(r->sim, NAME, "the committed batch at offset %lld cannot be replayed: %s",
                 (long long)batch_base_offset(batch), msg.text);
}

static void append(struct sim_reference *r, struct slice bytes, node_id by, uint64_t index)
{
    const uint8_t *b = bytes.data;
    if (r->count == r->cap) {
        r->cap = r->cap ? r->cap * 2 : 256;
        r->list = realloc(r->list, r->cap * sizeof *r->list);
        MUST(r->list != NULL);
    }
    struct image_builder *builder = image_builder_create(r->image);
    if (!batch_is_control(b))
        replay_records(r, builder, b);
    image_replay_offset(builder, batch_last_offset(b), batch_leader_epoch(b));
    image_unref(r->image);
    r->image = image_builder_finish(builder);
    uint8_t *copy = malloc(bytes.len);
    MUST(copy != NULL);
    memcpy(copy, bytes.data, bytes.len);
    r->list[r->count++] = (struct reference_batch){.base = batch_base_offset(b),
                                                   .last = batch_last_offset(b),
                                                   .epoch = batch_leader_epoch(b),
                                                   .index = index,
                                                   .bytes = copy,
                                                   .size = bytes.len,
                                                   .by = by,
                                                   .since_us = world_now(r->sim->world),
                                                   .after = image_ref(r->image)};
    r->end = batch_next_offset(b);
}

// ---- comparing ------------------------------------------------------------------------------------------
static const struct reference_batch *find(const struct sim_reference *r, log_offset offset)
{
    size_t low = 0, high = r->count; // the first batch whose last offset is not below
    while (low < high) {
        size_t mid = low + (high - low) / 2;
        if (r->list[mid].last < offset)
            low = mid + 1;
        else
            high = mid;
    }
    return low < r->count && r->list[low].base <= offset ? &r->list[low] : NULL;
}

bool sim_reference_epoch_may_be_wrong(const struct sim_node *n)
{
    return vfs_faulty_rotten(world_host_disk(n->host)) > 0 && !(n->roles & SIM_CONTROLLER) &&
           sim_excused(n->sim, EXCUSE_FLIPPED_EPOCH);
}

static bool only_epoch_rotted(const struct sim_node *n, const struct reference_batch *have,
                              struct slice bytes)
{
    return have->size == bytes.len && memcmp(have->bytes, bytes.data, 12) == 0 &&
           memcmp(have->bytes + 16, bytes.data + 16, bytes.len - 16) == 0 &&
           sim_reference_epoch_may_be_wrong(n);
}

static void compare(struct sim_reference *r, const struct sim_node *n, struct slice bytes)
{
    const uint8_t *b = bytes.data;
    const struct reference_batch *have = find(r, batch_base_offset(b));
    MUST(have != NULL);
    if ((have->base != batch_base_offset(b) || have->size != bytes.len ||
         memcmp(have->bytes, b, bytes.len) != 0) &&
        !only_epoch_rotted(n, have, bytes))
        sim_fail(
            r->sim, NAME,
            "offset %lld of the metadata log: node %d applied a batch of epoch %d, CRC %08x up to offset "
            "%lld, where node %d had epoch %d, CRC %08x up to %lld",
            (long long)batch_base_offset(b), n->id, batch_leader_epoch(b), batch_crc(b),
            (long long)batch_last_offset(b), have->by, have->epoch, batch_crc(have->bytes),
            (long long)have->last);
}

// Takes one batch that a node has applied. False: it lies behind what we know, ask again later.
static bool take(struct sim_reference *r, const struct sim_node *n, struct slice bytes, uint64_t index)
{
    log_offset base = batch_base_offset(bytes.data);
    if (base > r->end)
        return false;
    if (base == r->end)
        append(r, bytes, n->id, index);
    else
        compare(r, n, bytes);
    return true;
}

// The whole batch at `pos`; SLICE_NULL where there is none that is good (torn, rotten).
static struct slice batch_at(struct slice file, size_t pos)
{
    size_t size;
    if (slice_is_null(file) || pos >= file.len)
        return SLICE_NULL;
    struct slice rest = slice_of(file.data + pos, file.len - pos);
    if (batch_parse(rest, &size, NULL) != 0 || batch_check_crc(rest.data, NULL) != 0)
        return SLICE_NULL;
    return slice_of(rest.data, size);
}

static struct slice log_file(const struct sim_node *n, const char *dir, log_offset base)
{
    char path[MLOG_PATH_BYTES];
    (void)snprintf(path, sizeof path, "%s/%020lld.log", dir, (long long)base);
    return vfs_faulty_peek(world_host_disk(n->host), path, false);
}

// Batches of one file from `pos` on, all below `limit`; answers where it stopped.
static size_t take_file(struct sim_reference *r, struct sim_node *n, struct slice file, size_t pos,
                        log_offset limit)
{
    struct cursor_of *c = &r->of[n->index];
    for (struct slice b; !slice_is_null(b = batch_at(file, pos)); pos += b.len) {
        if (batch_last_offset(b.data) >= limit || !take(r, n, b, 0))
            break;
        c->verified = batch_next_offset(b.data);
    }
    return pos;
}

// ---- controllers ----------------------------------------------------------------------------------------
static void find_write(const struct list *ops, const struct mlog_entry *e, struct slice *out)
{
    if (!ops->head.next)
        return;
    LIST_FOR_EACH(it, ops)
    {
        const struct mlog_op *op = LIST_ENTRY(it, struct mlog_op, link);
        if (op->kind == MLOG_WRITE && op->segment == e->segment && op->pos == e->pos)
            *out = op->bytes;
    }
}

// The batch of an entry: not yet written, or in its file.
static struct slice entry_bytes(const struct sim_node *n, const struct mlog *m, const struct mlog_entry *e)
{
    struct slice found = SLICE_NULL;
    find_write(&m->flight, e, &found);
    find_write(&m->queue, e, &found);
    if (!slice_is_null(found))
        return batch_at(found, 0);
    return batch_at(log_file(n, m->opts.dir, e->segment->base), e->pos);
}

static void look_at_controller(struct sim_reference *r, struct sim_node *n, const struct quorum *q,
                               unsigned what)
{
    struct cursor_of *c = &r->of[n->index];
    const struct mlog *m = q->log_store;
    log_offset limit = image_offset(q->image) + 1;
    if (limit - 1 > r->committed)
        r->committed = limit - 1;
    if (what & CHANGED_LIFE) { // what a restart found on the disk
        *c = (struct cursor_of){.next_index = 0};
        log_offset old = limit < m->base.offset ? limit : m->base.offset;
        for (uint32_t i = 0; i < m->segments_count && m->segments[i]->base < old; i++)
            (void)take_file(r, n, log_file(n, m->opts.dir, m->segments[i]->base), 0, old);
    }
    raft_index i = c->next_index > mlog_first_index(m) ? c->next_index : mlog_first_index(m);
    for (; i <= mlog_last_index(m); i++) {
        const struct mlog_entry *e = mlog_entry_at(m, i);
        if (e->offset + e->offsets > limit)
            break;
        struct slice b = entry_bytes(n, m, e);
        if (slice_is_null(b) || !take(r, n, b, i))
            break;
        c->verified = e->offset + e->offsets;
    }
    c->next_index = i;
}

// ---- observers ------------------------------------------------------------------------------------------
struct lowest {
    log_offset base; // lowest segment that may hold `from`; -1 none
    log_offset from;
};

static void note_segment(void *data, const char *name)
{
    struct lowest *l = data;
    if (strlen(name) != 24 || strcmp(name + 20, ".log") != 0)
        return;
    log_offset base = strtoll(name, NULL, 10);
    if (base <= l->from && base > l->base)
        l->base = base;
}

static void look_at_observer(struct sim_reference *r, struct sim_node *n, const struct metadata_follower *f,
                             unsigned what)
{
    struct cursor_of *c = &r->of[n->index];
    log_offset limit = image_offset(f->image) + 1;
    if (what & CHANGED_LIFE)
        *c = (struct cursor_of){.segment = -1};
    log_offset start = plog_start_offset(f->plog);
    if (c->verified < start) // the log began anew behind a snapshot
        *c = (struct cursor_of){.segment = -1, .verified = start};
    for (bool more = true; more && c->verified < limit;) {
        log_offset before = c->verified;
        if (c->segment >= 0)
            c->pos = take_file(r, n, log_file(n, f->path, c->segment), c->pos, limit);
        more = c->verified > before;
        if (c->verified < limit) { // it goes on in another file
            struct lowest l = {.base = -1, .from = c->verified};
            vfs_faulty_peek_names(world_host_disk(n->host), f->path, false, note_segment, &l);
            if (l.base > c->segment) {
                c->segment = l.base;
                c->pos = 0;
                more = true;
            }
        }
    }
}

void sim_reference_look(struct sim_reference *r, struct sim_node *n, unsigned what)
{
    if (!(what & (CHANGED_LIFE | CHANGED_IMAGE | CHANGED_HIGH_WATERMARK)))
        return;
    const struct quorum *q = sim_node_quorum(n);
    if (q && q->log_store && q->image)
        look_at_controller(r, n, q, what);
    else if (!(n->roles & SIM_CONTROLLER) && n->server && n->server->follower && n->server->follower->plog &&
             n->server->follower->image)
        look_at_observer(r, n, n->server->follower, what);
}

// ---- views ----------------------------------------------------------------------------------------------
size_t sim_reference_count(const struct sim_reference *r)
{
    return r->count;
}

const struct reference_batch *sim_reference_batch(const struct sim_reference *r, size_t i)
{
    return &r->list[i];
}

const struct reference_batch *sim_reference_ends_at(const struct sim_reference *r, log_offset last)
{
    const struct reference_batch *b = find(r, last);
    return b && b->last == last ? b : NULL;
}

log_offset sim_reference_end(const struct sim_reference *r)
{
    return r->end;
}

log_offset sim_reference_committed(const struct sim_reference *r)
{
    return r->committed;
}

const struct image *sim_reference_image(const struct sim_reference *r)
{
    return r->image;
}

struct image_hash sim_reference_hash(struct sim_reference *r, const struct reference_batch *b)
{
    struct reference_batch *mine = &r->list[b - r->list];
    if (!mine->hashed)
        mine->hash = image_hash_of(mine->after);
    mine->hashed = true;
    return mine->hash;
}

void sim_reference_found(struct sim_reference *r, struct slice batch, const struct image *image)
{
    append(r, batch, -1, 0);
    struct reference_batch *b = &r->list[r->count - 1];
    image_unref(b->after);
    image_unref(r->image);
    b->after = image_ref(image);
    r->image = image_ref(image);
    b->founds = true;
    b->last = r->committed = image_offset(image);
    r->end = b->last + 1;
}

void sim_reference_add(struct sim_reference *r, struct slice batch)
{
    append(r, batch, -1, 0);
    r->committed = r->end - 1;
}
