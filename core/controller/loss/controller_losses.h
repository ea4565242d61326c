// SPDX-License-Identifier: Apache-2.0
// The controller's operations on stored losses (losses.h): noting, describing and confirming them.
#ifndef KRAFT_CONTROLLER_CONTROLLER_LOSSES_H
#define KRAFT_CONTROLLER_CONTROLLER_LOSSES_H

#include "core/controller/controller.h"
#include "core/controller/loss/losses.h"

struct kp_confirm_losses_request;
struct kp_confirm_losses_response;
struct kp_describe_losses_request;
struct kp_describe_losses_response;

// DescribeLosses.
void controller_describe_losses(struct controller *c, const struct kp_describe_losses_request *in,
                                struct kp_describe_losses_response *out);
// ConfirmLosses. It confirms as many as fit into one batch, and says whether more are left.
void controller_confirm_losses(struct controller *c, const struct kp_confirm_losses_request *in,
                               struct kp_confirm_losses_response *out, struct record_list *records);

// A loss whose offsets are not known.
struct record_loss controller__loss(const struct image_topic *t, partition_id index, const char *cause,
                                    broker_id broker);
// Appends the record of a loss that happens now.
void controller__note_loss(struct controller *c, struct record_loss loss, struct record_list *records);

#endif
