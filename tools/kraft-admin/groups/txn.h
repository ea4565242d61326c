// SPDX-License-Identifier: Apache-2.0
// What the files of kraft-admin txn share. Results and ownership are as in group_client.h.
#ifndef KRAFT_ADMIN_TXN_H
#define KRAFT_ADMIN_TXN_H

#include "tools/kraft-admin/session/group_client.h"

// All transactional ids that pass the command's filters, as an object of rows. Begins with group_release.
struct admin_result txn_find_all(struct group_client *g, json_t **found);
// The document of `txn describe`; NULL if the id is unknown.
int txn_lookup(struct group_client *g, const char *id, json_t **txn);
// The same for an array of ids, in an object. One that fails has its exit status there, as a number.
struct admin_result txn_lookup_all(struct group_client *g, const json_t *ids, json_t **out);
void txn_set_age(json_t *row, int64_t since); // sets "open_ms" and "open_for"; to null if `since` is negative

// The rows of `txn blockers` for a table of partitions, as far as they can be found. May call group_release.
json_t *txn_open_in(struct group_client *g, json_t *table);
int txn_blockers(struct group_client *g);
int txn_abort_hanging(struct group_client *g);
// Adds to the impact report what the abort of this open transaction, from txn_lookup, destroys.
void txn_preview_abort(struct group_client *g, const json_t *txn);

#endif
