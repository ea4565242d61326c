// SPDX-License-Identifier: Apache-2.0
// The command line of kraft-server.
#ifndef KRAFT_TOOLS_SERVER_OPTIONS_H
#define KRAFT_TOOLS_SERVER_OPTIONS_H

#include <sys/types.h>

#include "tools/cli/args.h"

enum { EXIT_OK = 0, EXIT_FAILED = 1, EXIT_USAGE = 2 };

enum options_verdict {
    OPTIONS_RUN,  // go on
    OPTIONS_DONE, // help or version was printed: exit 0
    OPTIONS_BAD,  // a message was printed: exit 2
};

struct dev_options {
    bool enabled;                        // --dev
    int port, console_port;              // of the first node; 0: free ones
    int nodes;                           // 0: not given
    const char *data;                    // NULL: a temporary directory
    const char *apply[ARGS_OPTIONS_MAX]; // files and folders
    unsigned apply_count;                // of them
    const char *program;                 // argv[0]
    pid_t supervisor;                    // in the process of a node
};

struct options {
    const char *properties;                  // path of server.properties
    const char *log_file;                    // --log-file; NULL: stderr
    const char *overrides[ARGS_OPTIONS_MAX]; // key=value
    unsigned overrides_count;                // of them
    bool check_config;                       // --check-config
    bool health;                             // --health
    bool of_container;                       // --health without a file
    bool disk_replaced;                      // --disk-replaced
    bool debug;                              // --debug
    struct dev_options dev;                  // --dev and its options
};

enum options_verdict options_parse(int argc, char **argv, struct options *out);

#endif
