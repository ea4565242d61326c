// SPDX-License-Identifier: Apache-2.0
// Runs a request under all circumstances, checks the controller's invariant, and remembers the results.
#include "tests/unit/core/search/decisions.h"

#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/base/hmap.h"
#include "core/controller/loss/losses.h"
#include "core/controller/partition_invariant.h"
#include "tests/unit/core/search/real_image.h"

#define NOW_US 1000000000
#define LONG_AGO_US 1

// How far the timers of a comparison of logs have run.
enum waits { WAITS_ALL, WAITS_FOR_RUNNING, WAITS_OVER };

struct circumstances {
    broker_id first; // the preferred replica
    enum waits waits;
    bool has_heard; // the brokers have sent heartbeats to this controller
};

#define DECISIONS_MAX (BROKERS_MAX * 3 * 2) // one for each choice of circumstances

static struct controller controller;
static struct arena scratch; // for one decision
static struct arena kept;    // for the values of `known`
static struct hmap known;    // the hash of metadata and request -> struct decisions

void decisions_start(void)
{
    arena_init(&scratch);
    arena_init(&kept);
    hmap_init(&known, HMAP_U64);
    controller = real_image_start();
    controller.arena = &scratch;
    controller.now = NOW_US;
}

// ---- one decision -----------------------------------------------------------------------------------------
static void set_sessions(const struct metadata *m, const struct request *r, struct circumstances when)
{
    struct controller_sessions *sessions = controller.sessions;
    sessions->repair = false;
    FOR_EACH_BROKER (id) {
        struct controller_session *session = controller_session_of(sessions, id, broker_epoch_now(id));
        session->heard = session->heartbeat = NOW_US;
        session->unfenced = session->answered = when.waits == WAITS_OVER ? LONG_AGO_US : NOW_US;
        session->contacted = when.has_heard;
        session->gone = false;
        session->took_over = m->took_over && id == m->leader ? NOW_US : 0;
        session->took_over_offset = HEARTBEAT_OFFSET + 1;
    }
    log_surveys_clear(&sessions->surveys);
    if (!m->has_survey)
        return;
    struct log_survey *survey =
        log_survey_start(&sessions->surveys, real_image_topic_id(), 0, IMAGE_LEADER_EPOCH,
                         when.waits == WAITS_ALL ? NOW_US : LONG_AGO_US);
    FOR_EACH_BROKER (id) {
        struct log_answer answer = real_image_answer(id, m->notes[id].answer, r->record_epochs);
        if (m->notes[id].answer.source != ANSWER_NONE)
            log_survey_put(survey, &answer);
    }
}

// The requests of one state follow each other, so the last images are worth keeping.
static const struct image *image_of(const struct metadata *m, broker_id first)
{
    static struct metadata sources[BROKERS_MAX];
    static struct image *images[BROKERS_MAX];
    if (images[first] == NULL || memcmp(&sources[first], m, sizeof *m) != 0) {
        image_unref(images[first]);
        images[first] = real_image_build(m, first, &scratch);
        sources[first] = *m;
    }
    return images[first];
}

static bool lists_loss(const struct record_list *records)
{
    struct record_loss loss;
    for (uint32_t i = 0; i < records->count; i++)
        if (records->items[i].type == METADATA_CONFIG &&
            loss_of_record(&records->items[i].body.config, &loss))
            return true;
    return false;
}

static struct decision decide(const struct metadata *m, const struct request *r, struct circumstances when)
{
    const struct image *before = image_of(m, when.first);
    struct controller c = controller;
    c.image = before;
    c.next_offset = image_offset(before) + 1;
    set_sessions(m, r, when);
    struct record_list records;
    record_list_init(&records, &scratch);
    int16_t error = request_run(&c, r, when.first, &records);

    struct image *after = real_image_replay(before, &records);
    partition_invariant_check(before, after, &records);
    c.image = after;
    const struct image_partition *p = image_partition(after, real_image_topic_id(), 0);
    struct decision d = {.metadata = real_image_read(&c),
                         .new_epochs = (uint8_t)(p->epoch - IMAGE_LEADER_EPOCH),
                         .changes_partition = p->partition_epoch != IMAGE_PARTITION_EPOCH,
                         .lists_loss = lists_loss(&records),
                         .error = (uint8_t)error};
    FOR_EACH_BROKER (id) {
        bool is_new = r->kind == REQUEST_DESCRIBE_LOG && r->broker == id;
        if (d.metadata.notes[id].answer.source != ANSWER_NONE)
            d.metadata.notes[id].answer.log = is_new ? r->answer.log : m->notes[id].answer.log;
    }
    image_unref(after);
    arena_reset(&scratch);
    return d;
}

