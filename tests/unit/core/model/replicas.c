// SPDX-License-Identifier: Apache-2.0
// The life of one partition's replicas, and what no message between them may lead to.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "core/base/mem.h"
#include "core/metadata/min_isr.h"
#include "storage/file_cache.h"
#include "tests/unit/core/model/replicas.h"

static uint64_t pick(struct replicas *r, uint64_t below)
{
    return lm_random(r->run, below);
}

static const struct image_partition *partition_in(const struct image *img)
{
    return topic_partition(image_topic_named(img, SLICE_LIT("t")), 0);
}

const struct image_partition *replicas_newest(const struct replicas *r)
{
    return partition_in(r->k.img);
}

struct replica *replicas_leader(struct replicas *r)
{
    broker_id leader = replicas_newest(r)->leader;
    return leader > 0 && r->all[leader - 1].p ? &r->all[leader - 1] : NULL;
}

log_offset replica_read(const struct replica *n, uint32_t sums[REPLICAS_RECORDS_MAX],
                        leader_epoch epochs[REPLICAS_RECORDS_MAX])
{
    log_offset at = 0, end = plog_end_offset(n->log);
    assert_true(end <= REPLICAS_RECORDS_MAX);
    while (at < end) {
        struct plog_read_args args = {.offset = at, .bound = end, .max_bytes = 1 << 20, .min_one = true};
        struct plog_range range;
        assert_int_equal(plog_read(n->log, &args, &range, NULL), 0);
        uint8_t *bytes = malloc(range.len);
        assert_int_equal(plog_range_copy(&range, bytes), 0);
        for (struct batch_iter it = batch_iter_of(slice_of(bytes, range.len)); batch_iter_next(&it);)
            for (at = batch_base_offset(it.batch); at < batch_next_offset(it.batch); at++) {
                sums[at] = batch_crc(it.batch);
                if (epochs)
                    epochs[at] = batch_leader_epoch(it.batch);
            }
        free(bytes);
        plog_range_release(&range);
    }
    return end;
}

log_offset replica_sums(const struct replica *n, uint32_t sums[REPLICAS_RECORDS_MAX])
{
    return replica_read(n, sums, NULL);
}

// ---- metadata -------------------------------------------------------------------------------------------
static void publish(struct replicas *r)
{
    if (r->images_count > 0 && image_offset(r->images[r->images_count - 1]) == image_offset(r->k.img))
        return;
    assert_true(r->images_count < REPLICAS_IMAGES_MAX);
    r->images[r->images_count++] = image_ref(r->k.img);
    const struct image_partition *p = replicas_newest(r);
    r->led_last = p->leader > 0 ? p->leader : r->led_last;
    lm_note(r->run, "image %u: leader %d, epoch %d, partition epoch %d, ISR", r->images_count - 1, p->leader,
            p->epoch, p->partition_epoch);
    for (int32_t i = 0; i < p->isr_count; i++)
        lm_outcome(r->run, " %d", partition_isr(p)[i]);
    for (int32_t i = 0; i < p->elr_count; i++)
        lm_outcome(r->run, " (%d)", partition_elr(p)[i]);
}

static void apply(struct replicas *r, struct replica *n, const struct partition_assignment *a)
{
    static const char *const said[] = {"nothing new", "it leads", "it follows", "another ISR"};
    lm_outcome(r->run, " %s", said[partition_apply(n->p, a, r->now, &r->woken)]);
}

static void propose(struct replicas *r, struct replica *n);

void replica_hear(struct replicas *r, struct replica *n, unsigned image)
{
    const struct image_partition *p = partition_in(r->images[image]);
    struct partition_assignment a = {.leader = p->leader,
                                     .epoch = p->epoch,
                                     .partition_epoch = p->partition_epoch,
                                     .recovering = p->recovery == RECOVERY_RECOVERING,
                                     .replicas = partition_replicas(p),
                                     .replicas_count = p->replicas_count,
                                     .uncounted = min_isr_uncounted_of(r->images[image], p),
                                     .isr = partition_isr(p),
                                     .isr_count = p->isr_count};
    n->heard = image;
    lm_note(r->run, "broker %d hears of image %u:", n->id, image);
    apply(r, n, &a);
    enum isr_change before = n->p->state.isr_change;
    partition_set_brokers(n->p, r->images[image], r->now, &r->woken);
    if (n->p->state.isr_change != before)
        propose(r, n);
}

