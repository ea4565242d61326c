// SPDX-License-Identifier: Apache-2.0
// Asks brokers for the offsets, sizes, readers and configs of topics. Apache Kafka tells all but the readers.
#include "tools/kraft-admin/topics/impact_facts.h"

#include "core/base/strbuf.h"
#include "core/config/check.h"
#include "core/config/cleanup_pause.h"
#include "core/config/cutoff_limit.h"
#include "core/impact/undo/undo_outlook.h"
#include "core/protocol/gen/describe_clients_request.h"
#include "core/protocol/gen/describe_clients_response.h"
#include "core/protocol/gen/describe_configs_request.h"
#include "core/protocol/gen/describe_configs_response.h"
#include "core/protocol/gen/describe_history_request.h"
#include "core/protocol/gen/describe_history_response.h"
#include "core/protocol/gen/describe_log_dirs_request.h"
#include "core/protocol/gen/describe_log_dirs_response.h"
#include "core/protocol/gen/manage_set_aside_request.h"
#include "core/protocol/gen/manage_set_aside_response.h"
#include "core/protocol/gen/metadata_request.h"
#include "storage/aside/cutoff.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/session/inventory.h"
#include "tools/kraft-admin/topics/configs.h"
#include "core/protocol/kraft_tags.h"

#define FACT_PATIENCE ADMIN_OPTIONAL_WITHIN(5000)
#define BATCH_TOPICS 50 // whose answers from all brokers are in memory together

typedef struct kp_metadata_response_metadata_response_topic listed_topic;
typedef struct kp_incremental_alter_configs_request_alter_configs_resource config_changes;

struct survey {
    struct admin *a;
    struct admin_patience patience;
    struct kp_metadata_response metadata; // empty if it cannot be read
    bool *silent;                         // for each of its brokers: it has failed, and is not asked again
    bool lacks_inventory;                 // the same for the controller
};

// Topics whose facts are fetched together. A change has the partitions of its topic, in the same order.
struct batch {
    listed_topic topics[BATCH_TOPICS];
    struct impact_change changes[BATCH_TOPICS];
    json_t *rows[BATCH_TOPICS];                     // as for impact_report_add
    const struct config_edits *edits[BATCH_TOPICS]; // of IMPACT_CONFIGS
    size_t count;
};

// Consecutive calls.
struct span {
    const struct kclient_node_call *first;
    int32_t count;
};

// `topic` NULL: all. False if the metadata cannot be read.
static bool survey_begin(struct survey *s, struct admin *a, const char *topic)
{
    *s = (struct survey){.a = a, .patience = FACT_PATIENCE};
    bool listed = !admin_metadata(a, s->patience, topic, &s->metadata).failed;
    if (!listed)
        s->metadata = (struct kp_metadata_response){0};
    s->silent = arena_zalloc(&a->arena, (size_t)s->metadata.brokers_count * sizeof *s->silent + 1);
    return listed;
}

// For the topics that `q` names. find_topic then tells which of them could be read.
static void survey_begin_named(struct survey *s, struct admin *a, const struct kp_metadata_request *q)
{
    *s = (struct survey){.a = a, .patience = FACT_PATIENCE};
    if (admin_call_within(a, s->patience, KP_API_METADATA, q, &s->metadata) != 0)
        s->metadata = (struct kp_metadata_response){0};
    s->silent = arena_zalloc(&a->arena, ((size_t)s->metadata.brokers_count + 1) * sizeof *s->silent);
}

static const listed_topic *find_topic(const struct survey *s, struct slice name)
{
    for (const listed_topic *t = s->metadata.topics; t < s->metadata.topics + s->metadata.topics_count; t++)
        if (slice_equal(t->name, name))
            return t->error_code == KE_NONE ? t : NULL;
    return NULL;
}

// `broker` is an index into the metadata's brokers.
static void add_call(struct survey *s, struct kclient_calls *calls, int32_t broker, int api,
                     const void *request)
{
    if (!s->silent[broker])
        kclient_calls_add(calls, s->metadata.brokers[broker].node_id, api, request)->data =
            &s->silent[broker];
}

// A broker that lacks the API does not count as silent for that.
static const struct kclient_node_call *run_calls(struct survey *s, struct kclient_calls *calls)
{
    calls->limits = s->patience.limits;
    for (const struct kclient_node_call *call = kclient_calls_run(s->a->client, calls); call;
         call = call->next)
        *(bool *)call->data |= call->err != 0 && call->err != ERR_UNSUPPORTED;
    return calls->first;
}

static bool has_replica_on(const listed_topic *t, broker_id id)
{
    for (int32_t i = 0; i < t->partitions_count; i++)
        if (broker_list_has(BROKER_LIST(&t->partitions[i], replica_nodes), id))
            return true;
    return false;
}

static struct span add_for_holders(struct survey *s, struct kclient_calls *calls, const listed_topic *t,
                                   int api, const void *request)
{
    struct span span = {0};
    request = arena_dup(calls->arena, request, kp_message_of_api(api, KP_REQUEST)->size);
    for (int32_t b = 0; b < s->metadata.brokers_count; b++) {
        if (s->silent[b] || !has_replica_on(t, s->metadata.brokers[b].node_id))
            continue;
        add_call(s, calls, b, api, request);
        if (span.count++ == 0)
            span.first = calls->last;
    }
    return span;
}

// ---- offsets and sizes

