// SPDX-License-Identifier: Apache-2.0
// Reads and writes the state of mirrors. Each value is a row of words, of which the last may have spaces:
//
//   mirror     STATE VERSION ID SOURCE-CLUSTER
//   topic      MIRROR MIRROR-ID SOURCE-TOPIC-ID PROMOTED ROUND ADOPTED CREATED SOURCE-CLUSTER
//   partition  ROUND CUT-EPOCH CUT-OFFSET CUT-DONE FORK-EPOCH FORK-OFFSET STOP
//
// 0.3.0 reads these rows too, so what came later has keys of its own beside them:
//
//   topic      promotion: ROUND KIND     before: SWITCH-ID and the row that the topic had, if any
//              twice: FORK-EPOCH SOURCE-AHEAD
//   partition  discard: CUT-EPOCH        recopy: CUT-EPOCH     epochs: ROUND FOLLOWED COPIED SHARED-EPOCH
#include "core/metadata/mirrors.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "core/config/check.h"
#include "core/config/endpoint.h"
#include "core/metadata/delta.h"
#include "core/metadata/mirror_configs.h"
#include "core/metadata/mirror_rows.h"
#include "core/metadata/mirror_switches.h"

#define LIST SLICE_LIT("mirrors")
#define SETTINGS_PREFIX "mirror/"
#define TOPIC_PREFIX "mirrored/"
#define ROW SLICE_LIT("state")
#define PROMOTION SLICE_LIT("promotion")
#define EPOCHS SLICE_LIT("epochs")
#define BEFORE SLICE_LIT("before")
#define TWICE SLICE_LIT("twice")
#define DISCARD SLICE_LIT("discard")
#define RECOPY SLICE_LIT("recopy")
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

static bool take_prefix(struct slice *text, struct slice prefix)
{
    if (text->len < prefix.len || memcmp(text->data, prefix.data, prefix.len) != 0)
        return false;
    *text = slice_of(text->data + prefix.len, text->len - prefix.len);
    return true;
}

static struct slice settings_section(struct slice name, char out[MIRROR_SECTION_BYTES])
{
    (void)snprintf(out, MIRROR_SECTION_BYTES, SETTINGS_PREFIX SLICE_FMT, SLICE_ARG(name));
    return slice_str(out);
}

struct slice mirrored_section(struct uuid topic, partition_id index, char out[MIRROR_SECTION_BYTES])
{
    size_t at = sizeof TOPIC_PREFIX - 1;
    memcpy(out, TOPIC_PREFIX, at);
    uuid_format(topic, out + at);
    at += UUID_TEXT_BYTES - 1;
    if (index >= 0)
        (void)snprintf(out + at, MIRROR_SECTION_BYTES - at, "/%d", index);
    return slice_str(out);
}

// ---- mirrors

static struct mirror parse_mirror(struct slice name, struct slice row)
{
    struct mirror m = {.name = name, .state = MIRROR_PAUSED, .replication_factor = -1};
    struct slice state = take_word(&row);
    for (enum mirror_state s = 0; s <= MIRROR_PROMOTED; s++)
        if (slice_equal_str(state, state_names[s]))
            m.state = s;
    m.version = take_number(&row);
    m.id = take_number(&row);
    m.source_cluster = row;
    return m;
}

const struct image_config *mirror_settings_of(const struct image *image, struct slice name)
{
    static const struct image_config none;
    char buffer[MIRROR_SECTION_BYTES];
    const struct image_config *all = image_config(image, MIRROR_RESOURCE, settings_section(name, buffer));
    return all ? all : &none;
}

static struct mirror with_settings(const struct image *image, struct mirror m)
{
    char buffer[MIRROR_SECTION_BYTES];
    struct slice section = settings_section(m.name, buffer);
#define SETTING(key) image_config_value(image, MIRROR_RESOURCE, section, SLICE_LIT(key))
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
        m.throttle = take_number(&throttle);
    if (factor.len > 0)
        m.replication_factor = (int16_t)take_number(&factor);
    m.settings = mirror_settings_of(image, m.name);
    for (int32_t i = 0; i < m.settings->entries_count; i++)
        m.keep |= mirror_config_cleans_up(mirror_foreign_key(m.settings->entries[i].key));
    return m;
}

