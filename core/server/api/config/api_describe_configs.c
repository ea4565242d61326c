// SPDX-License-Identifier: Apache-2.0
// DescribeConfigs (32): every key of a resource with its value, where that comes from and what else would
// hold (KIP-226).
//
// Answered by whoever is asked, from its image and file. A broker resource with a name must be this node;
// with an empty name it is the default of all brokers, of which only what is set is listed.
#include <stdio.h>

#include "core/config/normalize.h"
#include "core/config/server_config.h"
#include "core/controller/default_factor.h"
#include "core/metadata/formatted_defaults.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/describe_configs_request.h"
#include "core/protocol/gen/describe_configs_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/kraft_tags.h"
#include "core/security/authorize.h"
#include "core/server/api/api.h"
#include "core/server/api/config/config_resource.h"
#include "core/server/broker/broker.h"
#include "core/server/partition/image_configs.h"
#include "core/server/active/controller_node.h"
#include "core/metadata/cleanup_hold.h"
#include "core/config/cleanup_pause.h"

#define BROKERS_MAX 16 // broker and logger resources answered in one request; only three of them can differ

typedef struct kp_describe_configs_request_describe_configs_resource asked_resource;
typedef struct kp_describe_configs_response_describe_configs_result described_resource;
typedef struct kp_describe_configs_response_describe_configs_resource_result described_key;
typedef struct kp_describe_configs_response_describe_configs_synonym described_synonym;

struct describing {
    struct request *rq;                           // whose arena
    const struct kp_describe_configs_request *in; // what is wanted
    const struct image *image;                    // one reference
    const struct server_config *config;           // of this node
    struct kp_describe_configs_response out;      // so far
    int brokers;                                  // broker and logger resources described
};

static bool is_asked(const asked_resource *r, struct slice key)
{
    if (r->configuration_keys_count <= 0) // none named: all, as Kafka
        return true;
    for (int32_t i = 0; i < r->configuration_keys_count; i++)
        if (slice_equal(r->configuration_keys[i], key))
            return true;
    return false;
}

static void refuse(described_resource *out, enum kafka_error error, const char *why)
{
    out->error_code = (int16_t)error;
    out->error_message = slice_str(why);
}

// What Kafka shows of a key's synonyms: of a key in hours or minutes only itself. Of another one all; but
// none where nothing is set and the default is that of a key in another unit.
static void keep_told(const struct config_key *k, struct config_answer *a)
{
    const char *first = k->kind == CONFIG_KIND_BROKER ? k->name : k->broker_keys[0];
    int32_t kept = 0;
    if (k->kind == CONFIG_KIND_CLIENT_METRICS) { // defaults are never listed
        a->synonyms_count = a->source == CONFIG_SOURCE_CLIENT_METRICS;
    } else if (config_is_in_other_unit(k)) {
        for (int32_t i = 0; i < a->synonyms_count; i++)
            if (slice_equal_str(a->synonyms[i].name, k->name))
                a->synonyms[kept++] = a->synonyms[i];
        a->synonyms_count = kept;
        a->source = kept > 0 ? a->synonyms[0].source : CONFIG_SOURCE_DEFAULT;
    } else if (a->source == CONFIG_SOURCE_DEFAULT && a->synonyms_count > 0 &&
               !(first && slice_equal_str(a->synonyms[0].name, first))) {
        a->synonyms_count = 0;
    }
}

static void add_synonyms(struct describing *d, const struct config_answer *a, bool sensitive,
                         described_key *out)
{
    out->synonyms = arena_alloc(&d->rq->arena, ((size_t)a->synonyms_count + 1) * sizeof *out->synonyms);
    for (int32_t i = 0; i < a->synonyms_count; i++) {
        described_synonym *s = &out->synonyms[out->synonyms_count++];
        kp_describe_configs_response_describe_configs_synonym_init(s);
        s->name = arena_dup_slice(&d->rq->arena, a->synonyms[i].name);
        s->value = sensitive ? SLICE_NULL : arena_dup_slice(&d->rq->arena, a->synonyms[i].value);
        s->source = (int8_t)a->synonyms[i].source;
    }
}

