// SPDX-License-Identifier: Apache-2.0
// Builds the tree from libyaml's events, since its own loader limits neither depth nor size.
#include "tools/kraft-admin/apply/document.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>
#include <yaml.h>

#include "core/base/strbuf.h"
#include "core/base/unicode.h"

#define NO_BREAK_SPACE "\u00a0"
#define DEPTH_MAX 64       // Kubernetes resources that are skipped nest deeply
#define KEYS_MAX 256       // in one map
#define ANCHORS_MAX 100000 // in one file; each takes several times the memory of a value

struct anchor {
    struct node node;
    struct document_size size;
};

struct reader {
    yaml_parser_t parser;
    yaml_event_t event; // the current one
    const char *file;
    struct slice text;
    struct arena *arena;
    json_t *anchors;        // name -> position in `anchored`
    struct strbuf anchored; // an array of struct anchor
    struct document_size *total;
    struct errmsg *msg;
    bool joined;     // `text` comes from join_surrogates
    bool bad_escape; // libyaml has refused the code of a \u
};

bool document_is_one_of(const char *text, const char *const *words)
{
    while (*words && strcasecmp(text, *words) != 0)
        words++;
    return *words != NULL;
}

// For the mistakes whose cause libyaml's message does not show.
static const char *advice(const struct reader *r)
{
    const char *context = r->parser.context ? r->parser.context : "";
    if (r->parser.error == YAML_READER_ERROR)
        return "; save the file as UTF-8";
    if (strstr(context, "an alias"))
        return "; put a name that starts with * in quotes";
    if (r->text.len > 0 && memmem(r->text.data, r->text.len, NO_BREAK_SPACE, strlen(NO_BREAK_SPACE)))
        return "; replace the file's no-break spaces, which YAML does not take for spaces";
    return strstr(context, "next token") ? "; indent with spaces, and put a value that starts with @, % or ` "
                                           "in quotes"
                                         : "";
}

static int advance(struct reader *r)
{
    yaml_event_delete(&r->event);
    if (yaml_parser_parse(&r->parser, &r->event))
        return 0;
    r->bad_escape = r->parser.problem && strstr(r->parser.problem, "Unicode character escape");
    size_t line = r->parser.problem_mark.line + 1;
    if (r->parser.error == YAML_READER_ERROR) // it has only an offset
        for (size_t i = 0; i < r->parser.problem_offset && i < r->text.len; i++)
            line += r->text.data[i] == '\n';
    return err_set(r->msg, ERR_INVALID, "%zu: invalid YAML: %s%s%s%s", line,
                   r->parser.problem ? r->parser.problem : "out of memory", r->parser.context ? " " : "",
                   r->parser.context ? r->parser.context : "", advice(r));
}

static int count(struct reader *r, int line, struct document_size size)
{
    r->total->bytes += size.bytes;
    r->total->nodes += size.nodes;
    if (r->total->bytes <= (size_t)DOCUMENT_MIB_MAX << 20 && r->total->nodes <= DOCUMENT_NODES_MAX)
        return 0;
    return err_set(r->msg, ERR_INVALID,
                   "%d: with each alias written out, the files have more than %d MiB or %d keys and values",
                   line, DOCUMENT_MIB_MAX, DOCUMENT_NODES_MAX);
}

static struct node *find(const struct node *map, const char *key, int *keys)
{
    struct node *n = map->first;
    for (*keys = 0; n && strcmp(n->key, key) != 0; n = n->next)
        ++*keys;
    return n;
}

const struct node *document_get(const struct node *map, const char *key)
{
    int keys;
    const struct node *n = map->type == NODE_MAP ? find(map, key, &keys) : NULL;
    return n && n->type != NODE_NULL ? n : NULL;
}

const char *document_text(const struct node *map, const char *key)
{
    const struct node *n = document_get(map, key);
    return n ? n->text : NULL;
}

