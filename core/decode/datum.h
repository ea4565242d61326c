// SPDX-License-Identifier: Apache-2.0
// A decoded key or value as a tree, and the builder that bounds its size and depth.
//
// Trees live in an arena and point into the record and its schema. They are not jansson values, which have no
// unsigned or decimal numbers, need an allocation each and cannot be limited in size.
#ifndef KRAFT_DECODE_DATUM_H
#define KRAFT_DECODE_DATUM_H

#include "core/base/arena.h"

#define DATUM_DEPTH_MAX 128
#define DATUM_TOO_DEEP "it is nested too deeply"
#define DATUM_SPARES 16 // nodes that are allocated together

enum __attribute__((packed)) datum_kind {
    DATUM_ABSENT, // a Protobuf field that is not set; readers skip it
    DATUM_NULL,
    DATUM_BOOL,     // in `integer`
    DATUM_INTEGER,  // in `integer`
    DATUM_UNSIGNED, // in `natural`
    DATUM_FLOAT,    // in `real`, with the precision of 32 bits
    DATUM_DOUBLE,   // in `real`
    DATUM_DECIMAL,  // in `text`, as a JSON number
    DATUM_STRING,   // in `text`, as UTF-8
    DATUM_ARRAY,
    DATUM_OBJECT,
};

// What the schema says that a node stands for; see meaning.h. It has no effect on the node's JSON.
enum __attribute__((packed)) datum_meaning {
    MEANS_ITSELF,
    MEANS_MEMBER, // an object stands for its only member that is set
    MEANS_MONEY,
    MEANS_INSTANT, // the first of the times. Each is an integer, text or an object
    MEANS_DATE,
    MEANS_TIME_OF_DAY,
    MEANS_DURATION,
};

struct datum {
    enum datum_kind kind;
    enum datum_meaning meaning;
    uint8_t scale;          // of a time: 3 if the record counts milliseconds, and so on
    uint32_t unknown_field; // the number of a Protobuf field that no schema describes
    struct slice name;      // in an object
    struct datum *next;     // in its array or object
    union {
        struct {
            struct datum *first, *last;
        };
        struct slice text;
        int64_t integer;
        uint64_t natural;
        double real;
    };
};

// The first failure stays in `problem`. Later calls are harmless, so only loops need to check it.
struct tree_builder {
    struct arena *arena;
    size_t bytes_left; // to allocate; a step of work that allocates nothing counts as a byte
    unsigned depth, spare_count;
    struct datum *spare;
    const char *problem;         // a constant or in the arena; NULL: none
    bool exhausted;              // the problem is `bytes_left`
    struct slice undefined_type; // a value was read without it, because the schema lacks it; null: none
    bool names_branches;         // an Avro union is read as {BRANCH: VALUE} where the value does not tell
    bool hides_branch;           // such a union was read without that
};

// These return false once there is a problem.
bool tree_fail(struct tree_builder *b, const char *problem);
static inline bool tree_spend(struct tree_builder *b, size_t bytes)
{
    if (bytes > b->bytes_left && !b->problem) {
        b->exhausted = true;
        return tree_fail(b, "it expands beyond the limit for its size");
    }
    b->bytes_left -= b->problem ? 0 : bytes;
    return !b->problem;
}
bool tree_enter(struct tree_builder *b); // one level deeper; if true, tree_leave follows
static inline void tree_leave(struct tree_builder *b)
{
    b->depth--;
}
void *tree_array(struct tree_builder *b, size_t count, size_t size); // zeroed; NULL after a problem
struct slice tree_copy(struct tree_builder *b, struct slice text);   // empty after a problem

// Each consumes the start of `in`. After a problem, the result is empty or 0.
static inline struct slice tree_take(struct tree_builder *b, struct slice *in, uint64_t len)
{
    if (b->problem || len > in->len) {
        (void)tree_fail(b, "it ends too early");
        return SLICE_LIT("");
    }
    struct slice taken = slice_of(in->data, len);
    *in = slice_of(in->data + len, in->len - len);
    return taken;
}
uint64_t tree_take_long_varint(struct tree_builder *b, struct slice *in);
static inline uint64_t tree_take_varint(struct tree_builder *b, struct slice *in)
{
    return !b->problem && in->len > 0 && *in->data < 0x80 ? *tree_take(b, in, 1).data
                                                          : tree_take_long_varint(b, in);
}

// Appends a null to `parent`, which may be NULL. Never fails, but may set the problem.
static inline struct datum *datum_add(struct tree_builder *b, struct datum *parent, struct slice name)
{
    (void)tree_spend(b, sizeof(struct datum));
    if (b->spare_count == 0) {
        b->spare = arena_alloc(b->arena, DATUM_SPARES * sizeof *b->spare);
        b->spare_count = DATUM_SPARES;
    }
    struct datum *d = &b->spare[--b->spare_count];
    *d = (struct datum){.kind = DATUM_NULL, .name = name};
    if (parent) {
        *(parent->last ? &parent->last->next : &parent->first) = d;
        parent->last = d;
    }
    return d;
}
static inline void datum_set_container(struct datum *d, enum datum_kind kind)
{
    d->kind = kind;
    d->first = d->last = NULL;
}
static inline void datum_set_integer(struct datum *d, enum datum_kind kind, int64_t value)
{
    d->kind = kind;
    d->integer = value;
}
static inline void datum_set_text(struct datum *d, enum datum_kind kind, struct slice text)
{
    d->kind = kind;
    d->text = text;
}
void datum_set_real(struct datum *d, enum datum_kind kind, uint64_t bits); // DATUM_FLOAT or DATUM_DOUBLE
void datum_set_string(struct tree_builder *b, struct datum *d, struct slice text); // fails unless it is UTF-8
void datum_set_bytes(struct tree_builder *b, struct datum *d, struct slice bytes); // as a string in base64
void datum_set_uuid(struct tree_builder *b, struct datum *d, const uint8_t bytes[16]);

// The last member of that name. NULL if there is none, or if `object` is NULL or no object.
const struct datum *datum_member(const struct datum *object, struct slice name);
struct slice datum_string_of(const struct datum *object, const char *name); // null unless it is a string
int64_t datum_count_of(const struct datum *object, const char *name); // of parsed JSON; -1 unless 0 to 2^31-1
size_t datum_length(const struct datum *container);

bool is_plain_text(struct slice bytes); // UTF-8 with no control character but tabs and line ends

#endif
