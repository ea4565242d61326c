// SPDX-License-Identifier: Apache-2.0
// metadata-acked-is-durable and no-answer-before-commit: what the operator was told, against what is
// committed.
//
// The committed log is one history, the same on every node (committed-prefix), so it is enough to compare
// answers with it. An operation that was answered must be in it when the answer comes; what is not in it any
// more at the end must have been taken back by an operation that was asked for; and nothing is in it that
// nobody asked for. Unknown outcomes may be in it or not.
#include <stdlib.h>
#include "core/base/arena.h"
#include "core/base/assert.h"
#include "core/config/cleanup_pause.h"
#include "core/controller/autopilot/autopilot_state.h"
#include "core/metadata/image.h"
#include "core/metadata/mirror/mirrors.h"
#include "core/metadata/private_state.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/metadata_record.h"
#include "core/record/batch.h"
#include "core/metadata/tier_heads.h"
#include "tests/sim/check/checkers.h"
#include "tests/sim/check/reference.h"

#define DURABLE "metadata-acked-is-durable"
#define EARLY "no-answer-before-commit"

struct topic_life {
    struct uuid id;
    char name[64];
    log_offset created, deleted; // offsets of the batches; deleted -1: not
    int32_t partitions;          // the most it had
    int32_t partitions_seen;     // of them, wished for
};
struct config_event {
    log_offset offset; // of the batch
    int8_t type;       // of the resource
    char name[64];     // of it
    char key[64], value[1024];
    bool removed;
};
struct broker_event {
    log_offset offset; // of the batch that took it out
    broker_id id;
};
struct wish {
    struct sim_admin admin; // as it was sent
    log_offset from;        // committed end then
    bool answered;          // an answer came
};
struct late {
    struct sim_admin admin; // as it was answered
    int error;              // of the answer
    log_offset from;        // committed end when it was sent
    log_offset committed;   // the newest offset that any node had applied when the answer came
};
struct model {
    struct sim *sim;
    size_t seen; // committed batches that were looked at
    struct topic_life *topics;
    size_t topics_count, topics_cap;
    struct config_event *configs;
    size_t configs_count, configs_cap;
    struct broker_event *brokers;
    size_t brokers_count, brokers_cap;
    struct wish *wishes; // by number
    size_t wishes_count, wishes_cap;
    struct late *late; // answers that are not judged yet
    size_t late_count, late_cap;
    struct arena arena;
};

static void *make(struct sim *s)
{
    struct model *m = calloc(1, sizeof *m);
    MUST(m != NULL);
    m->sim = s;
    arena_init(&m->arena);
    return m;
}

static void drop(void *state)
{
    struct model *m = state;
    free(m->topics);
    free(m->configs);
    free(m->brokers);
    free(m->wishes);
    free(m->late);
    arena_fini(&m->arena);
    free(m);
}

#define GROW(list, count, cap)                                                                               \
    do {                                                                                                     \
        if ((count) == (cap)) {                                                                              \
            (cap) = (cap) ? (cap)*2 : 32;                                                                    \
            (list) = realloc((list), (cap) * sizeof *(list));                                                \
            MUST((list) != NULL);                                                                            \
        }                                                                                                    \
    } while (0)

static void copy_text(char to[64], struct slice from)
{
    (void)snprintf(to, 64, SLICE_FMT, SLICE_ARG(from));
}

// ---- wishes ---------------------------------------------------------------------------------------------
static bool is_of(const struct sim_admin *a, const char *topic)
{
    return strcmp(a->topic, topic) == 0;
}

static bool wished_create(const struct model *m, const char *topic)
{
    for (size_t i = 0; i < m->wishes_count; i++)
        if (m->wishes[i].admin.kind == ADMIN_CREATE && is_of(&m->wishes[i].admin, topic))
            return true;
    return false;
}

static bool wished_delete(const struct model *m, const struct topic_life *t)
{
    for (size_t i = 0; i < m->wishes_count; i++)
        if (m->wishes[i].admin.kind == ADMIN_DELETE && is_of(&m->wishes[i].admin, t->name))
            return true;
    return false;
}

