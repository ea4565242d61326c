// SPDX-License-Identifier: Apache-2.0
// The topology of a streams application, and the tasks and internal topics that follow from it.
//
// A subtopology has one task for each partition of its largest input. A changelog has as many partitions as
// its subtopology has tasks. A repartition topic has the stated number, or else that of the largest input of
// its writers. Co-partitioned topics must agree, which overrides that derived number.
#ifndef KRAFT_GROUP_STREAMS_TOPOLOGY_H
#define KRAFT_GROUP_STREAMS_TOPOLOGY_H

#include "core/base/hmap.h"
#include "core/metadata/image.h"
#include "core/protocol/gen/streams_group_heartbeat_request.h"
#include "core/protocol/gen/streams_group_topology_value.h"

#define TOPOLOGY_BYTES_MAX (1 << 20) // as a record; Kafka's default limit on a batch, so it can move back
#define TOPOLOGY_ITEMS_MAX 10000     // subtopologies and topic references; each derivation visits them all
#define TOPOLOGY_TASKS_MAX 100000    // one assignment of that many still fits in a journal batch

typedef struct kp_streams_group_topology_value_subtopology subtopology;
typedef struct kp_streams_group_topology_value_topic_info internal_topic;

// The codes of a heartbeat's statuses.
enum streams_status {
    STATUS_READY = -1, // is not sent
    STATUS_STALE_TOPOLOGY = 0,
    STATUS_MISSING_SOURCE_TOPICS = 1,
    STATUS_INCORRECTLY_PARTITIONED = 2,
    STATUS_MISSING_INTERNAL_TOPICS = 3,
    STATUS_SHUTDOWN_APPLICATION = 4,
    STATUS_ASSIGNMENT_DELAYED = 5,
    STATUS_MISSING_CLIENT_TAGS = 6,
};

struct topology_topic {
    struct slice name;
    const internal_topic *internal; // how to create it; NULL if it is not the application's own
    bool is_source, is_repartition;
    int32_t reader;     // the subtopology that reads it; -1: none
    int32_t existing;   // its partitions in the image; 0: it is missing
    int32_t partitions; // that it should have
    bool is_settled;    // `partitions` is stated, or exists and fits a writer
};

struct topology {
    struct arena arena;                           // holds everything below
    struct slice encoded;                         // `value` as a record
    struct kp_streams_group_topology_value value; // subtopologies are sorted by id, and known by their place
    struct topology_topic *topics;                // each name once
    int32_t topics_count;
    struct hmap by_name; // name -> struct topology_topic

    // Results of topology_resolve.
    int32_t *tasks; // of each subtopology
    int64_t tasks_count;
    int64_t hash; // of the topics' ids and partition counts
    enum streams_status status;
    struct errmsg detail; // explains `status`
    bool is_invalid;      // no topics could make it ready
};

// Needs no state. Returns why a client may not submit this topology, in `arena`, or NULL.
const char *topology_check(const struct kp_streams_group_heartbeat_request_topology *in, struct arena *arena);
struct topology *topology_from_request(const struct kp_streams_group_heartbeat_request_topology *in);
struct topology *topology_from_record(const struct kp_streams_group_topology_value *in);
void topology_free(struct topology *t); // NULL is allowed
int64_t topology_bytes(const struct topology *t);

void topology_resolve(struct topology *t, const struct image *image);
int32_t topology_find(const struct topology *t, struct slice subtopology_id); // its place, or -1
int32_t topology_reader_of(const struct topology *t, struct slice topic);     // the same
void topology_read_topics(const struct topology *t, struct hmap *names);      // adds them as keys

static inline int32_t subtopology_inputs(const subtopology *s)
{
    return s->source_topics_count + s->repartition_source_topics_count;
}

static inline struct slice subtopology_input(const subtopology *s, int32_t i)
{
    return i < s->source_topics_count ? s->source_topics[i]
                                      : s->repartition_source_topics[i - s->source_topics_count].name;
}

static inline bool topology_must_create(const struct topology_topic *topic)
{
    return topic->internal && topic->existing == 0;
}

#endif