int32_t mirror_count(const struct image *image)
{
    const struct image_config *list = image_config(image, MIRROR_RESOURCE, LIST);
    return list ? list->entries_count : 0;
}

struct mirror mirror_at(const struct image *image, int32_t index)
{
    const struct image_config_entry *e = &image_config(image, MIRROR_RESOURCE, LIST)->entries[index];
    return with_settings(image, parse_mirror(e->key, e->value));
}

bool mirror_find(const struct image *image, struct slice name, struct mirror *out)
{
    const struct image_config *list = image_config(image, MIRROR_RESOURCE, LIST);
    for (int32_t i = 0; list && i < list->entries_count; i++) {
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
    return take_prefix(&setting, SLICE_LIT(MIRROR_CONFIG_PREFIX)) ? setting : SLICE_NULL;
}

struct slice mirror_foreign_key(struct slice setting)
{
    return take_prefix(&setting, SLICE_LIT(MIRROR_FOREIGN_PREFIX)) ? setting : SLICE_NULL;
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
    char section[MIRROR_SECTION_BYTES];
    struct slice row = image_config_value(image, MIRROR_RESOURCE, mirrored_section(topic, -1, section), ROW);
    if (slice_is_null(row))
        return false;
    *out = (struct mirrored_topic){.mirror = take_word(&row)};
    out->mirror_id = take_number(&row);
    (void)uuid_parse(take_word(&row), &out->source_id);
    out->promoted = take_number(&row) > 0;
    out->round = (int32_t)take_number(&row);
    out->adopted = (int32_t)take_number(&row);
    out->created = take_number(&row);
    out->source_cluster = row;
    row = image_config_value(image, MIRROR_RESOURCE, slice_str(section), PROMOTION);
    if (!slice_is_null(row) && take_number(&row) == out->round)
        for (enum promotion kind = PROMOTION_PLANNED; kind <= PROMOTION_DRILL; kind++)
            if (slice_equal_str(row, promotion_name(kind)))
                out->promotion = kind;
    struct slice owner = image_config_value(image, MIRROR_RESOURCE, LIST, out->mirror);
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

static struct mirrored_partition untouched_partition(void)
{
    return (struct mirrored_partition){.cut_epoch = -1,
                                       .cut_offset = -1,
                                       .fork_epoch = -1,
                                       .fork_offset = -1,
                                       .followed = -1,
                                       .copied = -1,
                                       .shared_epoch = -1,
                                       .stop = SLICE_LIT(""),
                                       .earlier = MIRROR_FORK_NONE};
}

// What follows the round in a partition's row. False: it has none, or that of another round.
static bool find_row(const struct image *image, struct slice section, struct slice key, int32_t round,
                     struct slice *row)
{
    *row = image_config_value(image, MIRROR_RESOURCE, section, key);
    return !slice_is_null(*row) && take_number(row) == round;
}

int64_t mirrored_topic_source_ahead(const struct image *image, struct uuid topic)
{
    char section[MIRROR_SECTION_BYTES];
    struct slice row;
    leader_epoch fork_epoch = mirrored_partition_in(image, topic, 0).fork_epoch;
    return find_row(image, mirrored_section(topic, -1, section), TWICE, fork_epoch, &row) ? take_number(&row)
                                                                                          : -1;
}

static struct mirrored_partition read_partition(const struct image *image, struct slice section,
                                                int32_t round)
{
    struct mirrored_partition p = untouched_partition();
    struct slice row;
    if (find_row(image, section, ROW, round, &row)) {
        p.cut_epoch = (leader_epoch)take_number(&row);
        p.cut_offset = take_number(&row);
        p.cut_done = take_number(&row) > 0;
        p.fork_epoch = (leader_epoch)take_number(&row);
        p.fork_offset = take_number(&row);
        p.stop = row;
        p.waited = p.fork_epoch == 0 || (p.cut_epoch < 0 && p.cut_done);
    }
    if (find_row(image, section, EPOCHS, round, &row)) {
        p.followed = (leader_epoch)take_number(&row);
        p.copied = (leader_epoch)take_number(&row);
        p.shared_epoch = (leader_epoch)take_number(&row);
    }
    return p;
}

static bool names_cut(const struct image *image, struct slice section, struct slice key,
                      leader_epoch cut_epoch)
{
    struct slice row = cut_epoch >= 0 ? image_config_value(image, MIRROR_RESOURCE, section, key) : SLICE_NULL;
    return !slice_is_null(row) && take_number(&row) == cut_epoch;
}

struct mirrored_partition mirrored_partition_of(const struct image *image, struct uuid topic,
                                                const struct mirrored_topic *t, partition_id index)
{
    char buffer[MIRROR_SECTION_BYTES];
    struct slice section = mirrored_section(topic, index, buffer);
    struct mirrored_partition p = read_partition(image, section, t->round);
    if (p.fork_epoch > 0)
        p.mode = MIRROR_MODE_PROMOTED;
    else if (p.fork_epoch < 0 && !t->promoted)
        p.mode = index < t->adopted && p.cut_epoch < 0 ? MIRROR_MODE_WAITING : MIRROR_MODE_COPY;
    if (p.mode == MIRROR_MODE_WAITING) {
        struct mirrored_partition before = read_partition(image, section, t->round - 1);
        p.earlier = mirrored_partition_fork(&before);
    }
    p.drill = p.mode == MIRROR_MODE_PROMOTED && t->promotion == PROMOTION_DRILL;
    p.discards = names_cut(image, section, DISCARD, p.cut_epoch);
    p.recopies = names_cut(image, section, RECOPY, p.cut_epoch);
    return p;
}

struct mirrored_partition mirrored_partition_in(const struct image *image, struct uuid topic,
                                                partition_id index)
{
    struct mirrored_topic t;
    return mirrored_topic_of(image, topic, &t) ? mirrored_partition_of(image, topic, &t, index)
                                               : untouched_partition();
}

// If no leader has confirmed the cut, the log may still have older records beyond it.
struct mirror_fork mirrored_partition_fork(const struct mirrored_partition *p)
{
    if (p->waited)
        return (struct mirror_fork){.shared = p->cut_offset,
                                    .cut = -1,
                                    .epoch = p->shared_epoch,
                                    .followed = p->followed,
                                    .copied = p->copied,
                                    .waited = true};
    bool uncut = p->cut_epoch >= 0 && !p->cut_done && p->cut_offset < p->fork_offset;
    return (struct mirror_fork){.shared = uncut ? p->cut_offset : p->fork_offset,
                                .cut = p->cut_offset,
                                .epoch = p->fork_epoch,
                                .followed = p->followed,
                                .copied = p->copied};
}

bool mirror_explain_read_only(const struct image *image, const struct image_topic *t, partition_id index,
                              struct errmsg *why)
{
    struct mirrored_topic origin;
    struct mirror m = {.state = MIRROR_MIRRORING};
    if (!t || !mirrored_topic_of(image, topic_id(t), &origin) || origin.promoted)
        return false;
    (void)mirror_find(image, origin.mirror, &m);
    struct mirrored_partition p = mirrored_partition_of(image, topic_id(t), &origin, index);
    const char *step = "To write here, stop the source's producers and run 'kraft-admin mirror promote";
    bool gave = m.name.len > 0 && mirror_switch_of(image, &m).kind == SWITCH_GIVE;
    if (m.state < MIRROR_DRAINING && (gave || (origin.adopted > 0 && p.mode == MIRROR_MODE_COPY)))
        step = "A switch moves its writes to the other cluster: send this client there, and see "
               "'kraft-admin mirror status";
    else if (p.mode == MIRROR_MODE_WAITING || p.stop.len > 0)
        step = "A plain 'mirror promote' is refused while it cannot catch up; see 'kraft-admin mirror status";
    else if (m.state >= MIRROR_DRAINING)
        step = "A 'mirror promote' is under way; see 'kraft-admin mirror status";
    const char *option = origin.mirror.len > 0 && origin.mirror.data[0] == '-' ? "--mirror=" : "";
    (void)err_set(why, ERR_STATE,
                  "The topic is read-only until mirror '" SLICE_FMT "' is promoted. %s %s" SLICE_FMT "'.",
                  SLICE_ARG(origin.mirror), step, option, SLICE_ARG(origin.mirror));
    return true;
}

bool mirror_explain_fixed(const struct image *image, const struct image_topic *t, partition_id index,
                          struct errmsg *why)
{
    struct mirrored_topic origin;
    if (!t || !mirrored_topic_of(image, topic_id(t), &origin) || origin.promotion != PROMOTION_DRILL)
        return mirror_explain_read_only(image, t, index, why);
    (void)err_set(why, ERR_STATE,
                  "The topic is in a drill of mirror '" SLICE_FMT "', and 'kraft-admin mirror discard' "
                  "could not undo this.",
                  SLICE_ARG(origin.mirror));
    return true;
}

bool mirror_section_parse(int8_t type, struct slice name, struct uuid *topic, partition_id *index)
{
    *topic = UUID_ZERO;
    *index = -1;
    if (type != MIRROR_RESOURCE)
        return false;
    if (!take_prefix(&name, SLICE_LIT(TOPIC_PREFIX)))
        return slice_equal(name, LIST) || take_prefix(&name, SLICE_LIT(SETTINGS_PREFIX)) ||
               take_prefix(&name, SLICE_LIT(MIRROR_SWITCH_PREFIX));
    if (name.len > UUID_TEXT_BYTES) {
        struct slice number = slice_of(name.data + UUID_TEXT_BYTES, name.len - UUID_TEXT_BYTES);
        *index = (partition_id)take_number(&number);
        name.len = UUID_TEXT_BYTES - 1;
    }
    return uuid_parse(name, topic);
}

static int is_mirror_section(const struct image_config *c, void *data)
{
    return mirror_section_parse(c->type, c->name, &(struct uuid){0}, &(partition_id){0});
}

bool mirror_delta_matters(const struct image_delta *delta)
{
    for (const struct delta_config *c = delta->configs; c && c < delta->configs + delta->configs_count; c++)
        if (is_mirror_section(c->after ? c->after : c->before, NULL))
            return true;
    return false;
}

bool mirror_delta_changes_roles(const struct image_delta *delta)
{
    for (const struct delta_config *c = delta->configs; c && c < delta->configs + delta->configs_count; c++) {
        const struct image_config *section = c->after ? c->after : c->before;
        partition_id index;
        if (!mirror_section_parse(section->type, section->name, &(struct uuid){0}, &index))
            continue;
        if (index < 0 || !slice_equal(image_config_value(delta->from, MIRROR_RESOURCE, section->name, ROW),
                                      image_config_value(delta->to, MIRROR_RESOURCE, section->name, ROW)))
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
    put(records, LIST, m->name,
        slice_str(arena_printf(records->arena, "%s %" PRId64 " %" PRId64 " " SLICE_FMT, state_names[m->state],
                               m->version, m->id, SLICE_ARG(m->source_cluster))));
}

void mirror_write_setting(struct record_list *records, struct slice name, struct slice key,
                          struct slice value)
{
    char section[MIRROR_SECTION_BYTES];
    put(records, settings_section(name, section), key, value);
}

static bool is_sites_own(struct slice setting)
{
    return mirror_config_key(setting).len > 0 || slice_equal_str(setting, MIRROR_THROTTLE) ||
           slice_equal_str(setting, MIRROR_REPLICATION_FACTOR);
}

void mirror_write_removal(struct record_list *records, const struct mirror *m, bool retires)
{
    put(records, LIST, m->name, SLICE_NULL);
    for (int32_t i = 0; i < m->settings->entries_count; i++)
        if (!retires || !is_sites_own(m->settings->entries[i].key))
            mirror_write_setting(records, m->name, m->settings->entries[i].key, SLICE_NULL);
}

void mirrored_topic_write(struct record_list *records, struct uuid topic, const struct mirrored_topic *t)
{
    char section[MIRROR_SECTION_BYTES], source[UUID_TEXT_BYTES];
    uuid_format(t->source_id, source);
    put(records, mirrored_section(topic, -1, section), ROW,
        slice_str(arena_printf(records->arena, SLICE_FMT " %" PRId64 " %s %d %d %d %" PRId64 " " SLICE_FMT,
                               SLICE_ARG(t->mirror), t->mirror_id, source, t->promoted, t->round, t->adopted,
                               t->created, SLICE_ARG(t->source_cluster))));
}

void mirrored_topic_write_source_ahead(struct record_list *records, struct uuid topic,
                                       leader_epoch fork_epoch, int64_t ahead)
{
    char section[MIRROR_SECTION_BYTES];
    put(records, mirrored_section(topic, -1, section), TWICE,
        ahead < 0 ? SLICE_NULL : slice_str(arena_printf(records->arena, "%d %" PRId64, fork_epoch, ahead)));
}

void mirrored_partition_write(struct record_list *records, struct uuid topic, const struct mirrored_topic *t,
                              partition_id index, const struct mirrored_partition *p)
{
    char section[MIRROR_SECTION_BYTES];
    put(records, mirrored_section(topic, index, section), ROW,
        slice_str(arena_printf(records->arena, "%d %d %" PRId64 " %d %d %" PRId64 " " SLICE_FMT, t->round,
                               p->cut_epoch, p->cut_offset, p->cut_done, p->fork_epoch, p->fork_offset,
                               SLICE_ARG(p->stop))));
}

void mirrored_topic_write_promotion(struct record_list *records, struct uuid topic,
                                    const struct mirrored_topic *t)
{
    char section[MIRROR_SECTION_BYTES];
    const char *kind = promotion_name(t->promotion);
    put(records, mirrored_section(topic, -1, section), PROMOTION,
        kind ? slice_str(arena_printf(records->arena, "%d %s", t->round, kind)) : SLICE_NULL);
}

void mirrored_partition_write_epochs(struct record_list *records, struct uuid topic,
                                     const struct mirrored_topic *t, partition_id index,
                                     const struct mirrored_partition *p)
{
    char section[MIRROR_SECTION_BYTES];
    put(records, mirrored_section(topic, index, section), EPOCHS,
        slice_str(
            arena_printf(records->arena, "%d %d %d %d", t->round, p->followed, p->copied, p->shared_epoch)));
}

void mirrored_partition_write_discard(struct record_list *records, struct uuid topic, partition_id index,
                                      leader_epoch cut_epoch)
{
    char section[MIRROR_SECTION_BYTES];
    put(records, mirrored_section(topic, index, section), DISCARD,
        slice_str(arena_printf(records->arena, "%d", cut_epoch)));
}

void mirrored_partition_write_recopy(struct record_list *records, struct uuid topic, partition_id index,
                                     leader_epoch cut_epoch)
{
    char section[MIRROR_SECTION_BYTES];
    put(records, mirrored_section(topic, index, section), RECOPY,
        slice_str(arena_printf(records->arena, "%d", cut_epoch)));
}

void mirrored_topic_save(struct record_list *records, const struct image *image, struct uuid topic,
                         int64_t switch_id)
{
    char buffer[MIRROR_SECTION_BYTES];
    struct slice section = mirrored_section(topic, -1, buffer);
    struct slice row = image_config_value(image, MIRROR_RESOURCE, section, ROW);
    put(records, section, BEFORE,
        slice_str(arena_printf(records->arena, "%" PRId64 " " SLICE_FMT, switch_id, SLICE_ARG(row))));
}

// The rows of its partitions are those of the round before, since a partition that waits gets none.
bool mirrored_topic_restore(struct record_list *records, const struct image *image, struct uuid topic,
                            int64_t switch_id)
{
    char buffer[MIRROR_SECTION_BYTES];
    struct slice section = mirrored_section(topic, -1, buffer);
    struct slice row = image_config_value(image, MIRROR_RESOURCE, section, BEFORE);
    if (slice_is_null(row) || take_number(&row) != switch_id)
        return false;
    put(records, section, ROW, row.len > 0 ? row : SLICE_NULL);
    put(records, section, BEFORE, SLICE_NULL);
    return true;
}
