// SPDX-License-Identifier: Apache-2.0
// A topic's effective configuration as the data path uses it: an immutable counted value.
#ifndef KRAFT_SERVER_TOPIC_RULES_H
#define KRAFT_SERVER_TOPIC_RULES_H

#include <stdatomic.h>
#include "core/base/slice.h"
#include "core/config/tier_config.h"
#include "core/record/validate.h"
#include "core/server/scheduler/throttle.h"
#include "storage/log/log.h"

struct broker_settings;
struct image;

struct topic_rules {
    atomic_uint refs;       // owners
    struct log_config *log; // what the log needs; one reference
    struct validate_rules
        batches;     // what is asked of a produced batch; `now` and `zstd_allowed` are set per request
    int32_t min_isr; // min.insync.replicas, or MIN_ISR_BY_FACTOR
    struct throttled_partitions throttled_leaders;   // on this broker
    struct throttled_partitions throttled_followers; // on this broker
    struct tier_config tier;                         // says nothing of whether there is a store or a head
    bool is_from_backup; // its restore may bring more records than the disk holds; see local_retention.c
};

// Effective configuration of a topic in this image over the broker's own configuration. One reference, the
// caller's.
struct topic_rules *topic_rules_make(const struct image *image, const struct broker_settings *s,
                                     struct slice topic);
struct topic_rules *topic_rules_ref(struct topic_rules *r);
void topic_rules_unref(struct topic_rules *r); // NULL allowed; any thread

// Whether flush.messages=1 is set on the topic. While any has that, __transaction_state has it too.
bool topic_has_own_sync(const struct image *image, struct slice topic);

struct delta_config;
struct image_delta;
// Whether this is a change of broker configs that can alter the rules of the topics on broker `self`.
bool topic_rules_inherit_change(const struct image_delta *delta, const struct delta_config *c,
                                broker_id self);

#endif
