// SPDX-License-Identifier: Apache-2.0
// The `remote-prefix` file: what a tiered log remembers of the offsets in front of its first segment.
//
//   kraft-remote-prefix 1 CRC      CRC-32C of all later lines, in decimal
//   START END
//   ...                            the epochs, as in leader-epoch-checkpoint
#ifndef KRAFT_STORAGE_REMOTE_PREFIX_H
#define KRAFT_STORAGE_REMOTE_PREFIX_H

#include "storage/format/epoch_cache.h"

#define REMOTE_PREFIX_NAME "remote-prefix"

struct remote_prefix {
    log_offset start;          // the log start is at least this
    log_offset end;            // the records below it were left to the store; 0 none
    struct epoch_cache epochs; // of [start, end)
};

void remote_prefix_format(const struct remote_prefix *prefix, struct strbuf *out); // initializes `out`
// False if the text is damaged. Free out->epochs in either case.
bool remote_prefix_parse(struct slice text, struct remote_prefix *out);

#endif
