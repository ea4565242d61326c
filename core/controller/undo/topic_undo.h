// SPDX-License-Identifier: Apache-2.0
// The undo that creates a topic from kept logs (kept_topic.h). For the files of core/controller only.
//
// 1. One batch creates the topic. The ISR of each partition is those of its holders that run.
// 2. Each holder takes its kept log. If that is missing or short, it reports a lost log as a starting broker
//    does, and the elections go by their usual rules. The other replicas start empty.
// 3. Each keeper reports that it is through. The undo ends once no ISR or ELR has one that has not.
#ifndef KRAFT_CONTROLLER_TOPIC_UNDO_H
#define KRAFT_CONTROLLER_TOPIC_UNDO_H

#include "core/controller/undo/event_kind.h"
#include "core/controller/undo/kept_topic.h"

struct record_loss;

struct kept_topic {
    struct slice name;                        // unless the caller has given one
    leader_epoch epoch;                       // no kept log has a higher one
    const struct kept_partition *partitions;  // one without a holder starts empty
    const struct image_config_entry *configs; // of the new topic
    int32_t partitions_count, configs_count;
    bool needs_holders; // a partition without a registered one is listed as a loss
};

// A sentence, after a space, about those who may read the old topic but not the new one; "" if nobody.
const char *topic_undo_lost_readers(struct controller *c, const struct event *e, struct slice name);
// The same if a drained broker would get replicas that cannot move on.
const char *topic_undo_drained_broker(struct controller *c, const struct kept_topic *topic);
// The same if the share groups start anew.
const char *topic_undo_lost_share_groups(const struct controller *c, const struct event *e);
// Whether the undo deletes the topic that has its name now.
bool topic_undo_replaces(const struct controller *c, const struct event *e, const struct undo *undo);
// Checks the caller's rights, the name, and that the name opens the records to nobody.
struct refusal topic_undo_check(struct controller *c, const struct event *e, struct slice name);
// Does that too, creates the topic, and makes the event EVENT_UNDOING. Sets undo->name.
struct refusal topic_undo_begin(struct controller *c, const struct event *e, const struct kept_topic *topic,
                                struct undo *undo, struct record_list *records);
// "the records of partition 3 are no longer kept", of those without a registered holder; NULL if all have
// one.
const char *topic_undo_missing(struct controller *c, const struct event *e);
// Whether the new topic no longer depends on kept logs.
bool topic_undo_is_through(struct controller *c, const struct event *e);
// Whether it is through, and waits only for groups that have no coordinator. Such an event may end like one
// that is kept.
bool topic_undo_is_stalled(struct controller *c, const struct event *e);

// The deletion of the topic that an undo has created, and a keeper that has not passed its logs on to it.
struct later_deletion {
    log_offset event;
    broker_id keeper;
};
// Whether the event must stay for such a deletion.
bool topic_undo_owes_logs(struct controller *c, const struct event *e, struct later_deletion *out);
// Call it before a loss is deleted: an undo of its topic that is under way must still end as EVENT_GONE. It
// appends one record at most.
void topic_undo_remember_loss(struct controller *c, const struct record_loss *loss,
                              struct record_list *records);
// Makes the event EVENT_UNDONE, or EVENT_GONE if records or positions have not come back.
void topic_undo_end(struct controller *c, const struct event *e, struct record_list *records);
// Makes the event EVENT_GONE. `reason` completes "it cannot be undone: ".
void topic_undo_rule_out(struct record_list *records, const struct event *e, const char *reason);
// `what`, followed by the name of the new topic or the reason why there will be none.
struct slice topic_undo_describe(struct controller *c, const struct event *e, const char *what);
// Takes a keeper's report. False: it is another kind of report.
bool topic_undo_take_report(struct controller *c, const struct kp_report_history_request *in,
                            struct record_list *records);

#endif