void replica_beat(struct replicas *r, struct replica *n)
{
    if (image_broker_active(image_broker(r->k.img, n->id)) || image_offset(r->images[n->heard]) < n->epoch)
        return;
    lm_note(r->run, "broker %d beats", n->id);
    (void)cluster_beat(&r->k, n->id, false, false);
    publish(r);
}

void replica_fence(struct replicas *r, struct replica *n)
{
    lm_note(r->run, "broker %d is fenced", n->id);
    cluster_gone(&r->k, n->id);
    publish(r);
}

// ---- ISR ------------------------------------------------------------------------------------------------
static void post(struct replicas *r, struct replica_message *m)
{
    bool fetch = m->kind == REPLICA_FETCH || m->kind == REPLICA_FETCHED;
    m->slow = pick(r, 10) == 0;
    if (r->flying_count < (fetch ? REPLICAS_FETCHES_MAX : REPLICAS_FLYING_MAX))
        r->flying[r->flying_count++] = *m;
}

static void propose(struct replicas *r, struct replica *n)
{
    const struct partition_state *s = &n->p->state;
    struct isr_member isr[REPLICAS_MAX + 1];
    int32_t count = partition_state_proposed_isr(s, n->epoch, isr);
    struct replica_message m = {
        .kind = REPLICA_PROPOSAL, .replica = n, .epoch = n->epoch, .number = ++n->proposals};
    struct kp_alter_partition_request_broker_state *members =
        arena_zalloc(&r->k.arena, (size_t)count * sizeof *members);
    lm_note(r->run, "broker %d proposes the ISR", n->id);
    for (int32_t i = 0; i < count; i++) {
        members[i] = (struct kp_alter_partition_request_broker_state){isr[i].id, isr[i].epoch, {0}};
        lm_outcome(r->run, " %d", isr[i].id);
    }
    kp_alter_partition_request_partition_data_init(&m.proposal);
    m.proposal.leader_epoch = s->epoch;
    m.proposal.partition_epoch = s->partition_epoch;
    m.proposal.new_isr_with_epochs = members;
    m.proposal.new_isr_with_epochs_count = count;
    post(r, &m);
}

static void expand(struct replicas *r, struct replica *n, const struct replica *by)
{
    static uint32_t ours[REPLICAS_RECORDS_MAX], theirs[REPLICAS_RECORDS_MAX];
    struct partition_state *s = &n->p->state;
    propose(r, n);
    // Where it has started again since the leader's image, the controller refuses.
    bool known = image_broker(r->images[n->heard], by->id)->epoch == by->epoch;
    log_offset end = replica_sums(by, theirs);
    (void)replica_sums(n, ours);
    LM_CHECK(r->run, "only-who-has-all-is-proposed",
             !known || (end >= s->high_watermark &&
                        memcmp(ours, theirs, (size_t)s->high_watermark * sizeof *ours) == 0),
             "broker %d has %lld records, but not all below %lld", by->id, (long long)end,
             (long long)s->high_watermark);
}

void replica_review_isr(struct replicas *r, struct replica *n)
{
    enum isr_change before = n->p->state.isr_change;
    partition_review_isr(n->p, r->now, &r->woken);
    if (n->p->state.isr_change != before)
        propose(r, n);
}

// A controller that was deposed some images ago gets it as well: it decides nothing on what it has not seen.
static void ask_deposed(struct replicas *r, const struct kp_alter_partition_request *in)
{
    unsigned ago = 2 + r->images_count % 5;
    struct kp_alter_partition_response out;
    struct image *newest = r->k.img;
    if (r->images_count < ago)
        return;
    r->k.img = r->images[r->images_count - ago];
    controller_alter_partition(cluster_op(&r->k), in, 3, &out, &r->k.records);
    const struct image_partition *p = replicas_newest(r);
    const struct kp_alter_partition_request_partition_data *asked = in->topics[0].partitions;
    bool later = asked->leader_epoch > p->epoch || asked->partition_epoch > p->partition_epoch;
    LM_CHECK(r->run, "the-deposed-decide-nothing",
             !later || out.error_code != KE_NONE ||
                 out.topics[0].partitions[0].error_code == KE_NOT_CONTROLLER,
             "a controller at partition epoch %d answers %d to a leader that is at %d", p->partition_epoch,
             out.topics[0].partitions[0].error_code, asked->partition_epoch);
    r->k.img = newest;
}

