// SPDX-License-Identifier: Apache-2.0
// only-produced-bytes: every batch in a Fetch or ShareFetch response was produced to that partition.
//
// It looks at responses as they arrive, so it also sees what a client would discard. The offset of a batch is
// the ledger's concern. Where a disk rots, the block that is sent can differ from the one that was verified.
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/share_fetch_response.h"
#include "core/record/batch.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/ledger.h"

#define NAME "only-produced-bytes"

struct produced {
    struct sim *sim;

    struct hmap sent; // a set of key_of for each batch, and for each partition with an empty batch
};

static void *make(struct sim *s)
{
    struct produced *p = calloc(1, sizeof *p);
    MUST(p != NULL);
    p->sim = s;

    hmap_init(&p->sent, HMAP_U64);
    return p;
}

static void drop(void *state)
{
    hmap_fini(&((struct produced *)state)->sent);
    free(state);
}

// Leaves out the base offset and the leader epoch, which the broker assigns.
static uint64_t key_of(struct slice topic, int32_t partition, struct slice batch)
{
    uint64_t place = hash_bytes_seeded(topic.data, topic.len, (uint64_t)partition);
    return batch.len == 0
               ? place
               : hash_bytes_seeded(batch.data + BATCH_CRC_START, batch.len - BATCH_CRC_START, place);
}

static void remember(struct produced *p, const struct kp_produce_request *m)
{
    for (int32_t t = 0; t < m->topic_data_count; t++) {
        for (int32_t i = 0; i < m->topic_data[t].partition_data_count; i++) {
            const struct kp_produce_request_partition_produce_data *d = &m->topic_data[t].partition_data[i];
            struct slice topic = m->topic_data[t].name;
            (void)hmap_put_u64(&p->sent, key_of(topic, d->index, SLICE_NULL), p);
            for (struct batch_iter it = batch_iter_of(d->records.bytes); batch_iter_next(&it);)
                (void)hmap_put_u64(&p->sent, key_of(topic, d->index, slice_of(it.batch, it.size)), p);
        }
    }
}

// Brokers write markers, dead letters and the internal topics. Those are only held to their checksums.
bool sim_batch_is_foreign(struct sim *s, const struct ledger_partition *l, struct slice batch)
{
    const struct produced *p = sim_checks_state(s->checks, &check_produced_bytes);
    return p != NULL && l != NULL && !batch_is_control(batch.data) && batch_count(batch.data) > 0 &&
           !batch_has_delete_horizon(batch.data) &&
           hmap_get_u64(&p->sent, key_of(slice_str(l->topic), l->partition, SLICE_NULL)) != NULL &&
           hmap_get_u64(&p->sent, key_of(slice_str(l->topic), l->partition, batch)) == NULL;
}

static void check(const struct produced *p, const struct sim_note *n, struct uuid topic_id, int32_t partition,
                  struct slice records)
{
    const struct ledger_partition *l =
        sim_ledger_find(sim_checks_ledger(p->sim->checks), topic_id, partition);
    struct batch_iter it = batch_iter_of(records);
    log_offset next = 0;
    leader_epoch epoch = 0;
    const char *fault = NULL;
    while (fault == NULL && batch_iter_next(&it)) {
        if (batch_check_crc(it.batch, NULL) != 0)
            fault = "a batch that fails its checksum";
        else if (batch_base_offset(it.batch) < next || batch_leader_epoch(it.batch) < epoch)
            fault = "offsets or leader epochs that go backwards";
        else if (sim_batch_is_foreign(p->sim, l, slice_of(it.batch, it.size)))
            fault = "a batch that nobody produced there";
        else
            next = batch_next_offset(it.batch);
        epoch = batch_leader_epoch(it.batch);
    }
    if ((fault != NULL || it.err != 0) &&
        !(l && ledger_has_rotted(l) && sim_excused(p->sim, EXCUSE_ONLY_DISK_ROTS)))
        sim_fail(p->sim, NAME, "%s-%d: n%u sent client %d %s, behind offset %lld", l ? l->topic : "?",
                 partition, n->node->index, n->client, fault ? fault : "bytes that are no batch",
                 (long long)next - 1);
}

static void note(void *state, const struct sim_note *n)
{
    struct produced *p = state;
    if (n->kind != NOTE_ASKED && n->kind != NOTE_TOLD)
        return;
    if (n->kind == NOTE_ASKED) {
        if (n->told->api == KP_API_PRODUCE)
            remember(p, n->told->answer);
    } else if (n->told->api == KP_API_FETCH) {
        const struct kp_fetch_response *m = n->told->answer;
        for (int32_t t = 0; t < m->responses_count; t++)
            for (int32_t i = 0; i < m->responses[t].partitions_count; i++)
                check(p, n, m->responses[t].topic_id, m->responses[t].partitions[i].partition_index,
                      m->responses[t].partitions[i].records.bytes);
    } else if (n->told->api == KP_API_SHARE_FETCH) {
        const struct kp_share_fetch_response *m = n->told->answer;
        for (int32_t t = 0; t < m->responses_count; t++)
            for (int32_t i = 0; i < m->responses[t].partitions_count; i++)
                check(p, n, m->responses[t].topic_id, m->responses[t].partitions[i].partition_index,
                      m->responses[t].partitions[i].records.bytes);
    }
}

static void peer_note(void *state, const struct sim_note *n)
{
    if (n->kind == NOTE_ASKED)
        note(state, n);
}

const struct sim_checker check_produced_bytes = {
    .name = NAME,
    .what = "no client ever receives a byte that was not produced",
    .make = make,
    .note = note,
    .peer_note = peer_note,
    .drop = drop,
};
