// SPDX-License-Identifier: Apache-2.0
// Subscription patterns on PCRE2's DFA matcher.
//
// That matcher advances all alternatives together. It recurses only for constructs that RE2 does not have
// (lookaround, atomic groups, recursion); those are refused, as they are by Kafka.
#include "core/group/pattern.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#include "core/base/mem.h"
#include "core/base/strbuf.h"

#define STATES_FIRST 128 // simultaneous states that there is room for at first
#define STATES_MAX 8192  // a character costs up to their square
#define PIECE_BYTES 8    // of a name, matched in one call
#define REPEAT_MAX 1000  // RE2's limit for {n,m}
#define WIDE_RANGES_MAX                                                                                      \
    16 // ranges beyond ASCII where case may be ignored: each takes milliseconds to compile

struct pattern {
    pcre2_code *code;
    pcre2_match_data *match;
    pcre2_match_context *limits;
    bool utf8;
    size_t position; // in the name under way; 0 between names
    size_t states;   // that `workspace` has room for
    int *workspace;  // holds the states at `position`
};

static size_t workspace_ints(size_t states)
{
    return states * 6 + 2; // two lists of three ints per state
}

// ---- from RE2's syntax to PCRE2's. Each function returns what follows its construct, or NULL to refuse it.

static bool is_one_of(char c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

static const char *skip_past(const char *at, const char *end_mark)
{
    const char *end = strstr(at, end_mark);
    return end ? end + strlen(end_mark) : at + strlen(at);
}

static const char *skip_escape(const char *at)
{
    if (at[1] == 'Q')
        return skip_past(at + 2, "\\E");
    if (is_one_of(at[1], "pPx") && at[2] == '{')
        return skip_past(at, "}");
    if (is_one_of(at[1], "pP") && at[2] != '\0')
        return at + 3;
    return at[1] == '\0' || is_one_of(at[1], "ceghkoCEGHKNRVXZ") ? NULL : at + 2;
}

static const char *skip_class_item(const char *at)
{
    size_t name = at[0] == '[' && at[1] == ':' ? strspn(at + 2, "^abcdefghijklmnopqrstuvwxyz") : 0;
    if (name > 0 && strncmp(at + 2 + name, ":]", 2) == 0)
        return at + name + 4;
    return *at == '\\' ? skip_escape(at) : at + 1;
}

static const char *skip_group_start(const char *at)
{
    if (at[1] != '?')
        return at[1] == '*' ? NULL : at + 1;
    at += 2;
    if (strncmp(at, "P<", 2) == 0 || (at[0] == '<' && !is_one_of(at[1], "=!*")))
        return at;
    at += strspn(at, "imsU-");
    return is_one_of(*at, ":)") ? at : NULL;
}

static const char *skip_counts(const char *at)
{
    int count = 0;
    for (at++; is_one_of(*at, "0123456789,"); at++) {
        count = *at == ',' ? 0 : count * 10 + (*at - '0');
        if (count > REPEAT_MAX)
            return NULL;
    }
    return at[0] == '}' && at[1] == '+' ? NULL : at;
}

static const char *skip_token(const char *at)
{
    if (*at == '\\')
        return skip_escape(at);
    if (*at == '(')
        return skip_group_start(at);
    if (*at == '{')
        return skip_counts(at);
    return is_one_of(*at, "*+?") && at[1] == '+' ? NULL : at + 1;
}

// Escapes literals that PCRE2 would take for a bad range, as in [\w-.], or for POSIX syntax, as in [._.].
static const char *translate_class(const char *at, struct strbuf *out)
{
    const char *first = at + (at[1] == '^' ? 2 : 1);
    const char *special = "[.:=";
    strbuf_add(out, at, (size_t)(first - at));
    for (at = first; *at != '\0' && (*at != ']' || at == first);) {
        const char *next = skip_class_item(at);
        if (!next)
            return NULL;
        if (next == at + 1 && is_one_of(*at, special))
            strbuf_add_char(out, '\\');
        strbuf_add(out, at, (size_t)(next - at));
        bool is_set = next > at + 1 && is_one_of(at[1], *at == '[' ? ":" : "dDsSwWpP");
        special = is_set ? "[-" : "[";
        at = next;
    }
    return at;
}

// PCRE2 repeats an anchor, as in ^*, only inside a group.
static const char *translate_token(const char *at, struct strbuf *out)
{
    const char *next = skip_token(at);
    if (!next)
        return NULL;
    bool is_anchor = *at == '\\' ? is_one_of(at[1], "AbBz") : is_one_of(*at, "^$");
    if (is_anchor && is_one_of(*next, "*+?{"))
        strbuf_printf(out, "(?:%.*s)", (int)(next - at), at);
    else
        strbuf_add(out, at, (size_t)(next - at));
    return next;
}

// False if `text` uses syntax that RE2 does not have.
static bool translate(struct slice text, struct strbuf *out)
{
    char *copy = slice_dup_str(text);
    const char *at = strlen(copy) == text.len ? copy : NULL;
    while (at && *at != '\0')
        at = *at == '[' ? translate_class(at, out) : translate_token(at, out);
    bool accepted = at != NULL;
    mem_free(copy);
    return accepted;
}

// ---- compiling and matching

static void *allocate(size_t size, void *data)
{
    return mem_alloc(size);
}

static void release(void *block, void *data)
{
    mem_free(block);
}

static struct pattern *refuse_syntax(struct errmsg *msg)
{
    err_set(msg, ERR_INVALID,
            "use RE2 syntax, which has no lookaround, backreferences, possessive repeats or counts above %d",
            REPEAT_MAX);
    return NULL;
}

static struct pattern *compile(struct slice text, bool utf8, struct errmsg *msg)
{
    pcre2_general_context *memory = pcre2_general_context_create(allocate, release, NULL);
    pcre2_compile_context *context = pcre2_compile_context_create(memory);
    int error = 0;
    size_t position = 0;
    struct pattern *p = mem_alloc(sizeof *p);
    *p = (struct pattern){.utf8 = utf8, .states = STATES_FIRST};
    p->workspace = mem_alloc(workspace_ints(p->states) * sizeof *p->workspace);
    // The start optimizations would look for a required character in the first piece of a name only.
    uint32_t options = PCRE2_ANCHORED | PCRE2_NO_AUTO_POSSESS | PCRE2_DOLLAR_ENDONLY | PCRE2_ALT_CIRCUMFLEX |
                       PCRE2_NO_START_OPTIMIZE | (utf8 ? PCRE2_UTF : PCRE2_NEVER_UTF);
    p->code = pcre2_compile(text.data, text.len, options, &error, &position, context);
    p->match = pcre2_match_data_create(1, memory);
    p->limits = pcre2_match_context_create(memory);
    pcre2_set_match_limit(p->limits, 1); // counts calls of the matcher, so it can never recurse
    pcre2_compile_context_free(context);
    pcre2_general_context_free(memory);
    uint32_t backreferences = 0;
    if (p->code && pcre2_pattern_info(p->code, PCRE2_INFO_BACKREFMAX, &backreferences) == 0 &&
        backreferences == 0)
        return p;
    pattern_free(p);
    if (backreferences > 0)
        return refuse_syntax(msg);
    PCRE2_UCHAR reason[ERRMSG_BYTES / 2];
    pcre2_get_error_message(error, reason, sizeof reason);
    err_set(msg, ERR_INVALID, "%s near position %zu", (const char *)reason, position);
    return NULL;
}

static struct pattern *translate_and_compile(struct slice text, bool utf8, struct errmsg *msg)
{
    struct strbuf translated = {0};
    struct pattern *p =
        translate(text, &translated) ? compile(strbuf_slice(&translated), utf8, msg) : refuse_syntax(msg);
    strbuf_fini(&translated);
    return p;
}

// Topic names are ASCII, so bytes are matched.
struct pattern *pattern_compile(struct slice text, struct errmsg *msg)
{
    return translate_and_compile(text, false, msg);
}

static bool is_slow_to_compile(struct slice text)
{
    bool has_flags = false;
    int wide_ranges = 0;
    for (size_t i = 0; i + 2 < text.len; i++) {
        const uint8_t *at = text.data + i;
        has_flags |= at[0] == '(' && at[1] == '?' && is_one_of((char)at[2], "imsU");
        wide_ranges += at[0] == '-' && (at[1] >= 0x80 || (at[1] == '\\' && (at[2] == 'x' || at[2] >= 0x80)));
    }
    return has_flags && wide_ranges > WIDE_RANGES_MAX;
}

struct pattern *pattern_compile_utf8(struct slice text, struct errmsg *msg)
{
    if (!is_slow_to_compile(text))
        return translate_and_compile(text, true, msg);
    err_set(msg, ERR_INVALID, "use at most %d ranges beyond ASCII together with flags", WIDE_RANGES_MAX);
    return NULL;
}

void pattern_free(struct pattern *p)
{
    if (!p)
        return;
    pcre2_match_context_free(p->limits);
    pcre2_match_data_free(p->match);
    pcre2_code_free(p->code);
    mem_free(p->workspace);
    mem_free(p);
}

static enum pattern_result grow_workspace(struct pattern *p)
{
    if (p->states == STATES_MAX)
        return PATTERN_TOO_COMPLEX;
    p->states *= 4;
    p->workspace = mem_realloc(p->workspace, workspace_ints(p->states) * sizeof *p->workspace);
    return PATTERN_UNFINISHED; // the name starts over
}

// The subject always begins with the name's first byte, so that ^ and \b see what came before the piece.
enum pattern_result pattern_advance(struct pattern *p, struct slice name)
{
    size_t start = p->position;
    size_t end = name.len - start > PIECE_BYTES ? start + PIECE_BYTES : name.len;
    while (p->utf8 && end < name.len && (name.data[end] & 0xc0) == 0x80)
        end++;
    uint32_t options =
        PCRE2_NO_UTF_CHECK | (start > 0 ? PCRE2_DFA_RESTART : 0) | (end < name.len ? PCRE2_PARTIAL_HARD : 0);
    int found = pcre2_dfa_match(p->code, name.data, end, start, options, p->match, p->limits, p->workspace,
                                workspace_ints(p->states));
    p->position = found == PCRE2_ERROR_PARTIAL ? end : 0;
    if (found == PCRE2_ERROR_PARTIAL)
        return PATTERN_UNFINISHED;
    if (found == PCRE2_ERROR_DFA_WSSIZE)
        return grow_workspace(p);
    if (found < 0)
        return found == PCRE2_ERROR_NOMATCH ? PATTERN_NO_MATCH : PATTERN_TOO_COMPLEX;
    size_t longest = pcre2_get_ovector_pointer(p->match)[1];
    return longest == name.len ? PATTERN_MATCH : PATTERN_NO_MATCH;
}

enum pattern_result pattern_match(struct pattern *p, struct slice name)
{
    enum pattern_result result = PATTERN_UNFINISHED;
    while (result == PATTERN_UNFINISHED)
        result = pattern_advance(p, name);
    return result;
}
