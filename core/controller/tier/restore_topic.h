// SPDX-License-Identifier: Apache-2.0
// Restores a topic from the object store. Follows the contract of controller.h.
#ifndef KRAFT_CONTROLLER_RESTORE_H
#define KRAFT_CONTROLLER_RESTORE_H

#include "core/controller/controller.h"

struct kp_restore_topic_request;
struct kp_restore_topic_response;

// `generation` is that of the image (core/recovery/generation.h).
void controller_restore_topic(struct controller *c, const struct kp_restore_topic_request *in,
                              leader_epoch generation, struct kp_restore_topic_response *out,
                              struct record_list *records);

#endif
