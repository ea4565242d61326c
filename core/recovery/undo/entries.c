// SPDX-License-Identifier: Apache-2.0
// Sorts losses, restores and files into parts, and the parts into entries.
//
// All losses and restores of a partition are one part, because the controller confirms them only in their
// order. The partition's files join that part.
#include "core/recovery/undo/entries.h"

#include <stdlib.h>

#include "core/base/hash.h"
#include "core/base/hmap.h"
#include "core/controller/undo/history.h"
#include "core/controller/loss/losses.h"
#include "core/metadata/topic_name.h"
#include "storage/dir/log_dir.h"

#define LETTERS 4 // of an id

struct placed_file {
    struct entry_file file;
    struct entry_part *part;
};

struct sorter {
    struct arena *arena;
    struct entry_part *parts;
    int32_t parts_count;
    struct hmap by_key; // the latest part with each key
};

static int compare_numbers(int64_t a, int64_t b)
{
    return (a > b) - (a < b);
}

static bool is_only_possible(const listed_loss *loss)
{
    return loss_is_only_possible(loss->cause, loss->to_offset);
}

static bool follows_closely(time_ms earlier, time_ms later)
{
    return later <= earlier || (uint64_t)later - (uint64_t)earlier <= ENTRY_GAP_MS;
}

static const char *name_by_digest(struct arena *arena, const char *text)
{
    return arena_printf(arena, "f%06u", (unsigned)(hash_bytes(text, strlen(text)) % 1000000));
}

// ---- parts

static struct slice key_of(struct sorter *s, struct slice topic, partition_id index, enum entry_type type,
                           int64_t number)
{
    return slice_str(arena_printf(s->arena, SLICE_FMT "-%d/%d/%lld", SLICE_ARG(topic), index, (int)type,
                                  (long long)number));
}

static struct entry_part *add_part(struct sorter *s, struct slice key, struct entry_part part)
{
    struct entry_part *p = &s->parts[s->parts_count++];
    *p = part;
    p->topic = arena_dup_slice(s->arena, part.topic);
    p->last_time = p->time;
    (void)hmap_put(&s->by_key, key, p);
    return p;
}

static struct entry_part *listed_part(struct sorter *s, struct slice topic, partition_id index, time_ms time)
{
    struct slice key = key_of(s, topic, index, ENTRY_LOSS, 0);
    struct entry_part *p = hmap_get(&s->by_key, key);
    return p ? p
             : add_part(
                   s, key,
                   (struct entry_part){.type = ENTRY_LOSS, .topic = topic, .index = index, .time = time});
}

// The first loss that is certain says what the part is about. Those of a partition are adjacent.
static void add_loss(struct sorter *s, const listed_loss *loss)
{
    struct entry_part *p = listed_part(s, loss->topic, loss->partition_index, loss->time_ms);
    if (!is_only_possible(loss) && !entry_part_has_loss(p)) {
        p->time = p->last_time = loss->time_ms;
        p->type = slice_equal_str(loss->cause, LOSS_GIVEN_UP) ? ENTRY_GIVEN_UP : ENTRY_LOSS;
    }
    if (p->losses_count++ == 0)
        p->losses = loss;
}

static void add_restore(struct sorter *s, const listed_restore *restore)
{
    struct entry_part *p = listed_part(s, restore->topic, restore->partition_index, restore->time_ms);
    p->type = ENTRY_RESTORE;
    if (p->restores_count++ == 0)
        p->restores = restore;
}

static enum entry_type type_of(enum aside_reason reason)
{
    switch (reason) {
    case ASIDE_UNCONFIRMED:
    case ASIDE_COMMITTED:
    case ASIDE_RECOVERY:
    case ASIDE_DAMAGED:
        return ENTRY_CUT;
    case ASIDE_REPLACED:
        return ENTRY_REPLACED;
    case ASIDE_TAIL:
        return ENTRY_TAIL;
    case ASIDE_RECOPIED:
        return ENTRY_RECOPIED;
    case ASIDE_STRAY:
        return ENTRY_STRAY;
    default:
        return ENTRY_UNUSED;
    }
}

