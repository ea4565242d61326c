// SPDX-License-Identifier: Apache-2.0
// Lists the segments in a partition's directory without changing it, unlike log_files.h.
#ifndef KRAFT_STORAGE_SEGMENT_LIST_H
#define KRAFT_STORAGE_SEGMENT_LIST_H

#include "core/base/types.h"
#include "storage/vfs.h"

struct segment_list {
    log_offset *bases;   // ascending
    unsigned count, cap; // used, room
    bool unfinished;     // there are .cleaned or .swap files
};

// Returns the error of the listing. `out` needs segment_list_fini in either case.
int segment_list_read(struct vfs *fs, const char *dir, struct segment_list *out);
void segment_list_fini(struct segment_list *l);

#endif
