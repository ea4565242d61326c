// SPDX-License-Identifier: Apache-2.0
// Owned strings and sets of names.
#include "core/group/names.h"

#include <stdlib.h>

#include "core/base/hash.h"
#include "core/base/mem.h"

void text_free(struct slice *text)
{
    if (text->len > 0)
        mem_free((void *)text->data);
    *text = SLICE_NULL;
}

bool text_set(struct slice *text, struct slice value)
{
    if (slice_equal(*text, value))
        return false;
    text_free(text);
    if (!slice_is_null(value))
        *text = value.len > 0 ? slice_of(mem_dup(value.data, value.len), value.len) : SLICE_LIT("");
    return true;
}

static int compare_names(const void *a, const void *b)
{
    return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

size_t name_set_bytes(const struct slice *names, int32_t count)
{
    size_t size = (size_t)count * sizeof *names;
    for (int32_t i = 0; i < count; i++)
        size += names[i].len;
    return size;
}

bool name_set_equal(const struct name_set *a, const struct name_set *b)
{
    return a->count == b->count && a->hash == b->hash;
}

static struct name_set make_set(const struct slice *names, int32_t count)
{
    size_t table = (size_t)count * sizeof *names;
    size_t size = name_set_bytes(names, count);
    struct name_set set = {.names = mem_alloc(size), .bytes = size};
    memcpy(set.names, names, table);
    qsort(set.names, (size_t)count, sizeof *names, compare_names);
    uint8_t *bytes = (uint8_t *)set.names + table;
    for (int32_t i = 0; i < count; i++) {
        struct slice name = set.names[i];
        if (set.count > 0 && slice_equal(name, set.names[set.count - 1]))
            continue;
        set.names[set.count++] = slice_of(memcpy(bytes, name.data, name.len), name.len);
        set.hash = hash_bytes_seeded(name.data, name.len, set.hash);
        bytes += name.len;
    }
    return set;
}

bool name_set_assign(struct name_set *set, const struct slice *names, int32_t count)
{
    struct name_set next = count > 0 ? make_set(names, count) : (struct name_set){0};
    bool changed = !name_set_equal(&next, set);
    name_set_free(set);
    *set = next;
    return changed;
}

void name_set_free(struct name_set *set)
{
    mem_free(set->names);
    *set = (struct name_set){0};
}

bool name_set_has(const struct name_set *set, struct slice name)
{
    return set->count > 0 && bsearch(&name, set->names, (size_t)set->count, sizeof name, compare_names);
}
