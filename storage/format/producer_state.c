// SPDX-License-Identifier: Apache-2.0
// Sequences, epochs and open transactions of a partition's producers.
#include "storage/format/producer_state.h"
#include "core/base/assert.h"
#include "core/base/budget.h"
#include "core/base/hmap.h"
#include "core/base/list.h"
#include "core/base/mem.h"
#include "core/record/batch.h"
#include "storage/format/first_batches.h"

struct producer_slot {
    struct producer_entry e; // first: the public part
    unsigned index;          // in `list`
    struct list_node link;   // in `open`, in `spent` or in no list
};

// A producer whose first batch of a transaction awaits the coordinator's confirmation.
struct verification {
    producer_guard guard;
    time_ms started;
    int32_t lowest_sequence; // seen in `epoch`; a later batch must not overtake one that has to be retried
    int16_t epoch;
    bool bumps_epoch; // transaction version 2
};

#define DECIDED_PRUNE_MIN 256
#define PRODUCER_BYTES 320      // of a slot, with its places in the map and the array
#define VERIFICATION_BYTES 128  // the same
#define PRODUCERS_FEW 32        // a partition can have this many whatever the budget says
#define PRODUCERS_MANY 1024     // a partition with so many leaves the last quarter of the share to others
#define PRODUCERS_MAX 250000    // of a partition, even if there is memory
#define IDLE_MS 600000          // five times the default delivery.timeout.ms
#define SWEEP_MS 10000          // between the sweeps that refusals cause
#define SPENT_PER_NEW 2         // forgotten for a new producer, so that their number falls
#define OLDEST_SAMPLES 32       // producers compared to find an old one
#define VERIFICATIONS_KEPT 8192 // the newest ones, once there are twice as many

// A transaction that was decided by a marker which may not have reached the high watermark yet.
struct decided_txn {
    log_offset first; // first offset of the transaction
    log_offset last;  // of the marker
};

struct producer_states {
    struct hmap by_id;           // producer id -> struct producer_slot
    struct producer_slot **list; // the same in an array; order changes when one is removed
    unsigned count, cap;         // used, room
    struct list open;            // slots with an open transaction, by first offset
    struct list spent;           // slots whose only transaction here has ended, oldest first
    struct hmap verifications;   // producer id -> struct verification
    struct first_batches first_batches;
    producer_guard last_guard;
    struct decided_txn *decided; // in order of their markers
    unsigned decided_count, decided_cap;
    struct budget_share *budget; // NULL: no limit
    uint64_t replaced;           // producers that gave way; moves the samples on
    time_ms swept;               // when idle producers were last looked for
};

struct producer_states *producer_states_new(void)
{
    struct producer_states *p = mem_zalloc(sizeof(*p));
    hmap_init_for_peers(&p->by_id, HMAP_U64);
    hmap_init_for_peers(&p->verifications, HMAP_U64);
    first_batches_init(&p->first_batches);
    list_init(&p->open);
    list_init(&p->spent);
    return p;
}

void producer_states_set_budget(struct producer_states *p, struct budget_share *share)
{
    MUST(p->count == 0);
    p->budget = share;
}

static bool is_short_of_memory(const struct producer_states *p)
{
    return p->budget && !budget_has_room(p->budget, p->budget->limit / 4);
}

static void drop_verification(struct producer_states *p, int64_t producer_id)
{
    struct verification *v = hmap_remove_u64(&p->verifications, (uint64_t)producer_id);
    if (v)
        budget_add(p->budget, -VERIFICATION_BYTES);
    mem_free(v);
}

static void drop_verifications(struct producer_states *p, time_ms started_until, producer_guard guard_until)
{
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&p->verifications, &at));) {
        const struct verification *v = slot->value;
        if (v->started <= started_until || v->guard <= guard_until)
            drop_verification(p, (int64_t)slot->key.u64);
    }
}

