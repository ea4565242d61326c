// SPDX-License-Identifier: Apache-2.0
// The JAAS parser. Words, quotes and comments follow java.io.StreamTokenizer, which Kafka uses.
#include "core/security/jaas.h"

#include <strings.h>

#include "core/base/strbuf.h"
#include "core/security/scan.h"

struct parser {
    struct slice text;   // all of it
    struct slice rest;   // not yet read
    struct arena *arena; // takes the result
    struct errmsg *msg;  // takes the error
};

static int expected(const struct parser *p, const char *what)
{
    size_t line = 1, column = 1;
    for (size_t i = 0; i < p->text.len - p->rest.len; i++) {
        line += p->text.data[i] == '\n';
        column = p->text.data[i] == '\n' ? 1 : column + 1;
    }
    return err_set(p->msg, ERR_INVALID, "expected %s at line %zu, column %zu", what, line, column);
}

static bool is_space(uint8_t c)
{
    return c <= ' ';
}

static bool is_in_line(uint8_t c)
{
    return c != '\n' && c != '\r';
}

static bool starts_word(uint8_t c)
{
    return scan_is_letter(c) || c == '_' || c == '$' || c == '*' || c >= 0x80;
}

static bool is_in_word(uint8_t c)
{
    return starts_word(c) || scan_is_digit(c) || c == '.' || c == '-';
}

// Skips white space and comments. Returns whether anything follows.
static bool has_token(struct parser *p)
{
    for (;;) {
        (void)scan_while(&p->rest, is_space);
        if (scan_prefix(&p->rest, "/*")) {
            while (p->rest.len > 0 && !scan_prefix(&p->rest, "*/"))
                (void)scan_bytes(&p->rest, 1);
        } else if (scan_prefix(&p->rest, "/")) {
            (void)scan_while(&p->rest, is_in_line);
        } else {
            return p->rest.len > 0;
        }
    }
}

static bool take_symbol(struct parser *p, const char *symbol)
{
    return has_token(p) && scan_prefix(&p->rest, symbol);
}

static bool starts_with_octal(struct slice s)
{
    return s.len > 0 && s.data[0] >= '0' && s.data[0] <= '7';
}

// Reads what follows a backslash.
static void add_escape(struct slice *rest, struct strbuf *out)
{
    static const char letters[] = "abfnrtv", codes[] = "\a\b\f\n\r\t\v";
    if (!starts_with_octal(*rest)) {
        const char *c = (const char *)scan_bytes(rest, 1).data;
        const char *letter = strchr(letters, *c);
        strbuf_add(out, letter ? &codes[letter - letters] : c, 1);
        return;
    }
    unsigned code = 0;
    for (int digits = rest->data[0] <= '3' ? 3 : 2; digits > 0 && starts_with_octal(*rest); digits--)
        code = code * 8 + (unsigned)(scan_bytes(rest, 1).data[0] - '0');
    if (code >= 0x80) { // two bytes of UTF-8
        strbuf_add_char(out, (char)(0xc0 | code >> 6));
        code = 0x80 | (code & 0x3f);
    }
    strbuf_add_char(out, (char)code);
}

// A quoted text also ends at the end of its line. NULL if it contains a NUL, which would cut a password
// short.
static const char *take_quoted(struct parser *p, const char *quote)
{
    struct strbuf text = {0};
    while (p->rest.len > 0 && is_in_line(p->rest.data[0]) && !scan_prefix(&p->rest, quote)) {
        if (p->rest.len > 1 && scan_prefix(&p->rest, "\\"))
            add_escape(&p->rest, &text);
        else
            strbuf_add_slice(&text, scan_bytes(&p->rest, 1));
    }
    const char *copy = arena_dup(p->arena, strbuf_text(&text), text.len + 1);
    bool whole = strlen(copy) == text.len;
    strbuf_fini(&text);
    return whole ? copy : NULL;
}

// Takes a bare or quoted word; NULL if something else comes next.
static const char *take_word(struct parser *p)
{
    if (take_symbol(p, "\""))
        return take_quoted(p, "\"");
    if (take_symbol(p, "'"))
        return take_quoted(p, "'");
    if (p->rest.len == 0 || !starts_word(p->rest.data[0]))
        return NULL;
    struct slice word = scan_while(&p->rest, is_in_word);
    return arena_printf(p->arena, SLICE_FMT, SLICE_ARG(word));
}

