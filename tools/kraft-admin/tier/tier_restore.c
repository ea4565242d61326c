// SPDX-License-Identifier: Apache-2.0
// kraft-admin tier list and tier restore: finds topics in the object store, and brings one back.
#include <time.h>

#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/describe_remote_topics_request.h"
#include "core/protocol/gen/describe_remote_topics_response.h"
#include "core/protocol/gen/restore_topic_request.h"
#include "core/protocol/gen/restore_topic_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/protocol/remote_head.h"
#include "tools/kraft-admin/session/admin.h"
#include "tools/kraft-admin/text/time_json.h"
#include "tools/kraft-admin/topics/topics.h"
#include "tools/kraft-admin/session/waiting.h"

#define PARTITIONS_MAX 100000 // that a topic in the store may claim

typedef struct kp_describe_remote_topics_response_remote_topic stored_topic;
typedef struct kp_describe_remote_topics_response_remote_partition stored_partition;

struct catalog {
    struct slice location;
    stored_topic *topics;
    size_t count;
};

struct restore {
    const char *name; // of the new topic
    stored_topic source;
    stored_partition *partitions;
    struct remote_head *heads; // zero where nothing was uploaded
    struct kp_restore_topic_request request;
    struct kp_restore_topic_response response;
};

static const char *id_text(struct admin *a, struct uuid id)
{
    char *text = arena_alloc(&a->arena, UUID_TEXT_BYTES);
    uuid_format(id, text);
    return text;
}

static int describe(struct admin *a, const struct kp_describe_remote_topics_request *request,
                    struct kp_describe_remote_topics_response *out)
{
    int err = admin_call(a, KP_API_DESCRIBE_REMOTE_TOPICS, request, out);
    if (err != 0)
        return admin_failed(a, err);
    if (out->error_code != KE_NONE)
        return admin_refusal(a, SLICE_LIT("the object store"), out->error_code, out->error_message);
    return ADMIN_OK;
}

static int read_catalog(struct admin *a, struct catalog *c)
{
    struct kp_describe_remote_topics_request request = {.cluster = SLICE_LIT(""), .after = SLICE_LIT("")};
    *c = (struct catalog){0};
    for (size_t room = 0; !slice_is_null(request.after);) {
        struct kp_describe_remote_topics_response page;
        int status = describe(a, &request, &page);
        if (status != ADMIN_OK)
            return status;
        if (!slice_is_null(page.next) && slice_compare(page.next, request.after) <= 0)
            return admin_refused(a, "the broker's list of topics does not end");
        if (c->count + (size_t)page.topics_count > room) {
            room = 2 * room + (size_t)page.topics_count;
            stored_topic *more = arena_alloc(&a->arena, room * sizeof *more);
            c->topics = c->count > 0 ? memcpy(more, c->topics, c->count * sizeof *more) : more;
        }
        for (int32_t i = 0; i < page.topics_count; i++)
            c->topics[c->count++] = page.topics[i];
        struct slice skipped = kp_tag_get(&page.unknown_tags, KP_TAG_SKIPPED_FOLDERS);
        if (skipped.len > 0 && request.after.len == 0)
            (void)admin_refused(a, "warning: these folders were not searched for topics: " SLICE_FMT,
                                SLICE_ARG(skipped));
        c->location = page.location;
        request.after = page.next;
    }
    return ADMIN_OK;
}

static int warn_unreadable(struct admin *a, const stored_topic *t)
{
    return admin_refused(a, "cannot read topic id %s of cluster " SLICE_FMT ": " SLICE_FMT,
                         id_text(a, t->topic_id), SLICE_ARG(t->cluster), SLICE_ARG(t->error_message));
}

// ---- list

static int tier_list(struct admin *a)
{
    static const struct view view = {.empty = "The object store holds no topic.",
                                     .columns = {{"TOPIC", "{topic}"},
                                                 {"PARTITIONS", "{partitions}"},
                                                 {"CLUSTER", "{cluster}"},
                                                 {"TOPIC-ID", "{topic_id}"},
                                                 {"DESCRIBED", "{described|-}"},
                                                 {"IN-THIS-CLUSTER", "{in_this_cluster?yes:no}"}}};
    struct catalog c;
    int status = read_catalog(a, &c);
    if (status != ADMIN_OK)
        return status;
    json_t *rows = json_array();
    for (size_t i = 0; i < c.count; i++) {
        const stored_topic *t = &c.topics[i];
        if (!slice_is_null(t->error_message)) {
            status = warn_unreadable(a, t);
            continue;
        }
        json_array_append_new(
            rows, json_pack("{s:o, s:i, s:i, s:o, s:s, s:o, s:b}", "topic", admin_text(t->name), "partitions",
                            t->partition_count, "replication_factor", t->replication_factor, "cluster",
                            admin_text(t->cluster), "topic_id", id_text(a, t->topic_id), "described",
                            time_json(t->written), "in_this_cluster", t->exists));
    }
    (void)admin_print(a, rows, &view);
    return status;
}

