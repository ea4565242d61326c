// SPDX-License-Identifier: Apache-2.0
// The timeline: the latest changes of the cluster, in the private state. Nothing is decided by it.
//
//   timeline/KIND.PAGE  SLOT = a change. Each kind has a ring of its own, in pages that are cheap to copy
//   timeline/counts     KIND = how many were ever written
//   timeline/quorum     what core/server/active/voter_watch.c has last seen
#ifndef KRAFT_CONTROLLER_TIMELINE_H
#define KRAFT_CONTROLLER_TIMELINE_H

#include "core/metadata/private_state.h"

struct kp_describe_history_response;
struct request_context;

enum change_kind {
    TIMELINE_CONFIG,
    TIMELINE_TOPIC,
    TIMELINE_USER,
    TIMELINE_ACL,
    TIMELINE_QUOTA,
    TIMELINE_NODE,
    TIMELINE_DEMOTION,
    TIMELINE_AUTOPILOT,
    TIMELINE_RECORDS,
    TIMELINE_OFFSETS,
    TIMELINE_THROTTLE,
    TIMELINE_KINDS
};

#define TIMELINE_KEPT 500    // of each kind: two rolling restarts of 60 brokers, in about 80 kB
#define TIMELINE_AT_ONCE 200 // of one kind and operation, so that one request does not empty a ring
#define TIMELINE_RECORDS_MAX (TIMELINE_KINDS * (TIMELINE_AT_ONCE + 1))

// What a viewer must be allowed to describe. The numbers are stored.
enum change_scope {
    SCOPE_CLUSTER,
    SCOPE_CLUSTER_CONFIGS,
    SCOPE_TOPIC, // the subject names it, here and below
    SCOPE_TOPIC_CONFIGS,
    SCOPE_GROUP,
    SCOPE_GROUP_CONFIGS,
    SCOPES
};

struct change_author {
    struct slice principal, host, client_id; // each may be null
};

struct timeline_change {
    enum change_kind kind;
    enum change_scope scope;
    time_ms time;
    log_offset event; // its entry in the history (undo/history.h); 0: none
    struct change_author by;
    struct slice subject, what;
    struct slice key, former, value; // of a setting, whose owner `what` names; else null
};

// The changes of one operation. Set the first three, and zero the rest.
struct timeline_draft {
    struct arena *arena;
    time_ms time;
    struct change_author by;
    struct timeline_change *changes; // the first TIMELINE_AT_ONCE of each kind
    uint32_t count, cap;
    uint32_t totals[TIMELINE_KINDS];
};

bool timeline_is_written(const struct image *image); // not while a node runs Apache Kafka

// Adds a change of SCOPE_CLUSTER, which the caller may complete before the next call.
struct timeline_change *timeline_add(struct timeline_draft *d, enum change_kind kind, struct slice subject,
                                     const char *what);
struct timeline_change *timeline_add_of_node(struct timeline_draft *d, enum change_kind kind,
                                             const char *role, node_id id, const char *deed);
// Appends up to `room` records, of which the first gets `offset`. Changes that do not fit are only counted.
void timeline_write(const struct timeline_draft *d, const struct image *image, log_offset offset,
                    uint32_t room, struct record_list *records);

// Fills out->changes with what the viewer may describe. The texts are printable UTF-8, in the arena.
// Rows of the kind "gap" say where changes are missing.
void timeline_describe(const struct image *image, const struct request_context *viewer, time_ms since,
                       time_ms now, struct arena *arena, struct kp_describe_history_response *out);

// Escapes control characters and what is no UTF-8 as \xNN. Beyond `bytes_max`, it ends with "...".
const char *timeline_text(struct slice text, size_t bytes_max, struct arena *arena);

#endif
