// SPDX-License-Identifier: Apache-2.0
// Runs the rounds in which each mirror follows its source.
//
// A round compares the source with this cluster and commits the difference, so any broker can take over at
// any time. It is a row of stages. A stage sends calls, and may name a step that runs when all are answered.
//
// - A call that fails is listed as a problem, and the next round tries again.
// - An AlterMirror closes the clients, which drops all calls, and starts a new round.
// - While a discard rewinds groups, every other round is local, so that a lost source does not hold it up.
// - The pause between rounds grows with their length. During a switch, short rounds run in between.
#include "core/server/mirror/mirror_sync.h"

#include <stdio.h>
#include "core/base/mem.h"
#include "core/group/pattern.h"
#include "core/server/mirror/mirror_sync_groups.h"

#define PAUSE_FACTOR 8 // times the length of a round
#define PAUSE_US_MIN 1000000
#define PAUSE_US_MAX 10000000
#define URGENT_PAUSE_MS 100
#define URGENT_US 60000000 // after which a switch that still waits is checked less often
#define WARNING_US 60000000
#define LINE_BYTES_MAX 480

struct sync_call {
    struct broker_request call; // first member
    struct sync_task *task;
    const struct sync_api *api;
    void *data;
};

typedef sync_step *stage_start;
static const stage_start stages[SYNC_STAGES] = {
    sync__list_topics,   sync__read_source_mirrors, sync__read_copied,  sync__copy_topics,
    sync__store_copied,  sync__read_status,         sync__compare_logs, sync__lower_groups,
    sync__cut,           sync__copy_group_configs,  sync__copy_groups,  sync__copy_acls,
    sync__store_copied,  sync__list_users,          sync__compare_ends, sync__list_new_topics,
    sync__store_writers,
};

static struct node_loop *loop_of(const struct sync_task *t)
{
    return t->home->requests.loop;
}

// ---- problems

void sync_texts_add(struct sync_texts *texts, struct slice text)
{
    text.len = text.len < LINE_BYTES_MAX ? text.len : LINE_BYTES_MAX;
    bool utf8 = slice_is_utf8(text);
    char *copy = mem_zalloc(text.len + 1);
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        copy[i] = (char)(c < ' ' || c == 0x7f || (c > 0x7f && !utf8) ? '?' : c);
    }
    texts->items = (char **)mem_realloc((void *)texts->items, (texts->count + 1) * sizeof *texts->items);
    texts->items[texts->count++] = copy;
}

void sync_texts_clear(struct sync_texts *texts)
{
    for (size_t i = 0; i < texts->count; i++)
        mem_free(texts->items[i]);
    mem_free((void *)texts->items);
    *texts = (struct sync_texts){0};
}

int32_t sync_texts_list(const struct sync_texts *texts, struct arena *arena, struct slice **out)
{
    *out = SYNC_ARRAY(arena, *out, texts->count);
    for (size_t i = 0; i < texts->count; i++)
        (*out)[i] = arena_dup_slice(arena, slice_str(texts->items[i]));
    return (int32_t)texts->count;
}

__attribute__((format(printf, 2, 0))) static void add_line(struct sync_texts *p, const char *fmt,
                                                           va_list args)
{
    char line[LINE_BYTES_MAX];
    (void)vsnprintf(line, sizeof line, fmt, args);
    for (size_t i = 0; i < p->count; i++)
        if (strcmp(p->items[i], line) == 0)
            return;
    if (p->count < SYNC_LINES_MAX)
        sync_texts_add(p, slice_str(line));
    else
        p->unlisted++;
}

void sync__mark_failed(struct sync_task *t)
{
    if (t->own)
        t->own->failed = true;
    else
        t->round.failed = true;
}

void sync__note(struct sync_task *t, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    if (!t->own || t->own->kind != SNAPSHOT_OWN) // the search for leftovers gives only advice
        add_line(&t->found, fmt, args);
    va_end(args);
}

void sync__omit(struct sync_task *t, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    add_line(&t->omitted, fmt, args);
    va_end(args);
}

const char *sync__error(struct sync_task *t, int16_t code, struct slice message)
{
    if (message.len == 0 || t->found.count >= SYNC_LINES_MAX)
        return kafka_error_name(code);
    message.len = message.len < LINE_BYTES_MAX ? message.len : LINE_BYTES_MAX;
    return arena_printf(&t->round.arena, "%s: " SLICE_FMT, kafka_error_name(code), SLICE_ARG(message));
}

