// SPDX-License-Identifier: Apache-2.0
// The operator who deletes a topic by mistake and undoes that, and deleted-topic-comes-back.
//
// It writes to a topic of its own, has it deleted every few seconds, and reads all acknowledged batches again
// and again. Those are owed at their offsets until the controller lists a loss or rules the undo out, and
// either needs an excuse. The topic is then created anew.
#include <stdlib.h>
#include "core/controller/undo/controller_history.h"
#include "core/controller/undo/kept_topic.h"
#include "core/controller/loss/losses.h"
#include "core/protocol/gen/alter_history_request.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/fetch_request.h"
#include "core/protocol/gen/fetch_response.h"
#include "core/protocol/gen/produce_request.h"
#include "core/protocol/gen/produce_response.h"
#include "core/record/builder.h"
#include "tests/sim/check/ledger.h"
#include "tests/sim/check/reference.h"
#include "tests/sim/cluster/replica.h"
#include "tests/sim/load/load_priv.h"
#include "tests/sim/load/undo_user.h"

#define CHECKER "deleted-topic-comes-back"
#define PARTITIONS 2
#define BATCHES_MAX 400 // of a partition
#define VALUE_BYTES 200
#define ANSWER_MS 3000
#define FULL_BYTES (32 << 20) // with more free, the few bytes of these topics stay on any disk
#define RETRY_MS 5000         // of a creation or deletion

struct acked_batch {
    log_offset offset;
    uint32_t crc;
};

struct owed_partition {
    struct acked_batch batches[BATCHES_MAX];
    unsigned count, served;
    uint32_t holders;      // at the last deletion, as bits by broker id
    uint32_t first_isr;    // of the present topic
    uint32_t provers;      // holders that were unharmed when they opened their log of it
    unsigned first_count;  // of its batches
    int64_t possible_loss; // the id of a loss that was listed although a holder must have those; 0 none
    bool is_lossy;         // a loss was listed
};

struct undo_user {
    struct client *client;
    struct sim *sim;
    size_t seen;          // committed batches that were looked at
    struct uuid topic_id; // the newest
    unsigned line;        // counts the topics that were created empty
    struct owed_partition owed[PARTITIONS];
    bool is_synced; // each write of this line so far
    bool exists;
    log_offset event; // of the last deletion, until its undo has ended; -1 none
    uint64_t looked_ms;
    uint32_t was_hit;         // brokers whose disk was full or met another fault since, as bits by id
    uint32_t is_hit;          // the same at the last look
    uint32_t was_unpowered;   // those that have had a power cut, in the whole run
    uint32_t lacked_files;    // likewise for descriptors, without which a kept log gets no note
    uint32_t was_down;        // brokers that were down or have started anew since
    uint32_t is_unregistered; // at the last look; such a process has no replicas yet, so it counts as down
    uint64_t lives[REPLICA_SET_IDS]; // of each broker at the last look
    uint64_t next_ms;                // of the next creation, deletion or undo
    bool last_pass;

    bool asking;
    unsigned asked_line;
    int32_t partition;
    uint32_t crc;
};

bool sim_undo_lacks_room(const struct sim_node *n)
{
    uint64_t available = 0, total = 0;
    struct vfs *fs = vfs_faulty_fs(world_host_disk(n->host));
    return fs->ops->space(fs, "/", &available, &total) != 0 || available < FULL_BYTES;
}

bool sim_undo_is_synced(const struct sim *s, const struct image *image, const char *topic)
{
    if (s->plan->syncs)
        return sim_topic_syncs(s, topic);
    return slice_equal_str(
        image_config_value(image, CONFIG_RESOURCE_TOPIC, slice_str(topic), SLICE_LIT("flush.messages")), "1");
}

