// SPDX-License-Identifier: Apache-2.0
// Sorts rows by the values behind a column. Unknown values come last, and equal ones keep their order.
#include "tools/kraft-admin/text/row_order.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/assert.h"
#include "core/base/mem.h"
#include "core/base/slice.h"

#define KEY_BYTES 64
#define FIELDS_MAX 3 // of one cell that count, as in "{topic}-{partition}"

static struct {
    const char *column;
    int direction;
    bool found;
    json_t *others; // as keys, the columns that were seen instead
} order;

struct entry {
    json_t *row;
    const json_t *values[FIELDS_MAX];
    double amount; // the first value, if it is text with a unit; else -1
    size_t position;
};

void row_order_begin(const char *column)
{
    MUST(!order.others);
    order.column = column;
    order.direction = column && *column == '-' ? -1 : 1;
    order.found = false;
    order.others = json_object();
}

json_t *row_order_end(void)
{
    json_t *others = order.others;
    order.column = NULL;
    order.others = NULL;
    if (!order.found && json_object_size(others) > 0)
        return others;
    json_decref(others);
    return NULL;
}

// Case and punctuation do not count, so time-lag names TIME LAG.
static bool is_wanted(const char *name)
{
    for (const char *typed = order.column;; typed++, name++) {
        while (*typed && !isalnum((unsigned char)*typed))
            typed++;
        while (*name && !isalnum((unsigned char)*name))
            name++;
        if (!*typed || tolower((unsigned char)*typed) != tolower((unsigned char)*name))
            return !*typed && !*name;
    }
}

// Some rows have a duration or a size only as text: "2m05s ago", "1.5 GB". Negative for other text.
static double amount_of(const char *text)
{
    static const struct {
        const char *name;
        double factor;
    } units[] = {{"us", 1e-3}, {"ms", 1},   {"s", 1e3},  {"m", 6e4},  {"min", 6e4}, {"h", 36e5}, {"d", 864e5},
                 {"B", 1},     {"kB", 1e3}, {"MB", 1e6}, {"GB", 1e9}, {"TB", 1e12}, {"PB", 1e15}};
    double sum = -1;
    for (text += strspn(text, "<>~ "); isdigit((unsigned char)*text);) {
        char *unit;
        double number = strtod(text, &unit), factor = 0;
        unit += *unit == ' ';
        size_t len = strcspn(unit, "0123456789 /,");
        for (size_t i = 0; i < sizeof units / sizeof *units; i++)
            if (slice_equal_str(slice_of(unit, len), units[i].name))
                factor = units[i].factor;
        if (factor <= 0)
            return -1;
        sum = (sum < 0 ? 0 : sum) + number * factor;
        text = unit + len + (unit[len] == ' ');
    }
    return sum;
}

static bool is_unknown(const json_t *value)
{
    const char *text = json_string_value(value);
    return text ? !text[strspn(text, "-?")] : !value || json_is_null(value) || json_number_value(value) < 0;
}

static int compare_numbers(double x, double y)
{
    return (x > y) - (x < y);
}

static int compare_scalars(const json_t *x, const json_t *y)
{
    if (json_is_string(x) && json_is_string(y))
        return strverscmp(json_string_value(x), json_string_value(y));
    if (json_is_string(x) || json_is_string(y))
        return json_is_string(x) ? 1 : -1;
    return compare_numbers(json_number_value(x) + json_is_true(x), json_number_value(y) + json_is_true(y));
}

static int compare_values(const json_t *x, const json_t *y)
{
    size_t left = json_array_size(x), right = json_array_size(y);
    int result = compare_scalars(x, y);
    for (size_t i = 0; result == 0 && i < left && i < right; i++)
        result = compare_scalars(json_array_get(x, i), json_array_get(y, i));
    return result != 0 ? result : (left > right) - (left < right);
}

static int compare_entries(const void *left, const void *right)
{
    const struct entry *x = left, *y = right;
    int result = is_unknown(x->values[0]) - is_unknown(y->values[0]);
    if (result == 0)
        result = order.direction * compare_numbers(x->amount, y->amount);
    for (int i = 0; result == 0 && i < FIELDS_MAX; i++)
        result = order.direction * compare_values(x->values[i], y->values[i]);
    return result != 0 ? result : (x->position > y->position) - (x->position < y->position);
}

