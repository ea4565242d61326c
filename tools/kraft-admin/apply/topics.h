// SPDX-License-Identifier: Apache-2.0
// An entry of the section `topics`, and how --fit adapts it to the cluster (topics_fit.c).
#ifndef KRAFT_TOOLS_ADMIN_APPLY_TOPICS_H
#define KRAFT_TOOLS_ADMIN_APPLY_TOPICS_H

#include "core/protocol/gen/create_topics_request.h"
#include "tools/kraft-admin/apply/apply.h"

struct topic {
    const struct node *map;
    const char *name;
    int32_t partitions, factor; // 0: not given
    struct kp_create_topics_request_creatable_topic_config *configs;
    int32_t configs_count;
    bool put_off; // it is not created in this run
};

struct admin_result apply_create_topic(struct admin *a, struct admin_patience patience, const struct topic *t,
                                       bool validate_only);

// Changes the entry as --fit asks, with a warning. A second call changes nothing more. `replicas` is the most
// that a partition of the topic has now, or 0 if it does not exist.
void apply_fit_topic(struct apply *p, struct topic *t, const struct kp_metadata_response *cluster,
                     int32_t replicas);

#endif
