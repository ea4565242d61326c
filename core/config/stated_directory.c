// SPDX-License-Identifier: Apache-2.0
// Looks for a key that names the directory of a node's records and metadata.
#include "core/config/stated_directory.h"

#include "core/config/check.h"

static bool is_set(const struct server_config *c, const char *key)
{
    return config_trim(config_values_get(&c->values, key)).len > 0;
}

int stated_directory_check(const struct server_config *c, struct errmsg *msg)
{
    if (is_set(c, "log.dirs") || is_set(c, "log.dir") || (!c->is_broker && is_set(c, "metadata.log.dir")))
        return 0;
    return err_set(msg, ERR_INVALID,
                   "log.dirs is not set, and a reboot can empty the default, %s: set log.dirs to a directory "
                   "on a persistent disk, such as /var/lib/kraft",
                   c->log_dirs[0]);
}
