// SPDX-License-Identifier: Apache-2.0
// What each broker holds: replicas according to the active controller, sizes according to the brokers.
#ifndef KRAFT_TOOLS_ADMIN_INVENTORY_H
#define KRAFT_TOOLS_ADMIN_INVENTORY_H

#include "core/base/broker_list.h"
#include "core/protocol/gen/describe_log_dirs_response.h"
#include "core/protocol/gen/describe_replicas_response.h"
#include "tools/kraft-admin/session/admin.h"

#define INVENTORY_ALL (-1) // no filter by broker

typedef struct kp_describe_replicas_response_broker broker_info;
typedef struct kp_describe_replicas_response_topic topic_info;
typedef struct kp_describe_replicas_response_partition partition_info;

struct inventory_partition {
    const topic_info *topic;    // whose
    const partition_info *info; // its replicas
    int64_t size;               // bytes of its largest replica; 0 until inventory_measure
    bool measured;              // a broker has told its size
};

struct inventory_broker {
    broker_info info;                          // an unregistered broker appears fenced
    bool registered;                           // false: known only because partitions list it as a replica
    int32_t replicas;                          // among the partitions of the inventory
    int32_t in_sync;                           // of those
    int32_t leaders;                           // of those
    int64_t bytes;                             // in all its log directories; -1 unknown
    bool bytes_partial;                        // an offline directory is missing from them
    int64_t free_bytes;                        // in its usable log directories; -1 unknown
    struct kp_describe_log_dirs_response dirs; // empty until inventory_measure
};

// Everything is allocated in the arena of `struct admin`.
struct inventory {
    struct inventory_broker *brokers;       // sorted by id
    int32_t brokers_count;                  // of them
    struct inventory_partition *partitions; // sorted by topic name and index
    int32_t partitions_count;               // of them
    bool from_metadata;                     // the controllers are Apache Kafka's, and take no plans
};

// Reads all brokers, and the partitions of `topic` (NULL: all) that have a replica on `holder`.
struct admin_result inventory_read(struct admin *a, struct admin_patience patience, const char *topic,
                                   broker_id holder, struct inventory *out);
// Reads all brokers and partitions for display. If the controllers are Apache Kafka's, it uses a broker's
// Metadata, which may lag and omits fenced brokers that hold nothing.
struct admin_result inventory_read_overview(struct admin *a, struct admin_patience patience,
                                            struct inventory *out);
// Everything, from the metadata of the broker that is asked. For a cluster without an active controller.
struct admin_result inventory_read_last_known(struct admin *a, struct admin_patience patience,
                                              struct inventory *out);
// Asks the live brokers for sizes. One that does not answer keeps its sizes unknown.
void inventory_measure(struct admin *a, struct admin_patience patience, struct inventory *inv);

// These return NULL if there is no such broker or partition.
struct inventory_broker *inventory_broker(const struct inventory *inv, broker_id id);
struct inventory_partition *inventory_partition(const struct inventory *inv, struct slice topic,
                                                partition_id index);
const char *inventory_broker_state(const struct inventory_broker *b);
// The same for people: "down" in place of "fenced", which scripts expect in the JSON's `state`, and
// "demoted".
const char *inventory_broker_status(const struct inventory_broker *b);
// The free bytes on which a plan may count, of a directory that knows its space.
int64_t inventory_dir_room(const struct kp_describe_log_dirs_response_describe_log_dirs_result *dir);
// Of a log directory without an error: missing, cordoned, replaced or online.
const char *inventory_dir_state(const struct kp_describe_log_dirs_response_describe_log_dirs_result *dir);
// min.insync.replicas as it takes effect: at most the number of replicas.
int32_t inventory_min_isr(const struct inventory_partition *p);
// Whether that stays the same during a move, whichever broker leads.
bool inventory_has_steady_min_isr(const struct inventory *inv);

// admin_call for Kraft's own controller APIs.
struct admin_result admin_call_controller(struct admin *a, struct admin_patience patience, int api_key,
                                          const void *request, void *response);
// Reads a required option that is a node id or a partition. False: a usage error was printed.
bool admin_need_id(struct admin *a, const char *option, int32_t *out);

#endif
