// SPDX-License-Identifier: Apache-2.0
// Collects what the metadata does not have, in rounds on a timer, so that no HTTP request causes work
// elsewhere.
//
// A round first asks the active controller and the brokers for a report. Then it asks the partitions' leaders
// what lies behind the offsets that groups have committed, and each voter if no controller answered.
//
// While a console is open, rounds are detailed and cover all replicas and groups; the first of them also
// fetches each broker's time series. Otherwise only this broker reports, and a leader is asked only if its
// answer may have changed.
#ifndef KRAFT_MONITOR_SURVEY_H
#define KRAFT_MONITOR_SURVEY_H

#include "core/base/consumer_lag.h"
#include "core/base/hmap.h"
#include "core/metadata/image.h"
#include "core/console/day_series.h"
#include "core/monitor/problems_query.h"
#include "core/monitor/quorum_query.h"
#include "core/protocol/mirror_report.h"
#include "core/server/health/broker_stats.h"
#include "core/server/health/tier_report.h"
#include "core/server/controller_client/voter_survey.h"

#define HISTORY_POINTS 320 // a little over ten minutes of detailed rounds
#define UNKNOWN (-1)       // of any size, rate, offset or lag

struct monitor;
typedef struct kp_describe_broker_stats_request stats_request;
typedef struct kp_describe_broker_stats_response stats_response;
typedef struct kp_describe_broker_stats_response_dir dir_stats;
typedef struct kp_describe_broker_stats_response_topic topic_stats;
typedef struct kp_describe_broker_stats_response_replica replica_stats;
typedef struct kp_describe_broker_stats_response_group group_stats;
typedef struct kp_describe_broker_stats_response_share_state share_state_stats;
typedef struct kp_describe_broker_stats_response_share_window share_window_stats;

// The sum of those that are known. It saturates, because clients can commit any offset.
static inline int64_t add_known(int64_t a, int64_t b)
{
    if (a < 0 || b < 0)
        return a < 0 ? b : a;
    return a > INT64_MAX - b ? INT64_MAX : a + b;
}

// The sum if both are known.
static inline int64_t add_whole(int64_t a, int64_t b)
{
    return a < 0 || b < 0 ? UNKNOWN : add_known(a, b);
}

static inline int64_t count_groups_left_out(const stats_response *stats)
{
    int64_t count = 0;
    for (int32_t i = 0; i < stats->groups_left_out_count; i++)
        count += stats->groups_left_out[i].count;
    return count;
}

static inline bool is_share_group(const group_stats *g)
{
    return slice_equal_str(g->protocol, "share");
}

struct rates {
    int64_t bytes_in, bytes_out; // per second
    double records_in;
};

// Microseconds; UNKNOWN without requests. A fetch's wait for records does not count.
struct latency {
    int64_t produce_p50, produce_p99, fetch_p99;
};

// A group's position in one partition.
struct offset_lag {
    const struct image_topic *topic; // of the round's image
    partition_id index;
    log_offset committed, end; // `committed` is UNKNOWN where the group should read and has no commit
    int64_t lag, lag_ms, waited_ms;
    struct offset_lag *next; // with the same leader
    int32_t finished;        // of a share group: offsets from `committed` on that do not count as lag
    int64_t read_per_hour, written_per_hour;
    int64_t commit_age_ms, commit_interval_ms; // 0 in a share group
    bool no_records;                           // at most transaction markers are left
    bool abandoned;                            // no member reads the topic
};

struct group_lag {
    const group_stats *stats;
    broker_id coordinator;
    struct offset_lag *offsets; // those of a topic are adjacent
    int32_t offsets_count;
    bool partial;  // its offsets were left out
    bool has_gaps; // partitions without a commit were left out
};

// Whether a partition may hold records whose lag is unknown because the group has no commit in it.
static inline bool is_uncommitted(const struct offset_lag *o)
{
    return o->committed < 0 && o->end != 0;
}

// A share group's position in one partition.
struct share_lag {
    const share_state_stats *state;
    broker_id coordinator; // the share coordinator that has reported it
    struct offset_lag *offset;
    const group_stats *group;         // NULL: not reported
    const struct report *leader;      // NULL: none
    const share_window_stats *window; // NULL: not reported
};

// What lies behind one offset. Groups at the same position share it.
struct backlog {
    struct backlog_key {
        struct uuid topic;
        partition_id index;
        leader_epoch epoch;
        log_offset offset; // INT64_MAX: only the end is wanted
    } key;
    log_offset end;
    int64_t age_ms; // of the first record, when the leader was asked
    int64_t written_per_hour;
    mono_us asked;
    bool no_records;   // at most transaction markers lie between the offset and the end
    int64_t waited_ms; // of the first record, by the leader's clock
};

