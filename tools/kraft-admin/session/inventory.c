// SPDX-License-Identifier: Apache-2.0
// Collects what each broker holds.
#include "tools/kraft-admin/session/inventory.h"

#include <stdlib.h>

#include "core/base/bytes.h"
#include "core/metadata/min_isr.h"
#include "core/protocol/gen/describe_log_dirs_request.h"
#include "core/protocol/gen/describe_replicas_request.h"
#include "core/protocol/gen/metadata_request.h"
#include "core/protocol/gen/metadata_response.h"
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/replica_pages.h"

typedef struct kp_describe_log_dirs_response_describe_log_dirs_result log_dir;

// All of these requests can be repeated, so one that met a dying broker is sent again to another.
struct admin_result admin_call_controller(struct admin *a, struct admin_patience patience, int api_key,
                                          const void *request, void *response)
{
    int rc = admin_call_within(a, patience, api_key, request, response);
    if (rc == ERR_RESET) {
        rc = admin_call_within(a, patience, api_key, request, response);
        a->was_repeated = true;
    }
    if (rc == ERR_UNSUPPORTED)
        return admin_failure(a,
                             "%s:%u is Apache Kafka or an older Kraft, which lacks this command. Connect to "
                             "an upgraded Kraft node.",
                             a->client->first ? a->client->first->host : "the server",
                             a->client->first ? a->client->first->port : 0u);
    if (rc == ERR_RESET)
        err_prefix(&a->err, "there is no active controller, or it is Apache Kafka or an older Kraft");
    return rc ? admin_failure_of_call(a, rc) : ADMIN_SUCCESS;
}

bool admin_need_id(struct admin *a, const char *option, int32_t *out)
{
    int64_t id;
    if (!admin_need(a, option))
        return false;
    if (!args_number(&a->args, option, 0, INT32_MAX, -1, &id)) {
        (void)admin_usage(a, "%s", a->args.error);
        return false;
    }
    *out = (int32_t)id;
    return true;
}

static int compare_brokers(const void *a, const void *b)
{
    broker_id x = ((const struct inventory_broker *)a)->info.broker_id,
              y = ((const struct inventory_broker *)b)->info.broker_id;
    return (x > y) - (x < y);
}

static int compare_partitions(const void *a, const void *b)
{
    const struct inventory_partition *x = a, *y = b;
    int order = x->topic == y->topic ? 0 : slice_compare(x->topic->name, y->topic->name);
    return order ? order
                 : (x->info->partition_index > y->info->partition_index) -
                       (x->info->partition_index < y->info->partition_index);
}

struct inventory_broker *inventory_broker(const struct inventory *inv, broker_id id)
{
    struct inventory_broker *b = inv->brokers;
    for (int32_t left = inv->brokers_count; left > 1;
         left -= left / 2) // called for every replica; bsearch is slower
        b += b[left / 2].info.broker_id <= id ? left / 2 : 0;
    return inv->brokers_count > 0 && b->info.broker_id == id ? b : NULL;
}

struct inventory_partition *inventory_partition(const struct inventory *inv, struct slice topic,
                                                partition_id index)
{
    struct inventory_partition key = {&(topic_info){.name = topic},
                                      &(partition_info){.partition_index = index}, 0, false};
    return bsearch(&key, inv->partitions, (size_t)inv->partitions_count, sizeof key, compare_partitions);
}

const char *inventory_dir_state(const struct kp_describe_log_dirs_response_describe_log_dirs_result *dir)
{
    if (kp_tag_has(&dir->unknown_tags, KP_TAG_DIR_MISSING))
        return "missing";
    if (dir->is_cordoned)
        return "cordoned";
    return kp_tag_has(&dir->unknown_tags, KP_TAG_DIR_REPLACED) ? "replaced" : "online";
}

const char *inventory_broker_state(const struct inventory_broker *b)
{
    if (!b->registered)
        return "unregistered";
    if (b->info.drained && !b->info.fenced)
        return b->replicas > 0 ? "draining" : "drained";
    if (b->info.fenced || b->info.stopping)
        return b->info.fenced ? "fenced" : "stopping";
    return b->info.accepts_replicas ? "running" : "cordoned";
}

const char *inventory_broker_status(const struct inventory_broker *b)
{
    if (b->registered && b->info.fenced)
        return "down";
    return b->info.demotion.len > 0 && !b->info.drained && !b->info.stopping ? "demoted"
                                                                             : inventory_broker_state(b);
}

int32_t inventory_min_isr(const struct inventory_partition *p)
{
    return min_isr_effective(p->topic->min_insync_replicas, p->info->replicas_count, p->info->uncounted);
}

bool inventory_has_steady_min_isr(const struct inventory *inv)
{
    for (int32_t i = 0; i < inv->brokers_count; i++)
        if (inv->brokers[i].registered && !inv->brokers[i].info.steady_min_isr)
            return false;
    return true;
}

