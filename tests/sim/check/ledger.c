// SPDX-License-Identifier: Apache-2.0
// Keeps what clients were told of each partition, and fails where two things that were told do not fit.
#include "tests/sim/check/ledger_priv.h"

#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/record/batch.h"

// An answer to acks=1 from a leader with followers.
struct ledger_early_ack {
    struct ledger_early_ack *next;
    struct sim_note answer; // without its pointers
    uint64_t since_ms;
};

struct sim_ledger *sim_ledger_new(struct sim *s)
{
    struct sim_ledger *l = calloc(1, sizeof *l);
    MUST(l != NULL);
    l->sim = s;
    hmap_init(&l->by_id, HMAP_UUID);
    hmap_init(&l->sent_ms, HMAP_UUID);
    return l;
}

static void drop_boxes(struct hmap *m)
{
    const struct hmap_slot *slot;
    size_t at = 0;
    while ((slot = hmap_next(m, &at)) != NULL)
        mem_free(slot->value);
    hmap_fini(m);
}

static void free_partition(struct ledger_partition *p)
{
    for (struct ledger_loss *loss = p->losses, *next; loss; loss = next) {
        next = loss->next;
        free(loss);
    }
    for (struct ledger_early_ack *ack = p->early_acks, *next; ack; ack = next) {
        next = ack->next;
        free(ack);
    }
    drop_boxes(&p->sent);
    free(p->slots);
    free(p->cuts);
    free(p->commits);
    free(p);
}

void sim_ledger_free(struct sim_ledger *l)
{
    for (size_t i = 0; i < l->count; i++)
        free_partition(l->list[i]);
    free(l->list);
    hmap_fini(&l->by_id);
    drop_boxes(&l->sent_ms);
    free(l);
}

// ---- partitions -----------------------------------------------------------------------------------------
static struct uuid fold(struct uuid id, uint64_t a, uint64_t b)
{
    for (int i = 0; i < 8; i++) {
        id.b[i] ^= (uint8_t)(a >> (8 * i));
        id.b[8 + i] ^= (uint8_t)(b >> (8 * i));
    }
    return id;
}

struct ledger_partition *sim_ledger_find(struct sim_ledger *l, struct uuid topic_id, int32_t partition)
{
    return hmap_get_uuid(&l->by_id, fold(topic_id, (uint64_t)partition + 1, 0));
}

static struct ledger_partition *get(struct sim_ledger *l, const struct sim_note *n)
{
    struct ledger_partition *p = sim_ledger_find(l, n->topic_id, n->partition);
    if (p)
        return p;
    p = calloc(1, sizeof *p);
    MUST(p != NULL);
    p->topic_id = n->topic_id;
    p->partition = n->partition;
    p->final_start = p->final_end = -1;
    p->rots_from = p->rotted_from = INT64_MAX;
    p->made_ms = ledger__now_ms(l);
    (void)snprintf(p->topic, sizeof p->topic, "%s", n->topic ? n->topic : "");
    hmap_init(&p->sent, HMAP_U64);
    if (l->count == l->cap) {
        l->cap = l->cap ? l->cap * 2 : 64;
        l->list = realloc(l->list, l->cap * sizeof(*l->list));
        MUST(l->list != NULL);
    }
    l->list[l->count++] = p;
    (void)hmap_put_uuid(&l->by_id, fold(n->topic_id, (uint64_t)n->partition + 1, 0), p);
    return p;
}

struct ledger_partition *sim_ledger_named(struct sim_ledger *l, const char *topic, struct uuid topic_id,
                                          int32_t partition)
{
    struct ledger_partition *p = sim_ledger_find(l, topic_id, partition);
    return p ? p : get(l, &(struct sim_note){.topic = topic, .topic_id = topic_id, .partition = partition});
}

struct ledger_partition *sim_ledger_add(struct sim_ledger *l, const struct image_topic *t, int32_t partition)
{
    char name[32];
    (void)snprintf(name, sizeof name, SLICE_FMT, SLICE_ARG(topic_name(t)));
    return sim_ledger_named(l, name, topic_id(t), partition);
}

size_t sim_ledger_count(const struct sim_ledger *l)
{
    return l->count;
}

struct ledger_partition *sim_ledger_at(struct sim_ledger *l, size_t i)
{
    return l->list[i];
}

