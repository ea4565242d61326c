// SPDX-License-Identifier: Apache-2.0
// Keeps findings in order, and puts them into words.
#include "core/health/problems.h"

#include <stdarg.h>
#include <stdio.h>

#include "core/base/shell_word.h"
#include "core/base/strbuf.h"

#define DETAIL_BYTES 512 // of one detail, with the NUL

const struct problem_type problem_types[PROBLEMS] = {
#define PROBLEM(id, code, severity, ...) [PROBLEM_##id] = {code, SEVERITY_##severity, __VA_ARGS__},
#include "core/health/problem_list.h"
#undef PROBLEM
};

const char *problem_severity_name(const struct problem_type *type)
{
    return type->severity == SEVERITY_CRITICAL ? "critical" : "warning";
}

bool problem_adds_up(const struct problem_type *type)
{
    return strstr(type->one, "{detail}") == NULL;
}

// ---- the list -------------------------------------------------------------------------------------------

static bool is_same_type(const struct problem_type *a, const struct problem_type *b)
{
    return a == b || strcmp(a->code, b->code) == 0;
}

// By severity, then in the table's order. Problems that the table lacks come last in their severity.
static int rank_of(const struct problem_type *type)
{
    int row = 0;
    while (row < PROBLEMS && type != &problem_types[row])
        row++;
    return ((int)type->severity * (PROBLEMS + 1)) + row;
}

static bool is_same_finding(const struct finding *a, const struct finding *b)
{
    return a->subject.node == b->subject.node && slice_equal(a->subject.mirror, b->subject.mirror) &&
           (problem_adds_up(a->type) || strcmp(a->detail, b->detail) == 0);
}

// The finding that `f` belongs to, or NULL. `*overflows`: it is another's, because there are too many.
static struct finding *find(const struct problems *list, const struct finding *f, bool *overflows)
{
    int count = 0;
    *overflows = false;
    for (struct finding *known = list->first; known; known = known->next) {
        if (!is_same_type(known->type, f->type))
            continue;
        if (is_same_finding(known, f))
            return known;
        *overflows = ++count == PROBLEM_FINDINGS_MAX;
        if (*overflows)
            return known;
    }
    return NULL;
}

static void insert(struct problems *list, const struct finding *f)
{
    struct finding **link = &list->first;
    int rank = rank_of(f->type);
    while (*link && rank_of((*link)->type) <= rank)
        link = &(*link)->next;
    struct finding *copy = arena_dup(list->arena, f, sizeof *f);
    copy->subject.mirror = arena_dup_slice(list->arena, f->subject.mirror);
    copy->subject.topic = arena_dup_slice(list->arena, f->subject.topic);
    copy->detail = arena_printf(list->arena, "%s", f->detail);
    copy->next = *link;
    *link = copy;
}

static void count_in(struct finding *f, int64_t count)
{
    f->count = f->count > INT64_MAX - count ? INT64_MAX : f->count + count;
}

// A detail may quote a client, or be cut within a character. It is shown on one line and sent as UTF-8.
static void make_printable(char *text)
{
    bool valid = slice_is_utf8(slice_str(text));
    for (unsigned char *c = (unsigned char *)text; *c; c++)
        if (*c < ' ' || *c == 0x7f || (*c >= 0x80 && !valid))
            *c = '?';
}

void problems_add(struct problems *list, enum problem problem, struct problem_subject subject,
                  const char *detail_format, ...)
{
    char detail[DETAIL_BYTES] = "";
    if (detail_format) {
        va_list args;
        va_start(args, detail_format);
        (void)vsnprintf(detail, sizeof detail, detail_format, args);
        va_end(args);
        make_printable(detail);
    }
    struct finding f = {
        .type = &problem_types[problem], .subject = subject, .count = 1, .detail = detail, .details = 1};
    bool overflows;
    struct finding *known = find(list, &f, &overflows);
    if (!known) {
        insert(list, &f);
        return;
    }
    known->subject.between_nodes |= !overflows && subject.between_nodes;
    if (!overflows && !problem_adds_up(f.type))
        return; // the same again
    count_in(known, 1);
    if (overflows || detail[0] == '\0' || known->details > PROBLEM_DETAILS_MAX)
        return;
    known->details++;
    known->detail = arena_printf(list->arena, "%s, %s", known->detail,
                                 known->details > PROBLEM_DETAILS_MAX ? "..." : detail);
}

