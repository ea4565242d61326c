// SPDX-License-Identifier: Apache-2.0
// Release levels of registered nodes, and the table of what each level can do.
#include "core/metadata/release.h"

#include <stdio.h>

#include "core/base/assert.h"
#include "core/config/key_since.h"
#include "core/metadata/config_gate.h"
#include "core/metadata/metadata_version.h"

struct requirement {
    int16_t since;       // first release level that has it
    bool stock;          // Apache Kafka has it
    const char *action;  // completes "cannot ..."
    const char *feature; // feature that needs it; may be NULL
    const char *topic;   // internal topic that needs it; may be NULL
};

static const struct requirement capabilities[CAPABILITY_COUNT] = {
    [CAPABILITY_REPLICATION] = {RELEASE_REPLICATED, true, "replicate partitions", NULL, NULL},
    [CAPABILITY_REASSIGNMENT] = {RELEASE_REPLICATED, true, "move replicas", NULL, NULL},
    [CAPABILITY_SECURITY] = {RELEASE_REPLICATED, true, "enforce ACLs, logins or quotas", NULL, NULL},
    [CAPABILITY_TOKENS] = {RELEASE_HAND_OVER, true, "accept delegation tokens", NULL, NULL},
    [CAPABILITY_GROUPS] = {RELEASE_REPLICATED, true, "coordinate consumer groups", "group.version",
                           "__consumer_offsets"},
    [CAPABILITY_TRANSACTIONS] = {RELEASE_TRANSACTIONS, true, "take part in transactions",
                                 "transaction.version", "__transaction_state"},
    [CAPABILITY_TXN_OUTCOMES] = {RELEASE_0_7, false, "tell how a transaction has ended", NULL, NULL},
    [CAPABILITY_ELR] = {RELEASE_REPLICATED, true, "use eligible leader replicas", FEATURE_ELR, NULL},
    [CAPABILITY_OWN_RECORDS] = {RELEASE_REPLICATED, false, "read this release's metadata records", NULL,
                                NULL},
    [CAPABILITY_REPAIR] = {RELEASE_REPAIR, false, "verify or repair logs", NULL, NULL},
    [CAPABILITY_DYNAMIC_QUORUM] = {RELEASE_REPAIR, true, "follow a static quorum that becomes dynamic",
                                   FEATURE_KRAFT_VERSION, NULL},
    [CAPABILITY_SHARE_GROUPS] = {RELEASE_REPAIR, true, "serve share groups", "share.version",
                                 "__share_group_state"},
    [CAPABILITY_SHRINK_CHECK] = {RELEASE_HAND_OVER, false, "verify a log before replicas are removed", NULL,
                                 NULL},
    [CAPABILITY_TIERING] = {RELEASE_REPAIR, false, "use Kraft's tiered storage", NULL, NULL},
    [CAPABILITY_AUTOPILOT] = {RELEASE_HAND_OVER, false, "work with the autopilot", NULL, NULL},
    [CAPABILITY_STREAMS_GROUPS] = {RELEASE_HAND_OVER, true, "serve streams groups", "streams.version", NULL},
    [CAPABILITY_MIRROR_SWITCHES] = {RELEASE_0_4, false,
                                    "reverse a mirror, promote a part of it or run a drill", NULL, NULL},
    [CAPABILITY_MIRRORING] = {RELEASE_HAND_OVER, false, "mirror topics", NULL, NULL},
    [CAPABILITY_COPIED_STATE] = {RELEASE_0_4, false, "store what a mirror has copied", NULL, NULL},
    [CAPABILITY_STEADY_MIN_ISR] = {RELEASE_0_4, false, "keep the minimum ISR during a move", NULL, NULL},
    [CAPABILITY_PROTECTION] = {RELEASE_0_5, false, "protect topics", NULL, NULL},
    [CAPABILITY_LOGIN_REPORTS] = {RELEASE_0_4, false, "report its logins", NULL, NULL},
    [CAPABILITY_GIVE_UP] = {RELEASE_0_4, false, "give up damaged records", NULL, NULL},
    [CAPABILITY_BACKUP_RESTORES] = {RELEASE_0_5, false, "restore a backup", NULL, NULL},
    [CAPABILITY_FORKLESS_RESTORES] = {RELEASE_0_6, false, "end a restore without a marker", NULL, NULL},
    [CAPABILITY_RESTORES] = {RELEASE_0_4, false, "set a replaced log aside", NULL, NULL},
    [CAPABILITY_AUTOPILOT_NOTES] = {RELEASE_0_4, false, "heal beside a plan or within a broker", NULL, NULL},
    [CAPABILITY_LARGE_CLUSTERS] = {RELEASE_0_6, false, "keep its own plots", NULL, NULL},
    [CAPABILITY_DEMOTION] = {RELEASE_0_6, false, "demote a broker", NULL, NULL},
    [CAPABILITY_PLAN_THROTTLE] = {RELEASE_0_7, false, "take a throttle from a plan", NULL, NULL},
    [CAPABILITY_HISTORY] = {RELEASE_0_5, false, "keep a history for an undo", NULL, NULL},
    [CAPABILITY_HAND_OVER] = {RELEASE_0_7, false, "hand over to a named successor", NULL, NULL},
    [CAPABILITY_LINKED_REBUILDS] = {RELEASE_0_6, false, "undo a removal without a copy", NULL, NULL},
    [CAPABILITY_STORED_DEFAULTS] = {RELEASE_0_6, false, "follow the cluster's defaults", NULL, NULL},
    [CAPABILITY_TIMELINE] = {RELEASE_0_6, false, "record changes", NULL, NULL},
    [CAPABILITY_SHARE_POSITIONS] = {RELEASE_0_7, false, "keep the positions of share groups", NULL, NULL},
    [CAPABILITY_TIER_CUTS] = {RELEASE_0_7, false, "cut a remote tier", NULL, NULL},
    [CAPABILITY_DEFAULT_COPIES] = {RELEASE_0_8, false, "tell the counts of replicas in its file", NULL, NULL},
};