static struct inventory_broker *add_unregistered(struct admin *a, struct inventory *inv, broker_id id)
{
    struct inventory_broker *more = arena_alloc(&a->arena, ((size_t)inv->brokers_count + 1) * sizeof *more);
    memcpy(more, inv->brokers, (size_t)inv->brokers_count * sizeof *more);
    more[inv->brokers_count++] =
        (struct inventory_broker){.info = {.broker_id = id, .fenced = true}, .bytes = -1, .free_bytes = -1};
    qsort(more, (size_t)inv->brokers_count, sizeof *more, compare_brokers);
    inv->brokers = more;
    return inventory_broker(inv, id);
}

static void add_partition(struct admin *a, struct inventory *inv, const topic_info *t,
                          const partition_info *p)
{
    inv->partitions[inv->partitions_count++] = (struct inventory_partition){t, p, 0, false};
    for (int32_t i = 0; i < p->replicas_count; i++) {
        struct inventory_broker *b = inventory_broker(inv, p->replicas[i]);
        if (!b)
            b = add_unregistered(a, inv, p->replicas[i]);
        b->replicas++;
        b->in_sync += broker_list_has(BROKER_LIST(p, isr), p->replicas[i]);
        b->leaders += p->leader == p->replicas[i];
    }
}

static void fill(struct admin *a, const struct kp_describe_replicas_response *r, struct inventory *out)
{
    size_t partitions = 0;
    for (int32_t i = 0; i < r->topics_count; i++)
        partitions += (size_t)r->topics[i].partitions_count;
    out->brokers = arena_alloc(&a->arena, (size_t)r->brokers_count * sizeof *out->brokers + 1);
    out->partitions = arena_alloc(&a->arena, partitions * sizeof *out->partitions + 1);
    for (int32_t i = 0; i < r->brokers_count; i++)
        out->brokers[out->brokers_count++] = (struct inventory_broker){
            .info = r->brokers[i], .registered = true, .bytes = -1, .free_bytes = -1};
    qsort(out->brokers, (size_t)out->brokers_count, sizeof *out->brokers, compare_brokers);
    for (int32_t i = 0; i < r->topics_count; i++)
        for (int32_t k = 0; k < r->topics[i].partitions_count; k++)
            add_partition(a, out, &r->topics[i], &r->topics[i].partitions[k]);
    qsort(out->partitions, partitions, sizeof *out->partitions, compare_partitions);
}

struct admin_result inventory_read(struct admin *a, struct admin_patience patience, const char *topic,
                                   broker_id holder, struct inventory *out)
{
    struct kp_describe_replicas_request q = {.topic = slice_str(topic), .broker_id = holder};
    struct kp_describe_replicas_response r;
    *out = (struct inventory){0};
    struct admin_result result = replica_pages_read(a, patience, admin_call_controller, q, &r);
    if (result.failed)
        return result;
    if (r.error_code)
        return admin_failure_of_refusal(a, topic ? q.topic : SLICE_LIT("cluster"), r.error_code,
                                        r.error_message);
    fill(a, &r, out);
    return ADMIN_SUCCESS;
}

static topic_info topic_of(struct admin *a, const struct kp_metadata_response_metadata_response_topic *t)
{
    topic_info out = {.name = t->name, .topic_id = t->topic_id, .partitions_count = t->partitions_count};
    out.partitions = arena_alloc(&a->arena, (size_t)t->partitions_count * sizeof *out.partitions + 1);
    for (int32_t i = 0; i < t->partitions_count; i++) {
        const struct kp_metadata_response_metadata_response_partition *p = &t->partitions[i];
        out.partitions[i] = (partition_info){.partition_index = p->partition_index, .leader = p->leader_id};
        BROKER_LIST_STORE(&out.partitions[i], replicas, BROKER_LIST(p, replica_nodes));
        BROKER_LIST_STORE(&out.partitions[i], isr, BROKER_LIST(p, isr_nodes));
    }
    return out;
}

static int read_metadata(struct admin *a, struct kp_describe_replicas_response *out)
{
    const struct kp_metadata_request all = {.topics_count = -1};
    struct kp_metadata_response r;
    int rc = admin_call(a, KP_API_METADATA, &all, &r);
    if (rc)
        return rc;
    *out = (struct kp_describe_replicas_response){.brokers_count = r.brokers_count,
                                                  .topics_count = r.topics_count};
    out->brokers = arena_alloc(&a->arena, (size_t)r.brokers_count * sizeof *out->brokers + 1);
    out->topics = arena_alloc(&a->arena, (size_t)r.topics_count * sizeof *out->topics + 1);
    for (int32_t i = 0; i < r.brokers_count; i++)
        out->brokers[i] = (broker_info){
            .broker_id = r.brokers[i].node_id, .rack = r.brokers[i].rack, .accepts_replicas = true};
    for (int32_t i = 0; i < r.topics_count; i++)
        out->topics[i] = topic_of(a, &r.topics[i]);
    return 0;
}

