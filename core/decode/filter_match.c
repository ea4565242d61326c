// SPDX-License-Identifier: Apache-2.0
// Evaluates a filter for one record, and counts how far each condition got.
#include "core/base/spelling.h"
#include "core/decode/datum_json.h"
#include "core/decode/filter_priv.h"

#define SPELLED_RECORDS_MAX 8  // a near name is looked for only in the first records that lack a field ...
#define SPELLED_NAMES_MAX 1000 // ... and among so many names of each

static const struct datum null = {.kind = DATUM_NULL};

// One condition on one record.
struct trial {
    struct condition *condition;
    enum reach reach;
    struct obstacle obstacle; // with REACH_UNLIKE
    size_t spelled_names;
};

static void reach(struct trial *t, enum reach reached)
{
    if (reached > t->reach)
        t->reach = reached;
}

static void obstruct(struct trial *t, struct slice field, const char *text)
{
    if (t->reach < REACH_UNLIKE)
        t->obstacle = (struct obstacle){field, text};
    reach(t, REACH_UNLIKE);
}

static void offer_name(struct trial *t, struct slice typed, struct slice name)
{
    struct condition *c = t->condition;
    char text[FILTER_NEAR_NAME_BYTES] = "";
    if (c->near_name[0] || c->records[REACH_MISSING] >= SPELLED_RECORDS_MAX ||
        t->spelled_names++ >= SPELLED_NAMES_MAX || name.len == 0 || name.len >= sizeof text ||
        !is_plain_text(name) || memchr(name.data, '\n', name.len))
        return;
    memcpy(text, name.data, name.len);
    if (spelling_offer(&(struct spelling){.typed = typed}, text))
        memcpy(c->near_name, text, sizeof text);
}

// ---- the operators

static enum order compare(struct trial *t, const struct datum *d)
{
    const struct condition *c = t->condition;
    struct comparison result = literal_compare(&c->literal, d, condition_orders(c));
    if (result.obstacle)
        obstruct(t, c->path_text, result.obstacle);
    else
        reach(t, result.order == ORDER_NONE && !condition_tests_presence(c) ? REACH_NULL : REACH_COMPARED);
    return result.order;
}

static bool has_element(struct trial *t, const struct datum *array)
{
    struct trial elements = {.condition = t->condition, .reach = REACH_NULL};
    const struct datum *item = array->first;
    while (item && compare(&elements, item) != ORDER_EQUAL)
        item = item->next;
    if (elements.reach == REACH_UNLIKE)
        obstruct(t, t->condition->path_text, "has elements of another type");
    else
        reach(t, elements.reach);
    return item != NULL;
}

static bool has_text(struct slice text, struct slice wanted)
{
    return !slice_is_null(text) && memmem(text.data, text.len, wanted.data, wanted.len) != NULL;
}

// Text contains text, an array an element, and an object a name.
static bool contains(struct trial *t, const struct datum *d)
{
    struct condition *c = t->condition;
    const struct datum *wanted = &c->literal.value;
    if (d->kind == DATUM_ARRAY)
        return has_element(t, d);
    if (d->kind == DATUM_NULL) {
        reach(t, REACH_NULL);
        return false;
    }
    if (wanted->kind != DATUM_STRING || (d->kind != DATUM_STRING && d->kind != DATUM_OBJECT)) {
        obstruct(t, c->path_text, literal_obstacle(d));
        return false;
    }
    if (d->kind == DATUM_STRING) {
        reach(t, REACH_COMPARED);
        return has_text(d->text, wanted->text);
    }
    bool has_name = datum_member(d, wanted->text) != NULL;
    c->lacked_name |= !has_name;
    reach(t, has_name ? REACH_COMPARED : REACH_MISSING);
    return has_name;
}

// In any name, text or exact number of the tree.
static bool mentions(const struct datum *d, struct slice wanted)
{
    struct decimal_room room;
    if (d->kind != DATUM_ARRAY && d->kind != DATUM_OBJECT)
        return has_text(d->kind == DATUM_STRING ? d->text : meaning_exact_number(d, &room), wanted);
    for (const struct datum *item = d->first; item; item = item->next)
        if (item->kind != DATUM_ABSENT && (has_text(item->name, wanted) || mentions(item, wanted)))
            return true;
    return false;
}

