// SPDX-License-Identifier: Apache-2.0
// Requests about one group: to its coordinator, and to the leaders of its partitions.
//
// Requests and responses are in the protocol's JSON form. Functions take over the request they are given;
// what they hand out belongs to the client until group_release. Those that return an int have
// printed the reason and give an exit status, unless noted.
#ifndef KRAFT_TOOLS_ADMIN_GROUP_CLIENT_H
#define KRAFT_TOOLS_ADMIN_GROUP_CLIENT_H

#include <signal.h>

#include "tools/kraft-admin/session/asking.h"

#define LIST_GROUPS_VERSION 5

struct group_client {
    struct admin *a;
    struct admin_patience patience;           // of its calls; ADMIN_NEEDED at first
    const char *id;                           // group.id
    bool transactional;                       // `id` is a transactional id instead
    bool share;                               // it is a share group
    node_id coordinator;                      // -1 until it is found
    int extra_wait_ms;                        // how long the coordinator may hold the next requests
    const volatile sig_atomic_t *retry_until; // if set, --timeout ends retries only once this is true
    void (*add_tags)(void *request, struct arena *arena); // if set, to each group_call
    json_t *held;                                         // array of all that was handed out
};

// ---- group_client.c
struct admin_result group_open(struct group_client *g,
                               struct admin *a); // for --group; call group_close in any case
void group_close(struct group_client *g);
// The same client for calls with another patience. What it hands out belongs to `g`, and it is not closed.
struct group_client group_with_patience(const struct group_client *g, struct admin_patience patience);
json_t *group_hold(struct group_client *g, json_t *value); // takes over a reference
void group_release(struct group_client *g);                // also resets the arena of the command
bool group_retry(struct group_client *g, int64_t *since_ms);
// For kclient_ask. If that fails with `rc`, group_goes_on says whether to ask again, for `retry_until`.
struct kclient_retries group_retries(struct group_client *g, enum kclient_patience patience);
bool group_goes_on(struct group_client *g, int rc);
// The struct of a request, which borrows from the JSON until group_release. NULL with a->err if that does not
// fit.
const void *group_request(struct group_client *g, int api_key, int version, json_t *request,
                          struct arena *arena);
json_t *group_response(struct group_client *g, const struct kclient_node_call *call); // NULL with a->err
// Calls a broker, or any for -1. Returns 0 or an ERR_ code, and prints nothing.
int group_call_node(struct group_client *g, node_id node, int api_key, int version, json_t *request,
                    json_t **response);
// Calls the coordinator, following it while it moves or loads. Other errors are left in the response.
struct admin_result group_call(struct group_client *g, int api_key, int version, json_t *request,
                               json_t **response);
// The same, but succeeds without a response if the coordinator does not have the API.
struct admin_result group_call_if_served(struct group_client *g, int api_key, int version, json_t *request,
                                         json_t **response);
// One request of an API that takes a single group.
struct group_exchange {
    const char *id;
    node_id coordinator; // negative until it is found
    json_t *request, *response;
};
// group_call for several groups, whose coordinators are asked at once.
struct admin_result group_call_each(struct group_client *g, int api_key, int version,
                                    struct group_exchange *each, size_t count);
int group_error(json_t *response); // its first error code at any depth, or KE_NONE
struct admin_result group_check(struct group_client *g, json_t *response); // fails with that error
// Asks every broker, and lets `take` fill one object from the responses. Begins with group_release.
typedef void group_lister(node_id broker, const json_t *response, json_t *found);
struct admin_result group_list_cluster(struct group_client *g, int api_key, int version, json_t *request,
                                       group_lister *take, json_t **found);
struct admin_result group_list_all(struct group_client *g,
                                   json_t **found); // the groups, by --state and --type
// Appends the names of all groups. ADMIN_OK, or an exit code after printing why some may be missing.
int groups_list_names(struct admin *a, json_t *names);
// A subscription or assignment of the classic protocol from its bytes; NULL if they are not one.
json_t *group_unpack(struct group_client *g, const struct kp_message_type *type, const json_t *bytes);
json_t *group_pack(struct group_client *g, const struct kp_message_type *type, json_t *message);
int64_t group_wall_ms(void);

// ---- group_rows.c
// A table of partitions is an object of rows, each with "topic" and "partition". Adds the row if it is new.
json_t *group_row(json_t *table, const char *topic, int64_t partition);
json_t *group_find_row(const json_t *table, const char *topic, int64_t partition);
void group_put_row(json_t *table, json_t *row);
// The values of an object, ordered by their field `name` and then by "partition".
json_t *group_sorted(struct group_client *g, json_t *table, const char *name);
// The existing partitions, with their "leader", of the topics in a table, or of all for NULL.
struct admin_result group_partitions(struct group_client *g, json_t *table, json_t **out);
// Splits a table into one for each leader, under its id. Rows without a leader are left out and set a->err.
json_t *group_by_leader(struct group_client *g, json_t *table, const json_t *leaders);
// The existing partitions that the --topic NAME[:P,P] options select.
int group_select(struct group_client *g, json_t **out);
int group_committed(struct group_client *g, json_t **out);        // a table with "committed_offset"
int group_committed_epochs(struct group_client *g, json_t **out); // and with "committed_epoch"
// The `topics` of an OffsetDelete request, or of an OffsetCommit request for the rows' "new_offset" and
// "new_epoch".
json_t *group_topics(struct group_client *g, json_t *table);
// Reports each partition of the response to one of those that has an error, and removes it from the table.
int group_check_rows(struct group_client *g, json_t *response, json_t *table);

struct offsets_query {
    const char *into;       // field that receives the offset
    const char *epoch_into; // if set, the field that receives its leader epoch
    const char *rate_into;  // if set, the field that receives its advance per hour, or -1
    const char *wait_into;  // with `from`: the same for the milliseconds that the record has waited at least
    int64_t timestamp;      // of ListOffsets
    bool committed;         // isolation level read_committed
    bool required; // retry, then fail; otherwise the field is left alone where a leader does not answer
    // If set, `into` receives the timestamp of the first record from this field's offset on. Where the leader
    // says that none is left, it becomes false.
    const char *from;
};
// Also takes an array of rows, which may repeat a partition.
struct admin_result group_list_offsets(struct group_client *g, json_t *table,
                                       const struct offsets_query *query);

// ---- reading JSON: what is missing counts as "", -1 or empty
static inline const char *field_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : "";
}
static inline json_int_t field_number(const json_t *object, const char *key)
{
    const json_t *value = json_object_get(object, key);
    return json_is_integer(value) ? json_integer_value(value) : -1;
}
static inline json_t *field_at(const json_t *object, const char *key, size_t index)
{
    return json_array_get(json_object_get(object, key), index);
}

#endif
