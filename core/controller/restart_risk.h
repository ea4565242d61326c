// SPDX-License-Identifier: Apache-2.0
// What stopping one in-sync replica does to a partition. Shared by kraft-admin and the HTTP listener.
#ifndef KRAFT_CONTROLLER_RESTART_RISK_H
#define KRAFT_CONTROLLER_RESTART_RISK_H

#include "core/base/arena.h"
#include "core/metadata/image.h"

#define RISK_PARTITIONS_LISTED 128 // of each risk in JSON

enum restart_risk {
    RISK_OFFLINE,
    RISK_UNDER_MIN_ISR,
    RISK_UNDER_MARGIN,
    RISK_SINGLE_REPLICA,
    RISK_NO_SPARE_REPLICA,
    RISK_NONE
};

struct restart_risk_info {
    const char *name;
    const char *effect; // follows "N partitions "
    bool avoidable;     // waiting can remove it, so it blocks a restart
};
extern const struct restart_risk_info restart_risks[RISK_NONE];

// `in_sync` includes the spare replicas that would rejoin. `margin`: how many of those should remain above
// `min_isr`.
enum restart_risk restart_risk_of(int32_t replicas, int32_t in_sync, int32_t min_isr, int32_t margin);

// ---- replicas outside the ISR ----
// Whether a replica is outside for its demotion, and copies. It is spare if it has also caught up.
bool restart_replica_may_rejoin(const struct image *img, const struct image_partition *p, broker_id id);
bool restart_replica_is_spare(const struct image *img, const struct image_partition *p, broker_id id);
// How many of those an ISR takes back before a stopping broker leaves it with `staying` members.
int32_t restart_spares_taken(int32_t spares, int32_t staying, int32_t min_isr);

// Why any other one is missing. Of several causes the earliest counts.
enum missing_cause {
    MISSING_DOWN,
    MISSING_DIR_OFFLINE,
    MISSING_COPYING,
    MISSING_DEMOTED,
    MISSING_BEHIND,
    MISSING_KEPT_OUT, // it is spare, but the ISR has its minimum without it
    MISSING_CAUSES
};
struct missing_facts {
    bool down, dir_offline, copying, demoted, spare;
};
enum missing_cause missing_cause_of(struct missing_facts facts);
const char *missing_cause_name(enum missing_cause cause);

// The brokers whose replicas some partitions lack, in the order in which they were found. All zeros at first.
#define MISSING_BROKERS_MAX 16
struct missing_brokers {
    struct missing_broker {
        broker_id id;
        enum missing_cause cause;
    } items[MISSING_BROKERS_MAX];
    int32_t count;
    bool more; // there was no room for some
};
void missing_brokers_add(struct missing_brokers *list, broker_id id, enum missing_cause cause);
// Such as ", because broker 3 is down"; empty if the list is.
const char *missing_brokers_text(const struct missing_brokers *list, struct arena *arena);

#endif
