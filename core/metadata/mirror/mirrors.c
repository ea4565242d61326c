// SPDX-License-Identifier: Apache-2.0
// Reads and writes the state of mirrors. Each value is a row of words, of which the last may have spaces:
//
//   mirror     STATE VERSION ID SOURCE-CLUSTER
//   topic      MIRROR MIRROR-ID SOURCE-TOPIC-ID PROMOTED ROUND ADOPTED CREATED SOURCE-CLUSTER
//              promotion: ROUND KIND     before: SWITCH-ID and the row that the topic had, if any
//              twice: FORK-EPOCH SOURCE-AHEAD
//   partition  history: STAMP ROUND SOURCE-TOPIC-ID MODE HISTORY COPIED CUT-KIND CUT-EPOCH CUT-OFFSET
//                       CUT-DONE FORK-KIND FORK-EPOCH FORK-OFFSET STOP
//
// A partition may also have the rows of earlier releases (mirror_old_rows.h). STAMP is theirs, so a row that
// one of those releases has outdated does not count. Release 0.7.0 checks it too.
#include "core/metadata/mirror/mirrors.h"

#include <ctype.h>
#include <inttypes.h>

#include "core/config/check.h"
#include "core/config/endpoint.h"
#include "core/metadata/delta.h"
#include "core/metadata/mirror/mirror_configs.h"
#include "core/metadata/mirror/mirror_old_rows.h"
#include "core/metadata/mirror/mirror_switches.h"
#include "core/metadata/release.h"
#include "core/metadata/backup_restores.h"

#define ROW SLICE_LIT("state")
#define PROMOTION SLICE_LIT("promotion")
#define HISTORY SLICE_LIT("history")
#define BEFORE SLICE_LIT("before")
#define TWICE SLICE_LIT("twice")
#define SETTING_BYTES_MAX 8192

static const char *const state_names[] = {"mirroring", "paused", "draining", "promoting", "promoted"};

const char *mirror_state_name(enum mirror_state state)
{
    return state_names[state];
}

const char *promotion_name(enum promotion promotion)
{
    static const char *const names[] = {NULL, "planned", "forced", "drill"};
    return names[promotion];
}

struct private_section mirrored_section(struct uuid topic, partition_id index)
{
    return partition_section(PRIVATE_MIRRORED, topic, index);
}

// ---- mirrors

static struct mirror parse_mirror(struct slice name, struct slice row)
{
    struct mirror m = {.name = name, .state = MIRROR_PAUSED};
    struct slice state = private_state_take_word(&row);
    for (enum mirror_state s = 0; s <= MIRROR_PROMOTED; s++)
        if (slice_equal_str(state, state_names[s]))
            m.state = s;
    m.version = private_state_take_number(&row);
    m.id = private_state_take_number(&row);
    m.source_cluster = row;
    return m;
}

const struct image_config *mirror_settings_of(const struct image *image, struct slice name)
{
    return private_section_entries(image, named_section(PRIVATE_MIRROR, name));
}

static struct mirror with_settings(const struct image *image, struct mirror m)
{
#define SETTING(key) private_section_get(image, named_section(PRIVATE_MIRROR, m.name), SLICE_LIT(key))
    m.source = SETTING(MIRROR_SOURCE);
    m.topics = SETTING(MIRROR_TOPICS);
    m.exclude = SETTING(MIRROR_EXCLUDE);
    m.groups = SETTING(MIRROR_GROUPS);
    m.credentials = SETTING(MIRROR_CREDENTIALS);
    m.acls = slice_equal_str(SETTING(MIRROR_ACLS), "true");
    m.keep = slice_equal_str(SETTING(MIRROR_KEEP), "true");
    m.failback = slice_equal_str(SETTING(MIRROR_FAILBACK), "true");
    struct slice throttle = SETTING(MIRROR_THROTTLE), factor = SETTING(MIRROR_REPLICATION_FACTOR);
#undef SETTING
    if (throttle.len > 0)
        m.throttle = private_state_take_number(&throttle);
    m.replication_factor = (int16_t)private_state_take_number(&factor);
    m.settings = mirror_settings_of(image, m.name);
    for (int32_t i = 0; i < m.settings->entries_count; i++)
        m.keep |= mirror_config_cleans_up(mirror_foreign_key(m.settings->entries[i].key));
    return m;
}

