// SPDX-License-Identifier: Apache-2.0
// Decides how a table fits a screen.
#ifndef KRAFT_TOOLS_ADMIN_TABLE_LAYOUT_H
#define KRAFT_TOOLS_ADMIN_TABLE_LAYOUT_H

#include "tools/kraft-admin/text/table.h"

#define TABLE_GAP 2 // spaces between columns

enum column_place {
    COLUMN_SHOWN,
    COLUMN_BELOW, // all rows agree, so one line below the table has its value
    COLUMN_HIDDEN,
};

struct table_layout {
    enum column_place places[TABLE_COLUMNS_MAX];
    int widths[TABLE_COLUMNS_MAX];
};

// `l` comes with every column shown, and as wide as its longest cell.
void table_layout_fit(struct table_layout *l, const struct table *t, struct table_screen screen);

#endif