static bool wished_partitions(const struct model *m, const char *topic, int32_t count)
{
    for (size_t i = 0; i < m->wishes_count; i++) {
        const struct sim_admin *a = &m->wishes[i].admin;
        if ((a->kind == ADMIN_CREATE || a->kind == ADMIN_PARTITIONS) && is_of(a, topic) &&
            a->partitions == count)
            return true;
    }
    return false;
}

static bool wished_unregister(const struct model *m, broker_id id)
{
    for (size_t i = 0; i < m->wishes_count; i++)
        if (m->wishes[i].admin.kind == ADMIN_UNREGISTER && m->wishes[i].admin.broker == id)
            return true;
    return false;
}

static bool wished_config(const struct model *m, const struct config_event *e)
{
    for (size_t i = 0; i < m->wishes_count; i++) {
        const struct sim_admin *a = &m->wishes[i].admin;
        if (a->kind == ADMIN_CONFIG && strcmp(a->key, e->key) == 0 && a->remove == e->removed &&
            (e->removed || strcmp(a->value, e->value) == 0))
            return true;
    }
    return false;
}

// ---- what is committed ----------------------------------------------------------------------------------
static struct topic_life *life_of(struct model *m, struct uuid id)
{
    for (size_t i = m->topics_count; i-- > 0;)
        if (uuid_equal(m->topics[i].id, id))
            return &m->topics[i];
    return NULL;
}

// Such a topic has the name, the partitions and the configs that were asked for at the source.
static bool is_mirrored(const struct reference_batch *b, const char *name)
{
    struct mirrored_topic origin;
    const struct image_topic *t = image_topic_named(b->after, slice_str(name));
    return t && mirrored_topic_of(b->after, topic_id(t), &origin);
}

static void topic_created(struct model *m, const struct reference_batch *b, const struct kp_topic_record *r)
{
    GROW(m->topics, m->topics_count, m->topics_cap);
    struct topic_life life = {.id = r->topic_id, .created = b->last, .deleted = -1};
    copy_text(life.name, r->name);
    if (life_of(m, life.id))
        sim_fail(m->sim, "topic-ids-are-used-once", "the id of topic %s was one of topic %s", life.name,
                 life_of(m, life.id)->name);
    if (!wished_create(m, life.name) && !sim_topic_is_internal(life.name) && !is_mirrored(b, life.name))
        sim_fail(m->sim, DURABLE, "offset %lld creates a topic %s that nobody asked for", (long long)b->last,
                 life.name);
    m->topics[m->topics_count++] = life;
}

static void topic_deleted(struct model *m, const struct reference_batch *b, struct uuid id)
{
    struct topic_life *life = life_of(m, id);
    MUST(life != NULL);
    life->deleted = b->last;
    if (!wished_delete(m, life))
        sim_fail(m->sim, DURABLE, "offset %lld deletes topic %s, which nobody asked for", (long long)b->last,
                 life->name);
}

static void partition_made(struct model *m, const struct kp_partition_record *r)
{
    struct topic_life *life = life_of(m, r->topic_id);
    if (life && r->partition_id >= life->partitions)
        life->partitions = r->partition_id + 1;
}

// Configs that the controller writes by itself.
static bool is_automatic(const struct model *m, const struct config_event *e)
{
    if (e->type != CONFIG_RESOURCE_TOPIC && e->type != CONFIG_RESOURCE_BROKER)
        return true; // its private state
    if (strstr(e->key, "replication.throttled"))
        return plan_is_replicated(m->sim->plan);
    // Where no file states a minimum, an internal topic gives up the one with which a broker created it.
    if (m->sim->plan->grows && e->removed && sim_topic_is_internal(e->name))
        return strcmp(e->key, "min.insync.replicas") == 0;
    return m->sim->plan->elr && e->name[0] == 0 && strcmp(e->key, "min.insync.replicas") == 0;
}

