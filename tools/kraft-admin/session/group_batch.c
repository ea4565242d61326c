// SPDX-License-Identifier: Apache-2.0
// Puts one question to the coordinators of many groups.
#include "tools/kraft-admin/session/group_batch.h"

#include <strings.h>

#include "core/protocol/copied_offset.h"
#include "core/protocol/lag_tags.h"
#include "core/protocol/gen/offset_fetch_request.h"
#include "core/protocol/gen/offset_fetch_response.h"
#include "core/protocol/json.h"

#define OFFSET_FETCH_VERSION 8 // several groups, topics by name
#define REQUEST_GROUPS_MAX 500

static struct group_batch create_batch(struct group_client *g, size_t room)
{
    return (struct group_batch){
        .at = (struct group_entry **)arena_alloc(&g->a->arena, (room + 1) * sizeof(struct group_entry *)),
        .patience = KCLIENT_INSIST};
}

static struct group_entry *add_entry(struct group_client *g, struct group_batch *batch, const char *id,
                                     node_id coordinator)
{
    const struct group_entry e = {.id = id, .coordinator = coordinator, .outside_ms = -1};
    return batch->at[batch->count++] = arena_dup(&g->a->arena, &e, sizeof e);
}

struct group_batch group_batch_next(struct group_client *g, const json_t *groups, size_t *next)
{
    struct group_batch batch = create_batch(g, GROUP_BATCH_MAX);
    for (json_t *group; batch.count < GROUP_BATCH_MAX && (group = json_array_get(groups, *next)); ++*next) {
        const char *name = json_string_value(group);
        struct group_entry *e = add_entry(g, &batch, name ? name : field_text(group, "group"),
                                          (node_id)field_number(group, "coordinator"));
        e->summary = name ? NULL : group;
        e->share = strcasecmp(field_text(group, "type"), "share") == 0;
    }
    return batch;
}

struct group_batch group_batch_of_one(struct group_client *g)
{
    struct group_batch one = create_batch(g, 1);
    (void)add_entry(g, &one, g->id, g->coordinator);
    return one;
}

int group_batch_end_one(struct group_client *g, struct group_batch one)
{
    g->coordinator = one.at[0]->coordinator;
    return one.at[0]->status;
}

struct group_batch group_batch_where(struct group_client *g, struct group_batch batch,
                                     bool (*test)(const struct group_entry *e))
{
    struct group_batch some = create_batch(g, batch.count);
    some.patience = batch.patience;
    for (size_t i = 0; i < batch.count; i++)
        if (batch.at[i]->status == ADMIN_OK && (!test || test(batch.at[i])))
            some.at[some.count++] = batch.at[i];
    return some;
}

int group_batch_status(struct group_batch batch, int otherwise)
{
    for (size_t i = batch.count; i-- > 0;)
        if (batch.at[i]->status != ADMIN_OK)
            return batch.at[i]->status;
    return otherwise;
}

struct admin_result group_batch_check(struct group_client *g, struct group_batch batch)
{
    struct admin_result all = ADMIN_SUCCESS;
    for (size_t i = 0; i < batch.count; i++) {
        struct group_entry *e = batch.at[i];
        if (e->status != ADMIN_OK || e->error == KE_NONE)
            continue;
        (void)admin_result_add(&all,
                               admin_failure_of_refusal(g->a, slice_str(e->id), e->error,
                                                        slice_str(field_text(e->answer, "errorMessage"))));
        e->status = admin_status_unreported(all);
    }
    return all;
}

