// SPDX-License-Identifier: Apache-2.0
// Demotes brokers and log directories by the share of time for which commits wait for them, and lets them
// return.
//
// core/metadata/demotion.h has the states. The controller only writes the mark and moves the leaders; each
// leader shrinks its own ISRs. All times count the seconds in which a broker has reported to this controller,
// so a new controller begins the current stage of a probation anew.
#ifndef KRAFT_CONTROLLER_DEMOTION_DEMOTIONS_H
#define KRAFT_CONTROLLER_DEMOTION_DEMOTIONS_H

#include "core/controller/controller.h"
#include "core/protocol/gen/alter_demotion_request.h"
#include "core/protocol/gen/alter_demotion_response.h"
#include "core/protocol/kraft_tags.h"

// Takes the latency report from the tags of a heartbeat, and returns what the response says.
enum kp_demotion demotions_note_heartbeat(struct controller *c, struct controller_session *session,
                                          const struct kp_unknown_tags *tags);
void demotions_note_unfencing(struct controller *c, const struct image_broker *b);

// Call it once a second. Returns whether demotions_decide may have work.
bool demotions_observe(struct controller *c);
// Writes the marks that change, and hands over what demoted brokers lead, as far as one batch holds it.
void demotions_decide(struct controller *c, struct record_list *records);

// How long the stage lasts that a mark in PROBATION, REJOINED or RETURNED is in.
int32_t demotion_stage_s(const struct demotion *d, const struct image_broker *b);
// A successor would cut off the acks=1 records that it lacks. A leader that may have such records hands
// over by itself, as each partition is ready.
bool demotion_may_hand_over(const struct broker_latency *latency);
// For readers, who must not start a session. Zeros if the broker has none.
const struct broker_latency *latency_seen(const struct controller_sessions *sessions,
                                          const struct image_broker *b);
bool latency_track_is_slow(const struct latency_track *t);
// The share of the time in which commits have lately waited for it.
int32_t latency_track_percent(const struct latency_track *t);
bool latency_is_fresh(const struct broker_latency *latency, mono_us now);

void controller_alter_demotion(struct controller *c, const struct kp_alter_demotion_request *in,
                               struct kp_alter_demotion_response *out, struct record_list *records);

#endif