void problems_add_partition(struct problems *list, enum problem problem, node_id node, struct slice topic,
                            partition_id index)
{
    problems_add(list, problem, (struct problem_subject){.node = node, .topic = topic, .partition = index},
                 SLICE_FMT "-%d", SLICE_ARG(topic), index);
}

void problems_merge(struct problems *list, const struct finding *f)
{
    bool overflows;
    struct finding *known = find(list, f, &overflows);
    if (!known)
        insert(list, f);
    else if (overflows)
        count_in(known, f->count);
    else
        known->subject.between_nodes |= f->subject.between_nodes;
}

// ---- words ----------------------------------------------------------------------------------------------

static bool skip(const char **text, const char *word)
{
    bool found = strncmp(*text, word, strlen(word)) == 0;
    *text += found ? strlen(word) : 0;
    return found;
}

static const char *fill_in(const char *text, const struct finding *f, struct arena *arena)
{
    const struct problem_subject *s = &f->subject;
    struct strbuf out = {0};
    while (*text) {
        if (skip(&text, "{count}"))
            strbuf_printf(&out, "%lld", (long long)f->count);
        else if (skip(&text, "{node}"))
            strbuf_printf(&out, "%d", s->node);
        else if (skip(&text, "{topic}"))
            strbuf_add_str(&out,
                           shell_operand("topic", s->topic.len > 0 ? s->topic : SLICE_LIT("TOPIC")).text);
        else if (skip(&text, "{partition}"))
            strbuf_printf(&out, "%d", s->partition);
        else if (skip(&text, "{replicas}"))
            strbuf_printf(&out, "%d", s->replicas > 0 ? s->replicas : 3);
        else if (skip(&text, "{mirror}"))
            strbuf_add_str(&out,
                           shell_operand("mirror", s->mirror.len > 0 ? s->mirror : SLICE_LIT("MIRROR")).text);
        else if (skip(&text, "{detail}"))
            strbuf_add_str(&out, f->detail);
        else
            strbuf_add_char(&out, *text++);
    }
    char *copy = arena_printf(arena, "%s", strbuf_text(&out));
    strbuf_fini(&out);
    make_printable(copy);
    return copy;
}

static const char *mirror_of(const struct finding *f, struct arena *arena)
{
    char *text = arena_printf(arena, "mirror " SLICE_FMT, SLICE_ARG(f->subject.mirror));
    make_printable(text);
    return text;
}

const char *finding_sentence(const struct finding *f, struct arena *arena)
{
    if (f->type == &problem_types[PROBLEM_CLEANUP_PAUSED] && f->subject.topic.len > 0) // and not of a broker
        return arena_printf(arena, "retention and compaction are paused in %lld restored or promoted topic%s",
                            (long long)f->count, f->count == 1 ? "" : "s");
    if (f->count != 1)
        return fill_in(f->type->many, f, arena);
    const char *sentence = fill_in(f->type->one, f, arena);
    if (problem_adds_up(f->type) || f->subject.mirror.len == 0)
        return sentence;
    return arena_printf(arena, "%s: %s", mirror_of(f, arena), sentence);
}

const char *finding_message(const struct finding *f, struct arena *arena)
{
    const char *message = finding_sentence(f, arena);
    if (!problem_adds_up(f->type))
        return message;
    bool names_node = f->count == 1 && strstr(f->type->one, "{node}");
    if (f->subject.node >= 0 && !names_node)
        message = arena_printf(arena, "%s on node %d", message, f->subject.node);
    if (f->subject.mirror.len > 0)
        message = arena_printf(arena, "%s: %s", message, mirror_of(f, arena));
    if (f->detail[0] != '\0')
        message = arena_printf(arena, "%s: %s", message, fill_in("{detail}", f, arena));
    return message;
}

const char *finding_next_step(const struct finding *f, struct arena *arena)
{
    return fill_in(f->type->next_step, f, arena);
}

const char *finding_command(const struct finding *f, struct arena *arena)
{
    const char *quoted = strstr(finding_next_step(f, arena), "'kraft-");
    return quoted ? arena_printf(arena, "%.*s", (int)strcspn(quoted + 1, "'"), quoted + 1) : NULL;
}