void producer_states_clear(struct producer_states *p)
{
    for (unsigned i = 0; i < p->count; i++)
        mem_free(p->list[i]);
    hmap_fini(&p->by_id);
    hmap_init_for_peers(&p->by_id, HMAP_U64);
    budget_add(p->budget, -(int64_t)p->count * PRODUCER_BYTES);
    drop_verifications(p, INT64_MAX, PRODUCER_GUARD_NONE);
    first_batches_expire(&p->first_batches, p->budget, INT64_MAX);
    list_init(&p->open);
    list_init(&p->spent);
    p->count = p->decided_count = 0;
}

void producer_states_free(struct producer_states *p)
{
    if (!p)
        return;
    producer_states_clear(p);
    hmap_fini(&p->by_id);
    hmap_fini(&p->verifications);
    first_batches_fini(&p->first_batches);
    mem_free(p->list);
    mem_free(p->decided);
    mem_free(p);
}

// ---- entries ----------------------------------------------------------------------------------------------
const struct producer_entry *producer_states_find(const struct producer_states *p, int64_t producer_id)
{
    struct producer_slot *s = hmap_get_u64(&p->by_id, (uint64_t)producer_id);
    return s ? &s->e : NULL;
}

static struct producer_entry *obtain(struct producer_states *p, int64_t producer_id, int16_t epoch)
{
    struct producer_slot *s = hmap_get_u64(&p->by_id, (uint64_t)producer_id);
    if (s)
        return &s->e;
    if (p->count == p->cap) {
        p->cap = p->cap ? p->cap * 2 : 4;
        p->list = mem_realloc(p->list, p->cap * sizeof(*p->list));
    }
    s = mem_zalloc(sizeof(*s));
    budget_add(p->budget, PRODUCER_BYTES);
    s->index = p->count;
    s->e.producer_id = producer_id;
    s->e.producer_epoch = epoch;
    s->e.coordinator_epoch = -1;
    s->e.txn_first_offset = -1;
    s->e.last_timestamp = -1;
    s->e.silent_since = PRODUCER_ACTIVE;
    p->list[p->count++] = s;
    (void)hmap_put_u64(&p->by_id, (uint64_t)producer_id, s);
    return &s->e;
}

static void forget(struct producer_states *p, struct producer_slot *s)
{
    struct producer_slot *last = p->list[--p->count];
    p->list[s->index] = last;
    last->index = s->index;
    list_remove(&s->link);
    (void)hmap_remove_u64(&p->by_id, (uint64_t)s->e.producer_id);
    budget_add(p->budget, -PRODUCER_BYTES);
    mem_free(s);
}

static log_offset last_offset_of(const struct producer_slot *s)
{
    return s->e.batches_count > 0 ? s->e.batches[s->e.batches_count - 1].last_offset : INT64_MAX;
}

static bool is_crowded(const struct producer_states *p)
{
    return p->count >= PRODUCERS_MAX || (p->count >= PRODUCERS_FEW && is_short_of_memory(p));
}

// Whether producers that are done should go. That begins well before any is refused.
static bool needs_room(const struct producer_states *p)
{
    return p->count >= PRODUCERS_MAX / 2 ||
           (p->count >= PRODUCERS_FEW && p->budget && !budget_has_room(p->budget, p->budget->limit / 2));
}

// A transaction ends after its batches are answered, so no retry of them is to come.
static void forget_spent(struct producer_states *p)
{
    for (int i = 0; i < SPENT_PER_NEW && needs_room(p) && !list_is_empty(&p->spent); i++)
        forget(p, LIST_ENTRY(list_first(&p->spent), struct producer_slot, link));
}

static void mark_spent(struct producer_states *p, struct producer_entry *e)
{
    struct list_node *link = &LIST_ENTRY(e, struct producer_slot, e)->link;
    list_remove(link);
    list_add_tail(&p->spent, link);
}

// Followers and replay cannot refuse. Far beyond what a leader admits, an old producer gives way to a new
// one.
static struct producer_slot *find_victim(const struct producer_states *p)
{
    bool over_budget = p->budget && !budget_has_room(p->budget, -p->budget->limit);
    if (p->count < (over_budget ? PRODUCERS_MANY : 2 * PRODUCERS_MAX))
        return NULL;
    struct producer_slot *oldest = NULL;
    for (uint64_t i = 0; i < OLDEST_SAMPLES; i++) {
        struct producer_slot *s = p->list[(p->replaced + i * p->count / OLDEST_SAMPLES) % p->count];
        if (s->e.txn_first_offset < 0 && (!oldest || last_offset_of(s) < last_offset_of(oldest)))
            oldest = s;
    }
    return oldest;
}

