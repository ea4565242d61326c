// SPDX-License-Identifier: Apache-2.0
// Protobuf schemas and the wire format.
//
// Fields have their names from the .proto file. Those without presence show their default, so that a filter
// can ask for 0 or false. Enums become names, maps objects and bytes base64. A field that no descriptor
// explains is named by its number.
#ifndef KRAFT_DECODE_PROTOBUF_H
#define KRAFT_DECODE_PROTOBUF_H

#include "core/decode/writer.h"

#define PROTO_FIELD_NUMBER_MAX ((1 << 29) - 1)

enum proto_wire { WIRE_VARINT, WIRE_FIXED64, WIRE_SIZED, WIRE_GROUP, WIRE_GROUP_END, WIRE_FIXED32 };

// The numbers of FieldDescriptorProto.Type.
enum proto_kind {
    PROTO_UNRESOLVED,
    PROTO_DOUBLE,
    PROTO_FLOAT,
    PROTO_INT64,
    PROTO_UINT64,
    PROTO_INT32,
    PROTO_FIXED64,
    PROTO_FIXED32,
    PROTO_BOOL,
    PROTO_STRING,
    PROTO_GROUP,
    PROTO_MESSAGE,
    PROTO_BYTES,
    PROTO_UINT32,
    PROTO_ENUM,
    PROTO_SFIXED32,
    PROTO_SFIXED64,
    PROTO_SINT32,
    PROTO_SINT64,
    PROTO_KINDS
};

// A message's field or an enum's value.
struct proto_field {
    struct slice name;
    struct slice json_name; // as the schema declares it; may be empty
    int32_t number;
    uint32_t position; // in the descriptor
    uint32_t oneof;    // its index plus 1; 0: none
    enum proto_kind kind;
    bool repeated, has_presence, is_map;
    bool is_required, is_packed, is_group; // matter only for writing
    struct slice type_name;
    const struct proto_type *type; // of a message or an enum; NULL if no file defines it
};

// A message, an enum, or a file with its messages.
struct proto_type {
    struct slice name; // with its package
    bool is_enum;
    bool is_closed;             // of an enum: readers drop a number that it lacks
    enum datum_meaning meaning; // of a well-known message
    size_t fields_count, messages_count;
    struct proto_field *fields;         // sorted by number
    struct proto_type *messages;        // nested ones, in the order of the descriptor
    struct proto_type *next_unresolved; // while it is compiled
};

enum proto_wire proto_wire_of(const struct proto_field *f); // of one value that is neither packed nor a group

// One field on the wire.
struct proto_item {
    uint32_t number;
    enum proto_wire wire;
    uint64_t value;     // of a varint or a fixed field
    struct slice bytes; // of a sized field or a group
};
bool proto_next(struct tree_builder *b, struct slice *in,
                struct proto_item *out); // false: the end, or a problem

// The FileDescriptorProto of a .proto file, in b's arena. Names of types stay as they are written.
struct slice proto_translate(struct tree_builder *b, struct slice text);
// A .proto file that defines the type with this full name, if registries have it built in, and else null.
// *outermost is the type that the file has at its top: this one, or the one that it is nested in.
struct slice proto_builtin(struct tree_builder *b, struct slice name, struct slice *outermost);

struct proto_file {
    struct slice name;       // by which it is imported; may be null
    struct slice descriptor; // a FileDescriptorProto
};
// Returns the last file, which may use the types of the others and the built-in ones. The result is in b's
// arena and does not point into `files`. It is unusable after a problem.
const struct proto_type *proto_compile(struct tree_builder *b, const struct proto_file *files, size_t count);
// Consumes the indexes or the name that a registry's serializer writes before a message.
const struct proto_type *proto_take_path(struct tree_builder *b, const struct proto_type *file,
                                         struct slice *in);
const struct datum *proto_read(struct tree_builder *b, const struct proto_type *type,
                               struct slice bytes);              // type may be NULL
bool proto_name_ends_with(struct slice full, struct slice name); // in whole components

// Writes the indexes of the message with this name, or of the first if it is empty. NULL: refused.
const struct proto_type *proto_put_path(struct writer *w, const struct proto_type *file, struct slice name);
void proto_write(struct writer *w, const struct proto_type *t, const struct datum *d);

#endif