// The part of a loss, a restore or a failback that has left this file; NULL if there is none.
static struct entry_part *cause_of(struct sorter *s, const struct entry_part *own)
{
    struct entry_part *p = hmap_get(&s->by_key, key_of(s, own->topic, own->index, ENTRY_LOSS, 0));
    bool is_lossy = p && (p->restores_count > 0 || entry_part_has_loss(p));
    if (own->type == ENTRY_CUT || (is_lossy && (own->type == ENTRY_STRAY || own->type == ENTRY_REPLACED)))
        return p;
    return own->type == ENTRY_REPLACED
               ? hmap_get(&s->by_key, key_of(s, own->topic, own->index, ENTRY_TAIL, -1))
               : NULL;
}

// Replicas may cut the same tail days apart, so its fork says which files belong together. A stray has no
// time of its own, so its broker does.
static struct entry_part *place_file(struct sorter *s, const struct entry_file *f)
{
    char topic[250];
    enum log_dir_kind kind;
    struct cutoff_name cutoff = {0};
    struct entry_part own = {.type = type_of(f->reason), .time = f->item->time_ms};
    char *folder = arena_printf(s->arena, SLICE_FMT, SLICE_ARG(f->item->name)), *slash = strchr(folder, '/');
    if (slash) {
        *slash = '\0';
        (void)cutoff_name_parse(slash + 1, &cutoff);
    }
    own.topic = slice_str(log_dir_parse_name(folder, topic, &own.index, &kind) ? topic : folder);
    struct entry_part *p = cause_of(s, &own);
    if (p)
        return p;
    int64_t number = own.type == ENTRY_TAIL ? cutoff.fork : 0;
    struct slice key =
        key_of(s, own.topic, own.index, own.type, own.type == ENTRY_STRAY ? f->broker : number);
    p = hmap_get(&s->by_key, key);
    if (p && (own.type == ENTRY_TAIL || own.type == ENTRY_STRAY))
        return p;
    if (p && follows_closely(p->last_time, own.time)) {
        p->last_time = own.time;
        return p;
    }
    if (own.type == ENTRY_STRAY)
        own.name = name_by_digest(s->arena, arena_printf(s->arena, "strays %d", f->broker));
    else
        own.name = name_by_digest(s->arena, arena_printf(s->arena, SLICE_FMT " %lld", SLICE_ARG(key),
                                                         own.type == ENTRY_TAIL ? 0 : (long long)own.time));
    p = add_part(s, key, own);
    if (own.type == ENTRY_TAIL)
        (void)hmap_put(&s->by_key, key_of(s, own.topic, own.index, ENTRY_TAIL, -1), p);
    return p;
}

static int by_place(const struct entry_file *a, const struct entry_file *b)
{
    int order = compare_numbers(a->broker, b->broker);
    order = order ? order : slice_compare(a->dir->path, b->dir->path);
    return order ? order : slice_compare(a->item->name, b->item->name);
}

// Tails come first, so that the files which go with one find it.
static int by_age(const void *left, const void *right)
{
    const struct entry_file *a = &((const struct placed_file *)left)->file,
                            *b = &((const struct placed_file *)right)->file;
    int order = compare_numbers(a->reason != ASIDE_TAIL, b->reason != ASIDE_TAIL);
    order = order ? order : compare_numbers(a->item->time_ms, b->item->time_ms);
    return order ? order : by_place(a, b);
}

static int by_part(const void *left, const void *right)
{
    const struct placed_file *a = left, *b = right;
    return a->part != b->part ? compare_numbers(a->part - b->part, 0) : by_place(&a->file, &b->file);
}

static void add_files(struct sorter *s, struct placed_file *placed, size_t count)
{
    struct entry_file *files = arena_alloc(s->arena, (count + 1) * sizeof *files);
    qsort(placed, count, sizeof *placed, by_age);
    for (size_t i = 0; i < count; i++)
        placed[i].part = place_file(s, &placed[i].file);
    qsort(placed, count, sizeof *placed, by_part);
    for (size_t i = 0; i < count; i++) {
        files[i] = placed[i].file;
        if (placed[i].part->files_count++ == 0)
            placed[i].part->files = &files[i];
    }
}

