// SPDX-License-Identifier: Apache-2.0
// Gets the files of a restore before they are needed, across partitions and topics.
//
// A store takes a tenth of a second for a file of any small size, and an hourly backup makes many of those.
// So the limit is the bytes that are held: a few large files, or hundreds of small ones.
#ifndef KRAFT_TOOLS_ADMIN_READ_AHEAD_H
#define KRAFT_TOOLS_ADMIN_READ_AHEAD_H

#include "tools/kraft-admin/backup/transfer.h"

struct read_ahead;

// `order` has the series in the order in which their files will probably be needed, and may have NULLs. It
// and the series must outlast the result. Nothing is read before the first call of those below.
struct read_ahead *read_ahead_open(struct object_store *store, struct series *const *order, size_t count);
void read_ahead_close(struct read_ahead *r); // waits for the store; NULL is allowed

// Begins with the first file of a series, unless it has begun.
void read_ahead_begin(struct read_ahead *r, const struct series *s);
// Makes a file of any series the present one, and drops those in front of it. True: it has arrived intact.
bool read_ahead_seek(struct read_ahead *r, const struct series *s, partition_id index,
                     const struct series_file *file);
// Waits for the present file, and fails as a transfer does. The bytes last until another file is sought, and
// keep the caller's changes.
int read_ahead_wait(struct read_ahead *r, uint8_t **bytes, size_t *len, struct errmsg *why);

#endif
