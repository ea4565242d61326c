// SPDX-License-Identifier: Apache-2.0
// Stored restores: section "restore/TOPIC-ID", key = "PARTITION" if held and else "PARTITION BROKER",
// value = "STATE BROKER ID TIME START END FORMER-START FORMER-END FINGERPRINT OTHER-TOPIC NEXT-EPOCH".
#include "core/controller/loss/restores.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/controller/private_state.h"

#define PREFIX "restore/"
#define SECTION_BYTES (sizeof PREFIX + UUID_TEXT_BYTES)
#define KEY_BYTES 24

const char *restore_state_name(enum restore_state state)
{
    static const char *const names[RESTORE_STATES] = {[RESTORE_HELD] = "held",
                                                      [RESTORE_WAITING] = "waiting",
                                                      [RESTORE_REPLACED] = "replaced",
                                                      [RESTORE_SET_ASIDE] = "set_aside"};
    return names[state];
}

#define DIGEST_BITS 31
#define DIGEST_MASK 0x7fffffffU

int64_t restore_fingerprint(uint32_t first, uint32_t last)
{
    return ((int64_t)1 << (2 * DIGEST_BITS)) | ((int64_t)(first & DIGEST_MASK) << DIGEST_BITS) |
           (last & DIGEST_MASK);
}

bool restored_logs_agree(const struct restored_log *a, const struct restored_log *b)
{
    bool matched = a->fingerprint == b->fingerprint;
    for (unsigned shift = 0; shift <= DIGEST_BITS; shift += DIGEST_BITS) {
        uint64_t left = ((uint64_t)a->fingerprint >> shift) & DIGEST_MASK;
        uint64_t right = ((uint64_t)b->fingerprint >> shift) & DIGEST_MASK;
        if (left != 0 && right != 0 && left != right)
            return false;
        matched = matched || (left != 0 && left == right);
    }
    return matched && a->start == b->start && a->end == b->end;
}

bool restored_log_is_current(const struct restored_log *copy)
{
    return copy->end == copy->former_end && !copy->other_topic;
}

static const char *section_of(struct uuid topic, char out[SECTION_BYTES])
{
    char id[UUID_TEXT_BYTES];
    uuid_format(topic, id);
    (void)snprintf(out, SECTION_BYTES, PREFIX "%s", id);
    return out;
}

bool restore_section_parse(int8_t type, struct slice name, struct uuid *topic)
{
    size_t at = strlen(PREFIX);
    return type == PRIVATE_STATE_RESOURCE && name.len > at && memcmp(name.data, PREFIX, at) == 0 &&
           uuid_parse(slice_of(name.data + at, name.len - at), topic);
}

static struct slice key_of(const struct restore *r, char out[KEY_BYTES])
{
    if (r->state == RESTORE_HELD)
        (void)snprintf(out, KEY_BYTES, "%d", r->partition);
    else
        (void)snprintf(out, KEY_BYTES, "%d %d", r->partition, r->broker);
    return slice_str(out);
}

// The key decides what an entry of an unknown state is: a hold, or else something that is only listed.
static struct restore parse(struct uuid topic, struct slice key, struct slice value)
{
    struct restore r = {.topic_id = topic, .partition = (partition_id)private_state_take_number(&key)};
    struct slice state = private_state_take_word(&value);
    r.broker = (broker_id)private_state_take_number(&value);
    if (key.len > 0) {
        r.broker = (broker_id)private_state_take_number(&key);
        r.state = RESTORE_WAITING;
        while (r.state < RESTORE_SET_ASIDE && !slice_equal_str(state, restore_state_name(r.state)))
            r.state++;
    }
    r.id = private_state_take_number(&value);
    r.time = private_state_take_number(&value);
    r.log.start = private_state_take_number(&value);
    r.log.end = private_state_take_number(&value);
    r.log.former_start = private_state_take_number(&value);
    r.log.former_end = private_state_take_number(&value);
    r.log.fingerprint = private_state_take_number(&value);
    r.log.other_topic = private_state_take_number(&value) > 0;
    r.log.next_epoch = (leader_epoch)private_state_take_number(&value);
    return r;
}

static void set(struct record_list *records, const struct restore *r, struct slice value)
{
    char section[SECTION_BYTES];
    char key[KEY_BYTES];
    private_state_set(records, section_of(r->topic_id, section), key_of(r, key), value);
}

void restore_store(struct record_list *records, const struct restore *r)
{
    const struct restored_log *log = &r->log;
    const char *value = arena_printf(records->arena, "%s %d %lld %lld %lld %lld %lld %lld %lld %d %d",
                                     restore_state_name(r->state), r->broker, (long long)r->id,
                                     (long long)r->time, (long long)log->start, (long long)log->end,
                                     (long long)log->former_start, (long long)log->former_end,
                                     (long long)log->fingerprint, log->other_topic, log->next_epoch);
    set(records, r, slice_str(value));
}