static struct admin_result ask(struct group_client *g, struct group_batch all,
                               struct kclient_question question, bool optional)
{
    struct group_batch batch = group_batch_where(g, all, NULL);
    struct kclient_item *items = arena_zalloc(&g->a->arena, (batch.count + 1) * sizeof *items);
    question.route = g->transactional ? KCLIENT_TO_TXN_COORDINATOR : KCLIENT_TO_COORDINATOR;
    question.items_max = REQUEST_GROUPS_MAX;
    int rc;
    do {
        for (size_t i = 0; i < batch.count; i++) {
            struct group_entry *e = batch.at[i];
            e->answer = NULL;
            items[i] = (struct kclient_item){.name = slice_str(e->id),
                                             .node = e->coordinator < 0 ? KCLIENT_LOOK_UP : e->coordinator,
                                             .data = e};
        }
        rc = kclient_ask(g->a->client, &question, items, batch.count, group_retries(g, batch.patience),
                         &g->a->err);
    } while (group_goes_on(g, rc));
    struct admin_result result = ADMIN_SUCCESS;
    for (size_t i = 0; i < batch.count; i++) {
        struct group_entry *e = batch.at[i];
        bool failed =
            items[i].err != 0 && !(optional && items[i].err == ERR_UNSUPPORTED && items[i].node >= 0);
        if (failed && !result.failed)
            result = admin_failure_of_call(g->a, rc);
        e->status = failed ? admin_status_unreported(result) : ADMIN_OK;
        e->coordinator = failed ? -1 : items[i].node;
        e->error = items[i].error;
        e->was_repeated = items[i].attempts > 1;
    }
    return result;
}

// ---- answers as JSON

struct json_call {
    const struct group_api *api;
    const char *id_field; // of an answer
    json_t *answers;      // holds the last one for each group
};

static const void *build_call(const struct kclient_part *part)
{
    const struct json_call *call = part->context;
    struct slice *ids = arena_alloc(part->arena, (size_t)part->count * sizeof *ids);
    for (int32_t i = 0; i < part->count; i++)
        ids[i] = part->items[i]->name;
    return call->api->build(ids, part->count, part->arena);
}

// The state of a share group's partition has a coordinator of its own, which is waited for too.
static int error_of(json_t *answer)
{
    int error = group_error(answer);
    bool may_pass = error == KE_NOT_COORDINATOR || error == KE_COORDINATOR_NOT_AVAILABLE ||
                    error == KE_COORDINATOR_LOAD_IN_PROGRESS || error == KE_REQUEST_TIMED_OUT;
    return may_pass ? error : (int)field_number(answer, "errorCode");
}

static void take_answers(const struct kclient_part *part, const void *response)
{
    const struct json_call *call = part->context;
    json_t *r =
        kp_message_to_json(kp_message_of_api(call->api->key, KP_RESPONSE), response, call->api->version);
    json_t *answer;
    for (size_t i = 0; (answer = field_at(r, call->api->answers, i)); i++)
        if (kclient_answered(part, slice_str(field_text(answer, call->id_field)), 0,
                             (int16_t)error_of(answer)))
            json_object_set(call->answers, field_text(answer, call->id_field), answer);
    json_decref(r);
}

struct admin_result group_batch_call(struct group_client *g, struct group_batch batch,
                                     const struct group_api *api)
{
    const struct json_call call = {api, g->transactional ? "transactionalId" : "groupId",
                                   group_hold(g, json_object())};
    const struct kclient_question question = {.api_key = api->key,
                                              .version = api->version,
                                              .build = build_call,
                                              .take = take_answers,
                                              .context = &call};
    struct admin_result result = ask(g, batch, question, api->optional);
    for (size_t i = 0; i < batch.count; i++)
        batch.at[i]->answer = json_object_get(call.answers, batch.at[i]->id);
    return result;
}

// ---- committed offsets

static const void *build_fetch(const struct kclient_part *part)
{
    const enum commit_detail *detail = part->context;
    struct kp_offset_fetch_request q = {.groups =
                                            arena_zalloc(part->arena, (size_t)part->count * sizeof *q.groups),
                                        .groups_count = part->count};
    for (int32_t i = 0; i < part->count; i++) {
        q.groups[i].group_id = part->items[i]->name;
        q.groups[i].member_epoch = -1;
        q.groups[i].topics_count = -1; // all
        if (*detail >= COMMITS_WITH_AGES)
            kp_tag_add_flag(&q.groups[i].unknown_tags, KP_TAG_COMMIT_AGE, part->arena);
        if (*detail == COMMITS_WITH_RATES)
            kp_tag_add_flag(&q.groups[i].unknown_tags, KP_TAG_PROGRESS, part->arena);
    }
    return arena_dup(part->arena, &q, sizeof q);
}

