// SPDX-License-Identifier: Apache-2.0
// Mapping rules on PCRE2, with the semantics of Java's Matcher.matches and Matcher.replaceAll.
#include "net/tls/mapping_rules.h"

#include <ctype.h>
#include <stdio.h>
#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "core/base/mem.h"

#define BLANKS " \t\r\n"
#define MATCH_STEPS_MAX 100000 // rules run on an event loop
#define MATCH_HEAP_KIB_MAX 4096
#define NAME_BYTES_MAX 32767 // longest string of the protocol

struct rule {
    pcre2_code *pattern; // NULL for DEFAULT, and for a Kerberos rule that replaces nothing
    char *replacement;   // in Java's syntax
    char letter_case;    // 'L', 'U' or 0
    // Kerberos only:
    char *format;       // makes the subject: $0 is the realm, $1 and $2 the components. NULL for DEFAULT
    int components;     // of the names that it is for
    pcre2_code *filter; // must match the whole subject; may be NULL
    bool once;          // only the first match is replaced
};

struct mapping_rules {
    struct rule *items;          // in order
    size_t count;                // of them
    pcre2_code *everything;      // matches a whole name, to change its case
    pcre2_match_context *limits; // of every match
};

// ---- replacements

enum { LITERAL = -1, BAD_REFERENCE = -2 };

// Reads what follows a dollar sign and returns the group's number. A number takes as many digits as still
// name a group.
static int take_reference(const pcre2_code *pattern, const char **at)
{
    if (**at == '{') {
        char name[256];
        int len = (int)strcspn(*at, "}");
        (void)snprintf(name, sizeof name, "%.*s", len - 1, *at + 1);
        int named = pcre2_substring_number_from_name(pattern, (PCRE2_SPTR)name);
        if (named < 0 || (*at)[len] != '}')
            return BAD_REFERENCE;
        *at += len + 1;
        return named;
    }
    if (!isdigit((unsigned char)**at))
        return BAD_REFERENCE;
    uint32_t groups = 0;
    (void)pcre2_pattern_info(pattern, PCRE2_INFO_CAPTURECOUNT, &groups);
    int group = LITERAL;
    for (int longer = 0; isdigit((unsigned char)**at); ++*at) {
        longer = longer * 10 + (**at - '0');
        if (longer > (int)groups)
            break;
        group = longer;
    }
    return group;
}

// Appends the replacement for one match. With `spans` NULL it only checks the syntax.
static bool expand(const struct rule *r, struct slice subject, const size_t *spans, struct strbuf *out)
{
    for (const char *at = r->replacement; *at;) {
        char c = *at++;
        int group = c == '$' ? take_reference(r->pattern, &at) : LITERAL;
        if (c == '\\')
            c = *at++; // the parsers leave no backslash at the end
        if (group == BAD_REFERENCE || (spans && out->len > NAME_BYTES_MAX))
            return false;
        if (spans && group == LITERAL)
            strbuf_add_char(out, c);
        else if (spans && spans[2 * group] < spans[2 * group + 1])
            strbuf_add(out, subject.data + spans[2 * group], spans[2 * group + 1] - spans[2 * group]);
    }
    return true;
}

// ---- parsing

// Takes the text up to the next unescaped slash; null if there is none.
static struct slice take_field(const char **at)
{
    const char *start = *at, *end = start;
    while (*end && *end != '/')
        end += end[0] == '\\' && end[1] ? 2 : 1;
    if (!*end)
        return SLICE_NULL;
    *at = end + 1;
    return slice_of(start, (size_t)(end - start));
}

static bool take_word(const char **at, const char *word)
{
    bool found = strncmp(*at, word, strlen(word)) == 0;
    *at += found ? strlen(word) : 0;
    return found;
}

static int compile(struct slice pattern, pcre2_code **out, struct errmsg *msg)
{
    int error;
    size_t offset;
    *out =
        pcre2_compile(pattern.data, pattern.len, PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C, &error, &offset, NULL);
    if (*out)
        return 0;
    PCRE2_UCHAR reason[ERRMSG_BYTES / 2];
    (void)pcre2_get_error_message(error, reason, sizeof reason);
    return err_set(msg, ERR_INVALID, "%s at offset %zu of the pattern", (const char *)reason, offset);
}

static int parse_rule(const char **at, struct rule *r, struct errmsg *msg)
{
    if (take_word(at, "DEFAULT"))
        return 0;
    struct slice pattern = take_word(at, "RULE:") ? take_field(at) : SLICE_NULL;
    r->replacement = slice_dup_str(take_field(at));
    if (slice_is_null(pattern) || !r->replacement)
        return err_set(msg, ERR_INVALID,
                       "write DEFAULT or RULE:pattern/replacement/ with an optional L or U");
    if (**at == 'L' || **at == 'U')
        r->letter_case = *(*at)++;
    return compile(pattern, &r->pattern, msg);
}

