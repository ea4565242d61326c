// SPDX-License-Identifier: Apache-2.0
// Writes JSON in Avro's binary encoding: records, arrays, maps and unions.
//
// Unless a union's value names its branch, it is written with each that could take it, and the nearest result
// is kept. An object or a text that fits two equally well is refused, because the choice changes its meaning.
#include <math.h>

#include "core/decode/avro_scalars.h"
#include "core/decode/datum_json.h"

struct avro_writer {
    struct writer *w;
    unsigned defaults_used;
    bool in_default;
    bool is_ambiguous; // the problem ends the trials of all unions
};

static void put_value(struct avro_writer *a, const struct avro_type *t, const struct datum *d);

// By the kind of JSON alone. Avro has no unions inside unions.
static bool takes(const struct avro_type *t, const struct datum *d)
{
    switch (t->kind) {
    case AVRO_NULL:
        return d->kind == DATUM_NULL;
    case AVRO_BOOLEAN:
        return d->kind == DATUM_BOOL;
    case AVRO_INT:
    case AVRO_LONG:
        return json_is_number_datum(d) || (d->kind == DATUM_STRING && t->logical != AVRO_PLAIN);
    case AVRO_FLOAT:
    case AVRO_DOUBLE:
        return json_is_number_datum(d) || json_is_infinite(d);
    case AVRO_ARRAY:
        return d->kind == DATUM_ARRAY;
    case AVRO_MAP:
    case AVRO_RECORD:
        return d->kind == DATUM_OBJECT;
    case AVRO_UNION:
        return false;
    default:
        return d->kind == DATUM_STRING || (json_is_number_datum(d) && t->logical == AVRO_DECIMAL);
    }
}

static const char *description_of(const struct avro_type *t)
{
    static const char *const descriptions[] = {
        [AVRO_NULL] = "null",       [AVRO_BOOLEAN] = "true or false", [AVRO_INT] = "an integer",
        [AVRO_LONG] = "an integer", [AVRO_FLOAT] = "a number",        [AVRO_DOUBLE] = "a number",
        [AVRO_STRING] = "text",     [AVRO_BYTES] = "bytes in base64", [AVRO_FIXED] = "bytes in base64",
        [AVRO_ARRAY] = "an array",  [AVRO_MAP] = "an object",         [AVRO_RECORD] = "an object",
        [AVRO_ENUM] = "a symbol",   [AVRO_UNION] = "a union"};
    if (t->logical == AVRO_PLAIN)
        return descriptions[t->kind];
    if (t->logical == AVRO_UUID)
        return "a UUID";
    return t->logical == AVRO_DECIMAL ? "a number" : "a time in ISO 8601";
}

// ---- records, arrays and maps

// The member for each field. Members usually come in order, so the search starts behind the last hit.
static const struct datum **match_members(struct writer *w, const struct avro_type *t, const struct datum *d)
{
    const struct datum **members = (const struct datum **)tree_array(w->b, t->count + 1, sizeof(void *));
    size_t at = 0;
    for (const struct datum *m = d->first; members && m && !w->b->problem; m = m->next) {
        size_t tried = 0;
        while (tried < t->count && tree_spend(w->b, 1) &&
               !slice_equal(t->members[(at + tried) % t->count].name, m->name))
            tried++;
        if (tried == t->count) {
            writer_refuse_member(w, m->name, "the schema has no such field");
            break;
        }
        at = (at + tried) % t->count;
        if (members[at])
            writer_refuse_member(w, m->name, "the field is given twice");
        members[at++] = m;
    }
    return members;
}

static void put_default(struct avro_writer *a, const struct avro_member *field)
{
    if (slice_is_null(field->default_json)) {
        writer_refuse(a->w, "the field is missing, and has no default");
        return;
    }
    bool outer = a->in_default;
    a->in_default = true;
    a->defaults_used++;
    if (tree_spend(a->w->b, field->default_json.len))
        put_value(a, field->type, datum_from_json(a->w->b, field->default_json));
    a->in_default = outer;
}

static void put_record(struct avro_writer *a, const struct avro_type *t, const struct datum *d)
{
    const struct datum **members = match_members(a->w, t, d);
    for (size_t i = 0; members && i < t->count && !a->w->b->problem; i++) {
        struct path_step step;
        writer_enter(a->w, &step, t->members[i].name, 0);
        if (members[i])
            put_value(a, t->members[i].type, members[i]);
        else
            put_default(a, &t->members[i]);
        writer_leave(a->w);
    }
}

static void put_block(struct avro_writer *a, const struct avro_type *t, const struct datum *d)
{
    size_t index = 0, count = datum_length(d);
    if (count > 0 && tree_spend(a->w->b, count))
        avro_put_long(a->w, (int64_t)count);
    for (const struct datum *item = d->first; item && !a->w->b->problem; item = item->next) {
        struct path_step step;
        writer_enter(a->w, &step, item->name, index++);
        if (t->kind == AVRO_MAP)
            avro_put_sized(a->w, item->name);
        put_value(a, t->items, item);
        writer_leave(a->w);
    }
    avro_put_long(a->w, 0);
}

// ---- unions

struct slice avro_branch_name(const struct avro_type *branch)
{
    return slice_is_null(branch->name) ? slice_str(avro_kind_name(branch->kind)) : branch->name;
}

// What the trials have found. The bytes of the best branch are at the end of the output.
struct choice {
    size_t start;                  // of the union in the output
    const struct avro_type *best;  // NULL: none fits
    const struct avro_type *rival; // fits as well
    unsigned distance, defaults;   // of the best
    const char *problem;           // of the branch that got deepest
    unsigned problem_depth;
};