// Returns their number, and stores them unless `out` is NULL.
static size_t list_files(const struct entry_facts *facts, struct placed_file *out)
{
    size_t count = 0;
    for (int32_t b = 0; b < facts->brokers_count; b++) {
        for (int32_t d = 0; d < facts->brokers[b].aside.dirs_count; d++) {
            const aside_dir *dir = &facts->brokers[b].aside.dirs[d];
            for (int32_t i = 0; i < dir->items_count; i++, count++) {
                struct entry_file f = {facts->brokers[b].broker, dir, &dir->items[i], 0};
                while (f.reason < ASIDE_REASONS &&
                       !slice_equal_str(f.item->reason, aside_reason_name(f.reason)))
                    f.reason++;
                if (out)
                    out[count].file = f;
            }
        }
    }
    return count;
}

// ---- entries

static int by_partition(const void *left, const void *right)
{
    const struct entry_part *a = left, *b = right;
    int order = slice_compare(a->topic, b->topic);
    order = order ? order : compare_numbers(a->index, b->index);
    return order ? order : compare_numbers(a->time, b->time);
}

// 0 if the parts may be of one entry. A restore is confirmed for its whole topic.
static int by_group(const struct entry_part *a, const struct entry_part *b)
{
    if (a->type != b->type)
        return compare_numbers(a->type, b->type);
    if (a->type == ENTRY_STRAY)
        return compare_numbers(a->files->broker, b->files->broker);
    return a->type == ENTRY_RESTORE ? slice_compare(a->topic, b->topic) : 0;
}

static int by_event(const void *left, const void *right)
{
    const struct entry_part *a = left, *b = right;
    int order = by_group(a, b);
    order = order ? order : compare_numbers(a->time, b->time);
    return order ? order : by_partition(a, b);
}

static const char *make_id(struct arena *arena, const char *name, uint64_t digest)
{
    char letters[LETTERS + 1] = "";
    for (int i = 0; i < LETTERS; i++, digest /= 26)
        letters[i] = (char)('a' + digest % 26);
    return arena_printf(arena, "%s-%s", name, letters);
}

static uint64_t digest_of(const struct entry_part *p)
{
    uint64_t sum = 0;
    for (int32_t i = 0; i < p->losses_count; i++)
        sum += hash_pair(p->losses[i].cause.data, p->losses[i].cause.len, (uint64_t)p->losses[i].id);
    for (int32_t i = 0; i < p->restores_count; i++)
        sum += hash_pair(p->restores[i].state.data, p->restores[i].state.len, (uint64_t)p->restores[i].id);
    for (int32_t i = 0; i < p->files_count; i++) {
        const struct entry_file *f = &p->files[i];
        sum += hash_pair(f->item->name.data, f->item->name.len,
                         hash_u64((uint64_t)f->broker) + (uint64_t)f->item->bytes);
    }
    return sum;
}

// A possible loss ends by itself, so it names only an entry that has nothing else.
static int64_t lowest_id(const struct entry_part *parts, int32_t count)
{
    int64_t lowest[2] = {INT64_MAX, INT64_MAX}; // of certain losses, and of possible ones
    for (const struct entry_part *p = parts; p < parts + count; p++) {
        for (int32_t i = 0; i < p->losses_count; i++)
            if (p->losses[i].id < lowest[is_only_possible(&p->losses[i])])
                lowest[is_only_possible(&p->losses[i])] = p->losses[i].id;
        for (int32_t i = 0; i < p->restores_count; i++)
            if (p->restores[i].id < lowest[0])
                lowest[0] = p->restores[i].id;
    }
    return lowest[lowest[0] == INT64_MAX];
}

