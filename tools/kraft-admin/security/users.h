// SPDX-License-Identifier: Apache-2.0
// What other verbs use of kraft-admin users.
#ifndef KRAFT_TOOLS_ADMIN_USERS_H
#define KRAFT_TOOLS_ADMIN_USERS_H

#include "core/security/scram.h"
#include "tools/kraft-admin/session/admin.h"

#define USERS_PASSWORD_BYTES_MAX 1024

bool users_name_is_valid(const char *name);
// The first line of a file, or of standard input if `path` is NULL. 0, or ERR_INVALID with a->err set.
int users_read_password(struct admin *a, const char *path, const char **out);
// Sets one credential, or deletes it if `password` is NULL. Adds a row unless there was nothing to delete.
// ADMIN_OK or an exit code.
int users_alter(struct admin *a, struct slice user, enum scram_mechanism mechanism, const char *password,
                int iterations, json_t *rows);
// The delegation tokens that end with the user's last credential, as far as the caller may see them.
int32_t users_count_tokens(struct admin *a, struct slice user);
// Adds that change to the trial (trial.h). ADMIN_OK or an exit code.
int users_try(struct admin *a, struct slice user, enum scram_mechanism mechanism, const char *password,
              int iterations);
// Warns of a name that is unlikely to be the one that logs in. `field` is its noun, such as "renewer".
void users_warn_if_void(struct admin *a, const char *field, struct slice name);

#endif