static const char *take_flag(struct parser *p)
{
    static const char *const flags[] = {"required", "requisite", "sufficient", "optional"};
    const char *word = take_word(p);
    for (size_t i = 0; word && i < sizeof flags / sizeof *flags; i++)
        if (strcasecmp(word, flags[i]) == 0)
            return flags[i];
    return NULL;
}

static int parse_option(struct parser *p, struct jaas_entry *entry)
{
    const char *key = take_word(p);
    if (!key)
        return expected(p, "an option or the closing ';'");
    const char *value = take_symbol(p, "=") ? take_word(p) : NULL;
    if (!value)
        return expected(p, "key=\"value\" (quote numbers and punctuation)");
    struct jaas_option **link = &entry->options;
    while (*link && strcmp((*link)->key, key) != 0)
        link = &(*link)->next;
    if (*link)
        (*link)->replaces |= strcmp((*link)->value, value) != 0;
    else
        *link = arena_zalloc(p->arena, sizeof **link);
    (*link)->key = key;
    (*link)->value = value;
    return 0;
}

static int parse_entry(struct parser *p, struct jaas_entry **out)
{
    struct jaas_entry *entry = *out = arena_zalloc(p->arena, sizeof *entry);
    entry->module = take_word(p);
    if (!entry->module)
        return expected(p, "the class name of a login module");
    entry->flag = take_flag(p);
    if (!entry->flag)
        return expected(p, "'required' after the login module");
    int err = 0;
    while (err == 0 && !take_symbol(p, ";"))
        err = parse_option(p, entry);
    return err;
}

int jaas_parse(struct slice text, struct arena *arena, struct jaas_entry **out, struct errmsg *msg)
{
    struct parser p = {text, text, arena, msg};
    int err = parse_entry(&p, out);
    return err == 0 && has_token(&p) ? expected(&p, "nothing after the ';' of the only login module") : err;
}

int jaas_parse_file(struct slice text, struct arena *arena, struct jaas_entry **out, struct errmsg *msg)
{
    struct parser p = {text, text, arena, msg};
    *out = NULL;
    while (has_token(&p)) {
        const char *section = take_word(&p);
        if (!section || !take_symbol(&p, "{"))
            return expected(&p, "a section such as 'KafkaServer {'");
        for (; !take_symbol(&p, "}"); out = &(*out)->next) {
            int err = parse_entry(&p, out);
            if (err != 0)
                return err;
            (*out)->section = section;
        }
        if (!take_symbol(&p, ";"))
            return expected(&p, "';' after '}'");
    }
    return 0;
}

// ${{...}} and a placeholder without an end are plain text. Returns the name of a missing property, or null.
static struct slice expand(const char *text, struct slice (*property)(struct slice name), struct strbuf *out)
{
    for (const char *start, *end; (start = strstr(text, "${")); text = end) {
        bool plain = start[2] == '{';
        if (!(end = strstr(start, plain ? "}}" : "}")))
            break;
        struct slice name = slice_of(start + 2, (size_t)(end - start - 2));
        end += plain ? 2 : 1;
        strbuf_add(out, text, (size_t)((plain ? end : start) - text));
        if (plain)
            continue;
        struct slice value = slice_equal_str(name, "/") ? name : property(name);
        if (slice_is_null(value))
            return name;
        strbuf_add_slice(out, value);
    }
    strbuf_add_str(out, text);
    return SLICE_NULL;
}

int jaas_expand(struct jaas_entry *entry, struct slice (*property)(struct slice name), struct arena *arena,
                struct errmsg *msg)
{
    if (slice_equal_str(property(SLICE_LIT("policy.expandProperties")), "false"))
        return 0;
    for (struct jaas_option *o = entry->options; o; o = o->next) {
        struct strbuf value = {0};
        struct slice missing = expand(o->value, property, &value);
        bool emptied = value.len == 0 && o->value[0];
        o->value = arena_dup(arena, strbuf_text(&value), value.len + 1);
        strbuf_fini(&value);
        if (!slice_is_null(missing))
            return err_set(msg, ERR_INVALID,
                           "%s has the placeholder ${" SLICE_FMT "}: set it with -D in KAFKA_OPTS, or add "
                           "-Dpolicy.expandProperties=false if it is plain text",
                           o->key, SLICE_ARG(missing));
        if (emptied)
            return err_set(msg, ERR_INVALID, "%s has a placeholder whose value is empty", o->key);
    }
    return 0;
}

const char *jaas_option(const struct jaas_entry *entry, const char *key)
{
    for (const struct jaas_option *o = entry->options; o; o = o->next)
        if (strcmp(o->key, key) == 0)
            return o->value;
    return NULL;
}
