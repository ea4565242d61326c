// SPDX-License-Identifier: Apache-2.0
// The part of `kraft-format adopt` that checks and converts a node's directories. It makes no system calls.
#ifndef KRAFT_TOOLS_FORMAT_ADOPT_H
#define KRAFT_TOOLS_FORMAT_ADOPT_H

#include "core/config/server_config.h"
#include "storage/convert/log_convert.h"
#include "tools/migration/findings.h"

struct adopt_options {
    struct convert_options convert; // the disk, and how to write segments
    bool dry_run;                   // change nothing
    const char *const *topics;      // read only the logs of these
    unsigned topics_count;          // of them; 0: all
    // Called with convert.data before `bytes` are read for a purpose such as "converting". May be NULL.
    void (*begin)(void *data, const char *purpose, uint64_t bytes);
    FILE *out; // takes a line for each directory and each converted partition
};

struct adopt_result {
    unsigned partitions; // that were converted, or would be in a dry run
    bool in_use;         // a dry run found the node running
};

// Adds to `f` what is in the way, and converts the logs unless that includes a blocker. Returns an error only
// if the disk failed. After any error or crash, Apache Kafka can run on the directories and a second call
// completes the work.
int adopt_directories(const struct adopt_options *o, const struct server_config *c, struct findings *f,
                      struct adopt_result *result, struct errmsg *msg);

#endif
