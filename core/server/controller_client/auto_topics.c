// SPDX-License-Identifier: Apache-2.0
// Auto-created topics: one CreateTopics request for all names. It carries the client's principal, except for
// the internal topic of a coordinator, which the broker creates as itself.
#include "core/server/controller_client/auto_topics.h"

#include "core/base/bytes.h"
#include "core/base/hmap.h"
#include "core/base/mem.h"
#include "core/config/server_config.h"
#include "core/metadata/release.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/header.h"
#include "core/server/controller_client/forward.h"
#include "core/server/controller_client/internal_topics.h"
#include "core/server/link/outbound.h"

#define CREATE_VERSION 5        // the last version of CreateTopics that a mutation quota never refuses
#define CREATE_TIMEOUT_MS 30000 // what it says to the controller

struct auto_creation {
    void (*done)(struct request *rq, const int16_t *errors, unsigned count);
    bool as_broker;       // sent without an Envelope
    unsigned count;       // names
    int16_t *errors;      // one a name; behind `names`
    struct slice names[]; // copies
};

// Each name gets the error of its own topic; answers may come in any order.
static void take_errors(struct auto_creation *c, const struct kp_create_topics_response *a)
{
    struct hmap by_name;
    hmap_init_for_peers(&by_name, HMAP_SLICE);
    for (unsigned i = 0; i < c->count; i++)
        (void)hmap_put(&by_name, c->names[i], &c->errors[i]);
    for (int32_t i = 0; i < a->topics_count; i++) {
        int16_t *error = hmap_get(&by_name, a->topics[i].name);
        if (error)
            *error = a->topics[i].error_code;
    }
    hmap_fini(&by_name);
}

static void creation_done(struct request *rq, int16_t error, struct slice answer, void *data)
{
    struct auto_creation *c = data;
    struct slice body = answer;
    struct arena arena;
    arena_init(&arena);
    for (unsigned i = 0; i < c->count; i++)
        c->errors[i] = error != KE_NONE ? error : KE_UNKNOWN_SERVER_ERROR;
    if (!slice_is_null(answer) &&
        (c->as_broker || outbound_response_body(answer, KP_API_CREATE_TOPICS, CREATE_VERSION, &body) == 0)) {
        const struct kp_create_topics_response *a =
            outbound_decode(body, KP_API_CREATE_TOPICS, CREATE_VERSION, &arena);
        if (a)
            take_errors(c, a);
    }
    c->done(rq, c->errors, c->count);
    arena_fini(&arena);
    mem_free(c);
}

// The error of the first topic in a response.
static int16_t first_error(struct slice body)
{
    struct arena arena;
    arena_init(&arena);
    const struct kp_create_topics_response *a =
        outbound_decode(body, KP_API_CREATE_TOPICS, CREATE_VERSION, &arena);
    int16_t error = (int16_t)(a && a->topics_count > 0 ? a->topics[0].error_code : KE_UNKNOWN_SERVER_ERROR);
    arena_fini(&arena);
    return error;
}

static bool not_controller(struct slice body)
{
    return first_error(body) == KE_NOT_CONTROLLER;
}

static const struct own_request own_creation = {KP_API_CREATE_TOPICS, CREATE_VERSION, not_controller};

static bool is_set(const struct server_config *config, const char *key)
{
    return !slice_is_null(config_values_get(&config->values, key));
}

// The file of a broker that joins later often lacks the cluster's defaults, or is a sample for a lone node.
// So the controller decides what the file leaves unset, as in Kafka, and also the factor once it knows all
// files. The internal topics have keys of their own (KIP-590).
static void fill_topic(struct kp_create_topics_request_creatable_topic *t, const struct server_config *config,
                       const struct image *image, struct slice name, struct arena *arena)
{
    kp_create_topics_request_creatable_topic_init(t);
    t->name = name;
    t->num_partitions = is_set(config, "num.partitions") ? config->num_partitions : -1;
    bool names_factor = is_set(config, "default.replication.factor") && !cluster_is_upgraded(image);
    t->replication_factor = names_factor ? config->replication_factor : -1;
    internal_topic_configure(t, &config->values, image, arena);
}

static void send_creation(struct forwarder *fw, struct request *rq, const struct kp_create_topics_request *q,
                          bool as_broker,
                          void (*done)(struct request *rq, int16_t error, struct slice answer, void *data),
                          void *data)
{
    struct kp_request_header h;
    kp_request_header_init(&h);
    h.request_api_key = KP_API_CREATE_TOPICS;
    h.request_api_version = CREATE_VERSION;
    h.correlation_id = rq->correlation_id;
    h.client_id = rq->client_id;
    struct rope bytes;
    rope_init(&bytes);
    int err = as_broker ? 0 : kp_header_write_request(&bytes, &h);
    if (err == 0)
        err = kp_create_topics_request_encode(q, &bytes, CREATE_VERSION);
    uint8_t *flat = mem_alloc(bytes.len + 1);
    if (err == 0)
        err = rope_flatten(&bytes, flat);
    size_t len = err == 0 ? bytes.len : 0; // an empty one is refused by the controller
    if (as_broker)
        forward_as_broker(fw, rq->loop->loop, rq, &own_creation, slice_of(flat, len), done, data);
    else
        forward_bytes(fw, rq, slice_of(flat, len), done, data);
    rope_clear(&bytes);
    mem_free(flat);
}