// Appends a copy of `value`. A merged value gives way to one that is there.
static int put(struct reader *r, struct node *map, const struct node *value, bool merged)
{
    int keys;
    const struct node *earlier = find(map, value->key, &keys);
    if (earlier && !merged)
        return err_set(r->msg, ERR_INVALID, "%d: the key %s is already on line %d", value->place.line,
                       value->key, earlier->place.line);
    if (keys >= KEYS_MAX)
        return err_set(r->msg, ERR_INVALID, "%d: a map has more than %d keys", value->place.line, KEYS_MAX);
    if (earlier)
        return 0;
    struct node **end = &map->first;
    while (*end)
        end = &(*end)->next;
    *end = arena_dup(r->arena, value, sizeof *value);
    (*end)->next = NULL;
    return 0;
}

static int merge(struct reader *r, struct node *map, const struct node *sources)
{
    int err = 0;
    for (const struct node *s = sources->type == NODE_LIST ? sources->first : sources; s && !err;
         s = s->next) {
        if (s->type != NODE_MAP)
            return err_set(r->msg, ERR_INVALID, "%d: << takes a map or a list of maps", s->place.line);
        for (const struct node *n = s->first; n && !err; n = n->next)
            err = put(r, map, n, true);
    }
    return err;
}

static int read_node(struct reader *r, int depth, struct node *out);

static int read_map(struct reader *r, int depth, struct node *map)
{
    struct node key, value, sources = {.type = NODE_LIST};
    int err;
    while ((err = advance(r)) == 0 && r->event.type != YAML_MAPPING_END_EVENT) {
        if ((err = read_node(r, depth, &key)) || (err = advance(r)) || (err = read_node(r, depth, &value)))
            return err;
        if (key.type != NODE_SCALAR)
            return err_set(r->msg, ERR_INVALID, "%d: a key must be text", key.place.line);
        value.key = key.text;
        value.place = key.place;
        if (strcmp(key.text, "<<") != 0)
            err = put(r, map, &value, false);
        else if (sources.key)
            err = err_set(r->msg, ERR_INVALID, "%d: the key << is already on line %d", key.place.line,
                          sources.place.line);
        else
            sources = value;
        if (err)
            return err;
    }
    return err ? err : merge(r, map, &sources);
}

// An alias of a list adds that list's items, which is the only way to join lists in YAML.
static int read_list(struct reader *r, int depth, struct node *list)
{
    struct node **end = &list->first;
    int err;
    while ((err = advance(r)) == 0 && r->event.type != YAML_SEQUENCE_END_EVENT) {
        bool is_alias = r->event.type == YAML_ALIAS_EVENT;
        struct node item;
        if ((err = read_node(r, depth, &item)) != 0)
            break;
        for (const struct node *n = is_alias && item.type == NODE_LIST ? item.first : &item; n; n = n->next) {
            *end = arena_dup(r->arena, n, sizeof *n);
            end = &(*end)->next;
        }
    }
    *end = NULL;
    return err;
}

static int read_scalar(struct reader *r, struct node *out)
{
    const char *text = (const char *)r->event.data.scalar.value;
    if (strlen(text) != r->event.data.scalar.length)
        return err_set(r->msg, ERR_INVALID, "%d: the value contains a zero byte", out->place.line);
    if (r->joined && r->event.data.scalar.style != YAML_DOUBLE_QUOTED_SCALAR_STYLE && strstr(text, "\\U00"))
        return err_set(r->msg, ERR_INVALID,
                       "%d: the file has surrogate pairs both in and outside double quotes; write the "
                       "characters themselves",
                       out->place.line);
    if (r->event.data.scalar.plain_implicit &&
        document_is_one_of(text, (const char *[]){"", "~", "null", NULL}))
        return 0;
    out->type = NODE_SCALAR;
    out->text = arena_printf(r->arena, "%s", text);
    return count(r, out->place.line, (struct document_size){.bytes = r->event.data.scalar.length});
}