// Takes the text up to `end`, which has no escape; null if there is none before the next rule.
static struct slice take_until(const char **at, char end)
{
    struct slice text = slice_of(*at, strcspn(*at, (char[]){end, ',', '\0'}));
    if ((*at)[text.len] != end)
        return SLICE_NULL;
    *at += text.len + 1;
    return text;
}

static bool is_valid_format(const struct rule *r)
{
    for (const char *at = r->format; (at = strchr(at, '$')); at++)
        if (at[1] < '0' || at[1] > '0' + r->components || isdigit((unsigned char)at[2]))
            return false;
    return true;
}

static int parse_substitution(const char **at, struct rule *r, struct errmsg *msg)
{
    struct slice pattern = take_until(at, '/'), replacement = take_until(at, '/');
    size_t escapes = 0;
    while (escapes < replacement.len && replacement.data[replacement.len - 1 - escapes] == '\\')
        escapes++;
    if (slice_is_null(replacement) || escapes % 2 != 0)
        return err_set(msg, ERR_INVALID, "write s/pattern/replacement/, without a comma or another slash");
    r->replacement = slice_dup_str(replacement);
    r->once = !take_word(at, "g");
    return compile(pattern, &r->pattern, msg);
}

static int parse_kerberos_rule(const char **at, struct rule *r, struct errmsg *msg)
{
    if (take_word(at, "DEFAULT"))
        return 0;
    if (take_word(at, "RULE:[") && isdigit((unsigned char)**at) && (*at)[1] == ':') {
        r->components = **at - '0';
        *at += 2;
        r->format = slice_dup_str(take_until(at, ']'));
    }
    if (!r->format || !is_valid_format(r))
        return err_set(
            msg, ERR_INVALID,
            "write DEFAULT or RULE:[n:format](filter)s/pattern/replacement/, with $0 to $n in the format");
    int err = 0;
    if (take_word(at, "(")) {
        struct slice filter = take_until(at, ')');
        err = slice_is_null(filter) ? err_set(msg, ERR_INVALID, "the filter must end with ) before any comma")
                                    : compile(filter, &r->filter, msg);
    }
    if (!err && take_word(at, "s/"))
        err = parse_substitution(at, r, msg);
    (void)take_word(at, "/");
    if (**at == 'L' || **at == 'U')
        r->letter_case = *(*at)++;
    return err;
}

static int parse_list(const char *key, const char *text,
                      int (*parse)(const char **at, struct rule *r, struct errmsg *msg),
                      struct mapping_rules **out, struct errmsg *msg)
{
    struct mapping_rules *rules = mem_zalloc(sizeof *rules);
    rules->limits = pcre2_match_context_create(NULL);
    pcre2_set_match_limit(rules->limits, MATCH_STEPS_MAX);
    pcre2_set_heap_limit(rules->limits, MATCH_HEAP_KIB_MAX);
    int err = compile(SLICE_LIT("(?s).+"), &rules->everything, msg);
    for (const char *at = text; !err && *(at += strspn(at, BLANKS ","));) {
        rules->items = mem_realloc(rules->items, (rules->count + 1) * sizeof *rules->items);
        struct rule *r = &rules->items[rules->count++];
        *r = (struct rule){0};
        err = parse(&at, r, msg);
        if (!err && r->pattern && !expand(r, SLICE_NULL, NULL, NULL))
            err = err_set(msg, ERR_INVALID,
                          "$ must name a group, as in $1 or ${name}; write \\$ for a dollar sign");
        at += strspn(at, BLANKS);
        if (!err && *at && *at != ',')
            err = err_set(msg, ERR_INVALID, "expected a comma before \"%s\"", at);
    }
    if (err) {
        err_prefix(msg, "%s, rule %zu", key, rules->count);
        mapping_rules_free(rules);
        return err;
    }
    *out = rules;
    return 0;
}

int mapping_rules_parse(const char *text, struct mapping_rules **out, struct errmsg *msg)
{
    return parse_list("ssl.principal.mapping.rules", text, parse_rule, out, msg);
}

int mapping_rules_parse_kerberos(const char *text, struct mapping_rules **out, struct errmsg *msg)
{
    return parse_list("sasl.kerberos.principal.to.local.rules", text, parse_kerberos_rule, out, msg);
}

void mapping_rules_free(struct mapping_rules *rules)
{
    if (!rules)
        return;
    for (size_t i = 0; i < rules->count; i++) {
        pcre2_code_free(rules->items[i].pattern);
        pcre2_code_free(rules->items[i].filter);
        mem_free(rules->items[i].replacement);
        mem_free(rules->items[i].format);
    }
    pcre2_code_free(rules->everything);
    pcre2_match_context_free(rules->limits);
    mem_free(rules->items);
    mem_free(rules);
}

// ---- applying