static void list_partitions(struct survey *s, const listed_topic *t, struct impact_change *c)
{
    c->subject = t->name;
    c->partitions_count = t->partitions_count;
    c->partitions = arena_alloc(&s->a->arena, (size_t)t->partitions_count * sizeof *c->partitions + 1);
    for (int32_t i = 0; i < t->partitions_count; i++) {
        const struct kp_metadata_response_metadata_response_partition *p = &t->partitions[i];
        c->partitions[i] = impact_partition(p->partition_index, p->replica_nodes_count);
        c->partitions[i].in_sync = p->leader_id < 0 ? 0 : p->isr_nodes_count;
        c->partitions[i].leaderless = p->leader_id < 0;
    }
}

static void note_size(struct impact_change *c, partition_id index, int64_t bytes)
{
    // A whole topic is usually listed in order.
    bool in_place = index >= 0 && index < c->partitions_count && c->partitions[index].index == index;
    int32_t i = in_place ? index : 0;
    while (i < c->partitions_count && c->partitions[i].index != index)
        i++;
    if (i < c->partitions_count && bytes > c->partitions[i].bytes)
        c->partitions[i].bytes = bytes;
}

static void note_sizes(const struct kp_describe_log_dirs_response *r, struct impact_change *c)
{
    for (int32_t d = 0; d < r->results_count; d++)
        for (int32_t i = 0; i < r->results[d].topics_count; i++) {
            const struct kp_describe_log_dirs_response_describe_log_dirs_topic *found =
                &r->results[d].topics[i];
            for (int32_t k = 0; slice_equal(found->name, c->subject) && k < found->partitions_count; k++)
                note_size(c, found->partitions[k].partition_index, found->partitions[k].partition_size);
        }
}

static void fetch_sizes(struct survey *s, const listed_topic *topics, struct impact_change *const *changes,
                        size_t count)
{
    struct kclient_calls calls = {.arena = &s->a->arena};
    struct kp_describe_log_dirs_request_describable_log_dir_topic wanted[BATCH_TOPICS] = {0};
    const struct kp_describe_log_dirs_request q = {.topics = wanted, .topics_count = (int32_t)count};
    for (size_t t = 0; t < count; t++) {
        wanted[t].topic = topics[t].name;
        wanted[t].partitions_count = changes[t]->partitions_count;
        wanted[t].partitions =
            arena_alloc(calls.arena, ((size_t)wanted[t].partitions_count + 1) * sizeof(int32_t));
        for (int32_t i = 0; i < wanted[t].partitions_count; i++)
            wanted[t].partitions[i] = changes[t]->partitions[i].index;
    }
    for (int32_t b = 0; b < s->metadata.brokers_count; b++) {
        size_t t = 0;
        while (t < count && !has_replica_on(&topics[t], s->metadata.brokers[b].node_id))
            t++;
        if (t < count)
            add_call(s, &calls, b, KP_API_DESCRIBE_LOG_DIRS, &q);
    }
    for (const struct kclient_node_call *call = run_calls(s, &calls); call; call = call->next)
        for (size_t t = 0; call->response && t < count; t++)
            note_sizes(call->response, changes[t]);
}

static void take_segments(struct survey *s, struct span span, struct impact_change *c)
{
    for (const struct kclient_node_call *call = span.first; span.count-- > 0; call = call->next) {
        struct kp_manage_set_aside_response r;
        if (admin_answer(s->a, call, &r) != 0)
            continue;
        for (int32_t i = 0; i < r.logs_count; i++)
            if (r.logs[i].bases_count == r.logs[i].sizes_count)
                impact_add_segments(c, (struct impact_segments){r.logs[i].partition_index, r.logs[i].bases,
                                                                r.logs[i].sizes, r.logs[i].bases_count,
                                                                r.logs[i].keepable_bytes});
    }
}

// A copy of the topic in which the partitions of silent leaders have none, so that they cost no more time.
static listed_topic without_silent_leaders(const struct survey *s, const listed_topic *t)
{
    listed_topic copy = *t;
    copy.partitions =
        arena_dup(&s->a->arena, t->partitions, (size_t)t->partitions_count * sizeof *t->partitions);
    for (int32_t b = 0; b < s->metadata.brokers_count; b++)
        for (int32_t i = 0; s->silent[b] && i < copy.partitions_count; i++)
            if (copy.partitions[i].leader_id == s->metadata.brokers[b].node_id)
                copy.partitions[i].leader_id = -1;
    return copy;
}

static struct impact_readers take_readers(struct survey *s, struct span span, const listed_topic *t)
{
    struct strbuf ids = {0};
    bool complete = s->metadata.brokers_count > 0;
    for (int32_t b = 0; b < s->metadata.brokers_count; b++)
        complete &= !s->silent[b] || !has_replica_on(t, s->metadata.brokers[b].node_id);
    for (const struct kclient_node_call *call = span.first; span.count-- > 0; call = call->next) {
        struct kp_describe_clients_response r;
        bool told = admin_answer(s->a, call, &r) == 0 && r.error_code == KE_NONE && r.readers_count >= 0;
        complete &= told && !r.readers_partial;
        for (int32_t i = 0; told && i < r.readers_count; i++)
            strbuf_add(&ids, &r.readers[i].client_id, sizeof(struct slice));
    }
    struct impact_readers found = {arena_dup(&s->a->arena, strbuf_text(&ids), ids.len),
                                   ids.len / sizeof(struct slice), complete};
    strbuf_fini(&ids);
    return found;
}