int32_t mirror_count(const struct image *image)
{
    return private_state_section(image, PRIVATE_MIRRORS)->entries_count;
}

struct mirror mirror_at(const struct image *image, int32_t index)
{
    const struct image_config_entry *e = &private_state_section(image, PRIVATE_MIRRORS)->entries[index];
    return with_settings(image, parse_mirror(e->key, e->value));
}

bool mirror_find(const struct image *image, struct slice name, struct mirror *out)
{
    const struct image_config *list = private_state_section(image, PRIVATE_MIRRORS);
    for (int32_t i = 0; i < list->entries_count; i++) {
        if (slice_equal(list->entries[i].key, name)) {
            *out = mirror_at(image, i);
            return true;
        }
    }
    return false;
}

broker_id mirror_sync_broker(const struct image *image)
{
    for (const struct image_broker *b = NULL; (b = image_broker_next(image, b)) != NULL;)
        if (image_broker_active(b))
            return b->id;
    return -1;
}

bool mirror_name_is_valid(struct slice name)
{
    for (size_t i = 0; i < name.len; i++)
        if (name.data[i] > 127 || name.data[i] == 0 ||
            !(isalnum(name.data[i]) || strchr("._-", name.data[i])))
            return false;
    return name.len > 0 && name.len <= MIRROR_NAME_BYTES_MAX;
}

struct slice mirror_config_key(struct slice setting)
{
    return private_state_take_prefix(&setting, SLICE_LIT(MIRROR_CONFIG_PREFIX)) ? setting : SLICE_NULL;
}

struct slice mirror_foreign_key(struct slice setting)
{
    return private_state_take_prefix(&setting, SLICE_LIT(MIRROR_FOREIGN_PREFIX)) ? setting : SLICE_NULL;
}

static bool is_address_list(struct slice list)
{
    struct slice one, host;
    uint16_t port;
    int count = 0;
    for (; config_list_next(&list, &one); count++)
        if (endpoint_parse_host_port(one, &host, &port, NULL) != 0 || host.len == 0 || port == 0)
            return false;
    return count > 0;
}

static bool is_number(struct slice text, int64_t least, int64_t most)
{
    int64_t number;
    return config_read_long(text, &number) && config_trim(text).len == text.len && number >= least &&
           number <= most;
}

// NULL: the value is good.
static const char *what_is_needed(struct slice key, struct slice value)
{
    if (value.len > SETTING_BYTES_MAX)
        return "at most 8192 bytes long";
    if (slice_equal_str(key, MIRROR_SOURCE))
        return is_address_list(value) ? NULL : "a list of HOST:PORT";
    if (slice_equal_str(key, MIRROR_TOPICS))
        return value.len > 0 ? NULL : "a pattern of topic names";
    if (slice_is_null(value))
        return NULL;
    if (slice_equal_str(key, MIRROR_CREDENTIALS))
        return mirror_name_is_valid(value) && !memchr(value.data, '.', value.len)
                   ? NULL
                   : "the NAME in the brokers' keys kraft.mirror.NAME.*";
    if (slice_equal_str(key, MIRROR_THROTTLE))
        return is_number(value, 0, INT64_MAX) ? NULL : "a number of bytes per second";
    if (slice_equal_str(key, MIRROR_REPLICATION_FACTOR))
        return is_number(value, 1, INT16_MAX) ? NULL : "a number of replicas";
    if (slice_equal_str(key, MIRROR_ACLS) || slice_equal_str(key, MIRROR_KEEP) ||
        slice_equal_str(key, MIRROR_FAILBACK))
        return slice_equal_str(value, "true") || slice_equal_str(value, "false") ? NULL : "true or false";
    return NULL;
}

