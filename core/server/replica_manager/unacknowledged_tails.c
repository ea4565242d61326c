// SPDX-License-Identifier: Apache-2.0
// Writes the unacknowledged tails of a broker's replicas into its first online log directory, and reads them.
#include "core/server/replica_manager/unacknowledged_tails.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "core/config/check.h"
#include "core/server/replica_manager/replica_internal.h"
#include "storage/layout.h"
#include "storage/small_file.h"

#define KEY_BYTES (UUID_TEXT_BYTES + 12) // with a number and a separator

struct unacknowledged_tails {
    struct arena arena;
    struct hmap by_partition; // "TOPIC-ID/PARTITION" to its struct unacknowledged_tail
};

static int take_entry(void *data, const struct checkpoint_entry *e)
{
    struct unacknowledged_tails *t = data;
    const uint8_t *colon = e->topic.len > 0 ? memchr(e->topic.data, ':', e->topic.len) : NULL;
    size_t digits = colon ? (size_t)(colon - e->topic.data) : 0;
    int64_t epoch;
    if (digits == 0 || !config_read_long(slice_of(e->topic.data, digits), &epoch) || epoch <= 0 ||
        epoch > INT32_MAX)
        return 0;
    struct slice id = slice_of(colon + 1, e->topic.len - digits - 1);
    struct unacknowledged_tail tail = {(leader_epoch)epoch, e->offset};
    (void)hmap_put(&t->by_partition,
                   slice_str(arena_printf(&t->arena, SLICE_FMT "/%d", SLICE_ARG(id), e->partition)),
                   arena_dup(&t->arena, &tail, sizeof tail));
    return 0;
}

static void take_file(struct unacknowledged_tails *t, struct log_dir *dir)
{
    char path[LAYOUT_PATH_BYTES], *bytes = NULL;
    size_t len = 0;
    if (!layout_join(path, log_dir_path(dir), UNACKNOWLEDGED_TAILS_NAME) ||
        small_file_read(log_dir_fs(dir), path, &bytes, &len, NULL) != 0)
        return;
    struct slice text = slice_of(bytes, len);
    if (checkpoint_is_valid(text) && checkpoint_author_of(text) == CHECKPOINT_BY_KRAFT) // it has a checksum
        (void)checkpoint_parse(text, take_entry, t, NULL);
    mem_free(bytes);
    (void)small_file_remove(log_dir_fs(dir), path, NULL);
}

struct unacknowledged_tails *unacknowledged_tails_take(struct replica_manager *m)
{
    struct unacknowledged_tails *t = mem_alloc(sizeof *t);
    arena_init(&t->arena);
    hmap_init(&t->by_partition, HMAP_SLICE);
    for (unsigned i = 0; i < m->dirs_count; i++)
        if (replica_manager_dir_is_online(m, i))
            take_file(t, m->dirs[i].dir);
    return t;
}

void unacknowledged_tails_free(struct unacknowledged_tails *t)
{
    if (!t)
        return;
    hmap_fini(&t->by_partition);
    arena_fini(&t->arena);
    mem_free(t);
}

void unacknowledged_tails_restore_locked(const struct unacknowledged_tails *t, struct partition *p)
{
    MUST_HOLD(&p->lock);
    if (hmap_count(&t->by_partition) == 0)
        return;
    char id[UUID_TEXT_BYTES], key[KEY_BYTES];
    uuid_format(p->topic_id, id);
    (void)snprintf(key, sizeof key, "%s/%d", id, p->index);
    const struct unacknowledged_tail *tail = hmap_get(&t->by_partition, slice_str(key));
    if (tail)
        p->state.unacknowledged = *tail;
}

void unacknowledged_tails_add_locked(struct checkpoint_writer *w, const struct partition *p)
{
    MUST_HOLD(&p->lock);
    const struct partition_state *s = &p->state;
    struct unacknowledged_tail tail = s->unacknowledged;
    if (tail.next_epoch == 0 || tail.next_epoch < s->epoch || tail.from >= s->log_end ||
        s->high_watermark >= s->log_end)
        return;
    char id[UUID_TEXT_BYTES], key[KEY_BYTES];
    uuid_format(p->topic_id, id);
    (void)snprintf(key, sizeof key, "%d:%s", tail.next_epoch, id);
    checkpoint_add(w, key, p->index, tail.from);
}

void unacknowledged_tails_store(struct replica_manager *m, struct checkpoint_writer *w)
{
    unsigned count = w->count, first = 0;
    struct strbuf text;
    checkpoint_end(w, &text);
    while (count > 0 && first < m->dirs_count && !replica_manager_dir_is_online(m, first))
        first++;
    char path[LAYOUT_PATH_BYTES];
    if (count > 0 && first < m->dirs_count &&
        layout_join(path, log_dir_path(m->dirs[first].dir), UNACKNOWLEDGED_TAILS_NAME))
        (void)small_file_write(log_dir_fs(m->dirs[first].dir), path, strbuf_slice(&text), NULL);
    strbuf_fini(&text);
}
