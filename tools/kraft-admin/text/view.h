// SPDX-License-Identifier: Apache-2.0
// Renders a command's JSON answer as text, so that both output formats come from one document.
//
// A template is text with fields of a JSON object in braces:
//
//   {key}         the value; an array is joined with commas, null is empty
//   {key|text}    the value, or `text` if it is null, empty or negative
//   {key?yes:no}  one of two texts, by a boolean
//   {key#}        the plural ending: "s" unless the number is 1
//   {key/exact}   a number with all its decimals
//   {key/size}    bytes with a suitable unit; "-" if null or negative
//   {key/address} NAME://HOST:PORT, on a screen without the listener's name; "-" if null
#ifndef KRAFT_TOOLS_ADMIN_VIEW_H
#define KRAFT_TOOLS_ADMIN_VIEW_H

#include <jansson.h>

#include "tools/kraft-admin/text/table.h"

struct view_column {
    const char *head; // NULL ends the list
    const char *cell; // template
};

// With a `line`, each object of the answer prints that line, then its `pairs`, then the table of its `rows`.
// Without one, the answer is an array and prints as one table.
struct view {
    const char *line;  // template; may be NULL
    const char *pairs; // key of an object that prints as KEY=VALUE lines; may be NULL
    const char *rows;  // key of the array that fills the table; may be NULL
    const char *empty; // printed instead of an empty array; may be NULL
    struct view_column columns[TABLE_COLUMNS_MAX]; // of the table
};

void view_print(const struct view *v, json_t *answer, FILE *out);
// Gives the answer itself the order in which view_print shows it.
void view_sort(const struct view *v, json_t *answer);

#endif
