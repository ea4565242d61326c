// SPDX-License-Identifier: Apache-2.0
// How the cluster's own topics are created on first use.
#ifndef KRAFT_SERVER_INTERNAL_TOPICS_H
#define KRAFT_SERVER_INTERNAL_TOPICS_H

#include "core/config/values.h"
#include "core/protocol/gen/create_topics_request.h"

struct image;

// If `topic->name` is an internal topic, sets its partitions, replication factor and configs from the
// broker's settings.
void internal_topic_configure(struct kp_create_topics_request_creatable_topic *topic,
                              const struct config_values *config, const struct image *image,
                              struct arena *arena);
// Tells an operator why the controller has refused the internal topic `name` with `error`.
const char *internal_topic_explain(const char *name, int16_t error, struct arena *arena);

struct broker;
// A client needs this internal topic, and its creation has failed. Any thread.
void internal_topic_note_failure(struct broker *b, const char *name, int16_t error);
// Why the creation of a topic keeps failing; NULL: it does not. `index` is below INTERNAL_TOPICS. Any thread.
const char *internal_topic_outage(struct broker *b, const struct image *image, int index,
                                  struct arena *arena);

#endif