// ---- what is committed ------------------------------------------------------------------------------------
// The brokers that may have lost some of the topic's files, as bits by id.
static uint32_t hit_brokers(const struct undo_user *u)
{
    struct sim_ledger *l = sim_checks_ledger(u->sim->checks);
    uint32_t hit = u->was_hit;
    for (size_t i = 0; i < sim_ledger_count(l); i++)
        for (broker_id id = 0;
             id < REPLICA_SET_IDS && strcmp(sim_ledger_at(l, i)->topic, PLAN_UNDO_TOPIC_NAME) == 0; id++)
            hit |= (uint32_t)(sim_ledger_at(l, i)->replicas.of[id].damage != DAMAGE_NONE) << id;
    return hit;
}

// The brokers that a fault has met between two looks, as bits by id.
struct recent_faults {
    uint32_t hit, down;
};

static struct recent_faults see_faults(struct undo_user *u)
{
    const struct image *image = sim_reference_image(sim_checks_reference(u->sim->checks));
    struct recent_faults recent = {.hit = u->is_hit, .down = u->is_unregistered};
    u->is_hit = u->is_unregistered = 0;
    for (unsigned i = 0; i < sim_cluster_count(u->sim->cluster); i++) {
        const struct sim_node *n = sim_cluster_node(u->sim->cluster, i);
        if (n->id >= REPLICA_SET_IDS || n->superseded)
            continue;
        u->is_hit |= (uint32_t)(sim_undo_lacks_room(n) || n->harmed_until_ms > u->looked_ms ||
                                (!u->is_synced && n->unpowered_until_ms > u->looked_ms))
                     << n->id;
        u->was_unpowered |= (uint32_t)(n->unpowered_until_ms > 0) << n->id;
        u->lacked_files |= (uint32_t)n->has_lacked_files << n->id;
        recent.down |= (uint32_t)(!n->running || !sim_node_is_up(n) || n->life != u->lives[n->id]) << n->id;
        u->is_unregistered |= (uint32_t)!sim_node_is_registered(n, image ? image_broker(image, n->id) : NULL)
                              << n->id;
        u->lives[n->id] = n->life;
    }
    u->looked_ms = client_now_ms(u->client);
    recent.hit |= u->is_hit;
    recent.down |= u->is_unregistered;
    u->was_hit |= recent.hit;
    u->was_down |= recent.down;
    return recent;
}

static void see_deletion(struct undo_user *u, struct recent_faults recent, const struct image *image,
                         struct arena *arena)
{
    bool cut_an_undo = u->event >= 0;
    u->event = -1;
    if (!cut_an_undo) {
        u->was_hit = recent.hit;
        u->was_down = recent.down;
    }
    int32_t count = 0;
    const struct event *events = events_list(image, arena, &count);
    for (int32_t i = 0; i < count; i++)
        if (events[i].type == EVENT_TOPIC_DELETED && uuid_equal(events[i].topic_id, u->topic_id))
            u->event = events[i].id;
    if (u->event < 0)
        sim_fail(u->sim, CHECKER, "the deletion has no event");
    const struct kept_partition *kept = kept_partitions_read(image, u->event, arena, &count);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        u->owed[i].holders = u->owed[i].provers = 0;
        for (int32_t k = 0; i < count && k < kept[i].holders.count; k++)
            u->owed[i].holders |= 1U << kept[i].holders.ids[k];
    }
}

static void see_creation(struct undo_user *u, const struct image *image, struct uuid id)
{
    struct topic_origin origin;
    if (!topic_origin_find(image, id, &origin) || origin.event != u->event) {
        memset(u->owed, 0, sizeof u->owed);
        u->line++;
        u->is_synced = true;
        u->event = -1;
    }
    u->topic_id = id;
    for (int i = 0; i < PARTITIONS; i++) {
        const struct image_partition *p = image_partition(image, id, i);
        u->owed[i].served = u->owed[i].first_isr = 0;
        u->owed[i].first_count = u->owed[i].count;
        u->owed[i].possible_loss = 0;
        for (int32_t k = 0; p && k < p->isr_count; k++)
            u->owed[i].first_isr |= 1U << partition_isr(p)[k];
    }
}

