// SPDX-License-Identifier: Apache-2.0
// Opens the object store and logs where tiered data goes, or why it goes nowhere.
#include "tools/kraft-server/tiering.h"

#include "core/config/store_config.h"
#include "net/s3/s3_store.h"
#include "net/store_open.h"

int tiering_open_store(const struct server_config *config, struct log_sink *log, struct object_store **out,
                       struct errmsg *msg)
{
    *out = NULL;
    if (!config->is_broker || !store_config_is_enabled(&config->values))
        return 0;
    int err = store_open(&config->values, config->id, out, msg);
    if (err == ERR_NOTFOUND)
        log_warn(log, "tier", "all records stay on the local disks", "reason=%s", msg->text);
    else if (err == 0)
        log_info(log, "tier", "using an object store", "location=%s", store_location(*out));
    if (err == 0 && s3_store_ignored(*out))
        log_warn(log, "tier", "settings of AWS's tools are not followed", "reason=%s",
                 s3_store_ignored(*out));
    return err == ERR_NOTFOUND ? 0 : err;
}

struct object_store *tiering_start(const struct server_config *config, struct log_sink *log)
{
    struct object_store *store;
    struct errmsg why;
    if (tiering_open_store(config, log, &store, &why) != 0)
        log_error(log, "tier", "the store's settings are invalid, so all records stay on the local disks",
                  "reason=%s", why.text);
    return store;
}