static void try_branch(struct avro_writer *a, const struct avro_type *t, size_t index, const struct datum *d,
                       struct choice *c)
{
    struct writer *w = a->w;
    const struct avro_type *branch = t->members[index].type;
    size_t start = w->out.len;
    unsigned defaults_before = a->defaults_used;
    avro_put_long(w, (int64_t)index);
    put_value(a, branch, d);
    unsigned defaults = a->defaults_used - defaults_before;
    // A default belongs to the first branch that it fits.
    unsigned distance = w->b->problem || a->in_default ? 0 : defaults + avro_distance(w, branch, d);
    a->defaults_used = defaults_before;
    if (w->b->exhausted || a->is_ambiguous)
        return;
    if (w->b->problem) {
        if (!c->problem || w->problem_depth > c->problem_depth) {
            c->problem = w->b->problem;
            c->problem_depth = w->problem_depth;
        }
        w->b->problem = NULL;
    } else if (!c->best || distance < c->distance) {
        size_t len = w->out.len - start;
        if (start > c->start && tree_spend(w->b, len / 8))
            memmove(w->out.data + c->start, w->out.data + start, len);
        *c = (struct choice){.start = c->start, .best = branch, .distance = distance, .defaults = defaults};
        start = c->start + len;
    } else if (distance == c->distance && !json_is_number_datum(d) && !a->in_default) {
        c->rival = branch;
    }
    w->out.len = start;
}

// Avro's own JSON wraps a value in an object that names its branch. t->count: `d` is no such object.
static size_t branch_named(const struct avro_type *t, const struct datum *d)
{
    bool wraps = d->kind == DATUM_OBJECT && d->first && !d->first->next;
    for (size_t i = 0; wraps && i < t->count; i++)
        if (t->members[i].type->kind != AVRO_UNION &&
            slice_equal(avro_branch_name(t->members[i].type), d->first->name))
            return i;
    return t->count;
}

bool avro_is_ambiguous(const struct avro_type *t, const struct avro_type *branch, const struct datum *value)
{
    struct datum parsed = *value;
    bool is_real = value->kind == DATUM_FLOAT || value->kind == DATUM_DOUBLE;
    if (is_real && isfinite(value->real))
        datum_set_integer(&parsed, DATUM_INTEGER, 0); // any number will do
    else if (is_real)
        datum_set_text(&parsed, DATUM_STRING, slice_str(json_name_of_infinite(value->real)));
    for (size_t i = 0; i < t->count; i++)
        if (t->members[i].type != branch && takes(t->members[i].type, &parsed))
            return true;
    return branch_named(t, value) < t->count;
}

static void refuse_for_union(struct writer *w, const struct avro_type *t, const struct datum *d)
{
    const char *names = "";
    for (size_t i = 0; i < t->count && !w->b->problem; i++)
        names = writer_list(w, names, avro_branch_name(t->members[i].type));
    (void)tree_spend(w->b, 2 * strlen(names));
    writer_refuse_kind(w, d, arena_printf(w->b->arena, "one of the types %s", names));
}

static void put_union(struct avro_writer *a, const struct avro_type *t, const struct datum *d)
{
    struct writer *w = a->w;
    struct choice c = {.start = w->out.len};
    size_t named = a->in_default ? t->count : branch_named(t, d);
    if (named < t->count)
        try_branch(a, t, named, d->first, &c);
    bool is_chosen = c.best != NULL;
    for (size_t i = 0; i < t->count && tree_spend(w->b, 1); i++)
        if (!is_chosen && takes(t->members[i].type, d))
            try_branch(a, t, i, d, &c);
    if (w->b->problem)
        return;
    a->defaults_used += c.defaults;
    if (c.rival) {
        const char *one = writer_quote(w, avro_branch_name(c.best)),
                   *other = writer_quote(w, avro_branch_name(c.rival));
        writer_refuse(w, "it fits both %s and %s; choose one as in {%s: ...}", one, other, other);
        a->is_ambiguous = true;
    } else if (!c.best && c.problem) {
        w->problem_depth = c.problem_depth;
        (void)tree_fail(w->b, c.problem);
    } else if (!c.best) {
        refuse_for_union(w, t, d);
    }
}

// ---- values

static void put_value(struct avro_writer *a, const struct avro_type *t, const struct datum *d)
{
    struct tree_builder *b = a->w->b;
    if (!tree_spend(b, 1))
        return;
    if (t->kind == AVRO_UNION) {
        put_union(a, t, d);
    } else if (!takes(t, d)) {
        writer_refuse_kind(a->w, d, description_of(t));
    } else if (d->kind != DATUM_OBJECT && d->kind != DATUM_ARRAY) {
        avro_put_scalar(a->w, t, d, a->in_default);
    } else if (tree_enter(b)) {
        if (t->kind == AVRO_RECORD)
            put_record(a, t, d);
        else
            put_block(a, t, d);
        tree_leave(b);
    }
}

void avro_write(struct writer *w, const struct avro_type *type, const struct datum *json)
{
    if (type->kind == AVRO_BYTES && takes(type, json)) { // Confluent's serializers write no length
        struct slice bytes = avro_bytes_of(w, type, json, false);
        writer_put(w, bytes.data, bytes.len);
    } else {
        put_value(&(struct avro_writer){.w = w}, type, json);
    }
}
