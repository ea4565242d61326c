// SPDX-License-Identifier: Apache-2.0
// Share sessions: the partitions that a member of a share group fetches from this broker.
//
// A session belongs to a group and member, and ends with the connection that opened it. One request uses it
// at a time, between share_session_begin and share_session_end, and needs no lock for its items.
//
// When the table or the memory is full, the user who holds the most loses a session to one who holds less.
#ifndef KRAFT_SERVER_SHARE_SESSION_H
#define KRAFT_SERVER_SHARE_SESSION_H

#include "core/server/share/share_partition.h"

#define SHARE_EPOCH_OPEN 0
#define SHARE_EPOCH_CLOSE (-1)
#define SHARE_MEMBER_BYTES_MAX 36 // a UUID in either notation
#define SHARE_SESSION_BUSY (-2)   // no error of the protocol

struct session_item_key {
    struct uuid topic_id;
    partition_id index;
};

struct share_answer;

struct session_item {
    struct list_node link; // in the order of serving
    struct session_item_key key;
    struct fetch_waiter waiter;
    struct share_answer *answer; // in the response under way; NULL none
    int16_t last_error;          // that the member was told
    bool unannounced;            // the next response has it even without records
    bool forgotten;              // it stays while the member holds records of it
    bool active;                 // the request under way fetches from it
    bool queued;                 // and may be in its queue
};

struct share_session {
    struct share_leader *leader;
    struct slice group, member; // in `key`
    window_holder holder;
    struct list items;
    struct hmap by_key;      // struct session_item_key -> item
    uint64_t user;           // hash of the principal that opened it
    _Atomic int64_t charged; // to the memory budget; other loops read it
    int64_t credit;          // what sessions that gave way to the request under way will free

    struct share_session_stripe *stripe; // its lock guards the next four
    int32_t epoch;                       // of the next request
    bool busy;                           // a request uses it
    atomic_bool closed;                  // it has left the table
    bool releases;                       // its end releases the member's records

    struct node_loop *home;     // of its connection
    struct request_watch watch; // on that connection
    struct node_task disposal;  // on the home loop
    uint8_t key[];              // the member id's length, the member id, the group
};

// Opens, continues or closes the session by the request's epoch. Opening replaces an older session, whose
// records the member keeps. After closing, the caller releases the records. Errors: SHARE_SESSION_NOT_FOUND,
// INVALID_SHARE_SESSION_EPOCH, SHARE_SESSION_LIMIT_REACHED; SHARE_SESSION_BUSY: try again later.
int16_t share_session_begin(struct request *rq, struct slice group, struct slice member, int32_t epoch,
                            struct share_session **out);
void share_session_end(struct share_session *s);
// While it is in use. Its records are released at share_session_end.
void share_session_close(struct share_session *s);

struct session_item *share_session_find(const struct share_session *s, struct uuid topic_id,
                                        partition_id index);
// Finds or adds an item. NULL if the memory budget is used up.
struct session_item *share_session_add(struct share_session *s, struct uuid topic_id, partition_id index);
void share_session_remove(struct share_session *s, struct session_item *item);

#endif
