// SPDX-License-Identifier: Apache-2.0
// Searches the ring for the newest record, and then the records from its tail on.
#include "storage/journal/journal_scan.h"

#include <stdio.h>

#include "core/base/bytes.h"
#include "core/base/mem.h"
#include "core/record/batch.h"

#define NAME_BYTES 264 // "TOPIC-N" with its NUL
// Searched behind the newest record. The next one would begin within the size of one, but damage may hide it.
#define QUIET_BYTES (3ULL * JOURNAL_RECORD_BYTES_MAX)

// ---- records ----------------------------------------------------------------------------------------------
typedef int record_visitor(struct journal_scan *s, void *data, const struct journal_record *r);

// Visits the intact records of any lap that begin in bytes [from, to) of the ring.
static int each_record(struct journal_scan *s, uint64_t from, uint64_t to, record_visitor *visit, void *data)
{
    uint64_t size = s->file.size - JOURNAL_BLOCK_BYTES;
    size_t room = size < 2ULL * JOURNAL_RECORD_BYTES_MAX ? size : 2ULL * JOURNAL_RECORD_BYTES_MAX;
    uint8_t *bytes = mem_alloc(room + 1);
    int rc = 0;
    while (rc == 0 && from < to && from < size) {
        struct journal_window w = {from, slice_of(bytes, size - from < room ? size - from : room)};
        // A record that begins in the second half may end behind the window.
        uint64_t limit = from + w.bytes.len == size ? size : from + JOURNAL_RECORD_BYTES_MAX;
        limit = limit < to ? limit : to;
        rc = s->file.read(s->file.data, JOURNAL_BLOCK_BYTES + from, bytes, w.bytes.len);
        struct journal_record r;
        while (rc == 0 && journal_record_find(s->header, w, &from, limit, &r))
            rc = visit(s, data, &r);
    }
    mem_free(bytes);
    return rc;
}

static int note_newest(struct journal_scan *s, void *data, const struct journal_record *r)
{
    if (journal_record_end(r) > s->head) {
        s->head = journal_record_end(r);
        s->tail = r->tail;
    }
    return 0;
}

// The sync checkpoint names a record of the last moments, so the search begins there and need not go far.
// If that record is not found, or the checkpoint is of another file, it takes the whole ring.
static int find_newest(struct journal_scan *s, struct journal_checkpoint known)
{
    uint64_t ring = s->header.ring_bytes;
    bool is_guided = known.salt == s->header.salt && !s->damage.text[0];
    uint64_t from = is_guided && known.head > 0 ? (known.head - 1) % ring : 0;
    from -= from % JOURNAL_BLOCK_BYTES;
    from -= from < JOURNAL_RECORD_BYTES_MAX ? from : JOURNAL_RECORD_BYTES_MAX;
    int rc = 0;
    for (uint64_t searched = 0, quiet = 0; rc == 0 && searched < ring;) {
        if (is_guided && s->head >= known.head && quiet >= QUIET_BYTES)
            break;
        uint64_t head = s->head;
        uint64_t step = ring - from < JOURNAL_RECORD_BYTES_MAX ? ring - from : JOURNAL_RECORD_BYTES_MAX;
        rc = each_record(s, from, from + step, note_newest, NULL);
        quiet = s->head > head ? 0 : quiet + step;
        searched += step;
        from = (from + step) % ring;
    }
    return rc;
}

// The records from `pos` on are missing, up to the next one that is taken.
static void note_damage(struct journal_scan *s, uint64_t pos)
{
    if (!s->damage.text[0])
        (void)err_set(&s->damage, ERR_CORRUPT, "it is damaged at byte %llu",
                      (unsigned long long)(JOURNAL_BLOCK_BYTES + pos % s->header.ring_bytes));
}

// A walk along the chain of records.
struct chain {
    uint64_t lap;
    uint64_t next; // position of the next record
    void (*lacks)(struct journal_scan *s, uint64_t pos);
    int (*take)(struct journal_scan *s, void *data, const struct journal_entry *e, uint64_t place);
    void *data;
};

static int take_record(struct journal_scan *s, void *data, const struct journal_record *r)
{
    struct chain *c = data;
    if (r->pos / s->header.ring_bytes != c->lap || r->pos < c->next)
        return 0;
    if (r->follows != c->next)
        c->lacks(s, c->next);
    c->next = journal_record_end(r);
    int rc = 0;
    struct slice rest = r->entries;
    for (struct journal_entry e; rc == 0 && journal_entry_next(&rest, &e);)
        rc = c->take(s, c->data, &e, c->next - rest.len - journal_entry_bytes(&e));
    if (rc == 0 && rest.len > 0)
        c->lacks(s, r->pos);
    return rc;
}

static int walk_chain(struct journal_scan *s, struct chain *c)
{
    if (s->head == 0)
        return 0;
    uint64_t ring = s->header.ring_bytes;
    uint64_t lap = (s->head - 1) / ring;
    int rc = 0;
    c->next = s->tail;
    if (s->tail / ring < lap) {
        c->lap = lap - 1;
        rc = each_record(s, s->tail / ring == c->lap ? s->tail % ring : 0, ring, take_record, c);
    }
    c->lap = lap;
    if (rc == 0)
        rc = each_record(s, s->tail / ring == lap ? s->tail % ring : 0, s->head - lap * ring, take_record, c);
    if (rc == 0 && c->next < s->head) // the disk has returned other bytes than before
        c->lacks(s, c->next);
    return rc;
}

