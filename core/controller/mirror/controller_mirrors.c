// SPDX-License-Identifier: Apache-2.0
// AlterMirror: the life of a mirror, from its creation to its deletion.
#include "core/controller/mirror/controller_mirrors.h"

#include "core/controller/controller_priv.h"
#include "core/controller/controller_producer_ids.h"
#include "core/protocol/gen/alter_mirror_request.h"
#include "core/protocol/gen/alter_mirror_response.h"
#include "core/security/authorize.h"

#define SETTINGS_MAX 100                          // of one request
#define RECORDS_MAX (CONTROLLER_RECORDS_MAX - 10) // leaves room for the mirror

typedef struct kp_alter_mirror_request request;

// ---- settings

static struct refusal write_settings(struct controller *c, const request *in, struct record_list *records)
{
    if (in->settings_count > SETTINGS_MAX)
        return controller__refuse(c, KE_INVALID_REQUEST, "Give at most %d settings.", SETTINGS_MAX);
    struct image_config_entry configs[SETTINGS_MAX];
    int32_t count = 0;
    for (int32_t i = 0; i < in->settings_count; i++) {
        struct slice key = in->settings[i].name, value = in->settings[i].value;
        struct errmsg why;
        if (mirror_check_setting(key, value, &why) != 0)
            return controller__refuse(c, KE_INVALID_CONFIG, "%s", why.text);
        if (in->action != MIRROR_CREATE && slice_equal_str(key, MIRROR_FAILBACK))
            return controller__refuse(c, KE_INVALID_CONFIG, "Only a new mirror can be a failback.");
        if (mirror_config_key(key).len > 0 && !slice_is_null(value))
            configs[count++] = (struct image_config_entry){mirror_config_key(key), value};
        mirror_write_setting(records, in->name, key, value);
    }
    // As those of a new topic: the mirror may have the name of one that exists.
    return controller__check_configs(c, CONFIG_RESOURCE_TOPIC, SLICE_LIT(""), configs, count);
}

static bool names(const request *in, const char *key)
{
    for (int32_t i = 0; i < in->settings_count; i++)
        if (slice_equal_str(in->settings[i].name, key))
            return true;
    return false;
}

// ---- actions

static struct refusal check_room(struct controller *c, const request *in, bool exists)
{
    if (!exists && mirror_count(c->image) >= MIRRORS_MAX)
        return controller__refuse(c, KE_POLICY_VIOLATION, "A cluster can have at most %d mirrors.",
                                  MIRRORS_MAX);
    if (!names(in, MIRROR_SOURCE) || !names(in, MIRROR_TOPICS))
        return controller__refuse(c, KE_INVALID_CONFIG, "A mirror needs a source and a pattern of topics.");
    return NO_REFUSAL;
}

// Nothing else would end a switch or a drill.
static struct refusal check_at_rest(struct controller *c, const struct mirror *m)
{
    struct mirror_switch s = mirror_switch_of(c->image, m);
    if (mirror_switch_is_open(&s) && s.phase != SWITCH_REWINDING)
        return mirrors__refuse_for_switch(c, m, &s);
    return mirrors__check_topics(c, m, &(struct mirror_switch){.kind = SWITCH_FORCE});
}

static struct refusal create(struct controller *c, const request *in, struct record_list *records)
{
    struct mirror old = {.name = in->name, .settings = mirror_settings_of(c->image, in->name)};
    bool exists = mirror_find(c->image, in->name, &old);
    if (exists && old.state != MIRROR_PROMOTED)
        return controller__refuse(c, KE_DUPLICATE_RESOURCE, "Mirror '" SLICE_FMT "' already exists.",
                                  SLICE_ARG(in->name));
    struct refusal no = check_room(c, in, exists);
    if (no.code != KE_NONE || (exists && (no = check_at_rest(c, &old)).code != KE_NONE))
        return no;
    if (old.settings->entries_count > 0) // also those of a retired mirror
        mirror_write_removal(records, &old, false);
    mirror_switch_write_removal(records, c->image, in->name);
    mirror_write(records,
                 &(struct mirror){.name = in->name, .version = c->next_offset, .id = c->next_offset});
    no = controller__require_kraft(c, "mirror topics", KE_UNSUPPORTED_VERSION);
    return no.code != KE_NONE ? no : write_settings(c, in, records);
}

