// SPDX-License-Identifier: Apache-2.0
// Checks the files that a configuration names, and what its directories say about themselves.
#include "tools/kraft-server/start_checks.h"

#include "core/server/server.h"
#include "net/certificates.h"
#include "net/sasl/posix.h"
#include "raft/format.h"

int start_check_secrets(const struct server_config *c, struct log_sink *warnings, struct errmsg *msg)
{
    struct tls_provider *tls;
    int err = certificates_load(c, warnings, &tls, msg);
    certificates_free(tls);
    struct server_opts o = {.config = c, .log = warnings, .sasl = sasl_posix()};
    return err ? err : server_check_sasl(&o, msg);
}

int start_check_directories(const struct server_config *c, const struct meta_dirs *dirs, struct errmsg *msg)
{
    int err = meta_dirs_check(dirs, c->metadata_log_dir, c->id, NULL, msg);
    if (err == 0 && c->is_controller)
        err = raft_format_check_place(vfs_posix(), c->log_dirs, c->log_dirs_count, c->metadata_log_dir, msg);
    return err;
}