void auto_topics_create(struct forwarder *fw, const struct server_config *config, struct request *rq,
                        const struct slice *names, unsigned count,
                        void (*done)(struct request *rq, const int16_t *errors, unsigned count))
{
    size_t text = 0;
    for (unsigned i = 0; i < count; i++)
        text += names[i].len;
    struct auto_creation *c = mem_zalloc(sizeof *c + count * (sizeof *c->names + sizeof *c->errors) + text);
    c->done = done;
    c->as_broker = rq->api_key != KP_API_METADATA;
    c->count = count;
    c->errors = (int16_t *)(void *)(c->names + count);
    uint8_t *at = (uint8_t *)(c->errors + count);
    struct arena arena;
    arena_init(&arena);
    struct kp_create_topics_request q;
    kp_create_topics_request_init(&q);
    q.timeout_ms = CREATE_TIMEOUT_MS;
    kp_tag_add_flag(&q.unknown_tags, KP_TAG_AUTOMATIC, &arena);
    q.topics = arena_alloc(&arena, (count + 1) * sizeof *q.topics);
    for (unsigned i = 0; i < count; i++) {
        memcpy(at, names[i].data, names[i].len);
        c->names[i] = slice_of(at, names[i].len);
        at += names[i].len;
        fill_topic(&q.topics[q.topics_count++], config, request_image(rq), c->names[i], &arena);
    }
    send_creation(fw, rq, &q, c->as_broker, creation_done, c);
    arena_fini(&arena);
}

struct described_creation {
    void (*done)(struct request *rq, const char *failure);
};

static void described_creation_done(struct request *rq, int16_t error, struct slice answer, void *data)
{
    struct arena arena;
    arena_init(&arena);
    struct slice body;
    const struct kp_create_topics_response *a = NULL;
    if (error == KE_NONE && outbound_response_body(answer, KP_API_CREATE_TOPICS, CREATE_VERSION, &body) == 0)
        a = outbound_decode(body, KP_API_CREATE_TOPICS, CREATE_VERSION, &arena);
    const char *failure = a ? NULL : kafka_error_name(error != KE_NONE ? error : KE_UNKNOWN_SERVER_ERROR);
    for (int32_t i = 0; !failure && i < a->topics_count; i++) {
        const struct kp_create_topics_response_creatable_topic_result *t = &a->topics[i];
        if (t->error_code != KE_NONE && t->error_code != KE_TOPIC_ALREADY_EXISTS)
            failure = arena_printf(&arena, SLICE_FMT ": %s: " SLICE_FMT, SLICE_ARG(t->name),
                                   kafka_error_name(t->error_code), SLICE_ARG(t->error_message));
    }
    ((struct described_creation *)data)->done(rq, failure);
    arena_fini(&arena);
    mem_free(data);
}

void auto_topics_create_for(struct forwarder *fw, struct request *rq,
                            struct kp_create_topics_request_creatable_topic *topics, int32_t count,
                            void (*done)(struct request *rq, const char *failure))
{
    struct kp_create_topics_request q = {
        .topics = topics, .topics_count = count, .timeout_ms = CREATE_TIMEOUT_MS};
    struct described_creation asker = {done};
    send_creation(fw, rq, &q, false, described_creation_done, mem_dup(&asker, sizeof asker));
}

struct own_topic {
    void (*done)(void *data, int16_t error);
    void *data;
};

static void own_topic_done(struct request *rq, int16_t error, struct slice answer, void *data)
{
    struct own_topic asker = *(struct own_topic *)data;
    mem_free(data);
    asker.done(asker.data, (int16_t)(error != KE_NONE ? error : first_error(answer)));
}

void auto_topics_create_own(struct forwarder *fw, struct node_loop *loop,
                            const struct kp_create_topics_request_creatable_topic *topic, void *data,
                            void (*done)(void *data, int16_t error))
{
    struct kp_create_topics_request_creatable_topic only = *topic;
    struct kp_create_topics_request q = {.topics = &only, .topics_count = 1, .timeout_ms = CREATE_TIMEOUT_MS};
    size_t size = kp_create_topics_request_size(&q, CREATE_VERSION);
    uint8_t *body = mem_alloc(size);
    if (kp_message_encode_into(&kp_create_topics_request_type, &q, body, CREATE_VERSION) != 0)
        size = 0; // an empty one is refused by the controller
    struct own_topic asker = {done, data};
    forward_as_broker(fw, loop, NULL, &own_creation, slice_of(body, size), own_topic_done,
                      mem_dup(&asker, sizeof asker));
    mem_free(body);
}
