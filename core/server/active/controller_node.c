// SPDX-License-Identifier: Apache-2.0
// The active controller: its queue and its batches in flight. See controller_node.h for the path of
// an operation.
//
// States of leadership: FOLLOWING -> on_leadership(active) -> ACTIVATING (first records of the term proposed)
// -> SERVING; back to FOLLOWING at any time by on_leadership(not active).
//
// Invariant: `latest` is the committed image when `batches` is empty, else the image behind the last batch.
#include "core/controller/timeline/timeline.h"
#include "core/server/active/change_timeline.h"
#include "core/server/active/controller_node_priv.h"
#include "core/server/active/quorum_size.h"
#include "core/server/active/removal_log.h"

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/controller/partition_invariant.h"
#include "core/metadata/replay.h"
#include "core/server/request/limits.h"
#include "core/server/request/quota_meter.h"

static uint64_t random_next(void *data)
{
    return node_random_u64(data);
}

static bool is_voter(void *quorum, node_id id)
{
    struct quorum_description *q = mem_alloc(sizeof *q);
    quorum_describe(quorum, q);
    bool found = quorum_has_voter(q, id);
    mem_free(q);
    return found;
}

struct controller_voters controller_node_voters(struct controller_node *cn)
{
    return (struct controller_voters){is_voter, cn->quorum};
}

// ---- operations -----------------------------------------------------------------------------------------
static void op_finish(struct controller_op *op)
{
    op->committed = true;
    op->type->reply(op);
}

static void op_fail(struct controller_op *op, enum kafka_error error)
{
    op->committed = false;
    if (error == KE_NOT_CONTROLLER && op->rq && op->rq->embedded_cb)
        request_embedded_refuse(op->rq);
    if (op->type->fail)
        op->type->fail(op, error);
    op->type->reply(op);
}

static void finish_list(struct list *ops)
{
    for (struct list_node *n = list_pop(ops); n; n = list_pop(ops))
        op_finish(LIST_ENTRY(n, struct controller_op, link));
}

void controller_node_fail_list(struct list *ops, enum kafka_error error)
{
    struct list taken;
    list_init(&taken);
    list_splice_tail(&taken, ops);
    for (struct list_node *n = list_pop(&taken); n; n = list_pop(&taken))
        op_fail(LIST_ENTRY(n, struct controller_op, link), error);
}

void controller_node_submit(struct controller_node *cn, struct controller_op *op)
{
    op->node = cn;
    if (cn->state == CONTROLLER_FOLLOWING) {
        op_fail(op, KE_NOT_CONTROLLER);
        return;
    }
    op->submitted = node_now(cn->opts.loop);
    list_add_tail(&cn->queue, &op->link);
}

void controller_node_handle(struct request *rq, const struct controller_op_type *type, const void *in,
                            size_t out_size)
{
    struct controller_op *op = arena_zalloc(&rq->arena, sizeof *op);
    op->type = type;
    op->rq = rq;
    op->arena = &rq->arena;
    op->in = in;
    op->out = arena_zalloc(&rq->arena, out_size);
    op->node = rq->listener->controller_node;
    (void)request_keep_context(rq); // for the audit line
    controller_node_submit(rq->listener->controller_node, op);
}

// ---- internal operations --------------------------------------------------------------------------------
struct controller_op *controller_op_new(struct controller_node *cn, const struct controller_op_type *type,
                                        size_t size)
{
    MUST(size >= sizeof(struct controller_op));
    struct controller_op *op = mem_zalloc(size);
    op->type = type;
    op->node = cn;
    op->arena = mem_alloc(sizeof *op->arena);
    arena_init(op->arena);
    return op;
}

void controller_op_free(struct controller_op *op)
{
    arena_fini(op->arena);
    mem_free(op->arena);
    mem_free(op);
}

struct fence_op {
    struct controller_op op; // first member
    broker_id broker;        // whom
    broker_epoch epoch;      // which registration
    bool more;               // its partitions did not fit into one batch
};

static void decide_fence(struct controller_op *op, struct controller *c, struct record_list *records)
{
    struct fence_op *f = (struct fence_op *)op;
    controller_fence_gone_broker(c, f->broker, f->epoch, records);
    f->more = records->count + 1 >= CONTROLLER_RECORDS_MAX;
}

