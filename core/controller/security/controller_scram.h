// SPDX-License-Identifier: Apache-2.0
// AlterUserScramCredentials (KIP-554): sets and deletes the SCRAM credentials of users.
#ifndef KRAFT_CONTROLLER_SECURITY_CONTROLLER_SCRAM_H
#define KRAFT_CONTROLLER_SECURITY_CONTROLLER_SCRAM_H

#include "core/controller/controller.h"
#include "core/protocol/gen/alter_user_scram_credentials_request.h"
#include "core/protocol/gen/alter_user_scram_credentials_response.h"

// A request may change one credential of each user, and each user gets one result. A change that locks
// somebody out (lockout.h) needs KP_TAG_FORCE. The delegation tokens of a user go with its last credential.
void controller_alter_scram(struct controller *c, const struct kp_alter_user_scram_credentials_request *in,
                            struct kp_alter_user_scram_credentials_response *out,
                            struct record_list *records);
// The same without the tokens, for a trial: it has thousands of steps, and each would search them all.
void controller_change_credentials(struct controller *c,
                                   const struct kp_alter_user_scram_credentials_request *in,
                                   struct kp_alter_user_scram_credentials_response *out,
                                   struct record_list *records);
// Gives every user of the request the same error.
void controller_fail_scram(const struct kp_alter_user_scram_credentials_request *in, int16_t error,
                           struct arena *arena, struct kp_alter_user_scram_credentials_response *out);

#endif
