// SPDX-License-Identifier: Apache-2.0
// Turns Strimzi's resource KafkaTopic into an entry of the section `topics`.
#ifndef KRAFT_TOOLS_ADMIN_APPLY_STRIMZI_H
#define KRAFT_TOOLS_ADMIN_APPLY_STRIMZI_H

#include "tools/kraft-admin/apply/apply.h"

// NULL after reporting a mistake, and for a topic that Strimzi's operator would leave alone. That one is
// declared all the same, so it is not pruned.
const struct node *strimzi_topic(struct apply *p, const struct node *resource);
// The label strimzi.io/cluster, or NULL.
const char *strimzi_cluster(const struct node *resource);
// Whether the resource is Strimzi's, and of a kind that has topics of its own, as KafkaConnect, or an unknown
// one.
bool strimzi_may_own_topics(const struct node *resource);

#endif
