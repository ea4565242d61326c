// SPDX-License-Identifier: Apache-2.0
// The controller's decisions about ACLs. A request that locks somebody out (lockout.h) is refused as a whole.
#ifndef KRAFT_CONTROLLER_ACLS_H
#define KRAFT_CONTROLLER_ACLS_H

#include "core/controller/controller.h"
#include "core/protocol/gen/create_acls_request.h"
#include "core/protocol/gen/create_acls_response.h"
#include "core/protocol/gen/delete_acls_request.h"
#include "core/protocol/gen/delete_acls_response.h"

// CreateAcls (30). Creating an ACL that exists succeeds without a record.
void controller_create_acls(struct controller *c, const struct kp_create_acls_request *in,
                            struct kp_create_acls_response *out, struct record_list *records);
// DeleteAcls (31). A filter deletes all of its matches or none.
void controller_delete_acls(struct controller *c, const struct kp_delete_acls_request *in,
                            struct kp_delete_acls_response *out, struct record_list *records);

#define ACL_CIDR_METADATA_VERSION 32 // 4.4-IV1, from which a host may be a CIDR block

#endif
