// SPDX-License-Identifier: Apache-2.0
// Compares what the nodes' logins can do before and after a change.
#include "core/controller/security/lockout.h"

#include "core/config/check.h"
#include "core/security/audit.h"
#include "core/security/authorizer.h"
#include "core/security/scram.h"

#define NAMED_NODES_MAX 8 // in a refusal
#define DEAD_LETTERS_KEY "errors.deadletterqueue.group.enable"

// The nodes that a change would harm. A node's logins are listed one after the other.
struct victims {
    node_id ids[NAMED_NODES_MAX];
    node_id last;
    int32_t count;
};

static void add_victim(struct victims *v, node_id id)
{
    if (v->count > 0 && v->last == id)
        return;
    if (v->count < NAMED_NODES_MAX)
        v->ids[v->count] = id;
    v->last = id;
    v->count++;
}

// "node 1", "nodes 1, 2, 3"
static const char *victims_text(const struct victims *v, struct arena *arena)
{
    const char *text = v->count == 1 ? "node" : "nodes";
    for (int32_t i = 0; i < v->count && i < NAMED_NODES_MAX; i++)
        text = arena_printf(arena, "%s%s %d", text, i > 0 ? "," : "", v->ids[i]);
    if (v->count > NAMED_NODES_MAX)
        text = arena_printf(arena, "%s and %d more", text, v->count - NAMED_NODES_MAX);
    return text;
}

// ---- credentials

bool lockout_can_log_in(const struct image *img, const struct node_login *login)
{
    if (login->mechanism == 0)
        return true;
    return login->stamp != 0 &&
           login->stamp == credential_stamp(image_scram(img, login->mechanism, login->user));
}

static bool uses(const struct node_login *login, const struct image_scram *credential)
{
    return login->mechanism == credential->mechanism && slice_equal(login->user, credential->user);
}

// Salted passwords cannot be compared with each other, only with a password that this node has itself.
static bool has_same_password(const struct controller *c, const struct image_scram *old,
                              const struct image_scram *next)
{
    if (slice_equal(old->salt, next->salt) && old->iterations == next->iterations)
        return scram_equal(old->stored_key, next->stored_key);
    for (enum node_listener_kind k = 0; c->opts->own_logins && k < NODE_LISTENER_KINDS; k++) {
        const char *own = c->opts->own_logins[k].password;
        if (own && slice_equal_str(old->user, c->opts->own_logins[k].user) && credential_matches(old, own))
            return credential_matches(next, own);
    }
    return false;
}

// `old` is NULL for a new credential, and `next` for a deletion.
static struct refusal change_credential(struct controller *c, const struct image_scram *old,
                                        const struct image_scram *next, struct slice proof, bool forced,
                                        struct record_list *records)
{
    struct victims holders = {0};
    struct node_login login;
    for (int32_t at = 0; old && node_login_next(c, &at, &login);)
        if (uses(&login, old) && lockout_can_log_in(c->image, &login))
            add_victim(&holders, login.node);
    if (holders.count == 0)
        return NO_REFUSAL;
    bool kept = next && (scram_equal(proof, old->stored_key) || has_same_password(c, old, next));
    if (!kept && !forced)
        return controller__refuse(c, KE_POLICY_VIOLATION,
                                  "The %s credential of %s is the login of %s, which could not log in again "
                                  "%s. Restart each with another user first, " LOCKOUT_HOW_TO_FORCE,
                                  scram_mechanism_name((enum scram_mechanism)old->mechanism),
                                  AUDIT_TEXT(old->user), victims_text(&holders, c->arena),
                                  next ? "with another password" : "without it");
    for (int32_t at = 0; node_login_next(c, &at, &login);) {
        if (!uses(&login, old) || !lockout_can_log_in(c->image, &login))
            continue;
        login.stamp = kept ? credential_stamp(next) : 0;
        node_login_store(c->image, &login, records);
    }
    return NO_REFUSAL;
}

struct refusal lockout__set_credential(struct controller *c, const struct image_scram *next,
                                       struct slice proof, bool forced, struct record_list *records)
{
    return change_credential(c, image_scram(c->image, next->mechanism, next->user), next, proof, forced,
                             records);
}

struct refusal lockout__delete_credential(struct controller *c, const struct image_scram *old, bool forced,
                                          struct record_list *records)
{
    struct refusal no = change_credential(c, old, NULL, SLICE_NULL, forced, records);
    return no.code != KE_NONE || forced ? no : lockout__check_own_login(c, old);
}

// ---- rights

static struct request_context context_of(const struct node_login *login)
{
    return (struct request_context){
        .principal_type = SLICE_LIT("User"), .principal_name = login->user, .client_host = login->host};
}

static enum login_guard guard_of(const struct controller *c, const struct node_login *login)
{
    if (login->listener == TO_BROKERS)
        return login->guard;
    struct request_context ctx = context_of(login);
    if (c->opts->authorizer)
        authorizer_attach(c->opts->authorizer, c->image, &ctx);
    return login_guard_of(&ctx);
}

