// SPDX-License-Identifier: Apache-2.0
// Parses filters by recursive descent, and refuses conditions that no record can fit.
#include <ctype.h>

#include "core/decode/datum_json.h"
#include "core/decode/filter_priv.h"

static const char *const operators[IS_SET] = {"==", "!=", "<=", "<", ">=", ">", "contains"};
static const char *const root_names[ROOTS] = {"key", "value", "headers", "partition", "offset", "timestamp"};

struct parser {
    struct tree_builder b;
    struct slice in;
    int64_t now_ms;
    struct condition **next; // where the next one is linked
};

static struct term *new_term(struct parser *p, enum operation operation, const struct term *left)
{
    return arena_dup(p->b.arena, &(struct term){operation, .left = left}, sizeof(struct term));
}

// What was consumed since `start` was the input, without the space at its end.
static struct slice taken_since(const struct parser *p, struct slice start)
{
    size_t len = start.len - p->in.len;
    while (len > 0 && isspace(start.data[len - 1]))
        len--;
    return slice_of(start.data, len);
}

static struct slice take_name(struct parser *p)
{
    size_t len = 0;
    for (const uint8_t *c = p->in.data;
         len < p->in.len && (isalnum(*c) || *c == '_' || *c == '-' || *c >= 0x80); c++)
        len++;
    return tree_take(&p->b, &p->in, len);
}

// False: there is none, and nothing was consumed. NaN and Infinity are none.
static bool take_literal(struct parser *p, struct datum *out)
{
    struct tree_builder b = {p->b.arena, .bytes_left = p->b.bytes_left};
    struct slice rest = p->in;
    datum_take_json(&b, &rest, out);
    if (b.problem || out->kind == DATUM_ARRAY || out->kind == DATUM_OBJECT || out->kind == DATUM_DOUBLE)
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

static void parse_path(struct parser *p, struct condition *c)
{
    json_skip_space(&p->in);
    struct slice start = p->in, root = take_name(p);
    while (c->root < ROOTS && !slice_equal_str(root, root_names[c->root]))
        c->root++;
    if (c->root == ROOTS) {
        p->in = start;
        (void)tree_fail(&p->b, "a field begins with key, value, headers, partition, offset or timestamp");
    }
    datum_set_container(&c->path, DATUM_ARRAY);
    while (!p->b.problem && c->root <= ROOT_HEADERS) {
        struct slice before = taken_since(p, start);
        if (json_take(&p->in, "[")) {
            parse_subscript(p, datum_add(&p->b, &c->path, before));
        } else if (json_take(&p->in, ".")) {
            datum_set_text(datum_add(&p->b, &c->path, before), DATUM_STRING, take_name(p));
            if (c->path.last->text.len == 0)
                (void)tree_fail(&p->b, "expected the name of a field");
        } else {
            break;
        }
    }
    c->path_text = taken_since(p, start);
    const struct datum *step = c->path.first;
    if (c->root == ROOT_HEADERS && (!step || step->next || step->kind == DATUM_INTEGER))
        (void)tree_fail(&p->b, "name one header, as in headers.source or headers[\"trace.id\"]");
}

// Why the operator and the literal fit no record. NULL: they may fit one.
static const char *type_problem(const struct condition *c)
{
    const struct literal *l = &c->literal;
    bool is_number = !slice_is_null(l->digits);
    if (l->value.kind == DATUM_NULL && (c->operation == LESS || c->operation == GREATER))
        return "null has no order; use == or !=";
    if (c->root == ROOT_HEADERS && c->operation == CONTAINS && l->value.kind != DATUM_STRING)
        return "a header contains only text, in double quotes";
    if (c->root <= ROOT_HEADERS || condition_tests_presence(c))
        return NULL;
    if (c->operation == CONTAINS)
        return "contains is for text, arrays and objects; use ==, !=, <, <=, > or >=";
    if (c->root != ROOT_TIMESTAMP)
        return is_number ? NULL : "partition and offset compare with a number, without quotes";
    if (is_number || l->is_instant)
        return NULL;
    return "timestamp compares with milliseconds, or with a time in double quotes: " TIME_TEXT_EXAMPLES;
}

static void parse_literal(struct parser *p, struct condition *c)
{
    json_skip_space(&p->in);
    struct slice start = p->in;
    if (!take_literal(p, &c->literal.value)) {
        (void)tree_fail(&p->b, "expected text in double quotes, a number, true, false or null");
        return;
    }
    literal_prepare(&c->literal, p->now_ms, p->b.arena);
    const char *problem = type_problem(c);
    if (problem) {
        p->in = start;
        (void)tree_fail(&p->b, problem);
    }
}

static const struct term *parse_condition(struct parser *p)
{
    struct condition *c = arena_zalloc(p->b.arena, sizeof *c);
    *p->next = c;
    p->next = &c->next;
    json_skip_space(&p->in);
    struct slice start = p->in;
    parse_path(p, c);
    while (!p->b.problem && c->operation < IS_SET && !json_take(&p->in, operators[c->operation]))
        c->operation++;
    if (!p->b.problem && c->operation != IS_SET)
        parse_literal(p, c);
    c->text = taken_since(p, start);
    struct term *t = new_term(p, c->operation, NULL);
    t->condition = c;
    return t;
}

static const struct term *parse_list(struct parser *p, enum operation operation);

static const struct term *parse_term(struct parser *p)
{
    const struct term *t = NULL;
    if (!tree_enter(&p->b))
        return NULL;
    if (json_take(&p->in, "!")) {
        t = new_term(p, NOT, parse_term(p));
    } else if (json_take(&p->in, "(")) {
        t = parse_list(p, ANY);
        if (!p->b.problem && !json_take(&p->in, ")"))
            (void)tree_fail(&p->b, "expected an operator or )");
    } else {
        t = parse_condition(p);
    }
    tree_leave(&p->b);
    return t;
}

static const struct term *parse_list(struct parser *p, enum operation operation)
{
    const struct term *left = operation == ANY ? parse_list(p, ALL) : parse_term(p);
    if (p->b.problem || !json_take(&p->in, operation == ANY ? "||" : "&&"))
        return left;
    struct term *t = new_term(p, operation, left);
    t->right = parse_list(p, operation);
    return t;
}

struct field_filter *field_filter_parse(struct slice text, int64_t now_ms, struct arena *arena,
                                        struct errmsg *msg)
{
    if (text.len > FILTER_BYTES_MAX || !slice_is_utf8(text)) {
        (void)err_set(msg, ERR_INVALID, "as a whole: it must be UTF-8 of at most %d bytes", FILTER_BYTES_MAX);
        return NULL;
    }
    struct field_filter *f = arena_zalloc(arena, sizeof *f);
    struct parser p = {
        {arena, .bytes_left = SIZE_MAX / 2}, arena_dup_slice(arena, text), now_ms, &f->conditions};
    f->top = parse_list(&p, ANY);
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