static void publish_problems(struct sync_task *t)
{
    struct sync_texts *old = &t->problems[t->stage];
    const char *line = t->found.count > 0 ? t->found.items[0] : NULL;
    if (line && (old->count == 0 || strcmp(old->items[0], line) != 0) &&
        log_limit_allow(&t->warnings, node_now(loop_of(t)), WARNING_US, SYNC_LINES_MAX, NULL))
        log_warn(t->home->broker->log, "mirror", "problem in following the source", "mirror=%s problem=%s",
                 t->name, line);
    sync_texts_clear(old);
    *old = t->found;
    t->found = (struct sync_texts){0};
}

// The list outlasts the source, so that a forced promotion can show it.
static void publish_omissions(struct sync_task *t)
{
    bool has_looked = t->round.knows_copied || stages[t->stage] == sync__list_new_topics;
    if (has_looked && !t->round.local && !t->round.aborted && (t->found.count == 0 || t->omitted.count > 0)) {
        sync_texts_clear(&t->omissions[t->stage]);
        t->omissions[t->stage] = t->omitted;
        t->omitted = (struct sync_texts){0};
    }
    sync_texts_clear(&t->omitted);
}

// ---- rounds

static void free_round(struct sync_task *t)
{
    image_unref(t->round.image);
    hmap_fini(&t->round.by_name);
    hmap_fini(&t->round.copied);
    arena_fini(&t->round.arena);
    arena_fini(&t->batch);
    arena_init(&t->batch);
    t->round = (struct sync_round){0};
    arena_init(&t->round.arena);
    hmap_init_for_peers(&t->round.by_name, HMAP_SLICE);
    hmap_init_for_peers(&t->round.copied, HMAP_SLICE);
}

static void end_round(struct sync_task *t)
{
    const struct sync_round *r = &t->round;
    mono_us now = node_now(loop_of(t));
    if (!r->local && !t->only_lists)
        sync__judge_writers(t);
    if (r->thorough) {
        mono_us pause = r->aborted || t->state == MIRROR_PROMOTED ? 0 : (now - r->started) * PAUSE_FACTOR;
        pause = pause < PAUSE_US_MIN ? PAUSE_US_MIN : pause;
        t->thorough_due = now + (pause < PAUSE_US_MAX ? pause : PAUSE_US_MAX);
        if (!r->failed && !r->refused && t->state != MIRROR_PAUSED)
            t->completed = r->started;
    }
    if (r->aborted)
        t->level = 0;
    uint64_t pause_ms = t->thorough_due > now ? (t->thorough_due - now) / 1000 + 1 : 0;
    if (!r->aborted && !t->only_lists && (r->changed || r->waiting || mirror_switch_is_open(&r->sw)))
        pause_ms = r->changed || now < t->urgent_until ? URGENT_PAUSE_MS : PAUSE_US_MIN / 1000;
    if (r->changed)
        t->urgent_until = now + URGENT_US;
    free_round(t);
    node_timer_start(loop_of(t), &t->timer, pause_ms);
}

static bool runs_stage(const struct sync_task *t, stage_start stage)
{
    if (stage == sync__list_topics || stage == sync__list_new_topics)
        return true;
    if (t->only_lists)
        return false;
    if (stage == sync__compare_ends || stage == sync__store_writers)
        return true;
    if (t->state == MIRROR_PAUSED) // it only watches the source of its promoted topics
        return stage == sync__read_source_mirrors;
    return !t->round.local || stage == sync__read_copied || stage == sync__read_status ||
           stage == sync__lower_groups;
}

static void run(struct sync_task *t)
{
    while (t->pending == 0) {
        sync_step *step = t->next;
        t->next = NULL;
        if (!step) {
            publish_omissions(t);
            // A short round has not looked at all that the listed problems are about.
            if (t->round.thorough || t->found.count > 0 || stages[t->stage] == sync__compare_ends)
                publish_problems(t);
            if (++t->stage == SYNC_STAGES) {
                end_round(t);
                return;
            }
            t->round.cursor = 0;
            step = stages[t->stage];
        }
        if (!t->round.aborted && runs_stage(t, stages[t->stage]))
            step(t);
    }
}

static void start_round(struct node_timer *timer)
{
    struct sync_task *t = LIST_ENTRY(timer, struct sync_task, timer);
    struct sync_round *r = &t->round;
    r->image = broker_image(t->home->broker);
    if (!mirror_find(r->image, slice_str(t->name), &r->mirror) || r->mirror.version != t->version ||
        r->mirror.state != t->state) {
        free_round(t);
        node_timer_start(loop_of(t), timer, URGENT_PAUSE_MS); // mirror_sync_apply is on its way
        return;
    }
    r->sw = mirror_switch_of(r->image, &r->mirror);
    r->started = node_now(loop_of(t));
    r->local = t->was_local = r->sw.phase == SWITCH_REWINDING && !t->was_local && !t->only_lists;
    r->thorough = !r->local && (r->started >= t->thorough_due || t->level > 0);
    t->stage = 0;
    t->next = stages[0];
    run(t);
}

