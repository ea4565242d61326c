// SPDX-License-Identifier: Apache-2.0
// A shard's life cycle and the calls it holds and answers.
#include "core/shard/shard.h"

#include "core/base/hash.h"
#include "core/base/mem.h"

#define SCRATCH_KEEP_BYTES (16U << 10) // a broker has many shards, so each keeps little
#define LARGE_GROWTH_BYTES (4 << 10)   // more in one request is refused first

void shard_init(struct shard *s)
{
    *s = (struct shard){0};
    journal_init(&s->journal);
    s->journal.position = SHARD_POSITION_LOADED;
    list_init(&s->held);
    list_init(&s->answered);
    list_init(&s->resumed);
    list_init(&s->actions);
    list_init(&s->jobs);
    leftovers_init(s);
    arena_init(&s->scratch);
}

void shard_fini(struct shard *s)
{
    for (struct list_node *n; (n = list_pop(&s->jobs));) {
        struct shard_job *job = LIST_ENTRY(n, struct shard_job, link);
        job->finish(NULL, job);
    }
    for (struct list_node *n; (n = list_pop(&s->actions));) {
        struct shard_action *action = LIST_ENTRY(n, struct shard_action, link);
        action->finish(NULL, action);
    }
    leftovers_fini(s);
    journal_fini(&s->journal);
    arena_fini(&s->scratch);
    mem_free(s->timers);
}

void shard_end_step(struct shard *s)
{
    journal_boundary(&s->journal);
    if (s->scratch.used > SCRATCH_KEEP_BYTES) {
        arena_fini(&s->scratch);
        arena_init(&s->scratch);
    } else if (s->scratch.used > 0) {
        arena_reset(&s->scratch);
    }
}

struct uuid shard_random_id(struct shard *s)
{
    struct uuid id;
    uint64_t bits[2];
    do {
        bits[0] = hash_u64(++s->random[0]);
        bits[1] = hash_u64(bits[0] ^ s->random[1]);
    } while (!uuid_from_random((const uint8_t *)bits, &id));
    return id;
}

// Stored state does not say whose it is, so this counts what the caller has created, deleted or not. The
// count starts over while most of the share is free. Anonymous clients are told apart by their address.
static _Atomic int64_t *created_by_caller(const struct shard *s)
{
    bool anonymous = slice_equal_str(s->caller->principal_name, "ANONYMOUS");
    struct slice user = anonymous ? s->caller->client_host : s->caller->principal_name;
    _Atomic int64_t *created = &s->budget->created[hash_bytes(user.data, user.len) % BUDGET_CREATORS];
    if (budget_has_room(s->budget, s->budget->limit / 4 * 3))
        *created = 0;
    return created;
}

// The last third of the share is kept from users that have created very many ids, the last quarter for
// ordinary clients, and the last eighth for ids that exist. Leftovers count as room, since a newly loaded
// shard takes a while to forget its own.
bool shard_may_grow(struct shard *s, int64_t id_bytes, int64_t bytes)
{
    if (!s->budget || bytes <= 0)
        return true;
    int64_t limit = s->budget->limit;
    bool is_large = bytes > LARGE_GROWTH_BYTES || id_bytes > limit / 16;
    int64_t reserve = is_large ? limit / 4 : id_bytes == 0 ? limit / 8 : 0;
    _Atomic int64_t *created = id_bytes == 0 && s->caller ? created_by_caller(s) : NULL;
    if (created && *created > limit / 8)
        reserve = limit / 3;
    if (budget_needed(s->budget) + bytes + reserve <= limit) {
        if (created && !is_large)
            *created += bytes;
        return true;
    }
    // Stored ids stay usable even if loading them has exceeded the share.
    if (id_bytes > 0 && s->bytes + bytes <= s->loaded_bytes + s->loaded_bytes / 4 + limit / 256)
        return true;
    budget_refuse_client(s->budget);
    log_warn(s->log, "coordinator", "memory for groups or transactional ids is used up, request refused",
             "bytes=%lld limit_bytes=%lld setting=kraft.memory.budget.bytes", (long long)bytes,
             (long long)limit);
    return false;
}

static void end_hold(struct shard *s, struct shard_call *call)
{
    s->bytes -= (int64_t)call->held_bytes;
    call->held_bytes = 0;
    list_remove(&call->link);
}

void shard_hold(struct shard *s, struct shard_call *call)
{
    call->held_bytes = call->request_bytes;
    s->bytes += (int64_t)call->held_bytes;
    list_add_tail(&s->held, &call->link);
}

void shard_answer(struct shard *s, struct shard_call *call, int16_t error)
{
    call->error = error;
    call->position = s->journal.position;
    end_hold(s, call);
    list_add_tail(&s->answered, &call->link);
}

void shard_defer(struct shard *s, struct shard_call *call, const void *awaits)
{
    call->awaits = awaits;
    shard_hold(s, call);
}

void shard_resume(struct shard *s, const void *awaits, int16_t error)
{
    LIST_FOR_EACH_SAFE(it, &s->held)
    {
        struct shard_call *call = LIST_ENTRY(it, struct shard_call, link);
        if (call->awaits != awaits)
            continue;
        call->awaits = NULL;
        end_hold(s, call);
        if (error != 0)
            shard_answer(s, call, error);
        else
            list_add_tail(&s->resumed, it);
    }
}

void shard_act(struct shard *s, struct shard_action *action)
{
    action->position = s->journal.position;
    list_add_tail(&s->actions, &action->link);
}

struct request_context shard_copy_context(const struct request_context *ctx, struct arena *arena)
{
    struct request_context copy = *ctx;
    copy.principal_type = arena_dup_slice(arena, ctx->principal_type);
    copy.principal_name = arena_dup_slice(arena, ctx->principal_name);
    copy.client_host = arena_dup_slice(arena, ctx->client_host);
    copy.listener_name = arena_dup_slice(arena, ctx->listener_name);
    copy.client_id = arena_dup_slice(arena, ctx->client_id);
    if (ctx->forwarded)
        copy.forwarder = arena_dup_slice(arena, ctx->forwarder);
    return copy;
}