static struct producer_entry *add_producer(struct producer_states *p, const struct producer_batch *b)
{
    forget_spent(p);
    struct producer_slot *victim = find_victim(p);
    if (victim) {
        budget_count_refusal(p->budget);
        forget(p, victim);
        p->replaced++;
    }
    return obtain(p, b->producer_id, b->producer_epoch);
}

static bool has_room(const struct producer_states *p, const struct producer_batch *b)
{
    return !is_crowded(p) || (p->count < PRODUCERS_MANY && budget_has_room(p->budget, PRODUCER_BYTES)) ||
           !list_is_empty(&p->spent) || b->producer_id < 0 || producer_states_find(p, b->producer_id);
}

unsigned producer_states_count(const struct producer_states *p)
{
    return p->count;
}

const struct producer_entry *producer_states_at(const struct producer_states *p, unsigned i)
{
    MUST(i < p->count);
    return &p->list[i]->e;
}

void producer_states_note_silence(struct producer_states *p, int64_t producer_id, time_ms since)
{
    struct producer_slot *s = hmap_get_u64(&p->by_id, (uint64_t)producer_id);
    if (s && since < s->e.silent_since)
        s->e.silent_since = since;
}

unsigned producer_states_expire(struct producer_states *p, time_ms now, int64_t expiration_ms)
{
    unsigned gone = 0;
    bool crowded = needs_room(p);
    time_ms until = now - (crowded && expiration_ms > IDLE_MS ? IDLE_MS : expiration_ms);
    p->swept = now;
    drop_verifications(p, until, PRODUCER_GUARD_NONE);
    first_batches_expire(&p->first_batches, p->budget, now - IDLE_MS);
    for (unsigned i = 0; i < p->count;) {
        struct producer_slot *s = p->list[i];
        if (s->e.silent_since > now)
            s->e.silent_since = now;
        if (s->e.txn_first_offset < 0 && s->e.silent_since <= until) {
            forget(p, s);
            gone++;
        } else {
            i++;
        }
    }
    return gone;
}

bool producer_states_make_room(struct producer_states *p, time_ms now)
{
    return (now < p->swept || now - p->swept >= SWEEP_MS) && producer_states_expire(p, now, INT64_MAX) > 0;
}

// ---- sequences --------------------------------------------------------------------------------------------
// First sequence of a remembered batch: sequences wrap from INT32_MAX to 0.
static int32_t first_sequence(const struct producer_batch_meta *m)
{
    int64_t first = (int64_t)m->last_sequence - m->offset_delta;
    return (int32_t)(first < 0 ? first + INT32_MAX + 1 : first);
}

static const struct producer_batch_meta *find_duplicate(const struct producer_entry *e,
                                                        const struct producer_batch *b)
{
    if (e->producer_epoch != b->producer_epoch)
        return NULL;
    for (int i = 0; i < e->batches_count; i++) {
        const struct producer_batch_meta *m = &e->batches[i];
        if (m->last_sequence == b->last_sequence && first_sequence(m) == b->base_sequence)
            return m;
    }
    return NULL;
}

static bool follows(int32_t last, int32_t next)
{
    return (int64_t)last + 1 == next || (last == INT32_MAX && next == 0);
}

#define NO_EPOCH (-1) // of a producer that was given none

static enum producer_verdict check_epoch(const struct producer_entry *e, const struct producer_batch *b)
{
    return b->producer_epoch < e->producer_epoch ? PRODUCER_FENCED : PRODUCER_OK;
}

