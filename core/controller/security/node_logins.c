// SPDX-License-Identifier: Apache-2.0
// Stores and reads the logins that nodes report.
#include "core/controller/security/node_logins.h"

#include <stdio.h>

#include "core/base/bytes.h"
#include "core/config/check.h"
#include "core/config/endpoint.h"
#include "core/controller/controller_priv.h"
#include "core/metadata/private_state.h"
#include "core/security/authorizer.h"
#include "core/security/scan.h"
#include "core/security/scram.h"

#define KEY_BYTES 24
#define ENTRIES_MAX 8192    // two for each node
#define USER_BYTES_MAX 4096 // the subject of a certificate can be long
#define HOST_BYTES_MAX 128

typedef struct kp_report_logins_request_login reported_login;

int64_t credential_stamp(const struct image_scram *credential)
{
    uint8_t hash[SCRAM_KEY_BYTES_MAX] = {0};
    if (!credential)
        return 0;
    (void)scram_hash(SCRAM_SHA_256, credential->salt, hash);
    return (int64_t)(bytes_load_be64(hash) >> 2) + 1;
}

bool credential_matches(const struct image_scram *credential, const char *password)
{
    if (!credential || credential->iterations > SCRAM_ITERATIONS_MAX)
        return false;
    enum scram_mechanism mechanism = (enum scram_mechanism)credential->mechanism;
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    struct scram_keys keys;
    return scram_salt_password(mechanism, slice_str(password), credential->salt, credential->iterations,
                               salted) &&
           scram_derive_keys(mechanism, salted, &keys) &&
           scram_equal(slice_of(keys.stored_key, keys.len), credential->stored_key);
}

enum login_guard login_guard_of(const struct request_context *ctx)
{
    if (!ctx->authorizer || ctx->super_user)
        return GUARD_NONE;
    return ctx->authorizer->allow_if_no_acl ? GUARD_ACLS_OR_NONE : GUARD_ACLS;
}

// ---- entries

static struct slice write_key(char key[KEY_BYTES], node_id node, enum node_listener_kind listener)
{
    (void)snprintf(key, KEY_BYTES, "%d.%d", node, (int)listener);
    return slice_str(key);
}

static bool take_number(struct slice *text, const char *end, int64_t max, int64_t *out)
{
    return config_read_long(scan_while(text, scan_is_digit), out) && *out <= max && scan_prefix(text, end);
}

static bool read_entry(struct slice key, struct slice value, struct node_login *out)
{
    int64_t node, listener, mechanism, stamp, guard;
    if (!take_number(&key, ".", INT32_MAX, &node) || !take_number(&key, "", TO_BROKERS, &listener) ||
        !take_number(&value, " ", SCRAM_SHA_512, &mechanism) ||
        !take_number(&value, " ", INT64_MAX, &stamp) || !take_number(&value, " ", GUARD_ACLS_OR_NONE, &guard))
        return false;
    struct slice host = scan_until(&value, ' ');
    if (!scan_prefix(&value, " "))
        return false;
    *out = (struct node_login){.node = (node_id)node,
                               .listener = (enum node_listener_kind)listener,
                               .mechanism = (int8_t)mechanism,
                               .stamp = stamp,
                               .guard = (enum login_guard)guard,
                               .host = host,
                               .user = value};
    return true;
}

bool node_login_find(const struct image *img, node_id node, enum node_listener_kind listener,
                     struct node_login *out)
{
    char text[KEY_BYTES];
    struct slice key = write_key(text, node, listener),
                 value = private_state_get(img, PRIVATE_NODE_LOGINS, key);
    return !slice_is_null(value) && read_entry(key, value, out);
}

static bool reports_logins(const struct image_controller *voter)
{
    return release_of_controller(voter) != RELEASE_STOCK;
}

static bool is_in_use(const struct controller *c, const struct node_login *login)
{
    const struct image_broker *broker = image_broker(c->image, login->node);
    if (broker)
        return !broker_runs_kafka(broker);
    if (login->listener == TO_BROKERS || !controller_is_voter(c, login->node))
        return false;
    const struct image_controller *voter = image_controller(c->image, login->node);
    return !voter || reports_logins(voter);
}

bool node_login_next(const struct controller *c, int32_t *cursor, struct node_login *out)
{
    const struct image_config *section = private_state_section(c->image, PRIVATE_NODE_LOGINS);
    while (*cursor < section->entries_count) {
        const struct image_config_entry *entry = &section->entries[(*cursor)++];
        if (read_entry(entry->key, entry->value, out) && is_in_use(c, out))
            return true;
    }
    return false;
}

static bool has_name(const struct image *img, node_id node, enum node_listener_kind listener)
{
    struct node_login login;
    return node_login_find(img, node, listener, &login) && login.user.len > 0;
}

// A node of Apache Kafka reports no login, and may have changed the one that it reported before it went
// back. A new cluster's first broker is still to come.
static bool nodes_are_known(const struct image *img, const struct controller_voters *voters,
                            enum node_listener_kind listener)
{
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;)
        if (broker_runs_kafka(b) || !has_name(img, b->id, listener))
            return false;
    for (const struct image_controller *v = NULL; voters && (v = image_controller_next(img, v)) != NULL;)
        if (!(reports_logins(v) && has_name(img, v->id, listener)) && voters->has(voters->data, v->id))
            return false;
    return image_broker_next(img, NULL) != NULL;
}