void restore_delete(struct record_list *records, const struct restore *r)
{
    set(records, r, SLICE_NULL);
}

// Replaces *r with the entry that has its key.
static bool find(const struct image *image, struct restore *r)
{
    char section[SECTION_BYTES];
    char text[KEY_BYTES];
    struct slice key = key_of(r, text);
    struct slice value = private_state_get(image, section_of(r->topic_id, section), key);
    if (slice_is_null(value))
        return false;
    *r = parse(r->topic_id, key, value);
    return true;
}

bool restore_find_held(const struct image *image, struct uuid topic, partition_id index, struct restore *out)
{
    *out = (struct restore){.topic_id = topic, .partition = index, .state = RESTORE_HELD};
    return find(image, out);
}

bool restore_find_apart(const struct image *image, struct uuid topic, partition_id index, broker_id id,
                        struct restore *out)
{
    *out = (struct restore){.topic_id = topic, .partition = index, .broker = id, .state = RESTORE_WAITING};
    return find(image, out) && out->state != RESTORE_SET_ASIDE;
}

bool restores_hold_topic(const struct image *image, struct uuid topic)
{
    char name[SECTION_BYTES];
    const struct image_config *section = private_state_section(image, section_of(topic, name));
    for (int32_t i = 0; i < section->entries_count; i++)
        if (parse(topic, section->entries[i].key, section->entries[i].value).state == RESTORE_HELD)
            return true;
    return false;
}

bool restore_of_record(const struct kp_config_record *r, struct restore *out)
{
    struct uuid topic;
    if (!restore_section_parse(r->resource_type, r->resource_name, &topic))
        return false;
    *out = parse(topic, r->name, r->value);
    return true;
}

// ---- all of them ----------------------------------------------------------------------------------------
// What was set aside stays listed when its replica is moved away.
static bool is_void(const struct image *image, const struct restore *r)
{
    const struct image_partition *p = image_partition(image, r->topic_id, r->partition);
    bool is_apart = r->state == RESTORE_WAITING || r->state == RESTORE_REPLACED;
    return !p || (is_apart && !partition_has_replica(p, r->broker));
}

struct named_restore {
    struct slice topic;
    struct restore restore;
};

struct collection {
    const struct image *image;
    struct named_restore *items; // NULL: only count
    int32_t count;
};

static int collect_section(const struct image_config *section, void *data)
{
    struct collection *all = data;
    struct uuid topic;
    if (!restore_section_parse(section->type, section->name, &topic))
        return 0;
    for (int32_t i = 0; i < section->entries_count; i++) {
        struct restore r = parse(topic, section->entries[i].key, section->entries[i].value);
        if (is_void(all->image, &r))
            continue;
        if (all->items)
            all->items[all->count] = (struct named_restore){topic_name(image_topic(all->image, topic)), r};
        all->count++;
    }
    return 0;
}

static int by_place(const void *a, const void *b)
{
    const struct named_restore *x = a;
    const struct named_restore *y = b;
    int order = slice_compare(x->topic, y->topic);
    if (order != 0)
        return order;
    if (x->restore.partition != y->restore.partition)
        return x->restore.partition < y->restore.partition ? -1 : 1;
    return (x->restore.id > y->restore.id) - (x->restore.id < y->restore.id);
}

struct restore *restores_list(const struct image *image, struct arena *arena, int32_t *count)
{
    struct collection all = {.image = image};
    (void)image_config_each(image, collect_section, &all);
    *count = all.count;
    if (all.count == 0)
        return NULL;
    all = (struct collection){image, arena_alloc(arena, (size_t)*count * sizeof *all.items), 0};
    (void)image_config_each(image, collect_section, &all);
    qsort(all.items, (size_t)all.count, sizeof *all.items, by_place);
    struct restore *list = arena_alloc(arena, (size_t)all.count * sizeof *list);
    for (int32_t i = 0; i < all.count; i++)
        list[i] = all.items[i].restore;
    return list;
}

struct sweep {
    const struct image *image;
    struct record_list *records; // takes the deletions
    uint32_t records_max;        // the sweep ends here
};

static int sweep_section(const struct image_config *section, void *data)
{
    struct sweep *s = data;
    struct uuid topic;
    if (!restore_section_parse(section->type, section->name, &topic))
        return 0;
    for (int32_t i = 0; i < section->entries_count && s->records->count < s->records_max; i++) {
        struct restore r = parse(topic, section->entries[i].key, section->entries[i].value);
        if (is_void(s->image, &r))
            config_record_add(s->records, section->type, section->name, section->entries[i].key, SLICE_NULL);
    }
    return s->records->count >= s->records_max;
}

void restores_sweep(const struct image *image, struct record_list *records, uint32_t records_max)
{
    struct sweep s = {image, records, records_max};
    (void)image_config_each(image, sweep_section, &s);
}