// The caller reads only `err`. A broken connection is expected here, so its cause is not looked for yet.
static struct admin_result call_any(struct admin *a, struct admin_patience patience, int api_key,
                                    const void *request, void *response)
{
    int rc = admin_call_within(a, patience, api_key, request, response);
    struct admin_result result = rc ? admin_failure(a, "%s", a->err.text) : ADMIN_SUCCESS;
    result.err = rc;
    return result;
}

struct admin_result inventory_read_overview(struct admin *a, struct admin_patience patience,
                                            struct inventory *out)
{
    const struct kp_describe_replicas_request q = {.broker_id = INVENTORY_ALL};
    struct kp_describe_replicas_response r;
    *out = (struct inventory){0};
    int rc = replica_pages_read(a, patience, call_any, q, &r).err;
    if (rc == ERR_RESET) // a dying broker, or one that could not forward the request
        rc = replica_pages_read(a, patience, call_any, q, &r).err;
    bool from_metadata = rc == ERR_RESET || rc == ERR_UNSUPPORTED;
    if (from_metadata)
        rc = read_metadata(a, &r);
    if (rc)
        return admin_failure_of_call(a, rc);
    if (r.error_code)
        return admin_failure_of_refusal(a, SLICE_LIT("cluster"), r.error_code, r.error_message);
    fill(a, &r, out);
    out->from_metadata = from_metadata;
    for (int32_t i = 0; from_metadata && i < out->brokers_count; i++)
        out->brokers[i].registered = true; // Metadata omits fenced brokers too
    return ADMIN_SUCCESS;
}

struct admin_result inventory_read_last_known(struct admin *a, struct admin_patience patience,
                                              struct inventory *out)
{
    const struct kp_describe_replicas_request q = {.broker_id = INVENTORY_ALL, .last_known = true};
    struct kp_describe_replicas_response r;
    *out = (struct inventory){0};
    struct admin_result result = replica_pages_read(a, patience, admin_call_controller, q, &r);
    if (result.failed)
        return result;
    if (r.error_code)
        return admin_failure_of_refusal(a, SLICE_LIT("cluster"), r.error_code, r.error_message);
    fill(a, &r, out);
    return ADMIN_SUCCESS;
}

// What is kept for an undo gives way, and the first replica brings a journal along.
int64_t inventory_dir_room(const log_dir *dir)
{
    int64_t usable = dir->usable_bytes < INT64_MAX / 2 ? dir->usable_bytes : INT64_MAX / 2;
    int64_t room = usable + kp_tag_get_kept_bytes(&dir->unknown_tags).evictable;
    int64_t journal = kp_tag_get_journal_bytes(&dir->unknown_tags).due;
    return room > journal ? room - journal : 0;
}

static bool takes_replicas(const log_dir *dir)
{
    return dir->usable_bytes >= 0 && !dir->is_cordoned;
}

// The index of the broker's first directory on the same file system.
static int64_t file_system_of(const struct inventory_broker *b, const log_dir *dir)
{
    int64_t first = kp_tag_get_same_file_system(&dir->unknown_tags);
    return first >= 0 ? first : dir - b->dirs.results;
}

static void add_sizes(struct inventory *inv, struct inventory_broker *b, const log_dir *dir)
{
    bool counts = takes_replicas(dir);
    for (const log_dir *earlier = b->dirs.results; earlier < dir; earlier++)
        counts &= !takes_replicas(earlier) || file_system_of(b, earlier) != file_system_of(b, dir);
    b->bytes_partial |= dir->error_code != KE_NONE;
    if (counts)
        b->free_bytes = (b->free_bytes < 0 ? 0 : b->free_bytes) + dir->usable_bytes;
    for (int32_t i = 0; i < dir->topics_count; i++) {
        for (int32_t k = 0; k < dir->topics[i].partitions_count; k++) {
            int64_t size = dir->topics[i].partitions[k].partition_size;
            struct inventory_partition *p =
                inventory_partition(inv, dir->topics[i].name, dir->topics[i].partitions[k].partition_index);
            b->bytes += size;
            if (p)
                p->measured = true;
            if (p && size > p->size)
                p->size = size;
        }
    }
}

void inventory_measure(struct admin *a, struct admin_patience patience, struct inventory *inv)
{
    const struct kp_describe_log_dirs_request all = {.topics_count = -1};
    struct kclient_calls calls = {.arena = &a->arena, .limits = patience.limits};
    for (struct inventory_broker *b = inv->brokers; b < inv->brokers + inv->brokers_count; b++)
        if (!b->info.fenced)
            kclient_calls_add(&calls, b->info.broker_id, KP_API_DESCRIBE_LOG_DIRS, &all)->data = b;
    for (const struct kclient_node_call *call = kclient_calls_run(a->client, &calls); call;
         call = call->next) {
        struct inventory_broker *b = call->data;
        struct kp_describe_log_dirs_response r;
        if (admin_answer(a, call, &r) != 0 || r.error_code)
            continue;
        b->dirs = r;
        b->bytes = 0;
        for (int32_t i = 0; i < r.results_count; i++)
            add_sizes(inv, b, &r.results[i]);
    }
}