// `topic` is empty for a group. The config kraft.undo.ms would tell neither a new cluster's default, nor that
// an older node keeps the history off.
static struct impact_undo fetch_undo(struct admin *a, struct slice topic)
{
    const struct kp_describe_history_request q = {.id = -1, .for_preview = true, .topic = topic};
    struct kp_describe_history_response r;
    struct kclient_conn *conn = NULL;
    int rc = kclient_any_within(a->client, FACT_PATIENCE.limits, &conn, &a->err);
    if (rc == 0) // unlike admin_call, it does not wait for a quorum
        rc = kclient_call_within(conn, FACT_PATIENCE.limits, KP_API_DESCRIBE_HISTORY, -1, &q, &r, &a->arena,
                                 &a->err);
    if (rc == 0 && r.error_code == KE_NONE)
        return (struct impact_undo){.ms = r.undo_ms, .tiered = r.is_tiered, .copy = r.is_copy};
    bool lacks = rc == ERR_UNSUPPORTED || (rc == 0 && r.error_code == KE_UNSUPPORTED_VERSION);
    return (struct impact_undo){.ms = lacks ? 0 : IMPACT_UNKNOWN};
}

// Of the topics that ask for `place`. Those with the same timestamp share their requests.
static void fetch_offsets(struct survey *s, struct batch *b, int place, int64_t now_ms)
{
    bool done[BATCH_TOPICS] = {false};
    for (;;) {
        listed_topic topics[BATCH_TOPICS];
        struct impact_change *changes[BATCH_TOPICS];
        int64_t timestamps[IMPACT_PLACES], timestamp = 0;
        size_t count = 0;
        for (size_t t = 0; t < b->count; t++) {
            if (done[t] || b->topics[t].partitions_count == 0 ||
                impact_questions(&b->changes[t], now_ms, timestamps) <= place ||
                (count > 0 && timestamps[place] != timestamp))
                continue;
            done[t] = true;
            timestamp = timestamps[place];
            topics[count] = b->topics[t];
            changes[count++] = &b->changes[t];
        }
        if (count == 0)
            return;
        if (place == 0) // also finds the silent brokers
            fetch_sizes(s, topics, changes, count);
        for (size_t t = 0; t < count; t++)
            topics[t] = without_silent_leaders(s, &topics[t]);
        const struct partition_offset *found = offsets_try_all(s->a, s->patience, topics, count, timestamp);
        for (size_t t = 0; t < count; t++)
            for (int32_t i = 0; i < topics[t].partitions_count; i++, found++)
                if (found->error == KE_NONE)
                    changes[t]->partitions[i].offsets[place] = found->offset;
    }
}

// The APIs for segments, readers and the history take one topic.
static void fetch_and_report(struct survey *s, struct batch *b)
{
    struct kclient_calls calls = {.arena = &s->a->arena};
    struct span segments[BATCH_TOPICS] = {0}, readers[BATCH_TOPICS] = {0};
    for (int place = 0; place < IMPACT_PLACES; place++)
        fetch_offsets(s, b, place, group_wall_ms());
    for (size_t i = 0; i < b->count; i++) {
        const listed_topic *t = &b->topics[i];
        if (impact_wants_segments(&b->changes[i]))
            segments[i] = add_for_holders(s, &calls, t, KP_API_MANAGE_SET_ASIDE,
                                          &(struct kp_manage_set_aside_request){.segments_of = t->name});
        if (impact_wants_readers(&b->changes[i]))
            readers[i] = add_for_holders(s, &calls, t, KP_API_DESCRIBE_CLIENTS,
                                         &(struct kp_describe_clients_request){.topic = t->name});
    }
    (void)run_calls(s, &calls);
    for (size_t i = 0; i < b->count; i++) {
        struct impact_change *c = &b->changes[i];
        take_segments(s, segments[i], c);
        if (impact_wants_undo(c))
            c->undo = fetch_undo(s->a, c->subject);
        if (impact_wants_readers(c))
            c->readers = take_readers(s, readers[i], &b->topics[i]);
        impact_report_add(s->a, c, b->rows[i]);
    }
}

static struct impact_change *add_topic(struct survey *s, struct batch *b, const listed_topic *t,
                                       struct impact_change change, json_t *row)
{
    list_partitions(s, t, &change);
    b->topics[b->count] = *t;
    b->rows[b->count] = row;
    b->changes[b->count] = change;
    return &b->changes[b->count++];
}

// ---- configs

// Apache Kafka lists no synonym for a value that its file gives in hours or minutes. Such a value counts as
// the file's value of the broker key in milliseconds.
static void add_synonyms(struct strbuf *settings,
                         const struct kp_describe_configs_response_describe_configs_result *result)
{
    for (int32_t i = 0; i < result->configs_count; i++) {
        const struct kp_describe_configs_response_describe_configs_resource_result *c = &result->configs[i];
        for (int32_t k = 0; k < c->synonyms_count; k++) {
            const struct config_synonym setting = {c->synonyms[k].name, c->synonyms[k].value,
                                                   (enum config_source)c->synonyms[k].source};
            strbuf_add(settings, &setting, sizeof setting);
        }
        const struct config_key *key = config_find(CONFIG_KIND_TOPIC, c->name);
        if (c->synonyms_count == 0 && key && key->broker_keys[0]) {
            const struct config_synonym setting = {slice_str(key->broker_keys[0]), c->value,
                                                   CONFIG_SOURCE_FILE};
            strbuf_add(settings, &setting, sizeof setting);
        }
    }
}

