// SPDX-License-Identifier: Apache-2.0
// Audit lines for the metadata changes that clients ask for.
//
// They are derived from an operation's records, so they show what changed rather than what was requested.
#include "core/config/key.h"
#include "core/controller/undo/controller_history.h"
#include "core/controller/undo/history.h"
#include "core/controller/loss/losses.h"
#include "core/controller/loss/restores.h"
#include "core/metadata/acl_index.h"
#include "core/protocol/gen/alter_demotion_request.h"
#include "core/protocol/gen/alter_history_request.h"
#include "core/protocol/gen/alter_mirror_request.h"
#include "core/protocol/gen/alter_move_plan_request.h"
#include "core/protocol/gen/recopy_mirror_request.h"
#include "core/security/audit.h"
#include "core/server/active/controller_node_priv.h"

struct audit_line {
    const char *change; // NULL: the record needs no line of its own
    const char *fields;
};
#define LINE(op, change, ...) ((struct audit_line){change, arena_printf((op)->arena, __VA_ARGS__)})
#define NO_LINE ((struct audit_line){0})

static struct slice name_of_topic(const struct controller_op *op, struct uuid id)
{
    const struct image_topic *topic = image_topic(op->node->latest, id);
    return topic ? topic_name(topic) : SLICE_NULL;
}

static struct audit_line acl_line(struct controller_op *op, const char *change,
                                  struct kp_access_control_entry_record r)
{
    return LINE(op, change, "permission=%s operation=%s principal=%s host=%s resource=%s:%s:%s",
                acl_code_name(ACL_FIELD_PERMISSION, r.permission_type),
                acl_code_name(ACL_FIELD_OPERATION, r.operation), AUDIT_TEXT(r.principal), AUDIT_TEXT(r.host),
                acl_code_name(ACL_FIELD_RESOURCE, r.resource_type),
                acl_code_name(ACL_FIELD_PATTERN, r.pattern_type), AUDIT_TEXT(r.resource_name));
}

static const char *config_resource_name(int8_t type)
{
    switch (type) {
    case CONFIG_KIND_TOPIC:
        return "topic";
    case CONFIG_KIND_BROKER:
        return "broker";
    case CONFIG_KIND_GROUP:
        return "group";
    case CONFIG_KIND_CLIENT_METRICS:
        return "client-metrics";
    default:
        return NULL; // the controller's private state
    }
}

// The value of an unknown key is hidden too: it may be a password under a mistyped name.
static struct audit_line config_line(struct controller_op *op, const struct kp_config_record *r)
{
    struct record_loss loss;
    if (slice_is_null(r->value) && loss_of_record(r, &loss))
        return LINE(op, "loss confirmed", "topic=%s partition=%d cause=%s",
                    AUDIT_TEXT(name_of_topic(op, loss.topic_id)), loss.partition, AUDIT_TEXT(loss.cause));
    struct private_section s;
    if (private_section_parse(PRIVATE_GIVEN_UP, r->resource_type, r->resource_name, &s))
        return LINE(op, slice_is_null(r->value) ? "gap completed" : "range given up",
                    "topic=%s partition=%d offsets=%s", AUDIT_TEXT(name_of_topic(op, s.topic)), s.index,
                    AUDIT_TEXT(r->name));
    struct restore restore;
    if (slice_is_null(r->value) && restore_of_record(r, &restore))
        return LINE(op, "restore confirmed", "topic=%s partition=%d",
                    AUDIT_TEXT(name_of_topic(op, restore.topic_id)), restore.partition);
    const char *resource = config_resource_name(r->resource_type);
    if (!resource)
        return NO_LINE;
    if (slice_is_null(r->value))
        return LINE(op, "config deleted", "%s=%s key=%s", resource, AUDIT_TEXT(r->resource_name),
                    AUDIT_TEXT(r->name));
    const struct config_key *key = config_find((enum config_kind)r->resource_type, r->name);
    struct slice value = key && !config_is_sensitive(key) ? r->value : SLICE_LIT("[hidden]");
    return LINE(op, "config set", "%s=%s key=%s value=%s", resource, AUDIT_TEXT(r->resource_name),
                AUDIT_TEXT(r->name), AUDIT_TEXT(value));
}

