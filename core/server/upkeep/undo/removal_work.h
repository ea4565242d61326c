// SPDX-License-Identifier: Apache-2.0
// This broker's background work for removals (core/controller/undo/removal.h): it copies segments, tells the
// controller where its leaders' ranges begin and end, and rebuilds and offers the logs of an undo.
#ifndef KRAFT_SERVER_REMOVAL_WORK_H
#define KRAFT_SERVER_REMOVAL_WORK_H

struct broker;

struct removal_work *removal_work_create(struct broker *b); // before the first image
void removal_work_destroy(struct removal_work *w);          // after scheduler_fini

#endif