// `parts` are in the order of their times.
static struct entry join(struct arena *arena, struct entry_part *parts, int32_t count)
{
    struct entry e = {
        .type = parts->type, .time = parts->time, .parts = parts, .parts_count = count, .broker = -1};
    const char *name =
        parts->name ? parts->name : arena_printf(arena, "%lld", (long long)lowest_id(parts, count));
    uint64_t digest = 0;
    for (const struct entry_part *p = parts; p < parts + count; p++) {
        digest += digest_of(p);
        e.files += p->files_count;
        for (int32_t i = 0; i < p->files_count; i++)
            if (p->files[i].item->bytes > 0 && p->files[i].item->bytes < INT64_MAX - e.bytes)
                e.bytes += p->files[i].item->bytes;
    }
    if (e.type == ENTRY_STRAY)
        e.broker = parts->files->broker;
    e.id = make_id(arena, name, digest);
    qsort(parts, (size_t)count, sizeof *parts, by_partition);
    return e;
}

static int32_t join_all(struct sorter *s, struct entry *out)
{
    int32_t count = 0;
    qsort(s->parts, (size_t)s->parts_count, sizeof *s->parts, by_event);
    for (int32_t first = 0, end = 0; first < s->parts_count; first = end) {
        struct entry_part *p = &s->parts[first];
        bool is_timeless = p->type == ENTRY_RESTORE || p->type == ENTRY_STRAY;
        for (time_ms last = p->last_time; end < s->parts_count; end++) {
            const struct entry_part *next = &s->parts[end];
            if (by_group(p, next) != 0 || !(is_timeless || follows_closely(last, next->time)))
                break;
            last = next->last_time > last ? next->last_time : last;
        }
        out[count++] = join(s->arena, p, end - first);
    }
    return count;
}

// Returns their number, and stores them unless `out` is NULL.
static int32_t list_new_disks(const struct entry_facts *facts, struct arena *arena, struct entry *out)
{
    int32_t count = 0;
    for (int32_t b = 0; b < facts->brokers_count; b++) {
        const struct broker_listing *l = &facts->brokers[b];
        for (int32_t d = 0; d < l->aside.dirs_count; d++) {
            const aside_dir *dir = &l->aside.dirs[d];
            if (dir->new_disk_ms >= 0 && out) {
                const char *name = name_by_digest(
                    arena, arena_printf(arena, "disk %d " SLICE_FMT, l->broker, SLICE_ARG(dir->path)));
                out[count] = (struct entry){.id = make_id(arena, name, hash_u64((uint64_t)dir->new_disk_ms)),
                                            .type = ENTRY_NEW_DISK,
                                            .time = dir->new_disk_ms,
                                            .broker = l->broker,
                                            .dir = dir};
            }
            count += dir->new_disk_ms >= 0;
        }
    }
    return count;
}

// A broker of Kafka tells no sizes.
static void add_kept_bytes(const struct entry_facts *facts, struct entry *events, int32_t count)
{
    struct hmap by_id;
    hmap_init_for_peers(&by_id, HMAP_U64);
    log_offset told_up_to = facts->brokers_count > 0 ? INT64_MAX : -1;
    for (int32_t i = 0; i < count; i++)
        (void)hmap_put_u64(&by_id, (uint64_t)events[i].event->id, &events[i]);
    for (int32_t b = 0; b < facts->brokers_count; b++) {
        const struct kp_manage_set_aside_response *told = &facts->brokers[b].aside;
        told_up_to = told->kept_up_to < told_up_to ? told->kept_up_to : told_up_to;
        for (int32_t i = 0; i < told->kept_count; i++) {
            struct entry *e = hmap_get_u64(&by_id, (uint64_t)told->kept[i].id);
            if (e && told->kept[i].bytes > 0 && told->kept[i].bytes < INT64_MAX - e->bytes)
                e->bytes += told->kept[i].bytes;
        }
    }
    hmap_fini(&by_id);
    for (struct entry *e = events; e < events + count; e++)
        if (e->bytes == 0 && (e->event->id > told_up_to ||
                              slice_equal_str(e->event->type, event_type_name(EVENT_OFFSETS_CHANGED))))
            e->bytes = -1;
}

static int newest_first(const void *left, const void *right)
{
    const struct entry *a = left, *b = right;
    if (a->time != b->time)
        return compare_numbers(b->time, a->time);
    return a->event && b->event ? compare_numbers(b->event->id, a->event->id) : strcmp(b->id, a->id);
}

