// SPDX-License-Identifier: Apache-2.0
// Reads YAML documents into trees with line numbers, and writes one, with libyaml.
#ifndef KRAFT_TOOLS_ADMIN_APPLY_DOCUMENT_H
#define KRAFT_TOOLS_ADMIN_APPLY_DOCUMENT_H

#include <jansson.h>
#include <stdio.h>

#include "core/base/arena.h"
#include "core/base/err.h"

enum node_type { NODE_NULL, NODE_SCALAR, NODE_LIST, NODE_MAP };

// For all files together. An alias counts as all that it stands for, so whatever walks the trees is bounded.
#define DOCUMENT_MIB_MAX 32        // of keys and values
#define DOCUMENT_NODES_MAX 2000000 // keys, values, lists and maps

struct place {
    const char *file; // NULL: nowhere
    int line;         // from 1; 0: the whole file
};
#define NOWHERE ((struct place){0})

struct document_size {
    size_t bytes, nodes;
};

// Aliases and merge keys are resolved. A scalar has no type: 1.10 and "no" are text as they were written.
struct node {
    enum node_type type;
    struct place place; // that of the key, for a value in a map
    const char *key;    // if the node is a value in a map; unique there
    const char *text;   // of a scalar; UTF-8
    struct node *first; // child of a list or map
    struct node *next;  // sibling
};

// Gives the first of the text's documents that are not empty, or NULL; the others are its siblings. Adds
// their size to `total`. ERR_INVALID, with a message that starts with the line number.
int document_read(const char *file, struct slice text, struct arena *arena, struct document_size *total,
                  struct node **out, struct errmsg *msg);
// The value of a key in a map; NULL if it is absent or null.
const struct node *document_get(const struct node *map, const char *key);
const char *document_text(const struct node *map, const char *key);  // also NULL if it is no scalar
bool document_is_one_of(const char *text, const char *const *words); // in any case; `words` ends with NULL

bool document_write(json_t *document, FILE *out);

#endif
