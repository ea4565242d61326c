// SPDX-License-Identifier: Apache-2.0
// The rules for settings. What the server's own checks refuse is reported in their words.
#include "tools/migration/config_review.h"

#include "core/config/check.h"
#include "core/config/classes.h"
#include "core/config/listener_config.h"
#include "core/config/resolve.h"
#include "core/security/sasl_config.h"
#include "net/tls/settings.h"

static const struct finding_kind zookeeper = {
    FINDING_BLOCKER, "zookeeper",
    "Migrate the cluster to KRaft with Kafka 3.9 and finalize that migration first."};
static const struct finding_kind invalid = {FINDING_BLOCKER, "invalid-config",
                                            "Correct it under Kafka, or kraft-server will not start."};
static const struct finding_kind security_plugin = {
    FINDING_BLOCKER, "security-plugin",
    "Move to Kafka's built-in class and remove the key; kraft-server does not start with it."};
static const struct finding_kind policy_plugin = {
    FINDING_BLOCKER, "policy-plugin",
    "Kraft would not enforce it. Replace it with ACLs or quotas, then remove the key."};
static const struct finding_kind share_store_plugin = {
    FINDING_BLOCKER, "share-state-plugin",
    "Kraft reads share state only from __share_group_state. Let the share groups catch up, delete them and "
    "remove "
    "the key."};
static const struct finding_kind other_plugin = {FINDING_WARNING, "plugin", "Kraft runs without it."};
static const struct finding_kind metrics_plugin = {FINDING_WARNING, "metrics-plugin",
                                                   "Scrape Kraft's /metrics instead."};
static const struct finding_kind mechanism = {
    FINDING_BLOCKER, "sasl-mechanism",
    "Move its clients to PLAIN, SCRAM, OAUTHBEARER, GSSAPI or mutual TLS, then take it out of "
    "sasl.enabled.mechanisms."};
static const struct finding_kind no_trust_store = {
    FINDING_BLOCKER, "no-trust-store",
    "Set ssl.truststore.location in the node's file to the authority of your clients; kraft-server does not "
    "start without it."};
static const struct finding_kind two_phase = {
    FINDING_NOTE, "two-phase-commit",
    "No released client uses it. To commit together with a database, see docs/develop/exactly-once.md."};
static const struct finding_kind tiering = {
    FINDING_WARNING, "tiered-storage",
    "Kraft has a remote tier of its own. It does not read Kafka's objects or load its plug-ins."};
static const struct finding_kind tiered_topic = {
    FINDING_BLOCKER, "tiered-topic",
    "Copy what you need from remote storage, then set remote.storage.enable=false with "
    "remote.log.delete.on.disable=true, or delete the topic."};
static const struct finding_kind old_format = {
    FINDING_WARNING, "old-message-format",
    "Remove the key under Kafka. kraft-format adopt converts the messages that were written. Add no replicas "
    "until every broker has moved: Kraft cannot copy such messages from Kafka."};
static const struct finding_kind removed_key = {FINDING_WARNING, "removed-key", NULL};
static const struct finding_kind ignored_key = {FINDING_NOTE, "ignored-key", NULL};
static const struct finding_kind changed_default = {FINDING_WARNING, "changed-default",
                                                    "Set the key in the file to keep the old value."};
static const struct finding_kind synced_writes = {
    FINDING_WARNING, "synced-writes",
    "Acknowledged records then survive a power cut, but each write waits for the disks, and small batches "
    "get less throughput. To go on without that, put log.flush.interval.ms=60000 into every broker's file. "
    "See docs/prepare/syncing.md."};
static const struct finding_kind safer_default = {FINDING_NOTE, "safer-default", NULL};
static const struct finding_kind topic_value = {FINDING_WARNING, "topic-config",
                                                "Correct it, or Kraft may not apply it as Kafka did."};