// The offset of a batch has no checksum: on a rotten disk a log may go on anywhere, elsewhere it never comes
// so far.
static bool is_out_of_reach(const struct sim_ledger *l, const struct ledger_partition *p, log_offset offset)
{
    if (offset < LEDGER_OFFSETS_MAX)
        return false;
    if (!ledger_has_rotted(p) || !sim_excused(l->sim, EXCUSE_ONLY_DISK_ROTS))
        sim_fail(l->sim, "offsets-dense", "%s-%d: offset %lld was told, and nobody wrote so much", p->topic,
                 p->partition, (long long)offset);
    return true;
}

static struct ledger_slot *slot_at(struct ledger_partition *p, log_offset offset)
{
    size_t i = (size_t)offset;
    if (i >= p->cap) {
        size_t cap = i * 2 + 64;
        p->slots = realloc(p->slots, cap * sizeof *p->slots);
        MUST(p->slots != NULL);
        memset(p->slots + p->cap, 0, (cap - p->cap) * sizeof *p->slots);
        p->cap = cap;
    }
    if (i >= p->count)
        p->count = i + 1;
    return &p->slots[i];
}

// ---- loss -----------------------------------------------------------------------------------------------
static const char *name_of(const struct ledger_slot *slot)
{
    return slot->flags & SLOT_ACKED ? "acked-is-durable" : "committed-prefix";
}

static void remember_cut(struct ledger_partition *p, log_offset offset, leader_epoch before)
{
    p->cuts = realloc(p->cuts, (p->cuts_count + 1) * sizeof *p->cuts);
    MUST(p->cuts != NULL);
    p->cuts[p->cuts_count++] = (struct ledger_cut){.offset = offset, .before = before};
}

// Forgets the records from `offset` on that a loss may have taken.
static void drop_lost(struct sim_ledger *l, struct ledger_partition *p, log_offset offset)
{
    for (log_offset at = offset; (size_t)at < p->count; at++) {
        struct ledger_slot *s = &p->slots[at];
        enum excuse why = s->flags ? sim_ledger_excuse(p, at, s) : EXCUSE_NONE;
        if (!sim_excused(l->sim, why))
            continue;
        sim_count(l->sim, SUBJECT_RECORDS, why, (s->flags & SLOT_ACKED) != 0);
        *s = (struct ledger_slot){0};
    }
}

// Another record than known stands at `offset`: what was there and behind it must have been allowed to go.
static void cut(struct sim_ledger *l, struct ledger_partition *p, log_offset offset, leader_epoch epoch,
                const char *told)
{
    struct ledger_slot *was = slot_at(p, offset);
    if (sim_ledger_excuse(p, offset, was) == EXCUSE_NONE ||
        (epoch >= 0 && was->epoch >= 0 && epoch <= was->epoch))
        sim_fail(
            l->sim, name_of(was),
            "%s-%d offset %lld: %s another record than client %d's number %llu of epoch %d, which %s, in "
            "epoch %d",
            p->topic, p->partition, (long long)offset, told, was->client, (unsigned long long)was->number,
            was->epoch, was->flags & SLOT_ACKED ? "was acknowledged" : "was read", epoch);
    sim_ledger_is_gone(l, p, offset);
    remember_cut(p, offset, was->epoch);
    drop_lost(l, p, offset);
}

// The record is there in another epoch than it was read in: it was lost and sent again.
static void sent_again(struct sim_ledger *l, struct ledger_partition *p, log_offset offset,
                       leader_epoch epoch)
{
    const struct ledger_slot *was = slot_at(p, offset);
    const struct ledger_loss *loss = sim_ledger_loss_since(p, offset, was->epoch_ms);
    if (!loss || !sim_excused(l->sim, loss->why) || epoch < was->epoch)
        sim_fail(l->sim, "committed-prefix",
                 "%s-%d offset %lld: the leader epoch of a batch went from %d to %d", p->topic, p->partition,
                 (long long)offset, was->epoch, epoch);
    remember_cut(p, offset, was->epoch);
    drop_lost(l, p, offset + 1);
}

static bool same(const struct ledger_slot *slot, int32_t client, uint64_t number, uint32_t sum)
{
    return slot->client == client && slot->number == number && (!slot->sum || !sum || slot->sum == sum);
}

// ---- what clients are told ------------------------------------------------------------------------------
static struct uuid sent_key(const struct sim_note *n)
{
    return fold(n->topic_id, ((uint64_t)n->partition << 32) | (uint32_t)(n->client + 1), n->first + 1);
}

