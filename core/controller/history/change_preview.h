// SPDX-License-Identifier: Apache-2.0
// DescribeHistory for a preview: the facts that decide whether a change would be kept (core/impact).
#ifndef KRAFT_CONTROLLER_CHANGE_PREVIEW_H
#define KRAFT_CONTROLLER_CHANGE_PREVIEW_H

#include "core/controller/controller.h"

struct kp_describe_history_response;

// Adds what stands in the way for the topic. An empty name stands for a change of no topic.
void change_preview_topic(struct controller *c, struct slice topic, struct kp_describe_history_response *out);

#endif