// The heads of tiers and the state of mirrors have checkers of their own.
static bool is_checked_elsewhere(int8_t type, struct slice name)
{
    struct private_section s;
    bool is_copied = type == PRIVATE_STATE_RESOURCE && name.len > 7 && memcmp(name.data, "copied/", 7) == 0;
    return is_copied || private_section_parse(PRIVATE_TIER, type, name, &s) ||
           mirror_section_parse(type, name, &s);
}

static void config_changed(struct model *m, const struct reference_batch *b, const struct kp_config_record *r)
{
    if (is_checked_elsewhere(r->resource_type, r->resource_name))
        return;
    GROW(m->configs, m->configs_count, m->configs_cap);
    struct config_event e = {.offset = b->last, .type = r->resource_type, .removed = slice_is_null(r->value)};
    copy_text(e.name, r->resource_name);
    copy_text(e.key, r->name);
    if (!e.removed)
        (void)snprintf(e.value, sizeof e.value, SLICE_FMT, SLICE_ARG(r->value));
    m->configs[m->configs_count++] = e;
    bool is_new = false; // set at the creation
    for (size_t i = m->topics_count; i-- > 0 && m->topics[i].created == b->last;)
        is_new = is_new || strcmp(m->topics[i].name, e.name) == 0;
    // The goals stay when a plan ends.
    const struct image_config *goals = private_state_section(b->after, PRIVATE_PLAN_GOALS);
    bool by_autopilot = strstr(e.key, "replication.throttled") && goals->entries_count == 1 &&
                        autopilot_is_own_goal(goals->entries->key);
    if (!is_new && !by_autopilot && !is_automatic(m, &e) && !wished_config(m, &e) && !is_mirrored(b, e.name))
        sim_fail(m->sim, DURABLE, "offset %lld %s config %s=%s of '%s', which nobody asked for",
                 (long long)b->last, e.removed ? "removes" : "sets", e.key, e.value, e.name);
}

static void broker_gone(struct model *m, const struct reference_batch *b, broker_id id)
{
    GROW(m->brokers, m->brokers_count, m->brokers_cap);
    m->brokers[m->brokers_count++] = (struct broker_event){b->last, id};
    if (!wished_unregister(m, id))
        sim_fail(m->sim, DURABLE, "offset %lld unregisters broker %d, which nobody asked for",
                 (long long)b->last, id);
}

static void take_record(struct model *m, const struct reference_batch *b, const struct metadata_record *r)
{
    switch (r->type) {
    case METADATA_TOPIC:
        topic_created(m, b, &r->body.topic);
        break;
    case METADATA_REMOVE_TOPIC:
        topic_deleted(m, b, r->body.remove_topic.topic_id);
        break;
    case METADATA_PARTITION:
        partition_made(m, &r->body.partition);
        break;
    case METADATA_CONFIG:
        config_changed(m, b, &r->body.config);
        break;
    case METADATA_UNREGISTER_BROKER:
        broker_gone(m, b, r->body.unregister_broker.broker_id);
        break;
    default:
        break;
    }
}

static void take_batch(struct model *m, const struct reference_batch *b)
{
    struct record_iter it;
    struct record r;
    struct metadata_record record;
    record_iter_init(&it, b->bytes, NULL, NULL);
    while (record_iter_next(&it, &r, NULL) == 0)
        if (metadata_record_decode(&record, r.value, &m->arena, NULL) == 0)
            take_record(m, b, &record);
    record_iter_fini(&it);
    arena_reset(&m->arena);
    for (size_t i = 0; i < m->topics_count; i++) {
        struct topic_life *t = &m->topics[i];
        bool may_be_copy = is_mirrored(b, t->name) || (m->sim->mirror && t->deleted == b->last);
        if (t->partitions != t->partitions_seen && !wished_partitions(m, t->name, t->partitions) &&
            !sim_topic_is_internal(t->name) && !may_be_copy)
            sim_fail(m->sim, DURABLE, "offset %lld gives topic %s %d partitions, which nobody asked for",
                     (long long)b->last, t->name, t->partitions);
        t->partitions_seen = t->partitions;
    }
}

