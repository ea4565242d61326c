// SPDX-License-Identifier: Apache-2.0
// IncrementalAlterConfigs and AlterConfigs: what a resource will have is judged as a whole before a record is
// written.
#include "core/config/normalize.h"
#include "core/config/resolve.h"
#include "core/config/tier_config.h"
#include "core/controller/mirror/controller_copies.h"
#include "core/controller/mirror/controller_drills.h"
#include "core/controller/controller_priv.h"
#include "core/controller/elr.h"
#include "core/controller/undo/records_removed.h"
#include "core/controller/security/lockout.h"
#include "core/controller/protected_topics.h"
#include "core/controller/tier/tier_store.h"
#include "core/metadata/config_gate.h"
#include "core/metadata/topic_name.h"
#include "core/protocol/gen/incremental_alter_configs_request.h"
#include "core/protocol/gen/incremental_alter_configs_response.h"
#include "core/protocol/kraft_tags.h"
#include "core/metadata/cleanup_hold.h"
#include "core/config/check.h"
#include "core/config/cleanup_pause.h"

enum operation { OP_SET = 0, OP_DELETE = 1, OP_APPEND = 2, OP_SUBTRACT = 3 };

#define MIN_ISR "min.insync.replicas"

typedef struct kp_incremental_alter_configs_request_alterable_config wish; // one entry of a request

// Entries of a resource while they are being changed.
struct entries {
    struct image_config_entry *items; // in the arena, sorted by key
    int32_t count;                    // of them
};

static struct entries entries_of(struct controller *c, const struct image_config *now, int32_t more)
{
    int32_t count = now ? now->entries_count : 0;
    struct entries e = {arena_alloc(c->arena, (size_t)(count + more) * sizeof *e.items + 1), count};
    if (count > 0)
        memcpy(e.items, now->entries, (size_t)count * sizeof *e.items);
    return e;
}

static int32_t find(const struct entries *e, struct slice key, bool *there)
{
    int32_t low = 0, high = e->count;
    while (low < high) {
        int32_t mid = low + (high - low) / 2;
        if (slice_compare(e->items[mid].key, key) < 0)
            low = mid + 1;
        else
            high = mid;
    }
    *there = low < e->count && slice_equal(e->items[low].key, key);
    return low;
}

static struct slice value_of(const struct entries *e, struct slice key)
{
    bool there;
    int32_t i = find(e, key, &there);
    return there ? e->items[i].value : SLICE_NULL;
}

// Null deletes.
static void set(struct entries *e, struct slice key, struct slice value)
{
    bool there;
    int32_t i = find(e, key, &there);
    size_t after = (size_t)(e->count - i) * sizeof *e->items;
    if (slice_is_null(value)) {
        if (there)
            memmove(&e->items[i], &e->items[i + 1], after - sizeof *e->items);
        e->count -= there;
        return;
    }
    if (!there) {
        memmove(&e->items[i + 1], &e->items[i], after);
        e->count++;
    }
    e->items[i] = (struct image_config_entry){key, value};
}

// ---- lists
// ---------------------------------------------------------------------------------------------------
static struct slice trim(struct slice s)
{
    while (s.len > 0 && (s.data[0] == ' ' || s.data[0] == '\t'))
        s = slice_of(s.data + 1, s.len - 1);
    while (s.len > 0 && (s.data[s.len - 1] == ' ' || s.data[s.len - 1] == '\t'))
        s.len--;
    return s;
}

// Takes the next element off a comma-separated list; false at the end. Empty elements are left out.
static bool next_element(struct slice *list, struct slice *out)
{
    while (list->len > 0) {
        const uint8_t *comma = memchr(list->data, ',', list->len);
        size_t len = comma ? (size_t)(comma - list->data) : list->len;
        *out = trim(slice_of(list->data, len));
        size_t used = comma ? len + 1 : len;
        *list = slice_of(list->data + used, list->len - used);
        if (out->len > 0)
            return true;
    }
    return false;
}