// What the first release registers, in its order. Frozen: it does not follow feature_ranges().
static const struct feature_range first_release[] = {
    {"eligible.leader.replicas.version", 0, 1},
    {"group.version", 0, 1},
    {"kraft.version", 0, 1},
    {"metadata.version", 7, 33},
    {"share.version", 0, 2},
    {"streams.version", 0, 1},
    {"transaction.version", 0, 2},
};
#define FIRST_RELEASE_FEATURES ((int32_t)(sizeof first_release / sizeof *first_release))

static bool same_range(const struct image_feature_range *a, const struct feature_range *b)
{
    return slice_equal_str(a->name, b->name) && a->min == b->min && a->max == b->max;
}

static bool has_first_release_ranges(const struct image_feature_range *features, int32_t count)
{
    if (count != FIRST_RELEASE_FEATURES)
        return false;
    for (int32_t i = 0; i < count; i++) {
        bool found = false;
        for (int32_t k = 0; k < count && !found; k++)
            found = same_range(&features[k], &first_release[i]);
        if (!found)
            return false;
    }
    return true;
}

int16_t release_of(const struct image_feature_range *features, int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        if (slice_equal_str(features[i].name, FEATURE_RELEASE))
            return features[i].max;
    return has_first_release_ranges(features, count) ? RELEASE_FIRST : RELEASE_STOCK;
}

bool release_needs_stock_mark(const struct image_feature_range *features, int32_t count,
                              struct slice client_id)
{
    if (!has_first_release_ranges(features, count))
        return false;
    for (int32_t i = 0; i < count; i++)
        if (!same_range(&features[i], &first_release[i]))
            return true;
    for (size_t i = 0; i < client_id.len; i++) // the first release sends its node id
        if (client_id.data[i] < '0' || client_id.data[i] > '9')
            return true;
    return false;
}

struct slice controller_rack(const struct image_controller *c)
{
    size_t len = sizeof FEATURE_SEPARATE - 1;
    for (const struct image_feature_range *f = c->features; f < c->features + c->features_count; f++)
        if (f->name.len >= len && memcmp(f->name.data, FEATURE_SEPARATE, len) == 0)
            return slice_of(f->name.data + len, f->name.len - len);
    return SLICE_NULL;
}

bool controller_is_separate(const struct image_controller *c)
{
    return !slice_is_null(controller_rack(c));
}

bool feature_is_default(struct slice name, struct slice *key, struct slice *value)
{
    size_t len = sizeof FEATURE_DEFAULT - 1;
    const uint8_t *equals = name.len > len && memcmp(name.data, FEATURE_DEFAULT, len) == 0
                                ? memchr(name.data, '=', name.len)
                                : NULL;
    if (!equals)
        return false;
    *key = slice_of(name.data + len, (size_t)(equals - name.data) - len);
    *value = slice_of(equals + 1, name.len - len - key->len - 1);
    return true;
}