// Only a change of the topic's own values can do without the broker's, which not every user may see.
static bool needs_broker_keys(const struct config_edits *edits)
{
    for (size_t i = 0; i < edits->count; i++)
        if (slice_is_null(edits->pairs[i].value))
            return true;
    return edits->layer != CONFIG_SOURCE_TOPIC;
}

static void ask_for_configs(struct survey *s, struct kclient_calls *calls, int32_t broker,
                            const struct batch *b)
{
    // These are not among the synonyms of a topic's keys; the last two only on Apache Kafka.
    struct slice broker_keys[] = {SLICE_LIT(CLEANUP_PAUSED_KEY), SLICE_LIT("log.retention.minutes"),
                                  SLICE_LIT("log.retention.hours")};
    broker_id id = s->metadata.brokers[broker].node_id;
    struct kp_describe_configs_request q = {
        .resources = arena_alloc(calls->arena, (b->count + 1) * sizeof *q.resources),
        .include_synonyms = true};
    for (const listed_topic *t = b->topics; t < b->topics + b->count; t++)
        if (has_replica_on(t, id))
            q.resources[q.resources_count++] = (struct kp_describe_configs_request_describe_configs_resource){
                .resource_type = CONFIG_RESOURCE_TOPIC,
                .resource_name = t->name,
                .configuration_keys_count = -1};
    if (q.resources_count == 0)
        return;
    bool with_broker_keys = false;
    for (size_t i = 0; i < b->count; i++)
        with_broker_keys |= needs_broker_keys(b->edits[i]);
    if (with_broker_keys)
        q.resources[q.resources_count++] = (struct kp_describe_configs_request_describe_configs_resource){
            .resource_type = CONFIG_RESOURCE_BROKER,
            .resource_name = slice_str(arena_printf(calls->arena, "%d", id)),
            .configuration_keys = arena_dup(calls->arena, broker_keys, sizeof broker_keys),
            .configuration_keys_count = sizeof broker_keys / sizeof *broker_keys};
    add_call(s, calls, broker, KP_API_DESCRIBE_CONFIGS, arena_dup(calls->arena, &q, sizeof q));
}

// Unless such edits pause the cluster's cleanup, they release the topics that a restore holds.
static bool names_pause(const struct config_edits *edits)
{
    for (size_t i = 0; edits->layer == CONFIG_SOURCE_DYNAMIC_CLUSTER && i < edits->count; i++)
        if (slice_equal_str(edits->pairs[i].name, CLEANUP_PAUSED_KEY))
            return true;
    return false;
}

// Adds what the edits change on one broker. False if it does not tell.
static bool compare_on(struct survey *s, const struct kclient_node_call *call,
                       const struct config_edits *edits, struct slice topic, struct cleanup_change *change)
{
    struct kp_describe_configs_response r;
    if (admin_answer(s->a, call, &r) != 0)
        return false;
    struct strbuf settings = {0};
    struct config_edits own = *edits;
    bool told = false;
    for (int32_t i = 0; i < r.results_count; i++) {
        if (r.results[i].resource_type == CONFIG_RESOURCE_TOPIC &&
            !slice_equal(r.results[i].resource_name, topic))
            continue;
        told |= r.results[i].resource_type == CONFIG_RESOURCE_TOPIC && r.results[i].error_code == KE_NONE;
        own.lifts_hold |= names_pause(edits) && kp_tag_has(&r.results[i].unknown_tags, KP_TAG_CLEANUP_HELD);
        add_synonyms(&settings, &r.results[i]);
    }
    if (told)
        cleanup_change_add(change, &own, (const struct config_synonym *)(void *)settings.data,
                           settings.len / sizeof(struct config_synonym));
    strbuf_fini(&settings);
    return told;
}

// Only Kraft's controller tells these. Without its answer, every replica counts.
static void fetch_uncounted(struct survey *s, struct impact_change *c)
{
    bool matters = false;
    for (int32_t i = 0; i < c->partitions_count; i++)
        matters |= c->partitions[i].in_sync < c->partitions[i].replicas;
    if (!matters || s->lacks_inventory)
        return;
    struct inventory inv;
    const char *topic = arena_printf(&s->a->arena, SLICE_FMT, SLICE_ARG(c->subject));
    s->lacks_inventory = inventory_read(s->a, s->patience, topic, INVENTORY_ALL, &inv).failed;
    for (int32_t i = 0; !s->lacks_inventory && i < c->partitions_count; i++) {
        const struct inventory_partition *p = inventory_partition(&inv, c->subject, c->partitions[i].index);
        if (p && p->info->replicas_count == c->partitions[i].replicas)
            c->partitions[i].uncounted = p->info->uncounted;
    }
}

// `only` is the broker whose own defaults change, or else negative.
static void report_edits(struct survey *s, struct batch *b, int64_t only)
{
    struct kclient_calls calls = {.arena = &s->a->arena};
    for (int32_t i = 0; i < s->metadata.brokers_count; i++)
        if (only < 0 || s->metadata.brokers[i].node_id == only)
            ask_for_configs(s, &calls, i, b);
    (void)run_calls(s, &calls);
    for (size_t i = 0; i < b->count; i++) {
        struct impact_change *c = &b->changes[i];
        bool told = false;
        for (const struct kclient_node_call *call = calls.first; call; call = call->next)
            told |= compare_on(s, call, b->edits[i], c->subject, &c->cleanup);
        c->cleanup.unknown = !told;
        c->cleanup.min_isr.alone = cleanup_change_is_only_min_isr(b->edits[i]);
        if (c->cleanup.min_isr.after > 0)
            fetch_uncounted(s, c);
    }
    fetch_and_report(s, b);
}

