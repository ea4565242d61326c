// SPDX-License-Identifier: Apache-2.0
// What must hold for a coordinator's shard between two steps: its invariants, and that replaying its records
// gives its state. The simulator and the coordinators' unit tests share these checks.
#ifndef KRAFT_SIM_SHARD_MODEL_H
#define KRAFT_SIM_SHARD_MODEL_H

#include "core/shard/shard.h"

struct shard_model {
    const struct shard_type *type;
    // Appends a line, in any order, for each part of `s` that records store. `live` is the running shard,
    // which may be `s`; it decides what to leave out because it is not stored at the moment.
    void (*describe)(struct shard *s, struct shard *live, struct strbuf *out);
    // The first invariant that `live` breaks, by itself or against `replayed`; NULL: none.
    const char *(*broken_invariant)(struct shard *live, struct shard *replayed);
};
extern const struct shard_model group_model, txn_model, share_model;

// Whether the shard moves its own log start. Otherwise its log is compacted.
static inline bool shard_model_prunes(const struct shard_model *m)
{
    return m == &share_model;
}

// Replays what a running shard has loaded and written, for comparison with it.
struct shard_twin;
struct shard_twin *shard_twin_create(const struct shard_model *m);
void shard_twin_free(struct shard_twin *t); // NULL is allowed
int shard_twin_replay(struct shard_twin *t, const uint8_t *batch, struct errmsg *why);
// ERR_STATE if `live` breaks an invariant, or differs from a replay of all records or of those that are left
// once compaction has removed every old value and every tombstone.
int shard_twin_check(struct shard_twin *t, struct shard *live, struct errmsg *why);

// Makes room as the driver does in a full share, where the shared pattern of `name` pays and is spread over
// many shards.
void shard_model_make_room(const struct shard_model *m, struct shard *s, struct slice name);

// For `describe`: " NAME=VALUE", with unprintable bytes escaped.
void shard_model_add_text(struct strbuf *out, const char *name, struct slice value);

// The part of `group_model` that is about streams groups.
struct consumer_member;
struct streams_group;
void shard_model_describe_streams(const struct streams_group *c, struct strbuf *out);
const char *shard_model_check_threads(const struct consumer_member *a, const struct consumer_member *b);

#endif
