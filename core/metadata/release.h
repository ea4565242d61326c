// SPDX-License-Identifier: Apache-2.0
// The upgrade gate: which release each registered node runs, and what the cluster may therefore do.
//
// Kraft nodes register the pseudo-feature FEATURE_RELEASE with their release level as its maximum. It is
// never finalized. Registrations stay in the image while a node is stopped, so the gate needs no probe.
//
// The first release registers no such feature, and the same ranges as Apache Kafka 4.4. It is recognized by
// the exact form of its request (order of the list, client id), which the image does not keep, so the
// controller marks stock nodes when they register (release_needs_stock_mark). Kafka's controllers mark
// nothing, but their records have the features unsorted, so replay adds the mark to those.
//
// Every version has a release level of its own, with its name in release.c. To gate something new, add a
// capability with its row there.
#ifndef KRAFT_METADATA_RELEASE_H
#define KRAFT_METADATA_RELEASE_H

#include "core/base/err.h"
#include "core/metadata/image.h"

#define FEATURE_RELEASE "kraft.release"
// Further pseudo-features. Unlike new fields, they pass through the controllers of every release.
// The first four have the value of that key as their maximum, if the node's file states it.
#define FEATURE_MIN_ISR "kraft.min.insync.replicas"
#define FEATURE_FACTOR "kraft.default.replication.factor"
#define FEATURE_TRANSACTIONS_MIN_ISR "kraft.transaction.state.log.min.isr"
#define FEATURE_SHARES_MIN_ISR "kraft.share.coordinator.state.topic.min.isr"
#define FEATURE_AUTHORIZER                                                                                   \
    "kraft.authorizer" // its maximum is an enum node_authorizer, if the file has the key
#define FEATURE_ANONYMOUS_SUPER "kraft.anonymous.super.user" // with an authorizer, if super.users says so
#define FEATURE_SEPARATE "kraft.separate:" // a controller that is no broker; its broker.rack, if any, follows
#define FEATURE_KERNEL                                                                                       \
    "kraft.kernel:" // a hash of the boot id follows, which containers share with their host
#define FEATURE_DEFAULT "kraft.default:" // KEY=VALUE of a broker's file follows, if topics depend on it
#define FEATURE_STORED_DEFAULTS "kraft.stored.defaults" // added by the controller; see cluster_defaults.h
#define FEATURE_RETIRED "kraft.retired"                 // the record ends a controller's registration

#define FEATURE_ELR "eligible.leader.replicas.version"

enum release_level {
    RELEASE_FIRST = 0,      // one replica per partition, no coordinators
    RELEASE_REPLICATED = 1, // replication, reassignment, consumer groups
    RELEASE_TRANSACTIONS = 2,
    RELEASE_REPAIR = 3,    // version 0.2.0: replicas report the state of their logs and repair them
    RELEASE_HAND_OVER = 4, // version 0.3.0: nodes that cannot do their job give it up
    RELEASE_0_4 = 5,       // version 0.4.0
    RELEASE_0_5 = 6,       // version 0.5.0
    RELEASE_0_6 = 7,       // version 0.6.0
    RELEASE_0_7 = 8,       // version 0.7.0
    RELEASE_0_8 = 9,       // version 0.8.0
    RELEASE_CURRENT = RELEASE_0_8,
    RELEASE_STOCK = INT16_MAX, // not Kraft
};