// A default of the cluster also reaches the nodes that have the other role.
static bool is_set_in_vain(const struct describing *d, const struct config_key *k, enum config_source source)
{
    return (source == CONFIG_SOURCE_FILE || source == CONFIG_SOURCE_DYNAMIC_BROKER) &&
           config_is_for_other_role(k, d->config->is_broker, d->config->is_controller);
}

// Of a broker's keys for one default, only the one that applies and the one of the file are tagged.
static void tag_stored_default(struct describing *d, const struct config_key *k,
                               const struct config_answer *a, described_key *out)
{
    struct arena *arena = &d->rq->arena;
    struct default_line file = default_line_of_file(a->overruled, &d->config->values);
    bool applies = a->source == CONFIG_SOURCE_FILE && !slice_is_null(a->value);
    if (d->config->is_broker &&
        (k->kind == CONFIG_KIND_TOPIC || applies || slice_equal_str(file.key, k->name)))
        kp_tag_add(&out->unknown_tags, KP_TAG_STORED_DEFAULT,
                   slice_str(arena_printf(arena, "stored for the cluster; the file of broker %d means %s",
                                          d->config->id, default_line_text(a->overruled, file, arena))),
                   arena);
}

static void add_key(struct describing *d, const struct config_chain *chain, const struct config_key *k,
                    struct slice name, described_resource *to)
{
    struct config_answer a;
    config_resolve(chain, k, name, &a);
    keep_told(k, &a);
    if (slice_is_null(a.value) && slice_equal_str(name, UNDO_TIME_KEY)) // its default is in the metadata
        a.value =
            slice_str(arena_printf(&d->rq->arena, "%lld", (long long)cluster_undo_ms(d->image, SLICE_NULL)));
    described_key *out = &to->configs[to->configs_count++];
    kp_describe_configs_response_describe_configs_resource_result_init(out);
    bool sensitive = config_is_sensitive(k);
    out->name = arena_dup_slice(&d->rq->arena, name);
    out->value = sensitive ? SLICE_NULL : config_normalize(k, a.value, &d->rq->arena);
    out->read_only = config_is_read_only(k);
    out->config_source = (int8_t)a.source;
    out->is_sensitive = sensitive;
    out->config_type = (int8_t)k->type;
    if (d->in->include_synonyms)
        add_synonyms(d, &a, sensitive, out);
    out->documentation = d->in->include_documentation ? slice_str(config_documentation(k)) : SLICE_NULL;
    if (is_set_in_vain(d, k, a.source))
        kp_tag_add(&out->unknown_tags, KP_TAG_NO_EFFECT, slice_str(config_role_advice(k)), &d->rq->arena);
    if (a.overruled && (a.source == CONFIG_SOURCE_FILE || a.source == CONFIG_SOURCE_DEFAULT))
        tag_stored_default(d, k, &a, out);
    if (k->flags & CONFIG_INTERNAL && a.source == CONFIG_SOURCE_DEFAULT)
        to->configs_count--; // shown only where it is set
}

static void make_room(struct describing *d, described_resource *out, size_t count)
{
    out->configs = arena_alloc(&d->rq->arena, (count + 1) * sizeof *out->configs);
}

static void describe_all_keys(struct describing *d, const asked_resource *r, const struct config_chain *chain,
                              described_resource *out)
{
    for (const struct config_key *k = NULL; (k = config_key_next((enum config_kind)r->resource_type, k));) {
        struct slice name = slice_str(k->name);
        if (is_asked(r, name))
            add_key(d, chain, k, name, out);
    }
}