// ---- the first reading: what is valid ---------------------------------------------------------------------
static void suspect_all(struct journal_scan *s)
{
    LIST_FOR_EACH(it, &s->logs)
    {
        LIST_ENTRY(it, struct journal_log, link)->may_be_invalid = true;
    }
}

static void note_missing(struct journal_scan *s, uint64_t pos)
{
    if (s->last_invalidation >= pos)
        suspect_all(s);
    note_damage(s, pos);
}

static struct slice name_of(const struct journal_entry *e, char name[NAME_BYTES])
{
    int len = snprintf(name, NAME_BYTES, SLICE_FMT "-%d", SLICE_ARG(e->topic), (int)e->partition);
    return slice_of(name, (size_t)len);
}

static struct journal_log *obtain_log(struct journal_scan *s, const struct journal_entry *e)
{
    char text[NAME_BYTES];
    struct slice name = name_of(e, text);
    struct journal_log *log = hmap_get(&s->by_name, name);
    if (log)
        return log;
    log = mem_zalloc(sizeof *log + name.len + 1);
    memcpy(log->name, text, name.len + 1);
    list_add_tail(&s->logs, &log->link);
    (void)hmap_put(&s->by_name, slice_of(log->name, name.len), log);
    return log;
}

static int note_entry(struct journal_scan *s, void *data, const struct journal_entry *e, uint64_t place)
{
    struct journal_log *log = obtain_log(s, e);
    if (e->kind == JOURNAL_INVALIDATION) {
        log->from = 0;
        return 0;
    }
    log_offset base = batch_base_offset(e->batches.data);
    bool begins = log->from == 0 || !uuid_equal(log->topic_id, e->topic_id);
    // Logs that have an offset in the same leader epoch are equal up to there.
    bool continues = base == log->end && e->epoch_before == log->last_epoch;
    if (begins)
        log->from = place;
    if (begins || (log->may_be_invalid && !continues)) {
        log->sure_from = place;
        log->is_new = e->kind == JOURNAL_FIRST_BATCHES;
        log->base = base;
    }
    if (begins || base != log->end)
        log->run_base = base;
    log->topic_id = e->topic_id;
    log->may_be_invalid = false;
    for (struct batch_iter it = batch_iter_of(e->batches); batch_iter_next(&it);) {
        log->end = batch_next_offset(it.batch);
        log->last_epoch = batch_leader_epoch(it.batch);
    }
    return 0;
}

int journal_scan_init(struct journal_scan *s, struct journal_file file, struct journal_checkpoint known)
{
    *s = (struct journal_scan){.file = file, .last_invalidation = known.last_invalidation, .damage = {""}};
    list_init(&s->logs);
    hmap_init(&s->by_name, HMAP_SLICE);
    uint8_t block[JOURNAL_BLOCK_BYTES] = {0};
    int rc = file.size >= sizeof block ? file.read(file.data, 0, block, sizeof block) : 0;
    if (rc == 0 && known.salt == 0 && bytes_load_be64(block) == 0) // its creation was cut short
        return 0;
    if (rc || !journal_header_decode(slice_of(block, sizeof block), &s->header)) {
        (void)err_set(&s->damage, ERR_CORRUPT, "its header is damaged");
        return rc;
    }
    if (file.size - JOURNAL_BLOCK_BYTES != s->header.ring_bytes)
        (void)err_set(&s->damage, ERR_CORRUPT, "its size has changed");
    rc = find_newest(s, known);
    if (rc == 0)
        rc = walk_chain(s, &(struct chain){.lacks = note_missing, .take = note_entry});
    if (known.salt != 0 && known.salt != s->header.salt) {
        (void)err_set(&s->damage, ERR_CORRUPT, "it is not the one that was last in use");
        suspect_all(s);
    } else if (s->head < known.head) {
        note_missing(s, s->head);
    }
    return rc;
}

void journal_scan_fini(struct journal_scan *s)
{
    for (struct list_node *n; (n = list_pop(&s->logs)) != NULL;)
        mem_free(LIST_ENTRY(n, struct journal_log, link));
    hmap_fini(&s->by_name);
}

// ---- the second reading -----------------------------------------------------------------------------------
struct visit {
    journal_visitor *visitor;
    void *data;
};

static int visit_entry(struct journal_scan *s, void *data, const struct journal_entry *e, uint64_t place)
{
    const struct visit *v = data;
    char name[NAME_BYTES];
    struct journal_log *log = hmap_get(&s->by_name, name_of(e, name));
    if (!log || log->from == 0 || place < log->from || e->kind == JOURNAL_INVALIDATION ||
        !uuid_equal(log->topic_id, e->topic_id))
        return 0;
    return v->visitor(v->data, log, e, !log->may_be_invalid && place >= log->sure_from);
}

int journal_scan_each(struct journal_scan *s, journal_visitor *visit, void *data)
{
    return walk_chain(
        s, &(struct chain){.lacks = note_damage, .take = visit_entry, .data = &(struct visit){visit, data}});
}
