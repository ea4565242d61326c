// SPDX-License-Identifier: Apache-2.0
// Keeps what clients were told of each partition, and fails where two things that were told do not fit.
#include "tests/sim/check/ledger.h"

#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/record/batch.h"
#include "tests/sim/check/reference.h"

#define OFFSETS_MAX (1 << 22) // more than all clients of a run write to a partition

struct sim_ledger {
    struct sim *sim;
    struct ledger_partition **list; // in order of appearance
    size_t count, cap;
    struct hmap by_id;          // topic id with the index folded in
    struct hmap sent_ms;        // when a batch was sent, by client, partition and first number (boxed)
    bool rotted[SIM_NODES_MAX]; // a disk of this broker has given wrong bytes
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

void sim_ledger_free(struct sim_ledger *l)
{
    for (size_t i = 0; i < l->count; i++) {
        drop_boxes(&l->list[i]->sent);
        free(l->list[i]->slots);
        free(l->list[i]->cuts);
        free(l->list[i]);
    }
    free(l->list);
    hmap_fini(&l->by_id);
    drop_boxes(&l->sent_ms);
    free(l);
}

static uint64_t now_ms(const struct sim_ledger *l)
{
    return world_now(l->sim->world) / 1000;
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

// Does this broker hold it, as far as is known? A log may be written before its topic is seen here.
static bool may_hold(const struct sim_ledger *l, const struct ledger_partition *p, const struct sim_node *n)
{
    const struct image *img = sim_reference_image(sim_checks_reference(l->sim->checks));
    const struct image_partition *ip = image_partition(img, p->topic_id, p->partition);
    return !ip || partition_has_replica(ip, n->id);
}

// A partition may be made on a disk that rots already.
static bool is_on_rotten_disk(const struct sim_ledger *l, const struct ledger_partition *p)
{
    for (unsigned i = 0; i < sim_cluster_count(l->sim->cluster); i++)
        if (l->rotted[i] && may_hold(l, p, sim_cluster_node(l->sim->cluster, i)))
            return true;
    return false;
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
    p->rotted = is_on_rotten_disk(l, p);
    p->rotted_ms = p->rotted ? now_ms(l) : 0;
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

struct ledger_partition *sim_ledger_add(struct sim_ledger *l, const struct image_topic *t, int32_t partition)
{
    char name[32];
    (void)snprintf(name, sizeof name, SLICE_FMT, SLICE_ARG(topic_name(t)));
    return get(l, &(struct sim_note){.topic = name, .topic_id = topic_id(t), .partition = partition});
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
    if (offset < OFFSETS_MAX)
        return false;
    if (!p->rotted)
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
bool sim_ledger_may_be_lost(const struct ledger_partition *p, const struct ledger_slot *slot)
{
    if (p->disk_ms && p->disk_ms >= slot->since_ms)
        return true;
    bool promised = (slot->flags & (SLOT_ACKED | SLOT_FLUSHED)) == (SLOT_ACKED | SLOT_FLUSHED);
    return !promised && p->machine_ms && p->machine_ms >= slot->since_ms;
}

void sim_ledger_lost(struct ledger_partition *p, uint64_t since_ms)
{
    if (since_ms > p->lost_ms)
        p->lost_ms = since_ms;
}

void sim_ledger_check_told(struct sim_ledger *l, const struct ledger_partition *p,
                           const struct ledger_slot *slot)
{
    // A topic that flushes serves a record while its sync is under way, and has promised nothing yet.
    if ((slot->flags & SLOT_ACKED) || !plan_topic_is_flushed(l->sim->plan, p->topic))
        sim_ledger_lost(sim_ledger_find(l, p->topic_id, p->partition), slot->since_ms);
    struct ledger_partition without = *p;
    without.disk_ms = 0;
    if (p->told_ms >= p->disk_ms || sim_ledger_may_be_lost(&without, slot))
        return;
    sim_fail(
        l->sim, "loss-is-reported",
        "%s-%d: client %d's number %llu, which was %s, is gone since the disk of node %d was changed, and no "
        "line of its log said so",
        p->topic, p->partition, slot->client, (unsigned long long)slot->number,
        slot->flags & SLOT_ACKED ? "acknowledged" : "read", p->disk_node->id);
}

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

// Another record than known stands at `offset`: what was there and behind it must have been allowed to go.
static void cut(struct sim_ledger *l, struct ledger_partition *p, log_offset offset, leader_epoch epoch,
                const char *told)
{
    struct ledger_slot *was = slot_at(p, offset);
    // A disk that still returns wrong bytes can cost what was written since it began to, but not in silence.
    if (p->rotted && p->told_ms >= was->since_ms && p->disk_ms < was->since_ms)
        p->disk_ms = p->told_ms;
    if (!sim_ledger_may_be_lost(p, was) || (epoch >= 0 && was->epoch >= 0 && epoch <= was->epoch))
        sim_fail(
            l->sim, name_of(was),
            "%s-%d offset %lld: %s another record than client %d's number %llu of epoch %d, which %s, in "
            "epoch %d",
            p->topic, p->partition, (long long)offset, told, was->client, (unsigned long long)was->number,
            was->epoch, was->flags & SLOT_ACKED ? "was acknowledged" : "was read", epoch);
    sim_ledger_check_told(l, p, was);
    remember_cut(p, offset, was->epoch);
    for (size_t i = (size_t)offset; i < p->count; i++) {
        struct ledger_slot *s = &p->slots[i];
        if (s->flags && sim_ledger_may_be_lost(p, s))
            *s = (struct ledger_slot){0};
    }
}

// The record is there in another epoch than it was read in: it was lost and sent again.
static void sent_again(struct sim_ledger *l, struct ledger_partition *p, log_offset offset,
                       leader_epoch epoch)
{
    const struct ledger_slot *was = slot_at(p, offset);
    if (!p->machine_ms || epoch < was->epoch)
        sim_fail(l->sim, "committed-prefix",
                 "%s-%d offset %lld: the leader epoch of a batch went from %d to %d", p->topic, p->partition,
                 (long long)offset, was->epoch, epoch);
    remember_cut(p, offset, was->epoch);
    for (size_t i = (size_t)offset + 1; i < p->count; i++)
        if (p->slots[i].flags && sim_ledger_may_be_lost(p, &p->slots[i]))
            p->slots[i] = (struct ledger_slot){0};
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
    *at = now_ms(l);
}

static uint64_t since(const struct sim_ledger *l)
{
    uint64_t now = now_ms(l);
    return now > LEDGER_DOUBT_MS ? now - LEDGER_DOUBT_MS : 0;
}

static void acked(struct sim_ledger *l, const struct sim_note *n)
{
    struct ledger_partition *p = get(l, n);
    const uint64_t *at = hmap_get_uuid(&l->sent_ms, sent_key(n));
    uint64_t from = since(l);
    if (at && (*at > from || n->producer_id < 0)) // a plain producer sends once: it is as old as its request
        from = *at;
    if (n->error != 0 || n->offset < 0 || n->acks == 0 || is_out_of_reach(l, p, n->offset))
        return;
    if ((plan_is_replicated(l->sim->plan) && n->acks != -1) || sim_ledger_is_outdated(p, n))
        return;
    p->replicas.filled |= p->replicas.isr;
    if (!p->served_us)
        p->served_us = world_now(l->sim->world);
    for (uint32_t i = 0; i < n->count; i++) {
        log_offset offset = n->offset + i;
        struct ledger_slot *s = slot_at(p, offset);
        struct ledger_slot late = {.since_ms = from, .flags = SLOT_ACKED};
        late.flags |= n->flushed ? SLOT_FLUSHED : 0;
        if (s->flags && !same(s, n->client, n->first + i, 0)) {
            // An answer that was long under way may tell of what a crash has taken since; what is known may
            // be newer.
            if (sim_ledger_may_be_lost(p, &late))
                continue;
            cut(l, p, offset, -1, "an answer to Produce puts there");
            *s = (struct ledger_slot){0};
        }
        if (!s->flags)
            *s = (struct ledger_slot){.client = n->client, .number = n->first + i, .epoch = -1};
        s->flags |= (uint8_t)(SLOT_ACKED | (n->flushed ? SLOT_FLUSHED : 0));
        s->since_ms = from > s->since_ms ? from : s->since_ms;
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
        *s = (struct ledger_slot){0};
    }
    if (s->flags && s->epoch >= 0 && s->epoch != epoch)
        sent_again(l, p, r->offset, epoch);
    if (!s->flags)
        *s = (struct ledger_slot){.client = r->client, .number = r->number};
    s->flags |= (uint8_t)(SLOT_READ | (n->client < 0 ? SLOT_FINAL : 0));
    s->sum = r->sum;
    s->epoch = epoch;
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
    if (!p || !p->rotted)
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
    if (sim_ledger_is_outdated(p, n))
        return;
    if (sim_ledger_is_rotten(l, n)) {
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
// An older disk brings back what was there before an earlier cut, in its epochs: they tell no order any more.
static void older_disk(struct ledger_partition *p)
{
    p->cuts_count = 0;
    for (size_t i = 0; i < p->count; i++)
        if (p->slots[i].flags && sim_ledger_may_be_lost(p, &p->slots[i]))
            p->slots[i].epoch = -1;
}

void sim_ledger_elected(struct sim_ledger *l, struct ledger_partition *p, leader_epoch epoch,
                        enum replica_damage loss)
{
    if (loss == DAMAGE_NONE)
        return;
    p->loss_epoch = epoch;
    p->machine_ms = now_ms(l);
    p->untraceable |= loss == DAMAGE_OLD_DISK;
    if (loss >= DAMAGE_OLD_DISK)
        p->disk_ms = p->told_ms = now_ms(l);
    older_disk(p); // as in Kafka, a power loss may also undo a truncation that was not flushed
}

// Something happened to a broker: to every partition that it holds a replica of.
enum harm { HARM_MACHINE, HARM_DISK };

static enum replica_damage damage_of(const struct sim_note *n, const struct image_partition *ip)
{
    if (n->kind == NOTE_DISK_CHANGED) {
        bool assigned = ip && !uuid_is_reserved(partition_directory_of(ip, n->node->id));
        return n->cause == CAUSE_WIPED && assigned ? DAMAGE_WIPED : DAMAGE_OLD_DISK;
    }
    return n->kind == NOTE_FAULT && n->node->running && !n->node->stopping ? DAMAGE_UNFLUSHED
                                                                           : DAMAGE_POSSIBLE;
}

static void harm(struct sim_ledger *l, const struct sim_note *n, enum harm how)
{
    if (!n->node || !(n->node->roles & SIM_BROKER))
        return;
    const struct image *img = sim_reference_image(sim_checks_reference(l->sim->checks));
    l->rotted[n->node->index] |= how == HARM_DISK && n->cause == CAUSE_ROTTED;
    for (size_t i = 0; i < l->count; i++) {
        struct ledger_partition *p = l->list[i];
        const struct image_partition *ip = image_partition(img, p->topic_id, p->partition);
        if (!may_hold(l, p, n->node))
            continue;
        if (plan_is_replicated(l->sim->plan)) {
            if (how == HARM_MACHINE && l->sim->plan->syncs && sim_topic_syncs(l->sim, p->topic))
                continue; // every replica has synced what is committed
            if (how == HARM_DISK && n->cause == CAUSE_RESTORED)
                replica_set_restore(&p->replicas, n->node->id);
            replica_set_damage(&p->replicas, img, n->node->id, damage_of(n, ip));
            continue;
        }
        p->machine_ms = now_ms(l);
        if (how == HARM_DISK) {
            bool known = p->disk_ms && p->told_ms >= p->disk_ms; // what went with an earlier disk
            p->disk_ms = now_ms(l);
            p->disk_node = n->node;
            p->rotted = p->rotted || n->cause == CAUSE_ROTTED;
            if (p->rotted && !p->rotted_ms)
                p->rotted_ms = now_ms(l);
            if (n->cause == CAUSE_RESTORED)
                older_disk(p);
            // Nothing on an older disk tells that it is one; and where the controllers never came to know in
            // which directory the log is, an empty disk does not tell that one was there.
            bool unassigned =
                n->cause == CAUSE_WIPED && ip && uuid_is_reserved(partition_directory_of(ip, n->node->id));
            p->untraceable |= n->cause == CAUSE_RESTORED || unassigned;
            if (n->cause == CAUSE_RESTORED || unassigned || known)
                p->told_ms = now_ms(l);
        }
    }
}

// The name of this partition, and not of one whose number goes on.
static bool names(const char *text, const struct ledger_partition *p)
{
    char name[64];
    int len = snprintf(name, sizeof name, "%s-%d", p->topic, p->partition);
    for (const char *at = text; (at = strstr(at, name)) != NULL; at++)
        if (at[len] < '0' || at[len] > '9')
            return true;
    return false;
}

// A line that tells of loss: of a partition by its name, or of a whole directory of a broker that holds it.
static void told(struct sim_ledger *l, const struct sim_note *n)
{
    if (n->error > LOG_LEVEL_WARN || !n->node || !n->text)
        return;
    bool directory = strncmp(n->text, "log: log directory", 18) == 0;
    // What a broker finds no more when it starts may have been in a directory that could not be opened.
    if (directory && strstr(n->text, "offline"))
        harm(l, n, HARM_MACHINE);
    else if (strstr(n->text, "replica's log directory is missing") && !plan_is_replicated(l->sim->plan))
        harm(l, n, HARM_DISK);
    for (size_t i = 0; i < l->count; i++) {
        struct ledger_partition *p = l->list[i];
        if (may_hold(l, p, n->node) && (directory || names(n->text, p)))
            p->told_ms = now_ms(l);
        if (strstr(n->text, "log is missing") && names(n->text, p))
            replica_set_report_missing(&p->replicas, n->node->id);
    }
}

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
            p->deleted_ms = now_ms(l);
            for (size_t k = 0; k < p->count && (log_offset)k < a->offset; k++)
                if (p->slots[k].flags & SLOT_ACKED)
                    p->slots[k].flags |= SLOT_DELETED;
        }
    }
}

void sim_ledger_note(struct sim_ledger *l, const struct sim_note *n)
{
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
    case NOTE_NODE_DOWN:
        // What a failed write or sync did not bring to the disk is gone from the page cache as well.
        if (n->cause != CAUSE_ORDERLY && n->cause != CAUSE_PROCESS)
            harm(l, n, HARM_MACHINE);
        break;
    case NOTE_LOG:
        told(l, n);
        break;
    case NOTE_READ_ERROR:
        if (n->error == KE_CORRUPT_MESSAGE || n->error == KE_KAFKA_STORAGE_ERROR)
            get(l, n)->told_ms = now_ms(l);
        break;
    case NOTE_DISK_CHANGED:
        harm(l, n, HARM_DISK);
        break;
    case NOTE_ADMIN_ANSWER:
        records_deleted(l, n);
        break;
    case NOTE_FAULT:
        if (n->event && n->event->kind == PLAN_POWER) // also of a machine whose process is down
            harm(l, n, HARM_MACHINE);
        break;
    default:
        break;
    }
}
