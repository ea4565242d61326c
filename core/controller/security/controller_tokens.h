// SPDX-License-Identifier: Apache-2.0
// Creates, renews and removes delegation tokens (KIP-48).
#ifndef KRAFT_CONTROLLER_SECURITY_CONTROLLER_TOKENS_H
#define KRAFT_CONTROLLER_SECURITY_CONTROLLER_TOKENS_H

#include "core/base/hmap.h"
#include "core/controller/controller.h"
#include "core/protocol/gen/errors.h"
#include "core/security/delegation_token.h"

// Every node keeps every token in memory, and any user can create them.
#define TOKENS_MAX 20000
#define TOKENS_PER_REQUESTER_MAX 5000
#define TOKEN_RENEWERS_MAX 100
#define TOKEN_NAMES_BYTES_MAX 4096 // of the owner, the requester and the renewers together

// Completes `token`, whose principals the caller has set. It has checked their size and the right to ask.
enum kafka_error controller_create_token(struct controller *c, const struct token_settings *settings,
                                         int64_t max_lifetime_ms, struct kp_delegation_token_record *token,
                                         struct record_list *records);

struct token_change {
    bool renew;             // else it is ExpireDelegationToken
    struct slice principal; // who asks
    struct slice hmac;      // names the token
    int64_t period_ms;      // from now to the new expiry. Negative: the longest renewal, or removal
    bool any_token;         // who asks need not be the owner or a renewer
};
enum kafka_error controller_change_token(struct controller *c, const struct token_settings *settings,
                                         const struct token_change *change, time_ms *expires,
                                         struct record_list *records);

// Removes the tokens that one of the users, a set of names, owns or has requested and so knows the password
// of. False: they do not fit into the batch.
bool controller_end_tokens_of(struct controller *c, const struct hmap *users, struct record_list *records);

// Removes expired tokens. True: more are left than fit into one batch.
bool controller_sweep_tokens(struct controller *c, struct record_list *records);

#endif
