// SPDX-License-Identifier: Apache-2.0
// The inside of the mirror service: a source for each mirror, its fetchers, and a copy for each partition
// that this broker leads.
//
//   OPENING --log loaded and cut--> LOCATING --Metadata--> FETCHING <--> ON_DISK
//   FETCHING --out of range--> ASKING --> FETCHING        FETCHING <--> HELD, by the ISR or the disk
//   any --failure--> DELAYED --timer--> LOCATING, or OPENING if the failure was local
//   any --stop, pause--> IDLE --resume--> OPENING         promoted: OPENING, which writes the fork --> IDLE
#ifndef KRAFT_SERVER_MIRROR_PRIV_H
#define KRAFT_SERVER_MIRROR_PRIV_H

#include "core/base/hmap.h"
#include "core/replica_rules/mirror/mirror_rules.h"
#include "core/server/link/partition_key.h"
#include "core/server/mirror/cluster_client.h"
#include "core/server/mirror/mirror_service.h"
#include "core/server/partition/mirror/partition_mirror.h"
#include "core/server/replica_manager/replica_observer.h"

// What a poll has found since the last fetch.
struct source_bounds {
    bool known;
    bool recreated; // the offsets are those of another topic of that name
    log_offset start, end;
    time_ms level_at; // when the source last ended where the copy does; 0 never
};

// A copy's part of a ListOffsets. It is the copy's own while that is ASKING, and otherwise a poll's.
struct source_question {
    struct list_node link; // in a fetcher's `asking` or `asked`, while the answer is wanted
    enum mirror_step asks;
    leader_epoch epoch;                   // of the leader that is asked
    const struct source_fetcher *sent_by; // NULL until a request names it
};

enum copy_state {
    COPY_IDLE,
    COPY_OPENING,
    COPY_LOCATING,
    COPY_FETCHING,
    COPY_ON_DISK,
    COPY_HELD,
    COPY_ASKING,
    COPY_DELAYED,
};

// A mirrored or promoted partition in one local leader epoch.
struct copy {
    struct partition_key key, source_key; // the source's topic id may be zero
    struct mirror_service *service;
    struct mirror_source *source; // NULL if the partition is promoted
    struct partition *partition;  // one reference
    char *topic;                  // its name
    leader_epoch epoch;
    enum copy_state state;
    uint64_t pass; // the last review that wanted it
    struct mirror_position at;
    bool opened;         // `at` describes the log
    uint32_t failures;   // in a row
    uint32_t other_ids;  // answers in a row with another topic id: the first, and those of informants
    broker_id informant; // of the source, to ask next if an answer is in doubt; or CLUSTER_ANY_BROKER
    uint32_t informants_tried;
    struct node_timer timer; // ends HELD and DELAYED
    struct copy_task *task;  // while OPENING or ON_DISK
    struct list_node wait;   // while LOCATING: in a list of those that wait or were asked for
    struct source_question question;

    struct source_fetcher *fetcher; // from Metadata until a failure
    struct list_node member;        // in its `members`
    struct list_node change;        // in its `changed`
    bool in_session;                // the source's fetch session has it
    bool recheck;                   // the connection failed while it was away
    bool brief;                     // it counts in the fetcher's `briefly_away`

    log_offset start;       // where the log start is to move; 0 nowhere
    log_offset unconfirmed; // the high watermark must reach it once `unconfirmed_bytes` more are appended
    size_t unconfirmed_bytes;
    struct source_bounds bounds;
    struct source_bounds polled;          // what a poll has found so far; `level_at` is when it began
    log_offset skipped_from, skipped_end; // as many offsets as the metadata may have yet to count; 0 none

    char *stop;               // why it has stopped; NULL if it has not
    struct written_fork fork; // found by this leader; its offset is -1 until then
    bool owes; // the metadata may lack one of these two, `at.copied`, a skip, or that the cut is done
};