static void sent(struct sim_ledger *l, const struct sim_note *n)
{
    struct ledger_partition *p = get(l, n);
    uint64_t *next = hmap_get_u64(&p->sent, (uint64_t)(uint32_t)n->client + 1);
    if (!next) {
        next = mem_zalloc(sizeof *next);
        (void)hmap_put_u64(&p->sent, (uint64_t)(uint32_t)n->client + 1, next);
    }
    if (n->first + n->count > *next)
        *next = n->first + n->count;
    uint64_t *at = hmap_get_uuid(&l->sent_ms, sent_key(n));
    if (!at) {
        at = mem_zalloc(sizeof *at);
        (void)hmap_put_uuid(&l->sent_ms, sent_key(n), at);
    }
    *at = ledger__now_ms(l);
}

static uint64_t since(const struct sim_ledger *l)
{
    uint64_t now = ledger__now_ms(l);
    return now > LEDGER_DOUBT_MS ? now - LEDGER_DOUBT_MS : 0;
}

static void fill_acked(struct sim_ledger *l, struct ledger_partition *p, const struct sim_note *n,
                       uint64_t since_ms)
{
    const struct ledger_slot late = {.since_ms = since_ms,
                                     .flags = (uint8_t)(SLOT_ACKED | (n->flushed ? SLOT_FLUSHED : 0))};
    p->replicas.filled |= p->replicas.isr;
    if (!p->served_us)
        p->served_us = world_now(l->sim->world);
    for (uint32_t i = 0; i < n->count; i++) {
        log_offset offset = n->offset + i;
        struct ledger_slot *s = slot_at(p, offset);
        if (s->flags && !same(s, n->client, n->first + i, 0)) {
            // An answer that was long under way may tell of what a crash has taken since; what is known may
            // be newer.
            enum excuse why = sim_ledger_excuse(p, offset, &late);
            if (why != EXCUSE_NONE) {
                sim_count(l->sim, SUBJECT_RECORDS, why, 1);
                continue;
            }
            cut(l, p, offset, -1, "an answer to Produce puts there");
        }
        if (!s->flags)
            *s = (struct ledger_slot){.client = n->client, .number = n->first + i, .epoch = -1};
        s->flags |= late.flags;
        s->since_ms = since_ms > s->since_ms ? since_ms : s->since_ms;
    }
}

// Whether every change of leader since this answer to acks=1 was planned. A mirror's cut takes records too.
static bool is_promised(const struct sim_ledger *l, const struct ledger_partition *p,
                        const struct sim_note *answer)
{
    return !l->has_hidden_fault && !l->sim->plan->mirror && p->unplanned_epoch <= answer->asked_epoch;
}

void ledger__settle_acks(struct sim_ledger *l, struct ledger_partition *p)
{
    for (struct ledger_early_ack **at = &p->early_acks, *ack; (ack = *at) != NULL;) {
        const struct sim_note *n = &ack->answer;
        if (n->offset + n->count > p->committed) {
            at = &ack->next;
            continue;
        }
        if ((p->commits[n->offset].epoch == n->asked_epoch || is_promised(l, p, n)) &&
            !sim_ledger_outdated_by(p, n))
            fill_acked(l, p, n, ack->since_ms);
        else
            sim_count(l->sim, SUBJECT_RECORDS, EXCUSE_ACKS_1, n->count);
        *at = ack->next;
        free(ack);
    }
}

static void acked(struct sim_ledger *l, const struct sim_note *n)
{
    struct ledger_partition *p = get(l, n);
    const uint64_t *at = hmap_get_uuid(&l->sent_ms, sent_key(n));
    uint64_t from = since(l);
    if (at && (*at > from || n->producer_id < 0)) // a plain producer sends once: it is as old as its request
        from = *at;
    if (n->error != 0 || n->offset < 0 || n->acks == 0)
        return;
    const struct ledger_loss *outdated = sim_ledger_outdated_by(p, n);
    if (is_out_of_reach(l, p, n->offset)) {
        sim_count(l->sim, SUBJECT_RECORDS, EXCUSE_ONLY_DISK_ROTS, n->count);
    } else if (outdated) {
        sim_count(l->sim, SUBJECT_RECORDS, outdated->why, outdated->why != EXCUSE_NONE ? n->count : 0);
    } else if (plan_is_replicated(l->sim->plan) && n->acks != -1) {
        struct ledger_early_ack *ack = malloc(sizeof *ack);
        MUST(ack != NULL);
        *ack = (struct ledger_early_ack){.next = p->early_acks, .answer = *n, .since_ms = from};
        ack->answer.flushed = false; // only the leader has synced it
        p->early_acks = ack;
        ledger__settle_acks(l, p);
    } else {
        fill_acked(l, p, n, from);
    }
}

