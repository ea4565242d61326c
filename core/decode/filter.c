// SPDX-License-Identifier: Apache-2.0
// Parses filters by recursive descent, and evaluates them.
#include "core/decode/filter.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>

#include "core/decode/datum_json.h"

#define NUMBER_BYTES_MAX 400 // longer text is no number

// Where one operator begins with another, the longer comes first.
enum operation { EQUAL, UNEQUAL, AT_MOST, LESS, AT_LEAST, GREATER, CONTAINS, IS_SET, NOT, ALL, ANY };
static const char *const operators[IS_SET] = {"==", "!=", "<=", "<", ">=", ">", "contains"};

enum root { ROOT_KEY, ROOT_VALUE, ROOT_HEADERS, ROOT_PARTITION, ROOT_OFFSET, ROOT_TIMESTAMP, ROOTS };
static const char *const root_names[ROOTS] = {"key", "value", "headers", "partition", "offset", "timestamp"};

struct field_filter {
    enum operation operation;
    const struct field_filter *left, *right; // of NOT, ALL and ANY
    enum root root;
    struct datum path; // an array of names, indexes, and null for [*]
    struct datum literal;
    bool is_number;       // the literal
    long double number;   // holds every 64-bit integer exactly
    double rounded;       // the same, for a double
    float rounded_single; // and for a float
};

static const struct datum null = {.kind = DATUM_NULL};

// False: it is no number.
static bool number_of(const struct datum *d, long double *out)
{
    char text[NUMBER_BYTES_MAX];
    if (d->kind == DATUM_DECIMAL || d->kind == DATUM_STRING) {
        if (d->text.len == 0 || d->text.len >= sizeof text || json_number_length(d->text) != d->text.len)
            return false;
        memcpy(text, d->text.data, d->text.len);
        text[d->text.len] = 0;
        *out = strtold(text, NULL);
    } else if (d->kind == DATUM_INTEGER || d->kind == DATUM_UNSIGNED) {
        *out = d->kind == DATUM_INTEGER ? (long double)d->integer : (long double)d->natural;
    } else if (d->kind == DATUM_FLOAT || d->kind == DATUM_DOUBLE) {
        *out = d->real;
    } else {
        return false;
    }
    return !isnan(*out);
}

// ---- parsing

struct parser {
    struct tree_builder b;
    struct slice in;
};

static struct field_filter *new_node(struct parser *p, enum operation operation,
                                     const struct field_filter *left)
{
    return arena_dup(p->b.arena, &(struct field_filter){operation, .left = left},
                     sizeof(struct field_filter));
}

static struct slice take_name(struct parser *p)
{
    size_t len = 0;
    for (const uint8_t *c = p->in.data;
         len < p->in.len && (isalnum(*c) || *c == '_' || *c == '-' || *c >= 0x80); c++)
        len++;
    return tree_take(&p->b, &p->in, len);
}

// False: there is none, and nothing was consumed.
static bool take_literal(struct parser *p, struct datum *out)
{
    struct tree_builder b = {p->b.arena, .bytes_left = p->b.bytes_left};
    struct slice rest = p->in;
    datum_take_json(&b, &rest, out);
    if (b.problem || out->kind == DATUM_ARRAY || out->kind == DATUM_OBJECT)
        return false;
    p->in = rest;
    return true;
}

static void parse_subscript(struct parser *p, struct datum *step)
{
    if (!json_take(&p->in, "*") &&
        !(take_literal(p, step) &&
          (step->kind == DATUM_STRING || (step->kind == DATUM_INTEGER && step->integer >= 0))))
        (void)tree_fail(&p->b, "expected an index, a name in double quotes, or *");
    else if (!json_take(&p->in, "]"))
        (void)tree_fail(&p->b, "expected ]");
}

static void parse_path(struct parser *p, struct field_filter *f)
{
    json_skip_space(&p->in);
    struct slice start = p->in, root = take_name(p);
    while (f->root < ROOTS && !slice_equal_str(root, root_names[f->root]))
        f->root++;
    if (f->root == ROOTS) {
        p->in = start;
        (void)tree_fail(&p->b, "a field begins with key, value, headers, partition, offset or timestamp");
    }
    datum_set_container(&f->path, DATUM_ARRAY);
    while (!p->b.problem && f->root <= ROOT_HEADERS) {
        if (json_take(&p->in, "[")) {
            parse_subscript(p, datum_add(&p->b, &f->path, SLICE_NULL));
        } else if (json_take(&p->in, ".")) {
            datum_set_text(datum_add(&p->b, &f->path, SLICE_NULL), DATUM_STRING, take_name(p));
            if (f->path.last->text.len == 0)
                (void)tree_fail(&p->b, "expected the name of a field");
        } else {
            break;
        }
    }
    const struct datum *step = f->path.first;
    if (f->root == ROOT_HEADERS && (!step || step->next || step->kind == DATUM_INTEGER))
        (void)tree_fail(&p->b, "name one header, as in headers.source or headers[\"trace.id\"]");
}

