// SPDX-License-Identifier: Apache-2.0
// Collects what a command writes to one of the standard streams.
#ifndef KRAFT_TOOLS_ADMIN_CAPTURE_H
#define KRAFT_TOOLS_ADMIN_CAPTURE_H

#include <stdio.h>

struct capture {
    FILE *original;
    char *text; // valid after capture_end; the caller frees it
    size_t len;
};

void capture_begin(struct capture *c, FILE **stream);
void capture_end(struct capture *c, FILE **stream);

#endif