static void decide(struct replicas *r, struct replica_message *m)
{
    struct kp_alter_partition_request in;
    struct kp_alter_partition_request_topic_data topic;
    struct kp_alter_partition_response out;
    kp_alter_partition_request_init(&in);
    kp_alter_partition_request_topic_data_init(&topic);
    in.broker_id = m->replica->id;
    in.broker_epoch = m->epoch;
    in.topics = &topic;
    in.topics_count = 1;
    topic.topic_id = topic_id(image_topic_named(r->k.img, SLICE_LIT("t")));
    topic.partitions = &m->proposal;
    topic.partitions_count = 1;
    ask_deposed(r, &in);
    controller_alter_partition(cluster_op(&r->k), &in, 3, &out, &r->k.records);
    cluster_commit(&r->k);
    if (out.error_code == KE_NONE) { // else its process is gone
        m->kind = REPLICA_DECISION;
        m->decision = out.topics[0].partitions[0];
        lm_outcome(r->run, " error %d", m->decision.error_code);
        post(r, m);
    }
    publish(r);
}

static void take_decision(struct replicas *r, struct replica *n, const struct replica_message *m)
{
    if (partition_state_outcome(m->decision.error_code) == ISR_OUTCOME_REFUSED && m->number == n->proposals)
        partition_isr_refused(n->p, m->proposal.partition_epoch, r->now, &r->woken);
}

// ---- fetching -------------------------------------------------------------------------------------------
void replica_fetch(struct replicas *r, struct replica *n)
{
    const struct partition_state *s = &n->p->state;
    if (s->role != REPLICA_FOLLOWER || s->leader < 1 || s->leader == n->id)
        return;
    if (n->waits && pick(r, 10)) // not long enough yet
        return;
    n->waits = true;
    struct replica *leader = &r->all[s->leader - 1];
    struct replica_message m = {
        .kind = REPLICA_FETCH, .replica = leader, .epoch = leader->epoch, .number = ++n->fetches};
    n->at.epoch = s->epoch;
    assert_int_equal(partition_follow_position(n->p, &n->at, NULL), FOLLOW_READY);
    m.fetch.offset = n->at.log_end;
    m.fetch.current_epoch = n->at.epoch;
    m.fetch.last_epoch = n->at.last_epoch;
    m.fetch.max_bytes = pick(r, r->bytes);
    m.fetch.min_one = true;
    m.fetch.reader = READER_FOLLOWER;
    m.fetch.replica = n->id;
    m.fetch.replica_epoch = n->epoch;
    lm_note(r->run, "broker %d (%lld) fetches at %lld, behind epoch %d, from %d in epoch %d", n->id,
            (long long)n->epoch, (long long)s->log_end, m.fetch.last_epoch, s->leader, s->epoch);
    post(r, &m);
}

static void serve(struct replicas *r, struct replica *n, struct replica_message *m)
{
    struct replica *by = &r->all[m->fetch.replica - 1];
    enum isr_change before = n->p->state.isr_change;
    struct plog_verified verified = {0};
    struct partition_read_args args = m->fetch;
    args.verified = &verified;
    partition_read(n->p, &args, r->now, &m->read, &r->woken);
    while (m->read.cold) {
        partition_read_ahead(n->p, args.max_bytes, false, r->now, &m->read, &verified);
        plog_range_release(&m->read.range);
        partition_read(n->p, &args, r->now, &m->read, &r->woken);
    }
    plog_verified_release(&verified);
    lm_outcome(r->run, " error %d, high watermark %lld", m->read.error, (long long)m->read.high_watermark);
    if (m->read.range.len > 0) {
        uint8_t *bytes = arena_alloc(&r->k.arena, m->read.range.len);
        assert_int_equal(plog_range_copy(&m->read.range, bytes), 0);
        m->bytes = slice_of(bytes, m->read.range.len);
    }
    plog_range_release(&m->read.range);
    m->kind = REPLICA_FETCHED;
    m->replica = by;
    m->epoch = m->fetch.replica_epoch;
    post(r, m);
    if (n->p->state.isr_change != before)
        expand(r, n, by);
}

