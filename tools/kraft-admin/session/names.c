// SPDX-License-Identifier: Apache-2.0
// Matches names and patterns against the topics and groups of the cluster.
#include "tools/kraft-admin/session/names.h"

#include <fnmatch.h>

#include "core/base/spelling.h"
#include "core/group/pattern.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/list_groups_request.h"
#include "core/protocol/gen/list_groups_response.h"
#include "core/protocol/gen/metadata_request.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/group_client.h"

#define QUICK_MS 2000 // for each broker, where the names are only a courtesy

static const char *const options[] = {[NAMES_TOPIC] = "topic", [NAMES_GROUP] = "group"};

static void add_topics(const struct kp_metadata_response *m, json_t *names)
{
    for (int32_t i = 0; i < m->topics_count; i++)
        if (m->topics[i].name.len > 0)
            json_array_append_new(names, admin_text(m->topics[i].name));
}

static void add_groups(struct admin *a, const struct kp_metadata_response *m, json_t *names)
{
    const struct kp_list_groups_request all = {0};
    for (const struct kclient_node_call *call =
             admin_ask_listed(a, ADMIN_NEEDED, m, KP_API_LIST_GROUPS, &all);
         call; call = call->next) {
        const struct kp_list_groups_response *r = call->response;
        for (int32_t i = 0; r && i < r->groups_count; i++)
            json_array_append_new(names, admin_text(r->groups[i].group_id));
    }
}

// It has connections of its own, because the command's may have requests in flight.
json_t *names_known(struct admin *a, enum names_kind kind)
{
    json_t *names = json_array();
    struct kclient *own = a->client;
    struct kclient_options brief = own->opts;
    struct errmsg kept = a->err;
    struct kp_metadata_response m;
    brief.timeout_ms = brief.timeout_ms < QUICK_MS ? brief.timeout_ms : QUICK_MS;
    brief.dial_ms = ADMIN_OPTIONAL_DIAL_MS;
    if (kclient_open(&a->client, own->bootstrap, &brief, &a->err) == 0) {
        const struct kp_metadata_request q = {.topics_count = kind == NAMES_TOPIC ? -1 : 0};
        bool answered = admin_call(a, KP_API_METADATA, &q, &m) == 0;
        if (answered)
            add_topics(&m, names);
        if (answered && kind == NAMES_GROUP)
            add_groups(a, &m, names);
        kclient_close(a->client);
    }
    a->client = own;
    a->err = kept;
    admin_sort(names, NULL);
    return names;
}

const char *names_suggest(struct admin *a, enum names_kind kind, struct slice typed)
{
    int next = 0;
    const char *given = NULL;
    while ((given = args_each(&a->args, options[kind], &next)) && !slice_equal_str(typed, given))
        continue;
    if (!given || !a->client)
        return "";
    json_t *names = names_known(a, kind);
    struct spelling nearest = {.typed = typed};
    for (size_t i = 0; i < json_array_size(names); i++)
        if (!slice_equal_str(typed, names_at(names, i)))
            (void)spelling_offer(&nearest, names_at(names, i));
    const char *text = nearest.best ? arena_printf(&a->arena, "; did you mean %s?", nearest.best) : "";
    json_decref(names);
    return text;
}

// ---- patterns

// A group's name may contain anything, so a script that deletes the group "a*" must not hit others.
static bool is_pattern(const struct admin *a, enum names_kind kind, const char *text)
{
    bool literal = kind == NAMES_GROUP && (a->args.command->flags & ADMIN_DELETES);
    return args_flag(&a->args, "regex") || (!literal && strpbrk(text, "*?["));
}

bool names_has_pattern(const struct admin *a, enum names_kind kind)
{
    int next = 0;
    for (const char *text = NULL; (text = args_each(&a->args, options[kind], &next));)
        if (is_pattern(a, kind, text))
            return true;
    return false;
}