static int64_t age_in(const struct kp_unknown_tags *tags)
{
    return kp_tag_has(tags, KP_TAG_COMMIT_AGE) ? kp_tag_get_commit_age(tags) : -1;
}

static void take_topic(const struct kclient_part *part, struct kclient_item *item,
                       const struct kp_offset_fetch_response_offset_fetch_response_topics *t)
{
    const enum commit_detail *detail = part->context;
    const struct group_entry *e = item->data;
    const char *topic = arena_printf(part->arena, SLICE_FMT, SLICE_ARG(t->name));
    for (int32_t i = 0; i < t->partitions_count; i++) {
        const struct kp_offset_fetch_response_offset_fetch_response_partitions *p = &t->partitions[i];
        json_t *row = group_row(e->offsets, topic, p->partition_index);
        json_object_set_new(row, "committed_offset", json_integer(p->committed_offset));
        if (*detail == COMMITS_WITH_EPOCHS)
            json_object_set_new(row, "committed_epoch", json_integer(p->committed_leader_epoch));
        if (*detail >= COMMITS_WITH_AGES)
            json_object_set_new(row, "commit_age_ms", json_integer(age_in(&p->unknown_tags)));
        if (*detail == COMMITS_WITH_RATES)
            json_object_update_new(
                row, json_pack("{s:I, s:I, s:b}", "read_per_hour",
                               (json_int_t)kp_tag_get_progress(&p->unknown_tags), "commit_interval_ms",
                               (json_int_t)kp_tag_get_commit_interval(&p->unknown_tags), "abandoned",
                               kp_tag_has(&t->unknown_tags, KP_TAG_ABANDONED)));
        if (item->error == KE_NONE)
            item->error = p->error_code;
    }
}

static void take_commits(const struct kclient_part *part, const void *response)
{
    const struct kp_offset_fetch_response *r = response;
    for (int32_t i = 0; i < r->groups_count; i++) {
        struct kclient_item *item = kclient_answered(part, r->groups[i].group_id, 0, r->groups[i].error_code);
        if (!item)
            continue;
        struct group_entry *e = item->data;
        json_object_clear(e->offsets);
        e->outside_ms = age_in(&r->groups[i].unknown_tags);
        for (int32_t k = 0; k < r->groups[i].topics_count; k++)
            take_topic(part, item, &r->groups[i].topics[k]);
    }
}

// Kafka before 3.0 takes one group.
static const void *build_single_fetch(const struct kclient_part *part)
{
    const struct kp_offset_fetch_request q = {.group_id = part->items[0]->name, .topics_count = -1};
    return arena_dup(part->arena, &q, sizeof q);
}

static void take_single_commits(const struct kclient_part *part, const void *response)
{
    const struct kp_offset_fetch_response *r = response;
    struct kclient_item *item = kclient_answered(part, part->items[0]->name, 0, r->error_code);
    json_object_clear(((struct group_entry *)item->data)->offsets);
    for (int32_t i = 0; i < r->topics_count; i++) {
        for (int32_t k = 0; k < r->topics[i].partitions_count; k++) {
            const struct kp_offset_fetch_response_offset_fetch_response_partition *old =
                &r->topics[i].partitions[k];
            struct kp_offset_fetch_response_offset_fetch_response_partitions p = {
                .partition_index = old->partition_index,
                .committed_offset = old->committed_offset,
                .committed_leader_epoch = old->committed_leader_epoch,
                .error_code = old->error_code};
            const struct kp_offset_fetch_response_offset_fetch_response_topics t = {
                .name = r->topics[i].name, .partitions = &p, .partitions_count = 1};
            take_topic(part, item, &t);
        }
    }
}

