// SPDX-License-Identifier: Apache-2.0
// Asks the replicas of one partition about their damage, for kraft-admin partitions give-up.
#ifndef KRAFT_TOOLS_ADMIN_DAMAGE_SURVEY_H
#define KRAFT_TOOLS_ADMIN_DAMAGE_SURVEY_H

#include "core/protocol/gen/describe_damage_response.h"
#include "core/protocol/gen/give_up_ranges_request.h"
#include "core/replica_rules/lost_ranges.h"
#include "tools/kraft-admin/brokers/verify.h"

struct surveyed_replica {
    broker_id id;
    struct verify_replica *checked; // its `problem` says why it has not answered
    struct kp_describe_damage_response answer;
};

struct damage_survey {
    struct admin *admin; // these three are the caller's
    const char *topic;
    partition_id index;

    struct verify verify; // has the connections
    struct uuid topic_id;
    broker_id leader; // -1 none
    struct surveyed_replica *replicas;
    int32_t count;
};

// Connects to the partition's present replicas and asks each. May be repeated. Returns an exit code.
int damage_survey_take(struct damage_survey *s);
void damage_survey_close(struct damage_survey *s);
// Has every replica read its whole log, and takes the survey again.
int damage_survey_verify(struct damage_survey *s);
// The last attempt of a damaged replica may be from a time when another was down.
void damage_survey_retry_repairs(struct damage_survey *s);

// NULL if that broker has no replica, or has not answered.
const struct surveyed_replica *damage_survey_find(const struct damage_survey *s, broker_id id);
// The damage of `damaged` that neither another replica that has answered nor the object store has intact.
// With `whole`, all of its damage.
struct offset_ranges damage_survey_lost(const struct damage_survey *s, const struct surveyed_replica *damaged,
                                        bool whole);
// Who has some of these offsets intact, such as "broker 2"; NULL if nobody has.
const char *damage_survey_holder(const struct damage_survey *s, struct offset_range range);

// Gives the range the markers that its transactions need. Returns how many of those have no known outcome.
int32_t damage_survey_markers(struct damage_survey *s, struct kp_give_up_ranges_request_range *range);
// The first replica that answers that the range is no gap yet; -1 if there is none.
broker_id damage_survey_lacks_gap(struct damage_survey *s, struct offset_range range, leader_epoch epoch);

#endif
