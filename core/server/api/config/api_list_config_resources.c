// SPDX-License-Identifier: Apache-2.0
// ListConfigResources: the topics, brokers, groups and client metrics subscriptions that have configurations
// (KIP-1142).
#include "core/base/mem.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/list_config_resources_request.h"
#include "core/protocol/gen/list_config_resources_response.h"
#include "core/server/api/api.h"

// Each resource type is a bit of its own.
#define ALL_TYPES                                                                                            \
    (CONFIG_RESOURCE_TOPIC | CONFIG_RESOURCE_BROKER | CONFIG_RESOURCE_BROKER_LOGGER |                        \
     CONFIG_RESOURCE_CLIENT_METRICS | CONFIG_RESOURCE_GROUP)

struct listing {
    int types; // that were asked for
    struct kp_list_config_resources_response out;
    int32_t cap;
};

static void add(struct listing *l, int8_t type, struct slice name)
{
    if (!(l->types & type))
        return;
    if (l->out.config_resources_count == l->cap) {
        l->cap = l->cap * 2 + 16;
        l->out.config_resources =
            mem_realloc(l->out.config_resources, (size_t)l->cap * sizeof *l->out.config_resources);
    }
    l->out.config_resources[l->out.config_resources_count++] =
        (struct kp_list_config_resources_response_config_resource){.resource_name = name,
                                                                   .resource_type = type};
}

// These two kinds exist only through their configuration.
static int add_configured(const struct image_config *c, void *data)
{
    if (c->type == CONFIG_RESOURCE_GROUP || c->type == CONFIG_RESOURCE_CLIENT_METRICS)
        add(data, c->type, c->name);
    return 0;
}

static void list(struct request *rq, struct listing *l)
{
    const struct image *image = request_image(rq);
    image_config_each(image, add_configured, l);
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b));) {
        struct slice name = slice_str(arena_printf(&rq->arena, "%d", b->id));
        add(l, CONFIG_RESOURCE_BROKER, name);
        add(l, CONFIG_RESOURCE_BROKER_LOGGER, name);
    }
    for (const struct image_topic *t = NULL; (t = image_topic_next(image, t));)
        add(l, CONFIG_RESOURCE_TOPIC, topic_name(t));
}

void api_list_config_resources(struct request *rq)
{
    const struct kp_list_config_resources_request *in = REQUEST_DECODE(rq, list_config_resources_request);
    if (!in)
        return;
    struct listing l = {.out.throttle_time_ms = rq->throttle_ms};
    for (int32_t i = 0; i < in->resource_types_count; i++) {
        uint8_t type = (uint8_t)in->resource_types[i];
        if (!(type & ALL_TYPES) || (type & (type - 1)))
            l.out.error_code = KE_UNSUPPORTED_VERSION;
        l.types |= type;
    }
    if (l.types == 0)
        l.types = rq->version == 0 ? CONFIG_RESOURCE_CLIENT_METRICS : ALL_TYPES;
    if (l.out.error_code == KE_NONE)
        list(rq, &l);
    REQUEST_REPLY(rq, list_config_resources_response, &l.out);
    mem_free(l.out.config_resources);
}
