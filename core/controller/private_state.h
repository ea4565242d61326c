// SPDX-License-Identifier: Apache-2.0
// Replicated controller state that Kafka has no record for, as sections of keys and text values.
//
// It is stored in ConfigRecords of a resource type that Kafka does not define. Stock brokers, stock dump
// tools and older Kraft nodes replay such records and ignore them, and no config API can read or change them.
#ifndef KRAFT_CONTROLLER_PRIVATE_STATE_H
#define KRAFT_CONTROLLER_PRIVATE_STATE_H

#include "core/metadata/image.h"
#include "core/metadata/record_list.h"

#define PRIVATE_STATE_RESOURCE 127

// The entries of a section, sorted by key; never NULL.
const struct image_config *private_state_section(const struct image *img, const char *section);
// Null if the key is not set.
struct slice private_state_get(const struct image *img, const char *section, struct slice key);
// Appends the record that sets a key (at most 32,767 bytes), or deletes it if `value` is null.
void private_state_set(struct record_list *records, const char *section, struct slice key,
                       struct slice value);
// Appends the records that delete every key of a section.
void private_state_clear(struct record_list *records, const struct image *img, const char *section);

// Take a word, and the space after it, off a value. The number is -1 if the word is none.
struct slice private_state_take_word(struct slice *text);
int64_t private_state_take_number(struct slice *text);

// The section of one partition is "PREFIX/TOPIC-ID/PARTITION". `prefix` has the slash, and at most 16 bytes.
#define PARTITION_SECTION_BYTES (16 + UUID_TEXT_BYTES + 12)
const char *partition_section(const char *prefix, struct uuid topic, partition_id index,
                              char out[PARTITION_SECTION_BYTES]);
// Whether a config resource is such a section, and of which partition.
bool partition_section_parse(const char *prefix, int8_t type, struct slice name, struct uuid *topic,
                             partition_id *index);

// Appends a ConfigRecord of any resource type. The texts are copied to the list's arena.
void config_record_add(struct record_list *records, int8_t type, struct slice name, struct slice key,
                       struct slice value);

#endif
