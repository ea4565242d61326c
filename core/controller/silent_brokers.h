// SPDX-License-Identifier: Apache-2.0
// Fences a silent broker before its session expires.
//
// A broker is silent if it is missing in this controller's liveness check, and a broker that is alive, on
// another node than this controller, names it in its heartbeats. Three limits keep a wrong verdict cheap:
//  - Nothing happens unless at least half of the brokers are responsive.
//  - A broker that may only be paused keeps its leaders, and takes no ISR below its minimum. Its clients wait
//    for their requests whoever leads. If it woke up deposed, it would append the requests in its sockets and
//    truncate them, which loses those with acks=0 and has the others sent again, out of order.
//  - The broker leaves only the ISRs that have a responsive member which can lead. While it is in any other,
//    it stays unfenced, and its session decides.
// The caller keeps `liveness` and `may_be_paused` in the sessions current.
#ifndef KRAFT_CONTROLLER_SILENT_BROKERS_H
#define KRAFT_CONTROLLER_SILENT_BROKERS_H

#include "core/controller/controller.h"

// Takes the list of silent brokers from the tags of a heartbeat.
void silent_brokers_note_heartbeat(struct controller_session *session, const struct kp_unknown_tags *tags);
// Whether `witness`, whose session this is, misses broker `id`. A list that is at its limit stands for all.
bool silent_brokers_misses(const struct controller_session *session, broker_id id);
bool silent_brokers_is_named(struct controller *c, broker_id id); // by an unfenced broker
// Whether `b` is unfenced and alive. One that takes no part in the liveness check counts unless it is named.
bool silent_brokers_is_responsive(struct controller *c, const struct image_broker *b);
// Whether an unfenced broker names another one as silent, which calls for a liveness check.
bool silent_brokers_suspected(struct controller *c);
// The broker that confirms that `b` is silent; -1 if it is not.
broker_id silent_broker_witness(struct controller *c, const struct image_broker *b);
// Moves what can be moved off `b` if it is silent, and fences it if that was all. Call it again while `b` is
// unfenced. Where the failed brokers need more than a batch, `b` is only fenced (departures.h), or, if an ISR
// needs it, gives up its leaders first and its other places at a later call.
void controller_fence_silent_broker(struct controller *c, broker_id id, broker_epoch epoch,
                                    struct record_list *records);

#endif