static bool replace_all(const struct mapping_rules *rules, const struct rule *r, struct slice subject,
                        pcre2_match_data *match, struct strbuf *out)
{
    const size_t *spans = pcre2_get_ovector_pointer(match);
    size_t copied = 0;
    for (size_t from = 0; from <= subject.len;) {
        int found = pcre2_match(r->pattern, subject.data, subject.len, from, 0, match, rules->limits);
        if (found == PCRE2_ERROR_NOMATCH)
            break;
        if (found < 0 || spans[0] < from || spans[1] < spans[0])
            return false;
        strbuf_add(out, subject.data + copied, spans[0] - copied);
        if (!expand(r, subject, spans, out))
            return false;
        copied = spans[1];
        if (r->once)
            break;
        from = copied + (spans[0] == spans[1]); // after an empty match, skip one character
        while (from < subject.len && (subject.data[from] & 0xc0) == 0x80)
            from++;
    }
    strbuf_add(out, subject.data + copied, subject.len - copied);
    return true;
}

// PCRE2 knows the cases of all Unicode letters whatever the locale is.
static bool change_case(const struct mapping_rules *rules, char letter_case, struct strbuf *name)
{
    size_t len = 2 * name->len + 1;
    uint8_t *changed = mem_alloc(len);
    bool ok = pcre2_substitute(rules->everything, (PCRE2_SPTR)strbuf_text(name), name->len, 0,
                               PCRE2_SUBSTITUTE_EXTENDED, NULL, NULL,
                               (PCRE2_SPTR)(letter_case == 'L' ? "\\L$0" : "\\U$0"), PCRE2_ZERO_TERMINATED,
                               changed, &len) >= 0;
    strbuf_clear(name);
    strbuf_add(name, changed, ok ? len : 0);
    mem_free(changed);
    return ok;
}

bool mapping_rules_apply(const struct mapping_rules *rules, struct slice subject, struct strbuf *out)
{
    for (size_t i = 0; i < rules->count; i++) {
        const struct rule *r = &rules->items[i];
        if (!r->pattern) {
            strbuf_add_slice(out, subject);
            return out->len <= NAME_BYTES_MAX;
        }
        pcre2_match_data *match = pcre2_match_data_create_from_pattern(r->pattern, NULL);
        int found = pcre2_match(r->pattern, subject.data, subject.len, 0, PCRE2_ANCHORED | PCRE2_ENDANCHORED,
                                match, rules->limits);
        bool ok = found >= 0 && replace_all(rules, r, subject, match, out);
        pcre2_match_data_free(match);
        if (found != PCRE2_ERROR_NOMATCH)
            return ok && (!r->letter_case || change_case(rules, r->letter_case, out)) &&
                   out->len <= NAME_BYTES_MAX;
    }
    return false;
}

// ---- applying to Kerberos principals

// Fills in the realm and the components, and returns the number of components. 0: the name has more than two,
// or an escape.
static int split_principal(const char *name, const char *default_realm, struct slice parts[3])
{
    int count = 0;
    if (strchr(name, '\\'))
        return 0;
    do {
        parts[++count] = slice_of(name, strcspn(name, "/@"));
        name += parts[count].len;
    } while (count < 2 && take_word(&name, "/"));
    parts[0] = slice_str(take_word(&name, "@") ? name : *name ? NULL : default_realm);
    return slice_is_null(parts[0]) ? 0 : count;
}

// Returns what pcre2_match would.
static int apply_kerberos_rule(const struct mapping_rules *rules, const struct rule *r,
                               const struct slice *parts, struct strbuf *out)
{
    struct strbuf text = {0};
    for (const char *at = r->format; *at; at++)
        strbuf_add_slice(&text, *at == '$' ? parts[*++at - '0'] : slice_of(at, 1));
    struct slice subject = strbuf_slice(&text);
    pcre2_match_data *match =
        pcre2_match_data_create_from_pattern(r->pattern ? r->pattern : rules->everything, NULL);
    int found = r->filter ? pcre2_match(r->filter, subject.data, subject.len, 0,
                                        PCRE2_ANCHORED | PCRE2_ENDANCHORED, match, rules->limits)
                          : 0;
    if (found >= 0 && !r->pattern)
        strbuf_add_slice(out, subject);
    else if (found >= 0 && !replace_all(rules, r, subject, match, out))
        found = PCRE2_ERROR_MATCHLIMIT;
    pcre2_match_data_free(match);
    strbuf_fini(&text);
    return found;
}

bool mapping_rules_apply_kerberos(const struct mapping_rules *rules, const char *principal,
                                  const char *default_realm, struct strbuf *out)
{
    struct slice parts[3];
    int components = split_principal(principal, default_realm, parts);
    for (size_t i = 0; components > 0 && i < rules->count; i++) {
        const struct rule *r = &rules->items[i];
        if (!r->format && slice_equal_str(parts[0], default_realm)) {
            strbuf_add_slice(out, parts[1]);
            return out->len > 0;
        }
        int found =
            r->components == components ? apply_kerberos_rule(rules, r, parts, out) : PCRE2_ERROR_NOMATCH;
        if (found != PCRE2_ERROR_NOMATCH)
            return found >= 0 && out->len > 0 && !strpbrk(strbuf_text(out), "/@") &&
                   (!r->letter_case || change_case(rules, r->letter_case, out));
    }
    return false;
}
