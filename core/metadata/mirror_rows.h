// SPDX-License-Identifier: Apache-2.0
// Reads and writes the rows of words in which mirrors are stored; for the files of core/metadata.
#ifndef KRAFT_METADATA_MIRROR_ROWS_H
#define KRAFT_METADATA_MIRROR_ROWS_H

#include "core/config/check.h"
#include "core/metadata/mirrors.h"
#include "core/metadata/record_list.h"

static inline struct slice take_word(struct slice *row)
{
    const uint8_t *space = row->len > 0 ? memchr(row->data, ' ', row->len) : NULL;
    struct slice word = slice_of(row->data, space ? (size_t)(space - row->data) : row->len);
    size_t taken = word.len + (space != NULL);
    *row = slice_of(row->data + taken, row->len - taken);
    return word;
}

static inline int64_t take_number(struct slice *row) // -1 if the word is none
{
    int64_t number;
    return config_read_long(take_word(row), &number) ? number : -1;
}

// A null value deletes the key.
static inline void put(struct record_list *records, struct slice section, struct slice key,
                       struct slice value)
{
    struct kp_config_record *r = &record_list_add(records, METADATA_CONFIG, 0)->body.config;
    r->resource_type = MIRROR_RESOURCE;
    r->resource_name = arena_dup_slice(records->arena, section);
    r->name = arena_dup_slice(records->arena, key);
    r->value = arena_dup_slice(records->arena, value);
}

#endif
