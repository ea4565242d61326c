// SPDX-License-Identifier: Apache-2.0
// The broker key that pauses retention and compaction, on the disks and in the object store alike.
#ifndef KRAFT_CONFIG_CLEANUP_PAUSE_H
#define KRAFT_CONFIG_CLEANUP_PAUSE_H

#define CLEANUP_PAUSED_KEY "kraft.log.cleanup.paused"

#endif
