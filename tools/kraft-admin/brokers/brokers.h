// SPDX-License-Identifier: Apache-2.0
// The parts of kraft-admin brokers that live in several files.
#ifndef KRAFT_TOOLS_ADMIN_BROKERS_H
#define KRAFT_TOOLS_ADMIN_BROKERS_H

#include "core/base/broker_list.h"
#include "core/controller/restart_risk.h"
#include "tools/kraft-admin/session/inventory.h"

#define INVENTORY_NONE INT32_MAX // as the holder, for an inventory of the brokers alone

// clang-format off
#define RESTART_OPTIONS \
    {"margin", "N", "in-sync replicas that must remain above min.insync.replicas (default: 0)"}, \
    {"strict", NULL, "also refuse for outages that waiting cannot avoid, such as a single replica"}
// clang-format on

// Reads every value of an option, each one id or several separated by commas. ADMIN_OK or ADMIN_USAGE.
int brokers_read_ids(struct admin *a, const char *option, struct broker_list *out);

int brokers_demote(struct admin *a);
int brokers_can_restart(struct admin *a);
// The JSON answer of can-restart for stopping the nodes together, under RESTART_OPTIONS, which the caller
// frees. It succeeds whatever the verdict. After a failure, *out is NULL.
struct admin_result brokers_restart_verdict(struct admin *a, struct admin_patience patience,
                                            struct broker_list nodes, json_t **out);
// Whether a replica is in sync, or spare (core/controller/restart_risk.h).
bool brokers_replica_counts(const partition_info *p, broker_id id);
// Adds a replica that is outside the ISR, with the cause.
void brokers_note_missing(const struct inventory *inv, const partition_info *p, broker_id id,
                          struct missing_brokers *out);
// Warns if partitions still list the broker as a replica, and returns how many do; -1 if that is not known.
int32_t brokers_warn_of_replicas(struct admin *a, broker_id id);

#endif