static struct audit_line quota_line(struct controller_op *op, const struct kp_client_quota_record *r)
{
    const char *entity = "";
    for (int32_t i = 0; i < r->entity_count; i++) {
        struct slice name = r->entity[i].entity_name;
        entity = arena_printf(op->arena, "%s%s=%s ", entity, AUDIT_TEXT(r->entity[i].entity_type),
                              AUDIT_TEXT(slice_is_null(name) ? SLICE_LIT("<default>") : name));
    }
    if (r->remove)
        return LINE(op, "quota deleted", "%skey=%s", entity, AUDIT_TEXT(r->key));
    return LINE(op, "quota set", "%skey=%s value=%.15g", entity, AUDIT_TEXT(r->key), r->value);
}

static struct audit_line credential_line(struct controller_op *op, const char *change, struct slice user,
                                         int8_t mechanism)
{
    return LINE(op, change, "user=%s mechanism=SCRAM-SHA-%d", AUDIT_TEXT(user), mechanism == 1 ? 256 : 512);
}

static struct audit_line partition_line(struct controller_op *op, struct uuid topic, partition_id index)
{
    const char *change = NULL;
    if (op->rq->api_key == KP_API_CREATE_PARTITIONS)
        change = "partition added";
    else if (op->rq->api_key == KP_API_ELECT_LEADERS)
        change = "leader elected";
    else if (op->rq->api_key == KP_API_ALTER_PARTITION_REASSIGNMENTS)
        change = "reassignment changed";
    else
        return NO_LINE; // a consequence of another change
    return LINE(op, change, "topic=%s partition=%d", AUDIT_TEXT(name_of_topic(op, topic)), index);
}

static struct audit_line record_line(struct controller_op *op, const struct metadata_record *record)
{
    const union metadata_record_body *b = &record->body;
    switch (record->type) {
    case METADATA_TOPIC:
        return LINE(op, "topic created", "topic=%s", AUDIT_TEXT(b->topic.name));
    case METADATA_REMOVE_TOPIC:
        return LINE(op, "topic deleted", "topic=%s", AUDIT_TEXT(name_of_topic(op, b->remove_topic.topic_id)));
    case METADATA_PARTITION:
        return partition_line(op, b->partition.topic_id, b->partition.partition_id);
    case METADATA_PARTITION_CHANGE:
        return partition_line(op, b->partition_change.topic_id, b->partition_change.partition_id);
    case METADATA_CONFIG:
        return config_line(op, &b->config);
    case METADATA_CLIENT_QUOTA:
        return quota_line(op, &b->client_quota);
    case METADATA_ACCESS_CONTROL_ENTRY:
        return acl_line(op, "ACL created", b->access_control_entry);
    case METADATA_REMOVE_ACCESS_CONTROL_ENTRY:
        return acl_line(op, "ACL deleted",
                        acl_record_of(image_acl(op->node->latest, b->remove_access_control_entry.id)));
    case METADATA_USER_SCRAM_CREDENTIAL:
        return credential_line(op, "credential set", b->user_scram_credential.name,
                               b->user_scram_credential.mechanism);
    case METADATA_REMOVE_USER_SCRAM_CREDENTIAL:
        return credential_line(op, "credential deleted", b->remove_user_scram_credential.name,
                               b->remove_user_scram_credential.mechanism);
    case METADATA_DELEGATION_TOKEN:
        return LINE(op, "delegation token set", "id=%s owner=%s expires_ms=%lld",
                    AUDIT_TEXT(b->delegation_token.token_id), AUDIT_TEXT(b->delegation_token.owner),
                    (long long)b->delegation_token.expiration_timestamp);
    case METADATA_REMOVE_DELEGATION_TOKEN:
        return LINE(op, "delegation token deleted", "id=%s", AUDIT_TEXT(b->remove_delegation_token.token_id));
    case METADATA_FEATURE_LEVEL:
        return LINE(op, "feature set", "feature=%s level=%d", AUDIT_TEXT(b->feature_level.name),
                    b->feature_level.feature_level);
    case METADATA_UNREGISTER_BROKER:
        return LINE(op, "broker unregistered", "broker=%d", b->unregister_broker.broker_id);
    case METADATA_REGISTER_CONTROLLER: // only a retirement has no incarnation
        return uuid_is_zero(b->register_controller.incarnation_id)
                   ? LINE(op, "controller unregistered", "controller=%d",
                          b->register_controller.controller_id)
                   : NO_LINE;
    case METADATA_UNREGISTER_CONTROLLER:
        return LINE(op, "controller unregistered", "controller=%d", b->unregister_controller.controller_id);
    default:
        return NO_LINE;
    }
}

