// SPDX-License-Identifier: Apache-2.0
// Which of the rights that were used on this node it would deny after a change of the ACLs or of the default.
#ifndef KRAFT_SECURITY_LOST_RIGHTS_H
#define KRAFT_SECURITY_LOST_RIGHTS_H

#include "core/base/arena.h"
#include "core/protocol/gen/describe_lost_rights_request.h"
#include "core/protocol/gen/describe_lost_rights_response.h"
#include "core/security/authorizer.h"

// The judging runs on an event loop.
#define LOST_RIGHTS_CHANGES_MAX 20000
#define LOST_RIGHTS_MAX 2000 // in one report

typedef struct kp_describe_lost_rights_request lost_rights_question;
typedef struct kp_describe_lost_rights_request_change acl_change;
typedef struct kp_describe_lost_rights_response lost_rights_answer;
typedef struct kp_describe_lost_rights_response_report lost_rights_report;
typedef struct kp_describe_lost_rights_response_right lost_right;

acl_change lost_rights_change(const struct image_acl *acl, bool removes); // borrows the strings
bool lost_rights_is_valid(const lost_rights_question *q);

// For a valid question. A right that `acls` already deny is not lost. The report's node id is left to the
// caller, and its names are as the clients sent them.
lost_rights_report lost_rights_judge(struct authorizer *authorizer, const struct image *acls,
                                     const lost_rights_question *q, struct arena *arena);
// Takes out of a report what the caller may not know.
void lost_rights_screen(lost_rights_report *report, const lost_rights_question *q,
                        const struct request_context *caller);

#endif