static bool holds(struct trial *t, const struct datum *d)
{
    enum operation operation = t->condition->operation;
    d = meaning_unwrap(d);
    if (operation == CONTAINS)
        return contains(t, d);
    if (operation == IS_SET) {
        reach(t, REACH_COMPARED);
        return d->kind != DATUM_NULL && (d->kind != DATUM_BOOL || d->integer);
    }
    switch (compare(t, d)) {
    case ORDER_EQUAL:
        return operation == EQUAL || operation == AT_MOST || operation == AT_LEAST;
    case ORDER_BELOW:
        return operation == UNEQUAL || operation == AT_MOST || operation == LESS;
    case ORDER_ABOVE:
        return operation == UNEQUAL || operation == AT_LEAST || operation == GREATER;
    default:
        return operation == UNEQUAL;
    }
}

// The path has ended early, so the field counts as null. `reached` says why.
static bool holds_without_field(struct trial *t, enum reach reached)
{
    reach(t, reached);
    return holds(&(struct trial){.condition = t->condition}, &null);
}

// ---- the path

static bool holds_at(struct trial *t, const struct datum *step, const struct datum *d);

static const char *why_no_step(const struct datum *d)
{
    struct slice start = d->kind == DATUM_STRING ? d->text : SLICE_LIT("");
    if (json_take(&start, "{") || json_take(&start, "["))
        return "is text: its JSON is invalid, inside a string, or read with the format text";
    return literal_obstacle(d);
}

static bool holds_for_member(struct trial *t, const struct datum *step, const struct datum *object)
{
    const struct datum *member = datum_member(object, step->text);
    if (member)
        return holds_at(t, step->next, member);
    for (member = object->first; member; member = member->next) {
        if (slice_equal(member->name, step->text)) // the schema has it
            return holds_at(t, step->next, &null);
        offer_name(t, step->text, member->name);
    }
    return holds_without_field(t, REACH_MISSING);
}

static bool holds_for_index(struct trial *t, const struct datum *step, const struct datum *array)
{
    const struct datum *item = array->first;
    for (int64_t i = 0; item && i < step->integer; i++)
        item = item->next;
    return item ? holds_at(t, step->next, item) : holds_without_field(t, REACH_MISSING);
}

static bool holds_for_any(struct trial *t, const struct datum *step, const struct datum *container)
{
    for (const struct datum *item = container->first; item; item = item->next)
        if (item->kind != DATUM_ABSENT && holds_at(t, step->next, item))
            return true;
    return false;
}

// The members of a wrapper come before those of what it stands for.
static bool holds_at(struct trial *t, const struct datum *step, const struct datum *d)
{
    if (!step)
        return holds(t, d);
    bool by_name = step->kind == DATUM_STRING, by_index = step->kind == DATUM_INTEGER;
    if (d->meaning == MEANS_MEMBER && !(by_name && datum_member(d, step->text)))
        d = meaning_unwrap(d);
    if (by_name && d->kind == DATUM_OBJECT)
        return holds_for_member(t, step, d);
    if (by_index && d->kind == DATUM_ARRAY)
        return holds_for_index(t, step, d);
    if (!by_name && !by_index && (d->kind == DATUM_ARRAY || d->kind == DATUM_OBJECT))
        return holds_for_any(t, step, d);
    if (d->kind != DATUM_NULL)
        obstruct(t, step->name, why_no_step(d));
    return (by_name || by_index) && holds_without_field(t, REACH_NOTHING);
}

// A header that looks like an integer is one, unless the condition asks for its bytes.
static bool holds_for_header(struct trial *t, struct slice bytes)
{
    const struct datum *wanted = &t->condition->literal.value;
    bool wants_bytes =
        t->condition->operation == CONTAINS || (wanted->kind == DATUM_STRING && !is_plain_text(wanted->text));
    int64_t number;
    if (!wants_bytes && decoder_guess_integer(bytes, &number))
        return holds(t, &(struct datum){.kind = DATUM_INTEGER, .integer = number});
    return holds(t, slice_is_null(bytes) ? &null : &(struct datum){.kind = DATUM_STRING, .text = bytes});
}

