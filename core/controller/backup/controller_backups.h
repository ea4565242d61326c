// SPDX-License-Identifier: Apache-2.0
// The controller's decisions about topics that are restored from a backup (core/metadata/backup_restores.h).
#ifndef KRAFT_CONTROLLER_BACKUPS_H
#define KRAFT_CONTROLLER_BACKUPS_H

#include "core/controller/controller.h"

struct kp_restore_backup_request;
struct kp_restore_backup_response;

void controller_restore_backup(struct controller *c, const struct kp_restore_backup_request *in,
                               struct kp_restore_backup_response *out, struct record_list *records);

#endif
