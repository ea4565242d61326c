// SPDX-License-Identifier: Apache-2.0
// Replicated controller state that Kafka has no record for, as sections of keys and text values.
//
// It is stored in ConfigRecords of a resource type that Kafka does not define. Apache Kafka's brokers and
// dump tools and older Kraft nodes replay such records and ignore them, and no config API can read or change
// them. private_list.h has the kinds of sections.
#ifndef KRAFT_METADATA_PRIVATE_STATE_H
#define KRAFT_METADATA_PRIVATE_STATE_H

#include "core/base/pmap.h"
#include "core/metadata/image.h"
#include "core/metadata/record_list.h"

#define PRIVATE_STATE_RESOURCE 127

enum private_kind {
#define PRIVATE(kind, ...) PRIVATE_##kind,
#include "core/metadata/private_list.h"
#undef PRIVATE
    PRIVATE_KINDS
};

// What a section belongs to, and so what follows the prefix in its name.
enum private_owner {
    OWNER_CLUSTER,            // nothing: the kind has one section
    OWNER_NUMBER,             // N: the kind is spread over numbered sections
    OWNER_NAME,               // NAME: of a mirror, topic, group or ACL
    OWNER_TOPIC,              // TOPIC-ID
    OWNER_PARTITION,          // TOPIC-ID/PARTITION
    OWNER_TOPIC_OR_PARTITION, // either of those two; a topic has the index -1
    OWNER_SPAN,               // TOPIC-ID/N: a numbered range of partitions
};

// One section, by its kind and its owner.
struct private_section {
    enum private_kind kind;
    struct uuid topic;
    partition_id index; // or N
    struct slice name;  // for OWNER_NAME; in a private_list the name of the topic
};

struct private_section cluster_section(enum private_kind kind);
static inline struct private_section partition_section(enum private_kind kind, struct uuid topic,
                                                       partition_id index)
{
    return (struct private_section){.kind = kind, .topic = topic, .index = index};
}
static inline struct private_section named_section(enum private_kind kind, struct slice name)
{
    return (struct private_section){.kind = kind, .name = name};
}

// The name of the section's config resource, in the arena.
struct slice private_section_name(struct private_section s, struct arena *arena);
// Whether a config resource is a section of this kind, and which. An owner without an index gives -1.
bool private_section_parse(enum private_kind kind, int8_t type, struct slice name,
                           struct private_section *out);

// The entries of a section, sorted by key; never NULL.
const struct image_config *private_section_entries(const struct image *img, struct private_section s);
// Null if the key is not set.
struct slice private_section_get(const struct image *img, struct private_section s, struct slice key);
// Appends the record that sets a key (at most 32,767 bytes), or deletes it if `value` is null.
void private_section_set(struct record_list *records, struct private_section s, struct slice key,
                         struct slice value);
// Appends the records that delete every key of a section.
void private_section_clear(struct record_list *records, const struct image *img, struct private_section s);

// The same four for a kind that belongs to the cluster.
const struct image_config *private_state_section(const struct image *img, enum private_kind kind);
struct slice private_state_get(const struct image *img, enum private_kind kind, struct slice key);
void private_state_set(struct record_list *records, enum private_kind kind, struct slice key,
                       struct slice value);
void private_state_clear(struct record_list *records, const struct image *img, enum private_kind kind);

// ---- all sections of a kind. Each of these costs all configs, and gives pointers into the image.

struct stored_section {
    struct private_section section;
    const struct image_config *config; // its entries
};

// A walk starts zeroed, and has no order.
struct private_walk {
    struct stored_section at;
    struct pmap_iter configs;
};
bool private_state_next(const struct image *img, enum private_kind kind, struct private_walk *w);

// The sections whose topic or partition exists, by topic name and partition.
struct private_list {
    struct stored_section *sections;
    size_t count;
    size_t entries_count; // of all the sections
};
struct private_list private_state_list(const struct image *img, enum private_kind kind, struct arena *arena);

// Appends records that delete entries of the SWEPT kinds, until the list has `records_max`: those whose topic
// or partition is gone, and the others that `has_lapsed` accepts.
void private_state_sweep(const struct image *img, struct record_list *records, uint32_t records_max,
                         bool (*has_lapsed)(struct private_section s, struct image_config_entry e,
                                            void *data),
                         void *data);

// ---- the text of keys and values

// These take a word, and the space after it, off a text. The number is -1 if the word is none.
struct slice private_state_take_word(struct slice *text);
int64_t private_state_take_number(struct slice *text);
// Takes the prefix off a text that begins with it.
bool private_state_take_prefix(struct slice *text, struct slice prefix);

// Appends a ConfigRecord of any resource type. The texts are copied to the list's arena.
void config_record_add(struct record_list *records, int8_t type, struct slice name, struct slice key,
                       struct slice value);

#endif