// ---- answers --------------------------------------------------------------------------------------------
// Did a topic of this name exist at some time since `from`?
static const struct topic_life *existed(const struct model *m, const char *name, log_offset from)
{
    for (size_t i = m->topics_count; i-- > 0;)
        if (strcmp(m->topics[i].name, name) == 0 &&
            (m->topics[i].deleted < 0 || m->topics[i].deleted >= from))
            return &m->topics[i];
    return NULL;
}

static bool always_there(const struct model *m, const char *name, log_offset from)
{
    for (size_t i = 0; i < m->topics_count; i++)
        if (strcmp(m->topics[i].name, name) == 0 && m->topics[i].deleted < 0 && m->topics[i].created < from)
            return true;
    return false;
}

// Partitions whose brokers were told are there, until a reassignment may have moved them.
static void check_placement(struct model *m, const struct sim_admin *a, const struct topic_life *t)
{
    const struct image *img = sim_reference_image(sim_checks_reference(m->sim->checks));
    for (int32_t i = a->placed_from; a->placed && i < a->partitions; i++) {
        const struct image_partition *p = image_partition(img, t->id, i);
        broker_id asked = plan_placed_at(m->sim->plan, a->placed, i);
        if (p && partition_preferred(p) != asked &&
            (p->partition_epoch == 0 || !plan_is_replicated(m->sim->plan)))
            sim_fail(m->sim, DURABLE, "%s-%d was asked for at broker %d and is at %d", t->name, i, asked,
                     partition_preferred(p));
    }
}

static void check_create(struct model *m, const struct sim_admin *a)
{
    const struct topic_life *t = life_of(m, a->topic_id);
    if (!t || strcmp(t->name, a->topic) != 0 || t->partitions < a->partitions)
        sim_fail(m->sim, EARLY, "the creation of topic %s was answered, but is not committed", a->topic);
    check_placement(m, a, t);
}

static void check_delete(struct model *m, const struct sim_admin *a, log_offset from)
{
    for (size_t i = 0; i < m->topics_count; i++)
        if (strcmp(m->topics[i].name, a->topic) == 0 && m->topics[i].deleted >= from)
            return;
    sim_fail(m->sim, EARLY, "the deletion of topic %s was answered, but is not committed", a->topic);
}

static void check_partitions(struct model *m, const struct sim_admin *a)
{
    for (size_t i = m->topics_count; i-- > 0;)
        if (strcmp(m->topics[i].name, a->topic) == 0 && m->topics[i].partitions >= a->partitions) {
            check_placement(m, a, &m->topics[i]);
            return;
        }
    sim_fail(m->sim, EARLY, "%d partitions of topic %s were answered, but are not committed", a->partitions,
             a->topic);
}

// The value as of some time since `from`.
static void check_config(struct model *m, const struct sim_admin *a, log_offset from)
{
    struct sim_reference *r = sim_checks_reference(m->sim->checks);
    char name[64];
    int8_t type = a->topic[0] ? CONFIG_RESOURCE_TOPIC : CONFIG_RESOURCE_BROKER;
    (void)snprintf(name, sizeof name, "%s", a->topic);
    if (!a->topic[0] && a->broker >= 0)
        (void)snprintf(name, sizeof name, "%d", a->broker);
    for (size_t i = m->configs_count; i-- > 0 && m->configs[i].offset >= from;) {
        const struct config_event *e = &m->configs[i];
        if (e->type == type && strcmp(e->name, name) == 0 && strcmp(e->key, a->key) == 0 &&
            e->removed == a->remove && (a->remove || strcmp(e->value, a->value) == 0))
            return;
    }
    // It may have been so already. Images since then: of the end of `from`, and the newest.
    for (int i = 0; i < 2; i++) {
        const struct reference_batch *b = sim_reference_ends_at(r, from - 1);
        const struct image *img = i ? sim_reference_image(r) : b ? b->after : NULL;
        struct slice value =
            img ? image_config_value(img, type, slice_str(name), slice_str(a->key)) : SLICE_NULL;
        if (img && (a->remove ? slice_is_null(value) : slice_equal_str(value, a->value)))
            return;
    }
    if (a->remove && (!existed(m, name, from) || !always_there(m, name, from)))
        return; // it went with its topic
    sim_fail(m->sim, EARLY, "config %s=%s of '%s' was answered, but is not committed", a->key,
             a->remove ? "(removed)" : a->value, name);
}