static void add_edits(struct survey *s, struct batch *b, const listed_topic *t,
                      const struct config_edits *edits)
{
    b->edits[b->count] = edits;
    (void)add_topic(s, b, t, (struct impact_change){.kind = IMPACT_CONFIGS}, NULL);
}

// For all topics of the survey.
static void report_configs(struct survey *s, const struct config_edits *edits, int64_t only)
{
    struct arena kept = s->a->arena; // the answers about thousands of topics must not add up
    arena_init(&s->a->arena);
    for (int32_t next = 0; next < s->metadata.topics_count; arena_reset(&s->a->arena)) {
        struct batch b = {0};
        for (; next < s->metadata.topics_count && b.count < BATCH_TOPICS; next++)
            if (only < 0 || has_replica_on(&s->metadata.topics[next], (broker_id)only))
                add_edits(s, &b, &s->metadata.topics[next], edits);
        report_edits(s, &b, only);
    }
    arena_fini(&s->a->arena);
    s->a->arena = kept;
}

// ---- the limit of cutoff files

// Items that are not listed count as evictable.
static struct impact_cutoffs cutoffs_of(const struct kp_manage_set_aside_response_set_aside_dir *d,
                                        const struct kp_describe_log_dirs_response *disks)
{
    struct impact_cutoffs c = {.limit = d->limit_bytes, .held = d->bytes, .evictable = d->bytes};
    for (int32_t i = 0; i < d->items_count; i++) {
        int64_t bytes = d->items[i].bytes;
        bool uncounted = slice_equal_str(d->items[i].reason, aside_reason_name(ASIDE_STRAY)) ||
                         slice_equal_str(d->items[i].reason, aside_reason_name(ASIDE_TAIL)) ||
                         slice_equal_str(d->items[i].reason, aside_reason_name(ASIDE_RECOPIED));
        if (bytes < 0 || bytes > c.evictable)
            continue;
        c.held -= uncounted ? bytes : 0;
        bool stays = uncounted || slice_equal_str(d->items[i].reason, aside_reason_name(ASIDE_RECOVERY)) ||
                     slice_equal_str(d->items[i].reason, aside_reason_name(ASIDE_FOUND)) ||
                     slice_equal_str(d->items[i].reason, aside_reason_name(ASIDE_DAMAGED));
        c.evictable -= stays ? bytes : 0;
    }
    for (int32_t i = 0; i < disks->results_count; i++)
        if (slice_equal(disks->results[i].log_dir, d->path))
            c.disk = disks->results[i].total_bytes;
    return c;
}

static void ask_for_cutoffs(struct survey *s, struct kclient_calls *calls, int32_t broker)
{
    static const struct kp_manage_set_aside_request all = {0};
    static const struct kp_describe_log_dirs_request no_topics = {0};
    struct arena *arena = &s->a->arena;
    const char *id = arena_printf(arena, "%d", s->metadata.brokers[broker].node_id);
    struct slice key = SLICE_LIT(CUTOFF_LIMIT_KEY);
    struct kp_describe_configs_request_describe_configs_resource resource = {
        .resource_type = CONFIG_RESOURCE_BROKER,
        .resource_name = slice_str(id),
        .configuration_keys = arena_dup(arena, &key, sizeof key),
        .configuration_keys_count = 1};
    const struct kp_describe_configs_request q = {.resources = arena_dup(arena, &resource, sizeof resource),
                                                  .resources_count = 1,
                                                  .include_synonyms = true};
    add_call(s, calls, broker, KP_API_MANAGE_SET_ASIDE, &all);
    add_call(s, calls, broker, KP_API_DESCRIBE_CONFIGS, arena_dup(arena, &q, sizeof q));
    add_call(s, calls, broker, KP_API_DESCRIBE_LOG_DIRS, &no_topics);
}

// Takes those three calls. False if the broker does not tell. Apache Kafka does not know the key, and has no
// such files.
static bool report_cutoffs_on(struct survey *s, const struct kclient_node_call *call,
                              const struct config_edits *edits)
{
    struct arena *arena = &s->a->arena;
    struct kp_describe_configs_response configs;
    struct kp_manage_set_aside_response aside;
    struct kp_describe_log_dirs_response disks;
    int rc = admin_answer(s->a, call, &aside);
    if (rc != 0)
        return rc == ERR_UNSUPPORTED;
    if (aside.error_code != KE_NONE || admin_answer(s->a, call->next, &configs) != 0 ||
        configs.results_count != 1 || configs.results[0].error_code != KE_NONE ||
        admin_answer(s->a, call->next->next, &disks) != 0)
        return false;
    struct strbuf settings = {0};
    add_synonyms(&settings, configs.results);
    int64_t limit = cleanup_change_cutoff_limit(edits, (const struct config_synonym *)(void *)settings.data,
                                                settings.len / sizeof(struct config_synonym));
    strbuf_fini(&settings);
    for (int32_t i = 0; i < aside.dirs_count; i++) {
        const char *name =
            arena_printf(arena, SLICE_FMT " of broker %d", SLICE_ARG(aside.dirs[i].path), call->node);
        impact_report_add(s->a,
                          &(struct impact_change){IMPACT_CUTOFF_LIMIT, slice_str(name), .amount = limit,
                                                  .cutoffs = cutoffs_of(&aside.dirs[i], &disks)},
                          NULL);
    }
    return true;
}