static const struct field_filter *parse_comparison(struct parser *p)
{
    struct field_filter *f = new_node(p, EQUAL, NULL);
    parse_path(p, f);
    while (!p->b.problem && f->operation < IS_SET && !json_take(&p->in, operators[f->operation]))
        f->operation++;
    if (p->b.problem || f->operation == IS_SET)
        return f;
    if (!take_literal(p, &f->literal))
        (void)tree_fail(&p->b, "expected text in double quotes, a number, true, false or null");
    f->is_number = f->literal.kind != DATUM_STRING && number_of(&f->literal, &f->number);
    if (f->is_number && f->literal.kind == DATUM_DECIMAL) {
        const char *text = arena_printf(p->b.arena, SLICE_FMT, SLICE_ARG(f->literal.text));
        f->rounded = strtod(text, NULL);
        f->rounded_single = strtof(text, NULL);
    } else {
        f->rounded = (double)f->number;
        f->rounded_single = (float)f->number;
    }
    return f;
}

static const struct field_filter *parse_list(struct parser *p, enum operation operation);

static const struct field_filter *parse_term(struct parser *p)
{
    const struct field_filter *f = NULL;
    if (!tree_enter(&p->b))
        return NULL;
    if (json_take(&p->in, "!")) {
        f = new_node(p, NOT, parse_term(p));
    } else if (json_take(&p->in, "(")) {
        f = parse_list(p, ANY);
        if (!p->b.problem && !json_take(&p->in, ")"))
            (void)tree_fail(&p->b, "expected an operator or )");
    } else {
        f = parse_comparison(p);
    }
    tree_leave(&p->b);
    return f;
}

static const struct field_filter *parse_list(struct parser *p, enum operation operation)
{
    const struct field_filter *left = operation == ANY ? parse_list(p, ALL) : parse_term(p);
    if (p->b.problem || !json_take(&p->in, operation == ANY ? "||" : "&&"))
        return left;
    struct field_filter *f = new_node(p, operation, left);
    f->right = parse_list(p, operation);
    return f;
}

const struct field_filter *field_filter_parse(struct slice text, struct arena *arena, struct errmsg *msg)
{
    if (text.len > FILTER_BYTES_MAX || !slice_is_utf8(text)) {
        (void)err_set(msg, ERR_INVALID, "as a whole: it must be UTF-8 of at most %d bytes", FILTER_BYTES_MAX);
        return NULL;
    }
    struct parser p = {{arena, .bytes_left = SIZE_MAX / 2}, arena_dup_slice(arena, text)};
    const struct field_filter *f = parse_list(&p, ANY);
    json_skip_space(&p.in);
    if (p.in.len > 0)
        (void)tree_fail(&p.b, "expected ==, !=, <, <=, >, >=, contains, && or ||");
    if (!p.b.problem)
        return f;
    size_t shown = p.in.len < 20 ? p.in.len : 20;
    while (shown < p.in.len && (p.in.data[shown] & 0xc0) == 0x80)
        shown++;
    if (shown == 0)
        (void)err_set(msg, ERR_INVALID, "at the end: %s", p.b.problem);
    else
        (void)err_set(msg, ERR_INVALID, "at '%.*s': %s", (int)shown, (const char *)p.in.data, p.b.problem);
    return NULL;
}

// ---- evaluating

enum verdict { NO, UNKNOWN, YES };

struct evaluation {
    struct decoder *decoder;
    int32_t partition;
    const struct decoded *undecoded;
};

// Sets *order below, at or above 0. False: the two have no order.
static bool compare(const struct field_filter *f, const struct datum *d, int *order)
{
    long double number;
    if (f->is_number && number_of(d, &number)) {
        long double other = d->kind == DATUM_FLOAT    ? f->rounded_single
                            : d->kind == DATUM_DOUBLE ? f->rounded
                                                      : f->number;
        *order = (number > other) - (number < other);
        return true;
    }
    if (d->kind != f->literal.kind || d->kind == DATUM_DECIMAL)
        return false;
    *order = d->kind == DATUM_STRING ? slice_compare(d->text, f->literal.text)
             : d->kind == DATUM_BOOL ? (int)(d->integer - f->literal.integer)
                                     : 0;
    return true;
}