int mirror_check_setting(struct slice key, struct slice value, struct errmsg *why)
{
    static const char *const keys[] = {MIRROR_SOURCE,   MIRROR_TOPICS, MIRROR_EXCLUDE,
                                       MIRROR_GROUPS,   MIRROR_ACLS,   MIRROR_CREDENTIALS,
                                       MIRROR_THROTTLE, MIRROR_KEEP,   MIRROR_REPLICATION_FACTOR,
                                       MIRROR_FAILBACK};
    bool known = mirror_config_key(key).len > 0 || mirror_foreign_key(key).len > 0;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        known = known || slice_equal_str(key, keys[i]);
    if (!known)
        return err_set(why, ERR_INVALID, "A mirror has no setting '" SLICE_FMT "'.", SLICE_ARG(key));
    const char *needed = what_is_needed(key, value);
    return needed ? err_set(why, ERR_INVALID, "The setting " SLICE_FMT " must be %s.", SLICE_ARG(key), needed)
                  : 0;
}

// ---- topics and partitions

bool mirrored_topic_of(const struct image *image, struct uuid topic, struct mirrored_topic *out)
{
    struct slice row = private_section_get(image, mirrored_section(topic, -1), ROW);
    if (slice_is_null(row))
        return false;
    *out = (struct mirrored_topic){.mirror = private_state_take_word(&row)};
    out->mirror_id = private_state_take_number(&row);
    (void)uuid_parse(private_state_take_word(&row), &out->source_id);
    out->promoted = private_state_take_number(&row) > 0;
    out->round = (int32_t)private_state_take_number(&row);
    out->adopted = (int32_t)private_state_take_number(&row);
    out->created = private_state_take_number(&row);
    out->source_cluster = row;
    row = private_section_get(image, mirrored_section(topic, -1), PROMOTION);
    if (!slice_is_null(row) && private_state_take_number(&row) == out->round)
        for (enum promotion kind = PROMOTION_PLANNED; kind <= PROMOTION_DRILL; kind++)
            if (slice_equal_str(row, promotion_name(kind)))
                out->promotion = kind;
    struct slice owner = private_state_get(image, PRIVATE_MIRRORS, out->mirror);
    if (slice_is_null(owner) || parse_mirror(out->mirror, owner).id != out->mirror_id)
        out->mirror.len = 0;
    return true;
}

const struct image_topic *mirrored_topic_next(const struct image *image, struct slice mirror,
                                              const struct image_topic *after, struct mirrored_topic *out)
{
    while ((after = image_topic_next(image, after)) != NULL)
        if (mirrored_topic_of(image, topic_id(after), out) && slice_equal(out->mirror, mirror))
            break;
    return after;
}

int64_t mirrored_topic_source_ahead(const struct image *image, struct uuid topic)
{
    struct slice row = private_section_get(image, mirrored_section(topic, -1), TWICE);
    bool holds = private_state_take_number(&row) == mirrored_partition_in(image, topic, 0).fork_epoch;
    return holds ? private_state_take_number(&row) : -1;
}

static bool parse_partition(struct slice row, struct mirrored_partition *p)
{
    p->mode = (enum mirror_mode)private_state_take_number(&row);
    bool has_history = mirror_history_take(&row, &p->history);
    p->copied = (leader_epoch)private_state_take_number(&row);
    p->cut_kind = (enum cut_kind)private_state_take_number(&row);
    p->cut_epoch = (leader_epoch)private_state_take_number(&row);
    p->cut_offset = private_state_take_number(&row);
    p->cut_done = private_state_take_number(&row) > 0;
    p->fork_kind = (enum fork_kind)private_state_take_number(&row);
    p->fork_epoch = (leader_epoch)private_state_take_number(&row);
    p->fork_offset = private_state_take_number(&row);
    p->stop = row;
    return has_history && p->mode <= MIRROR_MODE_PROMOTED && p->cut_kind <= CUT_OF_RECOPY &&
           p->fork_kind <= FORK_OF_ORIGINAL;
}

static enum mirror_mode mode_without_row(const struct mirrored_topic *t, partition_id index)
{
    if (t->promoted)
        return MIRROR_MODE_NONE;
    return index < t->adopted ? MIRROR_MODE_WAITING : MIRROR_MODE_COPY;
}

