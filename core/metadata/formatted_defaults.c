// SPDX-License-Identifier: Apache-2.0
// Stores and reads the defaults of a new cluster.
#include "core/metadata/formatted_defaults.h"

#include "core/config/check.h"

#define UNDO_MS_ENTRY SLICE_LIT("undo.ms")

int64_t cluster_undo_ms(const struct image *image, struct slice configured)
{
    struct slice text =
        slice_is_null(configured) ? private_state_get(image, PRIVATE_DEFAULTS, UNDO_MS_ENTRY) : configured;
    int64_t ms = 0;
    return !slice_is_null(text) && config_read_long(text, &ms) && ms > 0 ? ms : 0;
}

void formatted_defaults_store(struct record_list *records)
{
    private_state_set(records, PRIVATE_DEFAULTS, UNDO_MS_ENTRY,
                      slice_str(arena_printf(records->arena, "%lld", UNDO_MS_FORMATTED)));
}
