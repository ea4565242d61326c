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
    pcre2_code *pattern; // NULL for DEFAULT
    char *replacement;   // in Java's syntax
    char letter_case;    // 'L', 'U' or 0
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
            c = *at++; // take_field leaves no backslash at the end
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
    int err = compile(pattern, &r->pattern, msg);
    if (!err && !expand(r, SLICE_NULL, NULL, NULL))
        return err_set(msg, ERR_INVALID,
                       "$ must name a group, as in $1 or ${name}; write \\$ for a dollar sign");
    return err;
}

int mapping_rules_parse(const char *text, struct mapping_rules **out, struct errmsg *msg)
{
    struct mapping_rules *rules = mem_zalloc(sizeof *rules);
    rules->limits = pcre2_match_context_create(NULL);
    pcre2_set_match_limit(rules->limits, MATCH_STEPS_MAX);
    pcre2_set_heap_limit(rules->limits, MATCH_HEAP_KIB_MAX);
    int err = compile(SLICE_LIT("(?s).+"), &rules->everything, msg);
    for (const char *at = text; !err && *(at += strspn(at, BLANKS ","));) {
        rules->items = mem_realloc(rules->items, (rules->count + 1) * sizeof *rules->items);
        rules->items[rules->count] = (struct rule){0};
        err = parse_rule(&at, &rules->items[rules->count++], msg);
        at += strspn(at, BLANKS);
        if (!err && *at && *at != ',')
            err = err_set(msg, ERR_INVALID, "expected a comma before \"%s\"", at);
    }
    if (err) {
        err_prefix(msg, "ssl.principal.mapping.rules, rule %zu", rules->count);
        mapping_rules_free(rules);
        return err;
    }
    *out = rules;
    return 0;
}

void mapping_rules_free(struct mapping_rules *rules)
{
    if (!rules)
        return;
    for (size_t i = 0; i < rules->count; i++) {
        pcre2_code_free(rules->items[i].pattern);
        mem_free(rules->items[i].replacement);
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
