// SPDX-License-Identifier: Apache-2.0
// Sends DescribeDamage to the replicas of a partition, and combines their answers.
#include "tools/kraft-admin/brokers/damage_survey.h"

#include <stdlib.h>

#include "core/protocol/gen/describe_damage_request.h"

#define TRANSACTIONS_MAX 1024 // of all replicas together

typedef struct kp_describe_damage_response_transaction open_transaction;

// False: the replica has a problem, from now on.
static bool ask(struct damage_survey *s, struct surveyed_replica *r,
                struct kp_describe_damage_request request)
{
    struct admin *a = s->admin;
    struct verify_broker *b = r->checked->broker;
    const char **problem = &r->checked->problem;
    request.topic_id = s->topic_id;
    request.partition_index = s->index;
    if (*problem || b->problem)
        *problem = *problem ? *problem : b->problem;
    else if (kclient_call(b->conn, KP_API_DESCRIBE_DAMAGE, 0, &request, &r->answer, &a->arena, &a->err) != 0)
        *problem = arena_printf(&a->arena, "%s", a->err.text);
    else if (r->answer.error_message.len > 0)
        *problem = arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(r->answer.error_message));
    else if (r->answer.error_code != KE_NONE)
        *problem = kafka_error_name(r->answer.error_code);
    if (*problem)
        kp_describe_damage_response_init(&r->answer);
    return *problem == NULL;
}

void damage_survey_close(struct damage_survey *s)
{
    verify_close(&s->verify);
    s->verify = (struct verify){.admin = s->admin};
    s->count = 0;
}

int damage_survey_take(struct damage_survey *s)
{
    struct admin *a = s->admin;
    struct kp_metadata_response metadata;
    damage_survey_close(s);
    int status = admin_report(a, admin_metadata(a, ADMIN_NEEDED, s->topic, &metadata));
    if (status != ADMIN_OK)
        return status;
    verify_open(&s->verify, &metadata, s->index);
    if (s->verify.partitions_count != 1)
        return admin_refused(a, "%s has no partition %d", s->topic, s->index);
    const struct verify_partition *p = s->verify.partitions;
    if (!uuid_is_zero(s->topic_id) && !uuid_equal(s->topic_id, p->topic_id))
        return admin_refused(a, "%s was deleted and created again meanwhile", s->topic);
    s->topic_id = p->topic_id;
    for (int32_t i = 0; i < metadata.topics[0].partitions_count; i++)
        if (metadata.topics[0].partitions[i].partition_index == s->index)
            s->leader = metadata.topics[0].partitions[i].leader_id;
    s->replicas = arena_zalloc(&a->arena, ((size_t)p->replicas_count + 1) * sizeof *s->replicas);
    for (; s->count < p->replicas_count; s->count++) {
        struct surveyed_replica *r = &s->replicas[s->count];
        r->checked = &p->replicas[s->count];
        r->id = r->checked->broker->id;
        (void)ask(s, r, (struct kp_describe_damage_request){.question = DAMAGE_QUESTION_NONE});
    }
    return ADMIN_OK;
}

static struct log_copy copy_of(const struct surveyed_replica *r)
{
    struct log_copy copy = {.held = {r->answer.log_start_offset, r->answer.log_end_offset}};
    for (int32_t i = 0; i < r->answer.damage_count && i < GIVEN_UP_RANGES_MAX; i++)
        copy.damage.items[copy.damage.count++] =
            (struct offset_range){r->answer.damage[i].start_offset, r->answer.damage[i].end_offset};
    return copy;
}

int damage_survey_verify(struct damage_survey *s)
{
    verify_run(&s->verify);
    return damage_survey_take(s);
}

void damage_survey_retry_repairs(struct damage_survey *s)
{
    for (struct surveyed_replica *r = s->replicas; r < s->replicas + s->count; r++)
        (void)ask(s, r, (struct kp_describe_damage_request){.question = DAMAGE_QUESTION_RETRY});
}

// ---- good copies ----------------------------------------------------------------------------------------

const struct surveyed_replica *damage_survey_find(const struct damage_survey *s, broker_id id)
{
    for (const struct surveyed_replica *r = s->replicas; r < s->replicas + s->count; r++)
        if (r->id == id && !r->checked->problem)
            return r;
    return NULL;
}

static struct log_copy copy_in_store(const struct damage_survey *s)
{
    const struct surveyed_replica *leader = damage_survey_find(s, s->leader);
    return (struct log_copy){.held.to = leader ? leader->answer.remote_end : 0};
}

