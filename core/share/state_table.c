// SPDX-License-Identifier: Apache-2.0
// Keeps the entries of a shard of the share coordinator, and accounts for their memory.
#include "core/share/state_table.h"

#include "core/base/mem.h"
#include "core/metadata/topic_name.h"

#define NAME_PREFIX_BYTES (sizeof(struct uuid) + sizeof(partition_id))
#define ENTRY_OVERHEAD_BYTES 96 // the map's slots and the allocator's headers

static struct slice write_name(uint8_t *name, const struct share_key *key)
{
    memcpy(name, &key->topic_id, sizeof key->topic_id);
    memcpy(name + sizeof key->topic_id, &key->partition, sizeof key->partition);
    memcpy(name + NAME_PREFIX_BYTES, key->group.data, key->group.len);
    return slice_of(name, NAME_PREFIX_BYTES + key->group.len);
}

struct share_key share_entry__key(const struct share_entry *e)
{
    struct share_key key = {.group =
                                slice_of(e->name + NAME_PREFIX_BYTES, e->name_bytes - NAME_PREFIX_BYTES)};
    memcpy(&key.topic_id, e->name, sizeof key.topic_id);
    memcpy(&key.partition, e->name + sizeof key.topic_id, sizeof key.partition);
    return key;
}

int64_t share_entry__bytes(size_t group_bytes, int32_t batches_count)
{
    return (int64_t)(ENTRY_OVERHEAD_BYTES + sizeof(struct share_entry) + NAME_PREFIX_BYTES + group_bytes +
                     (size_t)batches_count * sizeof(struct share_batch));
}

struct share_entry *share_table__find(struct shard *s, const struct share_key *key)
{
    uint8_t *name = arena_alloc(&s->scratch, NAME_PREFIX_BYTES + key->group.len);
    return hmap_get(&share_table_of(s)->entries, write_name(name, key));
}

struct share_entry *share_table__add(struct shard *s, const struct share_key *key)
{
    struct share_table *t = share_table_of(s);
    struct share_entry *e = mem_zalloc(sizeof *e + NAME_PREFIX_BYTES + key->group.len);
    struct slice name = write_name(e->name, key);
    e->name_bytes = (uint32_t)name.len;
    e->state.start = e->initial_start = e->copied_start = SHARE_UNSET;
    e->snapshot_epoch = -1; // so that the first snapshot gets 0
    hmap_put(&t->entries, name, e);
    list_add_tail(&t->order, &e->link);
    s->bytes += share_entry__bytes(key->group.len, 0);
    return e;
}

void share_table__remove(struct shard *s, struct share_entry *e)
{
    s->bytes -= share_entry__bytes(e->name_bytes - NAME_PREFIX_BYTES, e->state.batches_count);
    hmap_remove(&share_table_of(s)->entries, slice_of(e->name, e->name_bytes));
    list_remove(&e->link);
    mem_free((void *)e->state.batches);
    mem_free(e);
}

void share_entry__set(struct shard *s, struct share_entry *e, const struct share_state *state)
{
    const struct share_batch *old = e->state.batches;
    s->bytes += share_entry__bytes(0, state->batches_count) - share_entry__bytes(0, e->state.batches_count);
    e->state = *state;
    e->state.batches =
        state->batches_count > 0 ? mem_dup(state->batches, (size_t)state->batches_count * sizeof *old) : NULL;
    mem_free((void *)old);
}

struct share_state share_entry__updated(struct shard *s, const struct share_entry *e,
                                        const struct share_state *update)
{
    struct share_state next = e->state;
    if (update->leader_epoch > next.leader_epoch)
        next.leader_epoch = update->leader_epoch;
    if (update->start != SHARE_UNSET)
        next.start = update->start;
    next.complete = update->complete;
    struct share_batches merged = share_batches_merge(share_state_batches(&e->state),
                                                      share_state_batches(update), next.start, &s->scratch);
    next.batches = merged.items;
    next.batches_count = merged.count;
    return next;
}

static struct shard *create(void)
{
    struct share_table *t = mem_zalloc(sizeof *t);
    shard_init(&t->shard);
    hmap_init_for_peers(&t->entries, HMAP_SLICE);
    list_init(&t->order);
    return &t->shard;
}

static void destroy(struct shard *s)
{
    struct share_table *t = share_table_of(s);
    for (struct list_node *n; (n = list_pop(&t->order));)
        share_table__remove(s, LIST_ENTRY(n, struct share_entry, link));
    hmap_fini(&t->entries);
    shard_fini(s);
    mem_free(t);
}

const struct shard_type share_shard_type = {
    .name = "share",
    .topic = TOPIC_SHARE_GROUP_STATE,
    .use = BUDGET_GROUPS,
    .create = create,
    .destroy = destroy,
    .replay = share_records__replay,
    .activate = share_upkeep__activate,
    .image_changed = share_upkeep__image_changed,
};
