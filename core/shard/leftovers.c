// SPDX-License-Identifier: Apache-2.0
// A shard's queues of leftovers, and its part in making room.
#include "core/shard/leftovers.h"

#include "core/shard/shard.h"

#define FORGET_AT_ONCE_MAX 64 // so that a loaded backlog does not hold up the loop
#define WATCH_MS 1000         // between two looks at a share that is filling
#define LOG_EVERY 100000      // forgotten entries

void leftovers_init(struct shard *s)
{
    list_init(&s->leftovers.changed);
    for (enum leftover_kind kind = 0; kind < LEFTOVER_KINDS; kind++)
        list_init(&s->leftovers.queues[kind].entries);
}

// Most steps leave the queues' sizes as they are, and touch nothing that is shared.
static void publish(struct shard *s)
{
    for (enum leftover_kind kind = 0; s->budget && kind < LEFTOVER_KINDS; kind++) {
        struct leftover_queue *q = &s->leftovers.queues[kind];
        if (q->bytes == q->published)
            continue;
        s->budget->leftovers[kind].bytes += q->bytes - q->published;
        s->budget->leftovers[kind].shards += (q->bytes > 0) - (q->published > 0);
        q->published = q->bytes;
    }
}

void leftovers_fini(struct shard *s)
{
    publish(s); // the state machine has removed its entries
}

void leftover_remove(struct shard *s, struct leftover *l)
{
    list_remove(&l->link);
    s->leftovers.queues[l->kind].bytes -= l->bytes;
    l->bytes = 0;
}

void leftover_changed(struct shard *s, struct leftover *l)
{
    leftover_remove(s, l);
    list_add_tail(&s->leftovers.changed, &l->link);
}

enum leftover_kind leftover_kind_of(const struct leftover *l, time_ms last_used_at)
{
    if (l->first_used_at <= 0 || last_used_at <= 0 || last_used_at - l->first_used_at >= LEFTOVER_LIFE_MS_MAX)
        return LEFTOVER_NONE;
    return l->reused ? LEFTOVER_BRIEF : LEFTOVER_SPENT;
}

void leftovers_judge(struct shard *s, const struct shard_type *type)
{
    for (struct list_node *n; (n = list_pop(&s->leftovers.changed));) {
        struct leftover *l = LIST_ENTRY(n, struct leftover, link);
        struct leftover_verdict verdict = type->judge_leftover(s, l);
        if (verdict.kind == LEFTOVER_NONE || verdict.bytes > UINT32_MAX)
            continue;
        l->kind = (uint8_t)verdict.kind;
        l->bytes = (uint32_t)verdict.bytes;
        list_add_tail(&s->leftovers.queues[l->kind].entries, n);
        s->leftovers.queues[l->kind].bytes += l->bytes;
    }
    publish(s);
}

// The bytes that this shard should give up of a kind; none if it is not positive.
static int64_t bytes_due(const struct shard *s, enum leftover_kind kind)
{
    const struct budget_share *share = s->budget;
    int64_t own = s->leftovers.queues[kind].bytes;
    if (own == 0 || !share || budget_has_room(share, share->limit / 2))
        return 0;
    int64_t excess = share->used - share->limit / 2;
    for (enum leftover_kind earlier = 0; earlier < kind; earlier++)
        excess -= budget_spare(share, earlier);
    int64_t spare = budget_spare(share, kind);
    int64_t due = excess < spare ? excess : spare;
    int64_t shards = share->leftovers[kind].shards;
    int64_t above_mean = own - (share->leftovers[kind].bytes - due) / (shards > 0 ? shards : 1);
    return due < above_mean ? due : above_mean;
}

static void count_forgotten(struct shard *s, const struct shard_type *type, time_ms last_used_at)
{
    int64_t idle_ms = last_used_at > 0 && last_used_at < s->wall ? s->wall - last_used_at : 0;
    s->budget->forgotten_idle_ms = idle_ms;
    if (s->budget->forgotten++ % LOG_EVERY == 0)
        log_info(s->log, type->name,
                 "memory is half used, so what was used briefly is forgotten, oldest first",
                 "use=%s idle_seconds=%lld setting=kraft.memory.budget.bytes", budget_use_name(type->use),
                 (long long)(idle_ms / 1000));
}

void leftovers_forget(struct shard *s, const struct shard_type *type)
{
    enum leftover_kind kind = bytes_due(s, LEFTOVER_SPENT) > 0 ? LEFTOVER_SPENT : LEFTOVER_BRIEF;
    struct list *entries = &s->leftovers.queues[kind].entries;
    int64_t due = bytes_due(s, kind);
    for (int i = 0; i < FORGET_AT_ONCE_MAX && due > 0 && !list_is_empty(entries); i++) {
        struct leftover *l = LIST_ENTRY(list_first(entries), struct leftover, link);
        struct leftover_verdict verdict = type->judge_leftover(s, l);
        leftover_remove(s, l);
        if (verdict.kind == LEFTOVER_NONE)
            continue; // a use has begun that has not written a record yet
        due -= verdict.bytes;
        count_forgotten(s, type, verdict.last_used_at);
        type->forget_leftover(s, l);
        shard_end_step(s);
    }
    publish(s);
}

int64_t leftovers_wait_ms(const struct shard *s)
{
    const struct leftover_queue *queues = s->leftovers.queues;
    if (!s->budget || queues[LEFTOVER_SPENT].bytes + queues[LEFTOVER_BRIEF].bytes == 0 ||
        budget_has_room(s->budget, s->budget->limit / 4 * 3))
        return INT64_MAX;
    return bytes_due(s, LEFTOVER_SPENT) > 0 || bytes_due(s, LEFTOVER_BRIEF) > 0 ? 0 : WATCH_MS;
}
