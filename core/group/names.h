// SPDX-License-Identifier: Apache-2.0
// Owned strings and sets of names.
#ifndef KRAFT_GROUP_NAMES_H
#define KRAFT_GROUP_NAMES_H

#include "core/base/slice.h"

// Replaces an owned, nullable string with a copy of `value`. Returns whether it changed.
bool text_set(struct slice *text, struct slice value);
void text_free(struct slice *text);

// Sorted, without duplicates, in one allocation. Zeroed, it is empty.
struct name_set {
    struct slice *names; // followed by their bytes
    int32_t count;
    size_t bytes;  // of the allocation
    uint64_t hash; // of all names; 0 when empty
};

// Replaces the contents with copies of `names`. Returns whether the set changed.
bool name_set_assign(struct name_set *set, const struct slice *names, int32_t count);
size_t name_set_bytes(const struct slice *names, int32_t count); // that a set of these names takes
bool name_set_equal(const struct name_set *a, const struct name_set *b);
void name_set_free(struct name_set *set);
bool name_set_has(const struct name_set *set, struct slice name);

#endif