static void take_fetched(struct replicas *r, struct replica *n, const struct replica_message *m)
{
    const struct partition_state *s = &n->p->state;
    if (!n->waits || m->number != n->fetches)
        return;
    n->waits = false;
    struct follower_response response = {.error = m->read.error,
                                         .high_watermark = m->read.high_watermark,
                                         .log_start = m->read.log_start,
                                         .diverging_epoch = m->read.diverging_epoch,
                                         .diverging_end = m->read.diverging_end,
                                         .records = m->bytes};
    struct errmsg why = {""};
    struct follower_action action = follower_on_fetch(&n->at, &response, &why);
    LM_CHECK(r->run, "followers-are-told-where-to-cut", action.step != FOLLOWER_ASK_END,
             "broker %d is only told that %lld is out of range", n->id, (long long)m->fetch.offset);
    if (m->read.error != KE_NONE)
        return;
    log_offset committed = s->high_watermark;
    LM_CHECK(r->run, "what-is-fetched-goes-on",
             action.step == FOLLOWER_APPEND || action.step == FOLLOWER_TRUNCATE,
             "broker %d fetched at %lld behind epoch %d: %s", n->id, (long long)m->fetch.offset,
             m->fetch.last_epoch, why.text);
    assert_int_not_equal(partition_follow_blocking(n->p, &n->at, &action, r->now, &r->woken, NULL),
                         FOLLOW_FAILED);
    LM_CHECK(r->run, "only-the-uncommitted-is-cut", s->log_end >= committed,
             "broker %d cuts at %lld, its high watermark was %lld", n->id, (long long)s->log_end,
             (long long)committed);
    lm_outcome(r->run, " has %lld of %lld", (long long)s->log_end, (long long)s->high_watermark);
}

// ---- messages -------------------------------------------------------------------------------------------
static void deliver(struct replicas *r, unsigned i, bool again)
{
    static const char *const what[] = {"a fetch for", "what was fetched for", "a proposal of",
                                       "a decision for"};
    struct replica_message m = r->flying[i];
    r->flying[i].slow = true;
    if (!again || m.kind == REPLICA_PROPOSAL)
        r->flying[i] = r->flying[--r->flying_count];
    if (m.kind != REPLICA_PROPOSAL && (!m.replica->p || m.replica->epoch != m.epoch))
        return; // its process is gone
    lm_note(r->run, "%s broker %d comes%s:", what[m.kind], m.replica->id, again ? ", and will again" : "");
    switch (m.kind) {
    case REPLICA_FETCH:
        serve(r, m.replica, &m);
        break;
    case REPLICA_FETCHED:
        take_fetched(r, m.replica, &m);
        break;
    case REPLICA_PROPOSAL:
        decide(r, &m);
        break;
    case REPLICA_DECISION:
        take_decision(r, m.replica, &m);
    }
}

void replicas_deliver(struct replicas *r)
{
    for (int tries = 0; tries < 4 && r->flying_count > 0; tries++) {
        unsigned i = (unsigned)pick(r, r->flying_count);
        if (r->flying[i].slow && pick(r, r->slow))
            continue;
        deliver(r, i, pick(r, 5) == 0);
        return;
    }
}

void replicas_deliver_all(struct replicas *r)
{
    while (r->flying_count > 0)
        deliver(r, 0, false);
}

// ---- processes ------------------------------------------------------------------------------------------
void replica_end(struct replicas *r, struct replica *n)
{
    lm_note(r->run, "broker %d is killed", n->id);
    for (unsigned i = 0; i < r->flying_count; i++) // what it has sent comes late
        r->flying[i].slow = r->flying[i].slow || r->flying[i].fetch.replica == n->id;
    n->p->log = NULL;
    partition_unref(n->p);
    n->p = NULL;
}