void sim_ledger_count_records(struct sim_ledger *l, const struct ledger_partition *p, enum excuse otherwise)
{
    for (log_offset at = p->deleted_to; (size_t)at < p->count; at++) {
        enum excuse why = sim_ledger_excuse(p, at, &p->slots[at]);
        if (p->slots[at].flags & SLOT_ACKED)
            sim_count(l->sim, SUBJECT_RECORDS, why != EXCUSE_NONE ? why : otherwise, 1);
    }
    for (const struct ledger_early_ack *ack = p->early_acks; ack; ack = ack->next) {
        if (otherwise == EXCUSE_NONE && is_promised(l, p, &ack->answer))
            sim_fail(
                l->sim, "acked-is-durable",
                "%s-%d offset %lld was acknowledged with acks=1 and is gone, although no leader has failed",
                p->topic, p->partition, (long long)ack->answer.offset);
        sim_count(l->sim, SUBJECT_RECORDS, EXCUSE_ACKS_1, ack->answer.count);
    }
}

static bool was_sent_to(const struct ledger_partition *p, const struct sim_record *r)
{
    const uint64_t *next = hmap_get_u64(&p->sent, (uint64_t)(uint32_t)r->client + 1);
    return r->client >= 0 && r->partition == p->partition && next && r->number < *next;
}

// A mirror may have brought it from any topic of this name that either site has had.
static bool was_mirrored(struct sim_ledger *l, const struct ledger_partition *p, const struct sim_record *r)
{
    struct sim_ledger *sites[] = {sim_checks_ledger(l->sim->peer->checks), l};
    for (size_t site = 0; site < 2; site++)
        for (size_t i = 0; i < sim_ledger_count(sites[site]); i++)
            if (strcmp(sim_ledger_at(sites[site], i)->topic, p->topic) == 0 &&
                was_sent_to(sim_ledger_at(sites[site], i), r))
                return true;
    return false;
}

static void check_known(struct sim_ledger *l, const struct ledger_partition *p, const struct sim_record *r)
{
    if (!was_sent_to(p, r) && !(l->sim->peer && was_mirrored(l, p, r)))
        sim_fail(
            l->sim, "acked-is-durable",
            "%s-%d offset %lld holds a record that nobody sent there (client %d, partition %d, number %llu)",
            p->topic, p->partition, (long long)r->offset, r->client, r->partition,
            (unsigned long long)r->number);
}

// The cut that took what stood there in this epoch; NULL: none did.
static const struct ledger_cut *cut_before(const struct ledger_partition *p, log_offset offset,
                                           leader_epoch epoch)
{
    for (size_t i = 0; i < p->cuts_count; i++)
        if (offset >= p->cuts[i].offset && p->cuts[i].before >= 0 && epoch <= p->cuts[i].before)
            return &p->cuts[i];
    return NULL;
}

static void read_one(struct sim_ledger *l, struct ledger_partition *p, const struct sim_note *n,
                     const struct sim_record *r, leader_epoch epoch)
{
    if (!l->sim->plan->mirror || !batch_is_control(n->bytes.data))
        check_known(l, p, r);
    struct ledger_slot *s = slot_at(p, r->offset);
    if (s->flags && !same(s, r->client, r->number, r->sum)) {
        cut(l, p, r->offset, epoch, n->client < 0 ? "the last reader finds" : "a reader finds");
    }
    if (s->flags && s->epoch >= 0 && s->epoch != epoch)
        sent_again(l, p, r->offset, epoch);
    if (!s->flags)
        *s = (struct ledger_slot){.client = r->client, .number = r->number};
    s->flags |= (uint8_t)(SLOT_READ | (n->client < 0 ? SLOT_FINAL : 0));
    s->sum = r->sum;
    s->epoch = epoch;
    s->epoch_ms = since(l);
    s->since_ms = since(l) > s->since_ms ? since(l) : s->since_ms;
    const struct ledger_cut *gone = cut_before(p, r->offset, epoch);
    if (gone)
        sim_fail(l->sim, "committed-prefix",
                 "%s-%d: offset %lld is back in epoch %d, although a crash cut the log at %lld in epoch %d",
                 p->topic, p->partition, (long long)r->offset, epoch, (long long)gone->offset, gone->before);
}

bool sim_ledger_is_rotten(struct sim_ledger *l, const struct sim_note *read)
{
    struct ledger_partition *p = sim_ledger_find(l, read->topic_id, read->partition);
    size_t count;
    const struct sim_record *list = sim_checks_records(l->sim->checks, &count);
    if (!p || !ledger_has_rotted(p))
        return false;
    leader_epoch epoch = batch_leader_epoch(read->bytes.data);
    for (size_t i = 0; i < count; i++) {
        const struct sim_record *r = &list[i];
        if (r->offset < 0 || r->offset >= read->high_watermark || is_out_of_reach(l, p, r->offset))
            return true;
        const struct ledger_slot *s = slot_at(p, r->offset);
        if (s->flags && (!same(s, r->client, r->number, r->sum) || (s->epoch >= 0 && s->epoch != epoch)))
            return true;
        if (cut_before(p, r->offset, epoch))
            return true;
    }
    return false;
}

