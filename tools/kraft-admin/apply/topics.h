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
    bool put_off;   // it is not created in this run
    bool must_move; // replicas have to move for its factor, and are not on their way yet
    const struct kp_metadata_response_metadata_response_topic *now; // NULL: it does not exist
};

// As topics_send_creations takes it, in the admin's arena.
const struct kp_create_topics_request_creatable_topic *apply_creation_of(struct admin *a,
                                                                         const struct topic *t);

// Changes the entries as --fit asks, with a warning for each. A second call changes nothing more.
void apply_fit_topics(struct apply *p, struct topic *topics, size_t count,
                      const struct kp_metadata_response *cluster);

#endif