static void check_unregister(struct model *m, const struct sim_admin *a, log_offset from)
{
    for (size_t i = 0; i < m->brokers_count; i++)
        if (m->brokers[i].id == a->broker && m->brokers[i].offset >= from)
            return;
    sim_fail(m->sim, EARLY, "broker %d's being unregistered was answered, but is not committed", a->broker);
}

static void check_success(struct model *m, const struct sim_admin *a, log_offset from)
{
    switch (a->kind) {
    case ADMIN_CREATE:
        check_create(m, a);
        break;
    case ADMIN_DELETE:
        check_delete(m, a, from);
        break;
    case ADMIN_PARTITIONS:
        check_partitions(m, a);
        break;
    case ADMIN_CONFIG:
        check_config(m, a, from);
        break;
    case ADMIN_UNREGISTER:
        check_unregister(m, a, from);
        break;
    default:
        break;
    }
}

// A refusal tells of a state that must have been there.
static void check_refusal(struct model *m, const struct sim_admin *a, int error, log_offset from)
{
    if (error == KE_TOPIC_ALREADY_EXISTS && !existed(m, a->topic, from))
        sim_fail(m->sim, DURABLE, "a client was told that topic %s exists, but none is committed", a->topic);
    bool by_name = a->kind == ADMIN_DELETE || a->kind == ADMIN_PARTITIONS;
    if (error == KE_UNKNOWN_TOPIC_OR_PARTITION && by_name && always_there(m, a->topic, from))
        sim_fail(m->sim, DURABLE, "a client was told that there is no topic %s, but there is", a->topic);
}

static void judge(struct model *m, const struct late *a)
{
    if (a->error == 0)
        check_success(m, &a->admin, a->from);
    else if (a->error > 0)
        check_refusal(m, &a->admin, a->error, a->from);
}

// Where the disk of the node that applied a batch first rots, its bytes are known only when another node has
// applied it: answers that came meanwhile are judged then.
static void judge_late(struct model *m)
{
    size_t kept = 0;
    for (size_t i = 0; i < m->late_count; i++)
        if (sim_reference_end(sim_checks_reference(m->sim->checks)) > m->late[i].committed)
            judge(m, &m->late[i]);
        else
            m->late[kept++] = m->late[i];
    m->late_count = kept;
}

static void look(struct model *m)
{
    struct sim_reference *r = sim_checks_reference(m->sim->checks);
    for (; m->seen < sim_reference_count(r); m->seen++)
        if (!batch_is_control(sim_reference_batch(r, m->seen)->bytes))
            take_batch(m, sim_reference_batch(r, m->seen));
    judge_late(m);
}

static void changed(void *state, struct sim_node *n, unsigned what)
{
    look(state);
}

static void note(void *state, const struct sim_note *n)
{
    struct model *m = state;
    if (n->kind != NOTE_ADMIN_SENT && n->kind != NOTE_ADMIN_ANSWER)
        return;
    const struct sim_admin *a = n->admin;
    if (n->kind == NOTE_ADMIN_SENT) {
        GROW(m->wishes, m->wishes_count, m->wishes_cap);
        m->wishes[m->wishes_count++] =
            (struct wish){.admin = *a, .from = sim_reference_end(sim_checks_reference(m->sim->checks))};
        return;
    }
    for (size_t i = m->wishes_count; i-- > 0;) {
        struct wish *w = &m->wishes[i];
        if (w->admin.number != a->number)
            continue;
        w->answered = true;
        struct late answer = {*a, n->error, w->from,
                              sim_reference_committed(sim_checks_reference(m->sim->checks))};
        GROW(m->late, m->late_count, m->late_cap);
        m->late[m->late_count++] = answer;
        judge_late(m);
        return;
    }
}

struct config_look {
    struct model *m;
    const struct image *img;
};

