// SPDX-License-Identifier: Apache-2.0
// What the operations of the controller share; for the files of core/controller only.
#ifndef KRAFT_CONTROLLER_PRIV_H
#define KRAFT_CONTROLLER_PRIV_H

#include "core/base/err.h"
#include "core/controller/controller.h"
#include "core/metadata/fence_reason.h"
#include "core/metadata/metadata_version.h"
#include "core/metadata/release.h"
#include "core/metadata/replay.h"
#include "core/protocol/gen/errors.h"

// A refusal: code and a sentence for the user. code KE_NONE: all is well.
struct refusal {
    enum kafka_error code; // KE_NONE: no refusal
    struct slice text;     // in the arena; null with KE_NONE
};
#define NO_REFUSAL ((struct refusal){KE_NONE, SLICE_NULL})
struct refusal controller__refuse(struct controller *c, enum kafka_error code, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

// The upgrade gate: refuses with `code` while a node of Apache Kafka is registered, which cannot do `action`.
struct refusal controller__require_kraft(struct controller *c, const char *action, enum kafka_error code);

// Whether a new topic may have this name.
struct refusal controller__check_topic_name(struct controller *c, struct slice name);
struct uuid controller__new_topic_id(struct controller *c);

// Charges partitions that are about to be created or deleted to c->mutations.
struct refusal controller__charge_mutation(struct controller *c, struct slice topic, int32_t partitions);

// STALE_BROKER_EPOCH (for an unknown broker too, as in Kafka) or KE_NONE.
enum kafka_error controller__check_epoch(const struct controller *c, broker_id id, broker_epoch epoch);
uint64_t controller__random(struct controller *c, uint64_t below); // evenly spread over [0, below); below > 0
static inline const struct metadata_version *controller__mv(const struct controller *c)
{
    return metadata_version_writing(image_metadata_version(c->image));
}
bool controller__elr_enabled(const struct image *img);
bool controller__unclean_allowed(const struct controller *c, const struct image_topic *t);
int32_t controller__min_isr(const struct controller *c,
                            const struct image_topic *t); // configured, not yet bounded
// A validated config value as a number; `otherwise` if it is null.
int32_t controller__parse_count(struct slice text, int32_t otherwise);
// Writes the cluster's min.insync.replicas and drops those of single brokers, when ELR is turned on.
void controller__establish_min_isr(struct controller *c, struct record_list *records);
// At activation: a value that Apache Kafka's controllers have set stays, like an operator's.
void controller__keep_kafkas_min_isr(struct controller *c, struct record_list *records);
// A topic is created with this value of its own. That of an internal topic will follow the files.
void controller__note_created_min_isr(struct controller *c, struct slice topic, struct slice value,
                                      struct record_list *records);
// Whether the minimum would go by the factor if the cluster had no value.
bool controller__min_isr_may_be_unset(const struct controller *c);
// An operator sets or deletes the cluster's value. A 1 would otherwise pass for the controller's own.
void controller__note_operators_min_isr(struct controller *c, struct slice value,
                                        struct record_list *records);
// CreatePartitions for one topic, even if it is read-only (controller_partitions.c).
struct refusal controller__grow_topic(struct controller *c, struct slice name, int32_t count,
                                      struct record_list *records);
// Whether a set of names (or ids) has this one already; adds it. `set` is an initialised HMAP_SLICE map.
bool controller__seen(struct hmap *set, struct slice name);

// Runs several decisions in one batch: after each, `controller__staged` puts an image with its records in
// c->image, so that the next one sees them. controller__stage_end puts the caller's image back.
struct stage {
    const struct image *original; // the caller's image
    struct image *staged;         // owned; NULL before the first
    uint32_t replayed;            // records that `staged` has
};
void controller__stage_begin(struct controller *c, struct stage *s, const struct record_list *records);
void controller__staged(struct controller *c, struct stage *s, const struct record_list *records);
void controller__stage_end(struct controller *c, struct stage *s);

// ---- placement (controller_placement.c) ----
struct placement {
    broker_id *brokers; // count * factor ids, replica lists one after the other, leaders first
    int32_t count;      // partitions
    int32_t factor;     // replicas of each
};
// Places `count` partitions of `factor` replicas; `topic` NULL for a new topic, else its striping goes on.
struct refusal controller__place(struct controller *c, const struct image_topic *topic, int32_t count,
                                 int32_t factor, struct placement *out);
// load_placement.c: keeps new replicas off crowded disks, and their leaders off busy brokers.
void controller__place_by_load(struct controller *c, struct placement *placed);
// Directory that a new replica on the broker gets.
struct uuid controller__default_dir(const struct image *img, broker_id id);
// Appends the record of a new partition on `replicas`. False: none of them may lead.
bool controller__add_partition(struct controller *c, struct record_list *records, struct uuid topic,
                               partition_id index, const broker_id *replicas, int32_t count);
// Checks that a list of replicas is not empty and names registered brokers, each once.
struct refusal controller__check_replicas(struct controller *c, const broker_id *ids, int32_t count);
// Judges replicas that a user has listed; `factor` -1 = any, else the number that other partitions have.
struct refusal controller__check_assignment(struct controller *c, const broker_id *ids, int32_t count,
                                            int32_t factor);

// ---- change of a partition (partition_change.c) ----
enum election {
    ELECTION_ONLINE,    // any replica that is in sync
    ELECTION_PREFERRED, // the preferred one if it is in sync, else leave it; by a hand-over if possible
    ELECTION_UNCLEAN    // any in sync, else any that is alive
};
struct placed_copy {
    broker_id broker;
    struct uuid directory;
    const struct placed_copy *next;
};

struct partition_change {
    struct controller *c;            // image, sessions, options
    const struct image_topic *topic; // whose partition
    const struct image_partition *p; // as it is
    partition_id index;              // which
    enum election election;          // how a leader is found
    bool requested;                  // an operator has asked for this unclean election
    bool deposes;                    // the partition gets no leader with this change
    bool intact;                     // a replica that the reassignment keeps has verified its log
    bool zk_epoch_bump;              // metadata.version below 3.6-IV0: a smaller ISR bumps the leader epoch
    broker_id removed;               // broker that must not lead now; -1 none
    broker_id added;                 // broker that may lead although the image does not say so; -1 none
    broker_id candidate;             // the election's choice before a comparison of logs; -1 none
    broker_id successor;             // target: whom the leader is asked to hand over to; -1 none
    broker_id takes_over;            // a member of the ISR that leads with this change; -1 none
    broker_id *unclean;              // brokers that may have lost records: kept out of the ELR
    int32_t unclean_count;           // of them
    broker_id *replicas, *isr, *elr, *last_elr, *removing, *adding; // targets, in the arena
    int32_t replicas_count, isr_count, elr_count, last_elr_count, removing_count, adding_count; // sizes
    int8_t recovery;                                                                            // target
    struct uuid *directories;         // target, one for each replica of `p`; NULL: no change
    const struct placed_copy *copies; // of new replicas whose directory the controller has chosen
};
void partition_change__init(struct partition_change *b, struct controller *c, const struct image_topic *t,
                            partition_id index, const struct image_partition *p);
// A partition as it is, only to ask which members of its ISR may lead without `removed`. Allocates nothing.
struct partition_change partition_change__view(struct controller *c, const struct image_walk *w,
                                               broker_id removed);
void partition_change__set_isr(struct partition_change *b, const broker_id *ids, int32_t count);
void partition_change__remove_from_isr(struct partition_change *b, broker_id id);
// Takes the broker out of ISR and leadership, and with `unclean` out of the ELR too.
void partition_change__retire(struct partition_change *b, broker_id id, bool unclean);
void partition_change__set_directory(struct partition_change *b, broker_id id, struct uuid dir);
// Whether the broker may lead the partition: registered, unfenced, not shutting down, directory online, not
// `removed`.
bool partition_change__acceptable(const struct partition_change *b, broker_id id);
// Whether a planned change of leader only names a successor, and leaves the rest to the leader.
bool partition_change__asks_leader(const struct partition_change *b);
// Adds a change that only raises the partition epoch so far.
struct kp_partition_change_record *partition_change__add_record(struct controller *c,
                                                                const struct image_topic *t,
                                                                partition_id index,
                                                                struct record_list *records);
// Sets the leader of such a change, and marks the election as clean (unclean_epoch.h).
void partition_change__set_leader(struct controller *c, struct kp_partition_change_record *r,
                                  broker_id leader);
// Elects, completes a reassignment that is done, and appends the record if anything changes. True: a record
// was added. It is the last one; those of a loss or of marks may precede it.
bool partition_change__finish(struct partition_change *b, struct record_list *records);

// Appends the record that fences a broker, which must have left its ISRs.
void controller__write_fence(struct controller *c, const struct image_broker *b, enum fence_reason reason,
                             struct record_list *records);
// Takes a broker out of ISRs and leaderships (removed, unclean) or lets it lead what nobody leads (added).
void controller__remove_from_isrs(struct controller *c, broker_id id, bool unclean,
                                  struct record_list *records);
void controller__elect_leaderless(struct controller *c, broker_id added, struct record_list *records);
// Lets a broker lead the partitions that prefer it. True: CONTROLLER_ELECTIONS_MAX cut that short.
bool controller__elect_preferred(struct controller *c, broker_id id, struct record_list *records);
// The broker has none of its former directories: replicas whose directory was never reported are lost too.
void controller__lose_unassigned(struct controller *c, broker_id id, struct record_list *records);
// The broker's directories `dirs` are no longer usable: leave the ISRs of the partitions on them.
void controller__leave_directories(struct controller *c, broker_id id, const struct uuid *dirs, int32_t count,
                                   struct record_list *records);

// ---- configs (controller_configs.c) ----
// Judges the configs of a topic that is being made.
// Entries go to `entries` (room for `count`), sorted by key.
struct refusal controller__check_configs(struct controller *c, int8_t type, struct slice name,
                                         const struct image_config_entry *entries, int32_t count);
// IncrementalAlterConfigs for a mirror's copy, which follows its source even if it is protected.
void controller__copy_configs(struct controller *c, const struct kp_incremental_alter_configs_request *in,
                              struct kp_incremental_alter_configs_response *out, struct record_list *records);

#endif