// What the last reader finds is there, though it may have been written again in another epoch after the disk
// gave wrong bytes.
static void found_again(struct ledger_partition *p, const struct sim_record *list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const struct sim_record *r = &list[i];
        struct ledger_slot *s = r->offset >= 0 && (size_t)r->offset < p->count ? &p->slots[r->offset] : NULL;
        if (s && s->flags && same(s, r->client, r->number, r->sum))
            s->flags |= SLOT_FINAL;
    }
}

static void was_read(struct sim_ledger *l, const struct sim_note *n)
{
    struct ledger_partition *p = get(l, n);
    size_t count;
    const struct sim_record *list = sim_checks_records(l->sim->checks, &count);
    const struct sim_record marker = {.offset = n->offset, .client = -1, .sum = 1};
    if (l->sim->plan->mirror && batch_is_control(n->bytes.data)) { // of a promotion
        list = &marker;
        count = 1;
    }
    if (sim_ledger_outdated_by(p, n))
        return;
    if (sim_ledger_is_rotten(l, n) && sim_excused(l->sim, EXCUSE_ONLY_DISK_ROTS)) {
        if (n->client < 0)
            found_again(p, list, count);
        return;
    }
    for (size_t i = 0; i < count; i++)
        read_one(l, p, n, &list[i], batch_leader_epoch(n->bytes.data));
    if (n->client >= 0 || count == 0)
        return;
    if (p->final_start < 0)
        p->final_start = n->log_start;
    p->final_end = batch_next_offset(n->bytes.data);
}

// ---- what happens ---------------------------------------------------------------------------------------
// What a DeleteRecords asked for, or how far it says that it came. It names no topic id: a broker that does
// not know yet that the topic was made again deletes from the old one.
static void records_deleted(struct sim_ledger *l, const struct sim_note *n)
{
    const struct sim_admin *a = n->admin;
    if (a->kind != ADMIN_RECORDS || a->offset < 0)
        return;
    for (size_t i = 0; i < l->count; i++) {
        struct ledger_partition *p = l->list[i];
        if (p->partition != a->partition || strcmp(p->topic, a->topic) != 0)
            continue;
        p->deleted_to = a->offset > p->deleted_to ? a->offset : p->deleted_to;
        bool known = p->served_us && p->served_us < a->asked_us;
        if (n->error == 0 && known && a->offset > p->surely_deleted && uuid_equal(p->topic_id, a->topic_id)) {
            p->surely_deleted = a->offset;
            p->deleted_ms = ledger__now_ms(l);
            for (size_t k = 0; k < p->count && (log_offset)k < a->offset; k++)
                if (p->slots[k].flags & SLOT_ACKED)
                    p->slots[k].flags |= SLOT_DELETED;
        }
    }
}

// The metadata shows which leaders a crash has deposed, and a stop or a delay may cost nothing. Any other
// fault can make the controller replace a leader that stays in sync, as for a full disk or a broken link.
static bool is_hidden_fault(enum plan_kind k)
{
    return plan_kind_is_fault(k) && k != PLAN_CRASH && k != PLAN_POWER && k != PLAN_CRASH_AT_CALL &&
           k != PLAN_STOP && k != PLAN_LINK_DELAY && k != PLAN_SLOW_DISK;
}

void sim_ledger_note(struct sim_ledger *l, const struct sim_note *n)
{
    l->has_hidden_fault |= n->kind == NOTE_FAULT && n->event && is_hidden_fault(n->event->kind);
    switch (n->kind) {
    case NOTE_PRODUCE_SENT:
        sent(l, n);
        break;
    case NOTE_PRODUCE_ANSWER:
        acked(l, n);
        break;
    case NOTE_READ:
        was_read(l, n);
        break;
    case NOTE_READ_ERROR:
        if (n->error == KE_CORRUPT_MESSAGE || n->error == KE_KAFKA_STORAGE_ERROR)
            get(l, n)->told_ms = ledger__now_ms(l);
        break;

    case NOTE_ADMIN_ANSWER:
        records_deleted(l, n);
        break;
    default:
        ledger__note_fault(l, n);
        break;
    }
}
