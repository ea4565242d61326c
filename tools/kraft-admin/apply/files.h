// SPDX-License-Identifier: Apache-2.0
// Finds the files that kraft-admin apply is given, also in folders, and reads them.
#ifndef KRAFT_TOOLS_ADMIN_APPLY_FILES_H
#define KRAFT_TOOLS_ADMIN_APPLY_FILES_H

#include "tools/kraft-admin/apply/apply.h"

// In the admin's arena.
struct apply_file {
    const char *path;
    const char *id;               // apply_file_id; NULL for standard input and a broken link
    const char *unread;           // why it was not read, or NULL
    const struct node *documents; // the first that is not empty, or NULL
    struct apply_file *next;
};

// The files of the command line in its order, and those of a folder by name. Each comes once, however many
// paths lead to it. Reports what cannot be read.
const struct apply_file *files_read(struct apply *p);

#endif