// `told` has the brokers that need no further word, by their id as text.
static void report_unknown_cutoffs(struct admin *a, json_t *told, broker_id broker, int64_t only)
{
    char id[16];
    (void)snprintf(id, sizeof id, "%d", broker);
    if ((only >= 0 && broker != only) || json_object_get(told, id))
        return;
    json_object_set_new(told, id, json_true());
    impact_report_add(
        a, &(struct impact_change){IMPACT_CUTOFF_LIMIT, slice_str(id), .cutoffs.limit = IMPACT_UNKNOWN},
        NULL);
}

// A broker that is down applies the limit when it returns. The metadata names it only among the replicas.
static void report_cutoffs(struct survey *s, const struct config_edits *edits, int64_t only)
{
    json_t *told = json_object();
    struct kclient_calls calls = {.arena = &s->a->arena};
    for (int32_t b = 0; b < s->metadata.brokers_count; b++)
        if (only < 0 || s->metadata.brokers[b].node_id == only)
            ask_for_cutoffs(s, &calls, b);
    for (const struct kclient_node_call *call = run_calls(s, &calls); call; call = call->next->next->next) {
        broker_id id = call->node;
        if (report_cutoffs_on(s, call, edits))
            json_object_set_new(told, arena_printf(&s->a->arena, "%d", id), json_true());
        report_unknown_cutoffs(s->a, told, id, only);
    }
    for (int32_t t = 0; t < s->metadata.topics_count; t++)
        for (int32_t i = 0; i < s->metadata.topics[t].partitions_count; i++) {
            const struct kp_metadata_response_metadata_response_partition *p =
                &s->metadata.topics[t].partitions[i];
            for (int32_t k = 0; k < p->offline_replicas_count; k++)
                report_unknown_cutoffs(s->a, told, p->offline_replicas[k], only);
        }
    json_decref(told);
}

// ---- both

static struct config_edits edits_of(struct admin *a, const config_changes *changes)
{
    struct config_pair *pairs = arena_alloc(&a->arena, (size_t)changes->configs_count * sizeof *pairs + 1);
    for (int32_t i = 0; i < changes->configs_count; i++) {
        bool deletes = changes->configs[i].config_operation == CONFIGS_OP_DELETE;
        pairs[i] =
            (struct config_pair){changes->configs[i].name, deletes ? SLICE_NULL : changes->configs[i].value};
    }
    struct config_edits edits = {
        .layer = CONFIG_SOURCE_TOPIC, .pairs = pairs, .count = (size_t)changes->configs_count};
    if (changes->resource_type == CONFIG_RESOURCE_BROKER)
        edits.layer =
            changes->resource_name.len > 0 ? CONFIG_SOURCE_DYNAMIC_BROKER : CONFIG_SOURCE_DYNAMIC_CLUSTER;
    return edits;
}

// Takes changes from *next on until a batch is full.
static void report_topic_configs(struct admin *a, const config_changes *changes, size_t count, size_t *next)
{
    struct kp_metadata_request q = {.topics = arena_zalloc(&a->arena, BATCH_TOPICS * sizeof *q.topics)};
    struct config_edits edits[BATCH_TOPICS];
    for (; *next < count && q.topics_count < BATCH_TOPICS; ++*next) {
        edits[q.topics_count] = edits_of(a, &changes[*next]);
        if (cleanup_change_is_possible(&edits[q.topics_count]))
            q.topics[q.topics_count++].name = changes[*next].resource_name;
    }
    if (q.topics_count == 0)
        return;
    struct batch b = {0};
    struct survey s;
    survey_begin_named(&s, a, &q);
    for (int32_t i = 0; i < q.topics_count; i++) {
        const listed_topic *t = find_topic(&s, q.topics[i].name);
        if (t)
            add_edits(&s, &b, t, &edits[i]);
        else
            impact_report_add(
                a,
                &(struct impact_change){IMPACT_CONFIGS, q.topics[i].name, .cleanup.unknown = true,
                                        .cleanup.min_isr.alone = cleanup_change_is_only_min_isr(&edits[i])},
                NULL);
    }
    report_edits(&s, &b, -1);
}

void impact_of_topic_configs(struct admin *a, const config_changes *changes, size_t count)
{
    struct arena kept = a->arena;
    arena_init(&a->arena);
    for (size_t next = 0; next < count; arena_reset(&a->arena))
        report_topic_configs(a, changes, count, &next);
    arena_fini(&a->arena);
    a->arena = kept;
}

