// SPDX-License-Identifier: Apache-2.0
// kraft-admin topics list. A topic's size is that of one copy: the largest replica of each partition.
#include <stdlib.h>

#include "core/protocol/gen/describe_log_dirs_request.h"
#include "core/protocol/gen/describe_log_dirs_response.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/topics/topics.h"

#define SIZES_MS 3000 // the list does not wait longer for the brokers' sizes

typedef struct kp_metadata_response_metadata_response_topic topic_metadata;

struct topic_size {
    struct slice name;   // of the topic
    int64_t *partitions; // bytes by partition index; -1: no broker has told
    int32_t count;       // of them
};

struct sizes {
    struct topic_size *topics; // sorted by name
    size_t count;              // of them
};

static int by_name(const void *a, const void *b)
{
    return slice_compare(((const struct topic_size *)a)->name, ((const struct topic_size *)b)->name);
}

static struct topic_size *find_topic(const struct sizes *sizes, struct slice name)
{
    return bsearch(&(struct topic_size){.name = name}, sizes->topics, sizes->count, sizeof *sizes->topics,
                   by_name);
}

static void add_directory(struct sizes *sizes,
                          const struct kp_describe_log_dirs_response_describe_log_dirs_result *dir)
{
    for (int32_t i = 0; i < dir->topics_count; i++) {
        struct topic_size *t = find_topic(sizes, dir->topics[i].name);
        for (int32_t k = 0; t && k < dir->topics[i].partitions_count; k++) {
            int32_t index = dir->topics[i].partitions[k].partition_index;
            int64_t bytes = dir->topics[i].partitions[k].partition_size;
            if (index >= 0 && index < t->count && bytes > t->partitions[index])
                t->partitions[index] = bytes;
        }
    }
}

// Sizes stay unknown where brokers do not answer in time, or the user may not describe the cluster.
static struct sizes measure(struct admin *a, const struct kp_metadata_response *m)
{
    struct sizes sizes = {arena_alloc(&a->arena, (size_t)m->topics_count * sizeof *sizes.topics + 1), 0};
    for (const topic_metadata *t = m->topics; t < m->topics + m->topics_count; t++) {
        size_t bytes = (size_t)t->partitions_count * sizeof(int64_t);
        sizes.topics[sizes.count++] = (struct topic_size){
            t->name, memset(arena_alloc(&a->arena, bytes + 1), 0xff, bytes), t->partitions_count};
    }
    qsort(sizes.topics, sizes.count, sizeof *sizes.topics, by_name);
    bool patient = args_flag(&a->args, "size");
    if (!patient) {
        kclient_set_timeout(a->client, SIZES_MS < a->timeout_ms ? SIZES_MS : a->timeout_ms);
        a->client->dial_ms = ADMIN_OPTIONAL_DIAL_MS;
    }
    if (sizes.count == 0)
        return sizes;
    const struct kp_describe_log_dirs_request all = {.topics_count = -1};
    for (const struct kclient_errand *e = admin_ask_listed(a, m, KP_API_DESCRIBE_LOG_DIRS, &all); e;
         e = e->next) {
        struct kp_describe_log_dirs_response r;
        if (admin_answer(a, e, &r) != 0)
            continue;
        for (int32_t k = 0; k < r.results_count; k++)
            add_directory(&sizes, &r.results[k]);
    }
    return sizes;
}

// -1 unless every partition is known: a partial sum would look like lost data.
static int64_t total_of(const struct topic_size *t)
{
    int64_t total = 0;
    for (int32_t i = 0; i < t->count; i++)
        if (t->partitions[i] < 0 || __builtin_add_overflow(total, t->partitions[i], &total))
            return -1;
    return total;
}

// Leaves in the response the topics that the command line selects.
static int select_topics(struct admin *a, struct kp_metadata_response *m)
{
    json_t *names, *missing = json_object();
    int status = names_select(a, NAMES_TOPIC, false, &names);
    for (size_t i = 0; i < json_array_size(names); i++)
        json_object_set_new(missing, names_at(names, i), json_null());
    int32_t kept = 0;
    for (const topic_metadata *t = m->topics; t < m->topics + m->topics_count; t++)
        if (args_flag(&a->args, "topic")
                ? json_object_deln(missing, (const char *)t->name.data, t->name.len) == 0
                : !t->is_internal || args_flag(&a->args, "internal"))
            m->topics[kept++] = *t;
    m->topics_count = kept;
    for (void *it = json_object_iter(missing); it; it = json_object_iter_next(missing, it))
        status =
            admin_refusal(a, slice_str(json_object_iter_key(it)), KE_UNKNOWN_TOPIC_OR_PARTITION, SLICE_NULL);
    json_decref(missing);
    return status;
}

int topics_list(struct admin *a)
{
    const struct view view = {.columns = {{"TOPIC", "{topic}"},
                                          {"PARTITIONS", "{partitions}"},
                                          {"REPLICAS", "{replication_factor}"},
                                          {"SIZE", "{bytes/size}"},
                                          {args_flag(&a->args, "ids") ? "ID" : NULL, "{topic_id}"}}};
    struct kp_metadata_response m;
    int status = admin_metadata(a, NULL, &m);
    if (status || ((status = select_topics(a, &m)) && m.topics_count == 0))
        return status;
    // Scripts poll and compare the JSON form, so it costs one request and holds nothing that grows.
    bool sized = !a->json || args_flag(&a->args, "size");
    struct sizes sizes = sized ? measure(a, &m) : (struct sizes){0};
    json_t *rows = json_array();
    for (const topic_metadata *topic = m.topics; topic < m.topics + m.topics_count; topic++) {
        char id[UUID_TEXT_BYTES];
        int replicas = topic->partitions_count > 0 ? topic->partitions[0].replica_nodes_count : 0;
        uuid_format(topic->topic_id, id);
        json_t *row = json_pack("{s:o, s:s, s:i, s:i, s:b}", "topic", admin_text(topic->name), "topic_id", id,
                                "partitions", topic->partitions_count, "replication_factor", replicas,
                                "internal", topic->is_internal);
        if (sized)
            json_object_set_new(row, "bytes", json_integer(total_of(find_topic(&sizes, topic->name))));
        json_array_append_new(rows, row);
    }
    admin_sort(rows, "topic");
    (void)admin_print(a, rows, &view);
    return status;
}