struct report {
    const struct image_broker *broker;
    bool asked, answered;
    mono_us received;
    stats_response stats;                                 // empty unless answered
    tier_report tier;                                     // decoded from `stats`; may be empty
    const struct kp_describe_problems_response *problems; // the same; NULL if it has none
    struct hmap topics;                                   // id -> topic_stats
    struct rates rates;                                   // since the previous round
    struct latency latency;                               // the same
    struct offset_lag *offsets;                           // in the partitions that it leads
    int32_t offsets_count;
    struct backlog *backlogs; // of those, sorted by key
    int32_t backlogs_count;
};

struct round {
    struct monitor *monitor;
    struct arena arena;
    const struct image *image; // at its start; one reference
    bool detailed;
    bool with_time_series;                             // it asks for the last ten minutes of all
    struct kp_describe_broker_stats_request_day *days; // and for a day of these
    int32_t days_count;
    time_ms time; // of its start
    struct quorum_query quorum;
    struct problems_query problems; // only if the round is detailed
    struct voter_report voters;     // empty unless the round is detailed and no active controller answered
    struct report *reports;         // for each registered broker, by id
    int32_t reports_count;
    struct group_lag *groups;
    int32_t groups_count;
    struct share_lag *shares; // by group, topic and partition
    int32_t shares_count;
    mirrors_report mirrors; // joined; unless the round is detailed, only this broker has reported
    bool shares_complete;   // every share coordinator has listed all that it has
};

struct traffic_point {
    time_ms time;
    struct rates rates; // of the cluster
    struct latency latency;
    bool partial; // an unfenced broker is not in them
};

struct survey {
    struct round *latest, *previous;              // finished ones; empty at first
    struct round *running;                        // NULL between rounds
    bool second_step;                             // it asks for backlogs
    unsigned outstanding;                         // answers that the step waits for
    struct voter_survey *voters;                  // part of the second step; NULL if none is running
    struct node_timer timer;                      // ends the step, or starts the next round
    mono_us watched_until;                        // rounds are detailed until then
    struct hmap peers;                            // broker id -> struct survey_peer
    struct traffic_point history[HISTORY_POINTS]; // a ring
    uint64_t history_count;                       // points ever added
    struct history series;            // of all brokers, topics and groups; empty while no console is open
    struct history own;               // of what this broker leads and coordinates
    struct day day;                   // the same for a day
    struct time_series_source source; // gives both to the consoles
    struct list day_queries;          // calls that wait for a round
    struct {
        mono_us opened, next_try;
        int32_t brokers; // whose past is in `series`
        time_ms time;    // of the round that brought it
    } join;
};

void survey_init(struct monitor *m);
void survey_start(struct monitor *m);
void survey_stop(struct monitor *m);                              // frees everything
bool survey_want_details(struct monitor *m);                      // true: the latest round has them already
struct report *round_report(const struct round *r, broker_id id); // NULL: not registered
// The report of the previous round if rates can be computed from it, else NULL.
const struct report *round_baseline(const struct round *previous, const struct report *now);
double report_exact_rate(const struct report *before, const struct report *now, int64_t growth);
int64_t report_rate(const struct report *before, const struct report *now, int64_t growth);
// Decodes a copy in the round's arena. False unless it is a good response of that broker.
bool round_decode(struct round *r, broker_id id, struct slice body, stats_response *out);
void report_fill(struct report *report, const stats_response *stats, mono_us received);
void survey_answered(struct monitor *m, broker_id id, struct slice body); // null: the request failed

// survey_latency.c: sets the latency of each report, and returns the cluster's.
struct latency round_measure_latency(const struct round *previous, struct round *latest);

// survey_lag.c
void round_list_offsets(struct round *r); // fills `groups` and the reports' `offsets`
void report_add_offset(struct report *leader, struct offset_lag *o);
struct partition_lag offset_lag_facts(const struct offset_lag *o);
struct lag_sum group_lag_sum(const struct group_lag *g);
// The offsets of the group's next topic, from *next on, which it advances. It has none after the last topic.
struct group_lag group_lag_next_topic(const struct group_lag *g, int32_t *next);
struct consumer_lag group_lag_judge(const struct group_lag *g);

// survey_backlogs.c. The request lists the leader's positions that `previous` has no valid answer for.
stats_request round_backlog_request(struct round *r, struct report *leader, const struct round *previous);
void round_take_backlogs(const struct report *leader, const stats_response *response);
void round_measure_lag(const struct round *r); // once the answers are in

// survey_time_series.c
void survey_offer_time_series(struct monitor *m);
bool survey_wants_time_series(const struct monitor *m); // in a detailed round that begins now
int32_t survey_time_series_limit(const struct round *r);
// After a round with time series: fills `series` and `history`, and gives `previous` the brokers' baselines.
void survey_join_time_series(struct monitor *m);

// survey_shares.c: after round_list_offsets, fills `shares` and gives the share groups their offsets.
void round_list_shares(struct round *r);

// survey_peer.c. After true, survey_answered follows in a later turn unless the request is canceled.
bool survey_peer_ask(struct monitor *m, const struct image_broker *broker, const stats_request *request);
void survey_peers_cancel(struct monitor *m); // also frees the peers that are gone, or all after a stop

#endif
