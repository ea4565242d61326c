// SPDX-License-Identifier: Apache-2.0
// Judges the quorum and each partition by what a power cut, or the loss of one node or machine, would do.
#include "core/controller/moves/drain.h"
#include "core/health/survival_priv.h"

#include <stdio.h>

#include "core/config/check.h"
#include "core/controller/default_factor.h"
#include "core/controller/file_counts.h"
#include "core/metadata/cluster_defaults.h"
#include "core/metadata/min_isr.h"
#include "core/metadata/release.h"
#include "core/metadata/topic_name.h"

const char *failure_name(enum failure failure)
{
    static const char *const names[FAILURES] = {"power_cut", "node_loss", "machine_loss"};
    return names[failure];
}

const char *survival_state_name(enum survival_state state)
{
    static const char *const names[SURVIVAL_STATES] = {"unknown", "yes",      "partly",
                                                       "growing", "degraded", "no"};
    return names[state];
}

static void tally_topic(struct topic_tally *tally, const struct image_topic *t)
{
    if (tally->count < SURVIVAL_NAMES_MAX)
        tally->names[tally->count] = topic_name(t);
    tally->count++;
}

// ---- a power cut ----------------------------------------------------------------------------------------

// What a topic, or a broker for its topics, says about syncing. Only the broker has its file, so the rule of
// core/config/resolve.c is applied here to what the broker has registered.
struct flush_keys {
    bool has_count, count_is_one; // flush.messages
    bool has_time;                // flush.ms
    bool syncs_by_default;        // of a broker: its release does
};

static struct flush_keys flush_keys_of(struct slice count, struct slice time)
{
    int64_t messages;
    return (struct flush_keys){.has_count = !slice_is_null(count),
                               .count_is_one =
                                   count.len > 0 && config_read_long(count, &messages) && messages == 1,
                               .has_time = !slice_is_null(time)};
}

static struct slice broker_value(const struct image *image, const struct image_broker *b, const char *key)
{
    char id[16];
    (void)snprintf(id, sizeof id, "%d", b->id);
    struct slice value = image_config_value(image, CONFIG_RESOURCE_BROKER, slice_str(id), slice_str(key));
    if (slice_is_null(value))
        value = image_config_value(image, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), slice_str(key));
    return slice_is_null(value) ? broker_applied_default(image, b, topic_default_named(slice_str(key))).value
                                : value;
}

static struct flush_keys flush_keys_of_broker(const struct image *image, const struct image_broker *b)
{
    struct flush_keys keys = flush_keys_of(broker_value(image, b, "log.flush.interval.messages"),
                                           broker_value(image, b, "log.flush.interval.ms"));
    keys.syncs_by_default = release_is_current(release_of_broker(b));
    return keys;
}

static struct flush_keys flush_keys_of_topic(const struct image *image, const struct image_topic *t)
{
    return flush_keys_of(
        image_config_value(image, CONFIG_RESOURCE_TOPIC, topic_name(t), SLICE_LIT("flush.messages")),
        image_config_value(image, CONFIG_RESOURCE_TOPIC, topic_name(t), SLICE_LIT("flush.ms")));
}

static bool syncs_each_write(struct flush_keys topic, struct flush_keys broker)
{
    if (topic.has_count || broker.has_count)
        return topic.has_count ? topic.count_is_one : broker.count_is_one;
    return broker.syncs_by_default && !topic.has_time && !broker.has_time;
}

// A broker syncs these whatever their keys say, if it syncs any topic (core/server/partition/topic_rules.c).
static bool keeps_up_with_synced_topics(const struct image *image, const struct image_topic *t)
{
    return slice_equal_str(topic_name(t), TOPIC_TRANSACTION_STATE) ||
           (slice_equal_str(topic_name(t), TOPIC_CONSUMER_OFFSETS) &&
            image_topic_named(image, SLICE_LIT(TOPIC_TRANSACTION_STATE)));
}

static bool has_topic_with_own_sync(const struct image *image)
{
    for (const struct image_topic *t = NULL; (t = image_topic_next(image, t));)
        if (flush_keys_of_topic(image, t).count_is_one)
            return true;
    return false;
}