enum capability {
    CAPABILITY_REPLICATION,    // partitions with more than one replica
    CAPABILITY_REASSIGNMENT,   // moving replicas, and the metadata of move plans
    CAPABILITY_SECURITY,       // new ACLs, SCRAM credentials and quotas, which the first release would ignore
    CAPABILITY_TOKENS,         // new delegation tokens, which older releases do not accept as logins
    CAPABILITY_GROUPS,         // __consumer_offsets, group.version
    CAPABILITY_TRANSACTIONS,   // __transaction_state, transaction.version
    CAPABILITY_TXN_OUTCOMES,   // a coordinator tells how a transaction has ended; stock nodes lack it too
    CAPABILITY_ELR,            // eligible.leader.replicas.version
    CAPABILITY_OWN_RECORDS,    // metadata records that only Kraft can replay; stock nodes lack it too
    CAPABILITY_REPAIR,         // requests about a log's end, damage and checksums; stock nodes lack it too
    CAPABILITY_DYNAMIC_QUORUM, // a static quorum becomes dynamic: kraft.version
    CAPABILITY_SHARE_GROUPS,   // __share_group_state, share.version
    CAPABILITY_TIERING,        // logs whose oldest records are in the object store; stock nodes lack it too
    CAPABILITY_SHRINK_CHECK, // replicas that stay verify their logs before others go; stock nodes lack it too
    CAPABILITY_AUTOPILOT,    // load reports, and moves that nobody has asked for; stock nodes lack it too
    CAPABILITY_STREAMS_GROUPS,    // streams.version, which earlier releases advertise without serving it
    CAPABILITY_MIRRORING,         // read-only copies of another cluster's topics; stock nodes lack it too
    CAPABILITY_MIRROR_SWITCHES,   // stored switches, promotion by topic, drills; stock nodes lack it too
    CAPABILITY_COPIED_STATE,      // what mirrors have seen and skipped is stored; stock nodes lack it too
    CAPABILITY_STEADY_MIN_ISR,    // a leader keeps its minimum ISR during a move; stock nodes lack it too
    CAPABILITY_PROTECTION,        // the topic config kraft.protected is obeyed; stock nodes lack it too
    CAPABILITY_LOGIN_REPORTS,     // a node tells the controller how it logs in; stock nodes lack it too
    CAPABILITY_GIVE_UP,           // a damaged range becomes a gap on every replica; stock nodes lack it too
    CAPABILITY_BACKUP_RESTORES,   // a leader appends the batches of a backup; stock nodes lack it too
    CAPABILITY_FORKLESS_RESTORES, // a restored topic ceases to be a copy; stock nodes lack it too
    CAPABILITY_RESTORES, // a replica sets aside a log that a copy has replaced; stock nodes lack it too
    CAPABILITY_AUTOPILOT_NOTES, // stored absences, healing in any plan or broker; stock nodes lack it too
    CAPABILITY_LARGE_CLUSTERS,  // a broker names all that it misses, keeps time series; stock nodes lack it
    CAPABILITY_DEMOTION,        // leaders time their followers, and obey demotions; stock nodes lack it too
    CAPABILITY_HAND_OVER,       // a leader gives way to a named successor; stock nodes lack it too
    CAPABILITY_PLAN_THROTTLE,   // a broker takes a plan's throttle from the plan; stock nodes lack it too
    CAPABILITY_HISTORY,         // what is deleted is kept for an undo; stock nodes lack it too
    CAPABILITY_LINKED_REBUILDS, // rebuilds keep epochs; keepers tell expiry and worth; stock nodes lack it
    CAPABILITY_STORED_DEFAULTS, // a broker tells and obeys the defaults of topics; stock nodes lack it too
    CAPABILITY_TIMELINE,        // an active controller records what changes; stock nodes lack it too
    CAPABILITY_SHARE_POSITIONS, // an undo keeps the positions of share groups; stock nodes lack it too
    CAPABILITY_TIER_CUTS,       // a failback lowers the remote end; stock nodes lack it too
    CAPABILITY_DEFAULT_COPIES,  // nodes tell their files' counts, and know MIN_ISR_BY_FACTOR; not stock nodes
    CAPABILITY_COUNT
};

// Release level of the node that registered these features (as the image has them).
int16_t release_of(const struct image_feature_range *features, int32_t count);
// Whether a registration with these features, in the order of the request or record, comes from a stock node
// that release_of would mistake for the first release. `client_id` is null for a record.
bool release_needs_stock_mark(const struct image_feature_range *features, int32_t count,
                              struct slice client_id);

bool controller_is_separate(const struct image_controller *c);  // false for releases before 0.5.0
struct slice controller_rack(const struct image_controller *c); // of a separate one; may be empty

// Whether this is a FEATURE_DEFAULT. `key` and `value` point into the name.
bool feature_is_default(struct slice name, struct slice *key, struct slice *value);

// The version of a level, such as "0.3.0", or "Apache Kafka".
const char *release_name(int16_t level);
// The same for a broker or controller; NULL if it is not registered.
const char *release_name_of_node(const struct image *image, node_id id);

bool release_can(int16_t level, enum capability what);
bool release_broker_can(const struct image_broker *broker, enum capability what);
// Whether every registered broker and controller, running or not, has the capability. If not, `why` (may be
// NULL) names the first node that lacks it and the remedy. Decide on the controller: stock controllers do
// not mark stock nodes, so a broker under them would see a closed gate.
bool release_cluster_can(const struct image *image, enum capability what, struct errmsg *why);

// The capability needed to raise a feature, or to create a topic of this name. False: none.
bool capability_of_feature(struct slice feature, enum capability *out);
bool capability_of_topic(struct slice topic, enum capability *out);

#endif