static void see_openers(struct undo_user *u)
{
    for (unsigned i = 0; u->exists && u->event >= 0 && i < sim_cluster_count(u->sim->cluster); i++) {
        struct sim_node *n = sim_cluster_node(u->sim->cluster, i);
        for (partition_id index = 0; n->id < REPLICA_SET_IDS && index < PARTITIONS; index++) {
            const struct partition *p = sim_node_replica(n, u->topic_id, index);
            u->owed[index].provers |=
                ((uint32_t)(p != NULL) << n->id) & u->owed[index].holders & ~hit_brokers(u);
        }
    }
}

static enum excuse excuse_of(const struct undo_user *u, partition_id index)
{
    const struct owed_partition *p = &u->owed[index];
    uint32_t unharmed = p->holders & ~hit_brokers(u);
    if (unharmed == 0)
        return EXCUSE_KEPT_COPIES_LOST;
    if ((unharmed & ~(p->count == 0 ? u->was_down : 0)) == 0)
        return EXCUSE_NOTHING_TO_KEEP;
    return p->is_lossy ? EXCUSE_UNDO_MEETS_LOSS : EXCUSE_NONE;
}

// An election that does not wait for the unharmed holders keeps the cause that had left it without a leader.
static bool is_forced(const struct undo_user *u, const struct image *image, const struct record_loss *loss)
{
    uint32_t unharmed = u->owed[loss->partition].holders & ~hit_brokers(u), active = 0;
    for (broker_id id = 0; id < REPLICA_SET_IDS; id++)
        active |= (uint32_t)image_broker_active(image_broker(image, id)) << id;
    return slice_equal_str(loss->cause, LOSS_UNCLEAN_ELECTION) || (unharmed != 0 && (unharmed & active) == 0);
}

// A loss that begins behind all that the undo has brought back says nothing of those records.
static bool spares_kept_records(const struct owed_partition *p, const struct record_loss *loss)
{
    return p->first_count > 0 && loss->from > p->batches[p->first_count - 1].offset;
}

static bool is_false_alarm(struct undo_user *u, const struct record_loss *loss)
{
    const struct owed_partition *p = &u->owed[loss->partition];
    return (p->first_isr & ~hit_brokers(u) & ~(u->was_unpowered & u->was_down) & ~u->lacked_files) == 0 &&
           sim_excused(u->sim, EXCUSE_FALSE_ALARM);
}

static void see_losses(struct undo_user *u, const struct image *image, struct arena *arena)
{
    int32_t count = 0;
    const struct record_loss *losses = losses_list(image, arena, &count);
    for (const struct record_loss *loss = losses; loss < losses + count; loss++) {
        if (!uuid_equal(loss->topic_id, u->topic_id) || u->owed[loss->partition].is_lossy)
            continue;
        struct owed_partition *p = &u->owed[loss->partition];
        if (loss->id == p->possible_loss)
            continue;
        if (!is_forced(u, image, loss) && u->event >= 0 && excuse_of(u, loss->partition) == EXCUSE_NONE &&
            (spares_kept_records(p, loss) || is_false_alarm(u, loss))) {
            p->possible_loss = loss->id;
            p->count = p->first_count; // later ones are loss-is-listed's
            p->served = 0;
            continue;
        }
        // loss-is-listed judges those that come after the undo.
        if (u->event >= 0 && !sim_excused(u->sim, is_forced(u, image, loss) ? EXCUSE_UNDO_MEETS_LOSS
                                                                            : excuse_of(u, loss->partition)))
            sim_fail(u->sim, CHECKER,
                     "partition %d is listed for " SLICE_FMT
                     ", but has an unharmed holder: holders %#x, first ISR %#x, hit %#x, down %#x",
                     loss->partition, SLICE_ARG(loss->cause), p->holders, p->first_isr, hit_brokers(u),
                     u->was_down);
        u->owed[loss->partition].is_lossy = true;
    }
}

