// SPDX-License-Identifier: Apache-2.0
// Which eligible leader replicas (KIP-966) outlast a change of the settings.
//
// An eligible replica holds every committed record until a leader commits without it. That takes a leader
// and an ISR of at least min.insync.replicas, so the ELR ends when a partition has both, and no sooner.
#ifndef KRAFT_CONTROLLER_ELR_H
#define KRAFT_CONTROLLER_ELR_H

#include "core/controller/controller_priv.h"

// Follows the changes of min.insync.replicas among the records from `first` on, which c->image must not have
// yet: appends what ends the ELR of each partition that can commit under its new minimum. A refusal says
// that one batch cannot hold that, and has removed the records from `first` on.
struct refusal elr_follow_configs(struct controller *c, uint32_t first, struct record_list *records);
// For the moment when the feature is turned on. While it was off, any leader may have committed without the
// replicas that were still listed.
void elr_drop_leftovers(struct controller *c, struct record_list *records);
// Whether every registered controller ends the ELR when it elects a leader that commits alone. Apache Kafka
// does not, so it must never find two eligible replicas under a minimum of 1.
bool elr_ends_at_election(const struct image *img);

#endif
