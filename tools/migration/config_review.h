// SPDX-License-Identifier: Apache-2.0
// Reviews the settings of an Apache Kafka node or topic for what Kraft would refuse or do differently.
#ifndef KRAFT_TOOLS_MIGRATION_CONFIG_REVIEW_H
#define KRAFT_TOOLS_MIGRATION_CONFIG_REVIEW_H

#include "core/config/server_config.h"
#include "tools/migration/findings.h"

// Whether a node with these settings keeps its metadata in ZooKeeper, or still copies it there.
bool config_review_uses_zookeeper(const struct config_values *values);

// Reports every setting that is in the way, where the server would stop at the first. `node` is the subject
// of the findings and may be NULL. Returns the configuration that is left without those settings, which the
// caller frees, or NULL if that is not usable either.
struct server_config *config_review_node(const struct config_values *values, const char *node,
                                         struct findings *f);

// For a key that the node does not set, with the default that it has there.
void config_review_default(struct slice name, struct slice value, const char *node, struct findings *f);

// For a broker, with all keys that are set for it: the defaults in which Kraft is safer than Kafka.
void config_review_safer_defaults(const struct config_values *values, const char *node, struct findings *f);

// For a key that is set on a topic.
void config_review_topic(struct slice name, struct slice value, const char *topic, struct findings *f);

#endif
