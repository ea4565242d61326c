// SPDX-License-Identifier: Apache-2.0
// How partition leaders and the group coordinator reach the share coordinator, on this broker or another.
//
// The client finds the coordinator in the image and creates its topic if there is none. The calls of a turn
// share requests. A call is repeated while the coordinator moves, loads or cannot be reached, for a bounded
// time.
#ifndef KRAFT_SERVER_SHARE_STATE_CLIENT_H
#define KRAFT_SERVER_SHARE_STATE_CLIENT_H

#include "core/share/state.h"

struct broker_loop;

// About one share partition. The call, its group name and its batches stay valid and unchanged until `done`.
struct share_state_call {
    enum share_state_op op;
    struct share_key key;
    struct share_state state; // in and out, by `op`. Batches that were read are valid only during `done`
    // Called exactly once, on the caller's loop and never inside share_state_send, also when the broker
    // stops. It may free the call or send it again.
    void (*done)(struct share_state_call *call);
    // Out: enum kafka_error. COORDINATOR_NOT_AVAILABLE stands for every failure to get an answer; the change
    // may then be stored all the same.
    int16_t error;
    const char *message; // out: explains `error`; may be NULL; static
};

// On the data loop `loop`. Calls that are under way together are not ordered.
void share_state_send(struct broker_loop *loop, struct share_state_call *call);

#endif
