// SPDX-License-Identifier: Apache-2.0
// Says which conditions of a filter could not be tested, and why.
#include "core/decode/filter_priv.h"

#define QUOTED_BYTES_MAX 150 // two of these fit a sentence

static struct slice shortened(struct slice text)
{
    size_t len = text.len < QUOTED_BYTES_MAX ? text.len : QUOTED_BYTES_MAX;
    while (len < text.len && (text.data[len] & 0xc0) == 0x80)
        len++;
    return slice_of(text.data, len);
}

static void describe_missing(const struct condition *c, struct errmsg *out)
{
    struct slice path = shortened(c->path_text), text = shortened(c->text);
    if (c->lacked_name)
        (void)err_set(out, ERR_NOTFOUND,
                      SLICE_FMT " looks for a field of that name, which no record has; to search text, name "
                                "its field or use value contains",
                      SLICE_ARG(text));
    else if (c->near_name[0])
        (void)err_set(out, ERR_NOTFOUND, "no record has " SLICE_FMT "; a similar name is %s", SLICE_ARG(path),
                      c->near_name);
    else
        (void)err_set(out, ERR_NOTFOUND, "no record has " SLICE_FMT, SLICE_ARG(path));
}

// A null shows that the field exists, but not that it ever has the name which `contains` looks for.
static bool is_found(const struct condition *c)
{
    return (c->records[REACH_NULL] > 0 && !c->lacked_name) || c->records[REACH_COMPARED] > 0;
}

bool field_filter_report(const struct field_filter *f, size_t index, struct condition_report *out)
{
    const struct condition *c = f->conditions;
    for (; c && index > 0; index--)
        c = c->next;
    if (!c)
        return false;
    *out = (struct condition_report){.text = c->text, .uncompared = c->records[REACH_UNLIKE]};
    // An obstacle at the end of the path is the field itself.
    out->found = is_found(c) || c->obstacle.field.len == c->path_text.len;
    if (out->uncompared > 0) {
        struct slice field = shortened(c->obstacle.field);
        (void)err_set(&out->obstacle, ERR_INVALID, "at offset %lld of partition %d, " SLICE_FMT " %s",
                      (long long)c->offset, c->partition, SLICE_ARG(field), c->obstacle.text);
    }
    if (!out->found && c->records[REACH_MISSING] > 0)
        describe_missing(c, &out->missing);
    return true;
}

// One record that stays hex says nothing about a filter that has looked into others.
static bool has_decoded(const struct field_filter *f, enum root root)
{
    for (const struct condition *c = f->conditions; c; c = c->next)
        for (int reached = REACH_MISSING; c->root == root && reached < REACHES; reached++)
            if (c->records[reached] > 0)
                return true;
    return false;
}

static bool is_blind(const struct field_filter *f, const struct condition *c)
{
    const int64_t *records = c->records;
    // Only a comparison with null says that the field may be rare. A field alone may be mistyped.
    bool expects_absence = condition_tests_presence(c) && c->operation != IS_SET;
    if (records[REACH_COMPARED] > 0 || (expects_absence && records[REACH_MISSING] > 0))
        return false;
    if (records[REACH_UNDECODED] > 0 && !has_decoded(f, c->root))
        return true;
    return records[REACH_UNLIKE] > 0 || (records[REACH_MISSING] > 0 && !is_found(c));
}

bool field_filter_is_blind(const struct field_filter *f)
{
    for (const struct condition *c = f->conditions; c && !f->has_matched; c = c->next)
        if (is_blind(f, c))
            return true;
    return false;
}