static void append(uint8_t *out, size_t *len, struct slice element)
{
    if (*len > 0)
        out[(*len)++] = ',';
    memcpy(out + *len, element.data, element.len);
    *len += element.len;
}

static struct slice change_list(struct controller *c, struct slice now, struct slice elements, bool add)
{
    uint8_t *out = arena_alloc(c->arena, now.len + elements.len + 2);
    size_t len = 0;
    struct slice rest = add ? now : elements, e;
    struct hmap known; // elements that are not to be appended
    hmap_init_for_peers(&known, HMAP_SLICE);
    while (next_element(&rest, &e))
        (void)controller__seen(&known, e);
    rest = now;
    while (next_element(&rest, &e))
        if (add || !hmap_get(&known, e))
            append(out, &len, e);
    rest = elements;
    while (add && next_element(&rest, &e))
        if (!controller__seen(&known, e))
            append(out, &len, e);
    hmap_fini(&known);
    return slice_of(out, len);
}

// ---- one wish
// ------------------------------------------------------------------------------------------------
static struct refusal apply(struct controller *c, int8_t type, const wish *w, struct entries *e)
{
    struct controller_config_info info = {.known = true, .list = true};
    const struct config_validator *v = c->opts->configs;
    if (v)
        v->info(v->data, c->image, type, w->name, NULL, 0, c->arena, &info);
    if (info.at_start &&
        w->config_operation != OP_DELETE) // one that another release has set may stay and may go
        return controller__refuse(c, KE_INVALID_REQUEST,
                                  "'" SLICE_FMT
                                  "' cannot change while a node of this release runs: set it in "
                                  "the node's file and restart.",
                                  SLICE_ARG(w->name));
    if (info.needs_listener && w->config_operation != OP_DELETE)
        return controller__refuse(
            c, KE_INVALID_REQUEST,
            "This config can be updated only per listener: use listener.name.NAME." SLICE_FMT ".",
            SLICE_ARG(w->name));
    switch (w->config_operation) {
    case OP_SET:
        if (slice_is_null(w->value))
            return controller__refuse(c, KE_INVALID_REQUEST, "The value of '" SLICE_FMT "' is missing.",
                                      SLICE_ARG(w->name));
        set(e, w->name, config_stored_value((enum config_kind)type, w->name, w->value, c->arena));
        return NO_REFUSAL;
    case OP_DELETE:
        set(e, w->name, SLICE_NULL);
        return NO_REFUSAL;
    case OP_APPEND:
    case OP_SUBTRACT: {
        if (!info.list)
            return controller__refuse(
                c, KE_INVALID_CONFIG, "'" SLICE_FMT "' is not a list: nothing can be %s.", SLICE_ARG(w->name),
                w->config_operation == OP_APPEND ? "appended to it" : "removed from it");
        if (slice_is_null(w->value))
            return controller__refuse(c, KE_INVALID_REQUEST, "The value of '" SLICE_FMT "' is missing.",
                                      SLICE_ARG(w->name));
        struct slice now = value_of(e, w->name);
        if (slice_is_null(now))
            now = slice_is_null(info.value) ? SLICE_LIT("") : info.value;
        struct slice changed = change_list(c, now, w->value, w->config_operation == OP_APPEND);
        if (changed.len > INT16_MAX) // the longest string that a record holds
            return controller__refuse(c, KE_INVALID_CONFIG,
                                      "'" SLICE_FMT "' would exceed %d bytes: remove some elements first.",
                                      SLICE_ARG(w->name), INT16_MAX);
        set(e, w->name, changed);
        return NO_REFUSAL;
    }
    default:
        return controller__refuse(c, KE_INVALID_REQUEST, "%d is not a valid config operation.",
                                  w->config_operation);
    }
}

// ---- one resource
// --------------------------------------------------------------------------------------------
static bool parse_id(struct slice text, broker_id *out)
{
    int64_t n = 0;
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] < '0' || text.data[i] > '9')
            return false;
        n = n * 10 + (text.data[i] - '0');
        if (n > INT32_MAX)
            return false;
    }
    *out = (broker_id)n;
    return text.len > 0;
}

