// SPDX-License-Identifier: Apache-2.0
// The partitions that one fetch reads: those left over from the last fetch, named in the request or changed.
#include "core/base/mem.h"
#include "core/replica_rules/follower.h"
#include "core/security/authorize.h"
#include "core/server/api/data/fetch_op.h"
#include "core/server/api/data/leader_hints.h"
#include "core/server/api/data/nearest_replica.h"
#include "core/server/broker/broker.h"
#include "core/server/broker/data_plane.h"
#include "core/server/replica_manager/replica_manager.h"

#define SLOTS_AT_FIRST 16 // most fetches of a session touch few partitions

static void add_slot(struct fetch_op *op, struct fetch_item *item)
{
    if (op->slots_count == op->slots_cap) {
        size_t cap = op->slots_cap == 0 ? SLOTS_AT_FIRST : 4 * (size_t)op->slots_cap;
        size_t all = hmap_count(&op->session->by_key);
        op->slots_cap = (int32_t)(cap < all ? cap : all);
        struct fetch_slot *slots = arena_alloc(&op->rq->arena, (size_t)op->slots_cap * sizeof *slots);
        if (op->slots_count > 0) {
            memcpy(slots, op->slots, (size_t)op->slots_count * sizeof *slots);
        }
        op->slots = slots;
    }
    item->slot = op->slots_count++;
    op->slots[item->slot] = (struct fetch_slot){.item = item, .preferred = -1};
}

static void release_read(struct fetch_slot *s)
{
    partition_read_release(&s->read);
    s->current = false;
}

static void note_change(void *data, struct partition_watch *w)
{
    struct fetch_op *op = data;
    struct fetch_item *item = LIST_ENTRY(w, struct fetch_item, watch);
    if (item->slot < 0) {
        add_slot(op, item);
    }
    op->slots[item->slot].current = false;
}

// Nothing is left to report until the partition changes or the fetcher moves.
static bool is_settled(const struct fetch_slot *s)
{
    return s->current && !fetch_slot_is_turned_away(s) &&
           (s->item->offset >= s->read.bound || s->item->cursor.offset >= s->read.bound);
}

static void refuse(struct fetch_slot *s, int16_t error, const struct image_partition *known)
{
    s->read = (struct partition_read){.error = error,
                                      .high_watermark = -1,
                                      .last_stable = -1,
                                      .log_start = -1,
                                      .diverging_epoch = -1,
                                      .diverging_end = -1};
    leader_hints_of(known, &s->read.leader, &s->read.epoch);
}

// The topic that the previous slot was allowed to read. Slots of one topic usually follow each other.
struct last_topic {
    const struct fetch_item *item;   // of that slot; NULL none
    const struct image_topic *topic; // NULL if it does not exist
};

// False: the error is in the slot.
static bool find_topic(const struct fetch_op *op, struct fetch_slot *s, struct last_topic *last)
{
    const struct fetch_item *item = s->item;
    if (last->item != NULL && fetch_items_share_topic(last->item, item)) {
        return true;
    }
    if (op->reader == READER_DENIED) {
        refuse(s, KE_TOPIC_AUTHORIZATION_FAILED, NULL);
        return false;
    }
    bool by_id = op->session->by_id;
    const struct image *image = request_image(op->rq);
    const struct image_topic *t =
        by_id ? image_topic(image, item->topic_id) : image_topic_named(image, item->topic);
    if (t == NULL && by_id) { // reveals nothing, so it needs no authorization
        refuse(s, KE_UNKNOWN_TOPIC_ID, NULL);
        return false;
    }
    if (!reader_is_replica(op->reader) &&
        !authorize(op->rq->ctx, ACL_READ, ACL_TOPIC, by_id ? topic_name(t) : item->topic)) {
        refuse(s, KE_TOPIC_AUTHORIZATION_FAILED, NULL);
        return false;
    }
    *last = (struct last_topic){item, t};
    return true;
}