static void reply_fence(struct controller_op *op)
{
    const struct fence_op *f = (struct fence_op *)op;
    if (f->more && op->committed)
        controller_node_fence(op->node, f->broker, f->epoch);
    controller_op_free(op);
}

void controller_node_fence(struct controller_node *cn, broker_id id, broker_epoch epoch)
{
    static const struct controller_op_type type = {
        .name = "fence a gone broker", .decide = decide_fence, .reply = reply_fence};
    struct fence_op *f = (struct fence_op *)controller_op_new(cn, &type, sizeof *f);
    f->broker = id;
    f->epoch = epoch;
    controller_node_submit(cn, &f->op);
}

static void decide_activate(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct slice *values;
    uint32_t count;
    quorum_bootstrap_records(op->node->quorum, &values, &count);
    struct metadata_record *boot = arena_alloc(op->arena, (count ? count : 1) * sizeof *boot);
    for (uint32_t i = 0; i < count; i++) {
        struct errmsg msg;
        if (metadata_record_decode(&boot[i], values[i], op->arena, &msg) != 0)
            node_stop(op->node->opts.node, "record %u of the formatted checkpoint cannot be read: %s", i,
                      msg.text);
    }
    controller_activate(c, boot, count, records);
}

static void reply_activate(struct controller_op *op)
{
    struct controller_node *cn = op->node;
    if (op->committed)
        controller_node_activated(cn);
    else
        cn->activate_again = cn->state == CONTROLLER_ACTIVATING;
    controller_op_free(op);
}

const struct controller_op_type controller_op_activate = {
    .name = "activate", .decide = decide_activate, .reply = reply_activate};

void controller_node_activate(struct controller_node *cn)
{
    struct controller_op *op = controller_op_new(cn, &controller_op_activate, sizeof *op);
    cn->activate_again = false;
    list_add_head(&cn->queue, &op->link);
}

// ---- batches --------------------------------------------------------------------------------------------
static struct controller_batch *batch_create(struct controller_node *cn)
{
    struct controller_batch *b = mem_zalloc(sizeof *b);
    b->node = cn;
    b->created = node_now(cn->opts.loop);
    b->before = image_ref(cn->latest);
    b->base_offset = quorum_next_offset(cn->quorum);
    arena_init(&b->arena);
    list_init(&b->ops);
    return b;
}

static void batch_free(struct controller_batch *b)
{
    image_unref(b->before);
    arena_fini(&b->arena);
    mem_free(b->values);
    mem_free(b);
}

static void set_latest(struct controller_node *cn, struct image *owned)
{
    image_unref(cn->latest);
    cn->latest = owned;
}

static void batch_done(void *data, int err, log_offset base_offset)
{
    struct controller_batch *b = data;
    struct controller_node *cn = b->node;
    list_remove(&b->link);
    cn->outstanding_bytes -= b->bytes;
    controller_audit_write(&b->ops, err == 0);
    if (cn->stats && err == 0)
        metric_record_owned(&cn->stats->commit_time, node_now(cn->opts.loop) - b->created, 1);
    if (b->confirms)
        cn->confirming = false;
    if (err == 0)
        MUST(base_offset == b->base_offset);
    if (list_is_empty(&cn->batches) && cn->state != CONTROLLER_FOLLOWING)
        set_latest(cn, quorum_image(cn->quorum));
    struct list ops;
    list_init(&ops);
    list_splice_tail(&ops, &b->ops);
    batch_free(b);
    if (err != 0) {
        controller_node_fail_list(&ops, KE_NOT_CONTROLLER);
        return;
    }
    finish_list(&ops);
}

static void batch_add_values(struct controller_batch *b, const struct record_list *records)
{
    if (b->count + records->count > b->cap) {
        b->cap = (b->count + records->count) * 2;
        b->values = mem_realloc(b->values, b->cap * sizeof *b->values);
    }
    for (uint32_t i = 0; i < records->count; i++) {
        size_t size = metadata_record_size(&records->items[i]);
        uint8_t *bytes = arena_alloc(&b->arena, size);
        int err = metadata_record_encode_into(&records->items[i], bytes);
        if (err != 0)
            node_stop(b->node->opts.node, "a %s cannot be encoded: %s",
                      metadata_record_type_name((uint32_t)records->items[i].type), err_text(err));
        b->values[b->count++] = slice_of(bytes, size);
        b->bytes += size + 16;
    }
}

