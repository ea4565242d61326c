// SPDX-License-Identifier: Apache-2.0
// Keeps a broker from using any store but its cluster's, such as an empty mount point or a wrong bucket.
//
// The store holds an object whose name is a random id, and the metadata holds that id. Every put, delete and
// listing looks for the object first, and so does every get that is about to report a missing object.
//
// Until the metadata has an id, the broker takes one that is in the store, or puts a new one there, and sends
// it with its commits; the controller records the first. If the cluster already has remote records, a store
// without an id must hold objects of them. AdoptStore records a new id and names the broker that may put it.
#ifndef KRAFT_SERVER_STORE_IDENTITY_H
#define KRAFT_SERVER_STORE_IDENTITY_H

#include "storage/store/store.h"

struct broker;
struct store_identity;

// Sets b->store to `inner` behind the guard, and b->store_identity. Does nothing if `inner` is NULL.
void store_identity_open(struct broker *b, struct object_store *inner);
void store_identity_close(struct broker *b); // after all calls of the store have returned

// The check by itself. ERR_STATE: it is another store. Blocks.
int store_identity_check(struct store_identity *s, const struct store_call *call, struct errmsg *msg);

// These two give the outcome of the last check that the store answered. Any thread.
uint64_t store_identity_found(struct store_identity *s);                    // 0: none
bool store_identity_is_wrong(struct store_identity *s, struct errmsg *why); // `why` may be NULL

#endif