// The local replica, or NULL with the error in the slot.
static struct partition *find_partition(const struct fetch_op *op, struct fetch_slot *s,
                                        struct last_topic *last)
{
    if (!find_topic(op, s, last)) {
        return NULL;
    }
    const struct image_topic *t = last->topic;
    partition_id index = s->item->index;
    struct partition *p = t != NULL ? request_partition(op->rq, topic_id(t), index) : NULL;
    if (p == NULL) {
        const struct image_partition *known = t != NULL && index >= 0 ? topic_partition(t, index) : NULL;
        refuse(s, known != NULL ? KE_NOT_LEADER_OR_FOLLOWER : KE_UNKNOWN_TOPIC_OR_PARTITION, known);
    }
    return p;
}

// Followers wait for the log end, and for the high watermark only if they report theirs (KIP-1166).
static uint8_t wakes_on(const struct fetch_op *op, const struct fetch_item *item)
{
    if (op->reader != READER_FOLLOWER) {
        return WATCH_HIGH_WATERMARK;
    }
    return item->known_high_watermark == INT64_MAX ? WATCH_LOG_END : WATCH_LOG_END | WATCH_HIGH_WATERMARK;
}

static bool is_urgent(const struct fetch_op *op, const struct fetch_slot *s)
{
    const struct partition_read *r = &s->read;
    // An error of the object store is reported at the end of the wait, or the consumer would spin.
    bool refused = r->error != KE_NONE && !r->downloading;
    if (refused || r->diverging_epoch >= 0 || r->older_segment || s->preferred >= 0) {
        return true;
    }
    // DeleteRecords waits until the followers have learned the new log start.
    log_offset known_start = s->item->sent_log_start >= 0 ? s->item->sent_log_start : s->item->log_start;
    bool start_moved = known_start >= 0 && r->log_start > known_start;
    bool mark_moved = r->high_watermark > s->item->known_high_watermark &&
                      r->high_watermark != s->item->sent_high_watermark;
    // In Kafka acks=1 waits for no follower, so replica.fetch.min.bytes must not delay it here.
    return op->reader == READER_FOLLOWER && (start_moved || mark_moved || r->holds_acks);
}

// `limit`: the most bytes that the partition was allowed to give.
static void count_read(struct fetch_tally *t, const struct partition_read *r, int64_t limit)
{
    if (r->throttled_ms > 0 && (t->throttled_ms == 0 || r->throttled_ms < t->throttled_ms)) {
        t->throttled_ms = r->throttled_ms;
    }
    t->downloading |= r->downloading;
    if (r->cold) {
        t->cold++;
        t->cold_first |= t->bytes == 0;
        return;
    }
    int64_t given = (int64_t)r->range.len;
    t->bytes += given;
    t->counted += r->range.limited && given < limit ? limit : given; // whole batches may fall short of it
}

// A new leader and a follower hold back what they cannot confirm yet (tell_end in partition_read.c). A reader
// that does not wait would get empty responses in a tight loop, and could not say why. A mirror that compares
// two logs would take an empty response for a gap, and miss where they differ. So both get an error.
static bool must_learn_of_hold_back(const struct fetch_op *op, const struct fetch_slot *s)
{
    const struct partition_read *r = &s->read;
    log_offset end = op->committed ? r->last_stable : r->high_watermark;
    bool can_wait = op->in->max_wait_ms > 0 && op->reader != READER_MIRROR;
    return !can_wait && !reader_is_replica(op->reader) && r->error == KE_NONE &&
           s->item->offset >= r->bound && s->item->offset < end;
}