static struct refusal check_resource(struct controller *c, int8_t type, struct slice name)
{
    broker_id id;
    const char *wrong;
    switch (type) {
    case CONFIG_RESOURCE_TOPIC:
        if (name.len == 0)
            return controller__refuse(c, KE_INVALID_REQUEST, "The topic has no name.");
        wrong = topic_name_check(name);
        if (wrong)
            return controller__refuse(c, KE_INVALID_TOPIC_EXCEPTION,
                                      "Topic name '" SLICE_FMT "' is not allowed: %s.", SLICE_ARG(name),
                                      wrong);
        if (!image_topic_named(c->image, name))
            return controller__refuse(c, KE_UNKNOWN_TOPIC_OR_PARTITION, "There is no topic '" SLICE_FMT "'.",
                                      SLICE_ARG(name));
        return NO_REFUSAL;
    case CONFIG_RESOURCE_BROKER:
        if (name.len == 0)
            return NO_REFUSAL;
        if (!parse_id(name, &id))
            return controller__refuse(c, KE_INVALID_REQUEST, "'" SLICE_FMT "' is not a node id.",
                                      SLICE_ARG(name));
        if (!image_broker(c->image, id) && !image_controller(c->image, id))
            return controller__refuse(c, KE_BROKER_ID_NOT_REGISTERED, "Node %d is not registered.", id);
        return NO_REFUSAL;
    case CONFIG_RESOURCE_GROUP:
    case CONFIG_RESOURCE_CLIENT_METRICS:
        if (name.len == 0)
            return controller__refuse(c, KE_INVALID_REQUEST, "The resource has no name.");
        return NO_REFUSAL;
    default:
        return controller__refuse(c, KE_INVALID_REQUEST,
                                  "Configs of resource type %d are not stored in the cluster.", type);
    }
}

static struct refusal validate(struct controller *c, int8_t type, struct slice name,
                               const struct image_config_entry *entries, int32_t count)
{
    const struct config_validator *v = c->opts->configs;
    struct errmsg msg = {{0}};
    if (!v || v->validate(v->data, c->image, type, name, entries, count, &msg) == 0)
        return NO_REFUSAL;
    return controller__refuse(c, type == CONFIG_RESOURCE_BROKER ? KE_INVALID_REQUEST : KE_INVALID_CONFIG,
                              "%s",
                              msg.text); // Kafka has a code of its own for a broker's configs, too
}

static bool is_same_value(struct controller *c, const struct config_key *key, struct slice a, struct slice b)
{
    return slice_equal(config_normalize(key, a, c->arena), config_normalize(key, b, c->arena));
}

// A value that is stored already passes the upgrade gate, or a node of Kafka would block every other change
// of the resource. The default passes too, because that is how Kafka behaves.
static struct refusal check_gate(struct controller *c, int8_t type, struct slice name,
                                 const struct image_config_entry *entries, int32_t count)
{
    for (const struct image_config_entry *e = entries; e < entries + count; e++) {
        const struct config_key *key = config_find((enum config_kind)type, e->key);
        struct errmsg why;
        if (type == CONFIG_RESOURCE_TOPIC && !cluster_obeys(c->image, key, &why) &&
            !is_same_value(c, key, e->value, slice_str(key->value)) &&
            !is_same_value(c, key, e->value, image_config_value(c->image, type, name, e->key)))
            return controller__refuse(c, KE_INVALID_CONFIG, "%s", why.text);
    }
    return NO_REFUSAL;
}

// What the values need of the cluster: an object store, or newer nodes.
static struct refusal check_needs(struct controller *c, int8_t type, struct slice name,
                                  const struct image_config_entry *entries, int32_t count)
{
    struct refusal no =
        type == CONFIG_RESOURCE_TOPIC ? tier_store__check_configs(c, name, entries, count) : NO_REFUSAL;
    return no.code == KE_NONE ? check_gate(c, type, name, entries, count) : no;
}