// Kafka's rule of idempotence (KIP-98). A producer numbers its records in each partition, and begins at 0
// again when its epoch rises. It repeats a batch whose answer it has not seen, so the leader may get a batch
// twice, or get a later batch while an earlier one is still missing.
//
// A batch is a duplicate if its producer id, its epoch, and its first and last sequence equal those of one of
// the last PRODUCER_BATCHES batches of that producer. Its records and timestamps are not compared. An older
// retry is out of order, like a batch after a gap: no client has more batches in flight. A log that may hold
// another cluster's batches has an exception (core/server/partition/partition_retry.h).
enum producer_verdict producer_states_check(const struct producer_states *p, const struct producer_batch *b,
                                            struct producer_duplicate *dup)
{
    if (b->producer_id < 0)
        return PRODUCER_OK;
    const struct producer_entry *e = producer_states_find(p, b->producer_id);
    if (!e) // not known (any more): any sequence is a beginning, and any epoch that can be one
        return b->producer_epoch < NO_EPOCH ? PRODUCER_FENCED : PRODUCER_OK;
    if (b->control)
        return check_epoch(e, b);
    const struct producer_batch_meta *m = find_duplicate(e, b);
    if (m) {
        *dup = (struct producer_duplicate){m->last_offset - m->offset_delta, m->last_offset, m->timestamp};
        return PRODUCER_DUPLICATE;
    }
    if (b->producer_epoch < e->producer_epoch)
        return PRODUCER_FENCED;
    if (b->producer_epoch != e->producer_epoch)
        return b->base_sequence == 0 ? PRODUCER_OK : PRODUCER_OUT_OF_ORDER;
    int32_t last = e->batches_count ? e->batches[e->batches_count - 1].last_sequence : -1;
    return follows(last, b->base_sequence) ? PRODUCER_OK : PRODUCER_OUT_OF_ORDER;
}

bool producer_states_offer_first(struct producer_states *p, const struct producer_batch *b, time_ms now)
{
    return b->base_sequence <= 0 || first_batches_offer(&p->first_batches, p->budget, b, now);
}

static void set_epoch(struct producer_entry *e, int16_t epoch)
{
    if (e->producer_epoch != epoch) {
        e->producer_epoch = epoch;
        e->batches_count = 0;
    }
}

static void open_transaction(struct producer_states *p, struct producer_entry *e, log_offset first)
{
    struct list_node *link = &LIST_ENTRY(e, struct producer_slot, e)->link;
    list_remove(link); // it may be spent, and a snapshot may name a producer twice
    struct list_node *before = p->open.head.prev;
    while (before != &p->open.head &&
           LIST_ENTRY(before, struct producer_slot, link)->e.txn_first_offset > first)
        before = before->prev;
    list_insert_between(link, before, before->next);
    e->txn_first_offset = first;
}

void producer_states_append(struct producer_states *p, const struct producer_batch *b)
{
    if (b->producer_id < 0)
        return;
    struct producer_slot *known = hmap_get_u64(&p->by_id, (uint64_t)b->producer_id);
    struct producer_entry *e = known ? &known->e : add_producer(p, b);
    set_epoch(e, b->producer_epoch);
    if (e->batches_count == PRODUCER_BATCHES) {
        memmove(e->batches, e->batches + 1, (PRODUCER_BATCHES - 1) * sizeof(e->batches[0]));
        e->batches_count--;
    }
    e->batches[e->batches_count++] = (struct producer_batch_meta){
        .last_sequence = b->last_sequence,
        .offset_delta = (int32_t)(b->last_offset - b->base_offset),
        .last_offset = b->last_offset,
        .timestamp = b->max_timestamp,
    };
    e->last_timestamp = b->max_timestamp;
    e->silent_since = PRODUCER_ACTIVE;
    first_batches_forget(&p->first_batches, p->budget, b->producer_id);
    if (e->txn_first_offset < 0)
        list_remove(&LIST_ENTRY(e, struct producer_slot, e)->link); // it is not spent
    if (b->transactional && e->txn_first_offset < 0)
        open_transaction(p, e, b->base_offset);
    if (b->transactional)
        drop_verification(p, b->producer_id);
}

