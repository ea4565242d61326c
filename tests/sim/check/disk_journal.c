// SPDX-License-Identifier: Apache-2.0
// Follows the durable records of a journal from its tail. It shares only the format with the product.
#include "tests/sim/check/disk_journal.h"

#include <stdio.h>
#include <stdlib.h>
#include "core/base/assert.h"
#include "core/record/batch.h"
#include "storage/journal/journal_record.h"
#include "storage/layout.h"

#define PATH_BYTES 160
#define HEADER_EVERY 8 // draws

struct search {
    struct disk_journal_log log;
    log_offset offset;
    log_offset from, end; // of the log's entries that follow each other up to here; -1: none
    bool first;           // no entry of the log counts so far
    struct disk_journal_find found;
};

static struct slice durable_file(const struct vfs_faulty *disk, const char *root, const char *name)
{
    char path[PATH_BYTES];
    (void)snprintf(path, sizeof path, "%s/%s", root, name);
    return vfs_faulty_peek(disk, path, true);
}

static void take_entry(struct search *s, const struct journal_entry *e)
{
    if (e->partition != s->log.partition || !slice_equal_str(e->topic, s->log.topic))
        return;
    if (e->kind == JOURNAL_INVALIDATION || !uuid_equal(e->topic_id, s->log.topic_id)) {
        s->found = (struct disk_journal_find){.batch = SLICE_NULL};
        s->end = -1;
        s->first = true;
        return;
    }
    s->found.founds_log |= s->first && e->kind == JOURNAL_FIRST_BATCHES;
    s->first = false;
    for (struct batch_iter it = batch_iter_of(e->batches); batch_iter_next(&it);) {
        if (batch_base_offset(it.batch) != s->end)
            s->from = batch_base_offset(it.batch);
        s->end = batch_next_offset(it.batch);
        if (batch_base_offset(it.batch) <= s->offset && s->offset < s->end && slice_is_null(s->found.batch)) {
            s->found.batch = slice_of(it.batch, it.size);
            s->found.from = s->from;
        }
    }
}

static int by_position(const void *a, const void *b)
{
    const struct journal_record *x = a;
    const struct journal_record *y = b;
    return (x->pos > y->pos) - (x->pos < y->pos);
}

// The records that count, oldest first.
struct chain {
    struct journal_record *records; // malloc'd
    size_t count;
    uint64_t ring_bytes;
    bool is_broken;
};

static struct chain read_chain(const struct vfs_faulty *disk, const char *root)
{
    struct slice file = durable_file(disk, root, JOURNAL_NAME);
    struct journal_header header;
    if (slice_is_null(file))
        return (struct chain){0};
    if (!journal_header_decode(file, &header))
        return (struct chain){.is_broken = true};
    struct slice ring = slice_of(file.data + JOURNAL_BLOCK_BYTES, file.len - JOURNAL_BLOCK_BYTES);
    struct journal_record *all = malloc((ring.len / JOURNAL_RECORD_HEADER_BYTES + 1) * sizeof *all);
    MUST(all != NULL);
    size_t count = 0;
    for (uint64_t at = 0;
         journal_record_find(header, (struct journal_window){0, ring}, &at, ring.len, &all[count]);)
        count++;
    qsort(all, count, sizeof *all, by_position);
    struct chain c = {.records = all, .ring_bytes = header.ring_bytes};
    uint64_t next = count > 0 ? all[count - 1].tail : 0;
    uint64_t end = count > 0 ? journal_record_end(&all[count - 1]) : 0;
    for (size_t i = 0; i < count; i++) {
        if (all[i].follows == next) {
            next = journal_record_end(&all[i]);
            all[c.count++] = all[i];
        }
    }
    c.is_broken = next != end || ring.len != header.ring_bytes;
    return c;
}

struct disk_journal_find disk_journal_find(const struct vfs_faulty *disk, const char *root,
                                           struct disk_journal_log log, log_offset offset)
{
    struct search s = {.log = log, .offset = offset, .end = -1, .first = true, .found.batch = SLICE_NULL};
    struct chain c = read_chain(disk, root);
    for (size_t i = 0; i < c.count; i++)
        for (struct journal_entry e; journal_entry_next(&c.records[i].entries, &e);)
            take_entry(&s, &e);
    free(c.records);
    return s.found;
}

bool disk_journal_draw_byte(const struct vfs_faulty *disk, const char *root, uint64_t draw, size_t *out)
{
    struct chain c = read_chain(disk, root);
    const struct journal_record *r =
        c.count > 0 && draw % HEADER_EVERY != 0 ? &c.records[(draw >> 8) % c.count] : NULL;
    *out =
        r ? JOURNAL_BLOCK_BYTES + r->pos % c.ring_bytes + (draw >> 32) % (journal_record_end(r) - r->pos) : 0;
    free(c.records);
    return c.ring_bytes > 0;
}

bool disk_journal_is_broken(const struct vfs_faulty *disk, const char *root)
{
    struct chain c = read_chain(disk, root);
    free(c.records);
    return c.is_broken;
}