struct refusal controller__check_configs(struct controller *c, int8_t type, struct slice name,
                                         const struct image_config_entry *entries, int32_t count)
{
    struct refusal no = validate(c, type, name, entries, count);
    return no.code == KE_NONE ? check_needs(c, type, name, entries, count) : no;
}

static bool sets_other_tier_keys(const struct entries *a, const struct entries *b)
{
    for (const struct image_config_entry *e = a->items; e < a->items + a->count; e++)
        if (tier_config_is_checked(e->key) && !slice_equal(value_of(b, e->key), e->value))
            return true;
    return false;
}

// An older Kafka or Kraft may have stored keys, values or combinations that are refused today. They block no
// change of another key.
static struct refusal check_changed(struct controller *c, int8_t type, struct slice name,
                                    const struct image_config *now, const struct entries *next)
{
    struct refusal no = validate(c, type, name, next->items, next->count);
    if (no.code == KE_NONE || !now)
        return no;
    struct entries before = entries_of(c, now, 0), judged = entries_of(c, NULL, next->count);
    bool same_tier_keys = type == CONFIG_RESOURCE_TOPIC && !sets_other_tier_keys(&before, next) &&
                          !sets_other_tier_keys(next, &before);
    for (const struct image_config_entry *e = next->items; e < next->items + next->count; e++) {
        struct errmsg ignored;
        if (same_tier_keys && slice_equal_str(e->key, TIER_ENABLE_KEY))
            continue;
        if (!slice_equal(value_of(&before, e->key), e->value) ||
            config_check_entry((enum config_kind)type, name.len == 0, e->key, e->value, &ignored) == 0)
            judged.items[judged.count++] = *e;
    }
    return judged.count == next->count ? no : validate(c, type, name, judged.items, judged.count);
}

// With ELR on, the minimum ISR is the cluster's or the topic's.
static struct refusal check_min_isr(struct controller *c, int8_t type, struct slice name,
                                    const struct image_config *now, const struct entries *next)
{
    if (!controller__elr_enabled(c->image))
        return NO_REFUSAL;
    struct entries before = {now ? (struct image_config_entry *)(uintptr_t)now->entries : NULL,
                             now ? now->entries_count : 0};
    struct slice old_value = value_of(&before, SLICE_LIT(MIN_ISR)),
                 new_value = value_of(next, SLICE_LIT(MIN_ISR));
    if (slice_equal(old_value, new_value))
        return NO_REFUSAL;
    if (type == CONFIG_RESOURCE_BROKER && name.len > 0)
        return controller__refuse(c, KE_INVALID_CONFIG,
                                  "With eligible.leader.replicas.version 1, " MIN_ISR
                                  " cannot differ between brokers: set it for the cluster or a topic.");
    if (type == CONFIG_RESOURCE_BROKER && slice_is_null(new_value) && !controller__min_isr_may_be_unset(c))
        return controller__refuse(c, KE_INVALID_CONFIG,
                                  "With eligible.leader.replicas.version 1, the cluster's " MIN_ISR
                                  " can be changed but not deleted.");
    return NO_REFUSAL;
}

static void write_entry(struct record_list *records, int8_t type, struct slice name, struct slice key,
                        struct slice value)
{
    struct kp_config_record *r = &record_list_add(records, METADATA_CONFIG, 0)->body.config;
    r->resource_type = type;
    r->resource_name = name;
    r->name = key;
    r->value = value;
}

// A record for every key whose value differs.
static void write_difference(struct record_list *records, int8_t type, struct slice name,
                             const struct image_config *now, const struct entries *next)
{
    int32_t old_count = now ? now->entries_count : 0, i = 0, k = 0;
    while (i < old_count || k < next->count) {
        int order = i == old_count     ? 1
                    : k == next->count ? -1
                                       : slice_compare(now->entries[i].key, next->items[k].key);
        if (order < 0) {
            write_entry(records, type, name, now->entries[i++].key, SLICE_NULL);
            continue;
        }
        if (order > 0 || !slice_equal(now->entries[i].value, next->items[k].value))
            write_entry(records, type, name, next->items[k].key, next->items[k].value);
        i += order == 0;
        k++;
    }
}

