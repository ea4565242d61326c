// SPDX-License-Identifier: Apache-2.0
// Parts of kraft-admin groups that have files of their own.
#ifndef KRAFT_TOOLS_ADMIN_GROUPS_H
#define KRAFT_TOOLS_ADMIN_GROUPS_H

#include "tools/kraft-admin/session/group_batch.h"

#define OFFSET_COMMIT_VERSION 9 // topics by name
#define LEAVE_GROUP_VERSION 4   // several members, static ones too
#define SHARE_GROUP_HEARTBEAT_VERSION 1
#define SHARE_GROUP_DESCRIBE_VERSION 1
#define STREAMS_GROUP_DESCRIBE_VERSION 1
#define SHARE_EPOCH_LEAVE (-1)

int groups_list(struct group_client *g);
int groups_describe(struct group_client *g);
int groups_reset_offsets(struct group_client *g);

// ---- groups_lookup.c
// The state and "members" of a group of any type; *out is NULL if the group does not exist. Sets g->share.
struct admin_result group_lookup(struct group_client *g, json_t **out);
struct admin_result groups_lookup(struct group_client *g,
                                  struct group_batch batch); // sets `described` and `share`
struct admin_result groups_lookup_members(struct group_client *g,
                                          struct group_batch batch); // of those listed as not empty
bool group_has_commits(const struct group_entry *e); // a share group has start offsets instead
// Sets `offsets` for groups of any type.
struct admin_result groups_read_offsets(struct group_client *g, struct group_batch batch,
                                        enum commit_detail detail);

// ---- groups_lag.c
// Adds the lag to each group's `summary`, and sets its `rows`. "lag_partial" marks a sum that lacks some
// partitions, and "uncommitted" lists those with records and without a commit. Both also get "commit_age_ms"
// and "expired", and the rates. The summary gets its outlook, its rebalances, "member_count", and the
// "abandoned_topics" that the sums leave out. A row in which the group stands still gets "stuck".
struct admin_result groups_add_lag(struct group_client *g, struct group_batch batch);
void groups_forget_lag(json_t *group);
// Warns if a consumer that assigns partitions itself has lately committed in the table's partitions, or in
// any for NULL. The coordinator cannot refuse a change for its sake, as it does for members.
int groups_warn_if_in_use(struct group_client *g, const json_t *changed);
void groups_warn_of_use(struct group_client *g, const struct group_entry *e,
                        const json_t *changed);             // by ages
void groups_add_owners(json_t *table, const json_t *group); // a row for each assigned partition

// ---- groups_stuck.c
// Confirms "stuck" and adds "held_by" in the "partitions" of an array of groups. May reset the arena of the
// command.
void groups_find_stuck(struct admin *a, const json_t *groups);
void groups_explain_stuck(const json_t *group); // on standard error

// ---- groups_share.c
// Sets g->share. Only then does the response describe the group, or say why it cannot.
int share_group_describe(struct group_client *g, json_t **response);
// A table with the start offset as "committed_offset", and "lag". Both may be null; "error" then may say why.
int share_group_offsets(struct group_client *g, json_t **out);
struct admin_result share_groups_read_offsets(struct group_client *g, struct group_batch batch);
// Both report what fails, and leave in the table the rows that were changed.
int share_group_reset(struct group_client *g, json_t *table); // to the rows' "new_offset"
int share_group_delete_offsets(struct group_client *g, json_t *table);
// Takes the members of a LeaveGroup request, and gives a response in the form of that API.
int share_group_remove_members(struct group_client *g, json_t *members, json_t **response);
// Adds the records in flight to an array of rows. They stay unknown where the leader does not tell.
struct admin_result share_group_add_windows(struct group_client *g, const json_t *group, json_t *rows);

// ---- groups_streams.c
int streams_group_describe(struct group_client *g, json_t **response); // NULL if the broker lacks the API
// Gives each member's "assignment" the "topicPartitions" that its active tasks read.
struct admin_result streams_groups_add_partitions(struct group_client *g, struct group_batch described);
// An object whose keys are the repartition topics of the topology. It is empty for groups of other types.
int streams_group_repartition_topics(struct group_client *g, json_t **out);
void streams_member_add_tasks(json_t *member, const json_t *described);

#endif
