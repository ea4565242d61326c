// SPDX-License-Identifier: Apache-2.0
// Builds images from records, on top of a cluster of the controller's test fixture.
#include "tests/unit/core/search/real_image.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "core/base/assert.h"
#include "core/controller/controller_priv.h"
#include "core/controller/loss/lost_logs.h"
#include "core/controller/predecessor.h"
#include "core/metadata/min_isr.h"
#include "core/metadata/successor.h"
#include "tests/unit/core/controller/cluster.h"

static struct cluster cluster;
static const struct image_topic *topic;
static struct metadata_record registration_records[BROKERS_MAX];
static const struct kp_broker_registration_request *registration_requests[BROKERS_MAX];

struct image *real_image_replay(const struct image *before, const struct record_list *records)
{
    struct image_builder *builder = image_builder_create(before);
    for (uint32_t i = 0; i < records->count; i++) {
        struct errmsg why;
        if (image_replay(builder, &records->items[i], image_offset(before) + 1 + i, 1, &why) != 0) {
            fprintf(stderr, "a record cannot be replayed: %s\n", why.text);
            UNREACHABLE("the controller and the search write valid records");
        }
    }
    return image_builder_finish(builder);
}

static const struct image *image_with_brokers(broker_set fenced, broker_set starting)
{
    static struct image *images[1 << BROKERS_MAX][1 << BROKERS_MAX];
    if (images[fenced][starting] != NULL)
        return images[fenced][starting];
    struct record_list records;
    record_list_init(&records, &cluster.arena);
    FOR_EACH_BROKER (id) {
        struct metadata_record *r =
            record_list_add(&records, METADATA_REGISTER_BROKER, registration_records[id].version);
        *r = registration_records[id];
        r->body.register_broker.broker_epoch = broker_epoch_now(id);
        r->body.register_broker.fenced = set_has(fenced, id);
        if (set_has(fenced, id))
            fence_reason_write(set_has(starting, id) ? FENCE_RESTARTED : FENCE_SESSION_EXPIRED,
                               &r->body.register_broker.unknown_tags, &cluster.arena);
    }
    images[fenced][starting] = real_image_replay(cluster.img, &records);
    return images[fenced][starting];
}

static void find_that_no_file_has_a_minimum(struct cluster *k)
{
    struct record_list records;
    record_list_init(&records, &k->arena);
    k->opts.min_insync_replicas = 0;
    struct controller c = k->c;
    c.image = k->img;
    controller_follow_min_isr(&c, &records);
    k->img = real_image_replay(c.image, &records);
    image_unref(c.image);
    MUST(min_isr_goes_by_factor(k->img));
}

struct controller real_image_start(void)
{
    struct cluster *k = &cluster;
    cluster_init(k);
    k->opts.recovery_wait_ms = 30000;
    k->opts.local_broker = uuid_number(INCARNATION);
    cluster_feature(k, FEATURE_ELR, !bound.without_elr);
    if (!bound.by_factor)
        cluster_set_config(k, CONFIG_RESOURCE_BROKER, "", "min.insync.replicas", "1");
    FOR_EACH_BROKER (id) {
        assert_int_equal(cluster_register(k, cluster_registration(k, id, 100 + (uint64_t)id, NULL)), KE_NONE);
        registration_records[id] = k->records.items[k->records.count - 1];
        registration_requests[id] = cluster_registration(k, id, INCARNATION, NULL);
        (void)cluster_beat(k, id, false, false);
    }
    if (bound.by_factor)
        find_that_no_file_has_a_minimum(k);
    cluster_create_on(k, TOPIC_NAME, (int32_t[]){0, 1, 2}, 3);
    struct image_builder *builder = image_builder_create(k->img);
    image_replay_offset(builder, HEARTBEAT_OFFSET, 1);
    image_unref(k->img);
    k->img = image_builder_finish(builder);
    topic = image_topic_named(k->img, SLICE_LIT(TOPIC_NAME));
    struct controller c = k->c;
    c.image = NULL;
    return c;
}

struct uuid real_image_topic_id(void)
{
    return topic_id(topic);
}

const struct kp_broker_registration_request *real_image_registration(broker_id id)
{
    return registration_requests[id];
}

// ---- from the search --------------------------------------------------------------------------------------
static broker_id *list_of(broker_set set, broker_id first, int32_t *count, struct arena *arena)
{
    broker_id *ids = arena_alloc(arena, BROKERS_MAX * sizeof *ids);
    *count = set_to_list(set, first, ids);
    return ids;
}

static void write_partition(const struct metadata *m, broker_id first, struct kp_partition_record *p,
                            struct arena *arena)
{
    p->topic_id = topic_id(topic);
    p->partition_id = 0;
    p->leader = m->leader;
    p->leader_epoch = IMAGE_LEADER_EPOCH;
    p->partition_epoch = IMAGE_PARTITION_EPOCH;
    p->leader_recovery_state = m->recovering ? RECOVERY_RECOVERING : RECOVERY_RECOVERED;
    p->replicas = list_of(m->replicas, first, &p->replicas_count, arena);
    p->adding_replicas = list_of(m->adding, first, &p->adding_replicas_count, arena);
    p->removing_replicas = list_of(m->removing, first, &p->removing_replicas_count, arena);
    p->isr = list_of(m->isr, first, &p->isr_count, arena);
    p->eligible_leader_replicas = list_of(m->elr, first, &p->eligible_leader_replicas_count, arena);
    p->last_known_elr = list_of(set_of(m->last_leader), first, &p->last_known_elr_count, arena);
    if (m->successor != 0)
        successor_add(&p->unknown_tags, set_only(m->successor), arena);
    p->directories = arena_alloc(arena, BROKERS_MAX * sizeof *p->directories);
    p->directories_count = p->replicas_count;
    for (int32_t i = 0; i < p->replicas_count; i++)
        p->directories[i] = registration_requests[p->replicas[i]]->log_dirs[0];
}

