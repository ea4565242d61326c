// SPDX-License-Identifier: Apache-2.0
// A snapshot: what one run has found in the cluster.
//
//   _snapshots/NUMBER.TIME.RUN.json   a head, and then the manifest of each topic (series.h); stored last
//   _access/NUMBER.TIME.RUN.json      users, ACLs, quotas and the configs of groups, if there are any
//   _running/RUN.COUNT                while a run is alive
//   _running/RUN.ended                it is not, but a lock has kept its notes
//
// Each part has its own checksum, so damage to one manifest costs no other topic. Where the manifests are
// large, neighbours are compressed together, and share the damage to their frame.
#ifndef KRAFT_TOOLS_ADMIN_SNAPSHOT_H
#define KRAFT_TOOLS_ADMIN_SNAPSHOT_H

#include "tools/kraft-admin/backup/file_list.h"

#define SNAPSHOT_FOLDER "_snapshots/"
#define SNAPSHOT_ACCESS_FOLDER "_access/"

struct snapshot_name {
    int64_t number; // above those that its run found, so that no clock decides the order
    time_ms taken;
    uint32_t run;
    uint64_t bytes; // of its object
};

struct snapshot_list {
    struct snapshot_name *names; // the newest first; by mem_alloc
    size_t count;
};

struct snapshot {
    struct object_store *store;
    struct snapshot_name name;
    json_t *head;
    json_t *topics;      // in the head; for each name [series, position, bytes] of its manifest
    uint64_t head_bytes; // positions count from here, as if nothing were compressed
    uint8_t *window;     // the part of the object that was read last
    uint64_t window_at, window_end;
    struct file_list_reader *lists;
    // The manifests of the frame that was read last, or that is being filled, and the position of the first.
    struct strbuf manifests;
    uint64_t manifests_at;
    // Of one that is being written.
    struct strbuf frames;
    bool is_in_doubt; // its put has failed without a refusal
};

// ---- snapshot.c
struct location_key snapshot_key(const char *folder, const struct snapshot_name *name);
bool snapshot_parse_key(const char *folder, const char *key, struct snapshot_name *out);
struct location_key snapshot_label(const struct snapshot_name *name); // its time, as --at takes it
int snapshot_list(struct object_store *store, struct snapshot_list *out, struct errmsg *why);

// Reads the head. Close it after an error too.
int snapshot_open(struct snapshot *s, struct object_store *store, const struct snapshot_name *name,
                  struct errmsg *why);
void snapshot_close(struct snapshot *s);
void snapshot_share_lists(struct snapshot *s, struct file_list_reader *lists); // with other snapshots
// *out is NULL if the snapshot lacks the topic, or after an error. It may have `damage`.
int snapshot_read_topic(struct snapshot *s, const char *topic, struct series **out, struct errmsg *why);
int snapshot_read_access(const struct snapshot *s, json_t **out, struct errmsg *why); // NULL if it has none
bool snapshot_is_complete(const struct snapshot *s); // its run has not failed in any part
bool snapshot_is_limited(const struct snapshot *s);  // rights or Kafka's brokers have left something out
json_t *snapshot_row(const struct snapshot *s);      // for the output of a command

// Takes over `head`, which has "cluster_id", "features", and the arrays of text "selection", "left_out" and
// "failed".
void snapshot_begin(struct snapshot *s, struct object_store *store, const struct snapshot_name *name,
                    json_t *head);
int snapshot_add_topic(struct snapshot *s, struct series *series,
                       struct errmsg *why); // and narrows the series
int snapshot_store(struct snapshot *s, const json_t *access, struct errmsg *why);

// ---- run_note.c: tells an expiry that files which no manifest lists may be needed

struct run_note {
    struct object_store *store;
    uint32_t run;
    unsigned count;  // of the notes so far
    time_ms written; // the last one
};

// Stores a note if one is due. Call it before the run reads anything, and before each of its puts.
// ERR_TIMEOUT: the last one is so old that an expiry may have ignored it.
int run_note_renew(struct run_note *n, struct errmsg *why);
void run_note_remove(const struct run_note *n);

// What a key says.
struct run_note_name {
    uint32_t run;
    bool is_end;
};
bool run_note_parse_key(const char *key, struct run_note_name *out);
// Sets *alive to the key of a young note whose run has not ended, or to "". `ended` has the numbers of runs
// that are known to have, as its keys, and gets more.
int run_note_find(struct object_store *store, json_t *ended, struct location_key *alive, struct errmsg *why);

#endif
