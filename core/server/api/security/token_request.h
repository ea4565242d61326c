// SPDX-License-Identifier: Apache-2.0
// What the four APIs of delegation tokens share.
#ifndef KRAFT_SERVER_TOKEN_REQUEST_H
#define KRAFT_SERVER_TOKEN_REQUEST_H

#include "core/controller/security/controller_tokens.h"
#include "core/server/request/request.h"

struct token_settings token_request_settings(const struct request *rq);
struct slice token_request_principal(struct request *rq, struct slice type, struct slice name); // "User:name"
struct slice token_request_caller(struct request *rq);
// Only a client that has proven its identity without a token may ask. False: the request has been refused.
bool token_request_admit(struct request *rq);
void token_request_refuse(struct request *rq, enum kafka_error error);
// For a decoded request on a broker.
void token_request_forward(struct request *rq);

#endif