static bool is_lossy(const struct undo_user *u)
{
    bool any = false;
    for (int i = 0; i < PARTITIONS; i++)
        any |= u->owed[i].is_lossy;
    return any;
}

void sim_undo_ended_early(struct sim *s, const char *checker, log_offset event)
{
    if (s->clock_set_ms == 0 && !plan_has_event(s->plan, PLAN_CLOCK_WRONG))
        sim_fail(s, checker, "event %lld has ended before its time", (long long)event);
    sim_count(s, SUBJECT_UNDOS, EXCUSE_ENTRY_ENDS_EARLY, 1);
}

// An undo that has created its topic ends as gone with a listed loss, and any other without a holder.
static void judge_end(struct undo_user *u, const struct image *image, const struct event *e)
{
    enum excuse any = EXCUSE_NONE;
    bool is_listed = false;
    for (partition_id i = 0; i < PARTITIONS; i++)
        is_listed |= u->owed[i].is_lossy || u->owed[i].possible_loss != 0;
    for (partition_id i = 0; i < PARTITIONS; i++) {
        // Once the log is open, a fault excuses only what is listed as lost.
        enum excuse own = u->owed[i].provers != 0 && !u->owed[i].is_lossy ? EXCUSE_NONE : excuse_of(u, i);
        any = any != EXCUSE_NONE ? any : own;
        if (e->state == EVENT_GONE && !is_listed && !sim_excused(u->sim, own))
            sim_fail(u->sim, CHECKER, "partition %d has an unharmed holder, but event %lld says: " SLICE_FMT,
                     i, (long long)e->id, SLICE_ARG(event_detail(image, e->id, KEPT_GONE_KEY)));
    }
    sim_count(u->sim, SUBJECT_UNDOS, any == EXCUSE_NONE && is_listed ? EXCUSE_FALSE_ALARM : any, 1);
}

static void see_event(struct undo_user *u, const struct image *image)
{
    struct event e;
    bool exists = event_find(image, u->event, &e);
    if (exists && e.state != EVENT_GONE && e.state != EVENT_UNDONE)
        return;
    if (exists)
        judge_end(u, image, &e);
    else
        sim_undo_ended_early(u->sim, CHECKER, u->event);
    sim_trace(u->sim, "undo", "event %lld is %s with %u and %u batches", (long long)u->event,
              exists ? event_state_name(e.state) : "over", u->owed[0].count, u->owed[1].count);
    u->event = -1;
}

static void look(struct undo_user *u)
{
    struct sim_reference *r = sim_checks_reference(u->sim->checks);
    struct recent_faults recent = see_faults(u);
    see_openers(u);
    for (; u->seen < sim_reference_count(r); u->seen++) {
        const struct image *image = sim_reference_batch(r, u->seen)->after;
        const struct image_topic *t = image_topic_named(image, SLICE_LIT(PLAN_UNDO_TOPIC_NAME));
        struct arena arena;
        arena_init(&arena);
        if (u->exists && !image_topic(image, u->topic_id))
            see_deletion(u, recent, image, &arena);
        if (t && !uuid_equal(topic_id(t), u->topic_id))
            see_creation(u, image, topic_id(t));
        if (u->exists != (t != NULL))
            u->next_ms = client_now_ms(u->client) +
                         client_between(u->client, 0, 1U << client_between(u->client, 8, 13));
        u->exists = t != NULL;
        u->is_synced &= !t || sim_undo_is_synced(u->sim, image, PLAN_UNDO_TOPIC_NAME);
        see_losses(u, image, &arena);
        if (u->event >= 0)
            see_event(u, image);
        arena_fini(&arena);
    }
}

// ---- requests ---------------------------------------------------------------------------------------------
static void ask(struct undo_user *u, unsigned node, int16_t api, int16_t version, const void *body,
                void (*done)(void *data, enum wire_outcome outcome, const void *answer))
{
    u->asking = true;
    u->asked_line = u->line;
    wire_send(&u->client->wire, &(struct wire_request){.node = node,
                                                       .api = api,
                                                       .version = version,
                                                       .body = body,
                                                       .timeout_ms = ANSWER_MS,
                                                       .done = done,
                                                       .data = u});
}

