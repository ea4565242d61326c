// SPDX-License-Identifier: Apache-2.0
// What the commands that switch a mirror share: choosing topics, beginning the switch, and waiting for its
// end.
#include <stdlib.h>

#include "core/group/pattern.h"
#include "tools/kraft-admin/mirror/mirror.h"

// ---- topics

static int compare_names(const void *left, const void *right)
{
    return slice_compare(*(const struct slice *)left, *(const struct slice *)right);
}

static int compare_topics(const void *left, const void *right)
{
    return slice_compare(((const mirror_topic_report *)left)->name,
                         ((const mirror_topic_report *)right)->name);
}

bool mirror_matches(struct slice pattern, struct slice name)
{
    struct pattern *p = pattern.len > 0 ? pattern_compile_utf8(pattern, &(struct errmsg){""}) : NULL;
    bool found = p && pattern_match(p, name) == PATTERN_MATCH;
    pattern_free(p);
    return found;
}

bool mirror_takes_topic(const mirror_report *m, struct slice name)
{
    return mirror_matches(mirror_report_setting(m, MIRROR_TOPICS), name) &&
           !mirror_matches(mirror_report_setting(m, MIRROR_EXCLUDE), name);
}

// Each pattern must match, so that a mistyped one does not leave a part of an application behind.
static int mark_matches(struct admin *a, const mirror_report *m, const char *text, bool *marks)
{
    struct errmsg why = {""};
    struct pattern *p = pattern_compile_utf8(slice_str(text), &why);
    if (!p)
        return admin_usage(a, "--topics is not a valid pattern: %s", why.text);
    bool any = false;
    for (int32_t i = 0; i < m->topics_count; i++)
        if (pattern_match(p, m->topics[i].name) == PATTERN_MATCH)
            any = marks[i] = true;
    pattern_free(p);
    return any ? ADMIN_OK
               : admin_refused(a, "no topic of mirror " SLICE_FMT " matches '%s'; nothing was changed",
                               SLICE_ARG(m->name), text);
}

int mirror_select(struct admin *a, const mirror_report *m, struct mirror_selection *out)
{
    bool *marks = arena_zalloc(&a->arena, (size_t)m->topics_count + 1);
    *out = (struct mirror_selection){arena_alloc(&a->arena, (size_t)m->topics_count * sizeof *out->names), 0};
    int next = 0, status = ADMIN_OK;
    for (const char *text; status == ADMIN_OK && (text = args_each(&a->args, "topics", &next));)
        status = mark_matches(a, m, text, marks);
    for (int32_t i = 0; i < m->topics_count; i++)
        if (marks[i])
            out->names[out->count++] = m->topics[i].name;
    qsort(out->names, (size_t)out->count, sizeof *out->names, compare_names);
    return status;
}

mirror_report *mirror_narrow(struct admin *a, const mirror_report *m, const struct mirror_selection *s)
{
    mirror_report *out = arena_dup(&a->arena, m, sizeof *m);
    out->topics = arena_alloc(&a->arena, (size_t)m->topics_count * sizeof *m->topics);
    out->topics_count = 0;
    for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++)
        if (!s || s->count == 0 ||
            bsearch(&t->name, s->names, (size_t)s->count, sizeof *s->names, compare_names))
            out->topics[out->topics_count++] = *t;
    qsort(out->topics, (size_t)out->topics_count, sizeof *out->topics, compare_topics);
    return out;
}

const mirror_topic_report *mirror_find_topic(const mirror_report *narrowed, struct slice name)
{
    return narrowed ? bsearch(&(mirror_topic_report){.name = name}, narrowed->topics,
                              (size_t)narrowed->topics_count, sizeof *narrowed->topics, compare_topics)
                    : NULL;
}

// ---- the switch

bool mirror_read_ms(struct admin *a, const char *option, int64_t least_ms, int64_t otherwise_ms, int32_t *out)
{
    int64_t seconds;
    if (!args_number(&a->args, option, least_ms / 1000, SWITCH_MS_MAX / 1000, otherwise_ms / 1000,
                     &seconds)) {
        (void)admin_usage(a, "%s", a->args.error);
        return false;
    }
    *out = (int32_t)(seconds * 1000 > least_ms ? seconds * 1000 : least_ms);
    return true;
}

const char *mirror_find_drill(struct admin *a, const mirrors_report *site)
{
    for (const mirror_report *m = site->mirrors; m < site->mirrors + site->mirrors_count; m++)
        for (const mirror_topic_report *t = m->topics; t < m->topics + m->topics_count; t++)
            if (mirror_report_is_drill(t))
                return arena_printf(&a->arena,
                                    "no ACL is copied while " SLICE_FMT
                                    " is in a drill. Run 'kraft-admin mirror discard " SLICE_FMT "'",
                                    SLICE_ARG(t->name), SLICE_ARG(m->name));
    return NULL;
}

int mirror_begin(struct admin *a, const char *name, const struct mirror_selection *s,
                 struct kp_alter_mirror_request *q, int64_t *switch_id)
{
    q->name = slice_str(name);
    q->topics = s->names;
    q->topics_count = s->count;
    return mirror_send(a, q, switch_id);
}

const char *mirror_until_switched(struct admin *a, const mirror_report *m, void *data, bool *hopeless)
{
    struct mirror_ending *e = data;
    if (e->id >= 0 && m->version < e->id)
        return "the brokers have not learned of the switch";
    bool is_open = e->id >= 0 ? m->switch_id == e->id && mirror_report_is_switching(m)
                              : mirror_is(m, MIRROR_DRAINING) || mirror_is(m, MIRROR_PROMOTING);
    if (is_open && m->problems_count > 0)
        (void)err_set(&e->obstacle, 0, SLICE_FMT, SLICE_ARG(m->problems[0]));
    if (is_open && !e->obstacle.text[0])
        return slice_equal_str(m->switch_kind, "discard") ? "the groups have not been set back"
                                                          : "the copies have not caught up";
    if (is_open)
        return e->obstacle.text;
    if (e->id < 0 ? mirror_is(m, MIRROR_PROMOTED)
                  : m->switch_id == e->id && slice_equal_str(m->switch_phase, "done"))
        return NULL;
    *hopeless = true;
    e->undone = e->id < 0 || m->switch_id == e->id;
    if (!e->undone)
        return "another command has replaced the switch; see 'kraft-admin mirror status'";
    return arena_printf(&a->arena, "the switch was undone, because " SLICE_FMT "%s%s",
                        SLICE_ARG(e->id < 0 ? SLICE_LIT("an operator has canceled it") : m->switch_reason),
                        e->obstacle.text[0] ? ". Its last obstacle: " : "", e->obstacle.text);
}
