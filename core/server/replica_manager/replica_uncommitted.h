// SPDX-License-Identifier: Apache-2.0
// Which cutoff files hold only writes that were never committed or acknowledged, and so expire by themselves.
#ifndef KRAFT_SERVER_REPLICA_UNCOMMITTED_H
#define KRAFT_SERVER_REPLICA_UNCOMMITTED_H

#include "storage/aside/log_aside.h"

struct image;
struct partition;

// False also if that is not certain now. Reads the file, and may load the log. With no lock held.
bool replica_never_acknowledged(struct partition *p, const struct image *image, struct log_dir *dir,
                                const struct aside_item *cutoff);

#endif
