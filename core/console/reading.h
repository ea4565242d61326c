// SPDX-License-Identifier: Apache-2.0
// A request that reads from a topic's leaders: /api/v1/positions, /api/v1/records and /api/v1/record.
//
//   checked --> waiting, while READINGS_MAX others run --> running --> answered
//
// Each does a bounded piece of work and keeps nothing afterwards; the page asks again to go on. Leaders get
// ordinary ListOffsets and Fetch requests, so they may run any release, or Apache Kafka.
#ifndef KRAFT_CONSOLE_READING_H
#define KRAFT_CONSOLE_READING_H

#include "core/console/console_client.h"
#include "core/console/record_page.h"
#include "core/protocol/gen/list_offsets_request.h"

#define TIME_LATEST (-1) // of ListOffsets
#define TIME_EARLIEST (-2)

// The first member of a struct from mem_alloc.
struct reading {
    struct list_node link; // in monitor->readings
    struct monitor *monitor;
    struct http_call *call;
    const struct image *image; // one reference
    const struct image_topic *topic;
    partition_id partition; // -1: all
    struct arena arena;
    struct memory_claim memory;
    mono_us queued;
    void (*run)(struct reading *r);
};

// Checks the setting, the viewer and the parameters `topic` and `partition`. False: refused and answered.
bool reading_check(struct reading *r, struct monitor *m, struct http_call *call);
void reading_submit(struct reading *r);        // `run` follows, unless the call is refused
void reading_end(struct reading *r);           // after the reply; frees it
void reading_refuse_memory(struct reading *r); // replies and ends

// Prepares `call` to ask for offsets of `partitions`, whose timestamps the caller has set.
void reading_prepare_offsets(struct reading *r, struct broker_request *call, bool committed,
                             struct kp_list_offsets_request_list_offsets_partition *partitions,
                             int32_t count);
// A sentence for a failed request (`err`) or else for a Kafka error code, in the arena.
const char *reading_explain(struct reading *r, broker_id leader, int err, int16_t code);

route_handler positions_serve, records_serve, record_serve;

#endif
