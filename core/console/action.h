// SPDX-License-Identifier: Apache-2.0
// /api/v1/actions: a change that a viewer asks for with a POST request.
//
//   checked --> step --> Kafka requests, in parallel --> step --> ... --> audited and answered
//
// The requests go to brokers over connections that have been handed to the viewer (ActForClient), so the
// brokers and the controller decide about rights and write their usual audit lines. The first failure ends
// the action once its other requests have returned. Nothing is retried.
#ifndef KRAFT_CONSOLE_ACTION_H
#define KRAFT_CONSOLE_ACTION_H

#include <jansson.h>

#include "core/impact/impact.h"
#include "core/monitor/monitor_priv.h"
#include "core/protocol/codec.h"
#include "core/security/acl.h"
#include "core/security/context.h"

#define ACTION_TIMEOUT_MS 10000 // for brokers to make a change
#define ANY_BROKER (-2)

struct action;
// A step ends with exactly one of action_then, action_finish and action_refuse.
typedef void action_step(struct action *a);

struct action {
    struct list_node link; // in monitor->actions
    struct monitor *monitor;
    struct http_call *call;
    const struct action_type *type;
    struct request_context viewer; // with the ACLs of `image`
    const struct image *image;     // one reference
    struct broker_client brokers;  // acts for `viewer`
    struct arena arena;
    json_t *input;       // the request's object
    const char *subject; // the topic, the group or the principal in it
    bool dry_run;
    bool ignores_failures;   // the next step follows anyway, with the responses that came
    struct impact_undo undo; // see action_read_undo
    action_step *after_undo;
    void *state;       // the type's own, in the arena
    json_t *responses; // to the requests of the previous step, in the protocol's JSON form

    action_step *next;
    unsigned outstanding;
    struct {
        unsigned status; // 0: none
        const char *code, *message;
    } failure;
};

// Reads the other fields of the input with json_unpack's format. False: the action was refused.
bool action_read(struct action *a, const char *format, ...);
const struct image_topic *action_find_topic(struct action *a, const char *name);             // NULL: refused
bool action_check_leader(struct action *a, const struct image_topic *t, partition_id index); // false: refused

// `request` must live in the arena.
void action_send(struct action *a, broker_id broker, int api, int16_t version, const void *request);
void action_send_json(struct action *a, broker_id broker, int api, int16_t version,
                      json_t *request);                // takes it
void action_then(struct action *a, action_step *next); // when all have succeeded
action_step action_succeed;                            // finishes with an empty result
void action_finish(struct action *a, json_t *result);  // takes it
void action_refuse(struct action *a, unsigned status, const char *code, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

const char *action_denial(struct action *a); // the sentence for a viewer without the action's right

// action_impact.c, for dry runs. No broker sees their change, so the viewer's right is checked here. False:
// refused.
bool action_check_right(struct action *a, enum acl_operation operation, enum acl_resource type,
                        struct slice name);
// Stores in `undo` what decides whether a change of the topic can be undone, and goes on with `next`. `topic`
// is empty for a group.
void action_read_undo(struct action *a, const char *topic, action_step *next);
// These finish the action with what it would destroy.
void action_show_impact(struct action *a, const struct impact_change *change);
void action_preview_removal(struct action *a,
                            enum impact_kind kind); // a deletion or a trim of the whole topic
action_step action_preview_configs;                 // after the input was validated

static inline json_t *json_item(const json_t *object, const char *key, size_t index)
{
    return json_array_get(json_object_get(object, key), index);
}
static inline json_int_t json_number_of(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

action_step action_create_topic, action_alter_topic, action_add_partitions, action_empty_topic,
    action_delete_topic, action_send_record, action_reset_group, action_delete_group, action_add_acl,
    action_remove_acl, action_undo, action_accept;

#endif