void producer_states_restore(struct producer_states *p, int64_t producer_id, int16_t epoch,
                             const struct producer_batch_meta *last, int32_t coordinator_epoch,
                             log_offset txn_first_offset)
{
    struct producer_entry *e = obtain(p, producer_id, epoch);
    if (last->last_offset >= 0) {
        e->batches[0] = *last;
        e->batches_count = 1;
    }
    e->last_timestamp = last->timestamp;
    e->coordinator_epoch = coordinator_epoch;
    if (txn_first_offset >= 0)
        open_transaction(p, e, txn_first_offset);
    else if (e->txn_first_offset < 0 && coordinator_epoch >= 0 && coordinator_epoch != MARKER_FORK_EPOCH &&
             epoch <= 1)
        mark_spent(p, e); // a snapshot does not count transactions, but a higher epoch shows several
}

void producer_states_recall(struct producer_states *p, const struct producer_entry *saved)
{
    struct producer_slot *s = hmap_get_u64(&p->by_id, (uint64_t)saved->producer_id);
    if (!s || s->e.producer_epoch != saved->producer_epoch || s->e.batches_count != 1)
        return;
    const struct producer_batch_meta last = s->e.batches[0];
    for (uint8_t count = 1; count <= saved->batches_count; count++) {
        const struct producer_batch_meta *m = &saved->batches[count - 1];
        if (m->last_offset == last.last_offset && m->last_sequence == last.last_sequence &&
            m->offset_delta == last.offset_delta) {
            memcpy(s->e.batches, saved->batches, count * sizeof *m);
            s->e.batches_count = count;
        }
    }
}

void producer_states_replace(struct producer_states *p, struct producer_states *from)
{
    producer_states_clear(p);
    for (unsigned i = 0; i < from->count; i++) {
        const struct producer_entry *old = &from->list[i]->e;
        struct producer_entry *e = obtain(p, old->producer_id, old->producer_epoch);
        *e = *old;
        if (old->txn_first_offset >= 0)
            open_transaction(p, e, old->txn_first_offset);
    }
    LIST_FOR_EACH(it, &from->spent)
    {
        const struct producer_entry *old = &LIST_ENTRY(it, struct producer_slot, link)->e;
        mark_spent(p, obtain(p, old->producer_id, old->producer_epoch));
    }
    mem_free(p->decided);
    p->decided = from->decided;
    p->decided_count = from->decided_count;
    p->decided_cap = from->decided_cap;
    from->decided = NULL;
    producer_states_free(from);
}

// ---- transactions -----------------------------------------------------------------------------------------
// The fork's own producer stays, so that a truncation sees that markers have shaped this state.
static void forget_at_fork(struct producer_states *p, struct producer_entry *e)
{
    if (e->producer_id != MARKER_FORK_PRODUCER) {
        forget(p, LIST_ENTRY(e, struct producer_slot, e));
        return;
    }
    for (unsigned i = p->count; i-- > 0;)
        if (&p->list[i]->e != e && p->list[i]->e.txn_first_offset < 0)
            forget(p, p->list[i]);
}

static void decide(struct producer_states *p, struct producer_entry *e, log_offset marker)
{
    list_remove(&LIST_ENTRY(e, struct producer_slot, e)->link);
    if (p->decided_count == p->decided_cap) {
        p->decided_cap = p->decided_cap ? p->decided_cap * 2 : 4;
        p->decided = mem_realloc(p->decided, p->decided_cap * sizeof(*p->decided));
    }
    p->decided[p->decided_count++] = (struct decided_txn){e->txn_first_offset, marker};
    e->txn_first_offset = -1;
}

bool producer_states_marker(struct producer_states *p, const struct producer_batch *b, bool commit,
                            int32_t coordinator_epoch, log_offset *txn_first)
{
    *txn_first = -1;
    if (b->producer_id < 0)
        return false;
    struct producer_entry *e = obtain(p, b->producer_id, b->producer_epoch);
    set_epoch(e, b->producer_epoch);
    bool is_first = e->coordinator_epoch < 0;
    e->coordinator_epoch = coordinator_epoch;
    e->last_timestamp = b->max_timestamp;
    e->silent_since = PRODUCER_ACTIVE;
    // In version 2 the next transaction has the marker's epoch, and its verification may have begun.
    const struct verification *v = hmap_get_u64(&p->verifications, (uint64_t)b->producer_id);
    if (v && !(v->bumps_epoch && v->epoch == b->producer_epoch))
        drop_verification(p, b->producer_id);
    *txn_first = e->txn_first_offset;
    if (*txn_first >= 0)
        decide(p, e, b->last_offset);
    if (coordinator_epoch == MARKER_FORK_EPOCH)
        forget_at_fork(p, e);
    else if (is_first)
        mark_spent(p, e);
    return *txn_first >= 0;
}