// Keys that name Java classes, with those whose behavior is built in.
static const struct {
    const char *key;
    const struct finding_kind *kind;
    const char *built_in;
} plugins[] = {
    {"alter.config.policy.class.name", &policy_plugin, ""},
    {"authorizer.class.name", &security_plugin, "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
    {"client.quota.callback.class", &policy_plugin, ""},
    {"create.topic.policy.class.name", &policy_plugin, ""},
    {"group.consumer.assignors", &other_plugin, CLASSES_OF_ASSIGNORS},
    {"group.share.assignors", &other_plugin,
     "simple,org.apache.kafka.coordinator.group.assignor.SimpleAssignor"},
    {"group.share.dlq.manager.class.name", &other_plugin,
     "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager"},
    {"group.share.persister.class.name", &share_store_plugin,
     "org.apache.kafka.server.share.persister.DefaultStatePersister"},
    {"kafka.metrics.reporters", &metrics_plugin, ""},
    {"metric.reporters", &metrics_plugin, "org.apache.kafka.common.metrics.JmxReporter"},
    {"principal.builder.class", &security_plugin,
     "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"},
    {"replica.selector.class", &other_plugin, CLASSES_OF_SELECTORS},
    {"security.providers", &other_plugin, ""},
    {"ssl.engine.factory.class", &security_plugin,
     "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"},
};

static bool is_true(struct slice value)
{
    bool flag;
    return config_read_bool(value, &flag) && flag;
}

bool config_review_uses_zookeeper(const struct config_values *values)
{
    return is_true(config_values_get(values, "zookeeper.metadata.migration.enable")) ||
           (config_values_get(values, "zookeeper.connect").len > 0 &&
            config_trim(config_values_get(values, "process.roles")).len == 0);
}

// Formats 0.8 to 0.10 write v0 or v1 messages.
static bool is_old_format(struct slice version)
{
    version = config_trim(version);
    return version.len >= 3 && memcmp(version.data, "0.", 2) == 0 &&
           !(version.len >= 4 && memcmp(version.data, "0.11", 4) == 0);
}

// Returns false if the key names a class that Kraft lacks.
static bool review_classes(const struct config_key *key, const struct config_entry *e, const char *node,
                           struct findings *f)
{
    bool usable = true;
    for (struct slice list = e->value, class; config_list_next(&list, &class);) {
        const char *name = arena_printf(&f->arena, SLICE_FMT, SLICE_ARG(class));
        const struct finding_kind *kind = sasl_lacks_class(key->name, name) ? &security_plugin : NULL;
        for (size_t i = 0; i < sizeof plugins / sizeof *plugins; i++)
            if (strcmp(plugins[i].key, key->name) == 0 &&
                !config_list_has(slice_str(plugins[i].built_in), name))
                kind = plugins[i].kind;
        if (!kind || class.len == 0)
            continue;
        findings_add(f, kind, node, SLICE_FMT " names %s, a Java class that Kraft cannot load",
                     SLICE_ARG(e->key), name);
        usable = false;
    }
    return usable;
}

static void review_unknown_key(const struct config_entry *e, const char *node, struct findings *f)
{
    const char *advice = config_removed(e->key);
    if (slice_equal_str(e->key, "log.message.format.version") && is_old_format(e->value))
        findings_add(f, &old_format, node, "log.message.format.version asks for v0 or v1 messages");
    else if (advice)
        findings_add(f, &removed_key, node, SLICE_FMT " was removed in Kafka 4.0 and is ignored. %.*s",
                     SLICE_ARG(e->key), (int)strlen(advice) - 1, advice);
    else if (!config_is_provider_setting(e->key))
        findings_add(f, &ignored_key, arena_printf(&f->arena, SLICE_FMT, SLICE_ARG(e->key)),
                     "Some keys have no effect in Kraft");
}

// Returns false if the rest of the configuration should be judged without this entry.
static bool review_entry(const struct config_entry *e, const char *node, struct findings *f)
{
    const struct config_key *key = config_find(CONFIG_KIND_BROKER, e->key);
    struct errmsg why;
    if (!key) {
        review_unknown_key(e, node, f);
        return true;
    }
    if (!review_classes(key, e, node, f))
        return false;
    if (config_check(key, e->value, &why) != 0) {
        findings_add(f, &invalid, node, "%s", why.text);
        return false;
    }
    if (strcmp(key->name, "transaction.two.phase.commit.enable") == 0 && is_true(e->value))
        findings_add(f, &two_phase, node, "%s has no effect", key->name);
    else if (strcmp(key->name, "remote.log.storage.system.enable") == 0 && is_true(e->value))
        findings_add(f, &tiering, node, "Tiered storage is enabled");
    else if (!(key->flags & CONFIG_OBEYED) && strcmp(key->name, "broker.id") != 0) // Kafka adds it
        findings_add(f, &ignored_key, key->name, "Some keys have no effect in Kraft");
    return true;
}

static void review_mechanisms(const struct server_config *c, const char *node, struct findings *f)
{
    for (uint32_t i = 0; i < c->listeners_count; i++) {
        const char *listener = arena_printf(&f->arena, SLICE_FMT, SLICE_ARG(c->listeners[i].name));
        struct slice list = config_listener_get(&c->values, listener, "sasl.enabled.mechanisms"), name;
        enum sasl_mechanism known;
        while (sasl_is_required((int)c->listeners[i].security) && config_list_next(&list, &name))
            if (!sasl_mechanism_find(name, &known))
                findings_add(f, &mechanism, node,
                             "Listener %s offers the SASL mechanism " SLICE_FMT ", which Kraft lacks",
                             listener, SLICE_ARG(name));
    }
}

static void review_trust_stores(const struct server_config *c, const char *node, struct findings *f)
{
    for (const struct config_endpoint *e = c->listeners; e < c->listeners + c->listeners_count; e++) {
        const struct tls_use use = {&c->values, (const char *)e->name.data, e->security, .accepts = true};
        struct tls_settings s;
        tls_settings_init(&s, &use, NULL);
        if (tls_is_used(use.protocol) && tls_settings_lack_trust_store(&s))
            findings_add(f, &no_trust_store, node,
                         "Listener %s asks for client certificates, but has no trust store", use.listener);
        tls_settings_fini(&s);
    }
}

struct server_config *config_review_node(const struct config_values *values, const char *node,
                                         struct findings *f)
{
    struct config_values rest;
    config_values_init(&rest);
    bool on_zookeeper = config_review_uses_zookeeper(values);
    if (on_zookeeper)
        findings_add(f, &zookeeper, node, "The cluster's metadata is still kept in ZooKeeper");
    for (size_t i = 0; i < values->count; i++) {
        const struct config_entry *e = values->items[i];
        // The migration from ZooKeeper replaces these anyway.
        bool replaced = on_zookeeper && (config_removed(e->key) || slice_equal_str(e->key, "process.roles") ||
                                         slice_equal_str(e->key, "authorizer.class.name"));
        if (!replaced && review_entry(e, node, f))
            config_values_set(&rest, e->key, e->value, CONFIG_FROM_FILE, e->line);
    }
    struct server_config *c = NULL;
    struct errmsg why;
    if (!on_zookeeper && server_config_make(&rest, NULL, &c, &why) != 0)
        findings_add(f, &invalid, node, "%s", why.text);
    config_values_fini(&rest);
    if (c) {
        review_mechanisms(c, node, f);
        review_trust_stores(c, node, f);
    }
    return c;
}

void config_review_default(struct slice name, struct slice value, const char *node, struct findings *f)
{
    const struct config_key *key = config_find(CONFIG_KIND_BROKER, name);
    int64_t theirs, ours;
    if (!key || !key->value || strstr(key->name, ".threads")) // Kraft sizes its pools by the cores
        return;
    if (strcmp(key->name, "log.flush.interval.messages") ==
        0) // depends on other keys: config_review_safer_defaults
        return;
    if ((key->flags & CONFIG_OBEYED) && config_read_long(value, &theirs) &&
        config_read_long(slice_str(key->value), &ours) && theirs != ours)
        findings_add(f, &changed_default, node, "The default of %s changes from %lld to %lld", key->name,
                     (long long)theirs, (long long)ours);
}

// Each applies while nobody has set `key`, or one of the broker keys that stand in for it.
static const struct {
    enum config_kind kind;
    const char *key, *change, *as_kafka;
} safer_defaults[] = {
    {CONFIG_KIND_BROKER, "default.replication.factor", "New topics get a replica on each broker, up to three",
     "default.replication.factor=1"},
    {CONFIG_KIND_BROKER, "min.insync.replicas",
     "With three or more replicas, acks=all needs two of them in sync", "min.insync.replicas=1"},
    {CONFIG_KIND_BROKER, "offsets.retention.minutes", "Group offsets stay as long as their records",
     "offsets.retention.minutes=10080"},
    {CONFIG_KIND_TOPIC, "retention.ms",
     "Records stay for seven days after they were written, whatever their timestamps",
     "log.retention.hours=168"},
    {CONFIG_KIND_BROKER, "group.share.delivery.count.limit", "Share groups discard no job that keeps failing",
     "group.share.delivery.count.limit=5"},
    {CONFIG_KIND_GROUP, "share.isolation.level", "Share groups read only committed records",
     "share.isolation.level=read_uncommitted on the group"},
    {CONFIG_KIND_GROUP, "share.auto.offset.reset", "Share groups read a new topic from its beginning",
     "share.auto.offset.reset=latest on the group"},
};

void config_review_safer_defaults(const struct config_values *values, const char *node, struct findings *f)
{
    const struct config_key *key = config_find(CONFIG_KIND_TOPIC, SLICE_LIT("flush.messages"));
    struct config_answer count;
    config_resolve(&(struct config_chain){.file = values}, key, slice_str(key->name), &count);
    if (count.source == CONFIG_SOURCE_DEFAULT && slice_equal_str(count.value, "1"))
        findings_add(f, &synced_writes, node,
                     "Unlike Kafka, Kraft syncs every write to disk if no flush key is set");
    for (size_t i = 0; i < sizeof safer_defaults / sizeof *safer_defaults; i++)
        if (!config_is_set(&(struct config_chain){.file = values}, safer_defaults[i].kind,
                           safer_defaults[i].key))
            findings_add(f, &safer_default, node, "%s. Kafka's default is %s", safer_defaults[i].change,
                         safer_defaults[i].as_kafka);
}

void config_review_topic(struct slice name, struct slice value, const char *topic, struct findings *f)
{
    const struct config_key *key = config_find(CONFIG_KIND_TOPIC, name);
    struct errmsg why;
    if (slice_equal_str(name, "remote.storage.enable") && is_true(value))
        findings_add(f, &tiered_topic, topic, "Topics use tiered storage, which Kraft cannot read");
    else if (slice_equal_str(name, "message.format.version") && is_old_format(value))
        findings_add(f, &old_format, topic, "message.format.version asks for v0 or v1 messages");
    else if (!key)
        findings_add(f, &removed_key, topic, "The topic config " SLICE_FMT " is ignored", SLICE_ARG(name));
    else if (!slice_is_null(value) && config_check(key, value, &why) != 0)
        findings_add(f, &topic_value, topic, "%s", why.text);
}