struct admin_result group_batch_try_commits(struct group_client *g, struct group_batch batch,
                                            enum commit_detail detail)
{
    const struct kclient_question single = {.route = KCLIENT_TO_COORDINATOR,
                                            .api_key = KP_API_OFFSET_FETCH,
                                            .version = OFFSET_FETCH_VERSION - 1,
                                            .items_max = 1,
                                            .build = build_single_fetch,
                                            .take = take_single_commits,
                                            .context = &detail};
    const struct kclient_question question = {.api_key = KP_API_OFFSET_FETCH,
                                              .older = &single,
                                              .version = OFFSET_FETCH_VERSION,
                                              .build = build_fetch,
                                              .take = take_commits,
                                              .context = &detail};
    for (size_t i = 0; i < batch.count; i++)
        batch.at[i]->offsets = group_hold(g, json_object());
    return ask(g, batch, question, false);
}

struct admin_result group_batch_read_commits(struct group_client *g, struct group_batch batch,
                                             enum commit_detail detail)
{
    struct admin_result all = group_batch_try_commits(g, batch, detail);
    (void)admin_result_add(&all, group_batch_check(g, batch));
    return all;
}

json_t *group_batch_rows(struct group_client *g, struct group_batch batch)
{
    json_t *rows = group_hold(g, json_array());
    for (size_t i = 0; i < batch.count; i++) {
        json_t *table = batch.at[i]->offsets;
        for (void *it = json_object_iter(table); it; it = json_object_iter_next(table, it))
            json_array_append(rows, json_object_iter_value(it));
    }
    return rows;
}

// ---- rebalances

static const void *build_rebalances(const struct kclient_part *part)
{
    struct kp_offset_fetch_request q = {.groups_count = part->count};
    q.groups = arena_zalloc(part->arena, (size_t)part->count * sizeof *q.groups);
    for (int32_t i = 0; i < part->count; i++) {
        q.groups[i].group_id = part->items[i]->name;
        q.groups[i].member_epoch = -1;
        kp_tag_add_flag(&q.groups[i].unknown_tags, KP_TAG_REBALANCES, part->arena);
    }
    return arena_dup(part->arena, &q, sizeof q);
}

static json_t *text_or_null(struct slice text)
{
    json_t *value = json_stringn((const char *)text.data, text.len);
    return value ? value : json_null();
}

static void take_rebalances(const struct kclient_part *part, const void *response)
{
    const struct kp_offset_fetch_response *r = response;
    for (int32_t i = 0; i < r->groups_count; i++) {
        const struct kclient_item *item = kclient_answered(part, r->groups[i].group_id, 0, KE_NONE);
        const struct kp_describe_broker_stats_response_group *told =
            kp_tag_get_rebalances(&r->groups[i].unknown_tags, part->arena);
        if (!item || !told)
            continue;
        json_t *rows = json_array();
        for (int32_t k = 0; k < told->rebalances_count; k++) {
            const struct kp_describe_broker_stats_response_rebalance *one = &told->rebalances[k];
            json_array_append_new(
                rows, json_pack("{s:I, s:i, s:o, s:o, s:o}", "time_ms", (json_int_t)one->time_ms,
                                "generation", one->generation, "client_id", text_or_null(one->client_id),
                                "host", text_or_null(one->client_host), "reason", text_or_null(one->reason)));
        }
        json_object_update_new(
            ((struct group_entry *)item->data)->summary,
            json_pack("{s:i, s:o}", "rebalances_last_hour", told->rebalances_last_hour, "rebalances", rows));
    }
}

struct admin_result group_batch_add_rebalances(struct group_client *g, struct group_batch batch)
{
    const struct kclient_question question = {.api_key = KP_API_OFFSET_FETCH,
                                              .version = OFFSET_FETCH_VERSION,
                                              .build = build_rebalances,
                                              .take = take_rebalances};
    for (size_t i = 0; i < batch.count; i++)
        json_object_update_new(batch.at[i]->summary,
                               json_pack("{s:n, s:n}", "rebalances_last_hour", "rebalances"));
    return ask(g, batch, question, true);
}
