// SPDX-License-Identifier: Apache-2.0
// Remembers a node's directories across starts, to notice a new one at the path of a former one.
//
// A start formats an empty path, because that is how a disk is replaced. The mount point of a disk that is
// missing looks the same, so only the operator can tell them apart. The new directory gets the file
// KNOWN_DIRS_NEW_DISK, and is reported until that is deleted or the former disk is mounted over it.
//
// KNOWN_DIRS_NAME, beside the metadata log, has a line "DIRECTORY-ID PATH" for each directory that was seen
// at a path that is still configured, the present ones first. A node with one directory has no such file.
#ifndef KRAFT_STORAGE_KNOWN_DIRS_H
#define KRAFT_STORAGE_KNOWN_DIRS_H

#include "storage/format/meta_properties.h"

#define KNOWN_DIRS_NAME ".kraft-log-dirs"
#define KNOWN_DIRS_NEW_DISK ".kraft-new-disk"

// Marks the new directories, and with `remembers` notes the present ones. After meta_dirs_complete. Blocks.
int known_dirs_update(struct vfs *fs, const struct meta_dirs *dirs, const char *metadata_dir, bool remembers,
                      struct errmsg *msg);
// Whether the directory has the mark. Blocks.
bool known_dirs_is_new_disk(struct vfs *fs, const char *dir);
// When it got the mark; -1 if it has none. Blocks.
int64_t known_dirs_new_disk_ms(struct vfs *fs, const char *dir);
// Deletes the mark. ERR_NOTFOUND: there is none. Blocks.
int known_dirs_accept_disk(struct vfs *fs, const char *dir);

#endif
