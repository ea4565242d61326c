// SPDX-License-Identifier: Apache-2.0
// Parts of kraft-admin groups that have files of their own.
#ifndef KRAFT_TOOLS_ADMIN_GROUPS_H
#define KRAFT_TOOLS_ADMIN_GROUPS_H

#include "tools/kraft-admin/group_client.h"

#define OFFSET_COMMIT_VERSION 9 // topics by name
#define LEAVE_GROUP_VERSION 4   // several members, static ones too

int groups_list(struct group_client *g);
int groups_describe(struct group_client *g);
int groups_reset_offsets(struct group_client *g);

// The state and "members" of a group of either protocol; *out is NULL if the group does not exist.
int group_lookup(struct group_client *g, json_t **out);

#endif