// A mirror of the same standby is taken up, so that undoing the switch leaves it as it was.
static struct refusal give(struct controller *c, const request *in, const struct mirror_switch *s,
                           struct record_list *records)
{
    struct mirror m;
    if (in->source_cluster_id.len == 0 || in->source_cluster_id.len > MIRROR_CLUSTER_ID_BYTES_MAX ||
        slice_equal(in->source_cluster_id, c->opts->cluster_id))
        return controller__refuse(c, KE_INCONSISTENT_CLUSTER_ID, "The switch must name the other cluster.");
    bool exists = mirror_find(c->image, in->name, &m);
    bool fits = exists && (m.source_cluster.len == 0 || slice_equal(m.source_cluster, in->source_cluster_id));
    if (exists && !fits && m.state != MIRROR_PROMOTED)
        return controller__refuse(c, KE_DUPLICATE_RESOURCE, "Mirror '" SLICE_FMT "' follows another cluster.",
                                  SLICE_ARG(in->name));
    struct refusal no = fits ? NO_REFUSAL : check_room(c, in, exists);
    if (no.code != KE_NONE)
        return no;
    if (exists && !fits)
        mirror_write_removal(records, &m, false);
    if (!fits)
        m = (struct mirror){.name = in->name, .id = c->next_offset};
    m.source_cluster = in->source_cluster_id;
    controller__take_producer_range(c, m.source_cluster, records);
    for (int32_t i = 0; fits && i < m.settings->entries_count; i++)
        if (mirror_foreign_key(m.settings->entries[i].key).len > 0)
            mirror_write_setting(records, m.name, m.settings->entries[i].key, SLICE_NULL);
    if ((no = write_settings(c, in, records)).code != KE_NONE)
        return no;
    struct mirror_switch old = mirror_switch_of(c->image, &m);
    if (!fits || !mirrors__repeats(&old, s))
        return mirrors__begin(c, m, *s, !fits, records);
    m.version = c->next_offset;
    mirror_write(records, &m);
    return NO_REFUSAL;
}

static struct refusal refuse_missing(struct controller *c, const request *in)
{
    return controller__refuse(c, KE_RESOURCE_NOT_FOUND, "There is no mirror '" SLICE_FMT "'.",
                              SLICE_ARG(in->name));
}

static bool covers_real_promotion(const struct controller *c, const struct mirror *m,
                                  const struct mirror_switch *s)
{
    struct mirrored_topic origin;
    for (const struct image_topic *t = NULL;
         s->topics_count > 0 && (t = mirrored_topic_next(c->image, m->name, t, &origin));)
        if (origin.promoted && origin.promotion != PROMOTION_DRILL && mirror_switch_covers(s, topic_name(t)))
            return true;
    return m->state == MIRROR_PROMOTED;
}

static struct refusal begin_switch(struct controller *c, const request *in, int64_t *id,
                                   struct record_list *records)
{
    struct mirror m;
    struct mirror_switch s;
    struct refusal no = mirrors__read_switch(c, in, &s);
    if (no.code != KE_NONE)
        return no;
    *id = s.id;
    if (s.kind == SWITCH_GIVE)
        return give(c, in, &s, records);
    if (!mirror_find(c->image, in->name, &m))
        return refuse_missing(c, in);
    struct mirror_switch old = mirror_switch_of(c->image, &m);
    bool is_promoted =
        m.state == MIRROR_PROMOTED || (m.state == MIRROR_PROMOTING && mirror_switch_promotes_all(&old));
    if (mirrors__repeats(&old, &s) || (is_promoted && s.kind <= SWITCH_FORCE)) {
        *id = old.id;
        return NO_REFUSAL;
    }
    // The request to end a drill can arrive late or twice, after the promotion that followed it.
    if (s.kind == SWITCH_DISCARD && in->shown_version != m.version && covers_real_promotion(c, &m, &s))
        return controller__refuse(c, KE_POLICY_VIOLATION,
                                  "Mirror '" SLICE_FMT
                                  "' has changed since the command began, and has promoted some of these "
                                  "topics for good. See 'kraft-admin mirror status'.",
                                  SLICE_ARG(m.name));
    // A promotion that 0.3.0 has begun gives way to the switch that is to finish it.
    if (old.id < 0 && m.state == MIRROR_DRAINING && s.kind == SWITCH_TAKE)
        m.state = MIRROR_MIRRORING;
    return mirrors__begin(c, m, s, false, records);
}

// What does not fit the batch is left to the next request.
static void clear_stops(struct controller *c, const struct mirror *m, struct record_list *records)
{
    struct mirrored_topic origin;
    for (const struct image_topic *t = NULL; (t = mirrored_topic_next(c->image, m->name, t, &origin));) {
        for (partition_id i = 0; !origin.promoted && i < topic_partition_count(t); i++) {
            struct mirrored_partition p = mirrored_partition_of(c->image, topic_id(t), &origin, i);
            if (p.stop.len == 0 || records->count >= RECORDS_MAX)
                continue;
            p.stop.len = 0;
            mirrored_partition_write(records, c->image, topic_id(t), &origin, i, &p);
        }
    }
}

static struct refusal delete_mirror(struct controller *c, const struct mirror *m, bool retires,
                                    struct record_list *records)
{
    struct mirrored_topic origin;
    for (const struct image_topic *t = NULL; (t = mirrored_topic_next(c->image, m->name, t, &origin));)
        if (!origin.promoted)
            return controller__refuse(c, KE_POLICY_VIOLATION,
                                      "Topic '" SLICE_FMT
                                      "' is still read-only. Promote the mirror to keep its "
                                      "topics, or pause it and delete them.",
                                      SLICE_ARG(topic_name(t)));
    mirror_write_removal(records, m, retires);
    mirror_switch_write_removal(records, c->image, m->name);
    return check_at_rest(c, m);
}

