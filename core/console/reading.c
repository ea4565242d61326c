// SPDX-License-Identifier: Apache-2.0
// What the routes that read from leaders share: checks, the queue and the wording of errors.
#include "core/console/reading.h"

#include "core/base/mem.h"
#include "core/monitor/reply.h"
#include "core/console/viewer.h"
#include "core/protocol/gen/errors.h"

#define READINGS_MAX 4          // running
#define WAIT_US (5 * SECOND_US) // a request that has waited longer is refused

bool reading_check(struct reading *r, struct monitor *m, struct http_call *call)
{
    struct slice topic = slice_str(http_parameter(call, "topic", ""));
    int64_t partition = -1;
    if (!m->config->http.records) {
        reply_error(
            call, 403, "records_off",
            "Records are turned off on this node. Set kraft.http.records=true (KRAFT_HTTP_RECORDS in a "
            "container) and restart it.");
        return false;
    }
    if (!viewer_may_read(m, call, topic) || !reply_read_number(call, "partition", INT32_MAX, &partition))
        return false;
    *r = (struct reading){.monitor = m,
                          .call = call,
                          .topic = image_topic_named(m->image, topic),
                          .partition = (partition_id)partition,
                          .memory.share = &m->server->budget.shares[BUDGET_REQUESTS]};
    if (!r->topic)
        reply_error(call, 404, "not_found", "There is no such topic.");
    else if (partition >= 0 && !topic_partition(r->topic, r->partition))
        reply_error(call, 404, "not_found", "The topic has partitions 0 to %d.",
                    topic_partition_count(r->topic) - 1);
    else
        return true;
    return false;
}

static void run_next(struct monitor *m)
{
    struct list_node *next = m->readings_running < READINGS_MAX ? list_pop(&m->readings) : NULL;
    if (!next)
        return;
    struct reading *r = LIST_ENTRY(next, struct reading, link);
    m->readings_running++;
    if (monitor_now(m) < r->queued + WAIT_US) {
        r->run(r);
        return;
    }
    reply_error(r->call, 503, "unavailable", "This node is busy with other viewers. Try again.");
    reading_end(r);
}

void reading_submit(struct reading *r)
{
    r->image = image_ref(r->monitor->image);
    r->queued = monitor_now(r->monitor);
    r->call->budget = r->memory.share;
    list_add_tail(&r->monitor->readings, &r->link);
    run_next(r->monitor);
}

void reading_end(struct reading *r)
{
    struct monitor *m = r->monitor;
    budget_add(r->memory.share, -r->memory.bytes);
    arena_fini(&r->arena);
    image_unref(r->image);
    mem_free(r);
    m->readings_running--;
    run_next(m);
}

void reading_refuse_memory(struct reading *r)
{
    reply_error(r->call, 503, "out_of_memory",
                "This node has too little free memory for these records. Try again, or raise "
                "kraft.memory.budget.bytes.");
    reading_end(r);
}

void reading_prepare_offsets(struct reading *r, struct broker_request *call, bool committed,
                             struct kp_list_offsets_request_list_offsets_partition *partitions, int32_t count)
{
    struct kp_list_offsets_request_list_offsets_topic topic = {
        .name = topic_name(r->topic), .partitions = partitions, .partitions_count = count};
    struct kp_list_offsets_request request = {.replica_id = -1,
                                              .isolation_level = committed,
                                              .topics = arena_dup(&r->arena, &topic, sizeof topic),
                                              .topics_count = 1};
    call->api = KP_API_LIST_OFFSETS;
    call->message = arena_dup(&r->arena, &request, sizeof request);
    call->version_min = 2; // the first with an isolation level
    call->version_max = 7;
}

const char *reading_explain(struct reading *r, broker_id leader, int err, int16_t code)
{
    struct arena *a = &r->arena;
    if (leader == LEADER_NONE)
        return "The partition has no leader.";
    if (err == ERR_NOTFOUND)
        return arena_printf(a, "Broker %d has no listener that this node can use. Open a broker's console.",
                            leader);
    if (err == ERR_MALFORMED)
        return arena_printf(a,
                            "The response of broker %d is malformed or over %u MiB. Use kraft-admin consume.",
                            leader, CONSOLE_RESPONSE_BYTES_MAX >> 20);
    if (err != 0)
        return arena_printf(a, "Broker %d does not answer (%s).", leader, err_text(err));
    if (code == KE_OFFSET_NOT_AVAILABLE)
        return arena_printf(a, "Broker %d holds back its last records until enough replicas are in sync.",
                            leader);
    if (code == KE_TOPIC_AUTHORIZATION_FAILED)
        return arena_printf(
            a, "Broker %d does not let this node read the topic. Grant the nodes' principal Read on it.",
            leader);
    return arena_printf(a, "Broker %d answered %s.", leader, kafka_error_name(code));
}
