// SPDX-License-Identifier: Apache-2.0
// Regex subscriptions: a background job matches a group's expressions against all topic names.
//
// A heartbeat starts the job when its member's expression is unresolved or topics have changed. The job's
// result is stored and bumps the group epoch, so the partitions arrive with a later heartbeat.
#include "core/base/mem.h"
#include "core/group/footprint.h"
#include "core/group/pattern.h"
#include "core/security/authorize.h"

#define CHANGE_BATCH_MS                                                                                      \
    10000                   // this soon after a resolution, a changed expression waits for the next heartbeat
#define REFRESH_MS_MIN 1000 // between resolutions while topics keep changing
#define EXPRESSION_US_MAX 5000000    // an expression that takes longer for all topics is too complex
#define RESOLUTION_US_MAX 20000000   // expressions that are left by then keep their earlier result
#define RESULT_BYTES_FREE (64 << 10) // of a job's results, that need no room in the memory budget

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
    bool matching;                // `pattern` is part way through the name of `topic`
    uint64_t expression_began_us; // job.spent_us when the current expression was begun
    struct budget_share *budget;  // may be NULL
    int64_t bytes;                // of the results, charged to it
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
    consumer_set_topics(c, &r->topics, NULL, 0);
    group_charge(c->group, -r->bytes);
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

// Returns whether the job goes on with another expression.
static bool end_expression(struct regex_job *j, bool too_complex)
{
    struct resolved_regex *r = &j->results[j->done];
    int32_t count = too_complex ? 0 : j->matches_count;
    int64_t bytes = (int64_t)name_set_bytes(j->matches, count);
    if (j->bytes + bytes > RESULT_BYTES_FREE && !budget_has_room(j->budget, bytes)) {
        budget_count_refusal(j->budget);
        return false;
    }
    budget_add(j->budget, bytes);
    j->bytes += bytes;
    r->too_complex = too_complex;
    name_set_assign(&r->topics, j->matches, count);
    pattern_free(j->pattern);
    j->pattern = NULL;
    j->topic = NULL;
    j->matching = false;
    j->matches_count = 0;
    j->expression_began_us = j->job.spent_us;
    return ++j->done < j->count && j->job.spent_us < RESOLUTION_US_MAX;
}

// Tries one expression on a piece of one topic's name.
static bool advance(struct shard_job *job)
{
    struct regex_job *j = LIST_ENTRY(job, struct regex_job, job);
    if (!j->pattern)
        j->pattern = pattern_compile(j->results[j->done].text, NULL);
    if (!j->pattern || job->spent_us - j->expression_began_us > EXPRESSION_US_MAX)
        return end_expression(j, true);
    if (!j->matching) {
        j->topic = image_topic_next(j->image, j->topic);
        if (!j->topic)
            return end_expression(j, false);
        if (!authorize_quiet(&j->ctx, ACL_DESCRIBE, ACL_TOPIC, topic_name(j->topic)))
            return true;
    }
    enum pattern_result result = pattern_advance(j->pattern, topic_name(j->topic));
    j->matching = result == PATTERN_UNFINISHED;
    if (result == PATTERN_MATCH)
        add_match(j, topic_name(j->topic));
    return result != PATTERN_TOO_COMPLEX || end_expression(j, true);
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
    for (const struct resolved_regex *found = j->results; found < j->results + j->done; found++) {
        if (!hmap_get(&used, found->text))
            continue;
        struct resolved_regex *r = consumer_add_regex(c, found->text);
        changed |= consumer_set_topics(c, &r->topics, found->topics.names, found->topics.count);
        r->too_complex = found->too_complex;
        r->version = image_offset(j->image);
        r->resolved_at = c->group->shard->wall;
        consumer_regex_account(c, r);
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
    budget_add(j->budget, -j->bytes);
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
    *j = (struct regex_job){
        .job = {.advance = advance, .finish = finish}, .image = image_ref(s->image), .budget = s->budget};
    arena_init(&j->arena);
    j->group_id = arena_dup_slice(&j->arena, c->group->id);
    j->ctx = shard_copy_context(call->ctx, &j->arena);
    j->ctx.acls = j->image; // the job outlives the request
    struct hmap used;
    list_used(c, &used);
    j->results = ARENA_ARRAY(&j->arena, j->results, hmap_count(&used));
    j->count = (int32_t)hmap_count(&used);
    size_t at = 0;
    int32_t front = 0;
    int32_t back = j->count;
    for (const struct hmap_slot *slot; (slot = hmap_next(&used, &at));) // unresolved ones first
        j->results[consumer_find_regex(c, slot->key.slice) ? --back : front++].text =
            arena_dup_slice(&j->arena, slot->key.slice);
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