// ---- restore: the source

static bool is_selected(struct admin *a, const stored_topic *t)
{
    const char *cluster = args_value(&a->args, "from-cluster"), *id = args_value(&a->args, "topic-id");
    return (!cluster || slice_equal_str(t->cluster, cluster)) &&
           (!id || strcmp(id_text(a, t->topic_id), id) == 0);
}

static int choose_source(struct admin *a, const char *name, struct restore *r)
{
    struct catalog c;
    int status = read_catalog(a, &c);
    if (status != ADMIN_OK)
        return status;
    size_t found = 0;
    const char *choices = "";
    for (size_t i = 0; i < c.count; i++) {
        const stored_topic *t = &c.topics[i];
        if (!is_selected(a, t))
            continue;
        if (!slice_is_null(t->error_message)) {
            status = warn_unreadable(a, t);
        } else if (slice_equal_str(t->name, name)) {
            r->source = *t;
            if (found++ < 5)
                choices = arena_printf(&a->arena, "%s%s%s of cluster " SLICE_FMT, choices,
                                       found > 1 ? ", " : "", id_text(a, t->topic_id), SLICE_ARG(t->cluster));
        }
    }
    if (status != ADMIN_OK) // it may be the newer of two
        return admin_refused(a, "that may be the topic %s. Try again, or choose another with --topic-id",
                             name);
    if (found == 0)
        return admin_refused(a,
                             SLICE_FMT " holds no such topic %s. 'kraft-admin tier list' shows what it holds",
                             SLICE_ARG(c.location), name);
    if (found > 1)
        return admin_refused(
            a, "the store holds %zu topics named %s. Choose one with --topic-id or --from-cluster: %s", found,
            name, choices);
    return ADMIN_OK;
}

static int take_partition(struct admin *a, struct restore *r, int32_t index, const stored_partition *p)
{
    r->partitions[index] = *p;
    if (!slice_is_null(p->error_message))
        return admin_refused(a, "partition %d cannot be restored, so nothing was: " SLICE_FMT, index,
                             SLICE_ARG(p->error_message));
    if (!slice_is_null(p->head) && !remote_head_parse(p->head, &r->heads[index]))
        return admin_refused(a, "partition %d was stored by a later release; use its kraft-admin", index);
    return ADMIN_OK;
}

static int read_partitions(struct admin *a, struct restore *r)
{
    struct kp_describe_remote_topics_request request = {
        .topic_id = r->source.topic_id, .cluster = r->source.cluster, .after = SLICE_LIT("")};
    int status;
    do {
        struct kp_describe_remote_topics_response page;
        status = describe(a, &request, &page);
        if (status != ADMIN_OK)
            return status;
        if (page.topics_count != 1 || page.partitions_count <= 0 || page.topics->partition_count <= 0 ||
            page.topics->partition_count > PARTITIONS_MAX)
            return admin_refused(a, "the description of the topic in the store is not valid");
        if (request.first_partition == 0) {
            r->source = page.topics[0];
            r->partitions =
                arena_zalloc(&a->arena, (size_t)r->source.partition_count * sizeof *r->partitions);
            r->heads = arena_zalloc(&a->arena, (size_t)r->source.partition_count * sizeof *r->heads);
        }
        for (int32_t i = 0; status == ADMIN_OK && i < page.partitions_count &&
                            request.first_partition < r->source.partition_count;
             i++)
            status = take_partition(a, r, request.first_partition++, &page.partitions[i]);
    } while (status == ADMIN_OK && request.first_partition < r->source.partition_count);
    return status;
}

// ---- restore: the request

static void set_config(struct kp_restore_topic_request *q, struct slice name, struct slice value)
{
    int32_t at = 0;
    while (at < q->configs_count && !slice_equal(q->configs[at].name, name))
        at++;
    q->configs_count += at == q->configs_count;
    q->configs[at].name = name;
    q->configs[at].value = value;
}