const char *release_name(int16_t level)
{
    static const char *const names[RELEASE_CURRENT + 1] = {
        [RELEASE_FIRST] = "0.1.0",  [RELEASE_REPLICATED] = "0.1.0", [RELEASE_TRANSACTIONS] = "0.1.0",
        [RELEASE_REPAIR] = "0.2.0", [RELEASE_HAND_OVER] = "0.3.0",  [RELEASE_0_4] = "0.4.0",
        [RELEASE_0_5] = "0.5.0",    [RELEASE_0_6] = "0.6.0",        [RELEASE_0_7] = "0.7.0",
        [RELEASE_0_8] = "0.8.0"};
    if (level == RELEASE_STOCK)
        return "Apache Kafka";
    if (level < RELEASE_FIRST)
        return "unknown";
    return level > RELEASE_CURRENT ? "newer" : names[level];
}

// A fenced broker's registration may be left over from before the node became only a controller.
const char *release_name_of_node(const struct image *image, node_id id)
{
    const struct image_broker *b = image_broker(image, id);
    const struct image_controller *c = image_controller(image, id);
    if (b && !(b->fenced && c))
        return release_name(release_of(b->features, b->features_count));
    return c ? release_name(release_of(c->features, c->features_count)) : NULL;
}

static bool meets(int16_t level, const struct requirement *r)
{
    return level == RELEASE_STOCK ? r->stock : level >= r->since;
}

bool release_can(int16_t level, enum capability what)
{
    return meets(level, &capabilities[what]);
}

static bool node_can(const char *role, node_id id, int16_t level, const struct requirement *what,
                     struct errmsg *why)
{
    bool stock = level == RELEASE_STOCK;
    if (meets(level, what))
        return true;
    if (why)
        (void)err_set(
            why, ERR_UNSUPPORTED,
            "%s %d runs %s, which cannot %s. %s it, or if it is gone for good, use kraft-admin %s %d.", role,
            id, stock ? "Apache Kafka" : "an older Kraft release", what->action,
            stock ? "Replace" : "Upgrade",
            strcmp(role, "Broker") == 0 ? "brokers unregister" : "quorum remove", id);
    return false;
}

bool release_broker_can(const struct image_broker *broker, enum capability what)
{
    return release_can(release_of(broker->features, broker->features_count), what);
}

static bool cluster_can(const struct image *image, const struct requirement *what, struct errmsg *why)
{
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;)
        if (!node_can("Broker", b->id, release_of(b->features, b->features_count), what, why))
            return false;
    for (const struct image_controller *c = NULL; (c = image_controller_next(image, c)) != NULL;)
        if (!node_can("Controller", c->id, release_of(c->features, c->features_count), what, why))
            return false;
    return true;
}

bool release_cluster_can(const struct image *image, enum capability what, struct errmsg *why)
{
    return cluster_can(image, &capabilities[what], why);
}

static int16_t level_of_version(const char *version)
{
    int16_t level = RELEASE_FIRST;
    while (level <= RELEASE_CURRENT && strcmp(release_name(level), version) != 0)
        level++;
    MUST(level <= RELEASE_CURRENT); // `since` in core/config/keys must be a name of release_name()
    return level;
}

bool release_cluster_obeys(const struct image *image, const struct config_key *key, struct errmsg *why)
{
    const struct config_since *row = config_since_table;
    while (row->key && row->key != key)
        row++;
    if (!row->key)
        return true;
    char action[128];
    (void)snprintf(action, sizeof action, "obey %s", row->key->name);
    struct requirement r = {
        .since = level_of_version(row->version), .stock = !(row->key->flags & CONFIG_OURS), .action = action};
    return cluster_can(image, &r, why);
}

bool capability_of_feature(struct slice feature, enum capability *out)
{
    for (*out = 0; *out < CAPABILITY_COUNT; (*out)++)
        if (capabilities[*out].feature && slice_equal_str(feature, capabilities[*out].feature))
            return true;
    return false;
}

bool capability_of_topic(struct slice topic, enum capability *out)
{
    for (*out = 0; *out < CAPABILITY_COUNT; (*out)++)
        if (capabilities[*out].topic && slice_equal_str(topic, capabilities[*out].topic))
            return true;
    return false;
}
