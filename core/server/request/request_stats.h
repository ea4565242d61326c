// SPDX-License-Identifier: Apache-2.0
// Counts the requests and connections of one loop. Exists only on nodes with an HTTP listener.
//
// Only the loop writes, and any thread may read. Times have the resolution of a turn: requests that began and
// ended together are recorded as one run, so the clock is read per turn and not per request.
#ifndef KRAFT_SERVER_REQUEST_STATS_H
#define KRAFT_SERVER_REQUEST_STATS_H

#include "core/base/metrics.h"
#include "core/protocol/gen/errors.h"
#include "core/server/request/request.h"

#define STATS_VERSIONS 32 // more than any API has
#define STATS_ERRORS (KAFKA_ERROR_MAX - KAFKA_ERROR_MIN + 1)
#define STATS_RUNS 32           // recorded together
#define STATS_SOFTWARE_MAX 128  // clients choose these names; further ones count as unknown
#define STATS_SOFTWARE_BYTES 48 // of a name or a version

// A kind of request is an API's slot or one of these, which are counted in addition to Fetch.
enum { KIND_FETCH_CONSUMER = REQUEST_APIS_MAX, KIND_FETCH_FOLLOWER, REQUEST_KINDS };

enum request_stage {
    STAGE_TOTAL,          // from the turn that read it until its response is handed to the socket
    STAGE_LOCAL,          // its last turn
    STAGE_REMOTE,         // waiting for records, replicas, the disk or another node
    STAGE_RESPONSE_QUEUE, // waiting for earlier responses of the connection
    STAGE_THROTTLE,       // the delay that a quota imposes afterwards
    REQUEST_STAGES
};

struct kind_stats {
    _Atomic uint64_t versions[STATS_VERSIONS];      // requests
    _Atomic uint64_t errors[STATS_ERRORS];          // by code, from KAFKA_ERROR_MIN
    struct metric_histogram stages[REQUEST_STAGES]; // microseconds
};

struct request_run {
    struct request_times times;
    mono_us ended;
    int32_t throttle_ms;
    int16_t api_key, version;
    uint32_t count;
};

// The connections of one listener that name the same client software.
struct client_software {
    struct list_node link;
    const char *listener;
    char name[STATS_SOFTWARE_BYTES], version[STATS_SOFTWARE_BYTES];
    int64_t connections;
};

struct request_stats {
    struct kind_stats *_Atomic kinds[REQUEST_KINDS]; // NULL before the first request
    _Atomic uint64_t unanswered[REQUEST_APIS_MAX];   // by slot
    struct request_run runs[STATS_RUNS];             // not recorded yet
    unsigned runs_count;
    struct mutex lock;    // guards `software`
    struct list software; // of client_software
    unsigned software_count;
};

void request_stats_init(struct request_stats *s);
void request_stats_fini(struct request_stats *s);
struct kind_stats *request_stats_kind(struct request_stats *s, int kind); // creates it if necessary

void request_stats_error(struct request *rq, int16_t error); // also for the client's row

// These need rq->loop->stats.
void request_stats_begin(struct request *rq);
void request_stats_end(struct request *rq);
void request_stats_flush(struct request_loop *l); // at the end of a turn

// Counts the connection under this software from now on; a null name is "unknown".
void request_stats_connect(struct request_conn *c, struct slice name, struct slice version);
void request_stats_disconnect(struct request_conn *c);

#endif