// Adds a broker key that `source` sets, unless describe_all_keys or a stronger source lists it. The value of
// an unknown key is hidden because it may be a plugin's secret.
static void add_set_key(struct describing *d, const asked_resource *r, const struct config_chain *chain,
                        struct slice name, enum config_source source, described_resource *out)
{
    const struct config_key *k = config_find(CONFIG_KIND_BROKER, name);
    if (!is_asked(r, name) || (k && r->resource_name.len > 0 && slice_equal_str(name, k->name)))
        return;
    if ((source > CONFIG_SOURCE_DYNAMIC_BROKER && chain->broker.get &&
         chain->broker.get(chain->broker.data, name).data) ||
        (source > CONFIG_SOURCE_DYNAMIC_CLUSTER && chain->cluster.get &&
         chain->cluster.get(chain->cluster.data, name).data))
        return;
    const struct config_key unknown = {.name = arena_printf(&d->rq->arena, SLICE_FMT, SLICE_ARG(name)),
                                       .kind = CONFIG_KIND_BROKER,
                                       .type = CONFIG_PASSWORD};
    add_key(d, chain, k ? k : &unknown, name, out);
    if (!k)
        out->configs[out->configs_count - 1].config_type = 0; // UNKNOWN
}

static void describe_broker(struct describing *d, const asked_resource *r, described_resource *out)
{
    const struct config_values *file = &d->config->values;
    char *id = arena_printf(&d->rq->arena, "%d", d->config->id);
    bool named = r->resource_name.len > 0;
    if (named && !slice_equal_str(r->resource_name, id)) {
        refuse(out, KE_INVALID_REQUEST,
               arena_printf(&d->rq->arena,
                            "Unexpected broker id, expected %s or empty string, but received " SLICE_FMT, id,
                            SLICE_ARG(r->resource_name)));
        return;
    }
    struct config_chain chain =
        image_configs(d->image, file, d->config->id, CONFIG_RESOURCE_BROKER, r->resource_name);
    const struct image_config *own =
        named ? image_config(d->image, CONFIG_RESOURCE_BROKER, r->resource_name) : NULL;
    const struct image_config *all = image_config(d->image, CONFIG_RESOURCE_BROKER, SLICE_LIT(""));
    size_t own_count = own ? (size_t)own->entries_count : 0, all_count = all ? (size_t)all->entries_count : 0;
    make_room(d, out,
              own_count + all_count + (named ? config_key_count(CONFIG_KIND_BROKER) + file->count : 0));
    if (named)
        describe_all_keys(d, r, &chain, out);
    else
        chain.broker = (struct config_layer){NULL, NULL};
    for (size_t i = 0; i < own_count; i++)
        add_set_key(d, r, &chain, own->entries[i].key, CONFIG_SOURCE_DYNAMIC_BROKER, out);
    for (size_t i = 0; i < all_count; i++)
        add_set_key(d, r, &chain, all->entries[i].key, CONFIG_SOURCE_DYNAMIC_CLUSTER, out);
    for (size_t i = 0; named && i < file->count; i++)
        add_set_key(d, r, &chain, file->items[i]->key, CONFIG_SOURCE_FILE, out);
}

static void describe_loggers(struct describing *d, const asked_resource *r, described_resource *out)
{
    int32_t kept = 0;
    config_loggers_describe(d->rq, out);
    for (int32_t i = 0; i < out->configs_count; i++)
        if (is_asked(r, out->configs[i].name))
            out->configs[kept++] = out->configs[i];
    out->configs_count = kept;
}

// A tool previews what a resume releases. A mirror asks whether it must hold its copy.
static bool tells_of_hold(const struct describing *d, struct slice topic)
{
    struct uuid id = topic_id(image_topic_named(d->image, topic));
    if (!kp_tag_has(&d->in->unknown_tags, KP_TAG_CLEANUP_HELD))
        return request_is_from_tool(d->rq) && cleanup_hold_awaits_resume(d->image, id);
    struct config_chain chain =
        image_configs(d->image, &d->config->values, d->config->id, CONFIG_RESOURCE_BROKER, SLICE_NULL);
    return cleanup_hold_covers(d->image, id) ||
           config_resolve_bool(&chain, CONFIG_KIND_BROKER, CLEANUP_PAUSED_KEY);
}