void impact_of_configs(struct admin *a, const config_changes *changes)
{
    if (changes->resource_type == CONFIG_RESOURCE_TOPIC)
        impact_of_topic_configs(a, changes, 1);
    const struct config_edits edits = edits_of(a, changes);
    bool reaches_topics = cleanup_change_is_possible(&edits);
    bool reaches_cutoffs = cleanup_change_names_cutoff_limit(&edits);
    if (changes->resource_type != CONFIG_RESOURCE_BROKER || (!reaches_topics && !reaches_cutoffs))
        return;
    int64_t only = -1;
    if (edits.layer == CONFIG_SOURCE_DYNAMIC_BROKER)
        (void)config_read_long(changes->resource_name, &only);
    struct survey s;
    if (!survey_begin(&s, a, NULL))
        impact_report_add(
            a,
            &(struct impact_change){IMPACT_CONFIGS, SLICE_NULL, .cleanup.unknown = true,
                                    .cleanup.min_isr.alone =
                                        !reaches_cutoffs && cleanup_change_is_only_min_isr(&edits)},
            NULL);
    if (reaches_cutoffs)
        report_cutoffs(&s, &edits, only);
    if (reaches_topics)
        report_configs(&s, &edits, only);
}

void impact_of_resuming(struct admin *a, const char *topic)
{
    const struct config_edits edits = {.layer = CONFIG_SOURCE_TOPIC, .lifts_hold = true};
    struct survey s;
    if (survey_begin(&s, a, topic))
        report_configs(&s, &edits, -1);
    else
        impact_report_add(
            a, &(struct impact_change){IMPACT_CONFIGS, slice_str(topic), .cleanup.unknown = true}, NULL);
}

// ---- other changes

void impact_of_election(struct admin *a, const listed_topic *topic, int32_t index, json_t *row)
{
    const struct kp_metadata_response_metadata_response_partition *listed = &topic->partitions[index];
    struct impact_partition p = impact_partition(listed->partition_index, listed->replica_nodes_count);
    p.leaderless = listed->leader_id < 0;
    impact_report_add(a,
                      &(struct impact_change){IMPACT_UNCLEAN_ELECTION, topic->name, .partitions = &p,
                                              .partitions_count = 1},
                      row);
}

int impact_check_protection(struct admin *a, const char *topic, enum protected_from change)
{
    struct slice value = SLICE_NULL;
    (void)configs_value(a, FACT_PATIENCE, CONFIG_RESOURCE_TOPIC, topic, PROTECTED_KEY, &value);
    if (!protection_is_on(value))
        return ADMIN_OK;
    return admin_refusal(a, slice_str(topic), KE_POLICY_VIOLATION,
                         slice_str(protection_refusal(&a->arena, slice_str(topic), change)));
}

void impact_of_offsets(struct admin *a, struct impact_change change, const struct impact_undo **known,
                       json_t *row)
{
    if (impact_wants_undo(&change)) {
        change.undo = *known ? **known : fetch_undo(a, SLICE_LIT(""));
        *known = arena_dup(&a->arena, &change.undo, sizeof change.undo);
    }
    impact_report_add(a, &change, row);
}

json_t *impact_undo_of_reset(struct admin *a, bool share, int64_t replaced)
{
    struct impact_undo undo = {.share = share};
    if (!share && replaced > 0)
        undo = fetch_undo(a, SLICE_LIT(""));
    return undo_outlook_of_reset(undo, replaced);
}

static void report_deletions(struct admin *a, const json_t *names, const json_t *rows, size_t first)
{
    struct kp_metadata_request q = {.topics = arena_zalloc(&a->arena, BATCH_TOPICS * sizeof *q.topics)};
    struct batch b = {0};
    struct survey s;
    for (size_t i = first; i < json_array_size(names) && q.topics_count < BATCH_TOPICS; i++)
        q.topics[q.topics_count++].name = slice_str(json_string_value(json_array_get(names, i)));
    survey_begin_named(&s, a, &q);
    for (int32_t i = 0; i < q.topics_count; i++) {
        struct impact_partition unknown = impact_partition(0, 0);
        struct impact_change c = {IMPACT_DELETE_TOPIC, q.topics[i].name, .partitions = &unknown,
                                  .partitions_count = 1, .undo.ms = IMPACT_UNKNOWN};
        json_t *row = json_array_get(rows, first + (size_t)i);
        const listed_topic *t = find_topic(&s, c.subject);
        if (t)
            (void)add_topic(&s, &b, t, c, row);
        else
            impact_report_add(a, &c, row);
    }
    fetch_and_report(&s, &b);
}

void impact_of_deletions(struct admin *a, const json_t *names, const json_t *rows)
{
    struct arena kept = a->arena;
    arena_init(&a->arena);
    for (size_t first = 0; first < json_array_size(names); first += BATCH_TOPICS) {
        report_deletions(a, names, rows, first);
        arena_reset(&a->arena);
    }
    arena_fini(&a->arena);
    a->arena = kept;
}

void impact_of_trim(struct admin *a, const listed_topic *topic, const struct partition_offset *cuts)
{
    struct batch b = {0};
    struct survey s;
    (void)survey_begin(&s, a, arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(topic->name)));
    struct impact_change *c = add_topic(&s, &b, topic, (struct impact_change){.kind = IMPACT_TRIM}, NULL);
    for (int32_t i = 0; i < c->partitions_count; i++)
        if (cuts[i].error == KE_NONE)
            c->partitions[i].offsets[IMPACT_CUT] = cuts[i].offset;
        else if (cuts[i].error == KE_OFFSET_OUT_OF_RANGE || cuts[i].error == KE_POLICY_VIOLATION)
            c->partitions[i].offsets[IMPACT_CUT] = 0; // a refused trim removes nothing
    fetch_and_report(&s, &b);
}