// Any replica may be the one that leads after the power cut, so all have to sync.
static bool is_synced(const struct image *image, const struct image_topic *t, const struct machines *m,
                      const struct flush_keys *brokers)
{
    struct flush_keys own = flush_keys_of_topic(image, t);
    bool keeps_up = keeps_up_with_synced_topics(image, t);
    bool is_forced = keeps_up && has_topic_with_own_sync(image);
    for (partition_id index = 0; index < topic_partition_count(t); index++) {
        const struct image_partition *p = topic_partition(t, index);
        for (int32_t i = 0; p && i < p->replicas_count; i++) {
            int32_t node = machines_find_broker(m, partition_replicas(p)[i]);
            if (node < 0 || syncs_each_write(own, brokers[node]))
                continue;
            if (!keeps_up || !brokers[node].syncs_by_default ||
                !(is_forced || syncs_each_write((struct flush_keys){0}, brokers[node])))
                return false;
        }
    }
    return true;
}

static void judge_power_cut(struct survival_facts *f, const struct image *image, struct arena *arena)
{
    const struct machines *m = &f->machines;
    struct flush_keys *brokers = arena_alloc(arena, ((size_t)m->brokers_count + 1) * sizeof *brokers);
    bool syncs_new_topic = true;
    for (int32_t i = 0; i < m->brokers_count; i++) {
        brokers[i] = flush_keys_of_broker(image, m->nodes[i].broker);
        syncs_new_topic &= syncs_each_write((struct flush_keys){0}, brokers[i]);
        f->has_unknown_files |= broker_runs_kafka(m->nodes[i].broker);
    }
    for (const struct image_topic *t = NULL; (t = image_topic_next(image, t));)
        if (!is_synced(image, t, m, brokers))
            tally_topic(&f->unsynced, t);
    if (f->topics_count == 0)
        f->power_cut = syncs_new_topic ? SURVIVAL_YES : SURVIVAL_NO;
    else if (f->unsynced.count == 0)
        f->power_cut = SURVIVAL_YES;
    else
        f->power_cut = f->unsynced.count < f->topics_count ? SURVIVAL_PARTLY : SURVIVAL_NO;
}

// ---- the loss of a node or a machine --------------------------------------------------------------------

struct loss_trial {
    const struct image *image;
    const struct machines *machines;
    struct full_dirs full;
    bool of_machine; // else of a node
    int32_t file_min_isr;
    int32_t staying_brokers; // see is_leaving
    int32_t *members;        // the indexes of the nodes that have been added since the last count
    int32_t members_count;
    int32_t *in_unit; // for each unit; all zero between counts
};

// `node` may be -1, for a broker that is not registered.
static void add_member(struct loss_trial *l, int32_t node)
{
    if (node >= 0)
        l->members[l->members_count++] = node;
}

// How many of the members are left after the worst loss of one unit. Forgets the members.
static int32_t count_survivors(struct loss_trial *l)
{
    int32_t count = l->members_count, most = 0;
    for (int32_t i = 0; i < count; i++) {
        int32_t *unit = &l->members[i];
        *unit = l->of_machine ? l->machines->nodes[*unit].machine : *unit;
        if (++l->in_unit[*unit] > most)
            most = l->in_unit[*unit];
    }
    while (l->members_count > 0)
        l->in_unit[l->members[--l->members_count]] = 0;
    return count - most;
}

static int32_t surviving_voters(struct loss_trial *l, struct broker_list missing)
{
    for (int32_t i = 0; i < l->machines->nodes_count; i++)
        if (l->machines->nodes[i].is_voter && !broker_list_has(missing, l->machines->nodes[i].id))
            add_member(l, i);
    return count_survivors(l);
}

static enum margin margin_of_quorum(struct loss_trial *l, struct survival_voters voters)
{
    int32_t majority = (voters.all.count / 2) + 1;
    if (surviving_voters(l, (struct broker_list){0}) < majority)
        return MARGIN_NEVER;
    return surviving_voters(l, voters.missing) < majority ? MARGIN_USED_UP : MARGIN_LEFT;
}

// A drained broker that holds nothing is about to leave. Nothing waits for it, and its stop costs no margin.
static bool is_leaving(const struct image *image, broker_id id)
{
    return drain__marked(image, id) && image_set_count(image, IMAGE_SET_REPLICA, id) == 0;
}