// Every config that an image has comes from a record since its topic was made, and no later one took it back.
static int check_entries(const struct image_config *c, void *data)
{
    const struct config_look *l = data;
    struct model *m = l->m;
    char name[64];
    if (is_checked_elsewhere(c->type, c->name))
        return 0;
    copy_text(name, c->name);
    if (c->type != CONFIG_RESOURCE_TOPIC && strcmp(name, "recovery") == 0)
        return 0; // written when a quorum is founded, and in no batch
    const struct image_topic *t =
        c->type == CONFIG_RESOURCE_TOPIC ? image_topic_named(l->img, c->name) : NULL;
    const struct topic_life *life = t ? life_of(m, topic_id(t)) : NULL;
    if (c->type == CONFIG_RESOURCE_TOPIC && !life)
        sim_fail(m->sim, DURABLE, "topic %s is gone, but its configs are not", name);
    for (int32_t i = 0; i < c->entries_count; i++) {
        if (slice_equal_str(c->entries[i].key, CLEANUP_PAUSED_KEY))
            continue; // likewise
        const struct config_event *last = NULL;
        for (size_t k = 0; k < m->configs_count; k++) {
            const struct config_event *e = &m->configs[k];
            if (e->type == c->type && strcmp(e->name, name) == 0 &&
                slice_equal_str(c->entries[i].key, e->key))
                last = e;
        }
        if (!last || last->removed || (life && last->offset < life->created) ||
            !slice_equal_str(c->entries[i].value, last->value))
            sim_fail(m->sim, DURABLE, "config " SLICE_FMT "=" SLICE_FMT " of '%s' is there, but the log %s",
                     SLICE_ARG(c->entries[i].key), SLICE_ARG(c->entries[i].value), name,
                     last && last->removed ? "took it back" : "did not set it");
    }
    return 0;
}

// The other way round: what the log has set last is there.
static void check_configs(struct model *m, const struct image *img)
{
    struct config_look l = {m, img};
    (void)image_config_each(img, check_entries, &l);
    for (size_t i = 0; i < m->configs_count; i++) {
        const struct config_event *e = &m->configs[i];
        bool later =
            e->removed || (e->type == CONFIG_RESOURCE_TOPIC && !image_topic_named(img, slice_str(e->name)));
        for (size_t k = i + 1; k < m->configs_count && !later; k++)
            later = m->configs[k].type == e->type && strcmp(m->configs[k].name, e->name) == 0 &&
                    strcmp(m->configs[k].key, e->key) == 0;
        const struct image_topic *t = image_topic_named(img, slice_str(e->name));
        const struct topic_life *life = t ? life_of(m, topic_id(t)) : NULL;
        if (later || (e->type == CONFIG_RESOURCE_TOPIC && (!life || life->created > e->offset)))
            continue;
        if (!slice_equal_str(image_config_value(img, e->type, slice_str(e->name), slice_str(e->key)),
                             e->value))
            sim_fail(m->sim, DURABLE, "config %s=%s of '%s' was set and is gone", e->key, e->value, e->name);
    }
}

// What was told to be there, and was not taken back, is in the newest image: image-equality sees to it that
// every node has that one.
static void at_end(void *state)
{
    struct model *m = state;
    const struct image *img = sim_reference_image(sim_checks_reference(m->sim->checks));
    look(m);
    check_configs(m, img);
    for (size_t i = 0; i < m->topics_count; i++)
        if (m->topics[i].deleted < 0 && !image_topic(img, m->topics[i].id))
            sim_fail(m->sim, DURABLE, "topic %s is gone", m->topics[i].name);
}

const struct sim_checker check_metadata_acked = {
    .name = DURABLE,
    .what = "what the operator was told is committed, and nothing is that nobody asked for",
    .make = make,
    .note = note,
    .changed = changed,
    .at_end = at_end,
    .drop = drop,
};
// The same state: a row of its own, so that the list of checkers is whole.
const struct sim_checker check_no_answer_before_commit = {
    .name = EARLY,
    .what = "when an answer comes, what it tells of is committed",
};
