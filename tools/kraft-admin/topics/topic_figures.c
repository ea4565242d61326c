// SPDX-License-Identifier: Apache-2.0
// Asks the brokers that hold the topics for their log directories and their activity.
#include "tools/kraft-admin/topics/topic_figures.h"

#include <stdlib.h>

#include "core/base/broker_list.h"
#include "core/protocol/gen/describe_log_dirs_request.h"
#include "core/protocol/gen/describe_log_dirs_response.h"

#define FIGURES_MS 3000 // a table does not wait longer for them

typedef struct kp_metadata_response_metadata_response_partition partition_metadata;

struct topic_size {
    struct slice name;   // of the topic
    int64_t *partitions; // bytes by partition index; -1: no broker has told
    int32_t count;       // of them
};

static int by_name(const void *a, const void *b)
{
    return slice_compare(((const struct topic_size *)a)->name, ((const struct topic_size *)b)->name);
}

static struct topic_size *find_topic(const struct topic_figures *f, struct slice name)
{
    return bsearch(&(struct topic_size){.name = name}, f->sizes, f->count, sizeof *f->sizes, by_name);
}

static void add_directory(struct topic_figures *f,
                          const struct kp_describe_log_dirs_response_describe_log_dirs_result *dir)
{
    for (int32_t i = 0; i < dir->topics_count; i++) {
        struct topic_size *t = find_topic(f, dir->topics[i].name);
        for (int32_t k = 0; t && k < dir->topics[i].partitions_count; k++) {
            int32_t index = dir->topics[i].partitions[k].partition_index;
            int64_t bytes = dir->topics[i].partitions[k].partition_size;
            if (index >= 0 && index < t->count && bytes > t->partitions[index])
                t->partitions[index] = bytes;
        }
    }
}

static void ask_holders(const struct kp_metadata_response *m, struct kclient_calls *calls)
{
    static const struct kp_describe_log_dirs_request all = {.topics_count = -1};
    struct hmap asked;
    hmap_init(&asked, HMAP_U64);
    for (const named_topic *t = m->topics; t < m->topics + m->topics_count; t++)
        for (const partition_metadata *p = t->partitions; p < t->partitions + t->partitions_count; p++)
            for (int32_t i = 0; i < p->replica_nodes_count; i++) {
                broker_id id = p->replica_nodes[i];
                if (broker_list_has(BROKER_LIST(p, offline_replicas), id) ||
                    hmap_put_u64(&asked, (uint64_t)id, calls))
                    continue;
                (void)kclient_calls_add(calls, id, KP_API_DESCRIBE_LOG_DIRS, &all);
                admin_ask_activity(calls, id);
            }
    hmap_fini(&asked);
}

void topic_figures_read(struct admin *a, const struct kp_metadata_response *m, struct topic_figures *out)
{
    *out = (struct topic_figures){0};
    activity_init(&out->activity, &a->arena);
    bool patient = args_flag(&a->args, "size");
    bool is_wanted = patient || !a->json || args_value(&a->args, "sort");
    if (!is_wanted || m->topics_count == 0)
        return;
    out->sizes = arena_alloc(&a->arena, (size_t)m->topics_count * sizeof *out->sizes);
    for (const named_topic *t = m->topics; t < m->topics + m->topics_count; t++) {
        size_t bytes = (size_t)t->partitions_count * sizeof(int64_t);
        out->sizes[out->count++] = (struct topic_size){
            t->name, memset(arena_alloc(&a->arena, bytes + 1), 0xff, bytes), t->partitions_count};
    }
    qsort(out->sizes, out->count, sizeof *out->sizes, by_name);
    struct kclient_calls calls = {.arena = &a->arena};
    if (!patient)
        calls.limits = (struct kclient_limits){.timeout_ms = FIGURES_MS, .dial_ms = ADMIN_OPTIONAL_DIAL_MS};
    ask_holders(m, &calls);
    for (const struct kclient_node_call *call = kclient_calls_run(a->client, &calls); call;
         call = call->next) {
        struct kp_describe_log_dirs_response dirs;
        if (call->api_key != KP_API_DESCRIBE_LOG_DIRS)
            admin_take_activity(a, call, &out->activity);
        else if (admin_answer(a, call, &dirs) == 0)
            for (int32_t k = 0; k < dirs.results_count; k++)
                add_directory(out, &dirs.results[k]);
    }
}

void topic_figures_fini(struct topic_figures *f)
{
    activity_fini(&f->activity);
}

// A sum is unknown unless all its parts are known: a partial size would look like lost data.
void topic_figures_show(const struct topic_figures *f, const named_topic *t, int32_t first, int32_t count,
                        json_t *row)
{
    const struct topic_size *sizes = f->sizes ? find_topic(f, t->name) : NULL;
    if (!sizes)
        return;
    int64_t total = 0;
    struct flow flow = {0};
    for (const partition_metadata *p = t->partitions + first; p < t->partitions + first + count; p++) {
        partition_id index = p->partition_index;
        int64_t bytes = index >= 0 && index < sizes->count ? sizes->partitions[index] : -1;
        if (bytes < 0 || total < 0 || __builtin_add_overflow(total, bytes, &total))
            total = -1;
        flow = flow_sum(flow, activity_of_partition(&f->activity, t->topic_id, index, p->leader_id));
    }
    json_object_update_new(row, json_pack("{s:I, s:o, s:o, s:o}", "bytes", (json_int_t)total, "bytes_in",
                                          activity_json((double)flow.bytes_in), "bytes_out",
                                          activity_json((double)flow.bytes_out), "record_rate",
                                          activity_json(flow.records_in)));
}
