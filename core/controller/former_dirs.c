// SPDX-License-Identifier: Apache-2.0
// Stores the log directories that have left a broker's registration, and forgets the oldest.
#include "core/controller/former_dirs.h"

#include <stdio.h>
#include <stdlib.h>

#include "core/metadata/private_state.h"

#define ABSENT "absent"
#define SUPERSEDED "superseded"
#define KEY_BYTES (12 + UUID_TEXT_BYTES)

static struct slice key_of(broker_id id, struct uuid dir, char out[KEY_BYTES])
{
    char text[UUID_TEXT_BYTES];
    uuid_format(dir, text);
    (void)snprintf(out, KEY_BYTES, "%d/%s", id, text);
    return slice_str(out);
}

static bool is_of(struct slice key, broker_id id)
{
    char prefix[KEY_BYTES];
    size_t len = (size_t)snprintf(prefix, sizeof prefix, "%d/", id);
    return key.len > len && memcmp(key.data, prefix, len) == 0;
}

static bool says(struct slice value, const char *state)
{
    return value.len > 0 && slice_equal_str(private_state_take_word(&value), state);
}

static bool is_among(struct uuid dir, const struct uuid *dirs, int32_t count)
{
    for (int32_t i = 0; i < count; i++)
        if (uuid_equal(dirs[i], dir))
            return true;
    return false;
}

static bool any_is(const struct image *img, broker_id id, const struct uuid *dirs, int32_t count,
                   const char *state)
{
    char key[KEY_BYTES];
    for (int32_t i = 0; i < count; i++)
        if (says(private_state_get(img, PRIVATE_FORMER_DIRS, key_of(id, dirs[i], key)), state))
            return true;
    return false;
}

static bool are_of_present_machine(const struct image *img, broker_id id, const struct uuid *dirs,
                                   int32_t count)
{
    const struct image_broker *b = image_broker(img, id);
    for (int32_t i = 0; b && i < count; i++)
        if (is_among(dirs[i], b->log_dirs, b->log_dirs_count))
            return true;
    return any_is(img, id, dirs, count, ABSENT);
}

static int32_t counted(int32_t count)
{
    return count < FORMER_DIRS_OF_ONE_MAX ? count : FORMER_DIRS_OF_ONE_MAX;
}

bool former_dirs_are_superseded(const struct image *img, broker_id id, const struct uuid *dirs, int32_t count)
{
    return any_is(img, id, dirs, counted(count), SUPERSEDED) &&
           !are_of_present_machine(img, id, dirs, counted(count));
}

broker_epoch former_dirs_last_epoch(const struct image *img, broker_id id, struct uuid dir,
                                    broker_epoch previous)
{
    char key[KEY_BYTES];
    struct slice value = private_state_get(img, PRIVATE_FORMER_DIRS, key_of(id, dir, key));
    // A controller of another release does not clear the entry when the directory returns.
    const struct image_broker *b = image_broker(img, id);
    if (!says(value, ABSENT) || (b && is_among(dir, b->log_dirs, b->log_dirs_count)))
        return previous;
    (void)private_state_take_word(&value);
    (void)private_state_take_number(&value);
    broker_epoch last = private_state_take_number(&value); // releases before 0.7.0 did not store it
    return last > 0 && last < previous ? last : previous;
}

struct entry {
    struct slice key;
    bool superseded;
    log_offset since;
};

static int by_worth(const void *left, const void *right)
{
    const struct entry *a = left;
    const struct entry *b = right;
    if (a->superseded != b->superseded)
        return a->superseded - b->superseded;
    return a->since != b->since ? (a->since > b->since) - (a->since < b->since)
                                : slice_compare(a->key, b->key);
}

static void make_room(const struct image_config *section, int32_t wanted, struct record_list *records)
{
    int32_t count = section->entries_count;
    int32_t excess = count + wanted - FORMER_DIRS_MAX;
    if (excess <= 0)
        return;
    struct entry *entries = arena_alloc(records->arena, (size_t)count * sizeof *entries);
    for (int32_t i = 0; i < count; i++) {
        struct slice value = section->entries[i].value;
        bool superseded = slice_equal_str(private_state_take_word(&value), SUPERSEDED);
        entries[i] = (struct entry){section->entries[i].key, superseded, private_state_take_number(&value)};
    }
    qsort(entries, (size_t)count, sizeof *entries, by_worth);
    for (int32_t i = 0; i < excess && i < wanted; i++)
        private_state_set(records, PRIVATE_FORMER_DIRS, entries[i].key, SLICE_NULL);
}

static struct slice value_of(const struct image *img, const char *state, struct arena *arena)
{
    return slice_str(arena_printf(arena, "%s %lld", state, (long long)image_offset(img)));
}

void former_dirs_update(const struct image *img, broker_id id, const struct uuid *dirs, int32_t count,
                        bool registered, struct record_list *records)
{
    const struct image_config *section = private_state_section(img, PRIVATE_FORMER_DIRS);
    const struct image_broker *old = image_broker(img, id);
    bool is_new_machine = count > 0 && !are_of_present_machine(img, id, dirs, counted(count));
    struct slice value = value_of(img, is_new_machine ? SUPERSEDED : ABSENT, records->arena);
    char key[KEY_BYTES];

    struct uuid leaving[FORMER_DIRS_OF_ONE_MAX];
    int32_t leaving_count = 0;
    for (int32_t i = 0; old && i < counted(old->log_dirs_count); i++)
        if (!is_among(old->log_dirs[i], dirs, count))
            leaving[leaving_count++] = old->log_dirs[i];
    for (int32_t i = 0; is_new_machine && i < section->entries_count && i < FORMER_DIRS_MAX; i++)
        if (is_of(section->entries[i].key, id) && says(section->entries[i].value, ABSENT))
            private_state_set(records, PRIVATE_FORMER_DIRS, section->entries[i].key, value);
    make_room(section, leaving_count + (registered ? 0 : counted(count)), records);
    for (int32_t i = 0; i < leaving_count; i++)
        private_state_set(records, PRIVATE_FORMER_DIRS, key_of(id, leaving[i], key),
                          slice_str(arena_printf(records->arena, SLICE_FMT " %lld", SLICE_ARG(value),
                                                 (long long)old->epoch)));
    for (int32_t i = 0; i < counted(count); i++) {
        struct slice stored = private_state_get(img, PRIVATE_FORMER_DIRS, key_of(id, dirs[i], key));
        if (!registered)
            private_state_set(records, PRIVATE_FORMER_DIRS, slice_str(key),
                              value_of(img, ABSENT, records->arena));
        else if (!slice_is_null(stored))
            private_state_set(records, PRIVATE_FORMER_DIRS, slice_str(key), SLICE_NULL);
    }
}
