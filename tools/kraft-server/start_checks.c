// SPDX-License-Identifier: Apache-2.0
// Checks the files that a configuration names, and what its directories say about themselves.
#include "tools/kraft-server/start_checks.h"

#include <time.h>

#include "core/server/server.h"
#include "net/certificates.h"
#include "net/sasl/posix.h"
#include "raft/format.h"

static int check_secrets(const struct server_opts *o, struct chain_period *period, struct errmsg *msg)
{
    struct tls_provider *tls;
    int err = certificates_load(o->config, o->log, &tls, msg);
    *period = certificates_period(tls);
    certificates_free(tls);
    return err ? err : server_check_sasl(o, msg);
}

int start_check_secrets(const struct server_config *c, struct log_sink *warnings, struct errmsg *msg)
{
    const struct server_opts o = {.config = c, .log = warnings, .sasl = sasl_posix()};
    return check_secrets(&o, &(struct chain_period){0}, msg);
}

int start_check_secrets_now(const struct server_config *c, struct chain_period *period, struct errmsg *msg)
{
    const struct server_opts o = {
        .config = c, .sasl = sasl_posix(), .trial_start = (time_ms)time(NULL) * 1000};
    return check_secrets(&o, period, msg);
}

int start_check_directories(const struct server_config *c, const struct meta_dirs *dirs, struct errmsg *msg)
{
    int err = meta_dirs_check(dirs, c->metadata_log_dir, c->id, NULL, msg);
    if (err == 0 && c->is_controller)
        err = raft_format_check_place(vfs_posix(), c->log_dirs, c->log_dirs_count, c->metadata_log_dir, msg);
    return err;
}