// ---- calls

static void finish(void *data, const void *response, const char *failure)
{
    const struct sync_call *c = data;
    struct sync_task *t = c->task;
    if (response)
        c->api->take(t, c->data, response, c->call.version);
    else if (failure && c->api->fail)
        c->api->fail(t, failure);
    else if (failure && c->api->what)
        sync__fail(t, "cannot %s: %s", c->api->what, failure);
    t->pending--;
    run(t);
}

static void call_done(struct broker_request *call, const struct broker_response *response)
{
    struct errmsg buffer;
    bool is_missed =
        response->err != ERR_UNSUPPORTED || !LIST_ENTRY(call, struct sync_call, call)->api->optional;
    finish(call, response->message, is_missed ? cluster_client_explain(call, response, &buffer) : NULL);
}

static struct sync_call *new_call(struct sync_task *t, const struct sync_api *api, void *data)
{
    struct sync_call call = {.task = t, .api = api, .data = data};
    t->pending++;
    return arena_dup(&t->round.arena, &call, sizeof call);
}

void sync__send(struct sync_task *t, struct cluster_client *to, broker_id broker, const struct sync_api *api,
                const void *request, void *data)
{
    const struct kp_message_type *type = kp_message_of_api(api->key, KP_REQUEST);
    void *message = arena_alloc(&t->round.arena, type->size);
    if (request)
        memcpy(message, request, type->size);
    else
        kp_message_init(type, message);
    struct sync_call *c = new_call(t, api, data);
    c->call = (struct broker_request){.api = api->key,
                                      .version_min = api->version_min,
                                      .version_max = api->version_max,
                                      .broker = broker,
                                      .message = message,
                                      .done = call_done};
    cluster_client_send(to, &c->call);
}

void sync__forward(struct sync_task *t, const struct sync_api *api, const void *request, void *data)
{
    cluster_client_forward(t->local, api->key, api->version_max, request, new_call(t, api, data), finish);
}

// ---- tasks

bool sync__matches(struct pattern *p, struct slice name)
{
    return p && slice_is_utf8(name) && pattern_match(p, name) == PATTERN_MATCH;
}

static void stop_task(struct sync_task *t)
{
    node_timer_stop(loop_of(t), &t->timer);
    cluster_client_close(t->source);
    cluster_client_close(t->local);
    t->source = t->local = NULL;
    pattern_free(t->topics);
    pattern_free(t->exclude);
    pattern_free(t->groups);
    t->topics = t->exclude = t->groups = NULL;
    free_round(t);
    t->pending = t->level = 0;
    t->level_since = t->peer_seen = t->cuts_due_since = 0;
    hmap_fini(&t->transactions);
    hmap_init(&t->transactions, HMAP_U64);
    t->knows_transactions = false;
    t->thorough_due = 0;
    t->writers_check = WRITERS_PENDING;
    t->users_refused = t->was_local = false;
    t->copied_refused_until = t->group_configs_refused_until = 0;
    sync__free_offsets(t);
    sync_texts_clear(&t->omitted);
    sync_texts_clear(&t->found);
    for (unsigned i = 0; i < SYNC_STAGES; i++)
        sync_texts_clear(&t->problems[i]);
}

static bool compile(struct sync_task *t, const char *setting, struct slice text, struct pattern **out)
{
    struct errmsg why = {0};
    if (text.len == 0)
        return true;
    *out = pattern_compile_utf8(text, &why);
    if (!*out)
        sync__note(t, "the setting %s is not a valid pattern: %s", setting, why.text);
    return *out != NULL;
}

static void forget_source(struct sync_task *t)
{
    sync__forget_unstored(t);
    t->offsets_taken = 0;
    for (unsigned i = 0; i < SYNC_STAGES; i++)
        sync_texts_clear(&t->omissions[i]);
}

static bool watches_while_paused(const struct image *image, const struct mirror *m)
{
    struct mirror_switch last = mirror_switch_of(image, m);
    struct mirrored_topic origin;
    for (const struct image_topic *t = NULL; (t = mirrored_topic_next(image, m->name, t, &origin));)
        if (origin.promoted && origin.promotion != PROMOTION_DRILL)
            return !mirror_switch_is_open(&last);
    return false;
}