// For an operation whose records do not explain it.
static struct audit_line request_line(struct controller_op *op)
{
    static const char *const actions[] = {"start", "pause", "resume", "cancel", "undrain"};
    const struct kp_alter_move_plan_request *plan = op->rq->api_key == KP_API_ALTER_MOVE_PLAN ? op->in : NULL;
    if (plan && (uint8_t)plan->action < sizeof actions / sizeof *actions)
        return LINE(op, "move plan changed", "action=%s goal=%s moves=%d", actions[(uint8_t)plan->action],
                    AUDIT_TEXT(plan->goal), plan->moves_count);
    static const char *const steps[] = {"create",  "alter", "pause", "resume",  "promote", "force", "delete",
                                        "promote", "force", "drill", "discard", "take",    "give",  "retire"};
    const struct kp_alter_mirror_request *mirror = op->rq->api_key == KP_API_ALTER_MIRROR ? op->in : NULL;
    if (mirror) // one with an unknown action has no records
        return LINE(op, "mirror changed", "mirror=%s action=%s", AUDIT_TEXT(mirror->name),
                    steps[mirror->action]);
    const struct kp_recopy_mirror_request *anew = op->rq->api_key == KP_API_RECOPY_MIRROR ? op->in : NULL;
    if (anew)
        return LINE(op, "mirror changed", "mirror=%s action=recopy partitions=%d", AUDIT_TEXT(anew->name),
                    anew->partitions_count);
    const struct kp_alter_demotion_request *demotion =
        op->rq->api_key == KP_API_ALTER_DEMOTION ? op->in : NULL;
    if (demotion)
        return LINE(op, "demotion changed", "broker=%d action=%s", demotion->broker_id,
                    demotion->demoted ? "demote" : "end");
    return LINE(op, "metadata changed", "request=%s", kp_api_find(op->rq->api_key)->name);
}

static struct audit_line history_line(struct controller_op *op)
{
    const struct kp_alter_history_request *in = op->in;
    struct event e;
    if (op->rq->api_key != KP_API_ALTER_HISTORY || !event_find(op->node->latest, in->id, &e))
        return NO_LINE;
    return LINE(op, in->action == HISTORY_ACCEPT ? "entry accepted" : "undo begun",
                "entry=%lld type=%s subject=%s", (long long)e.id, event_type_name(e.type),
                AUDIT_TEXT(e.subject));
}

void controller_audit_prepare(struct controller_op *op, const struct record_list *records)
{
    op->audit_count = 0;
    if (!op->rq || (op->rq->api->flags & REQUEST_BETWEEN_NODES) || records->count == 0)
        return;
    op->audit = arena_alloc(op->arena, (records->count + 1) * sizeof *op->audit);
    op->audit[0] = history_line(op);
    op->audit_count = op->audit[0].change != NULL;
    for (uint32_t i = 0; i < records->count && op->rq->api_key != KP_API_ALTER_MOVE_PLAN; i++) {
        struct audit_line line = record_line(op, &records->items[i]);
        if (line.change)
            op->audit[op->audit_count++] = line;
    }
    if (op->audit_count == 0)
        op->audit[op->audit_count++] = request_line(op);
}

void controller_audit_write(struct list *ops, bool committed)
{
    LIST_FOR_EACH(it, ops)
    {
        const struct controller_op *op = LIST_ENTRY(it, struct controller_op, link);
        for (uint32_t i = 0; i < op->audit_count; i++)
            audit_change(op->node->opts.log, op->rq->ctx, op->audit[i].change, "%s%s",
                         committed ? "" : "outcome=unknown ", op->audit[i].fields);
    }
}
