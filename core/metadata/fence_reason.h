// SPDX-License-Identifier: Apache-2.0
// Why a broker was fenced. The controller writes it into a tagged field of the record that fences, which
// Apache Kafka and older releases skip.
#ifndef KRAFT_METADATA_FENCE_REASON_H
#define KRAFT_METADATA_FENCE_REASON_H

struct arena;
struct kp_unknown_tags;

// The values are stored in the metadata log: only append.
enum fence_reason {
    FENCE_NONE,            // not fenced, not unfenced yet, or fenced by a controller that gave no reason
    FENCE_SESSION_EXPIRED, // no heartbeat for broker.session.timeout.ms
    FENCE_PROCESS_GONE,    // its address refuses connections
    FENCE_SILENT,          // the controller and another broker both miss it
    FENCE_REQUESTED,       // its heartbeat asked for it
    FENCE_SHUTDOWN,        // it is stopping
    FENCE_RESTARTED,       // a new process has registered in its place
    FENCE_REASON_COUNT
};

const char *fence_reason_name(enum fence_reason reason); // in snake case, for logs and labels
// The reason in the tags of a record; FENCE_NONE if there is none, or one that this release does not know.
enum fence_reason fence_reason_read(const struct kp_unknown_tags *tags);
void fence_reason_write(enum fence_reason reason, struct kp_unknown_tags *tags, struct arena *arena);

#endif
