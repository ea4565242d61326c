// SPDX-License-Identifier: Apache-2.0
// Visits the data loops in turn, and adds up their clients.
#include "core/server/health/client_census.h"

#include "core/config/server_config.h"
#include "core/metadata/held_topics.h"
#include "core/server/partition/partition_usage.h"
#include "core/server/replica_manager/replica_manager.h"
#include "core/server/isr/latency_meter.h"
#include "core/server/request/client_usage.h"

static void visit_cb(struct node_task *t)
{
    struct client_census *c = LIST_ENTRY(t, struct client_census, visit);
    struct broker *b = c->broker;
    struct usage_query query = {b->settings.id, b->config->inter_broker_listener, c->topic};
    struct request_loop *loop = &b->loops[c->visited].requests;
    double load = request_loop_load(loop, b->started);
    c->load = load > c->load ? load : c->load;
    if (!c->only_load)
        client_usage_tally(loop, &query, c->tallies);
    if (++c->visited < b->loops_count) {
        node_loop_post(b->loops[c->visited].requests.loop, t);
        return;
    }
    client_report readers = client_tally_finish(&c->tallies[CLIENT_READER]);
    c->report = client_tally_finish(&c->tallies[CLIENT_WRITER]);
    c->report.readers = readers.clients;
    c->report.readers_count = readers.clients_count;
    c->report.readers_partial = readers.partial;
    c->report.uptime_ms = -1;
    c->done(c);
}

void client_census_start(struct client_census *c)
{
    for (enum client_role role = 0; role < CLIENT_ROLES; role++)
        client_tally_init(&c->tallies[role], c->arena, CENSUS_ROWS_MAX);
    c->visit.run = visit_cb;
    node_loop_post(c->broker->loops->requests.loop, &c->visit);
}

static void add_partitions(struct client_census *c, const struct held_topic *held)
{
    struct uuid id = topic_id(held->topic);
    for (int32_t i = 0; i < held->count; i++) {
        struct partition *p = replica_manager_find(c->broker->replicas, &id, held->indexes[i]);
        struct partition_rates rates = p ? partition_usage_rates(p) : (struct partition_rates){0};
        partition_unref(p);
        struct kp_describe_clients_response_partition row = {.topic_id = id,
                                                             .partition_index = held->indexes[i],
                                                             .rate_in = rate_round(rates.bytes_in),
                                                             .rate_out = rate_round(rates.bytes_out),
                                                             .record_rate = rates.records_in};
        if (row.rate_in != 0 || row.rate_out != 0)
            c->report.partitions[c->report.partitions_count++] = row;
    }
}

void client_census_add_activity(struct client_census *c)
{
    struct broker *b = c->broker;
    c->report.uptime_ms = (int64_t)(node_clock(b->node) - b->started) / 1000;
    c->report.load_percent = (int8_t)(c->load * 100);
    if (b->latency_meter)
        latency_meter_list_waits(b->latency_meter, c->arena, &c->report);
    const struct image *image = broker_image(b);
    struct held_topics held = held_topics_of(image, IMAGE_SET_REPLICA, b->settings.id, c->arena);
    size_t replicas = (size_t)image_set_count(image, IMAGE_SET_REPLICA, b->settings.id);
    c->report.partitions = arena_alloc(c->arena, replicas * sizeof *c->report.partitions);
    for (int32_t i = 0; i < held.count; i++)
        add_partitions(c, &held.items[i]);
    image_unref(image);
}