void producer_states_forget_transaction(struct producer_states *p, int64_t producer_id)
{
    drop_verification(p, producer_id);
    struct producer_slot *s = hmap_get_u64(&p->by_id, (uint64_t)producer_id);
    if (s) {
        s->e.txn_first_offset = -1;
        list_remove(&s->link);
    }
}

static log_offset first_open_but(const struct producer_states *p, int64_t except)
{
    LIST_FOR_EACH(it, &p->open)
    {
        const struct producer_entry *e = &LIST_ENTRY(it, struct producer_slot, link)->e;
        if (e->producer_id != except)
            return e->txn_first_offset;
    }
    return -1;
}

log_offset producer_states_first_open(const struct producer_states *p)
{
    return first_open_but(p, -1);
}

const struct producer_entry *producer_states_oldest_open(const struct producer_states *p)
{
    return list_is_empty(&p->open) ? NULL : &LIST_ENTRY(list_first(&p->open), struct producer_slot, link)->e;
}

log_offset producer_states_stable_after(const struct producer_states *p, int64_t producer_id,
                                        log_offset marker)
{
    log_offset first = first_open_but(p, producer_id);
    return first >= 0 ? first : marker + 1;
}

bool producer_states_decided_from(const struct producer_states *p, log_offset offset)
{
    for (unsigned i = 0; i < p->decided_count; i++)
        if (p->decided[i].last >= offset)
            return true;
    return false;
}

log_offset producer_states_first_unstable(struct producer_states *p, log_offset high_watermark)
{
    unsigned kept = 0;
    log_offset first = producer_states_first_open(p);
    for (unsigned i = 0; i < p->decided_count; i++) {
        if (p->decided[i].last < high_watermark)
            continue; // its marker is below: stable for good
        p->decided[kept++] = p->decided[i];
        if (first < 0 || p->decided[i].first < first)
            first = p->decided[i].first;
    }
    p->decided_count = kept;
    return first;
}

void producer_states_prune(struct producer_states *p, log_offset high_watermark)
{
    if (p->decided_count >= DECIDED_PRUNE_MIN && p->decided[p->decided_count / 2].last < high_watermark)
        (void)producer_states_first_unstable(p, high_watermark);
}

// ---- what a leader checks of transactions

enum producer_verdict producer_states_check_guard(const struct producer_states *p, int64_t producer_id,
                                                  int16_t epoch, producer_guard guard)
{
    const struct producer_entry *e = producer_states_find(p, producer_id);
    if (e && epoch < e->producer_epoch)
        return PRODUCER_FENCED;
    if (guard == PRODUCER_GUARD_WAIVED || (e && e->txn_first_offset >= 0 && epoch == e->producer_epoch))
        return PRODUCER_OK;
    const struct verification *v = hmap_get_u64(&p->verifications, (uint64_t)producer_id);
    return v && v->guard == guard ? PRODUCER_OK : PRODUCER_UNVERIFIED;
}

enum producer_verdict producer_states_guard(struct producer_states *p, const struct producer_batch *b,
                                            bool bumps_epoch, time_ms now, producer_guard *guard)
{
    *guard = PRODUCER_GUARD_NONE;
    enum producer_verdict verdict = producer_states_check_guard(p, b->producer_id, b->producer_epoch, *guard);
    if (verdict != PRODUCER_UNVERIFIED)
        return verdict;
    struct verification *v = hmap_get_u64(&p->verifications, (uint64_t)b->producer_id);
    if (!v) {
        // Those that the coordinator refuses stay behind. A producer whose guard is dropped verifies again.
        size_t kept = is_short_of_memory(p) ? PRODUCERS_FEW : VERIFICATIONS_KEPT;
        if (hmap_count(&p->verifications) >= 2 * kept)
            drop_verifications(p, INT64_MIN, p->last_guard - kept);
        budget_add(p->budget, VERIFICATION_BYTES);
        v = mem_alloc(sizeof *v);
        *v = (struct verification){++p->last_guard, now, b->base_sequence, b->producer_epoch, bumps_epoch};
        (void)hmap_put_u64(&p->verifications, (uint64_t)b->producer_id, v);
    } else if (b->producer_epoch > v->epoch ||
               (b->producer_epoch == v->epoch && b->base_sequence < v->lowest_sequence)) {
        v->epoch = b->producer_epoch;
        v->lowest_sequence = b->base_sequence;
    }
    *guard = v->guard;
    return PRODUCER_OK;
}