// The controller sets the first, and the others name brokers of the old cluster.
static bool is_left_out(struct slice key)
{
    return slice_equal_str(key, "remote.storage.enable") ||
           slice_equal_str(key, "leader.replication.throttled.replicas") ||
           slice_equal_str(key, "follower.replication.throttled.replicas");
}

static void fill_request(struct admin *a, struct restore *r,
                         const struct kp_create_topics_request_creatable_topic *given)
{
    struct kp_restore_topic_request *q = &r->request;
    const stored_topic *source = &r->source;
    q->name = slice_str(r->name);
    q->source_id = source->topic_id;
    q->replication_factor =
        (int16_t)(given->replication_factor > 0 ? given->replication_factor : source->replication_factor);
    q->validate_only = args_flag(&a->args, "dry-run");
    q->configs = arena_zalloc(&a->arena, (size_t)(source->configs_count + given->configs_count + 1) *
                                             sizeof *q->configs);
    for (int32_t i = 0; i < source->configs_count; i++)
        if (!is_left_out(source->configs[i].name))
            set_config(q, source->configs[i].name, source->configs[i].value);
    for (int32_t i = 0; i < given->configs_count; i++)
        set_config(q, given->configs[i].name, given->configs[i].value);
    q->partitions = arena_zalloc(&a->arena, (size_t)source->partition_count * sizeof *q->partitions);
    for (; q->partitions_count < source->partition_count; q->partitions_count++) {
        const stored_partition *p = &r->partitions[q->partitions_count];
        q->partitions[q->partitions_count].head = p->head;
        q->next_producer_id =
            p->next_producer_id > q->next_producer_id ? p->next_producer_id : q->next_producer_id;
    }
}

static int send_request(struct admin *a, struct restore *r)
{
    int err = admin_call(a, KP_API_RESTORE_TOPIC, &r->request, &r->response);
    if (err != 0)
        return admin_failed(a, err);
    int16_t error = r->response.error_code;
    if (error == KE_NONE)
        return ADMIN_OK;
    int status = admin_refusal(a, r->request.name, error, r->response.error_message);
    if (error == KE_TOPIC_ALREADY_EXISTS)
        (void)admin_refused(a, "--as NAME restores the topic under another name");
    if (error == KE_INVALID_REPLICATION_FACTOR)
        (void)admin_refused(a, "--replication-factor N sets another number of replicas");
    return status;
}

// ---- restore: the outcome

static void warn_of_losses(struct admin *a, const struct restore *r)
{
    int64_t retention_ms = r->response.retention_ms, cut = 0, now_ms = (int64_t)time(NULL) * 1000;
    bool expired = false;
    for (int32_t i = 0; i < r->source.partition_count; i++) {
        const stored_partition *p = &r->partitions[i];
        expired |=
            retention_ms >= 0 && p->oldest_timestamp >= 0 && now_ms - p->oldest_timestamp > retention_ms;
        cut += p->cut_transactions;
    }
    if (expired)
        (void)admin_refused(
            a,
            "warning: some records are older than retention.ms=%lld and expire at once. To keep "
            "them, restore with --config retention.ms=-1; the source's objects stay",
            (long long)retention_ms);
    if (cut > 0)
        (void)admin_refused(a,
                            "warning: %lld committed transaction(s) may lack records that were not uploaded",
                            (long long)cut);
}

static void print_outcome(struct admin *a, const struct restore *r)
{
    static const struct view view = {.line = "{dry_run?would restore:restored} topic {topic} from "
                                             "{source_topic_id} of cluster {source_cluster}, "
                                             "replication factor {replication_factor}",
                                     .pairs = "configs",
                                     .rows = "partitions",
                                     .columns = {{"PARTITION", "{partition}"},
                                                 {"START", "{start_offset}"},
                                                 {"END", "{end_offset}"},
                                                 {"SIZE", "{bytes/size}"},
                                                 {"LAST-CHANGE", "{last_change|-}"}}};
    const struct kp_restore_topic_request *q = &r->request;
    json_t *configs = json_object(), *rows = json_array();
    for (int32_t i = 0; i < q->configs_count; i++)
        json_object_set_new(configs, arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(q->configs[i].name)),
                            admin_text(q->configs[i].value));
    for (int32_t i = 0; i < q->partitions_count; i++)
        json_array_append_new(
            rows, json_pack("{s:i, s:I, s:I, s:I, s:o, s:i}", "partition", i, "start_offset",
                            (json_int_t)r->heads[i].start, "end_offset", (json_int_t)r->heads[i].end, "bytes",
                            (json_int_t)r->heads[i].bytes, "last_change", time_json(r->partitions[i].written),
                            "cut_transactions", r->partitions[i].cut_transactions));
    (void)admin_print(a,
                      json_pack("{s:s, s:s?, s:o, s:s, s:i, s:b, s:o, s:o}", "topic", r->name, "topic_id",
                                q->validate_only ? NULL : id_text(a, r->response.topic_id), "source_cluster",
                                admin_text(r->source.cluster), "source_topic_id", id_text(a, q->source_id),
                                "replication_factor", q->replication_factor, "dry_run", q->validate_only,
                                "configs", configs, "partitions", rows),
                      &view);
}

