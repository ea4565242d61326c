// SPDX-License-Identifier: Apache-2.0
// /api/v1/broker-configs: a broker's settings, which only that broker knows. It withholds the secret ones.
#include "core/base/mem.h"
#include "core/config/resolve.h"
#include "core/console/table.h"
#include "core/console/viewer.h"
#include "core/protocol/gen/describe_configs_request.h"
#include "core/protocol/gen/describe_configs_response.h"

struct lookup {
    struct broker_request call;
    struct monitor *monitor;
    struct http_call *http;
    struct arena arena;
    struct kp_describe_configs_request_describe_configs_resource resource;
    struct kp_describe_configs_request request;
};

static const char *source_name(int source)
{
    switch (source) {
    case CONFIG_SOURCE_DYNAMIC_BROKER:
        return "broker";
    case CONFIG_SOURCE_DYNAMIC_CLUSTER:
        return "cluster";
    case CONFIG_SOURCE_FILE:
        return "file";
    default:
        return "default";
    }
}

static void fill_configs(struct table *t)
{
    const struct kp_describe_configs_response_describe_configs_result *result = t->data;
    for (int32_t i = 0; i < result->configs_count; i++) {
        const struct kp_describe_configs_response_describe_configs_resource_result *c = &result->configs[i];
        struct cell row[] = {cell_slice(c->name), cell_slice(c->value),
                             cell_text(source_name(c->config_source)), cell_slice(c->documentation)};
        TABLE_ADD(t, c->config_source != CONFIG_SOURCE_DEFAULT, row);
    }
}

static const struct table_type table_broker_configs = {
    fill_configs, {"name", "value", "source", "description"}, SOURCE_METADATA};

static void answered_cb(struct broker_request *call, const struct broker_response *answer)
{
    struct lookup *l = LIST_ENTRY(call, struct lookup, call);
    struct kp_describe_configs_response r = {0};
    struct kp_reader reader;
    int err = answer->err;
    kp_reader_init(&reader, answer->body, &l->arena, NULL);
    if (err == 0 &&
        (kp_describe_configs_response_decode(&r, &reader, call->version) != 0 || r.results_count != 1))
        err = ERR_MALFORMED;
    if (err != 0)
        reply_error(l->http, 503, "broker_unavailable", "Broker %d does not answer (%s).", call->broker,
                    err_text(err));
    else if (r.results->error_code != KE_NONE)
        reply_error(l->http, 503, "broker_unavailable",
                    "Broker %d answered %s. The nodes' principal needs DescribeConfigs on the cluster.",
                    call->broker, kafka_error_name(r.results->error_code));
    else
        table_serve_data(&table_broker_configs, view_of(l->monitor), l->http, r.results);
    arena_fini(&l->arena);
    mem_free(l);
}

void broker_configs_serve(struct monitor *m, struct http_call *call)
{
    int64_t id = -1;
    if (!viewer_may_describe(m, call, true) || !reply_read_number(call, "broker", INT32_MAX, &id))
        return;
    if (!image_broker(m->image, (broker_id)id)) {
        reply_error(call, 404, "broker_unavailable", "There is no such broker.");
        return;
    }
    struct lookup *l = mem_alloc(sizeof *l);
    *l = (struct lookup){
        .call = {.broker = (broker_id)id,
                 .api = KP_API_DESCRIBE_CONFIGS,
                 .message = &l->request,
                 .version_min = 1,
                 .version_max = 4,
                 .done = answered_cb},
        .monitor = m,
        .http = call,
        .resource = {.resource_type = CONFIG_RESOURCE_BROKER, .configuration_keys_count = -1},
        .request = {.resources = &l->resource, .resources_count = 1, .include_documentation = true}};
    arena_init(&l->arena);
    l->resource.resource_name = slice_str(arena_printf(&l->arena, "%d", l->call.broker));
    int err = broker_client_send(&m->brokers, &l->call);
    if (err != 0)
        answered_cb(&l->call, &(struct broker_response){.err = err});
}
