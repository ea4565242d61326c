// SPDX-License-Identifier: Apache-2.0
// A linear merge of two lists of state batches, and a merge sort on top of it.
#include "core/share/state_merge.h"

// The first batch that reaches `offset`, or NULL. Drops those before it.
static const struct share_batch *reach(struct share_batches *list, log_offset offset)
{
    while (list->count > 0 && list->items->last < offset) {
        list->items++;
        list->count--;
    }
    return list->count > 0 ? list->items : NULL;
}

static bool outranks(const struct share_batch *a, const struct share_batch *b)
{
    return a->count != b->count ? a->count > b->count : a->state > b->state;
}

static log_offset first_from(const struct share_batch *b, log_offset offset)
{
    return !b ? INT64_MAX : b->first > offset ? b->first : offset;
}

// The next stretch from `offset` on in which one batch wins. One of the two may be NULL.
static struct share_batch next_piece(const struct share_batch *a, const struct share_batch *b,
                                     log_offset offset)
{
    log_offset from_a = first_from(a, offset);
    log_offset from_b = first_from(b, offset);
    bool a_wins = !b || (a && (from_a != from_b ? from_a < from_b : outranks(a, b)));
    const struct share_batch *other = a_wins ? b : a;
    struct share_batch piece = a_wins ? *a : *b;
    piece.first = a_wins ? from_a : from_b;
    if (!other || other->first > piece.last)
        return piece;
    if (outranks(other, &piece))
        piece.last = other->first - 1;
    else if (other->last < piece.last) // the batch after `other` may win
        piece.last = other->last;
    return piece;
}

struct share_batches share_batches_merge(struct share_batches a, struct share_batches b, log_offset start,
                                         struct arena *arena)
{
    if (!reach(&a, start) && !reach(&b, start))
        return (struct share_batches){0};
    struct share_batch *out = arena_alloc(arena, 2 * ((size_t)a.count + (size_t)b.count) * sizeof *out);
    int32_t count = 0;
    for (log_offset offset = start;;) {
        const struct share_batch *from_a = reach(&a, offset);
        const struct share_batch *from_b = reach(&b, offset);
        if (!from_a && !from_b)
            return (struct share_batches){out, count};
        struct share_batch piece = next_piece(from_a, from_b, offset);
        struct share_batch *tail = count > 0 ? &out[count - 1] : NULL;
        if (tail && tail->last + 1 == piece.first && tail->state == piece.state && tail->count == piece.count)
            tail->last = piece.last;
        else
            out[count++] = piece;
        offset = piece.last + 1;
    }
}

static bool is_sorted(struct share_batches list)
{
    for (int32_t i = 0; i < list.count; i++)
        if (!share_batch_is_range(&list.items[i]) || (i > 0 && list.items[i].first <= list.items[i - 1].last))
            return false;
    return true;
}

// NOLINTNEXTLINE(misc-no-recursion): each level halves the list
struct share_batches share_batches_sort(struct share_batches any, struct arena *arena)
{
    if (is_sorted(any))
        return any;
    if (any.count == 1)
        return (struct share_batches){0};
    int32_t half = any.count / 2;
    struct arena halves;
    arena_init(&halves);
    struct share_batches low = share_batches_sort((struct share_batches){any.items, half}, &halves);
    struct share_batches high =
        share_batches_sort((struct share_batches){any.items + half, any.count - half}, &halves);
    struct share_batches all = share_batches_merge(low, high, 0, arena);
    arena_fini(&halves);
    return all;
}
