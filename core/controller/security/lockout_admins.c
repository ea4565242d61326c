// SPDX-License-Identifier: Apache-2.0
// Finds out whether a caller who gives up a login or a right leaves an administrator behind.
//
// Only the caller's own loss is judged: a caller who stays an administrator can undo any other. The metadata
// shows no logins but those of SCRAM, so a successor is assumed wherever another kind of login is likely.
#include "core/controller/security/lockout.h"

#include "core/metadata/acl_index.h"
#include "core/security/audit.h"
#include "core/security/authorizer.h"
#include "core/security/scan.h"
#include "core/security/scram.h"

#define CANDIDATES_MAX 1000 // ACLs to try; with more, a successor is assumed

static struct request_context context_of(const struct controller *c, const struct image *img,
                                         struct slice user, struct slice host)
{
    struct request_context ctx = {
        .principal_type = SLICE_LIT("User"), .principal_name = user, .client_host = host};
    if (c->opts->authorizer)
        authorizer_attach(c->opts->authorizer, img, &ctx);
    return ctx;
}

// Without an authorizer, everybody is like a super user.
static struct acl_decision may_alter(const struct controller *c, const struct image *img, struct slice user,
                                     struct slice host)
{
    const struct request_context ctx = context_of(c, img, user, host);
    if (!ctx.authorizer)
        return (struct acl_decision){.allowed = true, .rule = RULE_SUPER_USER};
    return authorizer_decide(&ctx, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME);
}

static struct acl_decision caller_may_alter(const struct controller *c, const struct image *img)
{
    return may_alter(c, img, c->caller->principal_name, c->caller->client_host);
}

bool lockout__caller_may_alter(const struct controller *c)
{
    return !c->caller || caller_may_alter(c, c->image).allowed;
}

// ---- successors

static bool has_credential(const struct image *img, struct slice user)
{
    return image_scram(img, SCRAM_SHA_256, user) || image_scram(img, SCRAM_SHA_512, user);
}

static bool is_node(const struct controller *c, struct slice user)
{
    struct node_login login;
    for (int32_t at = 0; node_login_next(c, &at, &login);)
        if (slice_equal(login.user, user))
            return true;
    return false;
}

struct search {
    const struct controller *c;
    struct slice gone; // the user who can no longer log in; may be null
    bool super;        // the successor must be a super user, or else must be none
};

// Where the caller uses SCRAM, other people do too, unless their name is the subject of a certificate.
static bool is_person_with_login(const struct search *s, struct slice user)
{
    const struct image *img = s->c->image;
    if (user.len == 0 || slice_equal(user, s->gone) || is_node(s->c, user))
        return false;
    return has_credential(img, user) || memchr(user.data, '=', user.len) ||
           !has_credential(img, s->c->caller->principal_name);
}

static bool is_successor(const struct search *s, struct slice user, struct slice host)
{
    struct acl_decision decision = may_alter(s->c, s->c->image, user, host);
    return decision.allowed && s->super == (decision.rule == RULE_SUPER_USER) &&
           is_person_with_login(s, user);
}

static int visit_credential(const struct image_scram *credential, void *data)
{
    const struct search *s = data;
    return is_successor(s, credential->user, s->c->caller->client_host);
}

static bool is_administrator(const struct search *s, struct slice user, struct slice host)
{
    return may_alter(s->c, s->c->image, user, host).allowed;
}

// Tries the principal of each ACL that allows ALTER, from a host of that ACL.
static bool acls_name(const struct search *s, enum acl_pattern pattern,
                      bool (*fits)(const struct search *s, struct slice user, struct slice host))
{
    const struct acl_key key = {
        .resource_type = ACL_CLUSTER, .pattern_type = (int8_t)pattern, .name = ACL_CLUSTER_NAME};
    const struct pmap *acls = acl_index_find(s->c->image, &key);
    if (!acls)
        return false;
    struct pmap_iter it;
    pmap_iter_init(&it, acls);
    int32_t tried = 0;
    for (const struct image_acl *acl; (acl = pmap_iter_next(&it)) != NULL;) {
        struct slice host = acl->host;
        if (acl->permission == ACL_ALLOW && (acl->operation == ACL_ALTER || acl->operation == ACL_ALL) &&
            (++tried > CANDIDATES_MAX ||
             fits(s, acl_principal_parse(acl->principal).name, scan_until(&host, '/'))))
            return true;
    }
    return false;
}

