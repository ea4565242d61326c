// SPDX-License-Identifier: Apache-2.0
// Reads and writes the stored restores. The key of an entry names its broker unless the entry is a hold.
#include "core/controller/loss/restores.h"

#include <stdio.h>
#include <stdlib.h>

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
    return copy->end == copy->replaced_end && !copy->other_topic;
}

static struct private_section section_of(struct uuid topic)
{
    return (struct private_section){.kind = PRIVATE_RESTORE, .topic = topic};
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
    r.log.replaced_start = private_state_take_number(&value);
    r.log.replaced_end = private_state_take_number(&value);
    r.log.fingerprint = private_state_take_number(&value);
    r.log.other_topic = private_state_take_number(&value) > 0;
    r.log.next_epoch = (leader_epoch)private_state_take_number(&value);
    return r;
}

static void set(struct record_list *records, const struct restore *r, struct slice value)
{
    char key[KEY_BYTES];
    private_section_set(records, section_of(r->topic_id), key_of(r, key), value);
}

void restore_store(struct record_list *records, const struct restore *r)
{
    const struct restored_log *log = &r->log;
    const char *value = arena_printf(records->arena, "%s %d %lld %lld %lld %lld %lld %lld %lld %d %d",
                                     restore_state_name(r->state), r->broker, (long long)r->id,
                                     (long long)r->time, (long long)log->start, (long long)log->end,
                                     (long long)log->replaced_start, (long long)log->replaced_end,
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
    char text[KEY_BYTES];
    struct slice key = key_of(r, text);
    struct slice value = private_section_get(image, section_of(r->topic_id), key);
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

bool restore_find_diverged(const struct image *image, struct uuid topic, partition_id index, broker_id id,
                           struct restore *out)
{
    *out = (struct restore){.topic_id = topic, .partition = index, .broker = id, .state = RESTORE_WAITING};
    return find(image, out) && out->state != RESTORE_SET_ASIDE;
}

bool restores_hold_topic(const struct image *image, struct uuid topic)
{
    const struct image_config *section = private_section_entries(image, section_of(topic));
    for (int32_t i = 0; i < section->entries_count; i++)
        if (parse(topic, section->entries[i].key, section->entries[i].value).state == RESTORE_HELD)
            return true;
    return false;
}

bool restore_of_record(const struct kp_config_record *r, struct restore *out)
{
    struct private_section s;
    if (!private_section_parse(PRIVATE_RESTORE, r->resource_type, r->resource_name, &s))
        return false;
    *out = parse(s.topic, r->name, r->value);
    return true;
}

// What was set aside stays listed when its replica is moved away.
bool restore_has_lapsed(const struct image *image, struct private_section s, struct image_config_entry e)
{
    struct restore r = parse(s.topic, e.key, e.value);
    const struct image_partition *p = image_partition(image, r.topic_id, r.partition);
    bool is_diverged = r.state == RESTORE_WAITING || r.state == RESTORE_REPLACED;
    return !p || (is_diverged && !partition_has_replica(p, r.broker));
}

static int by_partition_and_id(const void *left, const void *right)
{
    const struct restore *a = left, *b = right;
    if (a->partition != b->partition)
        return a->partition < b->partition ? -1 : 1;
    return (a->id > b->id) - (a->id < b->id);
}

struct restore *restores_list(const struct image *image, struct arena *arena, int32_t *count)
{
    struct private_list all = private_state_list(image, PRIVATE_RESTORE, arena);
    struct restore *list = arena_alloc(arena, all.entries_count * sizeof *list);
    *count = 0;
    for (const struct stored_section *s = all.sections; s < all.sections + all.count; s++) {
        const struct image_config_entry *entries = s->config->entries;
        int32_t first = *count;
        for (int32_t i = 0; i < s->config->entries_count; i++)
            if (!restore_has_lapsed(image, s->section, entries[i]))
                list[(*count)++] = parse(s->section.topic, entries[i].key, entries[i].value);
        qsort(list + first, (size_t)(*count - first), sizeof *list, by_partition_and_id);
    }
    return list;
}
