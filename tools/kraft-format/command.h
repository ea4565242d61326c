// SPDX-License-Identifier: Apache-2.0
// The subcommands of kraft-format. Each defines one struct format_command, which main.c lists.
#ifndef KRAFT_TOOLS_FORMAT_COMMAND_H
#define KRAFT_TOOLS_FORMAT_COMMAND_H

#include "tools/cli/args.h"
#include "tools/kraft-format/format.h"

struct format_command {
    struct args_command args;      // name, options and help
    int (*run)(struct args *args); // returns an enum format_exit
};

extern const struct format_command adopt_command, format_identify_command;

// Reads --config, which is required, and --override into `o`. Returns FORMAT_OK, or FORMAT_USAGE after
// printing the error.
int format_config_options(const struct args *args, struct format_options *o);

extern const struct format_command format_recover_command, format_restore_command;
extern const struct format_command format_rejoin_command, format_export_command;
extern const struct format_command format_abandon_command, format_reclaim_command;

#endif