// A name can occur several times, and one header is enough.
static bool holds_for_headers(struct trial *t, struct slice rest)
{
    const struct datum *step = t->condition->path.first;
    bool by_name = step->kind == DATUM_STRING, found = false;
    for (struct record_header h; record_header_next(&rest, &h);) {
        if (by_name && !slice_equal(h.key, step->text)) {
            offer_name(t, step->text, h.key);
            continue;
        }
        found = true;
        if (holds_for_header(t, h.value))
            return true;
    }
    return !found && by_name && holds_without_field(t, REACH_MISSING);
}

// ---- the filter

enum verdict { NO, UNKNOWN, YES };

struct evaluation {
    struct decoder *decoder;
    int32_t partition;
    struct filter_result result;
};

static bool holds_for_part(struct trial *t, struct evaluation *e, enum decoder_part part)
{
    const struct condition *c = t->condition;
    const struct datum *tree = decoder_tree(e->decoder, part), *wanted = &c->literal.value;
    const struct decoded *whole = &e->decoder->parts[part];
    // A whole key or value is searched for text, whether or not it happens to be an object.
    if (tree && tree->kind == DATUM_OBJECT && !c->path.first && c->operation == CONTAINS &&
        wanted->kind == DATUM_STRING) {
        reach(t, REACH_COMPARED);
        bool is_text = whole->format == FORMAT_TEXT || whole->format == FORMAT_CONNECT;
        return (is_text && has_text(whole->bytes, wanted->text)) || mentions(tree, wanted->text);
    }
    if (tree)
        return holds_at(t, c->path.first, tree);
    if (!e->result.undecoded || !e->result.undecoded->registry_failed)
        e->result.undecoded = whole;
    reach(t, REACH_UNDECODED);
    return false;
}

static bool holds_for_record(struct trial *t, struct evaluation *e)
{
    const struct record *r = e->decoder->record;
    switch (t->condition->root) {
    case ROOT_KEY:
        return holds_for_part(t, e, DECODER_KEY);
    case ROOT_VALUE:
        return holds_for_part(t, e, DECODER_VALUE);
    case ROOT_HEADERS:
        return holds_for_headers(t, r->headers);
    case ROOT_PARTITION:
        return holds(t, &(struct datum){.kind = DATUM_INTEGER, .integer = e->partition});
    case ROOT_OFFSET:
        return holds(t, &(struct datum){.kind = DATUM_INTEGER, .integer = r->offset});
    default:
        return holds(t, &(struct datum){DATUM_INTEGER, MEANS_INSTANT, .scale = 3, .integer = r->timestamp});
    }
}

static enum verdict evaluate_condition(struct condition *c, struct evaluation *e)
{
    struct trial t = {.condition = c};
    bool held = holds_for_record(&t, e);
    if (t.reach == REACH_UNLIKE && c->records[REACH_UNLIKE] == 0) {
        c->obstacle = t.obstacle;
        c->partition = e->partition;
        c->offset = e->decoder->record->offset;
    }
    c->records[t.reach]++;
    e->result.uncompared |= t.reach == REACH_UNLIKE;
    if (t.reach == REACH_UNDECODED)
        return UNKNOWN;
    return held ? YES : NO;
}

static enum verdict evaluate(const struct term *t, struct evaluation *e)
{
    if (t->condition)
        return evaluate_condition(t->condition, e);
    enum verdict left = evaluate(t->left, e), decisive = t->operation == ANY ? YES : NO;
    if (t->operation == NOT)
        return YES - left;
    enum verdict right = left == decisive ? left : evaluate(t->right, e);
    return right == decisive || left != UNKNOWN ? right : UNKNOWN;
}

struct filter_result field_filter_test(struct field_filter *f, struct decoder *d, int32_t partition)
{
    struct evaluation e = {.decoder = d, .partition = partition};
    enum verdict verdict = evaluate(f->top, &e);
    e.result.matches = verdict == YES;
    if (verdict != UNKNOWN)
        e.result.undecoded = NULL;
    f->has_matched |= e.result.matches;
    return e.result;
}