static enum margin margin_of_brokers(struct loss_trial *l)
{
    for (int32_t i = 0; i < l->machines->brokers_count; i++)
        if (!is_leaving(l->image, l->machines->nodes[i].id))
            add_member(l, i);
    if (count_survivors(l) == 0)
        return MARGIN_NEVER;
    for (int32_t i = 0; i < l->machines->brokers_count; i++)
        if (image_broker_active(l->machines->nodes[i].broker) &&
            !is_leaving(l->image, l->machines->nodes[i].id))
            add_member(l, i);
    return count_survivors(l) == 0 ? MARGIN_USED_UP : MARGIN_LEFT;
}

// Such a replica stays in sync for as long as nothing is written, and then cannot take its share.
static bool is_on_full_disk(struct full_dirs full, const struct image_partition *p, broker_id id)
{
    for (int32_t i = 0; i < full.count; i++)
        if (uuid_equal(full.ids[i], partition_directory_of(p, id)))
            return true;
    return false;
}

// A broker that has left may still be listed in an ISR.
static int32_t surviving_isr(struct loss_trial *l, const struct image_partition *p)
{
    for (int32_t i = 0; i < p->isr_count; i++) {
        broker_id id = partition_isr(p)[i];
        int32_t node = machines_find_broker(l->machines, id);
        if (node >= 0 &&
            image_broker_serves(l->machines->nodes[node].broker, partition_directory_of(p, id)) &&
            !is_on_full_disk(l->full, p, id))
            add_member(l, node);
    }
    return count_survivors(l);
}

// If all were in sync, apart from those that a move is adding. The replica of a broker that has been
// unregistered is missing, and was not left out by choice. So it counts as if it had a machine of its own.
static int32_t surviving_replicas(struct loss_trial *l, const struct image_partition *p)
{
    int32_t replicas = 0;
    for (int32_t i = 0; i < p->replicas_count; i++) {
        if (broker_list_has(PARTITION_LIST(p, adding), partition_replicas(p)[i]))
            continue;
        replicas++;
        add_member(l, machines_find_broker(l->machines, partition_replicas(p)[i]));
    }
    int32_t registered = l->members_count;
    return registered > 0 ? count_survivors(l) + replicas - registered : replicas - 1;
}

struct partition_outlook {
    enum survival_state state; // SURVIVAL_PARTLY if its own layout excludes survival
    enum topic_risk risk;      // unless it survives
};

static struct partition_outlook outlook_of(struct loss_trial *l, const struct image_topic *t,
                                           const struct image_partition *p, int32_t configured)
{
    int32_t min_isr = min_isr_effective_of(l->image, p, configured), in_sync = surviving_isr(l, p);
    if (in_sync >= min_isr)
        return (struct partition_outlook){.state = SURVIVAL_YES};
    if (surviving_replicas(l, p) >= min_isr)
        return (struct partition_outlook){SURVIVAL_DEGRADED,
                                          in_sync == 0 ? RISK_LAST_COPY : RISK_WRITES_STOP};
    int32_t factor = p->replicas_count - p->adding_count;
    if (factor < FULL_FACTOR && factor < l->staying_brokers && topic_follows_cluster(l->image, topic_id(t)))
        return (struct partition_outlook){SURVIVAL_GROWING, RISK_GROWING};
    if (factor <= 1)
        return (struct partition_outlook){SURVIVAL_PARTLY, RISK_ONE_REPLICA};
    if (factor > min_isr)
        return (struct partition_outlook){SURVIVAL_PARTLY, RISK_SHARED_MACHINE};
    return (struct partition_outlook){SURVIVAL_PARTLY, in_sync == 0 ? RISK_LAST_COPY : RISK_NO_SPARE_REPLICA};
}

// Returns whether the topic's own layout excludes survival.
static bool judge_topic(struct loss_trial *l, const struct image_topic *t, struct loss_facts *out)
{
    int32_t configured = min_isr_configured(l->image, t, l->file_min_isr);
    bool has[RISKS] = {0}, is_at_risk = false, is_excluded = false;
    for (partition_id index = 0; index < topic_partition_count(t); index++) {
        const struct image_partition *p = topic_partition(t, index);
        if (!p)
            continue;
        struct partition_outlook outlook = outlook_of(l, t, p, configured);
        if (outlook.state == SURVIVAL_YES)
            continue;
        has[outlook.risk] = is_at_risk = true;
        is_excluded |= outlook.state == SURVIVAL_PARTLY;
        out->state = outlook.state > out->state ? outlook.state : out->state;
    }
    for (int risk = 0; risk < RISKS; risk++)
        if (has[risk])
            tally_topic(&out->topics[risk], t);
    out->topics_at_risk += is_at_risk;
    return is_excluded;
}

