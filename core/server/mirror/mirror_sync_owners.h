// SPDX-License-Identifier: Apache-2.0
// Whose value counts, where a config or a group's offset differs from the source's. Pure decisions.
//
// Clocks of two clusters cannot be compared. So each side's value is compared with what it was when the
// mirror last looked, and a local value gives way only to one that has changed later.
#ifndef KRAFT_SERVER_MIRROR_SYNC_OWNERS_H
#define KRAFT_SERVER_MIRROR_SYNC_OWNERS_H

#include "core/metadata/mirror/seen_configs.h"
#include "core/protocol/copied_offset.h"

// ---- offsets

#define SYNC_READER_QUIET_MS 10000 // until then, whoever has committed on a copy may still be reading it

struct sync_offset {
    log_offset offset; // -1 none
    struct offset_origin origin;
    int64_t age_ms; // of a commit on a copy
};
// `log_end` is the copy's. `reversed`: the source was a copy of this topic before.
bool sync_offset_gives_way(const struct sync_offset *local, const struct sync_offset *source,
                           log_offset log_end, bool reversed);

// ---- configs

// Whether the local value is replaced. If both have changed, it stays unless `source_first` is set.
bool sync_config_gives_way(struct seen_config now, struct seen_config before, bool source_first);
// Whether a local value that stays is one for the other cluster to take once it follows again. `reversed`:
// `before` is from the time when this cluster was the source.
bool sync_config_is_unsent(struct seen_config now, struct seen_config before, bool reversed);

#endif