static void read_slot(struct fetch_op *op, struct fetch_slot *s, struct fetch_tally *t, struct wake_list *wl)
{
    struct fetch_item *item = s->item;
    s->preferred =
        op->may_redirect ? nearest_replica(op->rq, item->partition, op->in->rack_id, item->offset) : -1;
    bool gets_records = s->preferred < 0 && !op->holds_back;
    int64_t room = gets_records ? op->max_bytes - t->bytes : 0;
    int64_t limit = item->max_bytes < room ? item->max_bytes : room;
    bool is_held = op->reader == READER_FOLLOWER && item->max_bytes == FETCH_BYTES_HELD;
    struct partition_read_args args = {.offset = item->offset,
                                       .current_epoch = item->current_epoch,
                                       .last_epoch = item->last_epoch,
                                       .max_bytes = limit > 0 ? (size_t)limit : 0,
                                       .min_one = t->bytes == 0 && gets_records && !is_held,
                                       .committed = op->committed,
                                       .any_replica = op->any_replica,
                                       .verified = &s->verified,
                                       .reader = op->reader,
                                       .replica = op->replica,
                                       .replica_epoch = op->replica_epoch,
                                       .replica_log_start = item->log_start,
                                       .cursor = fetch_is_pipelined(op) ? &item->cursor : NULL,
                                       .watch = &item->watch,
                                       .wakes_on = wakes_on(op, item)};
    partition_read(item->partition, &args, data_plane_wall(data_plane_of(&op->waiter)), &s->read, wl);
    if (must_learn_of_hold_back(op, s)) {
        partition_read_release(&s->read);
        refuse(s, op->any_replica ? KE_OFFSET_NOT_AVAILABLE : KE_NOT_LEADER_OR_FOLLOWER, NULL);
    }
    s->current = true;
    if (t->cold == 0) {
        t->first_cold = (uint32_t)item->slot;
    }
    count_read(t, &s->read, limit);
    t->held_back |= op->holds_back && !is_settled(s);
}

void fetch_slots_begin(struct fetch_op *op)
{
    for (struct list_node *n; (n = list_pop(&op->session->pending)) != NULL;) {
        add_slot(op, LIST_ENTRY(n, struct fetch_item, link));
    }
}

struct fetch_tally fetch_slots_read(struct fetch_op *op)
{
    struct fetch_tally tally = {0};
    struct wake_list wl = {.count = 0};
    struct last_topic last = {0};
    watch_set_collect(&op->session->watches, note_change, op);
    for (int32_t i = 0; i < op->slots_count; i++) {
        struct fetch_slot *s = &op->slots[i];
        if (!s->current) {
            struct partition *p = find_partition(op, s, &last);
            // A partition can join a fetch while others are loaded, so each slot gets a try of its own.
            bool was_tried = s->load_tried && p == s->item->partition;
            fetch_item_bind(s->item, p);
            s->load_tried = p != NULL && partition_needs_load(p);
            if (s->load_tried && !was_tried) {
                tally.unloaded++;
                continue;
            }
            if (p != NULL) {
                read_slot(op, s, &tally, &wl);
            }
        }
        tally.urgent |= is_urgent(op, s);
    }
    wake_list_send(&wl);
    return tally;
}

void fetch_slots_release(struct fetch_op *op)
{
    for (int32_t i = 0; i < op->slots_count; i++) {
        struct partition_read *r = &op->slots[i].read;
        if (r->charged) { // it will be read and charged again
            throttle_charge(&op->broker->env.throttles[r->throttle], -(int64_t)r->range.len);
            r->charged = false;
        }
        if (!is_settled(&op->slots[i])) {
            release_read(&op->slots[i]);
        }
    }
}

void fetch_slots_forget_verified(struct fetch_op *op)
{
    for (int32_t i = 0; op->waited && i < op->slots_count; i++) {
        plog_verified_release(&op->slots[i].verified);
    }
}

void fetch_slots_end(struct fetch_op *op, bool answered)
{
    fetch_slots_forget_verified(op);
    struct list served; // they go last, so that a busy partition does not starve the others
    list_init(&served);
    for (int32_t i = 0; i < op->slots_count; i++) {
        struct fetch_slot *s = &op->slots[i];
        // A refusal would use up all the fetches that wait. Such a follower names the partition again itself.
        bool is_done = is_settled(s) || (fetch_is_pipelined(op) && fetch_slot_is_turned_away(s));
        if (!answered || !is_done) {
            list_add_tail(answered && fetch_slot_has_records(s) ? &served : &op->session->pending,
                          &s->item->link);
        }
        s->item->slot = -1;
        release_read(s);
    }
    op->slots_count = 0;
    list_splice_tail(&op->session->pending, &served);
}
