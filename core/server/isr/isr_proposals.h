// SPDX-License-Identifier: Apache-2.0
// Sends the ISR changes of this broker's leaders to the controller (AlterPartition), and has the leaders
// check their followers' lag periodically.
#ifndef KRAFT_SERVER_ISR_PROPOSALS_H
#define KRAFT_SERVER_ISR_PROPOSALS_H

#include "core/server/broker/broker.h"

struct controller_channel;
struct isr_proposals;

// Both on `loop`, which is the channel's. Stop it before the channel is closed.
struct isr_proposals *isr_proposals_start(struct broker *b, struct node_loop *loop,
                                          struct controller_channel *channel);
void isr_proposals_stop(struct isr_proposals *q);
// Has all leaders check their followers now, because the failure detector has changed a verdict. On `loop`.
void isr_proposals_review(struct isr_proposals *q);
void isr_proposals_free(struct isr_proposals *q); // after the loops and pools have ended; NULL is allowed
// broker_ops.propose_isr: copies the partition's pending proposal. Any thread, with the partition's lock
// held.
void isr_proposals_add(struct isr_proposals *q, struct partition *p);
// broker_ops.report_intact, likewise. The report gives way to a proposal for the same partition.
void isr_proposals_report_intact(struct isr_proposals *q, struct partition *p);

#endif
