// SPDX-License-Identifier: Apache-2.0
// Calls all brokers at once, so that a step takes one round trip in a cluster of any size.
//
// All memory is in the command's arena. Functions return 0 or an ERR_ code with a->err, and print nothing.
#ifndef KRAFT_TOOLS_ADMIN_FAN_OUT_H
#define KRAFT_TOOLS_ADMIN_FAN_OUT_H

#include "tools/kraft-admin/session/admin.h"

// It lasts until the client is used in another way. Arrays are in the order of a->client->brokers.
struct fan_out {
    struct admin *a;
    size_t count; // above 0
};

int fan_out_open(struct fan_out *f, struct admin *a);
void **fan_out_repeat(const struct fan_out *f, void *request); // for each broker; it may be NULL
// A broker whose request is NULL has no response either. The version -1 is the highest of both sides.
int fan_out_call(const struct fan_out *f, int api_key, int version, void **requests, void ***responses);

#endif
