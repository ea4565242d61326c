// SPDX-License-Identifier: Apache-2.0
// The cluster's min.insync.replicas, which eligible leader replicas (KIP-966) need.
//
// Controller and leaders must agree on the value, so it is a dynamic config, which outranks every file. To
// keep the files effective, nodes register the value of theirs (FEATURE_MIN_ISR), and the cluster's value
// follows their choice (file_counts.h) until an operator sets another. The controller recognizes its own
// value by a copy in its private state; no copy means 1, and a copy of 0 matches no value.
//
// Where the files choose nothing, the cluster has no value, and the copy is MIN_ISR_BY_FACTOR_TEXT. An older
// leader would then ask for one replica where this controller counts on two, and commit records that an
// eligible replica lacks. So the value is 1 for as long as such a node is registered. An older controller
// asks for less than the leaders do, which is safe.
//
// Without the ELR each leader applies its own file, so a new broker whose file lacks the line would
// acknowledge records that only it has. The cluster then has a value for as long as a broker's file is below
// another broker's. The files of separate controllers do not count here, because no leader has applied them.
//
// Two internal topics have a key of their own for the minimum. Kafka copies it once, at the topic's creation,
// so a cluster keeps the 1 that its first node needed. Here their value follows the brokers' files in the
// same way, with a copy under the topic's name.
#include "core/controller/controller_priv.h"
#include "core/controller/elr.h"
#include "core/controller/file_counts.h"
#include "core/metadata/min_isr.h"
#include "core/metadata/private_state.h"
#include "core/metadata/topic_name.h"

#define MIN_ISR SLICE_LIT("min.insync.replicas")
#define ALL SLICE_LIT("") // all brokers, or all topics
#define BY_FACTOR SLICE_LIT(MIN_ISR_BY_FACTOR_TEXT)
#define NO_MATCH SLICE_LIT("0")
#define INTERNAL_MIN_ISR 2 // Kafka's default of the internal topics' keys
#define FOLLOW_RECORDS_MAX 6

static const struct internal_minimum {
    const char *topic, *feature;
} internal_minimums[] = {{TOPIC_TRANSACTION_STATE, FEATURE_TRANSACTIONS_MIN_ISR},
                         {TOPIC_SHARE_GROUP_STATE, FEATURE_SHARES_MIN_ISR}};
#define INTERNAL_MINIMUMS (sizeof internal_minimums / sizeof *internal_minimums)

static struct slice cluster_value(const struct image *img)
{
    return image_config_value(img, CONFIG_RESOURCE_BROKER, ALL, MIN_ISR);
}

static int32_t derived_value(const struct image *img)
{
    return controller__parse_count(private_state_get(img, PRIVATE_DERIVED_CONFIGS, MIN_ISR), 1);
}

static bool has_copy_of(const struct image *img, struct slice value)
{
    return !slice_is_null(value) &&
           slice_equal(value, private_state_get(img, PRIVATE_DERIVED_CONFIGS, MIN_ISR));
}

static int32_t chosen_by_brokers(const struct image *img, const char *feature)
{
    return file_counts_choice(file_counts_of_brokers(img, feature), (struct file_counts){0}, 1);
}

// The value that the files ask for, or MIN_ISR_BY_FACTOR.
static int32_t or_default(const struct image *img, int32_t chosen)
{
    if (chosen > 0)
        return chosen;
    return cluster_is_upgraded(img) ? MIN_ISR_BY_FACTOR : 1;
}

static int32_t wanted_with_elr(const struct controller *c)
{
    struct file_counts controllers =
        file_counts_of_controllers(c->image, FEATURE_MIN_ISR, c->opts->min_insync_replicas);
    return or_default(c->image,
                      file_counts_choice(file_counts_of_brokers(c->image, FEATURE_MIN_ISR), controllers, 1));
}

// Apache Kafka's brokers do not tell what their files have.
static bool a_broker_has_less(const struct image *img, int32_t value)
{
    for (const struct image_broker *b = NULL; value > 1 && (b = image_broker_next(img, b)) != NULL;)
        if (file_count_of(b, FEATURE_MIN_ISR) < value && !broker_runs_kafka(b))
            return true;
    return false;
}

