// SPDX-License-Identifier: Apache-2.0
// Parses max.connections.per.ip.overrides.
#include "core/config/connection_overrides.h"

#include "core/config/check.h"

bool connection_override_parse(struct slice element, struct slice *host, int64_t *count)
{
    const uint8_t *colon = element.len > 0 ? memrchr(element.data, ':', element.len) : NULL;
    if (!colon)
        return false;
    size_t at = (size_t)(colon - element.data);
    *host = config_trim(slice_of(element.data, at));
    if (host->len > 2 && host->data[0] == '[' && host->data[host->len - 1] == ']')
        *host = slice_of(host->data + 1, host->len - 2);
    return host->len > 0 && config_read_long(slice_of(colon + 1, element.len - at - 1), count) && *count >= 0;
}

int connection_overrides_check(struct slice list, struct errmsg *msg)
{
    struct slice element, host;
    int64_t count;
    while (config_list_next(&list, &element))
        if (!connection_override_parse(element, &host, &count))
            return err_set(msg, ERR_INVALID,
                           CONNECTION_OVERRIDES_KEY
                           " takes HOST:COUNT, such as 192.0.2.1:100, not '" SLICE_FMT "'",
                           SLICE_ARG(element));
    return 0;
}
