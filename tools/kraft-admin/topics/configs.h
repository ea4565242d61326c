// SPDX-License-Identifier: Apache-2.0
// What other verbs use of kraft-admin configs.
#ifndef KRAFT_TOOLS_ADMIN_CONFIGS_H
#define KRAFT_TOOLS_ADMIN_CONFIGS_H

#include "core/metadata/image.h" // the resource types
#include "tools/kraft-admin/session/bulk.h"

#define CONFIGS_OP_SET 0 // operations of IncrementalAlterConfigs
#define CONFIGS_OP_DELETE 1

struct kp_incremental_alter_configs_request_alter_configs_resource;
// Makes the changes to one resource, and prints only errors. ADMIN_OK or an exit code.
int configs_send(struct admin *a,
                 struct kp_incremental_alter_configs_request_alter_configs_resource *resource,
                 bool validate_only);
// bulk_send for changes that are named after their topics. `what` is an alter_configs_resource.
struct admin_result configs_send_for_topics(struct admin *a, const struct bulk *b);

// Reads the KEY=VALUE of each option `set`, and the KEY to take back of each option `unset`. ADMIN_OK or an
// exit code.
int configs_from_options(struct admin *a, int8_t type, const char *name, const char *set, const char *unset,
                         struct kp_incremental_alter_configs_request_alter_configs_resource *out);
// If the report of impact_report.h is wanted, validates the changes and adds what they destroy. ADMIN_OK or
// an exit code.
int configs_assess(struct admin *a,
                   struct kp_incremental_alter_configs_request_alter_configs_resource *changes);
// Makes the changes and says so. Heeds --dry-run. ADMIN_OK or an exit code.
int configs_carry_out(struct admin *a,
                      struct kp_incremental_alter_configs_request_alter_configs_resource *changes);
// All three, with the question at a terminal.
int configs_change(struct admin *a, int8_t type, const char *name, const char *set, const char *unset);

// Sets one config, or deletes it for a NULL value.
struct admin_result configs_set(struct admin *a, struct admin_patience patience, int8_t type,
                                const char *name, const char *key, const char *value);
struct kp_describe_configs_response;
// All configs of one resource, as the response's only result.
struct admin_result configs_fetch(struct admin *a, struct admin_patience patience, int8_t type,
                                  struct slice name, bool documentation,
                                  struct kp_describe_configs_response *r);
// The value in effect; null if there is none.
struct admin_result configs_value(struct admin *a, struct admin_patience patience, int8_t type,
                                  const char *name, const char *key, struct slice *out);
// Turns "7d" or "1GiB" into the number that a time or size key takes. Other values stay as they are.
struct slice configs_expand_units(struct admin *a, int8_t type, struct slice key, const char *value);

// A value for display. Unless the output is JSON, a large time or size gets units: "604800000 (7 d)".
json_t *configs_value_json(struct admin *a, struct slice name, struct slice value);

// All configs of some topics, in one request. Prints nothing; after a failure the response is empty.
void configs_fetch_topics(struct admin *a, struct admin_patience patience,
                          const struct kp_metadata_response_metadata_response_topic *topics, size_t count,
                          struct kp_describe_configs_response *r);
// NULL if the response lacks the topic, or has an error for it.
const struct kp_describe_configs_response_describe_configs_result *
configs_find_topic(const struct kp_describe_configs_response *r, struct slice topic);
// Reads the own configs of many topics in few requests. `topics` has a null under each name, which becomes an
// object unless that topic fails. Prints nothing.
// The topics that follow the cluster (core/controller/default_factor.h) become keys of `following`, if given.
void configs_read_ahead(struct admin *a, json_t *topics, json_t *following);
// Puts the configs that are set on the topic or group itself into `out`.
struct admin_result configs_of_topic(struct admin *a, const json_t *read_ahead, struct slice topic,
                                     json_t *out);
struct admin_result configs_of_group(struct admin *a, struct slice group, json_t *out);

#endif