static struct refusal too_many(struct controller *c)
{
    return controller__refuse(c, KE_POLICY_VIOLATION, "One request can change at most %d configs: split it.",
                              CONTROLLER_RECORDS_MAX);
}

static bool is_true(struct slice value)
{
    bool flag = false;
    return value.len > 0 && config_read_bool(value, &flag) && flag;
}

// The key need not have been set: deleting it is also how an operator releases the held topics. But a client
// that knows of no holds has shown what they lose only if the whole cluster was paused.
static struct refusal resume_cleanup(struct controller *c, const wish *wishes, int32_t count,
                                     const struct entries *next, bool knows_holds,
                                     struct record_list *records)
{
    bool is_named = false;
    for (int32_t i = 0; i < count; i++)
        is_named |= slice_equal_str(wishes[i].name, CLEANUP_PAUSED_KEY);
    struct slice key = SLICE_LIT(CLEANUP_PAUSED_KEY);
    if (!is_named || is_true(value_of(next, key)))
        return NO_REFUSAL;
    if (knows_holds || is_true(image_config_value(c->image, CONFIG_RESOURCE_BROKER, SLICE_LIT(""), key)))
        cleanup_hold_lift(records, c->image);
    else if (cleanup_hold_any_awaits_resume(c->image))
        return controller__refuse(
            c, KE_POLICY_VIOLATION,
            "Retention is paused in single topics, and this client cannot show what they "
            "would lose. Run 'kraft-admin cleanup resume' of Kraft 0.8.0 or later.");
    return NO_REFUSAL;
}

// `protection` is NULL for a change that protected topics must follow too.
static struct refusal alter(struct controller *c, int8_t type, struct slice name, const wish *wishes,
                            int32_t count, bool replace, bool knows_holds,
                            struct protected_request *protection, struct record_list *records)
{
    struct refusal no = check_resource(c, type, name);
    if (no.code != KE_NONE)
        return no;
    const struct image_config *now = image_config(c->image, type, name);
    struct entries next = entries_of(c, replace ? NULL : now, count);
    struct hmap seen;
    hmap_init_for_peers(&seen, HMAP_SLICE);
    for (int32_t i = 0; i < count && no.code == KE_NONE; i++) {
        if (wishes[i].name.len == 0)
            no = controller__refuse(c, KE_INVALID_REQUEST, "A config key is missing.");
        else if (controller__seen(&seen, wishes[i].name))
            no = controller__refuse(c, KE_INVALID_REQUEST, "Config '" SLICE_FMT "' is named twice.",
                                    SLICE_ARG(wishes[i].name));
        else
            no = apply(c, type, &wishes[i], &next);
    }
    hmap_fini(&seen);
    if (no.code == KE_NONE)
        no = check_changed(c, type, name, now, &next);
    if (no.code == KE_NONE)
        no = check_needs(c, type, name, next.items, next.count);
    if (no.code == KE_NONE)
        no = check_min_isr(c, type, name, now, &next);
    if (no.code != KE_NONE)
        return no;
    uint32_t before = records->count;
    write_difference(records, type, name, now, &next);
    if (type == CONFIG_RESOURCE_BROKER && name.len == 0)
        controller__note_operators_min_isr(c, value_of(&next, SLICE_LIT(MIN_ISR)), records);
    if (type == CONFIG_RESOURCE_BROKER && name.len == 0)
        no = resume_cleanup(c, wishes, count, &next, knows_holds, records);
    if (records->count > CONTROLLER_RECORDS_MAX)
        no = too_many(c);
    else if (no.code == KE_NONE && protection)
        no = protected_topics__check_configs(c, protection, type, name, next.items, next.count);
    if (no.code != KE_NONE)
        record_list_cut(records, before);
    return no;
}