static struct slice text_of(struct controller *c, int32_t value)
{
    return slice_str(arena_printf(c->arena, "%d", value));
}

// Appends the records that make this the controller's own value, if it is not yet.
static void write_derived(struct controller *c, int32_t value, struct record_list *records)
{
    bool by_factor = value == MIN_ISR_BY_FACTOR;
    struct slice now = cluster_value(c->image);
    if (by_factor ? !slice_is_null(now) : controller__parse_count(now, 0) != value)
        config_record_add(records, CONFIG_RESOURCE_BROKER, ALL, MIN_ISR,
                          by_factor ? SLICE_NULL : text_of(c, value));
    if (value != (has_copy_of(c->image, BY_FACTOR) ? MIN_ISR_BY_FACTOR : derived_value(c->image)))
        private_state_set(records, PRIVATE_DERIVED_CONFIGS, MIN_ISR,
                          by_factor ? BY_FACTOR : text_of(c, value));
}

static int drop_broker_value(const struct image_config *config, void *records)
{
    if (config->type != CONFIG_RESOURCE_BROKER || config->name.len == 0)
        return 0;
    for (int32_t i = 0; i < config->entries_count; i++)
        if (slice_equal(config->entries[i].key, MIN_ISR))
            config_record_add(records, CONFIG_RESOURCE_BROKER, config->name, MIN_ISR, SLICE_NULL);
    return 0;
}

void controller__establish_min_isr(struct controller *c, struct record_list *records)
{
    if (slice_is_null(cluster_value(c->image)))
        write_derived(c, wanted_with_elr(c), records);
    else if (!has_copy_of(c->image, cluster_value(c->image))) // an operator's must not pass for a derived one
        private_state_set(records, PRIVATE_DERIVED_CONFIGS, MIN_ISR, NO_MATCH);
    (void)image_config_each(c->image, drop_broker_value, records);
    elr_drop_leftovers(c, records);
}

// The controller that led last cannot have registered anew since.
void controller__keep_kafkas_min_isr(struct controller *c, struct record_list *records)
{
    const struct image *img = image_visible(c->image);
    if (!controller__elr_enabled(img) ||
        !slice_is_null(private_state_get(img, PRIVATE_DERIVED_CONFIGS, MIN_ISR)))
        return;
    const struct image_controller *n = image_controller_next(img, NULL);
    while (n && release_of_controller(n) != RELEASE_STOCK)
        n = image_controller_next(img, n);
    if (n)
        private_state_set(records, PRIVATE_DERIVED_CONFIGS, MIN_ISR, NO_MATCH);
}

bool controller__min_isr_may_be_unset(const struct controller *c)
{
    return wanted_with_elr(c) == MIN_ISR_BY_FACTOR;
}

void controller__note_operators_min_isr(struct controller *c, struct slice value, struct record_list *records)
{
    if (slice_equal(value, cluster_value(c->image)))
        return;
    if (!slice_is_null(value) && has_copy_of(c->image, BY_FACTOR))
        private_state_set(records, PRIVATE_DERIVED_CONFIGS, MIN_ISR, NO_MATCH);
    else if (slice_is_null(value) && controller__min_isr_may_be_unset(c))
        private_state_set(records, PRIVATE_DERIVED_CONFIGS, MIN_ISR, BY_FACTOR);
}

// A copy that outlasted the controller's own value would let an equal one of an operator pass for it.
static void follow_without_elr(struct controller *c, struct record_list *records)
{
    struct slice now = cluster_value(c->image);
    bool is_own = has_copy_of(c->image, now);
    int32_t wanted = chosen_by_brokers(c->image, FEATURE_MIN_ISR);
    if (wanted == 0) // the controllers' files can still choose 1, which the leaders apply by themselves
        wanted = wanted_with_elr(c) == 1 ? 1 : or_default(c->image, 0);
    if ((is_own || slice_is_null(now)) &&
        (wanted == MIN_ISR_BY_FACTOR || a_broker_has_less(c->image, wanted))) {
        write_derived(c, wanted, records);
        return;
    }
    if (is_own)
        config_record_add(records, CONFIG_RESOURCE_BROKER, ALL, MIN_ISR, SLICE_NULL);
    if (!slice_is_null(private_state_get(c->image, PRIVATE_DERIVED_CONFIGS, MIN_ISR)))
        private_state_set(records, PRIVATE_DERIVED_CONFIGS, MIN_ISR, SLICE_NULL);
}