enum node_standing node_standing_of(const struct image *img, const struct controller_voters *voters,
                                    enum node_listener_kind listener, const struct request_context *caller)
{
    if (caller->security_protocol == SECURITY_PLAINTEXT)
        return STANDING_NODE;
    const struct image_config *section = private_state_section(img, PRIVATE_NODE_LOGINS);
    struct node_login login;
    for (int32_t i = 0; i < section->entries_count; i++)
        if (read_entry(section->entries[i].key, section->entries[i].value, &login) &&
            login.listener == listener && slice_equal(login.user, caller->principal_name))
            return STANDING_NODE;
    return nodes_are_known(img, voters, listener) ? STANDING_STRANGER : STANDING_POSSIBLE;
}

static void set_entry(const struct image *img, node_id node, enum node_listener_kind listener,
                      const char *value, struct record_list *records)
{
    char text[KEY_BYTES];
    struct slice key = write_key(text, node, listener);
    if (!slice_equal(private_state_get(img, PRIVATE_NODE_LOGINS, key), slice_str(value)))
        private_state_set(records, PRIVATE_NODE_LOGINS, key, slice_str(value));
}

void node_login_store(const struct image *img, const struct node_login *login, struct record_list *records)
{
    const char *value = arena_printf(records->arena, "%d %lld %d " SLICE_FMT " " SLICE_FMT, login->mechanism,
                                     (long long)login->stamp, (int)login->guard, SLICE_ARG(login->host),
                                     SLICE_ARG(login->user));
    set_entry(img, login->node, login->listener, value, records);
}

void node_logins_forget(const struct image *img, node_id node, struct record_list *records)
{
    set_entry(img, node, TO_CONTROLLERS, NULL, records);
    set_entry(img, node, TO_BROKERS, NULL, records);
}

// ---- reports

static bool is_well_formed(const reported_login *r)
{
    return r->listener >= 0 && r->listener < NODE_LISTENER_KINDS && r->mechanism >= 0 &&
           r->mechanism <= SCRAM_SHA_512 && r->guard >= GUARD_UNKNOWN && r->guard <= GUARD_ACLS_OR_NONE;
}

static bool can_be_stored(const struct node_login *login)
{
    struct slice host = login->host;
    return login->user.len <= USER_BYTES_MAX && host.len <= HOST_BYTES_MAX &&
           scan_until(&host, ' ').len == login->host.len;
}

void node_login_note_caller(const struct controller *c, node_id node, struct record_list *records)
{
    if (!c->caller || !c->caller->authorizer || !c->caller->authorizer->allow_if_no_acl)
        return;
    struct node_login old;
    if (node_login_find(c->image, node, TO_CONTROLLERS, &old) &&
        slice_equal(old.user, c->caller->principal_name))
        return;
    const struct node_login login = {.node = node,
                                     .listener = TO_CONTROLLERS,
                                     .guard = GUARD_NONE,
                                     .host = c->caller->client_host,
                                     .user = c->caller->principal_name};
    if (can_be_stored(&login))
        node_login_store(c->image, &login, records);
}

// A broker learns its principal only once it serves. Until then, what it reported last time stands.
static void complete(const struct image *img, struct node_login *login)
{
    struct node_login old;
    login->guard = GUARD_NONE;
    if (!node_login_find(img, login->node, login->listener, &old) ||
        (login->mechanism != 0 && !slice_equal(old.user, login->user)))
        return;
    login->guard = old.guard;
    login->host = old.host;
    login->user = old.user;
}

static enum kafka_error take_login(struct controller *c, const struct request_context *sender, node_id node,
                                   const reported_login *r, struct record_list *records)
{
    struct node_login login = {.node = node,
                               .listener = (enum node_listener_kind)r->listener,
                               .mechanism = r->mechanism,
                               .stamp = r->matches ? r->stamp : 0,
                               .guard = (enum login_guard)r->guard,
                               .host = r->host,
                               .user = r->user};
    if (login.listener == TO_CONTROLLERS) {
        login.guard = GUARD_NONE;
        login.host = sender->client_host;
        login.user = sender->principal_name;
    } else if (login.guard == GUARD_UNKNOWN) {
        complete(c->image, &login);
    }
    if (!can_be_stored(&login))
        return KE_INVALID_REQUEST;
    if (r->stamp != credential_stamp(image_scram(c->image, login.mechanism, login.user)))
        return KE_INVALID_UPDATE_VERSION;
    node_login_store(c->image, &login, records);
    return KE_NONE;
}

static enum kafka_error take_report(struct controller *c, const struct request_context *sender,
                                    const struct kp_report_logins_request *in, struct record_list *records)
{
    const reported_login *by_listener[NODE_LISTENER_KINDS] = {0};
    struct node_login known;
    if (in->node_id < 0)
        return KE_INVALID_REQUEST;
    if (private_state_section(c->image, PRIVATE_NODE_LOGINS)->entries_count >= ENTRIES_MAX &&
        !node_login_find(c->image, in->node_id, TO_CONTROLLERS, &known))
        return KE_POLICY_VIOLATION;
    for (int32_t i = 0; i < in->logins_count; i++) {
        if (!is_well_formed(&in->logins[i]) || by_listener[in->logins[i].listener])
            return KE_INVALID_REQUEST;
        by_listener[in->logins[i].listener] = &in->logins[i];
    }
    enum kafka_error error = KE_NONE;
    for (enum node_listener_kind k = 0; k < NODE_LISTENER_KINDS && error == KE_NONE; k++) {
        if (by_listener[k])
            error = take_login(c, sender, in->node_id, by_listener[k], records);
        else
            set_entry(c->image, in->node_id, k, NULL, records);
    }
    return error;
}

void controller_report_logins(struct controller *c, const struct request_context *sender,
                              const struct kp_report_logins_request *in,
                              struct kp_report_logins_response *out, struct record_list *records)
{
    enum kafka_error error = take_report(c, sender, in, records);
    if (error != KE_NONE)
        record_list_cut(records, 0);
    *out = (struct kp_report_logins_response){.error_code = (int16_t)error};
}
