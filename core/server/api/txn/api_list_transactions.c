// SPDX-License-Identifier: Apache-2.0
// ListTransactions: the transactional ids that this broker coordinates.
#include "core/group/pattern.h"
#include "core/protocol/gen/list_transactions_request.h"
#include "core/protocol/gen/list_transactions_response.h"
#include "core/server/api/txn/txn_api.h"

#define MATCH_US_MAX 10000000 // a pattern that keeps a pool thread for longer is refused

struct listing {
    struct request *rq;
    struct slice pattern;
    struct txn_filter filter;
    struct hmap producers;
    struct node_job match;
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

static void match_work(struct node_job *job)
{
    struct listing *l = LIST_ENTRY(job, struct listing, match);
    struct node *node = node_loop_node(job->loop);
    mono_us deadline = node_clock(node) + MATCH_US_MAX;
    struct errmsg ignored;
    struct pattern *pattern = pattern_compile(l->pattern, &ignored);
    bool usable = pattern != NULL;
    int32_t kept = 0;
    for (int32_t i = 0; usable && i < l->out.transaction_states_count; i++) {
        enum pattern_result result = pattern_match(pattern, l->out.transaction_states[i].transactional_id);
        if (result == PATTERN_MATCH)
            l->out.transaction_states[kept++] = l->out.transaction_states[i];
        usable = result != PATTERN_TOO_COMPLEX && node_clock(node) < deadline;
    }
    pattern_free(pattern);
    l->out.transaction_states_count = usable ? kept : 0;
    l->out.error_code = usable ? KE_NONE : KE_INVALID_REGULAR_EXPRESSION;
}

static void reply(struct node_job *job)
{
    struct listing *l = LIST_ENTRY(job, struct listing, match);
    l->out.throttle_time_ms = l->rq->throttle_ms;
    REQUEST_REPLY(l->rq, list_transactions_response, &l->out);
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
        reply(&l->match);
        return;
    }
    for (size_t i = 0; i < total; i++) // the shards' answers are freed when this returns
        out->transaction_states[i].transactional_id =
            arena_dup_slice(&rq->arena, out->transaction_states[i].transactional_id);
    l->match = (struct node_job){.work = match_work, .done = reply, .loop = rq->loop->loop};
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

static void handle(struct request *rq)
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

const struct request_api api_list_transactions = {
    .key = KP_API_LIST_TRANSACTIONS,
    .version_min = KP_LIST_TRANSACTIONS_REQUEST_MIN_VERSION,
    .version_max = KP_LIST_TRANSACTIONS_REQUEST_MAX_VERSION,
    .on_broker = handle,
};
