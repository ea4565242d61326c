// SPDX-License-Identifier: Apache-2.0
// Reconciles the topics of old metadata with the logs that the brokers have listed.
//
//  - A partition's replicas are the brokers that have its log. It has no leader and no replica that counts
//    as in sync, so the controller compares all their logs before it elects one (best_log.h).
//  - Its leader epoch is above every epoch in those logs.
//  - A topic that the metadata lacks is adopted, with unlimited retention because its settings are unknown.
//  - A topic has as many partitions as any copy of the metadata or any log shows.
//  - Of several topics with one name the newest is used. The brokers keep the others' logs as strays.
//  - A drill becomes a forced promotion (restored_drills.h).
//  - What the brokers keep for an undo gets its event again, and a topic that is kept so stays deleted
//    (undo/restored_events.h).
#ifndef KRAFT_RECOVERY_RESTORE_H
#define KRAFT_RECOVERY_RESTORE_H

#include "core/recovery/founding.h"

#define RESTORE_PARTITIONS_MAX 100000 // a log with a higher number is not adopted

struct image_builder;

// Adds all topics and partitions to a builder that has none. ERR_RANGE: a leader epoch cannot be raised.
int restore_topics(const struct founding *f, struct image_builder *b, struct errmsg *msg);

#endif
