// SPDX-License-Identifier: Apache-2.0
// ListTransactions: the transactional ids that this broker coordinates.
#include "core/group/pattern.h"
#include "core/protocol/gen/list_transactions_request.h"
#include "core/protocol/gen/list_transactions_response.h"
#include "core/server/api/txn/txn_api.h"

#define MATCH_US_MAX 10000000 // a pattern that keeps a pool thread for longer is refused
#define MATCH_SLICE_US 10000  // listings take turns on that thread

struct listing {
    struct request *rq;
    struct slice pattern;
    struct txn_filter filter;
    struct hmap producers;
    struct node_job match;
    struct pattern *compiled; // NULL before the first slice
    mono_us spent_us;         // in slices so far
    int32_t tried, kept;      // ids
    struct slice subject;     // the id under way as valid UTF-8; null between ids
    struct kp_list_transactions_response out;
    int32_t count;                                // partitions of __transaction_state
    struct kp_list_transactions_response parts[]; // one for each
};

static int16_t run(struct shard *s, struct shard_call *call, void *state, int32_t item)
{
    struct listing *l = state;
    txn_list(s, call, &l->filter, &l->parts[item]);
    return KE_NONE;
}

// Java reads the bytes of an invalid id as replacement characters.
static struct slice as_utf8(struct arena *arena, struct slice id)
{
    if (slice_is_utf8(id))
        return id;
    uint8_t *bytes = arena_dup(arena, id.data, id.len);
    for (size_t i = 0; i < id.len; i++)
        bytes[i] = bytes[i] < 0x80 ? bytes[i] : '?';
    return slice_of(bytes, id.len);
}

static bool is_matching(const struct listing *l)
{
    return l->out.error_code == KE_NONE && l->tried < l->out.transaction_states_count;
}

static void match_work(struct node_job *job)
{
    struct listing *l = LIST_ENTRY(job, struct listing, match);
    struct node *node = node_loop_node(job->loop);
    mono_us start = node_clock(node);
    if (!l->compiled)
        l->compiled = pattern_compile_utf8(l->pattern, NULL);
    if (!l->compiled || l->spent_us > MATCH_US_MAX)
        l->out.error_code = KE_INVALID_REGULAR_EXPRESSION;
    while (is_matching(l) && node_clock(node) < start + MATCH_SLICE_US) {
        if (slice_is_null(l->subject))
            l->subject = as_utf8(&l->rq->arena, l->out.transaction_states[l->tried].transactional_id);
        enum pattern_result result = pattern_advance(l->compiled, l->subject);
        if (result == PATTERN_UNFINISHED)
            continue;
        if (result == PATTERN_TOO_COMPLEX)
            l->out.error_code = KE_INVALID_REGULAR_EXPRESSION;
        if (result == PATTERN_MATCH)
            l->out.transaction_states[l->kept++] = l->out.transaction_states[l->tried];
        l->tried++;
        l->subject = SLICE_NULL;
    }
    l->spent_us += node_clock(node) - start;
}

static void reply(struct listing *l)
{
    l->out.throttle_time_ms = l->rq->throttle_ms;
    REQUEST_REPLY(l->rq, list_transactions_response, &l->out);
}

// A stopping node closes its connections, which ends the match.
static void match_done(struct node_job *job)
{
    struct listing *l = LIST_ENTRY(job, struct listing, match);
    if (is_matching(l) && !request_gone(l->rq)) {
        coordinator_run_job(request_broker(l->rq)->transactions, job);
        return;
    }
    pattern_free(l->compiled);
    l->out.transaction_states_count = l->out.error_code == KE_NONE ? l->kept : 0;
    reply(l);
}

// A shard that is still loading fails the request, because a partial list would look complete.
static void collect(struct request *rq, const struct coordinator_item *items)
{
    struct listing *l = rq->state;
    struct kp_list_transactions_response *out = &l->out;
    hmap_fini(&l->producers);
    size_t total = 0;
    for (int32_t i = 0; i < l->count; i++) {
        total += (size_t)l->parts[i].transaction_states_count;
        if (items[i].error != KE_NONE && items[i].error != KE_NOT_COORDINATOR)
            out->error_code = items[i].error;
    }
    out->transaction_states = arena_alloc(&rq->arena, total * sizeof *out->transaction_states);
    for (int32_t i = 0; i < l->count && out->error_code == KE_NONE; i++)
        for (int32_t j = 0; j < l->parts[i].transaction_states_count; j++)
            out->transaction_states[out->transaction_states_count++] = l->parts[i].transaction_states[j];
    if (l->pattern.len == 0 || out->error_code != KE_NONE) {
        reply(l);
        return;
    }
    for (size_t i = 0; i < total; i++) // the shards' answers are freed when this returns
        out->transaction_states[i].transactional_id =
            arena_dup_slice(&rq->arena, out->transaction_states[i].transactional_id);
    request_update_charge(rq);
    l->match = (struct node_job){.work = match_work, .done = match_done, .loop = rq->loop->loop};
    coordinator_run_job(request_broker(rq)->transactions, &l->match);
}

static const struct coordinator_op op = {.run = run, .reply = collect};

static void read_filter(struct listing *l, const struct kp_list_transactions_request *in)
{
    l->pattern = in->transactional_id_pattern;
    l->filter = (struct txn_filter){.states = in->state_filters_count > 0 ? 0 : ~0U,
                                    .producers = &l->producers,
                                    .older_than_ms = in->duration_filter};
    hmap_init_for_peers(&l->producers, HMAP_U64);
    for (int32_t i = 0; i < in->producer_id_filters_count; i++)
        hmap_put_u64(&l->producers, (uint64_t)in->producer_id_filters[i], l);
    l->out.unknown_state_filters = in->state_filters; // filtered in place
    for (int32_t i = 0; i < in->state_filters_count; i++) {
        enum txn_state state = TXN_EMPTY;
        while (state < TXN_STATES && !slice_equal_str(in->state_filters[i], txn_state_name(state)))
            state++;
        if (state < TXN_STATES)
            l->filter.states |= 1U << state;
        else
            l->out.unknown_state_filters[l->out.unknown_state_filters_count++] = in->state_filters[i];
    }
}

void api_list_transactions(struct request *rq)
{
    const struct kp_list_transactions_request *in = REQUEST_DECODE(rq, list_transactions_request);
    if (!in || !request_has_room(rq, (size_t)in->producer_id_filters_count, 4 * sizeof(struct hmap_slot)))
        return;
    struct coordinator *transactions = request_broker(rq)->transactions;
    int32_t count = coordinator_partitions(transactions, rq);
    struct listing *l = arena_zalloc(&rq->arena, sizeof *l + (size_t)count * sizeof *l->parts);
    l->rq = rq;
    l->count = count;
    read_filter(l, in);
    rq->state = l;
    struct coordinator_item *items = arena_zalloc(&rq->arena, (size_t)count * sizeof *items);
    for (int32_t i = 0; i < count; i++)
        items[i].partition = i;
    coordinator_submit(transactions, rq, &op, items, count);
}
