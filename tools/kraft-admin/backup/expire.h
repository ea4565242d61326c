// SPDX-License-Identifier: Apache-2.0
// What the files of kraft-admin backup expire share.
#ifndef KRAFT_TOOLS_ADMIN_BACKUP_EXPIRE_H
#define KRAFT_TOOLS_ADMIN_BACKUP_EXPIRE_H

#include "tools/kraft-admin/backup/backup.h"

// Its functions return 0 or an ERR_ code with a->err.
struct expiry {
    struct admin *a;
    struct object_store *store;
    struct file_list_reader *lists;
    bool is_dry;
    time_ms now;
    int64_t keep_last;
    time_ms keep_from;
    struct snapshot_list snapshots; // that it has found
    json_t *expired;                // the labels of those that it has deleted
    json_t *gone;                   // their keys, and those of deleted partial manifests
    json_t *last_numbers;           // for each topic, that of the newest snapshot that has it and is kept

    int64_t files, bytes;                   // that it has deleted
    int64_t young_files, young_bytes;       // that no snapshot needs, but that stay for their age
    int64_t locked_snapshots, locked_files; // that were to go
    int64_t versions;                       // deletes that have only hidden their object
    int64_t unprotected_files;              // of the newest snapshot, which are older than `unlocked_at`
    time_ms unlocked_at; // in a locked bucket, when the youngest object that could go was stored; else 0
};

// ERR_BUSY: a lock holds the object.
int expiry_delete(struct expiry *e, const char *key);
int expiry_delete_files(struct expiry *e); // that no snapshot needs any more

#endif