// One scratch topic with a single replica must not hide that all the others have lost their margin. So a
// chosen layout outranks a degraded state only if it is that of the nodes, or of every topic.
static struct loss_facts judge_loss(struct loss_trial *l, const struct survival_facts *f)
{
    struct loss_facts out = {.state = SURVIVAL_YES, .quorum = margin_of_quorum(l, f->voters)};
    out.brokers = margin_of_brokers(l);
    int64_t excluded = 0;
    for (const struct image_topic *t = NULL; (t = image_topic_next(l->image, t));)
        excluded += judge_topic(l, t, &out);
    if (out.quorum == MARGIN_NEVER || out.brokers == MARGIN_NEVER ||
        (excluded > 0 && excluded == f->topics_count))
        out.state = SURVIVAL_NO;
    else if (out.quorum == MARGIN_USED_UP || out.brokers == MARGIN_USED_UP)
        out.state = SURVIVAL_DEGRADED;
    return out;
}

static void judge_losses(struct survival_facts *f, const struct image *image, int32_t file_min_isr,
                         struct arena *arena)
{
    size_t nodes = (size_t)f->machines.nodes_count;
    struct loss_trial l = {.image = image,
                           .machines = &f->machines,
                           .full = f->full,
                           .file_min_isr = file_min_isr,
                           .members = arena_alloc(arena, (nodes + IMAGE_REPLICAS_MAX) * sizeof *l.members),
                           .in_unit = arena_zalloc(arena, (nodes + 1) * sizeof *l.in_unit)};
    for (int32_t i = 0; i < f->machines.brokers_count; i++)
        l.staying_brokers += !is_leaving(image, f->machines.nodes[i].id);
    f->staying_brokers = l.staying_brokers;
    f->node_loss = judge_loss(&l, f);
    l.of_machine = true;
    f->machine_loss = f->machines.count < f->machines.nodes_count ? judge_loss(&l, f) : f->node_loss;
}

// ---- writes ---------------------------------------------------------------------------------------------

static void judge_writes(struct survival_facts *f, const struct image *image, const struct image_topic *t,
                         int32_t configured)
{
    int64_t refusing = 0;
    bool acknowledges_alone = false;
    for (partition_id index = 0; index < topic_partition_count(t); index++) {
        const struct image_partition *p = topic_partition(t, index);
        if (!p)
            continue;
        int32_t min_isr = min_isr_effective_of(image, p, configured);
        int32_t writable = 0;
        for (int32_t i = 0; i < p->isr_count; i++)
            writable += !is_on_full_disk(f->full, p, partition_isr(p)[i]);
        refusing += p->leader == LEADER_NONE || writable < min_isr;
        acknowledges_alone |= min_isr < min_isr_asked(MIN_ISR_BY_FACTOR, p->replicas_count - p->adding_count);
    }
    f->refusing_partitions += refusing;
    if (refusing > 0)
        tally_topic(&f->refusing, t);
    if (acknowledges_alone)
        tally_topic(&f->acknowledged_alone, t);
}

const struct survival *survival_of(const struct image *image, struct survival_voters voters,
                                   struct full_dirs full, int32_t file_min_isr, struct arena *arena)
{
    // Where the cluster stores no minimum, a leader applies its own file and not the controller's.
    int32_t of_brokers =
        file_counts_choice(file_counts_of_brokers(image, FEATURE_MIN_ISR), (struct file_counts){0}, 1);
    file_min_isr = of_brokers > 0 ? of_brokers : file_min_isr;
    struct survival_facts f = {.machines = machines_of(image, voters.all, arena),
                               .voters = voters,
                               .full = full,
                               .topics_count = image_topic_count(image)};
    judge_power_cut(&f, image, arena);
    judge_losses(&f, image, file_min_isr, arena);
    for (const struct image_topic *t = NULL; (t = image_topic_next(image, t));)
        judge_writes(&f, image, t, min_isr_configured(image, t, file_min_isr));
    struct survival s = {.states = {[FAILURE_POWER_CUT] = f.power_cut,
                                    [FAILURE_NODE_LOSS] = f.node_loss.state,
                                    [FAILURE_MACHINE_LOSS] = f.machine_loss.state},
                         .sentence = survival__sentence(&f, arena)};
    return arena_dup(arena, &s, sizeof s);
}