static void write_marks(const struct metadata *m, struct record_list *records)
{
    FOR_EACH_BROKER (id) {
        const struct replica_notes *n = &m->notes[id];
        if (n->mark != LOG_MARK_NONE)
            log_mark_set(records, topic, 0, id, n->mark, IMAGE_LEADER_EPOCH);
        if (n->former_end != 0)
            lost_log_set_reported(records, topic, 0, id, log_loss_decode(former_end_offset(n->former_end)),
                                  IMAGE_LEADER_EPOCH);
        if (set_has(m->unconfirmed, id))
            log_mark_unconfirmed(records, topic, 0, id, true);
    }
    if (m->uncompared)
        log_mark_uncompared(records, topic, 0, IMAGE_LEADER_EPOCH);
}

struct image *real_image_build(const struct metadata *m, broker_id first, struct arena *arena)
{
    struct record_list records;
    record_list_init(&records, arena);
    write_partition(m, first, &record_list_add(&records, METADATA_PARTITION, 2)->body.partition, arena);
    config_record_add(&records, CONFIG_RESOURCE_TOPIC, SLICE_LIT(TOPIC_NAME),
                      SLICE_LIT("min.insync.replicas"), min_isr_text(m->min_isr));
    write_marks(m, &records);
    return real_image_replay(image_with_brokers(m->fenced, m->starting), &records);
}

struct log_answer real_image_answer(broker_id id, struct answer a, const uint8_t record_epochs[RECORDS_MAX])
{
    bool is_stale = a.source == ANSWER_OF_EARLIER_PROCESS;
    struct log_answer out = {.broker = id,
                             .registration = is_stale ? broker_epoch_before(id) : broker_epoch_now(id),
                             .end = a.log.end,
                             .high_watermark = a.high_watermark,
                             .loss = log_loss_decode(former_end_offset(a.former_end))};
    for (int offset = a.log.end - 1; offset >= 0; offset--) {
        leader_epoch epoch = record_epochs[a.log.records[offset]];
        if (out.epochs_count == 0 || out.epochs[out.epochs_count - 1].epoch != epoch)
            out.epochs[out.epochs_count++].epoch = epoch;
        out.epochs[out.epochs_count - 1].start = offset;
    }
    return out;
}

// ---- back to the search -----------------------------------------------------------------------------------
static uint8_t read_former_end(log_offset offset)
{
    return offset > RECORDS_MAX ? END_UNKNOWN : (uint8_t)offset;
}

static struct answer read_answer(const struct log_answer *a, const struct image_broker *broker)
{
    if (a == NULL || (a->registration != broker->epoch && !bound.stale_answers))
        return (struct answer){.source = ANSWER_NONE};
    return (struct answer){.source = a->registration == broker->epoch ? ANSWER_OF_THIS_PROCESS
                                                                      : ANSWER_OF_EARLIER_PROCESS,
                           .high_watermark = (uint8_t)a->high_watermark,
                           .former_end = read_former_end(log_loss_encode(a->loss))};
}

struct metadata real_image_read(const struct controller *c)
{
    const struct image *image = c->image;
    const struct image_topic *t = image_topic(image, topic_id(topic));
    const struct image_partition *p = topic_partition(t, 0);
    const struct log_survey *survey =
        p->leader == LEADER_NONE ? log_survey_find(&c->sessions->surveys, topic_id(t), 0, p->epoch) : NULL;
    MUST(p->last_elr_count <= 1);
    struct metadata m = {.leader = (int8_t)p->leader,
                         .last_leader = p->last_elr_count > 0 ? (int8_t)partition_last_elr(p)[0] : NOBODY,
                         .replicas = set_of_list(partition_replicas(p), p->replicas_count),
                         .adding = set_of_list(partition_adding(p), p->adding_count),
                         .removing = set_of_list(partition_removing(p), p->removing_count),
                         .isr = set_of_list(partition_isr(p), p->isr_count),
                         .elr = set_of_list(partition_elr(p), p->elr_count),
                         .recovering = p->recovery == RECOVERY_RECOVERING,
                         .uncompared = logs_are_uncompared(image, t, 0),
                         .has_survey = survey != NULL,
                         .min_isr = (int8_t)controller__min_isr(c, t),
                         .uncounted = (uint8_t)min_isr_uncounted_of(image, p)};
    FOR_EACH_BROKER (id) {
        const struct image_broker *broker = image_broker(image, id);
        if (!image_broker_active(broker))
            m.fenced |= set_of(id);
        if (bound.without_elr && broker_was_never_unfenced(broker))
            m.starting |= set_of(id);
        if (log_is_unconfirmed(image, t, 0, id))
            m.unconfirmed |= set_of(id);
        m.notes[id] = (struct replica_notes){
            .mark = (uint8_t)log_mark_of(image, t, 0, id),
            .former_end = read_former_end(log_loss_encode(lost_log_reported(image, t, 0, id))),
            .answer = read_answer(survey ? log_survey_answer(survey, id) : NULL, broker)};
    }
    if (bound.planned && m.leader != NOBODY) {
        m.successor = set_of(partition_successor(p));
        m.took_over =
            controller_session_of(c->sessions, m.leader, image_broker(image, m.leader)->epoch)->took_over !=
            0;
    }
    return m;
}