static void describe(struct describing *d, const asked_resource *r, described_resource *out)
{
    struct config_chain chain;
    kp_describe_configs_response_describe_configs_result_init(out);
    out->resource_type = r->resource_type;
    out->resource_name = r->resource_name;
    enum kafka_error error =
        config_resource_authorize(d->rq, ACL_DESCRIBE_CONFIGS, r->resource_type, r->resource_name);
    if (error != KE_NONE) {
        refuse(out, error, kafka_error_text(error));
        return;
    }
    bool is_broker =
        r->resource_type == CONFIG_RESOURCE_BROKER || r->resource_type == CONFIG_RESOURCE_BROKER_LOGGER;
    if (is_broker && ++d->brokers > BROKERS_MAX) {
        refuse(out, KE_INVALID_REQUEST, "The request names too many brokers; ask each broker once");
        return;
    }
    switch (r->resource_type) {
    case CONFIG_RESOURCE_TOPIC:
        if (!image_topic_named(d->image, r->resource_name)) {
            const char *wrong = topic_name_check(r->resource_name);
            refuse(out, wrong ? KE_INVALID_TOPIC_EXCEPTION : KE_UNKNOWN_TOPIC_OR_PARTITION,
                   wrong ? arena_printf(&d->rq->arena, "Topic name '" SLICE_FMT "' is not allowed: %s.",
                                        SLICE_ARG(r->resource_name), wrong)
                         : NULL);
            return;
        }
        if (request_is_from_tool(d->rq) &&
            topic_follows_cluster(d->image, topic_id(image_topic_named(d->image, r->resource_name))))
            kp_tag_add_flag(&out->unknown_tags, KP_TAG_DEFAULT_FACTOR, &d->rq->arena);
        if (tells_of_hold(d, r->resource_name))
            kp_tag_add_flag(&out->unknown_tags, KP_TAG_CLEANUP_HELD, &d->rq->arena);
        break;
    case CONFIG_RESOURCE_BROKER:
        describe_broker(d, r, out);
        return;
    case CONFIG_RESOURCE_BROKER_LOGGER:
        describe_loggers(d, r, out);
        return;
    case CONFIG_RESOURCE_GROUP:
    case CONFIG_RESOURCE_CLIENT_METRICS:
        if (r->resource_name.len == 0) {
            refuse(out, KE_INVALID_REQUEST, "The resource needs a name");
            return;
        }
        break;
    default:
        refuse(out, KE_INVALID_REQUEST, "Unsupported resource type");
        return;
    }
    chain = image_configs(d->image, &d->config->values, d->config->id, r->resource_type, r->resource_name);
    make_room(d, out, config_key_count((enum config_kind)r->resource_type));
    describe_all_keys(d, r, &chain, out);
}

// A resource takes five bytes to name and thousands to describe, so a long list takes several turns.
static void describe_more(struct request *rq)
{
    struct describing *d = rq->state;
    const struct image *image = d->image;
    while (!request_gone(rq) && d->out.results_count < d->in->resources_count) {
        int32_t i = d->out.results_count++;
        describe(d, &d->in->resources[i], &d->out.results[i]);
        if (!request_has_room(rq, 1, 1)) {
            image_unref(image);
            return;
        }
        if (d->out.results_count < d->in->resources_count && request_turn_is_over(rq)) {
            request_post(rq, describe_more);
            return;
        }
    }
    d->out.throttle_time_ms = rq->throttle_ms;
    REQUEST_REPLY(rq, describe_configs_response, &d->out);
    image_unref(image);
}

static void answer(struct request *rq, const struct server_config *config)
{
    struct kp_describe_configs_request *in = REQUEST_DECODE(rq, describe_configs_request);
    if (!in)
        return;
    const struct image *image = request_image(rq);
    struct describing *d = rq->state = arena_alloc(&rq->arena, sizeof *d);
    *d = (struct describing){.rq = rq, .in = in, .image = image ? image_ref(image) : NULL, .config = config};
    kp_describe_configs_response_init(&d->out);
    d->out.results = arena_alloc(&rq->arena, ((size_t)in->resources_count + 1) * sizeof *d->out.results);
    describe_more(rq);
}

void api_describe_configs_on_broker(struct request *rq)
{
    answer(rq, request_broker(rq)->config);
}

void api_describe_configs(struct request *rq)
{
    answer(rq, controller_node_config(rq->listener->controller_node));
}