// A text such as "uptime" is rounded, and JSON may lack it. If the rows have its number, such as "uptime_ms",
// returns that key, in `name`.
static struct slice exact_key(const json_t *rows, struct slice key, char name[KEY_BYTES])
{
    static const char *const units[] = {"", "_ms", "_us", "_percent"};
    for (size_t u = 0; u < sizeof units / sizeof *units; u++) {
        (void)snprintf(name, KEY_BYTES, SLICE_FMT "%s", SLICE_ARG(key), units[u]);
        for (size_t i = 0; i < json_array_size(rows); i++)
            if (json_is_number(json_object_get(json_array_get(rows, i), name)))
                return slice_str(name);
    }
    return key;
}

static void sort(json_t *rows, const struct slice *shown, int keys_count)
{
    char names[FIELDS_MAX][KEY_BYTES];
    struct slice keys[FIELDS_MAX] = {0};
    for (int k = 0; k < keys_count; k++)
        keys[k] = exact_key(rows, shown[k], names[k]);
    size_t count = json_array_size(rows);
    struct entry *entries = mem_calloc(count + 1, sizeof *entries);
    for (size_t i = 0; i < count; i++) {
        struct entry *e = &entries[i];
        *e = (struct entry){.row = json_incref(json_array_get(rows, i)), .position = i};
        for (int k = 0; k < keys_count; k++)
            e->values[k] = json_object_getn(e->row, (const char *)keys[k].data, keys[k].len);
        e->amount = json_is_string(e->values[0]) ? amount_of(json_string_value(e->values[0])) : -1;
    }
    qsort(entries, count, sizeof *entries, compare_entries);
    for (size_t i = 0; i < count; i++)
        json_array_set_new(rows, i, entries[i].row);
    mem_free(entries);
    order.found = true;
}

// A choice of words, as in "{partial?at least :}{bytes/size}", counts after the other fields.
static void sort_by_template(json_t *rows, const char *template)
{
    struct slice keys[FIELDS_MAX] = {0};
    int count = 0;
    for (int choices = 0; choices <= 1; choices++) {
        for (const char *at = strchr(template, '{'); at && count < FIELDS_MAX; at = strchr(at, '{')) {
            size_t len = strcspn(++at, "|?#/}");
            if ((at[len] == '?') == choices)
                keys[count++] = slice_of(at, len);
        }
    }
    sort(rows, keys, count);
}

const char *row_order_apply(const struct view *v, json_t *rows)
{
    if (!order.column || !json_is_array(rows))
        return NULL;
    json_t *first = json_array_get(rows, 0);
    for (int c = 0; v && c < TABLE_COLUMNS_MAX && v->columns[c].head; c++) {
        if (is_wanted(v->columns[c].head)) {
            sort_by_template(rows, v->columns[c].cell);
            return v->columns[c].head;
        }
        if (first)
            json_object_set_new(order.others, table_head_text(v->columns[c].head), json_null());
    }
    for (void *it = json_object_iter(first); it; it = json_object_iter_next(first, it)) {
        struct slice key = slice_str(json_object_iter_key(it));
        if (is_wanted(json_object_iter_key(it)))
            sort(rows, &key, 1);
        else if (!v)
            json_object_set_new(order.others, json_object_iter_key(it), json_null());
    }
    return NULL;
}

void row_order_apply_to_document(json_t *document)
{
    if (!order.column || order.found)
        return;
    json_t *queue = json_pack("[O]", document);
    for (size_t i = 0; i < json_array_size(queue); i++) {
        json_t *value = json_array_get(queue, i);
        (void)row_order_apply(NULL, value);
        if (json_is_array(value))
            json_array_extend(queue, value);
        for (void *it = json_object_iter(value); it; it = json_object_iter_next(value, it))
            json_array_append(queue, json_object_iter_value(it));
    }
    json_decref(queue);
}
