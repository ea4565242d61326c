// SPDX-License-Identifier: Apache-2.0
// Read-only files without a name, which hold downloaded chunks on disk.
//
// Such a file is unlinked before it is written. So no other program sees it in the directory, and its
// space is freed with the last reference, or when the process ends in any way.
#ifndef KRAFT_STORAGE_TIER_CACHE_FILE_H
#define KRAFT_STORAGE_TIER_CACHE_FILE_H

#include "core/base/mutex.h"
#include "storage/vfs.h"

#define CACHE_FILE_NAME ".kraft-cache" // for a moment; a crash may leave it behind, empty

// `naming` is held while the name exists. Blocks.
int cache_file_on_disk(struct vfs *fs, const char *dir, struct mutex *naming, struct slice bytes,
                       struct vfs_file **out, struct errmsg *msg);

#endif