// A fence is one record for the whole topic, so that it is atomic and can be lifted.
struct mirrored_partition mirrored_partition_of(const struct image *image, struct uuid topic,
                                                const struct mirrored_topic *t, partition_id index)
{
    struct private_section section = mirrored_section(topic, index);
    struct mirrored_partition stored, fresh = mirrored_partition_new(mode_without_row(t, index));
    struct slice row = private_section_get(image, section, HISTORY);
    int64_t stamp = private_state_take_number(&row), round = private_state_take_number(&row);
    struct uuid peer;
    if (!uuid_parse(private_state_take_word(&row), &peer) || !parse_partition(row, &stored) ||
        stamp != mirror_old_rows_stamp(image, section)) {
        mirror_old_rows_read(image, section, t, &fresh);
        return fresh;
    }
    if (round == t->round)
        return stored;
    if (!uuid_equal(peer, t->source_id)) // the history is shared with another topic
        return fresh;
    mirrored_partition_fence(&stored);
    return stored;
}

struct mirrored_partition mirrored_partition_in(const struct image *image, struct uuid topic,
                                                partition_id index)
{
    struct mirrored_topic t;
    return mirrored_topic_of(image, topic, &t) ? mirrored_partition_of(image, topic, &t, index)
                                               : mirrored_partition_new(MIRROR_MODE_NONE);
}

bool mirror_section_parse(int8_t type, struct slice name, struct private_section *out)
{
    return private_section_parse(PRIVATE_MIRRORED, type, name, out) ||
           private_section_parse(PRIVATE_MIRRORS, type, name, out) ||
           private_section_parse(PRIVATE_MIRROR, type, name, out) ||
           private_section_parse(PRIVATE_SWITCH, type, name, out);
}

static int is_mirror_section(const struct image_config *c, void *data)
{
    return mirror_section_parse(c->type, c->name, &(struct private_section){0});
}

bool mirror_delta_matters(const struct image_delta *delta)
{
    for (const struct delta_config *c = delta->configs; c && c < delta->configs + delta->configs_count; c++)
        if (is_mirror_section(c->after ? c->after : c->before, NULL))
            return true;
    return false;
}

// A partition's row also changes when it has copied a new epoch, which concerns no coordinator.
static bool changes_role(const struct image_delta *delta, struct private_section s)
{
    struct mirrored_partition a = mirrored_partition_in(delta->from, s.topic, s.index);
    struct mirrored_partition b = mirrored_partition_in(delta->to, s.topic, s.index);
    return a.mode != b.mode || a.cut_epoch != b.cut_epoch || a.cut_offset != b.cut_offset ||
           a.cut_done != b.cut_done || a.fork_epoch != b.fork_epoch || a.fork_offset != b.fork_offset;
}

bool mirror_delta_changes_roles(const struct image_delta *delta)
{
    for (const struct delta_config *c = delta->configs; c && c < delta->configs + delta->configs_count; c++) {
        struct private_section s;
        if (private_section_parse(PRIVATE_MIRRORED, c->type, c->name, &s) &&
            backup_restore_explains_change(delta->from, delta->to, s.topic))
            continue;
        if (mirror_section_parse(c->type, c->name, &s) && (s.index < 0 || changes_role(delta, s)))
            return true;
    }
    return false;
}

bool mirror_in_use(const struct image *image)
{
    return image_config_each(image, is_mirror_section, NULL) != 0;
}

// ---- records

void mirror_write(struct record_list *records, const struct mirror *m)
{
    private_state_set(
        records, PRIVATE_MIRRORS, m->name,
        slice_str(arena_printf(records->arena, "%s %" PRId64 " %" PRId64 " " SLICE_FMT, state_names[m->state],
                               m->version, m->id, SLICE_ARG(m->source_cluster))));
}

void mirror_write_setting(struct record_list *records, struct slice name, struct slice key,
                          struct slice value)
{
    private_section_set(records, named_section(PRIVATE_MIRROR, name), key, value);
}

static bool is_sites_own(struct slice setting)
{
    return mirror_config_key(setting).len > 0 || slice_equal_str(setting, MIRROR_THROTTLE) ||
           slice_equal_str(setting, MIRROR_REPLICATION_FACTOR);
}

