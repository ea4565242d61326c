// SPDX-License-Identifier: Apache-2.0
// Opens a file that the user has named for reading. "-" is standard input.
#ifndef KRAFT_TOOLS_CLI_NAMED_FILE_H
#define KRAFT_TOOLS_CLI_NAMED_FILE_H

#include <stdio.h>

// Like open with O_RDONLY, O_CLOEXEC and `flags`. Standard input can be opened once; after that, errno is
// EBUSY.
int named_file_open(const char *path, int flags);
FILE *named_file_stream(const char *path);

#endif