static int read_alias(struct reader *r, struct node *out)
{
    const char *name = (const char *)r->event.data.alias.anchor;
    const json_t *position = json_object_get(r->anchors, name);
    int line = out->place.line;
    if (!position)
        return err_set(r->msg, ERR_INVALID, "%d: there is no anchor &%s above this line", line, name);
    struct anchor anchor;
    memcpy(&anchor, r->anchored.data + json_integer_value(position), sizeof anchor);
    *out = anchor.node;
    out->place.line = line;
    return count(r, line, anchor.size);
}

// Starts at the node's first event and stops at its last.
static int read_node(struct reader *r, int depth, struct node *out)
{
    static const char *const tags[] = {
        YAML_STR_TAG, YAML_INT_TAG, YAML_FLOAT_TAG, YAML_BOOL_TAG, YAML_SEQ_TAG, YAML_MAP_TAG, NULL};
    const yaml_event_t *e = &r->event;
    const struct document_size before = *r->total;
    *out = (struct node){.place = {r->file, (int)e->start_mark.line + 1}};
    if (depth > DEPTH_MAX)
        return err_set(r->msg, ERR_INVALID, "%d: the document is too deeply nested", out->place.line);
    if (e->type == YAML_ALIAS_EVENT)
        return read_alias(r, out);
    if (count(r, out->place.line, (struct document_size){.nodes = 1}) != 0)
        return ERR_INVALID;
    // The events that start a scalar, a list and a map all begin with these two fields.
    const char *tag = (const char *)e->data.scalar.tag, *anchor = (const char *)e->data.scalar.anchor;
    if (tag && !document_is_one_of(tag, tags))
        return err_set(r->msg, ERR_INVALID, "%d: the tag %s is not supported", out->place.line, tag);
    if (anchor && r->anchored.len / sizeof(struct anchor) >= ANCHORS_MAX)
        return err_set(r->msg, ERR_INVALID, "%d: the file has more than %d anchors", out->place.line,
                       ANCHORS_MAX);
    anchor = anchor ? arena_printf(r->arena, "%s", anchor) : NULL;
    if (e->type != YAML_SCALAR_EVENT)
        out->type = e->type == YAML_MAPPING_START_EVENT ? NODE_MAP : NODE_LIST;
    int err = out->type == NODE_MAP    ? read_map(r, depth + 1, out)
              : out->type == NODE_LIST ? read_list(r, depth + 1, out)
                                       : read_scalar(r, out);
    if (anchor) {
        json_object_set_new(r->anchors, anchor, json_integer((json_int_t)r->anchored.len));
        const struct anchor named = {*out, {r->total->bytes - before.bytes, r->total->nodes - before.nodes}};
        strbuf_add(&r->anchored, &named, sizeof named);
    }
    return err;
}

// Empty documents, as templates leave them, are skipped.
static int read_stream(struct reader *r, struct node **end)
{
    int err;
    while ((err = advance(r)) == 0 && r->event.type != YAML_STREAM_END_EVENT) {
        struct node document;
        if (r->event.type != YAML_DOCUMENT_START_EVENT)
            continue;
        if ((err = advance(r)) || (err = read_node(r, 0, &document)))
            return err;
        if (document.type == NODE_NULL)
            continue;
        *end = arena_dup(r->arena, &document, sizeof document);
        end = &(*end)->next;
    }
    return err;
}

static int read_text(struct reader *r, struct node **out)
{
    *out = NULL;
    if (!yaml_parser_initialize(&r->parser))
        return err_set(r->msg, ERR_INVALID, "1: out of memory");
    yaml_parser_set_input_string(&r->parser, r->text.data, r->text.len);
    r->anchors = json_object();
    int err = read_stream(r, out);
    json_decref(r->anchors);
    strbuf_fini(&r->anchored);
    yaml_event_delete(&r->event);
    yaml_parser_delete(&r->parser);
    return err;
}