// Gives the operations back to the queue, before what waits there, to be decided anew.
static void batch_undo(struct controller_node *cn, struct controller_batch *b)
{
    set_latest(cn, image_ref(b->before));
    list_splice_tail(&b->ops, &cn->queue);
    list_splice_tail(&cn->queue, &b->ops);
    batch_free(b);
}

// Proposes the batch. False: the queue must wait (the batch was undone, or enough is in flight) or nothing is
// to be proposed any more.
static bool batch_propose(struct controller_node *cn, struct controller_batch *b)
{
    int err = quorum_propose(cn->quorum, b->values, b->count, batch_done, b);
    if (err == 0) {
        cn->outstanding_bytes += b->bytes;
        cn->last_proposal = node_now(cn->opts.loop);
        arena_reset(&b->arena);
        list_add_tail(&cn->batches, &b->link);
        return cn->outstanding_bytes < CONTROLLER_OUTSTANDING_BYTES;
    }
    cn->sessions.repair = true;                    // the batch may have held left-over elections
    if (err == ERR_BUSY || err == ERR_NOTLEADER) { // after the next commit, or failed by on_leadership
        batch_undo(cn, b);
        return false;
    }
    if (log_limit_allow(&cn->refused_limit, node_now(cn->opts.loop), REFUSED_LOG_PERIOD_US, 1, NULL))
        log_warn(cn->opts.log, "controller", "cannot propose metadata records",
                 "records=%u bytes=%zu error=%s", b->count, b->bytes, err_text(err));
    set_latest(cn, image_ref(b->before));
    struct list ops;
    list_init(&ops);
    list_splice_tail(&ops, &b->ops);
    batch_free(b);
    controller_node_fail_list(&ops, err == ERR_NOSPACE ? KE_KAFKA_STORAGE_ERROR : KE_POLICY_VIOLATION);
    return true;
}

// Replays the records on `latest`; a record of our own that does not replay, or that breaks a partition,
// must not reach the log.
static void replay_own(struct controller_node *cn, const struct controller_op *op,
                       const struct record_list *records, log_offset offset)
{
    struct image_builder *builder = image_builder_create(cn->latest);
    leader_epoch epoch = quorum_term(cn->quorum);
    for (uint32_t i = 0; i < records->count; i++) {
        struct errmsg msg = {.text = ""};
        if (image_replay(builder, &records->items[i], offset + i, epoch, &msg) != 0)
            node_stop(cn->opts.node, "the active controller generated a record that cannot be replayed: %s",
                      msg.text);
        if (records->items[i].type == METADATA_CONFIG &&
            slice_equal_str(records->items[i].body.config.name, "unclean.leader.election.enable"))
            cn->sessions.repair = true;
    }
    struct image *next = image_builder_finish(builder);
    partition_invariant_check(cn->latest, next, records);
    controller_node_log_elections(cn, next, records);
    controller_node_log_fencings(cn, next, records);
    controller_node_log_removals(cn, next, op, records);
    set_latest(cn, next);
}

static void batch_add(struct controller_batch *b, struct controller_op *op, const struct record_list *records)
{
    struct image *before = image_ref(b->node->latest);
    replay_own(b->node, op, records, b->base_offset + b->count);
    batch_add_values(b, records);
    struct record_list changes = change_timeline_records(op, b, before, records);
    image_unref(before);
    if (changes.count > 0) {
        replay_own(b->node, op, &changes, b->base_offset + b->count);
        batch_add_values(b, &changes);
    }
    list_add_tail(&b->ops, &op->link);
}

void controller_node_context(struct controller_node *cn, struct arena *arena, struct controller *out)
{
    *out = (struct controller){.opts = cn->opts.controller,
                               .image = cn->committed,
                               .sessions = &cn->sessions,
                               .now = node_now(cn->opts.loop),
                               .wall = node_wall(cn->opts.node),
                               .kraft_version = quorum_kraft_version(cn->quorum),
                               .random = {random_next, cn->opts.node},
                               .voters = controller_node_voters(cn),
                               .arena = arena};
}