static bool has_successor(struct search *s)
{
    return image_scram_each(s->c->image, visit_credential, s) != 0 || acls_name(s, ACL_LITERAL, is_successor);
}

// For a caller who is no super user, any super user will do, even the nodes' own: somebody keeps its secret.
static bool has_super_user(const struct search *s)
{
    struct slice list = s->c->opts->authorizer ? s->c->opts->authorizer->super_users : SLICE_NULL;
    for (struct slice text; authorizer_next_super_user(&list, &text);) {
        struct acl_principal p = acl_principal_parse(text);
        if (slice_equal_str(p.type, "User") && (s->super ? is_person_with_login(s, p.name) : p.name.len > 0))
            return true;
    }
    return false;
}

bool lockout_nobody_can_grant(const struct controller *c)
{
    const struct search s = {c, SLICE_NULL, false};
    return c->opts->authorizer && !has_super_user(&s) && !acls_name(&s, ACL_LITERAL, is_administrator) &&
           !acls_name(&s, ACL_PREFIXED, is_administrator);
}

// ---- the two losses

static bool ends_login(const struct controller *c, const struct image_scram *deleted)
{
    if (!c->caller || !slice_equal(deleted->user, c->caller->principal_name))
        return false;
    if (c->caller_mechanism != 0)
        return deleted->mechanism == c->caller_mechanism;
    return !image_scram(c->image, deleted->mechanism == SCRAM_SHA_256 ? SCRAM_SHA_512 : SCRAM_SHA_256,
                        deleted->user);
}

// Only a super user can mend every mistake in the ACLs, so only another one takes the place of one.
struct refusal lockout__check_own_login(struct controller *c, const struct image_scram *deleted)
{
    if (!ends_login(c, deleted))
        return NO_REFUSAL;
    struct search s = {c, deleted->user, caller_may_alter(c, c->image).rule == RULE_SUPER_USER};
    if (has_super_user(&s) || has_successor(&s))
        return NO_REFUSAL;
    return controller__refuse(c, KE_POLICY_VIOLATION,
                              "The %s credential of %s is your own login, and no other %s is known to have "
                              "one. Delete it as another user, " LOCKOUT_HOW_TO_FORCE,
                              scram_mechanism_name((enum scram_mechanism)deleted->mechanism),
                              AUDIT_TEXT(deleted->user),
                              s.super && c->opts->authorizer ? "super user" : "administrator");
}

// With the cluster's last ACL gone, the default allows ALTER, but does not let anybody grant it again.
static bool loses_last_grant(const struct controller *c, const struct image *before)
{
    return c->caller && c->caller->standing != STANDING_NODE &&
           caller_may_alter(c, before).rule == RULE_MATCHING_ACL &&
           caller_may_alter(c, c->image).rule == RULE_DEFAULT_ALLOW &&
           !has_super_user(&(struct search){c, SLICE_NULL, false});
}

// The first ACLs of an open cluster may leave it to the super users. A DENY for all others is a mistake.
struct refusal lockout__check_own_right(struct controller *c, const struct image *before)
{
    if (loses_last_grant(c, before))
        return controller__refuse(
            c, KE_POLICY_VIOLATION,
            "This would remove the last ACL of the cluster. There is no super user, so no "
            "user could manage logins or grant ALTER again. Keep your ACL, set "
            "super.users first, " LOCKOUT_HOW_TO_FORCE);
    if (lockout__caller_may_alter(c) || !caller_may_alter(c, before).allowed)
        return NO_REFUSAL;
    struct search s = {c, SLICE_NULL, false};
    bool denied = caller_may_alter(c, c->image).rule == RULE_MATCHING_ACL;
    if (has_successor(&s) || (!denied && has_super_user(&s)))
        return NO_REFUSAL;
    return controller__refuse(
        c, KE_POLICY_VIOLATION,
        "This would take ALTER on the cluster from you, User:%s, and no ACL would give it "
        "to another user who can log in, so you could not undo it. Leave that right to "
        "somebody, make the change as a super user, " LOCKOUT_HOW_TO_FORCE,
        AUDIT_TEXT(c->caller->principal_name));
}