// Adds the rules of transactions and of memory to the `verdict` on a batch's epoch and sequence.
static enum producer_verdict check_transaction_and_room(const struct producer_states *p,
                                                        const struct producer_batch *b, producer_guard guard,
                                                        enum producer_verdict verdict)
{
    if (verdict == PRODUCER_DUPLICATE || verdict == PRODUCER_FENCED)
        return verdict;
    if (b->transactional &&
        producer_states_check_guard(p, b->producer_id, b->producer_epoch, guard) != PRODUCER_OK)
        return PRODUCER_UNVERIFIED;
    if (!has_room(p, b)) {
        budget_refuse_client(p->budget);
        return PRODUCER_NO_ROOM;
    }
    if (verdict != PRODUCER_OK || (list_is_empty(&p->open) && hmap_count(&p->verifications) == 0))
        return verdict;
    const struct producer_entry *e = producer_states_find(p, b->producer_id);
    const struct verification *v = hmap_get_u64(&p->verifications, (uint64_t)b->producer_id);
    if (v && (b->base_sequence > v->lowest_sequence || (v->bumps_epoch && !e && b->base_sequence != 0)))
        return PRODUCER_OUT_OF_ORDER;
    return !b->transactional && e && e->txn_first_offset >= 0 ? PRODUCER_IN_TXN : PRODUCER_OK;
}

enum producer_verdict producer_states_admit(const struct producer_states *p, const struct producer_batch *b,
                                            producer_guard guard, struct producer_duplicate *dup)
{
    return check_transaction_and_room(p, b, guard, producer_states_check(p, b, dup));
}

enum producer_verdict producer_states_admit_any_sequence(const struct producer_states *p,
                                                         const struct producer_batch *b, producer_guard guard)
{
    const struct producer_entry *e = producer_states_find(p, b->producer_id);
    MUST(e != NULL);
    return check_transaction_and_room(p, b, guard, check_epoch(e, b));
}

enum producer_verdict producer_states_check_marker(const struct producer_states *p,
                                                   const struct txn_marker *marker)
{
    if (marker->coordinator_epoch == MARKER_FORK_EPOCH) // only a promotion may write it
        return PRODUCER_OLD_MARKER;
    const struct producer_entry *e = producer_states_find(p, marker->producer_id);
    if (!e)
        return PRODUCER_OK;
    // A late copy of the previous transaction's marker must not end the open one (KIP-1228).
    bool late = marker->bumps_epoch && marker->producer_epoch == e->producer_epoch &&
                e->txn_first_offset >= 0 && marker->producer_epoch != INT16_MAX;
    if (late || marker->producer_epoch < e->producer_epoch)
        return PRODUCER_FENCED;
    return marker->coordinator_epoch < e->coordinator_epoch ? PRODUCER_OLD_MARKER : PRODUCER_OK;
}

struct producer_batch producer_batch_of(const uint8_t *batch)
{
    return (struct producer_batch){.producer_id = batch_producer_id(batch),
                                   .producer_epoch = batch_producer_epoch(batch),
                                   .base_sequence = batch_base_sequence(batch),
                                   .last_sequence = batch_last_sequence(batch),
                                   .base_offset = batch_base_offset(batch),
                                   .last_offset = batch_last_offset(batch),
                                   .max_timestamp = batch_max_timestamp(batch),
                                   .transactional = batch_is_transactional(batch),
                                   .control = batch_is_control(batch)};
}