static void decide(struct controller_node *cn, struct controller_op *op, log_offset next_offset,
                   struct record_list *records)
{
    record_list_init(records, op->arena);
    struct controller c;
    controller_node_context(cn, op->arena, &c);
    c.image = cn->latest;
    c.next_offset = next_offset;
    c.waited = op->submitted ? c.now - op->submitted : 0;
    c.client_id = op->rq ? op->rq->client_id : SLICE_NULL;
    c.caller = op->rq ? op->rq->ctx : NULL;
    if (op->rq)
        c.mutations = quota_meter_mutations(op->rq, op->mutations);
    mono_us began = cn->stats ? node_clock(cn->opts.node) : 0;
    op->type->decide(op, &c, records);
    if (op->rq) {
        quota_meter_charge_mutations(op->rq, &c.mutations);
        request_update_charge(op->rq);
    }
    op->mutations = c.mutations.spent;
    if (cn->stats && op->submitted) {
        metric_record_owned(&cn->stats->queue_time, began - op->submitted, 1);
        metric_record_owned(&cn->stats->decide_time, node_clock(cn->opts.node) - began, 1);
    }
}

void controller_node_count_in(struct controller_node *cn, struct controller_stats *stats)
{
    cn->stats = stats;
}

// An operation without records. One that must not be answered by a deposed leader waits for a batch that is
// proposed after it: `open`, or what ask() will find; the others for the image that they were decided on.
static void attach(struct controller_node *cn, struct controller_batch *open, struct controller_op *op)
{
    struct list_node *last = list_last(&cn->batches);
    if (open && open->count > 0)
        list_add_tail(&open->ops, &op->link);
    else if (op->rq && !op->type->unconfirmed)
        list_add_tail(&cn->asking, &op->link);
    else if (last)
        list_add_tail(&LIST_ENTRY(last, struct controller_batch, link)->ops, &op->link);
    else
        op_finish(op);
}

// One such question is in flight at a time; who comes meanwhile shares the next one.
static void ask(struct controller_node *cn)
{
    if (cn->confirming || list_is_empty(&cn->asking) || cn->state == CONTROLLER_FOLLOWING)
        return;
    struct controller_batch *b = batch_create(cn);
    b->confirms = true;
    int err = quorum_confirm(cn->quorum, batch_done, b);
    if (err == 0) {
        list_splice_tail(&b->ops, &cn->asking);
        cn->last_proposal = node_now(cn->opts.loop);
        cn->confirming = true;
        list_add_tail(&cn->batches, &b->link);
        return;
    }
    batch_free(b);
    if (err != ERR_BUSY && err != ERR_NOTLEADER) // those: after the next commit, or failed by on_leadership
        controller_node_fail_list(&cn->asking,
                                  err == ERR_NOSPACE ? KE_KAFKA_STORAGE_ERROR : KE_POLICY_VIOLATION);
}

void controller_node_process(struct controller_node *cn)
{
    struct controller_batch *b = NULL;
    bool go = cn->outstanding_bytes < CONTROLLER_OUTSTANDING_BYTES;
    while (go && cn->state != CONTROLLER_FOLLOWING && !list_is_empty(&cn->queue)) {
        struct controller_op *op = LIST_ENTRY(list_first(&cn->queue), struct controller_op, link);
        if (cn->state == CONTROLLER_ACTIVATING && op->type != &controller_op_activate)
            break;
        if (!b)
            b = batch_create(cn);
        struct record_list records;
        decide(cn, op, b->base_offset + b->count, &records);
        if (b->count > 0 && b->count + records.count + TIMELINE_RECORDS_MAX > QUORUM_BATCH_RECORDS_MAX) {
            // The operation stays queued and is decided again: if the batch is refused, its image is void.
            cn->sessions.repair = true;
            go = batch_propose(cn, b);
            b = NULL;
            continue;
        }
        list_remove(&op->link);
        controller_audit_prepare(op, &records);
        if (records.count == 0) {
            attach(cn, b, op);
            continue;
        }
        batch_add(b, op, &records);
        if (b->count >= CONTROLLER_TURN_RECORDS) // the rest waits for the next turn, which its write brings
            break;
        if (b->bytes >= CONTROLLER_BATCH_BYTES) {
            go = batch_propose(cn, b);
            b = NULL;
        }
    }
    if (b && b->count > 0)
        (void)batch_propose(cn, b);
    else if (b) {
        MUST(list_is_empty(&b->ops));
        batch_free(b);
    }
    ask(cn);
}