// NULL if the answer proves nothing.
static struct owed_partition *answered(struct undo_user *u, int error)
{
    u->asking = false;
    look(u);
    if (error != KE_NONE)
        topics_refresh_soon(&u->client->topics);
    struct owed_partition *p = &u->owed[u->partition];
    return error == KE_NONE && u->asked_line == u->line && !p->is_lossy ? p : NULL;
}

static void on_produced(void *data, enum wire_outcome outcome, const void *answer)
{
    struct undo_user *u = data;
    const struct kp_produce_response *a = answer;
    const struct kp_produce_response_partition_produce_response *r =
        outcome == WIRE_ANSWERED ? a->responses[0].partition_responses : NULL;
    struct owed_partition *p = answered(u, r ? r->error_code : KE_NETWORK_EXCEPTION);
    if (!p || !r)
        return;
    if (p->count > 0 && r->base_offset <= p->batches[p->count - 1].offset)
        sim_fail(u->sim, CHECKER, "partition %d gave out offset %lld again", u->partition,
                 (long long)r->base_offset);
    p->batches[p->count++] = (struct acked_batch){r->base_offset, u->crc};
}

static void produce(struct undo_user *u, unsigned leader)
{
    uint8_t value[VALUE_BYTES];
    for (size_t i = 0; i < sizeof value; i++)
        value[i] = (uint8_t)client_random(u->client);
    struct builder_options options = BUILDER_OPTIONS_DEFAULT;
    struct builder b;
    builder_init(&b, &options);
    builder_append(&b, world_host_wall(u->client->host), SLICE_NULL, slice_of(value, sizeof value), NULL, 0);
    struct kp_produce_request_partition_produce_data part = {.index = u->partition};
    int err = builder_finish(&b, &part.records.bytes, NULL);
    MUST(err == 0);
    u->crc = batch_crc(part.records.bytes.data);
    struct kp_produce_request_topic_produce_data t = {.name = slice_str(PLAN_UNDO_TOPIC_NAME),
                                                      .topic_id = u->topic_id,
                                                      .partition_data = &part,
                                                      .partition_data_count = 1};
    struct kp_produce_request q = {
        .acks = -1, .timeout_ms = ANSWER_MS / 2, .topic_data = &t, .topic_data_count = 1};
    ask(u, leader, KP_API_PRODUCE, 13, &q, on_produced);
    builder_fini(&b);
}

// A batch that is not owed is one whose outcome the client has not learned.
static void on_fetched(void *data, enum wire_outcome outcome, const void *answer)
{
    struct undo_user *u = data;
    const struct kp_fetch_response *a = answer;
    const struct kp_fetch_response_partition_data *d =
        outcome == WIRE_ANSWERED && a->responses_count == 1 ? a->responses[0].partitions : NULL;
    unsigned from = u->owed[u->partition].served;
    struct uuid asked = u->topic_id;
    struct owed_partition *p = answered(u, d ? d->error_code : KE_NETWORK_EXCEPTION);
    if (!p || !d || p->served != from || !uuid_equal(asked, u->topic_id))
        return;
    for (struct batch_iter it = batch_iter_of(d->records.bytes);
         p->served < p->count && batch_iter_next(&it);) {
        const struct acked_batch *owed = &p->batches[p->served];
        if (batch_base_offset(it.batch) < owed->offset)
            continue;
        if (batch_base_offset(it.batch) != owed->offset || batch_crc(it.batch) != owed->crc)
            sim_fail(u->sim, CHECKER, "partition %d lacks the batch that was acknowledged at offset %lld",
                     u->partition, (long long)owed->offset);
        p->served++;
    }
}

