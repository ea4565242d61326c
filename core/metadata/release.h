// SPDX-License-Identifier: Apache-2.0
// The upgrade gate: which release each registered node runs, and what the cluster may therefore do.
//
// The gate asks two questions: does a node run Apache Kafka, and does one run the previous release? What
// only Kraft can do waits for the first answer, and what is new in this release waits for both.
//
// Kraft nodes register the pseudo-feature FEATURE_RELEASE with their release level as its maximum. It is
// never finalized. Registrations stay in the image while a node is stopped, so the gate needs no probe.
//
// A registration of an unsupported release is left from a cluster that was stopped whole. That program cannot
// return, because the controller refuses it, and this release does not start beside it
// (tools/kraft-server/unsupported_peers.h). So such a registration closes no gate.
//
// The first release registers no such feature, and the same ranges as Apache Kafka 4.4. It is recognized by
// the exact form of its request (order of the list, client id), which the image does not keep, so the
// controller marks stock nodes when they register (release_needs_stock_mark). Kafka's controllers mark
// nothing, but their records have the features unsorted, so replay adds the mark to those.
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

// Every version has a level of its own, with its name in release.c.
enum release_level {
    RELEASE_FIRST = 0,
    RELEASE_PREVIOUS = 8,      // 0.7.0, the oldest that may run beside this one
    RELEASE_CURRENT = 9,       // 0.8.0
    RELEASE_STOCK = INT16_MAX, // Apache Kafka
};

// What to do about a running node of an unsupported release.
#define RELEASE_UPGRADE_ADVICE                                                                               \
    "upgrade the cluster to 0.7.0 first, or stop all of its nodes before the upgrade"

static inline bool release_is_unsupported(int16_t level)
{
    return level < RELEASE_PREVIOUS;
}

// This release of Kraft, or a later one.
static inline bool release_is_current(int16_t level)
{
    return level >= RELEASE_CURRENT && level != RELEASE_STOCK;
}

// Release level of the node that registered these features (as the image has them).
int16_t release_of(const struct image_feature_range *features, int32_t count);
int16_t release_of_broker(const struct image_broker *b);
int16_t release_of_controller(const struct image_controller *c);
// Whether a registration with these features, in the order of the request or record, comes from a stock node
// that release_of would mistake for the first release. `client_id` is null for a record.
bool release_needs_stock_mark(const struct image_feature_range *features, int32_t count,
                              struct slice client_id);

bool controller_is_separate(const struct image_controller *c);
struct slice controller_rack(const struct image_controller *c); // of a separate one; may be empty

// Whether this is a FEATURE_DEFAULT. `key` and `value` point into the name.
bool feature_is_default(struct slice name, struct slice *key, struct slice *value);

// The version of a level, such as "0.3.0", or "Apache Kafka".
const char *release_name(int16_t level);
// The same for a broker or controller; NULL if it is not registered.
const char *release_name_of_node(const struct image *image, node_id id);

static inline bool broker_runs_kafka(const struct image_broker *b)
{
    return release_of_broker(b) == RELEASE_STOCK;
}

// Whether a registered broker or controller, running or not, is Apache Kafka.
bool cluster_runs_kafka(const struct image *image);
// ERR_UNSUPPORTED if so. `why` (may be NULL) then names the node, the `action` that it "cannot" do, and the
// remedy.
int cluster_require_kraft(const struct image *image, const char *action, struct errmsg *why);
// Whether no registered node is Apache Kafka or the previous release.
bool cluster_is_upgraded(const struct image *image);

#endif