// ---- all circumstances ------------------------------------------------------------------------------------
struct distinct {
    size_t count;
    struct decision items[DECISIONS_MAX];
};

static void add_distinct(struct distinct *all, const struct decision *d)
{
    for (size_t i = 0; i < all->count; i++)
        if (memcmp(&all->items[i], d, sizeof *d) == 0)
            return;
    all->items[all->count++] = *d;
}

static broker_set running_after(const struct metadata *m, const struct request *r)
{
    broker_set running = set_minus(set_of_all(), m->fenced);
    if (r->kind == REQUEST_UNFENCE)
        return running | set_of(r->broker);
    if (r->kind == REQUEST_REGISTER || r->kind == REQUEST_EXPIRE_SESSION || r->kind == REQUEST_SHUT_DOWN)
        return set_minus(running, set_of(r->broker));
    return running;
}

// The order of the replicas only chooses among running candidates, so each of those comes first once. It has
// played no part if the leader stays, unless it gets a successor.
static void decide_in_each_order(const struct metadata *m, const struct request *r, struct circumstances when,
                                 struct distinct *all)
{
    broker_set running = running_after(m, r);
    bool names_successor = r->kind == REQUEST_ELECT_PREFERRED ||
                           (bound.planned && (m->removing != 0 || r->kind == REQUEST_MOVE));
    FOR_EACH_BROKER (first) {
        if (running != 0 && !set_has(running, first))
            continue;
        when.first = first;
        struct decision d = decide(m, r, when);
        add_distinct(all, &d);
        if (running == 0 || (!names_successor && m->leader != NOBODY && d.metadata.leader == m->leader))
            return;
    }
}

// A wait that ends before another request is as good as one that ends at the tick after it. Only a
// registration asks who has been heard, to decide whether the leader stays.
static struct decisions *decide_in_each_way(const struct metadata *m, const struct request *r)
{
    bool ticks = m->has_survey && (r->kind == REQUEST_TICK || r->kind == REQUEST_LAST_TICK);
    enum waits least = ticks && r->kind == REQUEST_LAST_TICK ? WAITS_OVER : WAITS_ALL;
    enum waits most = ticks ? WAITS_OVER : WAITS_ALL;
    struct distinct all = {0};
    for (enum waits waits = least; waits <= most; waits++)
        decide_in_each_order(m, r, (struct circumstances){.waits = waits, .has_heard = true}, &all);
    if (r->kind == REQUEST_REGISTER && m->leader != NOBODY)
        decide_in_each_order(m, r, (struct circumstances){.waits = WAITS_ALL, .has_heard = false}, &all);
    struct decisions *result = arena_alloc(&kept, sizeof *result + all.count * sizeof *all.items);
    result->count = all.count;
    memcpy(result->items, all.items, all.count * sizeof *all.items);
    return result;
}

// The controller compares the epochs of the records in the answers only with each other.
static void rank_described_records(const struct state *s, struct request *r)
{
    bool is_described[RECORDS_MAX] = {false};
    for (broker_id id = 0; id <= bound.brokers; id++) {
        const struct log_copy *log = id < bound.brokers ? &s->metadata.notes[id].answer.log : &r->answer.log;
        for (int i = 0; i < log->end; i++)
            is_described[log->records[i]] = true;
    }
    for (int i = 0; i < RECORDS_MAX; i++)
        for (int k = 0; k < RECORDS_MAX; k++)
            if (is_described[i] && is_described[k] && s->record_epochs[k] < s->record_epochs[i])
                r->record_epochs[i]++;
}

const struct decisions *decisions_of(const struct state *s, struct request r)
{
    if (s->metadata.has_survey)
        rank_described_records(s, &r);
    struct {
        struct metadata metadata;
        struct request request;
    } question = {s->metadata, r};
    uint64_t key = hash_bytes(&question, sizeof question);
    struct decisions *result = hmap_get_u64(&known, key);
    if (result == NULL) {
        result = decide_in_each_way(&s->metadata, &r);
        (void)hmap_put_u64(&known, key, result);
    }
    return result;
}