struct entry *entries_of(const struct entry_facts *facts, struct arena *arena, int32_t *count)
{
    size_t files_count = list_files(facts, NULL);
    size_t room =
        files_count + (size_t)facts->losses.losses_count + (size_t)facts->restores.restores_count + 1;
    struct placed_file *files = arena_alloc(arena, (files_count + 1) * sizeof *files);
    struct sorter s = {.arena = arena, .parts = arena_alloc(arena, room * sizeof *s.parts)};
    hmap_init_for_peers(&s.by_key, HMAP_SLICE);
    for (int32_t i = 0; i < facts->losses.losses_count; i++)
        add_loss(&s, &facts->losses.losses[i]);
    for (int32_t i = 0; i < facts->restores.restores_count; i++)
        add_restore(&s, &facts->restores.restores[i]);
    add_files(&s, files, list_files(facts, files));
    hmap_fini(&s.by_key);

    room = (size_t)s.parts_count + (size_t)list_new_disks(facts, arena, NULL) +
           (size_t)facts->events.entries_count + 1;
    struct entry *entries = arena_alloc(arena, room * sizeof *entries);
    *count = join_all(&s, entries);
    *count += list_new_disks(facts, arena, entries + *count);
    for (int32_t i = 0; i < facts->events.entries_count; i++) {
        const listed_event *event = &facts->events.entries[i];
        entries[(*count)++] = (struct entry){.id = arena_printf(arena, "%lld", (long long)event->id),
                                             .type = ENTRY_EVENT,
                                             .time = event->time_ms,
                                             .event = event,
                                             .broker = -1};
    }
    add_kept_bytes(facts, entries + *count - facts->events.entries_count, facts->events.entries_count);
    qsort(entries, (size_t)*count, sizeof *entries, newest_first);
    return entries;
}

static struct slice name_in(const char *id)
{
    return slice_of(id, strcspn(id, "-"));
}

// A broker that is down may have had the file that the entry was named after.
const struct entry *entries_find(const struct entry *entries, int32_t count, const char *id)
{
    const struct entry *named = NULL, *related = NULL;
    for (const struct entry *e = entries; e < entries + count; e++) {
        if (strcmp(e->id, id) == 0)
            return e;
        if (slice_equal(name_in(e->id), name_in(id)))
            named = e;
        for (int32_t i = 0; i < e->parts_count; i++)
            if (e->parts[i].name && slice_equal_str(name_in(id), e->parts[i].name))
                related = e;
    }
    return named ? named : related;
}

// ---- questions

bool entry_part_has_loss(const struct entry_part *p)
{
    for (int32_t i = 0; i < p->losses_count; i++)
        if (!is_only_possible(&p->losses[i]))
            return true;
    return false;
}

void entry_part_offsets(const struct entry_part *p, log_offset *from, log_offset *to)
{
    *from = *to = -1;
    for (int32_t i = 0; i < p->losses_count; i++) {
        const listed_loss *loss = &p->losses[i];
        if (!is_only_possible(loss) && loss->from_offset >= 0 && (*from < 0 || loss->from_offset < *from))
            *from = loss->from_offset;
        if (loss->to_offset > *to)
            *to = loss->to_offset;
    }
}

// Internal topics refuse a producer. A restore has replaced a log on purpose.
bool entry_file_can_return(const struct entry_part *p, const struct entry_file *f)
{
    if (f->item->bytes <= 0 || topic_name_is_internal(p->topic))
        return false;
    if (p->type == ENTRY_TAIL)
        return f->reason == ASIDE_TAIL;
    if (p->type == ENTRY_RESTORE)
        return entry_part_has_loss(p);
    return p->type != ENTRY_RECOPIED && p->type != ENTRY_REPLACED && p->type != ENTRY_UNUSED;
}

bool entry_can_be_undone(const struct entry *e)
{
    if (e->event)
        return slice_equal_str(e->event->state, event_state_name(EVENT_KEPT));
    for (int32_t i = 0; i < e->parts_count; i++)
        for (int32_t k = 0; k < e->parts[i].files_count; k++)
            if (entry_file_can_return(&e->parts[i], &e->parts[i].files[k]))
                return true;
    return false;
}