// The copies of one source that one connection fetches.
struct source_fetcher {
    struct list_node link; // in the source's `fetchers`
    struct mirror_source *source;
    struct broker_request fetch, offsets;
    struct list members, changed;
    struct list asking, asked; // for ListOffsets
    size_t fetching;           // members in that state
    size_t briefly_away;       // members that return within milliseconds
    size_t without_id;         // members whose source topic has no id
    int32_t session_id, session_epoch;
    bool session_broken; // a member has gone since the last request
    int32_t bytes_max;   // of a response
    mono_us sent;
    time_ms answered;          // when the last fetch that got a response was sent
    bool overdue;              // it is silent for longer than a long poll
    struct node_timer pause;   // for the throttle or the disk tasks
    bool held_back;            // the throttle has kept it from asking for as long
    struct node_timer silence; // sets `overdue`
};

struct mirror_source {
    struct list_node link; // in the service's `sources`
    struct mirror_service *service;
    char *name;
    int64_t version;
    bool pinned; // the client knows the source's cluster id
    bool paused, keep;
    uint64_t pass;
    struct cluster_client *client;
    struct broker_request metadata;
    mono_us metadata_sent;
    struct list locating, located; // copies that wait for Metadata, and that the request in flight is for
    bool refreshes;                // the next Metadata is for all copies
    struct list fetchers;
    struct hmap copies; // by source_key, if that has an id
    struct throttle throttle;
    mono_us round_trip; // the shortest; 0 none yet
};

struct disk_room {
    mono_us measured;
    int64_t bytes; // that copies may still write
};

struct mirror_service {
    struct replica_observer observer;
    struct broker *broker;
    struct broker_loop *home;
    struct node_loop *loop;
    bool in_use;                // an image has had a mirror; on the thread that applies images
    struct node_task stop_task; // sets `stopped`
    bool stopped;
    const struct image *image; // the newest that matters; one reference. NULL until then, as is what follows
    struct cluster_client *local; // for reports
    struct disk_room *rooms;      // for each log directory
    struct list sources;
    struct list tasks;  // of mirror_sync.h
    struct hmap copies; // by key
    uint64_t pass;      // of the last review
    uint64_t ticks;
    struct node_timer review, tick, report;
    bool reporting;       // a CommitMirror is under way
    size_t waiting_bytes; // of records that disk tasks hold
    struct log_limit warnings;
};

// mirror_service.c
struct copy *mirror__find(struct mirror_service *s, struct uuid topic, partition_id index);
struct copy *mirror__find_named(struct mirror_service *s, struct slice topic, partition_id index);
void mirror__report_soon(struct mirror_service *s);

// mirror_copy.c: the states of a partition
void copy__open(struct copy *c);
void copy__idle(struct copy *c, enum mirror_phase phase);
void copy__proceed(struct copy *c); // fetches, unless something holds it
void copy__retry(struct copy *c, const char *reason);
void copy__stop(struct copy *c, const char *reason);
void copy__take_records(struct copy *c, struct mirror_response *r);
void copy__take_step(struct copy *c, enum mirror_step step, const struct errmsg *why); // any but APPEND
void copy__note(struct copy *c, enum mirror_phase phase, const char *reason);
void copy__follow_start(struct copy *c);

// mirror_source.c: Metadata and ListOffsets
void source__locate(struct mirror_source *s, struct copy *c); // NULL: a refresh of all copies, and a poll
void source__ask(struct source_fetcher *f, struct copy *c, enum mirror_step asks, leader_epoch epoch);

// mirror_bounds.c: the starts and ends of the source, for copies that do not fetch
bool bounds__is_polled(const struct copy *c);
// Begins a poll at the source's leader if the copy needs one. `recreated`: the source has another such topic.
void bounds__poll(struct copy *c, broker_id leader, leader_epoch epoch, bool recreated);
void bounds__take(struct source_fetcher *f, struct copy *c, log_offset offset); // the answer to its question
void bounds__correct(const struct copy *c, struct mirror_status *status);

// mirror_fetcher.c: Fetch
struct source_fetcher *source_fetcher__obtain(struct mirror_source *s, broker_id leader, uint8_t lane);
void source_fetcher__join(struct mirror_source *s, broker_id leader, struct copy *c);
void source_fetcher__leave(struct copy *c);
void source_fetcher__changed(struct copy *c); // its state or position
void source_fetcher__free(struct source_fetcher *f);

static inline time_ms mirror__now(const struct mirror_service *s)
{
    return node_wall(s->broker->node);
}

#endif