struct offset_ranges damage_survey_lost(const struct damage_survey *s, const struct surveyed_replica *damaged,
                                        bool whole)
{
    struct log_copy own = copy_of(damaged);
    if (whole)
        return lost_ranges(&own, NULL, 0);
    struct log_copy *others = arena_alloc(&s->admin->arena, ((size_t)s->count + 1) * sizeof *others);
    for (int32_t i = 0; i < s->count; i++)
        others[i] = copy_of(&s->replicas[i]);
    others[s->count] = copy_in_store(s);
    return lost_ranges(&own, others, s->count + 1);
}

const char *damage_survey_holder(const struct damage_survey *s, struct offset_range range)
{
    for (const struct surveyed_replica *r = s->replicas; r < s->replicas + s->count; r++) {
        struct log_copy copy = copy_of(r);
        if (log_copy_next_intact(&copy, range.from) < range.to)
            return arena_printf(&s->admin->arena, "broker %d", r->id);
    }
    return copy_in_store(s).held.to > range.from ? "the object store" : NULL;
}

// ---- transactions ---------------------------------------------------------------------------------------

// A replica whose damage begins earlier may know only an earlier transaction of the producer.
static void merge(open_transaction *all, int32_t *count, const open_transaction *t)
{
    open_transaction *known = all;
    while (known < all + *count && known->producer_id != t->producer_id)
        known++;
    if (known == all + *count && *count < TRANSACTIONS_MAX)
        all[(*count)++] = *t;
    else if (known < all + *count &&
             (t->last_offset > known->last_offset ||
              (t->last_offset == known->last_offset && known->ending == ENDING_UNKNOWN)))
        *known = *t;
}

// Known outcomes come first, in case the range has no room for all markers.
static int by_certainty(const void *a, const void *b)
{
    const open_transaction *x = a;
    const open_transaction *y = b;
    if (x->ending != y->ending)
        return x->ending < y->ending ? -1 : 1;
    return (x->producer_id > y->producer_id) - (x->producer_id < y->producer_id);
}

int32_t damage_survey_markers(struct damage_survey *s, struct kp_give_up_ranges_request_range *range)
{
    open_transaction *all = arena_alloc(&s->admin->arena, TRANSACTIONS_MAX * sizeof *all);
    int32_t count = 0;
    struct kp_describe_damage_request request = {.question = DAMAGE_QUESTION_TRANSACTIONS,
                                                 .start_offset = range->start_offset,
                                                 .end_offset = range->end_offset};
    for (struct surveyed_replica *r = s->replicas; r < s->replicas + s->count; r++) {
        (void)ask(s, r, request);
        for (int32_t i = 0; i < r->answer.transactions_count; i++)
            merge(all, &count, &r->answer.transactions[i]);
    }
    qsort(all, (size_t)count, sizeof *all, by_certainty);
    int32_t unknown = 0;
    range->markers = arena_zalloc(&s->admin->arena, GIVEN_UP_MARKERS_MAX * sizeof *range->markers);
    for (const open_transaction *t = all; t < all + count; t++) {
        if (t->ending == ENDING_NONE)
            continue;
        bool fits = range->markers_count < GIVEN_UP_MARKERS_MAX &&
                    range->markers_count < range->end_offset - range->start_offset;
        unknown += t->ending == ENDING_UNKNOWN || !fits ? 1 : 0;
        if (fits)
            range->markers[range->markers_count++] =
                (struct kp_give_up_ranges_request_marker){.producer_id = t->producer_id,
                                                          .producer_epoch = t->producer_epoch,
                                                          .commit = t->ending == ENDING_COMMIT,
                                                          .timestamp = t->timestamp};
    }
    return unknown;
}

broker_id damage_survey_lacks_gap(struct damage_survey *s, struct offset_range range, leader_epoch epoch)
{
    struct kp_describe_damage_request request = {.question = DAMAGE_QUESTION_GAP,
                                                 .start_offset = range.from,
                                                 .end_offset = range.to,
                                                 .leader_epoch = epoch};
    broker_id lacking = -1;
    for (int pass = 0; pass < 2; pass++) // the leader first: a follower may still copy the range from it
        for (struct surveyed_replica *r = s->replicas; r < s->replicas + s->count; r++)
            if ((r->id == s->leader) == (pass == 0) && ask(s, r, request) && !r->answer.is_gap && lacking < 0)
                lacking = r->id;
    return lacking;
}