void mirror_write_removal(struct record_list *records, const struct mirror *m, bool retires)
{
    private_state_set(records, PRIVATE_MIRRORS, m->name, SLICE_NULL);
    for (int32_t i = 0; i < m->settings->entries_count; i++)
        if (!retires || !is_sites_own(m->settings->entries[i].key))
            mirror_write_setting(records, m->name, m->settings->entries[i].key, SLICE_NULL);
}

void mirrored_topic_write(struct record_list *records, struct uuid topic, const struct mirrored_topic *t)
{
    char source[UUID_TEXT_BYTES];
    uuid_format(t->source_id, source);
    private_section_set(
        records, mirrored_section(topic, -1), ROW,
        slice_str(arena_printf(records->arena, SLICE_FMT " %" PRId64 " %s %d %d %d %" PRId64 " " SLICE_FMT,
                               SLICE_ARG(t->mirror), t->mirror_id, source, t->promoted, t->round, t->adopted,
                               t->created, SLICE_ARG(t->source_cluster))));
}

void mirrored_topic_write_source_ahead(struct record_list *records, struct uuid topic,
                                       leader_epoch fork_epoch, int64_t ahead)
{
    private_section_set(
        records, mirrored_section(topic, -1), TWICE,
        ahead < 0 ? SLICE_NULL : slice_str(arena_printf(records->arena, "%d %" PRId64, fork_epoch, ahead)));
}

void mirrored_partition_write(struct record_list *records, const struct image *image, struct uuid topic,
                              const struct mirrored_topic *t, partition_id index,
                              const struct mirrored_partition *p)
{
    struct private_section section = mirrored_section(topic, index);
    // The coordinators of 0.7.0 notice a cut or a fork only by the old rows, and would leave groups beyond
    // it.
    int64_t stamp = cluster_is_upgraded(image) ? mirror_old_rows_stamp(image, section)
                                               : mirror_old_rows_write(records, image, section, t->round, p);
    char peer[UUID_TEXT_BYTES];
    uuid_format(t->source_id, peer);
    struct slice history = mirror_history_text(&p->history, records->arena);
    private_section_set(
        records, section, HISTORY,
        slice_str(arena_printf(
            records->arena,
            "%" PRId64 " %d %s %d " SLICE_FMT " %d %d %d %" PRId64 " %d %d %d %" PRId64 " " SLICE_FMT, stamp,
            t->round, peer, p->mode, SLICE_ARG(history), p->copied, p->cut_kind, p->cut_epoch, p->cut_offset,
            p->cut_done, p->fork_kind, p->fork_epoch, p->fork_offset, SLICE_ARG(p->stop))));
}

void mirrored_topic_write_promotion(struct record_list *records, struct uuid topic,
                                    const struct mirrored_topic *t)
{
    const char *kind = promotion_name(t->promotion);
    private_section_set(records, mirrored_section(topic, -1), PROMOTION,
                        kind ? slice_str(arena_printf(records->arena, "%d %s", t->round, kind)) : SLICE_NULL);
}

void mirrored_topic_save(struct record_list *records, const struct image *image, struct uuid topic,
                         int64_t switch_id)
{
    struct private_section section = mirrored_section(topic, -1);
    struct slice row = private_section_get(image, section, ROW);
    private_section_set(
        records, section, BEFORE,
        slice_str(arena_printf(records->arena, "%" PRId64 " " SLICE_FMT, switch_id, SLICE_ARG(row))));
}

// The rows of its partitions are those of the round before, since a partition that waits gets none.
bool mirrored_topic_restore(struct record_list *records, const struct image *image, struct uuid topic,
                            int64_t switch_id)
{
    struct private_section section = mirrored_section(topic, -1);
    struct slice row = private_section_get(image, section, BEFORE);
    if (slice_is_null(row) || private_state_take_number(&row) != switch_id)
        return false;
    private_section_set(records, section, ROW, row.len > 0 ? row : SLICE_NULL);
    private_section_set(records, section, BEFORE, SLICE_NULL);
    return true;
}
