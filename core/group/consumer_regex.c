// SPDX-License-Identifier: Apache-2.0
// Regex subscriptions: a background job matches a group's expressions against all topic names.
//
// A heartbeat starts the job when its member's expression is unresolved or topics have changed. The job's
// result is stored and bumps the group epoch, so the partitions arrive with a later heartbeat.
#include "core/base/mem.h"
#include "core/group/consumer.h"
#include "core/group/pattern.h"
#include "core/security/authorize.h"

#define CHANGE_BATCH_MS                                                                                      \
    10000                   // this soon after a resolution, a changed expression waits for the next heartbeat
#define REFRESH_MS_MIN 1000 // between resolutions while topics keep changing

struct regex_job {
    struct shard_job job;
    struct arena arena;              // holds `group_id`, `ctx` and `results`
    struct slice group_id;           // the group may be gone when the job ends
    struct request_context ctx;      // only topics that this client may describe are matched
    const struct image *image;       // one reference
    struct resolved_regex *results;  // one per expression
    int32_t count, done;             // expressions in all, and finished
    struct pattern *pattern;         // the current expression
    const struct image_topic *topic; // the last topic it was tried on
    struct slice *matches;           // its matches so far
    int32_t matches_count, matches_cap;
};

struct resolved_regex *consumer_find_regex(const struct consumer_group *c, struct slice text)
{
    return text.len > 0 ? hmap_get(&c->regexes, text) : NULL;
}

struct resolved_regex *consumer_add_regex(struct consumer_group *c, struct slice text)
{
    struct resolved_regex *r = hmap_get(&c->regexes, text);
    if (!r) {
        r = mem_zalloc(sizeof *r);
        text_set(&r->text, text);
        hmap_put(&c->regexes, r->text, r);
    }
    return r;
}

void consumer_free_regex(struct consumer_group *c, struct resolved_regex *r)
{
    hmap_remove(&c->regexes, r->text);
    text_free(&r->text);
    name_set_free(&r->topics);
    mem_free(r);
}

// Initializes `texts` with the members' expressions as keys.
static void list_used(struct consumer_group *c, struct hmap *texts)
{
    hmap_init_for_peers(texts, HMAP_SLICE);
    LIST_FOR_EACH(it, &c->roster.members)
    {
        if (consumer_member_at(it)->regex.len > 0)
            hmap_put(texts, consumer_member_at(it)->regex, it);
    }
}

void consumer_drop_unused_regexes(struct consumer_group *c)
{
    struct hmap used;
    list_used(c, &used);
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&c->regexes, &at));) {
        if (hmap_get(&used, slot->key.slice))
            continue;
        group_write(c->group, (struct record_key){.type = RECORD_REGEX, .name = slot->key.slice}, NULL, 0);
        consumer_free_regex(c, slot->value);
    }
    hmap_fini(&used);
}

// ---- the job

static void add_match(struct regex_job *j, struct slice name)
{
    if (j->matches_count == j->matches_cap) {
        j->matches_cap = j->matches_cap * 2 + 8;
        j->matches = mem_realloc(j->matches, (size_t)j->matches_cap * sizeof name);
    }
    j->matches[j->matches_count++] = name;
}

// Tries one expression on one topic.
static bool advance(struct shard_job *job)
{
    struct regex_job *j = LIST_ENTRY(job, struct regex_job, job);
    struct resolved_regex *r = &j->results[j->done];
    if (!j->topic)
        j->pattern = pattern_compile(r->text, NULL);
    j->topic = image_topic_next(j->image, j->topic);
    if (j->topic) {
        struct slice name = topic_name(j->topic);
        enum pattern_result result = j->pattern ? pattern_match(j->pattern, name) : PATTERN_TOO_COMPLEX;
        if (result == PATTERN_MATCH && authorize_quiet(&j->ctx, ACL_DESCRIBE, ACL_TOPIC, name))
            add_match(j, name);
        r->too_complex = result == PATTERN_TOO_COMPLEX;
        if (!r->too_complex)
            return true;
    }
    name_set_assign(&r->topics, j->matches, r->too_complex ? 0 : j->matches_count);
    pattern_free(j->pattern);
    j->pattern = NULL;
    j->topic = NULL;
    j->matches_count = 0;
    return ++j->done < j->count;
}

