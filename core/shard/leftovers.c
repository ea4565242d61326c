// SPDX-License-Identifier: Apache-2.0
// A shard's queues of leftovers, and its part in making room.
#include "core/shard/leftovers.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/base/hash.h"
#include "core/base/mem.h"
#include "core/shard/name_patterns.h"
#include "core/shard/shard.h"

#define FORGET_AT_ONCE_MAX 64 // so that a loaded backlog does not hold up the loop
#define WATCH_MS 1000         // between two looks at a share that is filling

// It exists while it counts an entry.
struct leftover_queue {
    uint64_t bin;
    struct list entries; // oldest first, without the changed ones
    int64_t bytes;       // with them
};

void leftovers_init(struct shard *s)
{
    list_init(&s->leftovers.changed);
    hmap_init(&s->leftovers.queues, HMAP_U64);
}

void leftovers_fini(struct shard *s)
{
    hmap_fini(&s->leftovers.queues); // the state machine has removed its entries
}

// ---- queues

// Counts the entry in its bin's queue. The caller links it.
static void enter_queue(struct shard *s, struct leftover *l)
{
    uint64_t bin = pattern_table_bin_of(l->pattern);
    l->queue = hmap_get_u64(&s->leftovers.queues, bin);
    if (!l->queue) {
        l->queue = mem_zalloc(sizeof *l->queue);
        l->queue->bin = bin;
        list_init(&l->queue->entries);
        hmap_put_u64(&s->leftovers.queues, bin, l->queue);
        pattern_table_count_shard(s->pattern_table, bin, 1);
    }
    l->queue->bytes += l->bytes;
}

static void leave_queue(struct shard *s, struct leftover *l)
{
    l->queue->bytes -= l->bytes;
    if (l->queue->bytes == 0) {
        pattern_table_count_shard(s->pattern_table, l->queue->bin, -1);
        hmap_remove_u64(&s->leftovers.queues, l->queue->bin);
        mem_free(l->queue);
    }
    l->queue = NULL;
}

static bool has_moved(const struct leftover *l)
{
    return l->queue->bin != pattern_table_bin_of(l->pattern);
}

struct mover {
    struct leftover *leftover;
    time_ms used_at;
    size_t index; // keeps the order within a millisecond
};

static int compare_movers(const void *left, const void *right)
{
    const struct mover *a = left, *b = right;
    if (a->leftover->queue != b->leftover->queue)
        return a->leftover->queue->bin < b->leftover->queue->bin ? -1 : 1;
    if (a->used_at != b->used_at)
        return a->used_at < b->used_at ? -1 : 1;
    return (a->index > b->index) - (a->index < b->index);
}

static size_t unlink_moved(struct shard *s, struct list *moved)
{
    size_t at = 0, count = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&s->leftovers.queues, &at));) {
        struct leftover_queue *q = slot->value;
        LIST_FOR_EACH_SAFE(it, &q->entries)
        {
            if (!has_moved(LIST_ENTRY(it, struct leftover, link)))
                continue;
            list_remove(it);
            list_add_tail(moved, it);
            count++;
        }
    }
    return count;
}

// Links the sorted movers of the first one's queue by their age, and returns their number.
static size_t merge_movers(struct shard *s, const struct shard_type *type, const struct mover *movers,
                           size_t count)
{
    struct leftover_queue *q = movers->leftover->queue;
    struct list merged; // newest first
    list_init(&merged);
    size_t done = 0;
    while (done < count && movers[done].leftover->queue == q) {
        bool has_older =
            !list_is_empty(&q->entries) &&
            type->judge_leftover(s, LIST_ENTRY(list_first(&q->entries), struct leftover, link)).last_used_at <
                movers[done].used_at;
        list_add_head(&merged, has_older ? list_pop(&q->entries) : &movers[done++].leftover->link);
    }
    for (struct list_node *n; (n = list_pop(&merged));)
        list_add_head(&q->entries, n);
    return done;
}

// Takes the entries whose patterns have changed their bin to its queue.
static void follow_moves(struct shard *s, const struct shard_type *type)
{
    uint64_t moves = pattern_table_moves(s->pattern_table);
    if (moves == s->leftovers.moves)
        return;
    s->leftovers.moves = moves;
    struct list moved;
    list_init(&moved);
    size_t count = unlink_moved(s, &moved);
    if (count == 0)
        return;
    struct mover *movers = mem_alloc(count * sizeof *movers);
    for (size_t i = 0; i < count; i++) {
        struct leftover *l = LIST_ENTRY(list_pop(&moved), struct leftover, link);
        leave_queue(s, l);
        enter_queue(s, l);
        movers[i] = (struct mover){l, type->judge_leftover(s, l).last_used_at, i};
    }
    qsort(movers, count, sizeof *movers, compare_movers);
    for (size_t done = 0; done < count;)
        done += merge_movers(s, type, movers + done, count - done);
    mem_free(movers);
}

// ---- entries

void leftover_remove(struct shard *s, struct leftover *l)
{
    list_remove(&l->link);
    if (!l->queue)
        return;
    leave_queue(s, l);
    pattern_table_remove(s->pattern_table, l->pattern, l->bytes);
}

void leftover_changed(struct shard *s, struct leftover *l)
{
    list_remove(&l->link);
    list_add_tail(&s->leftovers.changed, &l->link);
}

uint64_t leftover_calling_user(const struct shard *s)
{
    if (!s->caller || slice_equal_str(s->caller->principal_name, "ANONYMOUS"))
        return 0;
    uint64_t user = hash_bytes(s->caller->principal_name.data, s->caller->principal_name.len);
    pattern_table_learn_user(s->pattern_table, user, s->caller->principal_name);
    return user;
}