// The controller tells the replicas, because a broker's metadata counts those that are leaving too. Without
// it, no replica can be moved either.
void impact_of_replicas(struct admin *a, const char *topic, partition_id only, int32_t replicas)
{
    struct impact_change c = {IMPACT_REPLICAS, slice_str(topic), .amount = replicas};
    struct inventory inv;
    struct survey s;
    bool listed = survey_begin(&s, a, topic);
    s.patience = ADMIN_OPTIONAL;
    (void)inventory_read(a, s.patience, topic, INVENTORY_ALL, &inv);
    c.partitions = arena_alloc(&a->arena, (size_t)inv.partitions_count * sizeof *c.partitions + 1);
    for (int32_t i = 0; i < inv.partitions_count; i++) {
        const partition_info *p = inv.partitions[i].info;
        if (only == IMPACT_ALL_PARTITIONS || only == p->partition_index)
            c.partitions[c.partitions_count++] =
                impact_partition(p->partition_index, p->replicas_count - p->removing_count);
    }
    if (listed)
        fetch_sizes(&s, s.metadata.topics, (struct impact_change *[]){&c}, 1);
    impact_report_add(a, &c, NULL);
}

void impact_of_factors(struct admin *a, const struct bulk *b)
{
    struct inventory inv;
    if (b->count == 0 || inventory_read(a, ADMIN_OPTIONAL, NULL, INVENTORY_ALL, &inv).failed)
        return;
    inventory_measure(a, FACT_PATIENCE, &inv);
    for (size_t i = 0; i < b->count; i++) {
        struct impact_change c = {IMPACT_REPLICAS, b->changes[i]->name,
                                  .amount = *(const int32_t *)b->changes[i]->what};
        const struct inventory_partition *p = inventory_partition(&inv, c.subject, 0);
        c.partitions_count = p ? p->topic->partitions_count : 0;
        c.partitions = arena_alloc(&a->arena, ((size_t)c.partitions_count + 1) * sizeof *c.partitions);
        for (int32_t k = 0; k < c.partitions_count; k++, p++) {
            c.partitions[k] =
                impact_partition(p->info->partition_index, p->info->replicas_count - p->info->removing_count);
            c.partitions[k].bytes = p->measured ? p->size : IMPACT_UNKNOWN;
        }
        impact_report_add(a, &c, NULL);
    }
}

static bool lists_broker(const json_t *move, const char *key, broker_id id)
{
    const json_t *ids = json_object_get(move, key);
    for (size_t i = 0; i < json_array_size(ids); i++)
        if (json_integer_value(json_array_get(ids, i)) == id)
            return true;
    return false;
}

// An object whose keys are the folders of the replicas that leave the broker.
static json_t *list_leaving(struct arena *arena, broker_id id, const json_t *moves)
{
    json_t *leaving = json_object();
    for (size_t i = 0; i < json_array_size(moves); i++) {
        const json_t *move = json_array_get(moves, i);
        if (lists_broker(move, "from", id) && !lists_broker(move, "to", id))
            json_object_set_new(
                leaving,
                arena_printf(arena, "%s-%lld", field_text(move, "topic"),
                             (long long)json_integer_value(json_object_get(move, "partition"))),
                json_true());
    }
    return leaving;
}

static bool report_cutoffs_of_moves(struct survey *s, const struct kclient_node_call *call,
                                    const json_t *moves)
{
    struct arena *arena = &s->a->arena;
    broker_id id = call->node;
    struct kp_manage_set_aside_response r;
    if (admin_answer(s->a, call, &r) != 0)
        return false;
    json_t *leaving = list_leaving(arena, id, moves);
    bool found = false;
    for (int32_t d = 0; d < r.dirs_count; d++)
        for (int32_t i = 0; i < r.dirs[d].items_count; i++) {
            const char *name =
                arena_printf(arena, SLICE_FMT " on broker %d", SLICE_ARG(r.dirs[d].items[i].name), id);
            if (!json_object_get(leaving, arena_printf(arena, "%.*s", (int)strcspn(name, "/"), name)))
                continue;
            impact_report_add(s->a,
                              &(struct impact_change){IMPACT_SET_ASIDE, slice_str(name),
                                                      .amount = r.dirs[d].items[i].bytes},
                              NULL);
            found = true;
        }
    json_decref(leaving);
    return found;
}

bool impact_of_moves(struct admin *a, const json_t *moves)
{
    if (json_array_size(moves) == 0)
        return false;
    struct survey s;
    bool found = false;
    (void)survey_begin(&s, a, field_text(json_array_get(moves, 0), "topic"));
    const struct kp_manage_set_aside_request committed = {.reason =
                                                              slice_str(aside_reason_name(ASIDE_COMMITTED))};
    const struct kp_manage_set_aside_request damaged = {.reason =
                                                            slice_str(aside_reason_name(ASIDE_DAMAGED))};
    struct kclient_calls calls = {.arena = &a->arena};
    for (int32_t b = 0; b < s.metadata.brokers_count; b++) {
        json_t *leaving = list_leaving(&a->arena, s.metadata.brokers[b].node_id, moves);
        if (json_object_size(leaving) > 0) {
            add_call(&s, &calls, b, KP_API_MANAGE_SET_ASIDE, &committed);
            add_call(&s, &calls, b, KP_API_MANAGE_SET_ASIDE, &damaged);
        }
        json_decref(leaving);
    }
    for (const struct kclient_node_call *call = run_calls(&s, &calls); call; call = call->next)
        found |= report_cutoffs_of_moves(&s, call, moves);
    return found;
}
