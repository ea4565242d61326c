// SPDX-License-Identifier: Apache-2.0
// The controller's refusals for protected topics (core/metadata/protection.h); for the files of
// core/controller.
#ifndef KRAFT_CONTROLLER_PROTECTED_TOPICS_H
#define KRAFT_CONTROLLER_PROTECTED_TOPICS_H

#include "core/controller/controller_priv.h"

struct cleanup_change;
struct config_edits;

struct refusal protected_topics__check_deletion(struct controller *c, const struct image_topic *t);

// What edits of its own configs do to any topic, on the brokers that have its replicas.
struct cleanup_change protected_topics__change_of(struct controller *c, const struct image_topic *t,
                                                  const struct config_edits *edits);

// One request to alter configs.
struct protected_request {
    bool replaces;       // it is AlterConfigs
    struct hmap altered; // "TYPE:NAME" -> struct image_config, for each resource that has passed so far
};
void protected_topics__begin(struct protected_request *r, bool replaces);
void protected_topics__end(struct protected_request *r);
// Judges the configs that one resource is to have. If they pass, later resources are judged on top of them,
// so their entries must outlive the request.
struct refusal protected_topics__check_configs(struct controller *c, struct protected_request *r, int8_t type,
                                               struct slice name, const struct image_config_entry *entries,
                                               int32_t count);

#endif
