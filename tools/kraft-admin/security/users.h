// SPDX-License-Identifier: Apache-2.0
// What other verbs use of kraft-admin users.
#ifndef KRAFT_TOOLS_ADMIN_USERS_H
#define KRAFT_TOOLS_ADMIN_USERS_H

#include "core/protocol/gen/alter_user_scram_credentials_request.h"
#include "core/protocol/gen/describe_user_scram_credentials_response.h"
#include "core/security/scram.h"
#include "tools/kraft-admin/session/bulk.h"

#define USERS_PASSWORD_BYTES_MAX 1024

typedef struct kp_describe_user_scram_credentials_response_describe_user_scram_credentials_result listed_user;
typedef struct kp_describe_user_scram_credentials_response_credential_info listed_credential;
// Without a salted password, it stands for the deletion of the credential.
typedef struct kp_alter_user_scram_credentials_request_scram_credential_upsertion credential_change;

const listed_credential *users_find_credential(const listed_user *user,
                                               enum scram_mechanism mechanism); // takes NULL
bool users_name_is_valid(const char *name);
// The first line of a file, or of standard input if `path` is NULL. 0, or ERR_INVALID with a->err set.
int users_read_password(struct admin *a, const char *path, const char **out);
// Hashes the password into a change that has its name, mechanism and iterations. `now` is the credential that
// it replaces, or NULL.
struct admin_result users_set_password(struct admin *a, credential_change *change, const char *password,
                                       const listed_credential *now);
// bulk_send for changes that are named after their users. `what` is a credential_change. The `answer` is NULL
// if there was nothing to delete. The API cannot validate, so such changes are added to the trial (trial.h).
struct admin_result users_send(struct admin *a, const struct bulk *b);
// Warns of a name that is unlikely to be the one that logs in. `field` is its noun, such as "renewer".
void users_warn_if_void(struct admin *a, const char *field, struct slice name);

#endif
