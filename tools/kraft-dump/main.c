// SPDX-License-Identifier: Apache-2.0
// kraft-dump: shows what is in the files and frames of a cluster.
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "tools/cli/terminal.h"
#include "tools/kraft-dump/dump.h"

static const struct args_command *const commands[] = {&dump_log.command, &dump_metadata.command,
                                                      &dump_wire.command, NULL};
static const struct args_program program = {
    .name = "kraft-dump",
    .purpose = "decode log files, metadata and protocol messages",
    .commands = commands,
    .footer = "Exit status: 0 success, 1 damaged or unknown input, 2 bad command line, 3 I/O error.",
};

// What was shown counts when it is written: a full disk must not leave half of it behind a good exit status.
static int finish(int status)
{
    errno = 0;
    if (fflush(stdout) == 0 && !ferror(stdout))
        return status;
    fprintf(stderr, "kraft-dump: the output cannot be written: %s\n",
            errno ? strerror(errno) : "some of it is lost");
    return DUMP_IO;
}

int main(int argc, char **argv)
{
    struct args args;
    terminal_guard();
    int status = args_parse(&args, &program, argc, argv);
    return finish(status == ARGS_RUN ? ((const struct dump_command *)args.command)->run(&args) : status);
}