static enum waiting_outcome check_serving(struct admin *a, void *data, struct admin_result *result)
{
    const struct restore *r = data;
    struct kp_metadata_response m;
    struct partition_offset *ends;
    int err = admin_find_leaders(a, r->name, &m);
    if (err == 0)
        err = offsets_try(a, &m.topics[0], OFFSET_LATEST, false, &ends);
    *result = err == 0 ? ADMIN_SUCCESS : admin_failure_of_call(a, err);
    for (int32_t i = 0; err == 0 && !result->failed && i < m.topics[0].partitions_count; i++) {
        int32_t index = ends[i].partition;
        if (index >= 0 && index < r->source.partition_count &&
            (ends[i].error != KE_NONE || ends[i].offset < r->heads[index].end))
            *result = admin_failure(a, "not every partition is being served yet");
    }
    return !result->failed ? WAITING_DONE : WAITING_AGAIN;
}

static int tier_restore(struct admin *a)
{
    struct restore r = {0};
    struct kp_create_topics_request_creatable_topic given = {0};
    int64_t replicas;
    const char *name = admin_need(a, "topic"), *id = args_value(&a->args, "topic-id");
    if (!name)
        return ADMIN_USAGE;
    if (!args_number(&a->args, "replication-factor", 1, INT16_MAX, -1, &replicas))
        return admin_usage(a, "%s", a->args.error);
    if (id && !uuid_parse(slice_str(id), &(struct uuid){{0}}))
        return admin_usage(a, "--topic-id must be an id as 'kraft-admin tier list' shows it");
    if (!topics_parse_configs(a, &given))
        return admin_usage(a, "--config is KEY=VALUE");
    given.replication_factor = (int16_t)replicas;
    r.name = args_value(&a->args, "as") ? args_value(&a->args, "as") : name;
    int status = choose_source(a, name, &r);
    if (status != ADMIN_OK || (status = read_partitions(a, &r)) != ADMIN_OK)
        return status;
    fill_request(a, &r, &given);
    status = send_request(a, &r);
    if (status != ADMIN_OK)
        return status;
    warn_of_losses(a, &r);
    if (!r.request.validate_only && waiting_poll(a, a->timeout_ms, check_serving, &r).failed)
        status =
            admin_refused(a, "the topic was created, but not every partition is served within --timeout. "
                             "Check that all brokers reach the store: 'kraft-admin tier check'");
    print_outcome(a, &r);
    return status;
}

static const struct args_option restore_options[] = {
    {"topic", "NAME", "the topic's name in the store (required)"},
    {"as", "NAME", "name of the new topic (default: the same)"},
    {"from-cluster", "ID", "the cluster that stored it, if the store has several topics of that name"},
    {"topic-id", "ID", "its topic id, likewise"},
    {"replication-factor", "N", "replicas of each partition (default: as in the source)"},
    {"config", "KEY=VALUE", "replaces a config of the source; repeatable"},
    {0},
};

const struct admin_verb tier_restore_verbs[] = {
    {{.name = "tier list",
      .flags = ADMIN_TABLES,
      .purpose = "list the topics of all clusters in the object store",
      .example = "kraft-admin tier list"},
     tier_list},
    {{.name = "tier restore",
      .flags = ADMIN_CHANGES | ADMIN_TABLES,
      .positional = "TOPIC",
      .purpose = "bring a topic back from the object store, with its offsets",
      .options = restore_options,
      .details =
          "Nothing is copied: the new topic reads the source's objects, and never changes or deletes them.\n"
          "Stop the source's cluster first, because its retention would delete them.",
      .example = "kraft-admin tier restore orders --dry-run\n"
                 "kraft-admin tier restore orders --as orders-old --config retention.ms=-1"},
     tier_restore},
    {.run = NULL},
};