// Either undoes an open switch.
static struct refusal pause_or_resume(struct controller *c, struct mirror m, enum mirror_state state,
                                      struct record_list *records)
{
    struct mirror_switch s = mirror_switch_of(c->image, &m);
    bool undoes = mirror_switch_can_be_undone(&s);
    if (!undoes && mirror_switch_is_open(&s) && s.phase != SWITCH_REWINDING)
        return mirrors__refuse_for_switch(c, &m, &s);
    if (!undoes && m.state == MIRROR_PROMOTED)
        return controller__refuse(c, KE_POLICY_VIOLATION, "Mirror '" SLICE_FMT "' has been promoted.",
                                  SLICE_ARG(m.name));
    m.state = state;
    if (s.before == MIRROR_MIRRORING || s.before == MIRROR_PAUSED)
        s.before = (int)state;
    if (undoes)
        mirrors__undo(c, m, s, "an operator has canceled it", records);
    else
        mirror_write(records, &m);
    if (state == MIRROR_MIRRORING)
        clear_stops(c, &m, records);
    return NO_REFUSAL;
}

// The settings decide what the brokers read with their stored login, and where they send it.
static bool directs_stored_login(const struct controller *c, const request *in)
{
    struct mirror m;
    bool changes = in->action == MIRROR_CHANGE || in->action == MIRROR_GIVE;
    if (changes && mirror_find(c->image, in->name, &m) && m.credentials.len > 0)
        return true;
    for (int32_t i = 0; i < in->settings_count; i++)
        if (slice_equal_str(in->settings[i].name, MIRROR_CREDENTIALS) && in->settings[i].value.len > 0)
            return true;
    return false;
}

static struct refusal alter(struct controller *c, const request *in, int64_t *switch_id,
                            struct record_list *records)
{
    struct mirror m;
    if (!mirror_name_is_valid(in->name))
        return controller__refuse(c, KE_INVALID_REQUEST,
                                  "A mirror's name has 1 to %d letters, digits, '.', '_' or '-'.",
                                  MIRROR_NAME_BYTES_MAX);
    if (in->action < MIRROR_CREATE || in->action >= MIRROR_ACTIONS ||
        (in->action > MIRROR_CHANGE && in->action != MIRROR_GIVE && in->settings_count > 0))
        return controller__refuse(c, KE_INVALID_REQUEST, "The action is unknown or takes no settings.");
    if (directs_stored_login(c, in) && !authorize_explicit(c->caller, ACL_ALTER))
        return (struct refusal){KE_CLUSTER_AUTHORIZATION_FAILED,
                                authorize_explicit_advice("A mirror with credentials", ACL_ALTER, c->arena)};
    if (in->action == MIRROR_CREATE)
        return create(c, in, records);
    bool deletes = in->action == MIRROR_DELETE || in->action == MIRROR_RETIRE;
    if (in->action >= MIRROR_PROMOTE && !deletes)
        return begin_switch(c, in, switch_id, records);
    if (!mirror_find(c->image, in->name, &m))
        return refuse_missing(c, in);
    if (deletes)
        return delete_mirror(c, &m, in->action == MIRROR_RETIRE, records);
    m.version = c->next_offset;
    if (in->action != MIRROR_CHANGE)
        return pause_or_resume(c, m, in->action == MIRROR_PAUSE ? MIRROR_PAUSED : MIRROR_MIRRORING, records);
    // A promoted mirror still reports the source's topics that match.
    bool only_excludes = in->settings_count == 1 && names(in, MIRROR_EXCLUDE);
    if (m.state == MIRROR_PROMOTING || (m.state == MIRROR_PROMOTED && !only_excludes))
        return controller__refuse(c, KE_POLICY_VIOLATION, "Mirror '" SLICE_FMT "' has been promoted.",
                                  SLICE_ARG(in->name));
    mirror_write(records, &m);
    return write_settings(c, in, records);
}

void controller_alter_mirror(struct controller *c, const struct kp_alter_mirror_request *in,
                             struct kp_alter_mirror_response *out, struct record_list *records)
{
    uint32_t before = records->count;
    out->switch_id = -1;
    struct refusal no = alter(c, in, &out->switch_id, records);
    if (no.code != KE_NONE)
        record_list_cut(records, before);
    out->error_code = (int16_t)no.code;
    out->error_message = no.text;
}

// ---- for other decisions

// A leader of Apache Kafka would accept writes to a copy, and ignore the fork of a promoted one.
struct refusal mirrors__check_broker(struct controller *c, broker_id id, int16_t release_level)
{
    if (release_level != RELEASE_STOCK || !mirror_in_use(c->image))
        return NO_REFUSAL;
    return controller__refuse(c, KE_UNSUPPORTED_VERSION,
                              "Broker %d cannot serve mirrored topics: run Kraft on it, or delete "
                              "the mirrors and their topics first.",
                              id);
}
