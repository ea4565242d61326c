// SPDX-License-Identifier: Apache-2.0
// Walks the ring twice: for the newest record, and then from its tail on.
#include "storage/log/journal_scan.h"

#include <stdio.h>

#include "core/base/mem.h"
#include "core/record/batch.h"

#define NAME_BYTES 264 // "TOPIC-N" with its NUL

static void doubt_all(struct journal_scan *s)
{
    LIST_FOR_EACH(it, &s->logs)
    {
        LIST_ENTRY(it, struct journal_log, link)->may_be_void = true;
    }
}

// The records from `pos` on are missing, up to the next one that is taken.
static void note_damage(struct journal_scan *s, uint64_t pos, uint64_t ring_bytes)
{
    if (s->last_void >= pos)
        doubt_all(s);
    if (!s->damage.text[0])
        (void)err_set(&s->damage, ERR_CORRUPT, "it is damaged at byte %llu",
                      (unsigned long long)(JOURNAL_BLOCK_BYTES + pos % ring_bytes));
}

static struct journal_log *obtain_log(struct journal_scan *s, const struct journal_entry *e)
{
    char name[NAME_BYTES];
    size_t len = (size_t)snprintf(name, sizeof name, SLICE_FMT "-%d", SLICE_ARG(e->topic), (int)e->partition);
    struct journal_log *log = hmap_get(&s->by_name, slice_of(name, len));
    if (log)
        return log;
    log = mem_zalloc(sizeof *log + len + 1);
    memcpy(log->name, name, len + 1);
    list_add_tail(&s->logs, &log->link);
    (void)hmap_put(&s->by_name, slice_of(log->name, len), log);
    return log;
}

// Logs that have an offset in the same leader epoch are equal up to there.
static bool continues(const struct journal_entry *before, const struct journal_entry *e)
{
    const uint8_t *last = before->batches.data;
    for (struct batch_iter it = batch_iter_of(before->batches); batch_iter_next(&it);)
        last = it.batch;
    return batch_base_offset(e->batches.data) == batch_next_offset(last) &&
           e->epoch_before == batch_leader_epoch(last);
}

static void add_entry(struct journal_scan *s, const struct journal_entry *e)
{
    struct journal_log *log = obtain_log(s, e);
    if (e->kind == JOURNAL_END || (log->count > 0 && !uuid_equal(log->entries[0].topic_id, e->topic_id)))
        log->count = log->doubted = 0;
    if (log->may_be_void && log->count > 0 && !continues(&log->entries[log->count - 1], e))
        log->doubted = log->count;
    log->may_be_void = false;
    if (e->kind == JOURNAL_END)
        return;
    if (log->count == log->cap) {
        log->cap = log->cap ? 2 * log->cap : 4;
        log->entries = mem_realloc(log->entries, log->cap * sizeof *log->entries);
    }
    log->entries[log->count++] = *e;
}

static bool find_newest(struct journal_header header, struct slice ring, struct journal_record *out)
{
    bool found = false;
    struct journal_record r;
    for (size_t at = 0; journal_record_find(header, ring, &at, &r);)
        if (!found || r.pos > out->pos) {
            *out = r;
            found = true;
        }
    return found;
}

// Takes the records of one lap that lie at or behind *next, which is where the chain has come to.
static void take_lap(struct journal_scan *s, struct journal_header header, struct slice ring, uint64_t lap,
                     uint64_t *next)
{
    struct journal_record r;
    for (size_t at = 0; journal_record_find(header, ring, &at, &r);) {
        if (r.pos / header.ring_bytes != lap || r.pos < *next)
            continue;
        if (r.follows != *next)
            note_damage(s, *next, header.ring_bytes);
        *next = journal_record_end(&r);
        struct journal_entry e;
        while (journal_entry_next(&r.entries, &e))
            add_entry(s, &e);
        if (r.entries.len > 0)
            note_damage(s, r.pos, header.ring_bytes);
    }
}

// Returns where the last record ends; 0 if there is none.
static uint64_t take_records(struct journal_scan *s, struct journal_header header, struct slice ring)
{
    struct journal_record newest;
    if (!find_newest(header, ring, &newest))
        return 0;
    uint64_t next = newest.tail;
    uint64_t lap = newest.pos / header.ring_bytes;
    if (next / header.ring_bytes < lap)
        take_lap(s, header, ring, lap - 1, &next);
    take_lap(s, header, ring, lap, &next);
    return journal_record_end(&newest);
}

void journal_scan_init(struct journal_scan *s, struct slice file, struct journal_note note)
{
    *s = (struct journal_scan){.last_void = note.last_void, .damage = {""}};
    list_init(&s->logs);
    hmap_init(&s->by_name, HMAP_SLICE);
    struct journal_header header;
    if (!journal_header_decode(file, &header)) {
        (void)err_set(&s->damage, ERR_CORRUPT, "its header is damaged");
        return;
    }
    struct slice ring = slice_of(file.data + JOURNAL_BLOCK_BYTES, file.len - JOURNAL_BLOCK_BYTES);
    if (ring.len != header.ring_bytes)
        (void)err_set(&s->damage, ERR_CORRUPT, "its size has changed");
    uint64_t end = take_records(s, header, ring);
    if (note.salt != 0 && note.salt != header.salt) {
        (void)err_set(&s->damage, ERR_CORRUPT, "it is not the one that was last in use");
        doubt_all(s);
    } else if (end < note.head) {
        note_damage(s, end, header.ring_bytes);
    }
}

void journal_scan_fini(struct journal_scan *s)
{
    for (struct list_node *n; (n = list_pop(&s->logs)) != NULL;) {
        struct journal_log *log = LIST_ENTRY(n, struct journal_log, link);
        mem_free(log->entries);
        mem_free(log);
    }
    hmap_fini(&s->by_name);
}