bool lockout_bars_voter(const struct controller *c, const struct node_login *login)
{
    return login->listener == TO_CONTROLLERS && login->node != c->opts->id &&
           controller_is_voter(c, login->node) && guard_of(c, login) != GUARD_NONE;
}

// The search for a right that one login lacks.
struct search {
    struct request_context ctx;
    const struct image *now;
    const struct image *before; // if not NULL, only a right that it had there counts
    struct node_right *found;
};

static bool lacks(struct search *s, enum acl_operation operation, enum acl_resource resource,
                  struct slice name)
{
    *s->found = (struct node_right){operation, resource, name};
    s->ctx.acls = s->now;
    if (authorizer_decide(&s->ctx, operation, resource, name).allowed)
        return false;
    s->ctx.acls = s->before;
    return !s->before || authorizer_decide(&s->ctx, operation, resource, name).allowed;
}

static bool takes_dead_letters(const struct image *img, struct slice topic)
{
    struct slice value = image_config_value(img, CONFIG_RESOURCE_TOPIC, topic, SLICE_LIT(DEAD_LETTERS_KEY));
    bool enabled = false;
    return value.len > 0 && config_read_bool(value, &enabled) && enabled;
}

// Brokers ask each other for the offsets of any topic, future ones too, and write dead letters.
// A change is not refused for the offsets of a single topic, since any topic's first ACL may take those away.
static bool lacks_topic_right(struct search *s)
{
    if (lacks(s, ACL_DESCRIBE, ACL_TOPIC, SLICE_LIT("*")))
        return true;
    for (const struct image_topic *t = NULL; (t = image_topic_next(s->now, t)) != NULL;) {
        bool takes_letters = takes_dead_letters(s->now, topic_name(t));
        if ((takes_letters || !s->before) && lacks(s, ACL_DESCRIBE, ACL_TOPIC, topic_name(t)))
            return true;
        if (takes_letters && lacks(s, ACL_WRITE, ACL_TOPIC, topic_name(t)))
            return true;
    }
    return false;
}

static bool has_several_brokers(const struct image *img)
{
    const struct image_broker *first = image_broker_next(img, NULL);
    return first && image_broker_next(img, first);
}

static bool find_right(const struct controller *c, const struct image *before, const struct node_login *login,
                       struct node_right *out)
{
    enum login_guard guard = guard_of(c, login);
    if (guard == GUARD_NONE)
        return false;
    struct authorizer rules = {.allow_if_no_acl = guard == GUARD_ACLS_OR_NONE};
    struct search s = {.ctx = context_of(login), .now = c->image, .before = before, .found = out};
    s.ctx.authorizer = &rules;
    if (lacks(&s, ACL_CLUSTER_ACTION, ACL_CLUSTER, ACL_CLUSTER_NAME))
        return true;
    if (login->listener == TO_BROKERS)
        return has_several_brokers(c->image) && lacks_topic_right(&s);
    // Brokers create the internal topics.
    return image_broker(c->image, login->node) && lacks(&s, ACL_CREATE, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

bool lockout_missing_right(const struct controller *c, const struct node_login *login, struct node_right *out)
{
    return find_right(c, NULL, login, out);
}

const char *node_right_text(const struct node_right *right, struct arena *arena)
{
    const char *operation = acl_code_name(ACL_FIELD_OPERATION, (int)right->operation);
    if (right->resource == ACL_CLUSTER)
        return arena_printf(arena, "%s on the cluster", operation);
    if (slice_equal_str(right->name, "*"))
        return arena_printf(arena, "%s on all topics", operation);
    return arena_printf(arena, "%s on the topic " SLICE_FMT, operation, SLICE_ARG(right->name));
}

// Names the first loss, and all nodes that lose something.
static struct refusal compare_rights(struct controller *c, const struct image *before)
{
    struct victims losers = {0};
    struct node_login login;
    struct node_right right;
    const char *first = NULL;
    for (int32_t at = 0; node_login_next(c, &at, &login);) {
        if (!find_right(c, before, &login, &right))
            continue;
        add_victim(&losers, login.node);
        if (!first)
            first = arena_printf(c->arena, "User:%s would lose %s", AUDIT_TEXT(login.user),
                                 node_right_text(&right, c->arena));
    }
    if (!first)
        return NO_REFUSAL;
    return controller__refuse(c, KE_POLICY_VIOLATION,
                              "This would take a needed right from %s: %s. Keep that right allowed, or "
                              "put the principal in super.users first, " LOCKOUT_HOW_TO_FORCE,
                              victims_text(&losers, c->arena), first);
}

struct refusal lockout__change_acls(struct controller *c, struct record_list *records)
{
    if (records->count == 0)
        return NO_REFUSAL;
    struct stage stage = {.original = c->image};
    controller__staged(c, &stage, records);
    struct refusal no = compare_rights(c, stage.original);
    if (no.code == KE_NONE)
        no = lockout__check_own_right(c, stage.original);
    controller__stage_end(c, &stage);
    if (no.code != KE_NONE)
        record_list_cut(records, 0);
    return no;
}