static void fetch(struct undo_user *u, unsigned leader, leader_epoch epoch)
{
    const struct owed_partition *p = &u->owed[u->partition];
    struct kp_fetch_request_fetch_partition part;
    kp_fetch_request_fetch_partition_init(&part);
    part.partition = u->partition;
    part.current_leader_epoch = epoch;
    part.fetch_offset = p->batches[p->served].offset;
    part.partition_max_bytes = 1 << 16;
    struct kp_fetch_request_fetch_topic t = {
        .topic_id = u->topic_id, .partitions = &part, .partitions_count = 1};
    struct kp_fetch_request q;
    kp_fetch_request_init(&q);
    q.topics = &t;
    q.topics_count = 1;
    ask(u, leader, KP_API_FETCH, 16, &q, on_fetched);
}

static void on_undo(void *data, enum wire_outcome outcome, const void *answer)
{
    ((struct undo_user *)data)->asking = false;
}

// ---- the client -------------------------------------------------------------------------------------------
static void operate(struct undo_user *u, enum plan_kind kind)
{
    u->next_ms = client_now_ms(u->client) + RETRY_MS;
    operator_event(u->client->load->operator_client,
                   &(struct plan_event){.kind = kind, .a = PLAN_UNDO_TOPIC, .b = PARTITIONS});
}

static void use_topic(struct undo_user *u)
{
    struct client *c = u->client;
    leader_epoch epoch = -1;
    u->partition = (int32_t)client_between(c, 0, PARTITIONS - 1);
    const struct owed_partition *p = &u->owed[u->partition];
    int leader = topics_leader(&c->topics, u->topic_id, u->partition, &epoch);
    if (leader < 0)
        topics_refresh_soon(&c->topics);
    else if (!c->stopped && p->count < BATCHES_MAX && client_chance(c, 70))
        produce(u, (unsigned)leader);
    else if (p->served < p->count && !p->is_lossy)
        fetch(u, (unsigned)leader, epoch);
}

static bool awaits_undo(const struct undo_user *u)
{
    return u->event >= 0 && (u->exists || !is_lossy(u));
}

static uint64_t tick(struct client *c)
{
    struct undo_user *u = c->state;
    look(u);
    bool is_time = client_now_ms(c) >= u->next_ms;
    if (is_time && !u->sim->calm && (u->exists || !awaits_undo(u)))
        operate(u, u->exists ? PLAN_TOPIC_DELETE : PLAN_TOPIC_CREATE);
    if (u->asking)
        return client_pause(c);
    for (int i = 0; c->stopped && !u->last_pass && i < PARTITIONS; i++)
        u->owed[i].served = 0;
    u->last_pass = c->stopped;
    if (u->exists) {
        use_topic(u);
    } else if (is_time && awaits_undo(u)) {
        u->next_ms = client_now_ms(c) + client_between(c, 100, 1000);
        ask(u, topics_any_broker(&c->topics), KP_API_ALTER_HISTORY, 0,
            &(struct kp_alter_history_request){.id = u->event, .action = HISTORY_UNDO}, on_undo);
    }
    return client_pause(c);
}

static bool idle(const struct client *c)
{
    const struct undo_user *u = c->state;
    bool has_read = true;
    for (int i = 0; u->exists && i < PARTITIONS; i++)
        has_read &= u->owed[i].is_lossy || u->owed[i].served == u->owed[i].count;
    return u->last_pass && !u->asking && !awaits_undo(u) && has_read;
}

bool sim_load_awaits_undo(const struct sim_load *l)
{
    for (unsigned i = 0; i < l->count; i++)
        if (l->clients[i]->type == &undo_user_type)
            return awaits_undo(l->clients[i]->state);
    return false;
}

static void *make(struct client *c)
{
    struct undo_user *u = calloc(1, sizeof *u);
    MUST(u != NULL);
    u->client = c;
    u->sim = c->load->sim;
    u->event = -1;
    return u;
}

static void drop(struct client *c)
{
    free(c->state);
}

const struct client_type undo_user_type = {
    .name = "user of a deleted topic", .make = make, .tick = tick, .idle = idle, .drop = drop};