static bool in_elr(const struct image_partition *p, broker_id id)
{
    for (int32_t i = 0; i < p->elr_count; i++)
        if (partition_elr(p)[i] == id)
            return true;
    return false;
}

void replica_start(struct replicas *r, struct replica *n)
{
    struct kp_broker_registration_request *in =
        cluster_registration(&r->k, n->id, 1000 + ++r->processes, NULL);
    const struct image_partition *p = replicas_newest(r);
    bool alone = p->isr_count + p->elr_count == (partition_in_isr(p, n->id) || in_elr(p, n->id));
    // A clean stop can be shown with ELR. One that cannot is waited for only if it led last.
    bool clean = r->elr && ((alone && n->id != r->led_last) || pick(r, 2));
    log_offset end = plog_end_offset(n->log), mark = plog_high_watermark(n->log);
    if (!clean && !alone && pick(r, 2))
        end -= (log_offset)pick(r, (uint64_t)(end < 6 || pick(r, 2) ? end : 6) + 1);
    assert_int_equal(plog_truncate_to(n->log, end, NULL), 0);
    plog_set_high_watermark(n->log, (log_offset)pick(r, (uint64_t)(mark < end ? mark : end) + 1));
    in->previous_broker_epoch = clean ? n->epoch : -1;
    assert_int_equal(cluster_register(&r->k, in), KE_NONE);
    n->epoch = image_broker(r->k.img, n->id)->epoch;
    lm_note(r->run, "broker %d starts%s with epoch %lld and a log of %lld", n->id,
            clean ? " after a clean stop" : "", (long long)n->epoch, (long long)end);
    publish(r);
    n->waits = false;
    n->p = partition_new(NULL, topic_id(image_topic_named(r->k.img, SLICE_LIT("t"))), 0, n->id, n->log,
                         r->rules);
    replica_hear(r, n, r->images_count - 1);
}

static struct topic_rules *rules_with(int32_t min_isr)
{
    struct log_config c;
    log_config_defaults(&c);
    struct topic_rules *rules = mem_zalloc(sizeof *rules);
    atomic_init(&rules->refs, 1);
    rules->log = log_config_new(&c);
    rules->min_isr = min_isr;
    return rules;
}

void replicas_start(struct replicas *r, struct lm_run *run, unsigned count, int32_t min_isr)
{
    static const broker_id ids[REPLICAS_MAX] = {1, 2, 3, 4, 5};
    r->run = run;
    r->count = count;
    r->now = 1000000;
    r->rules = rules_with(min_isr);
    r->disk = vfs_faulty_new(1);
    r->files = file_cache_new(16);
    struct log_dir_options opts = {.fs = vfs_faulty_fs(r->disk), .path = "/d", .files = r->files};
    assert_int_equal(log_dir_open(&opts, &r->dir, NULL), 0);
    cluster_init(&r->k);
    r->k.opts.min_insync_replicas = min_isr;
    if (r->elr)
        cluster_feature(&r->k, "eligible.leader.replicas.version", 1);
    cluster_brokers(&r->k, 1, (broker_id)count);
    cluster_create_on(&r->k, "t", ids, (int32_t)count);
    for (unsigned i = 0; i < count; i++) {
        struct replica *n = &r->all[i];
        struct plog_open_args args = {.topic = arena_printf(&r->k.arena, "of%u", i + 1),
                                      .topic_id = uuid_number(1),
                                      .config = r->rules->log,
                                      .intact_below = -1};
        assert_int_equal(plog_open(r->dir, &args, &n->log, NULL), 0);
        n->id = ids[i];
        n->epoch = image_broker(r->k.img, n->id)->epoch;
        replica_start(r, n);
        replica_beat(r, n);
    }
}

void replicas_stop(struct replicas *r)
{
    for (unsigned i = 0; i < r->count; i++) {
        if (r->all[i].p)
            replica_end(r, &r->all[i]);
        plog_drop(r->all[i].log);
    }
    for (unsigned i = 0; i < r->images_count; i++)
        image_unref(r->images[i]);
    cluster_fini(&r->k);
    topic_rules_unref(r->rules);
    (void)log_dir_close(r->dir, -1, NULL);
    file_cache_free(r->files);
    vfs_faulty_free(r->disk);
}