static bool is_equal(const struct field_filter *f, const struct datum *d)
{
    int order;
    return compare(f, d, &order) && order == 0;
}

// Text contains text, an array an element, and an object a name.
static bool contains(const struct field_filter *f, const struct datum *d)
{
    for (const struct datum *item = d->kind == DATUM_ARRAY ? d->first : NULL; item; item = item->next)
        if (is_equal(f, item))
            return true;
    if (f->literal.kind != DATUM_STRING)
        return false;
    struct slice text = f->literal.text;
    return d->kind == DATUM_STRING ? memmem(d->text.data, d->text.len, text.data, text.len) != NULL
                                   : datum_member(d, text) != NULL;
}

static bool holds(const struct field_filter *f, const struct datum *d)
{
    int order;
    switch (f->operation) {
    case EQUAL:
    case UNEQUAL:
        return is_equal(f, d) == (f->operation == EQUAL);
    case CONTAINS:
        return contains(f, d);
    case IS_SET:
        return d->kind != DATUM_NULL && (d->kind != DATUM_BOOL || d->integer);
    default:
        return compare(f, d, &order) && (order == 0  ? f->operation == AT_MOST || f->operation == AT_LEAST
                                         : order < 0 ? f->operation == AT_MOST || f->operation == LESS
                                                     : f->operation == AT_LEAST || f->operation == GREATER);
    }
}

static bool holds_at(const struct field_filter *f, const struct datum *step, const struct datum *d)
{
    if (!d || !step)
        return holds(f, d ? d : &null);
    if (step->kind == DATUM_STRING)
        return holds_at(f, step->next, datum_member(d, step->text));
    const struct datum *item =
        d->kind == DATUM_ARRAY || (d->kind == DATUM_OBJECT && step->kind == DATUM_NULL) ? d->first : NULL;
    if (step->kind == DATUM_INTEGER) {
        for (int64_t i = 0; item && i < step->integer; i++)
            item = item->next;
        return holds_at(f, step->next, item);
    }
    while (item && (item->kind == DATUM_ABSENT || !holds_at(f, step->next, item)))
        item = item->next;
    return item != NULL;
}

// A name can occur several times, and one header is enough.
static bool holds_for_headers(const struct field_filter *f, struct slice rest)
{
    const struct datum *step = f->path.first;
    bool found = false;
    for (struct record_header h; record_header_next(&rest, &h);) {
        if (step->kind == DATUM_STRING && !slice_equal(h.key, step->text))
            continue;
        found = true;
        if (holds(f, slice_is_null(h.value) ? &null : &(struct datum){.kind = DATUM_STRING, .text = h.value}))
            return true;
    }
    return !found && step->kind == DATUM_STRING && holds(f, &null);
}

static enum verdict evaluate_comparison(const struct field_filter *f, struct evaluation *e)
{
    const struct record *r = e->decoder->record;
    if (f->root == ROOT_HEADERS)
        return holds_for_headers(f, r->headers) ? YES : NO;
    if (f->root > ROOT_HEADERS) {
        int64_t value = f->root == ROOT_PARTITION ? e->partition
                        : f->root == ROOT_OFFSET  ? r->offset
                                                  : r->timestamp;
        return holds(f, &(struct datum){.kind = DATUM_INTEGER, .integer = value}) ? YES : NO;
    }
    enum decoder_part part = f->root == ROOT_KEY ? DECODER_KEY : DECODER_VALUE;
    const struct datum *tree = decoder_tree(e->decoder, part);
    if (!tree && !(e->undecoded && e->undecoded->registry_failed))
        e->undecoded = &e->decoder->parts[part];
    return !tree ? UNKNOWN : holds_at(f, f->path.first, tree) ? YES : NO;
}

static enum verdict evaluate(const struct field_filter *f, struct evaluation *e)
{
    if (f->operation < NOT)
        return evaluate_comparison(f, e);
    enum verdict left = evaluate(f->left, e), decisive = f->operation == ANY ? YES : NO;
    if (f->operation == NOT)
        return YES - left;
    enum verdict right = left == decisive ? left : evaluate(f->right, e);
    return right == decisive || left != UNKNOWN ? right : UNKNOWN;
}

bool field_filter_matches(const struct field_filter *f, struct decoder *d, int32_t partition,
                          const struct decoded **undecoded)
{
    struct evaluation e = {d, partition, NULL};
    enum verdict verdict = evaluate(f, &e);
    *undecoded = verdict == UNKNOWN ? e.undecoded : NULL;
    return verdict == YES;
}
