// SPDX-License-Identifier: Apache-2.0
// Sends many changes of one kind in few requests, and keeps the outcome of each.
//
// The controller syncs its log once for each request, also for one that only validates.
#ifndef KRAFT_TOOLS_ADMIN_BULK_H
#define KRAFT_TOOLS_ADMIN_BULK_H

#include "tools/kraft-admin/session/admin.h"

#define BULK_CHANGES_MAX 200 // in a request: the timeline lists no more of one operation

enum bulk_state {
    BULK_OPEN, // it was not sent, or its request got no answer
    BULK_MADE, // or found valid
    BULK_REFUSED,
};

// Start with `name` and `what`. The name is unique among the changes, and starts the message of a refusal.
struct bulk_change {
    struct slice name;
    const void *what;   // each function that takes a bulk names its type
    const void *answer; // its part of the response, where that function says so
    enum bulk_state state;
    struct admin_result refusal;
};

struct bulk {
    struct bulk_change **changes;
    size_t count;
    bool validate_only;
    bool stops; // no request follows one in which a change was refused
    struct admin_patience patience;
};

struct bulk_size {
    size_t records; // that the controller may write for a change
    size_t bytes;   // of the texts in a change that can be long, without its name
};

struct bulk_api {
    // NULL: every change is small.
    struct bulk_size (*size_of)(const struct bulk_change *c);
    // Sends the changes in one request, and calls bulk_answer for each. Returns 0 or the call's error.
    int (*send)(struct admin *a, const struct bulk *request, int32_t *throttle_ms);
};

// Waits for the quota. Fails only if a request does; no later one is sent then. A refusal is in its change.
struct admin_result bulk_send(struct admin *a, const struct bulk_api *api, const struct bulk *b);

// These two are for a bulk_api. A response need not have the order of its request. NULL: no such change.
struct bulk_change *bulk_find(const struct bulk *request, struct slice name);
void bulk_answer(struct admin *a, struct bulk_change *c, int error, struct slice message); // takes NULL

// A bulk in the command's arena, with a zeroed change for each of `count`.
struct bulk bulk_create(struct admin *a, size_t count);
struct bulk bulk_of_one(struct admin *a, struct slice name, const void *what, bool validate_only);
// The refusals of the changes, followed by `sent`, which is the result of bulk_send.
struct admin_result bulk_failures(const struct bulk *b, struct admin_result sent);
json_t *bulk_names(const struct bulk *b); // a new array

#endif
