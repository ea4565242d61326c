// SPDX-License-Identifier: Apache-2.0
// Validates changes of client quotas, and charges mutations to their quota.
#include "core/controller/security/controller_quotas.h"

#include <math.h>

#include "core/base/address.h"
#include "core/controller/controller_priv.h"
#include "core/metadata/topic_name.h"
#include "core/security/quota.h"

#define SHOWN(s) (int)((s).len < 100 ? (s).len : 100), (const char *)(s).data // for SLICE_FMT

typedef struct kp_alter_client_quotas_request_entry_data alteration;

static struct refusal check_part(struct controller *c, const alteration *in, int32_t index)
{
    struct slice type = in->entity[index].entity_type, name = in->entity[index].entity_name;
    bool ip = slice_equal_str(type, QUOTA_ENTITY_IP);
    uint8_t address[16];
    if (!quota_is_entity_type(type))
        return controller__refuse(c, KE_INVALID_REQUEST,
                                  "Unknown entity type '" SLICE_FMT "'; use user, client-id or ip.",
                                  SHOWN(type));
    for (int32_t i = 0; i < index; i++)
        if (slice_equal(in->entity[i].entity_type, type))
            return controller__refuse(c, KE_INVALID_REQUEST, "The entity type " SLICE_FMT " is given twice.",
                                      SHOWN(type));
    if (ip && in->entity_count > 1)
        return controller__refuse(c, KE_INVALID_REQUEST,
                                  "An IP quota cannot also name a user or a client id.");
    if (slice_is_null(name))
        return NO_REFUSAL;
    if (name.len == 0)
        return controller__refuse(c, KE_INVALID_REQUEST, "The " SLICE_FMT " name is empty.", SHOWN(type));
    if (ip && address_parse(name, address) == 0)
        return controller__refuse(c, KE_INVALID_REQUEST, "'" SLICE_FMT "' is not a valid IP address.",
                                  SHOWN(name));
    return NO_REFUSAL;
}

// Returns what the value must be, or NULL if it is valid.
static const char *value_rule(enum quota_kind kind, double value)
{
    if (!isfinite(value) || value <= 0)
        return "greater than 0";
    if (kind == QUOTA_REQUEST || kind == QUOTA_MUTATION)
        return NULL;
    if (kind == QUOTA_CONNECTION && value > INT32_MAX)
        return "at most 2147483647";
    if (value > (double)INT64_MAX)
        return "at most 9223372036854775807";
    return value == (double)(uint64_t)value ? NULL : "a whole number";
}

static struct refusal check_op(struct controller *c, const alteration *in, int32_t index)
{
    struct slice key = in->ops[index].key;
    enum quota_kind kind = quota_kind_of(key);
    bool ip = slice_equal_str(in->entity[0].entity_type, QUOTA_ENTITY_IP);
    if (kind == QUOTA_KINDS || ip != (kind == QUOTA_CONNECTION))
        return controller__refuse(
            c, KE_INVALID_REQUEST, "This entity has no quota '" SLICE_FMT "'; use %s.", SHOWN(key),
            ip ? "connection_creation_rate"
               : "producer_byte_rate, consumer_byte_rate, request_percentage or controller_mutation_rate");
    for (int32_t i = 0; i < index; i++)
        if (slice_equal(in->ops[i].key, key))
            return controller__refuse(c, KE_INVALID_REQUEST, SLICE_FMT " is given twice.", SHOWN(key));
    if (in->ops[index].remove)
        return NO_REFUSAL;
    const char *rule = value_rule(kind, in->ops[index].value);
    if (rule)
        return controller__refuse(c, KE_INVALID_REQUEST, SLICE_FMT " must be %s.", SHOWN(key), rule);
    return NO_REFUSAL;
}

static struct refusal check(struct controller *c, const alteration *in, const struct record_list *records)
{
    if (in->entity_count <= 0)
        return controller__refuse(c, KE_INVALID_REQUEST, "Name a user, a client id or an IP address.");
    struct refusal no = NO_REFUSAL;
    for (int32_t i = 0; i < in->entity_count && no.code == KE_NONE; i++)
        no = check_part(c, in, i);
    for (int32_t i = 0; i < in->ops_count && no.code == KE_NONE; i++)
        no = check_op(c, in, i);
    if (no.code == KE_NONE && records->count + (uint32_t)in->ops_count > CONTROLLER_RECORDS_MAX)
        return controller__refuse(c, KE_POLICY_VIOLATION,
                                  "One request can change at most %d quotas: split it.",
                                  CONTROLLER_RECORDS_MAX);
    return no;
}

static void add_records(struct controller *c, const alteration *in, struct record_list *records)
{
    struct kp_client_quota_record_entity_data *entity =
        arena_zalloc(c->arena, (size_t)in->entity_count * sizeof *entity);
    for (int32_t i = 0; i < in->entity_count; i++) {
        entity[i].entity_type = in->entity[i].entity_type;
        entity[i].entity_name = in->entity[i].entity_name;
    }
    for (int32_t i = 0; i < in->ops_count; i++) {
        struct kp_client_quota_record *r =
            &record_list_add(records, METADATA_CLIENT_QUOTA, 0)->body.client_quota;
        r->entity = entity;
        r->entity_count = in->entity_count;
        r->key = in->ops[i].key;
        r->remove = in->ops[i].remove;
        r->value = r->remove ? 0 : in->ops[i].value;
    }
}

void controller_quota_results(const struct kp_alter_client_quotas_request *in, enum kafka_error error,
                              struct arena *arena, struct kp_alter_client_quotas_response *out)
{
    kp_alter_client_quotas_response_init(out);
    out->entries_count = in->entries_count;
    out->entries = arena_zalloc(arena, (size_t)in->entries_count * sizeof *out->entries);
    for (int32_t i = 0; i < in->entries_count; i++) {
        struct kp_alter_client_quotas_response_entry_data *result = &out->entries[i];
        result->error_code = (int16_t)error;
        result->error_message = slice_str(kafka_error_text(error));
        result->entity_count = in->entries[i].entity_count;
        result->entity = arena_zalloc(arena, (size_t)result->entity_count * sizeof *result->entity);
        for (int32_t k = 0; k < result->entity_count; k++) {
            result->entity[k].entity_type = in->entries[i].entity[k].entity_type;
            result->entity[k].entity_name = in->entries[i].entity[k].entity_name;
        }
    }
}

void controller_alter_quotas(struct controller *c, const struct kp_alter_client_quotas_request *in,
                             struct kp_alter_client_quotas_response *out, struct record_list *records)
{
    controller_quota_results(in, KE_NONE, c->arena, out);
    for (int32_t i = 0; i < in->entries_count; i++) {
        struct refusal no = check(c, &in->entries[i], records);
        out->entries[i].error_code = (int16_t)no.code;
        out->entries[i].error_message = no.text;
        if (no.code == KE_NONE)
            add_records(c, &in->entries[i], records);
    }
    if (in->validate_only)
        record_list_cut(records, 0);
}

// Internal topics are free: the client that happens to need one first did not choose its size.
struct refusal controller__charge_mutation(struct controller *c, struct slice topic, int32_t partitions)
{
    if (topic_name_is_internal(topic) || mutation_budget_spend(&c->mutations, partitions))
        return NO_REFUSAL;
    return controller__refuse(c, KE_THROTTLING_QUOTA_EXCEEDED,
                              "The controller_mutation_rate quota is exceeded; retry in %d ms.",
                              c->mutations.throttle_ms);
}
