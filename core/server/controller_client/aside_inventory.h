// SPDX-License-Identifier: Apache-2.0
// What a load report says about the data that is set aside in one log directory. These calls block.
#ifndef KRAFT_SERVER_ASIDE_INVENTORY_H
#define KRAFT_SERVER_ASIDE_INVENTORY_H

#include "core/metadata/image.h"
#include "core/protocol/gen/report_load_request.h"
#include "storage/aside/log_aside.h"

struct replica_manager;

// A log that was set aside, of a known topic and not left to the operator.
struct stray_log {
    struct aside_item *item;
    struct kp_report_load_request_stray described;
    bool has_cutoff;         // a file in it may hold the only copy of its records
    bool was_read;           // the next two are set
    leader_epoch last_epoch; // of its last batch; -1 not known
    log_offset end;
};

// Zero it before the first use.
struct aside_inventory {
    int64_t stray_bytes, committed_bytes; // as of the list
    struct aside_list list;
    struct stray_log *strays;
    size_t strays_count;
};

// Lists directory number `dir` again if the amounts in it have changed.
void aside_inventory_refresh(struct aside_inventory *inv, struct replica_manager *m, unsigned dir);
void aside_inventory_fini(struct aside_inventory *inv);
// Reads the end of a stray of this directory, once. False: it is not known.
bool aside_inventory_read_end(struct stray_log *s, struct log_dir *dir);
// The partition of an item that keeps committed records. False: it is another item, or its topic is gone.
bool aside_inventory_cutoff_of(const struct aside_item *item, const struct image *image, struct uuid *topic,
                               partition_id *index);

#endif
