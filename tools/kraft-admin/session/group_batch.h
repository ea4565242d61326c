// SPDX-License-Identifier: Apache-2.0
// Requests about many groups at once: each step costs one request for each coordinator.
//
// A group that fails gets a status, and later steps leave it out. The step returns the reasons of all such
// groups. Everything lasts until group_release.
#ifndef KRAFT_TOOLS_ADMIN_GROUP_BATCH_H
#define KRAFT_TOOLS_ADMIN_GROUP_BATCH_H

#include "tools/kraft-admin/session/group_client.h"

#define GROUP_BATCH_MAX 1000 // groups whose offsets are in memory together

struct group_entry {
    const char *id;
    node_id coordinator; // negative until it is found
    bool share;          // it is a share group
    int status;          // ADMIN_OK, or the exit status of the step that failed
    int error;           // the cluster's answer to the last step, as a Kafka error
    bool was_repeated;   // that step was sent more than once
    json_t *answer;      // its element in the response of group_batch_call; may be NULL
    json_t *summary;     // what the command shows of it; at first its row of group_list_all, or NULL
    json_t *described;   // see group_lookup
    json_t *offsets;     // a table with "committed_offset"
    json_t *rows;        // the same in order, after groups_add_lag
    int64_t outside_ms;  // age of the last commit of a consumer that is no member, or -1
};

struct group_batch {
    struct group_entry **at;
    size_t count;
    enum kclient_patience patience; // KCLIENT_INSIST at first
};

// The next GROUP_BATCH_MAX of an array of names, or of rows of group_list_all. It borrows them.
struct group_batch group_batch_next(struct group_client *g, const json_t *groups, size_t *next);
struct group_batch group_batch_of_one(struct group_client *g);           // the client's own group
int group_batch_end_one(struct group_client *g, struct group_batch one); // keeps its coordinator; its status
// Those that have not failed and pass the test, which may be NULL.
struct group_batch group_batch_where(struct group_client *g, struct group_batch batch,
                                     bool (*test)(const struct group_entry *e));
int group_batch_status(struct group_batch batch, int otherwise); // of the last that has failed
struct admin_result group_batch_check(struct group_client *g,
                                      struct group_batch batch); // fails those with an `error`

// An API that takes a list of groups, or of transactional ids if the client is for those.
struct group_api {
    int key, version;
    const char *answers; // the response's array
    const void *(*build)(struct slice *ids, int32_t count, struct arena *arena);
    bool optional; // a coordinator that lacks it answers UNSUPPORTED_VERSION
};
// Sets `answer` and `error`.
struct admin_result group_batch_call(struct group_client *g, struct group_batch batch,
                                     const struct group_api *api);

// Gives each `summary` "rebalances_last_hour" and "rebalances". They are null if the coordinator does not
// tell.
struct admin_result group_batch_add_rebalances(struct group_client *g, struct group_batch batch);

enum commit_detail {
    COMMITS_PLAIN,
    COMMITS_WITH_EPOCHS, // "committed_epoch"
    COMMITS_WITH_AGES,   // "commit_age_ms" where the coordinator tells it, and `outside_ms`
    COMMITS_WITH_RATES,  // those, "read_per_hour", "commit_interval_ms" and "abandoned"
};
// Both set `offsets`. The first leaves refusals in `error`.
struct admin_result group_batch_try_commits(struct group_client *g, struct group_batch batch,
                                            enum commit_detail detail);
struct admin_result group_batch_read_commits(struct group_client *g, struct group_batch batch,
                                             enum commit_detail detail);
json_t *group_batch_rows(struct group_client *g, struct group_batch batch); // an array of all their offsets

#endif
