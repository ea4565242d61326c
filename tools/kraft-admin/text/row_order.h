// SPDX-License-Identifier: Apache-2.0
// The order that --sort gives to all tables of a command, and to the lists of its JSON.
#ifndef KRAFT_TOOLS_ADMIN_ROW_ORDER_H
#define KRAFT_TOOLS_ADMIN_ROW_ORDER_H

#include "tools/kraft-admin/text/view.h"

// `column` is a head or a JSON key, after a minus for the largest first. NULL leaves all rows as they are.
// Orders do not nest.
void row_order_begin(const char *column);
// Sorts the rows if they have that column. Returns its head, or NULL. `v` may be NULL.
const char *row_order_apply(const struct view *v, json_t *rows);
// The same for every list of a document, unless a view has sorted it.
void row_order_apply_to_document(json_t *document);
// If there were rows, but none with that column: a new object whose keys are the columns. Else NULL.
json_t *row_order_end(void);

#endif
