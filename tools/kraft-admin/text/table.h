// SPDX-License-Identifier: Apache-2.0
// Tables for people on a terminal: columns as wide as their longest cell.
#ifndef KRAFT_TOOLS_ADMIN_TABLE_H
#define KRAFT_TOOLS_ADMIN_TABLE_H

#include <stdbool.h>
#include <stdio.h>

#define TABLE_COLUMNS_MAX 24
#define TABLE_MINOR "~" // before a head: a narrow terminal does without this column first
#define TABLE_VITAL "!" // before a head: this column always stays, as the first, STATE and ADDRESS do

struct table {
    const char *heads[TABLE_COLUMNS_MAX]; // column heads
    int columns;                          // of them
    char **cells;                         // row by row; owned
    int filled;                           // cells so far
    int room;                             // cells there is room for
    const char *sorted_by;                // one of `heads`, whose column is never left out; may be NULL
};

struct table_screen {
    int width;      // 0: no limit, as in a pipe
    bool keeps_all; // nothing may be left out, since the command cannot be repeated to see it
};

// Applies to all tables from now on.
void table_set_screen(struct table_screen to);
int table_screen_width(void);
bool table_is_fitted(void);                    // to a screen, so that no script reads it
const char *table_head_text(const char *head); // without TABLE_MINOR or TABLE_VITAL
int table_text_width(const char *text);

// Adds the next cell; rows fill from left to right.
void table_add(struct table *t, const char *text);
void table_print(const struct table *t, FILE *out);
void table_fini(struct table *t);

#endif
