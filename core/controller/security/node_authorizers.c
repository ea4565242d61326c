// SPDX-License-Identifier: Apache-2.0
// Compares the authorizers in the nodes' registrations; see node_authorizers.h.
#include "core/controller/security/node_authorizers.h"

#include "core/controller/controller_priv.h"

#define NOBODY (-1)

enum node_authorizer node_authorizer_of(const struct image_feature_range *features, int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        if (slice_equal_str(features[i].name, FEATURE_AUTHORIZER) && features[i].max >= AUTHORIZER_OFF &&
            features[i].max <= AUTHORIZER_DENIES)
            return (enum node_authorizer)features[i].max;
    return release_is_current(release_of(features, count)) ? AUTHORIZER_UNSET : AUTHORIZER_UNKNOWN;
}

bool node_authorizer_was_on(const struct image *img, node_id id)
{
    const struct image_broker *b = image_broker(img, id);
    const struct image_controller *v = image_controller(img, id);
    return (b && node_authorizer_of(b->features, b->features_count) >= AUTHORIZER_ALLOWS) ||
           (v && node_authorizer_of(v->features, v->features_count) >= AUTHORIZER_ALLOWS);
}

static node_id lower(node_id found, node_id id)
{
    return found == NOBODY || id < found ? id : found;
}

// The lowest id above `after` with that setting, among the unfenced brokers, the voters and the node `also`.
static node_id find(const struct controller *c, enum node_authorizer wanted, node_id after, node_id also)
{
    node_id found = NOBODY;
    for (const struct image_broker *b = NULL; (b = image_broker_next(c->image, b)) != NULL;)
        if (b->id > after && (!b->fenced || b->id == also) &&
            node_authorizer_of(b->features, b->features_count) == wanted)
            found = lower(found, b->id);
    for (const struct image_controller *v = NULL; (v = image_controller_next(c->image, v)) != NULL;)
        if (v->id > after && node_authorizer_of(v->features, v->features_count) == wanted &&
            (v->id == also || controller_is_voter(c, v->id)))
            found = lower(found, v->id);
    return found;
}

// The active controller may not have registered yet.
static node_id find_enforcing(const struct controller *c, node_id also)
{
    if (c->opts->authorizer)
        return c->opts->id;
    node_id id = find(c, AUTHORIZER_DENIES, NOBODY, also);
    return id != NOBODY ? id : find(c, AUTHORIZER_ALLOWS, NOBODY, also);
}

static int any_acl(const struct image_acl *acl, void *data)
{
    return 1;
}

static bool has_acls(const struct controller *c)
{
    return image_acl_each(c->image, any_acl, NULL) != 0;
}

const char *node_authorizer_refusal(const struct controller *c, node_id id,
                                    const struct image_feature_range *features, int32_t count)
{
    node_id enforcing =
        node_authorizer_of(features, count) == AUTHORIZER_UNSET ? find_enforcing(c, id) : NOBODY;
    if (enforcing == NOBODY || (!has_acls(c) && find(c, AUTHORIZER_UNSET, NOBODY, id) != NOBODY))
        return NULL;
    return arena_printf(c->arena,
                        "the file of node %d lacks authorizer.class.name, but %s. Give it the same "
                        "authorizer.class.name and super.users as the cluster. To turn ACLs off, write "
                        "authorizer.class.name= with no value",
                        id,
                        enforcing == id ? "the node has enforced ACLs until now"
                                        : arena_printf(c->arena, "node %d enforces ACLs", enforcing));
}

node_id node_authorizer_next(const struct controller *c, enum node_authorizer setting, node_id after)
{
    return find(c, setting, after, NOBODY);
}

bool node_authorizers_restrict(const struct controller *c)
{
    return find(c, AUTHORIZER_DENIES, NOBODY, NOBODY) != NOBODY ||
           (find_enforcing(c, NOBODY) != NOBODY && has_acls(c));
}
