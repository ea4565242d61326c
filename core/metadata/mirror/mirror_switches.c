// SPDX-License-Identifier: Apache-2.0
// Reads and writes a mirror's switch. Its section has a key for each topic, and ROW, which sorts before them.
#include "core/metadata/mirror/mirror_switches.h"

#include <inttypes.h>
#include <stdlib.h>

#include "core/base/hash.h"

#define ROW SLICE_LIT("#")

static const char *const kind_names[] = {"promote", "force", "drill", "discard", "take", "give"};
static const char *const phase_names[] = {"checking", "draining",  "ready",   "fencing", "released",
                                          "applying", "rewinding", "undoing", "done",    "undone"};

const char *switch_kind_name(enum switch_kind kind)
{
    return kind_names[kind];
}

const char *switch_phase_name(enum switch_phase phase)
{
    return phase_names[phase];
}

static void parse(struct slice row, struct mirror_switch *s)
{
    s->id = private_state_take_number(&row);
    struct slice kind = private_state_take_word(&row), phase = private_state_take_word(&row);
    for (enum switch_kind k = 0; k <= SWITCH_GIVE; k++)
        if (slice_equal_str(kind, kind_names[k]))
            s->kind = k;
    for (enum switch_phase p = 0; p <= SWITCH_UNDONE; p++)
        if (slice_equal_str(phase, phase_names[p]))
            s->phase = p;
    s->began = private_state_take_number(&row);
    s->limit_ms = private_state_take_number(&row);
    s->quiet_ms = private_state_take_number(&row);
    int64_t before = private_state_take_number(&row);
    s->before = before >= 0 && before <= MIRROR_PROMOTED ? (int)before : SWITCH_NO_MIRROR;
    s->reason = row;
}

struct mirror_switch mirror_switch_of(const struct image *image, const struct mirror *m)
{
    const struct mirror_switch none = {
        .id = -1, .phase = SWITCH_DONE, .quiet_ms = SWITCH_QUIET_MS, .reason = SLICE_LIT("")};
    struct mirror_switch s = none;
    const struct image_config *stored =
        private_section_entries(image, named_section(PRIVATE_SWITCH, m->name));
    if (stored->entries_count > 0 && slice_equal(stored->entries[0].key, ROW)) {
        parse(stored->entries[0].value, &s);
        s.topics = stored->entries + 1;
        s.topics_count = stored->entries_count - 1;
    }
    if (!mirror_switch_is_open(&s) && (m->state == MIRROR_DRAINING || m->state == MIRROR_PROMOTING)) {
        s = none;
        s.phase = m->state == MIRROR_DRAINING ? SWITCH_DRAINING : SWITCH_APPLYING;
    }
    return s;
}

static int compare_with_entry(const void *name, const void *entry)
{
    return slice_compare(*(const struct slice *)name, ((const struct image_config_entry *)entry)->key);
}

bool mirror_switch_covers(const struct mirror_switch *s, struct slice topic)
{
    return s->topics_count == 0 ||
           bsearch(&topic, s->topics, (size_t)s->topics_count, sizeof *s->topics, compare_with_entry);
}

int64_t mirror_switch_digest(const struct image *image, const struct mirror *m, const struct mirror_switch *s)
{
    uint64_t sum = 1;
    struct mirrored_topic origin;
    for (const struct image_topic *t = NULL; (t = mirrored_topic_next(image, m->name, t, &origin));) {
        struct uuid id = topic_id(t);
        if (mirror_switch_covers(s, topic_name(t)))
            sum += hash_pair(id.b, sizeof id.b, (uint64_t)topic_partition_count(t));
    }
    return (int64_t)sum;
}

int64_t mirror_switch_left_ms(const struct mirror_switch *s, time_ms now)
{
    int64_t passed = now > s->began ? now - s->began : s->began - now;
    return passed < s->limit_ms ? s->limit_ms - passed : 0;
}

bool mirror_switch_can_be_undone(const struct mirror_switch *s)
{
    return s->phase <= SWITCH_FENCING;
}

bool mirror_switch_is_overdue(const struct mirror_switch *s, time_ms now)
{
    return s->id >= 0 && mirror_switch_can_be_undone(s) && mirror_switch_left_ms(s, now) == 0;
}

// ---- records

void mirror_switch_write(struct record_list *records, struct slice mirror, const struct mirror_switch *s)
{
    if (s->id >= 0)
        private_section_set(
            records, named_section(PRIVATE_SWITCH, mirror), ROW,
            slice_str(arena_printf(records->arena,
                                   "%" PRId64 " %s %s %" PRId64 " %" PRId64 " %" PRId64 " %d " SLICE_FMT,
                                   s->id, kind_names[s->kind], phase_names[s->phase], s->began, s->limit_ms,
                                   s->quiet_ms, s->before, SLICE_ARG(s->reason))));
}

void mirror_switch_write_topics(struct record_list *records, struct slice mirror,
                                const struct mirror_switch *s)
{
    for (int32_t i = 0; i < s->topics_count; i++)
        private_section_set(records, named_section(PRIVATE_SWITCH, mirror), s->topics[i].key,
                            SLICE_LIT("topic"));
}

void mirror_switch_write_removal(struct record_list *records, const struct image *image, struct slice mirror)
{
    private_section_clear(records, image, named_section(PRIVATE_SWITCH, mirror));
}