static void follow_with_elr(struct controller *c, struct record_list *records)
{
    int32_t now = controller__parse_count(cluster_value(c->image), 0);
    if (now == 0 || now == derived_value(c->image))
        write_derived(c, wanted_with_elr(c), records);
}

// A value without a copy is taken for that of the broker which created the topic, if some file still has it.
static bool is_from_a_file(const struct image *img, const char *feature, struct slice value)
{
    for (const struct image_broker *b = NULL; (b = image_broker_next(img, b)) != NULL;) {
        if (release_is_unsupported(release_of_broker(b))) // it has not told its file
            continue;
        int32_t stated = file_count_of(b, feature);
        if (controller__parse_count(value, 0) == (stated > 0 ? stated : INTERNAL_MIN_ISR))
            return true;
    }
    return false;
}

// The file may be edited before the next tick, and its former value would then pass for an operator's.
void controller__note_created_min_isr(struct controller *c, struct slice topic, struct slice value,
                                      struct record_list *records)
{
    for (size_t i = 0; i < INTERNAL_MINIMUMS; i++)
        if (slice_equal_str(topic, internal_minimums[i].topic) &&
            is_from_a_file(c->image, internal_minimums[i].feature, value))
            private_state_set(records, PRIVATE_DERIVED_CONFIGS, topic, value);
}

// Where no key is set at all, the topic has no value, so that its minimum goes by its factor too.
static void follow_internal(struct controller *c, struct slice topic, const char *feature,
                            struct record_list *records)
{
    const struct image *img = c->image;
    struct slice copy = private_state_get(img, PRIVATE_DERIVED_CONFIGS, topic);
    if (!image_topic_named(img, topic)) {
        if (!slice_is_null(copy))
            private_state_set(records, PRIVATE_DERIVED_CONFIGS, topic, SLICE_NULL);
        return;
    }
    // Until a broker of a supported release registers, nobody reports a file. To read that as "no file states
    // the key" would replace the operator's value with the default, so the value stands.
    struct file_counts told = file_counts_of_brokers(img, feature);
    if (told.highest == 0 && !told.has_silent)
        return;
    struct slice now = image_config_value(img, CONFIG_RESOURCE_TOPIC, topic, MIN_ISR);
    bool is_own = slice_is_null(copy) ? is_from_a_file(img, feature, now)
                                      : slice_equal(copy, slice_is_null(now) ? BY_FACTOR : now);
    // An older broker does not tell what its file has.
    if (!is_own || !(slice_is_null(now) || cluster_is_upgraded(img)))
        return;
    int32_t chosen = chosen_by_brokers(img, feature);
    bool by_factor = chosen == 0 && min_isr_goes_by_factor(img);
    int32_t value = chosen > 0 ? chosen : INTERNAL_MIN_ISR;
    struct slice wanted = by_factor ? SLICE_NULL : text_of(c, value);
    if (!slice_equal(now, wanted))
        config_record_add(records, CONFIG_RESOURCE_TOPIC, topic, MIN_ISR, wanted);
    if (!slice_equal(copy, by_factor ? BY_FACTOR : wanted))
        private_state_set(records, PRIVATE_DERIVED_CONFIGS, topic, by_factor ? BY_FACTOR : wanted);
}

void controller_follow_min_isr(struct controller *c, struct record_list *records)
{
    uint32_t first = records->count;
    if (first + FOLLOW_RECORDS_MAX > CONTROLLER_RECORDS_MAX)
        return;
    if (controller__elr_enabled(c->image))
        follow_with_elr(c, records);
    else
        follow_without_elr(c, records);
    bool is_settled = records->count == first; // else the internal topics follow at the next tick
    for (size_t i = 0; is_settled && i < INTERNAL_MINIMUMS; i++)
        follow_internal(c, slice_str(internal_minimums[i].topic), internal_minimums[i].feature, records);
    (void)elr_follow_configs(c, first, records); // if that refuses, a later tick tries again
}
