// SPDX-License-Identifier: Apache-2.0
// The numbers from Protobuf's descriptor.proto that describe types and their fields.
#ifndef KRAFT_DECODE_DESCRIPTOR_H
#define KRAFT_DECODE_DESCRIPTOR_H

enum { FILE_PACKAGE = 2, FILE_MESSAGE = 4, FILE_ENUM = 5, FILE_SYNTAX = 12 };
enum { FILE_IMPORT = 3, FILE_PUBLIC_IMPORT = 10 }; // the latter is an index into the former
enum { TYPE_NAME = 1, TYPE_FIELD = 2, MESSAGE_NESTED = 3, MESSAGE_ENUM = 4 }; // TYPE: a message or an enum
enum { FIELD_NAME = 1, FIELD_NUMBER = 3, FIELD_LABEL = 4, FIELD_TYPE = 5, FIELD_TYPE_NAME = 6 };
enum { FIELD_JSON_NAME = 10 };
enum { FIELD_ONEOF = 9, FIELD_OPTIONAL = 17, VALUE_NUMBER = 2, LABEL_REQUIRED = 2, LABEL_REPEATED = 3 };

// In an edition, the options of a file, a field or an enum have features. These concern the wire.
enum { FILE_OR_FIELD_OPTIONS = 8, FILE_FEATURES = 50, FIELD_FEATURES = 21, OPTION_PACKED = 2 };
enum { ENUM_OPTIONS = 3, ENUM_FEATURES = 7 };
enum { FEATURE_PRESENCE = 1, FEATURE_ENUM = 2, FEATURE_REPEATED = 3, FEATURE_MESSAGE = 5, FEATURES_END };
enum { PRESENCE_EXPLICIT = 1, PRESENCE_IMPLICIT, PRESENCE_REQUIRED };
enum { ENUM_OPEN = 1, ENUM_CLOSED };
enum { REPEATED_PACKED = 1, REPEATED_EXPANDED };
enum { MESSAGE_SIZED = 1, MESSAGE_DELIMITED };

// The field that holds the options which have their features in field `number`.
static inline unsigned options_with_features(unsigned number)
{
    return number == ENUM_FEATURES ? ENUM_OPTIONS : FILE_OR_FIELD_OPTIONS;
}

struct features {
    unsigned char values[FEATURES_END]; // by the feature's number; 0: not set
};

#endif
