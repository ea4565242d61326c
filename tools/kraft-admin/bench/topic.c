// SPDX-License-Identifier: Apache-2.0
// Creates and deletes the topic of kraft-admin bench.
//
// The topic is deleted by its id, so a topic that someone else has created under the same name is safe. If
// the answer to the creation is lost, there is no id. A random name can then only be ours and is deleted; a
// name that the user chose is left alone.
#include "core/protocol/gen/create_topics_request.h"
#include "core/protocol/gen/create_topics_response.h"
#include "core/protocol/gen/delete_topics_request.h"
#include "core/protocol/gen/delete_topics_response.h"
#include "tools/kraft-admin/bench/bench.h"
#include "tools/kraft-admin/topics/topics.h"
#include "tools/kraft-admin/text/units.h"

#define PARTITIONS_PER_BROKER 2
#define REPLICAS 3 // or as many as there are brokers
#define DELETE_PAUSE_MS 100

static int creation_unknown(struct bench *b, int rc)
{
    int status = admin_failed(b->a, rc);
    b->created = !args_flag(&b->a->args, "topic");
    if (!b->created)
        (void)admin_refused(b->a, "%s may have been created; check with 'kraft-admin topics list'", b->topic);
    return status;
}

int bench_topic_create(struct bench *b)
{
    struct admin *a = b->a;
    struct kp_create_topics_request q;
    struct kp_create_topics_response r;
    struct kp_create_topics_request_creatable_topic t;
    kp_create_topics_request_init(&q);
    kp_create_topics_request_creatable_topic_init(&t);
    if (!topics_parse_configs(a, &t))
        return admin_usage(a, "--config is KEY=VALUE");
    int rc = kclient_refresh(a->client, &a->err);
    if (rc)
        return admin_failed(a, rc);
    int64_t brokers = a->client->brokers_count ? (int64_t)a->client->brokers_count : 1, since_ms = 0;
    if (b->o.partitions == 0)
        b->o.partitions = PARTITIONS_PER_BROKER * brokers;
    t.name = slice_str(b->topic);
    t.num_partitions = (int32_t)b->o.partitions;
    t.replication_factor = (int16_t)(b->o.replicas ? b->o.replicas : brokers < REPLICAS ? brokers : REPLICAS);
    q.topics = &t;
    q.topics_count = 1;
    q.validate_only = admin_is_dry(a);
    q.timeout_ms = b->client.timeout_ms;
    do
        rc = admin_call(a, KP_API_CREATE_TOPICS, &q, &r);
    while (rc == 0 && r.topics_count == 1 && r.topics[0].error_code == KE_THROTTLING_QUOTA_EXCEEDED &&
           !bench_signal &&
           admin_report(a, admin_wait_for_quota(a, r.throttle_time_ms, &since_ms)) == ADMIN_OK);
    if (rc)
        return creation_unknown(b, rc);
    int error = r.topics_count == 1 ? r.topics[0].error_code : KE_UNKNOWN_SERVER_ERROR;
    if (error == KE_REQUEST_TIMED_OUT || error == KE_NOT_CONTROLLER || error == KE_UNKNOWN_SERVER_ERROR ||
        (error == KE_TOPIC_ALREADY_EXISTS && a->was_repeated))
        return creation_unknown(b, err_set(&a->err, ERR_AGAIN, "%s: %s: %s", b->topic,
                                           kafka_error_name(error), kafka_error_text(error)));
    if (error == KE_TOPIC_ALREADY_EXISTS)
        return admin_refused(a, "%s already exists: choose another name, or use it with --existing-topic",
                             b->topic);
    if (error)
        return admin_refusal(a, t.name, error, r.topics[0].error_message);
    b->created = !q.validate_only;
    b->topic_id = r.topics[0].topic_id;
    return ADMIN_OK;
}

// ERR_INVALID if another attempt cannot help.
static int try_delete(struct bench *b)
{
    struct kp_delete_topics_request q;
    struct kp_delete_topics_response r;
    struct kp_delete_topics_request_delete_topic_state t;
    struct slice name = slice_str(b->topic);
    kp_delete_topics_request_init(&q);
    kp_delete_topics_request_delete_topic_state_init(&t);
    t.topic_id = b->topic_id;
    t.name = uuid_is_zero(b->topic_id) ? name : SLICE_NULL;
    q.topics = &t;
    q.topic_names = &name; // for servers without topic ids
    q.topics_count = q.topic_names_count = 1;
    q.timeout_ms = b->client.timeout_ms;
    int rc = admin_call(b->a, KP_API_DELETE_TOPICS, &q, &r);
    if (rc)
        return rc;
    int error = r.responses_count == 1 ? r.responses[0].error_code : KE_UNKNOWN_SERVER_ERROR;
    if (error == KE_NONE || error == KE_UNKNOWN_TOPIC_ID || error == KE_UNKNOWN_TOPIC_OR_PARTITION)
        return 0;
    return err_set(&b->a->err, kafka_error_is_retriable(error) ? ERR_AGAIN : ERR_INVALID, "%s: %s",
                   kafka_error_name(error), kafka_error_text(error));
}

int bench_topic_delete(struct bench *b)
{
    int64_t deadline = kclient_now_ms() + b->client.timeout_ms;
    int rc;
    while ((rc = try_delete(b)) && rc != ERR_INVALID && rc != ERR_LOGIN && kclient_now_ms() < deadline)
        sleep_ms(DELETE_PAUSE_MS);
    if (rc == 0)
        return ADMIN_OK;
    int status = admin_failed(b->a, rc);
    (void)admin_refused(b->a, "the topic was not deleted; run 'kraft-admin topics delete --topic %s'",
                        b->topic);
    return status;
}
