// SPDX-License-Identifier: Apache-2.0
// Finds keys by name, near misses of them, and advice for keys that are gone.
#include "core/config/key.h"

#include "core/base/spelling.h"
#include "core/config/table.h"

size_t config_key_count(enum config_kind kind)
{
    size_t count = 0;
    for (size_t i = 0; i < config__table_count; i++) {
        count += config__tables[i]->keys[0].kind == kind ? config__tables[i]->count : 0;
    }
    return count;
}

// The number of keys in the table that sort at or before `name`.
static size_t upper_bound(const struct config_table *t, struct slice name)
{
    size_t low = 0, high = t->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (slice_compare(name, slice_str(t->keys[middle].name)) < 0) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

const struct config_key *config_key_next(enum config_kind kind, const struct config_key *previous)
{
    struct slice name = slice_str(previous ? previous->name : "");
    const struct config_key *next = NULL;
    for (size_t i = 0; i < config__table_count; i++) {
        const struct config_table *t = config__tables[i];
        size_t at = t->keys[0].kind == kind ? upper_bound(t, name) : t->count;
        if (at < t->count &&
            (!next || slice_compare(slice_str(t->keys[at].name), slice_str(next->name)) < 0)) {
            next = &t->keys[at];
        }
    }
    return next;
}

static const struct config_key *find_exact(enum config_kind kind, struct slice name)
{
    for (size_t i = 0; i < config__table_count; i++) {
        const struct config_table *t = config__tables[i];
        size_t at = t->keys[0].kind == kind ? upper_bound(t, name) : 0;
        if (at > 0 && slice_equal(name, slice_str(t->keys[at - 1].name))) {
            return &t->keys[at - 1];
        }
    }
    return NULL;
}

// What follows the first '.', or null.
static struct slice after_dot(struct slice s)
{
    const uint8_t *dot = s.len > 0 ? memchr(s.data, '.', s.len) : NULL;
    return dot ? slice_of(dot + 1, s.len - (size_t)(dot + 1 - s.data)) : SLICE_NULL;
}

const struct config_key *config_find(enum config_kind kind, struct slice name)
{
    const struct config_key *k = find_exact(kind, name);
    static const char prefix[] = "listener.name.";
    size_t n = sizeof prefix - 1;
    if (k || kind != CONFIG_KIND_BROKER || name.len <= n || memcmp(name.data, prefix, n) != 0) {
        return k;
    }
    struct slice rest = after_dot(slice_of(name.data + n, name.len - n)); // past the listener's name
    if (!slice_is_null(rest)) {
        k = find_exact(kind, rest);
        if (!k) { // past the mechanism
            rest = after_dot(rest);
            k = (rest.len > 5 && memcmp(rest.data, "sasl.", 5) == 0) ||
                        slice_equal_str(rest, "connections.max.reauth.ms")
                    ? find_exact(kind, rest)
                    : NULL;
        }
    }
    return k && (k->dynamic == CONFIG_PER_BROKER || memcmp(k->name, "s", 1) == 0 ||
                 memcmp(k->name, "max.c", 5) == 0 || memcmp(k->name, "connections.", 12) == 0)
               ? k
               : NULL;
}

// A topic's key and the broker's key behind it are easily taken for each other.
static const char *key_at_other_level(enum config_kind kind, struct slice name)
{
    for (const struct config_key *k = NULL; (k = config_key_next(CONFIG_KIND_TOPIC, k));) {
        if (kind == CONFIG_KIND_BROKER && slice_equal_str(name, k->name))
            return k->broker_keys[0];
        for (unsigned i = 0; kind == CONFIG_KIND_TOPIC && i < CONFIG_BROKER_KEYS_MAX && k->broker_keys[i];
             i++)
            if (slice_equal_str(name, k->broker_keys[i]))
                return k->name;
    }
    return NULL;
}

const char *config_nearest(enum config_kind kind, struct slice name)
{
    const char *other = key_at_other_level(kind, name);
    if (other)
        return other;
    struct spelling nearest = {.typed = name};
    for (const struct config_key *k = NULL; (k = config_key_next(kind, k));)
        (void)spelling_offer(&nearest, k->name);
    return nearest.best;
}

static const struct {
    const char *name;   // key; a '*' at the end stands for any rest
    const char *advice; // one sentence
} removed[] = {
    {"zookeeper.*",
     "There is no ZooKeeper any more; name the controllers in controller.quorum.bootstrap.servers."},
    {"control.plane.listener.name",
     "Controllers have listeners of their own; see controller.listener.names."},
    {"offsets.commit.required.acks", "Offset commits are always replicated like acks=all; remove it."},
    {"broker.id.generation.enable", "Give each node its node.id."},
    {"reserved.broker.max.id", "Any non-negative node.id is allowed; remove it."},
    {"controlled.shutdown.max.retries", "The controller drives the shutdown; remove it."},
    {"controlled.shutdown.retry.backoff.ms", "The controller drives the shutdown; remove it."},
    {"delegation.token.master.key", "Use delegation.token.secret.key."},
    {"inter.broker.protocol.version",
     "It became the feature level metadata.version; raise it with kraft-admin."},
    {"log.message.format.version", "Batches of version 2 are the only format; remove it."},
    {"log.message.timestamp.difference.max.ms",
     "Use log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms."},
    {"log.message.downconversion.enable", "Clients of Kafka 2.1 and later need no conversion; remove it."},
    {"message.format.version", "Batches of version 2 are the only format; remove it."},
    {"message.timestamp.difference.max.ms",
     "Use message.timestamp.before.max.ms and message.timestamp.after.max.ms."},
    {"message.downconversion.enable", "Clients of Kafka 2.1 and later need no conversion; remove it."},
    {"password.encoder.*", "Passwords in dynamic configs are not encoded; remove it."},
    {"auto.include.jmx.reporter", "Use metric.reporters."},
    {"eligible.leader.replicas.enable", "It became the feature level eligible.leader.replicas.version."},
    {"metadata.log.segment.min.bytes", "Use metadata.log.segment.bytes."},
    {"group.coordinator.new.enable", "There is only one group coordinator; remove it."},
    {"group.share.enable", "It became the feature level share.version."},
    {"share.fetch.max.fetch.records", "Remove it."},
    {"group.share.max.groups", "Remove it."},
    {"internal.metadata.max.fetch.size.in.bytes", "Use controller.quorum.fetch.max.bytes."},
};

const char *config_removed(struct slice name)
{
    for (size_t i = 0; i < sizeof removed / sizeof *removed; i++) {
        struct slice known = slice_str(removed[i].name);
        bool prefix = known.data[known.len - 1] == '*';
        known.len -= prefix;
        if (prefix ? name.len >= known.len && memcmp(name.data, known.data, known.len) == 0
                   : slice_equal(name, known)) {
            return removed[i].advice;
        }
    }
    return NULL;
}

const char *config_documentation(const struct config_key *k)
{
    return k->doc ? k->doc : "Accepted for compatibility with Apache Kafka; it has no effect in Kraft.";
}

const char *config_why_ignored(const struct config_key *k)
{
    if (!(k->flags & CONFIG_OBEYED))
        return "Kraft does not use this key";
    return k->flags & CONFIG_FILE_WINS ? "set it in the node's file and restart the node" : NULL;
}

bool config_is_for_other_role(const struct config_key *k, bool is_broker, bool is_controller)
{
    if (!(k->flags & CONFIG_OBEYED))
        return false;
    return ((k->flags & CONFIG_BROKER_ONLY) && !is_broker) ||
           ((k->flags & CONFIG_CONTROLLER_ONLY) && !is_controller);
}

const char *config_role_advice(const struct config_key *k)
{
    bool dynamic = k->dynamic == CONFIG_CLUSTER_WIDE && !(k->flags & (CONFIG_AT_START | CONFIG_FILE_WINS));
    if (k->flags & CONFIG_BROKER_ONLY)
        return dynamic ? "only brokers act on it; set it in their files, or with kraft-admin configs alter "
                         "--all-brokers"
                       : "only brokers act on it; set it in their files";
    return dynamic ? "only controllers act on it; set it in their files, or with kraft-admin configs alter "
                     "--all-brokers"
                   : "only controllers act on it; set it in their files";
}
