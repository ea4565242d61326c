// SPDX-License-Identifier: Apache-2.0
// The command line of kraft-server.
#ifndef KRAFT_TOOLS_SERVER_OPTIONS_H
#define KRAFT_TOOLS_SERVER_OPTIONS_H

#include "tools/cli/args.h"

enum options_verdict {
    OPTIONS_RUN,  // go on
    OPTIONS_DONE, // help or version was printed: exit 0
    OPTIONS_BAD,  // a message was printed: exit 2
};

struct options {
    const char *properties;                  // path of server.properties
    const char *log_file;                    // --log-file; NULL: stderr
    const char *overrides[ARGS_OPTIONS_MAX]; // key=value
    unsigned overrides_count;                // of them
    bool check_config;                       // --check-config
    bool health;                             // --health
    bool disk_replaced;                      // --disk-replaced
    bool debug;                              // --debug
};

enum options_verdict options_parse(int argc, char **argv, struct options *out);

#endif