static void restart_task(struct sync_task *t, const struct image *image, const struct mirror *m)
{
    stop_task(t);
    t->version = m->version;
    t->state = m->state;
    if (m->source_cluster.len == 0 || m->id != t->mirror_id)
        forget_source(t);
    t->mirror_id = m->id;
    sync__recall_writers(t, image);
    t->only_lists = m->state == MIRROR_PAUSED && !watches_while_paused(image, m);
    if (m->state == MIRROR_PAUSED) { // a pause ends no writes at the source
        sync_texts_clear(&t->nowhere.topics);
        if (t->only_lists)
            t->writers_check = WRITERS_CHECKED; // the report itself shows which topics wait
    }
    if (m->state == MIRROR_PROMOTING) {
        sync__forget_writers(t);
        return;
    }
    if (!compile(t, MIRROR_TOPICS, m->topics, &t->topics) ||
        !compile(t, MIRROR_EXCLUDE, m->exclude, &t->exclude) ||
        !compile(t, MIRROR_GROUPS, slice_is_null(m->groups) ? SLICE_LIT("(?s).*") : m->groups, &t->groups)) {
        t->stage = 0;
        publish_problems(t);
        return;
    }
    t->source = cluster_client_open(t->home, m);
    t->local = cluster_client_open_local(t->home);
    t->urgent_until = node_now(loop_of(t)) + URGENT_US;
    if (m->state == MIRROR_DRAINING) // the first check is a short one
        t->thorough_due = node_now(loop_of(t)) + PAUSE_US_MIN;
    node_timer_start(loop_of(t), &t->timer, 0);
}

static void free_task(struct sync_task *t)
{
    stop_task(t);
    forget_source(t);
    sync_texts_clear(&t->missing_users);
    sync__forget_writers(t);
    list_remove(&t->link);
    mem_free(t->name);
    mem_free(t);
}

static struct sync_task *find_task(struct list *tasks, struct slice name)
{
    LIST_FOR_EACH(it, tasks)
    {
        struct sync_task *t = LIST_ENTRY(it, struct sync_task, link);
        if (slice_equal_str(name, t->name))
            return t;
    }
    return NULL;
}

void mirror_sync_apply(struct list *tasks, struct broker_loop *home, const struct image *image)
{
    bool here = image && mirror_sync_broker(image) == home->broker->settings.id;
    struct mirror m;
    LIST_FOR_EACH_SAFE(it, tasks)
    {
        struct sync_task *t = LIST_ENTRY(it, struct sync_task, link);
        if (!here || !mirror_find(image, slice_str(t->name), &m))
            free_task(t);
    }
    for (int32_t i = 0, count = here ? mirror_count(image) : 0; i < count; i++) {
        m = mirror_at(image, i);
        struct sync_task *t = find_task(tasks, m.name);
        if (t && t->version == m.version && t->state == m.state)
            continue;
        if (!t) {
            t = mem_zalloc(sizeof *t);
            t->home = home;
            t->name = slice_dup_str(m.name);
            t->timer.fire = start_round;
            list_add_tail(tasks, &t->link);
        }
        restart_task(t, image, &m);
    }
}

static int32_t list_lines(const struct sync_texts of[SYNC_STAGES], struct arena *arena, struct slice **out)
{
    struct slice *lines = *out = SYNC_ARRAY(arena, lines, SYNC_STAGES * SYNC_LINES_MAX + 1);
    int32_t count = 0;
    size_t more = 0;
    for (const struct sync_texts *p = of; p < of + SYNC_STAGES; p++) {
        more += p->unlisted;
        for (size_t i = 0; i < p->count; i++)
            lines[count++] = arena_dup_slice(arena, slice_str(p->items[i]));
    }
    if (more > 0)
        lines[count++] = slice_str(arena_printf(arena, "and %zu more", more));
    return count;
}

void mirror_sync_describe(struct list *tasks, mirror_report *out, struct arena *arena)
{
    const struct sync_task *t = find_task(tasks, out->name);
    if (!t)
        return;
    out->sync_age_ms = t->completed ? (int64_t)((node_now(loop_of(t)) - t->completed) / 1000) : -1;
    out->source_ahead = t->source_ahead;
    sync__describe_writers(t, out, arena);
    out->problems_count = list_lines(t->problems, arena, &out->problems);
    if (t->state != MIRROR_PROMOTED) {
        out->offsets_age_ms =
            t->offsets_taken ? (int64_t)((node_now(loop_of(t)) - t->offsets_taken) / 1000) : -1;
        out->not_copied_count = list_lines(t->omissions, arena, &out->not_copied);
    }
    out->missing_users_count = sync_texts_list(&t->missing_users, arena, &out->missing_users);
}
