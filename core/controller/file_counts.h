// SPDX-License-Identifier: Apache-2.0
// What the nodes' files say of a count of replicas that the whole cluster must share.
//
// Each node registers the counts that its file states (core/metadata/node_features.h), so every controller
// comes to the same result.
#ifndef KRAFT_CONTROLLER_FILE_COUNTS_H
#define KRAFT_CONTROLLER_FILE_COUNTS_H

#include "core/metadata/image.h"

// One key, in the files of the brokers or in those of the controllers.
struct file_counts {
    int32_t highest; // 0: no file states it
    bool has_silent; // some file does not
};

int32_t file_count_of(const struct image_broker *b, const char *feature); // 0: its file does not state it
struct file_counts file_counts_of_brokers(const struct image *img, const char *feature);
// `own` is the count in the active controller's file, which may not be registered yet; 0 if there is none.
struct file_counts file_counts_of_controllers(const struct image *img, const char *feature, int32_t own);

// The count that the operator has chosen, which is the highest; 0 if the default applies.
//
// A node may join with a sample file that was written for a lone node, and its low count would weaken every
// topic. So a count that is at most `weak` applies only once all brokers or all controllers state the key.
int32_t file_counts_choice(struct file_counts brokers, struct file_counts controllers, int32_t weak);

#endif