void leftover_set_user(struct shard *s, struct leftover *l, uint64_t user)
{
    if (user == l->user)
        return;
    leftover_remove(s, l);
    l->user = user;
    leftover_changed(s, l);
}

enum leftover_kind leftover_kind_of(const struct leftover *l, time_ms last_used_at)
{
    if (l->first_used_at <= 0 || last_used_at <= 0 || last_used_at - l->first_used_at >= LEFTOVER_LIFE_MS_MAX)
        return LEFTOVER_NONE;
    return l->reused ? LEFTOVER_BRIEF : LEFTOVER_SPENT;
}

// Most steps leave an entry's size and pattern as they are, and take no lock.
void leftovers_judge(struct shard *s, const struct shard_type *type)
{
    for (struct list_node *n; (n = list_pop(&s->leftovers.changed));) {
        struct leftover *l = LIST_ENTRY(n, struct leftover, link);
        struct leftover_verdict verdict = type->judge_leftover(s, l);
        if (verdict.kind == LEFTOVER_NONE || verdict.bytes > UINT32_MAX || !s->pattern_table) {
            leftover_remove(s, l);
            continue;
        }
        if (!l->queue || l->bytes != verdict.bytes || has_moved(l)) {
            leftover_remove(s, l);
            l->bytes = (uint32_t)verdict.bytes;
            l->pattern = pattern_table_add(s->pattern_table, l->user,
                                           name_pattern_of(verdict.name, &s->scratch), l->bytes);
            enter_queue(s, l);
            shard_end_step(s);
        }
        list_add_tail(&l->queue->entries, n);
    }
}

// ---- making room

// What the node should free, besides the bytes that the budget has not been told of. None unless positive.
// Leftovers may hold half of the share. Other state displaces them only from the last eighth, so that a user
// who piles that up is refused first (shard_may_grow).
static int64_t bytes_due(const struct shard *s, int64_t freed)
{
    if (hmap_count(&s->leftovers.queues) == 0)
        return 0;
    int64_t over_half = s->budget->surplus - (s->budget->limit / 2);
    int64_t displaced = s->budget->used - freed - (s->budget->limit / 8 * 7);
    int64_t excess = over_half > displaced ? over_half : displaced;
    int64_t spare = budget_spare(s->budget);
    return excess < spare ? excess : spare;
}

static int64_t bytes_in(const void *shard, uint64_t bin)
{
    const struct shard *s = shard;
    const struct leftover_queue *q = hmap_get_u64(&s->leftovers.queues, bin);
    return q && !list_is_empty(&q->entries) ? q->bytes : 0;
}

// False: it is not this shard's turn.
static bool find_debt(const struct shard *s, int64_t freed, struct pattern_debt *debt)
{
    int64_t due = bytes_due(s, freed);
    return due > 0 &&
           pattern_table_find_debt(s->pattern_table, (struct pattern_claim){due, s, bytes_in}, debt);
}

static void note_forgotten(struct shard *s, const struct shard_type *type, const struct pattern_debt *debt,
                           const struct leftover_verdict *verdict)
{
    struct pattern_notice notice = {.key = debt->shared_pattern, .user = debt->user, .at = s->wall};
    if (verdict->last_used_at > 0 && verdict->last_used_at < s->wall)
        notice.idle_ms = s->wall - verdict->last_used_at;
    struct name_pattern name = name_pattern_of(verdict->name, &s->scratch);
    bool has_pattern = debt->has_one_pattern && name.has_letters; // a lone star would read as all names
    struct slice label = has_pattern ? name.text : verdict->name;
    (void)snprintf(notice.label, sizeof notice.label, "%s" SLICE_FMT, has_pattern ? "" : "like ",
                   SLICE_ARG(label));
    s->budget->forgotten_idle_ms = notice.idle_ms;
    s->budget->forgotten++;
    if (pattern_table_post_notice(s->pattern_table, &notice))
        log_info(s->log, type->name, "memory is filling, so the largest family of names loses its oldest",
                 "use=%s family=\"%s\" idle_seconds=%lld setting=kraft.memory.budget.bytes",
                 budget_use_name(type->use), notice.label, (long long)(notice.idle_ms / 1000));
}

void leftovers_forget(struct shard *s, const struct shard_type *type)
{
    int64_t freed = 0;
    for (int i = 0; i < FORGET_AT_ONCE_MAX && bytes_due(s, freed) > 0; i++) {
        follow_moves(s, type);
        struct pattern_debt debt;
        if (!find_debt(s, freed, &debt))
            return;
        struct leftover_queue *q = hmap_get_u64(&s->leftovers.queues, debt.bin);
        struct leftover *l = LIST_ENTRY(list_first(&q->entries), struct leftover, link);
        struct leftover_verdict verdict = type->judge_leftover(s, l);
        if (verdict.kind == LEFTOVER_NONE) { // a use has begun that has not written a record yet
            leftover_remove(s, l);
            continue;
        }
        freed += verdict.bytes;
        if (verdict.kind != LEFTOVER_OVERDUE)
            note_forgotten(s, type, &debt, &verdict);
        type->forget_leftover(s, l);
        shard_end_step(s);
    }
}

int64_t leftovers_wait_ms(const struct shard *s)
{
    if (hmap_count(&s->leftovers.queues) == 0 || budget_has_room(s->budget, s->budget->limit / 4 * 3))
        return INT64_MAX;
    return find_debt(s, 0, &(struct pattern_debt){0}) ? 0 : WATCH_MS;
}