// ---- the two verbs
// ------------------------------------------------------------------------------------------- Answers a
// resource that is named more than once as invalid, each time.
static bool named_twice(struct controller *c, struct hmap *seen, int8_t type, struct slice name, bool adding)
{
    struct slice key = slice_str(arena_printf(c->arena, "%d:" SLICE_FMT, type, SLICE_ARG(name)));
    if (!adding)
        return (uintptr_t)hmap_get(seen, key) > 1;
    (void)hmap_put(seen, key, (void *)((uintptr_t)hmap_get(seen, key) + 1));
    return false;
}

enum manner { INCREMENTAL, REPLACING, COPYING };

static void alter_all(struct controller *c, const struct kp_incremental_alter_configs_request *in,
                      enum manner manner, struct kp_incremental_alter_configs_response *out,
                      struct record_list *records)
{
    kp_incremental_alter_configs_response_init(out);
    uint32_t first = records->count;
    int32_t count = in->resources_count > 0 ? in->resources_count : 0;
    out->responses = arena_zalloc(c->arena, (size_t)count * sizeof *out->responses + 1);
    out->responses_count = count;
    struct hmap seen;
    hmap_init_for_peers(&seen, HMAP_SLICE);
    struct protected_request protection;
    protected_topics__begin(&protection, manner == REPLACING);
    int64_t configs = 0; // more than one batch holds are refused before any time is spent on them
    for (int32_t i = 0; i < count; i++) {
        (void)named_twice(c, &seen, in->resources[i].resource_type, in->resources[i].resource_name, true);
        configs += in->resources[i].configs_count;
    }
    for (int32_t i = 0; i < count; i++) {
        const struct kp_incremental_alter_configs_request_alter_configs_resource *r = &in->resources[i];
        struct refusal no;
        if (named_twice(c, &seen, r->resource_type, r->resource_name, false))
            no = controller__refuse(c, KE_INVALID_REQUEST, "The resource is named twice in this request.");
        else if (configs > CONTROLLER_RECORDS_MAX)
            no = too_many(c);
        else if ((no = copies__check_change(c, &r->unknown_tags)).code == KE_NONE)
            no = alter(c, r->resource_type, r->resource_name, r->configs, r->configs_count,
                       manner == REPLACING, kp_tag_has(&in->unknown_tags, KP_TAG_CLEANUP_HELD),
                       manner == COPYING ? NULL : &protection, records);
        out->responses[i].error_code = (int16_t)no.code;
        out->responses[i].error_message = no.text;
        out->responses[i].resource_type = r->resource_type;
        out->responses[i].resource_name = r->resource_name;
    }
    hmap_fini(&seen);
    protected_topics__end(&protection);
    struct refusal all =
        kp_tag_has(&in->unknown_tags, KP_TAG_FORCE) ? NO_REFUSAL : lockout__change_configs(c, records);
    if (all.code == KE_NONE)
        all = elr_follow_configs(c, first, records);
    if (all.code == KE_NONE)
        all = drills__note_changes(c, first, records);
    for (int32_t i = 0; all.code != KE_NONE && i < count; i++) {
        if (out->responses[i].error_code != KE_NONE)
            continue;
        out->responses[i].error_code = (int16_t)all.code;
        out->responses[i].error_message = all.text;
    }
    for (int32_t i = 0; i < count; i++)
        if (out->responses[i].error_code == KE_NONE)
            copies__store_change(c, &in->resources[i].unknown_tags, records);
    records_removed_store_events(c, first, records);
    if (in->validate_only)
        record_list_cut(records, 0);
}

void controller_incremental_alter_configs(struct controller *c,
                                          const struct kp_incremental_alter_configs_request *in,
                                          struct kp_incremental_alter_configs_response *out,
                                          struct record_list *records)
{
    alter_all(c, in, INCREMENTAL, out, records);
}

void controller_alter_configs(struct controller *c, const struct kp_incremental_alter_configs_request *in,
                              struct kp_incremental_alter_configs_response *out, struct record_list *records)
{
    alter_all(c, in, REPLACING, out, records);
}

void controller__copy_configs(struct controller *c, const struct kp_incremental_alter_configs_request *in,
                              struct kp_incremental_alter_configs_response *out, struct record_list *records)
{
    alter_all(c, in, COPYING, out, records);
}