bool names_is_single(const struct admin *a, enum names_kind kind)
{
    int next = 0;
    const char *first = args_each(&a->args, options[kind], &next);
    return first && !args_each(&a->args, options[kind], &next) && !args_flag(&a->args, "regex") &&
           json_array_size(a->names) == 1 && strcmp(names_at(a->names, 0), first) == 0;
}

// Unlike names_known, it fails unless the list is complete.
static int list_all(struct admin *a, enum names_kind kind, json_t *names)
{
    struct kp_metadata_response m;
    int status = kind == NAMES_GROUP ? groups_list_names(a, names)
                                     : admin_report(a, admin_metadata(a, ADMIN_NEEDED, NULL, &m));
    if (status == ADMIN_OK && kind == NAMES_TOPIC)
        add_topics(&m, names);
    admin_sort(names, NULL);
    return status;
}

static enum pattern_result match(const char *pattern, struct pattern *regex, const char *name)
{
    if (regex)
        return pattern_match(regex, slice_str(name));
    return fnmatch(pattern, name, 0) == 0 ? PATTERN_MATCH : PATTERN_NO_MATCH;
}

// Adds the matches as keys to `chosen`, and counts them.
static int expand(struct admin *a, enum names_kind kind, const char *pattern, const json_t *all,
                  json_t *chosen, size_t *count)
{
    struct pattern *regex = NULL;
    if (args_flag(&a->args, "regex") && !(regex = pattern_compile_utf8(slice_str(pattern), &a->err)))
        return admin_usage(a, "%s is not a regular expression such as 'tmp-[0-9]+-.*': %s", pattern,
                           a->err.text);
    enum pattern_result result = PATTERN_NO_MATCH;
    bool exists = false; // a group has this very name
    for (size_t i = 0; !regex && i < json_array_size(all); i++)
        exists |= strcmp(pattern, names_at(all, i)) == 0;
    for (size_t i = 0; result != PATTERN_TOO_COMPLEX && i < json_array_size(all); i++) {
        const char *name = names_at(all, i);
        bool hidden = kind == NAMES_TOPIC && topic_name_is_internal(slice_str(name)) &&
                      !args_flag(&a->args, "internal");
        result = hidden ? PATTERN_NO_MATCH : match(pattern, regex, name);
        if (exists ? strcmp(pattern, name) == 0 : result == PATTERN_MATCH) {
            json_object_set_new(chosen, name, json_null());
            ++*count;
        }
    }
    pattern_free(regex);
    return result == PATTERN_TOO_COMPLEX
               ? admin_usage(a, "%s has too many alternatives; give several simpler expressions", pattern)
               : ADMIN_OK;
}

static int choose(struct admin *a, enum names_kind kind, bool must_match, json_t *chosen)
{
    json_t *all = NULL;
    int next = 0;
    int status = ADMIN_OK;
    for (const char *text = NULL; status == ADMIN_OK && (text = args_each(&a->args, options[kind], &next));) {
        size_t count = 0;
        if (!is_pattern(a, kind, text)) {
            if (json_object_set_new(chosen, text, json_null()) != 0)
                status = admin_refused(a, "the name %s is not valid UTF-8", text);
            continue;
        }
        if (!all) {
            all = json_array();
            status = list_all(a, kind, all);
        }
        status = status ? status : expand(a, kind, text, all, chosen, &count);
        if (status == ADMIN_OK && count == 0 && must_match)
            status = admin_refused(a, "no %s matches %s", options[kind], text);
    }
    json_decref(all);
    return status;
}

int names_select(struct admin *a, enum names_kind kind, bool must_match, json_t **out)
{
    int status = ADMIN_OK;
    if (!a->names) {
        json_t *chosen = json_object();
        a->names = json_array();
        status = choose(a, kind, must_match, chosen);
        for (void *it = json_object_iter(chosen); it; it = json_object_iter_next(chosen, it))
            json_array_append_new(a->names, json_string(json_object_iter_key(it)));
        json_decref(chosen);
    }
    *out = a->names;
    return status;
}