// JSON writes a character beyond U+FFFF as two escapes, and libyaml takes only one: \U0001F680.
static void join_surrogates(struct slice text, struct strbuf *out)
{
    for (size_t at = 0, len = 0; at < text.len; at += len) {
        uint32_t code_point = 0;
        len = unicode_read_escape(text, at, &code_point);
        if (code_point > 0xffff) {
            strbuf_printf(out, "\\U%08X", code_point);
        } else {
            len = text.data[at] == '\\' && at + 1 < text.len ? 2 : 1;
            strbuf_add(out, text.data + at, len);
        }
    }
}

int document_read(const char *file, struct slice text, struct arena *arena, struct document_size *total,
                  struct node **out, struct errmsg *msg)
{
    const struct document_size before = *total;
    struct reader r = {.file = file, .text = text, .arena = arena, .total = total, .msg = msg}, again = r;
    int err = read_text(&r, out);
    if (!r.bad_escape)
        return err;
    struct strbuf joined = {0};
    join_surrogates(text, &joined);
    *total = before;
    again.text = strbuf_slice(&joined);
    again.joined = true;
    err = read_text(&again, out);
    strbuf_fini(&joined);
    return err;
}

// ---- writing

// Text is quoted if another program could take it for a number, a boolean or null.
static int add_scalar(yaml_document_t *d, const char *text, bool is_text)
{
    static const char *const typed[] = {"true", "false", "yes", "no", "y", "n", "on", "off", "null", NULL};
    bool quoted = is_text && (!isalpha((unsigned char)*text) || document_is_one_of(text, typed));
    return yaml_document_add_scalar(d, NULL, (const yaml_char_t *)text, -1,
                                    quoted ? YAML_DOUBLE_QUOTED_SCALAR_STYLE : YAML_ANY_SCALAR_STYLE);
}

// Returns the node's id, or 0 on failure.
static int add_value(yaml_document_t *d, json_t *value)
{
    const char *key;
    size_t index;
    json_t *item;
    int id, child;
    if (json_is_object(value)) {
        id = yaml_document_add_mapping(d, NULL, YAML_BLOCK_MAPPING_STYLE);
        json_object_foreach(value, key, item)
        {
            int name = add_scalar(d, key, true);
            if (!id || !name || !(child = add_value(d, item)) ||
                !yaml_document_append_mapping_pair(d, id, name, child))
                return 0;
        }
    } else if (json_is_array(value)) {
        id = yaml_document_add_sequence(d, NULL,
                                        json_is_object(json_array_get(value, 0)) ? YAML_BLOCK_SEQUENCE_STYLE
                                                                                 : YAML_FLOW_SEQUENCE_STYLE);
        json_array_foreach(value, index, item)
        {
            if (!id || !(child = add_value(d, item)) || !yaml_document_append_sequence_item(d, id, child))
                return 0;
        }
    } else if (json_is_string(value)) {
        id = add_scalar(d, json_string_value(value), true);
    } else {
        char text[64] = "";
        (void)json_dumpb(value, text, sizeof text - 1, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
        id = add_scalar(d, text, false);
    }
    return id;
}

bool document_write(json_t *document, FILE *out)
{
    yaml_emitter_t emitter;
    yaml_document_t d;
    if (!yaml_emitter_initialize(&emitter))
        return false;
    yaml_emitter_set_output_file(&emitter, out);
    yaml_emitter_set_unicode(&emitter, 1);
    yaml_emitter_set_width(&emitter, -1);
    bool ok = yaml_document_initialize(&d, NULL, NULL, NULL, 1, 1);
    if (ok && !add_value(&d, document)) {
        yaml_document_delete(&d);
        ok = false;
    }
    ok = ok && yaml_emitter_dump(&emitter, &d) && yaml_emitter_flush(&emitter); // the dump frees `d`
    yaml_emitter_delete(&emitter);
    return ok;
}