// Such a member's target stems from its previous expression, even if the new one matches nothing.
static bool has_outdated_target(struct consumer_group *c)
{
    LIST_FOR_EACH(it, &c->roster.members)
    {
        const struct consumer_member *m = consumer_member_at(it);
        if (m->regex.len > 0 && m->target.count > 0 && !consumer_find_regex(c, m->regex))
            return true;
    }
    return false;
}

static void store_results(struct consumer_group *c, const struct regex_job *j)
{
    struct hmap used;
    list_used(c, &used);
    bool changed = has_outdated_target(c);
    for (const struct resolved_regex *found = j->results; found < j->results + j->count; found++) {
        if (!hmap_get(&used, found->text))
            continue;
        struct resolved_regex *r = consumer_add_regex(c, found->text);
        changed |= name_set_assign(&r->topics, found->topics.names, found->topics.count);
        r->too_complex = found->too_complex;
        r->version = image_offset(j->image);
        r->resolved_at = c->group->shard->wall;
        consumer_write_regex(c, r);
    }
    hmap_fini(&used);
    consumer_update_epoch(c, changed);
}

static void finish(struct shard *s, struct shard_job *job)
{
    struct regex_job *j = LIST_ENTRY(job, struct regex_job, job);
    struct group *g = s ? group_find(s, j->group_id) : NULL;
    if (g && g->consumer && g->consumer->resolving == j) {
        g->consumer->resolving = NULL;
        store_results(g->consumer, j);
    }
    for (int32_t i = 0; i < j->count; i++)
        name_set_free(&j->results[i].topics);
    pattern_free(j->pattern);
    image_unref(j->image);
    arena_fini(&j->arena);
    mem_free(j->matches);
    mem_free(j);
}

static void start_job(struct consumer_group *c, const struct shard_call *call)
{
    struct shard *s = c->group->shard;
    struct regex_job *j = mem_alloc(sizeof *j);
    *j = (struct regex_job){.job = {.advance = advance, .finish = finish}, .image = image_ref(s->image)};
    arena_init(&j->arena);
    j->group_id = arena_dup_slice(&j->arena, c->group->id);
    j->ctx = shard_copy_context(call->ctx, &j->arena);
    j->ctx.acls = j->image; // the job outlives the request
    struct hmap used;
    list_used(c, &used);
    j->results = ARENA_ARRAY(&j->arena, j->results, hmap_count(&used));
    size_t at = 0;
    for (const struct hmap_slot *slot; (slot = hmap_next(&used, &at));)
        j->results[j->count++].text = arena_dup_slice(&j->arena, slot->key.slice);
    hmap_fini(&used);
    c->resolving = j;
    list_add_tail(&s->jobs, &j->job.link);
}

// ---- when to resolve

static bool resolved_within(const struct shard *s, const struct resolved_regex *r, int64_t ms)
{
    return r->resolved_at <= s->wall && r->resolved_at > s->wall - ms;
}

static bool needs_resolving(struct shard *s, const struct resolved_regex *r)
{
    const struct group_shard *gs = group_shard_of(s);
    return !r || !resolved_within(
                     s, r, r->version < gs->topics_version ? REFRESH_MS_MIN : gs->settings.regex_refresh_ms);
}

void consumer_update_regex(struct consumer_member *m, const struct shard_call *call, struct slice text,
                           struct member_change *change)
{
    struct consumer_group *c = m->group;
    struct shard *s = c->group->shard;
    bool postponed = false;
    if (!slice_is_null(text) && text_set(&m->regex, text)) {
        size_t at = 0;
        const struct hmap_slot *any = hmap_next(&c->regexes, &at); // all are resolved together
        postponed = any && resolved_within(s, any->value, CHANGE_BATCH_MS);
        consumer_drop_unused_regexes(c);
        change->subscription = true;
        // For an unresolved expression the epoch is bumped when the result is in.
        change->epoch |= text.len == 0 || consumer_find_regex(c, text);
    }
    if (m->regex.len > 0 && !postponed && !c->resolving &&
        needs_resolving(s, consumer_find_regex(c, m->regex)))
        start_job(c, call);
}
