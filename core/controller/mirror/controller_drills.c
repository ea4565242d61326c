// SPDX-License-Identifier: Apache-2.0
// Notes and takes back the changes of drills, in the private section drill/MIRROR.
//
// A value is "=" and what there was before the drill, or "-" for nothing.
#include "core/controller/mirror/controller_drills.h"

#include "core/controller/controller_priv.h"
#include "core/controller/elr.h"
#include "core/metadata/acl_index.h"
#include "core/metadata/acl_text.h"
#include "core/metadata/mirror/copied.h"
#include "core/metadata/private_state.h"
#include "core/security/acl.h"

#define TAKEN_BACK_MAX 1000 // records of one batch, to which clearing an ELR may add
#define NOTE_BYTES_MAX 30000
#define TAKEN_BACK_BYTES_MAX (1U << 20) // of the notes of one batch

static const struct image_config *notes_of(const struct image *image, const struct mirror *m)
{
    return private_section_entries(image, named_section(PRIVATE_DRILL, m->name));
}

// Walks the topics that are in a drill, as mirrored_topic_next does.
static const struct image_topic *next_in_drill(const struct image *image, const struct mirror *m,
                                               const struct image_topic *after)
{
    struct mirrored_topic origin;
    do
        after = mirrored_topic_next(image, m->name, after, &origin);
    while (after && origin.promotion != PROMOTION_DRILL);
    return after;
}

static bool is_in_drill(const struct image *image, const struct mirror *m, const struct image_topic *t)
{
    struct mirrored_topic origin;
    return t && mirrored_topic_of(image, topic_id(t), &origin) && origin.promotion == PROMOTION_DRILL &&
           slice_equal(origin.mirror, m->name);
}

// ---- notes

static struct slice joined(struct controller *c, const char *head, struct slice rest)
{
    struct strbuf text = {0};
    strbuf_add_str(&text, head);
    strbuf_add_slice(&text, rest);
    struct slice copy = arena_dup_slice(c->arena, strbuf_slice(&text));
    strbuf_fini(&text);
    return copy;
}

static struct slice id_text(struct controller *c, struct uuid id)
{
    char *text = arena_alloc(c->arena, UUID_TEXT_BYTES);
    uuid_format(id, text);
    return slice_str(text);
}

// False if it is too long.
static bool note(struct controller *c, const struct mirror *m, struct slice key, struct slice before,
                 struct record_list *records)
{
    if (slice_is_null(private_section_get(c->image, named_section(PRIVATE_DRILL, m->name), key)))
        private_section_set(records, named_section(PRIVATE_DRILL, m->name), key,
                            slice_is_null(before) ? SLICE_LIT("-") : joined(c, "=", before));
    return key.len <= NOTE_BYTES_MAX && before.len <= NOTE_BYTES_MAX;
}

static bool note_config(struct controller *c, const struct mirror *m, const struct kp_config_record *r,
                        struct record_list *records)
{
    const struct image_topic *t = image_topic_named(c->image, r->resource_name);
    bool of_topic = r->resource_type == CONFIG_RESOURCE_TOPIC && is_in_drill(c->image, m, t);
    bool copies_groups = slice_is_null(m->groups) || m->groups.len > 0;
    if (!of_topic && !(r->resource_type == CONFIG_RESOURCE_GROUP && copies_groups))
        return true;
    const char *head =
        arena_printf(c->arena, "%s " SLICE_FMT " ", of_topic ? "topic" : "group", SLICE_ARG(r->name));
    return note(c, m, joined(c, head, of_topic ? id_text(c, topic_id(t)) : r->resource_name),
                image_config_value(c->image, r->resource_type, r->resource_name, r->name), records);
}

static bool concerns_drill(const struct image *image, const struct mirror *m, const struct image_acl *a)
{
    if (!m->acls || a->resource.len + a->principal.len + a->host.len > ACL_TEXT_BYTES_MAX)
        return false; // it is not copied
    if (a->resource_type != ACL_TOPIC)
        return a->resource_type == ACL_GROUP || a->resource_type == ACL_TRANSACTIONAL_ID;
    if (a->pattern_type == ACL_LITERAL)
        return slice_equal_str(a->resource, "*") ||
               is_in_drill(image, m, image_topic_named(image, a->resource));
    for (const struct image_topic *t = NULL; (t = next_in_drill(image, m, t));)
        if (topic_name(t).len >= a->resource.len &&
            slice_equal(slice_of(topic_name(t).data, a->resource.len), a->resource))
            return true;
    return false;
}

static bool note_acl(struct controller *c, const struct mirror *m, const struct image_acl *a,
                     struct record_list *records)
{
    if (!concerns_drill(c->image, m, a))
        return true;
    struct strbuf text = {0};
    bool fits = note(c, m, joined(c, "acl ", id_text(c, a->id)),
                     image_acl(c->image, a->id) ? acl_text_of(a, &text) : SLICE_NULL, records);
    strbuf_fini(&text);
    return fits;
}

// The record is a copy, since the list moves as it grows.
static bool note_record(struct controller *c, const struct mirror *m, struct metadata_record r,
                        struct record_list *records)
{
    const struct kp_access_control_entry_record *added = &r.body.access_control_entry;
    switch (r.type) {
    case METADATA_CONFIG:
        return note_config(c, m, &r.body.config, records);
    case METADATA_REMOVE_ACCESS_CONTROL_ENTRY:
        return note_acl(c, m, image_acl(c->image, r.body.remove_access_control_entry.id), records);
    case METADATA_ACCESS_CONTROL_ENTRY:
        return note_acl(c, m,
                        &(struct image_acl){.id = added->id,
                                            .resource = added->resource_name,
                                            .principal = added->principal,
                                            .host = added->host,
                                            .resource_type = added->resource_type,
                                            .pattern_type = added->pattern_type},
                        records);
    default:
        return true;
    }
}

struct refusal drills__note_changes(struct controller *c, uint32_t first, struct record_list *records)
{
    uint32_t end = records->count;
    bool fits = true;
    for (int32_t i = 0; first < end && i < mirror_count(c->image); i++) {
        struct mirror m = mirror_at(c->image, i);
        if (!next_in_drill(c->image, &m, NULL))
            continue;
        for (uint32_t k = first; k < end; k++)
            fits &= note_record(c, &m, records->items[k], records);
    }
    if (records->count == end || (fits && records->count <= CONTROLLER_RECORDS_MAX))
        return NO_REFUSAL;
    record_list_cut(records, first);
    return controller__refuse(c, KE_POLICY_VIOLATION,
                              "A mirror is in a drill, and could not take back so large a change. Split the "
                              "request, or run 'kraft-admin mirror discard' first.");
}

// ---- taking back

// Whether the topic stays in a drill after that discard.
static bool stays(const struct image *image, const struct mirror *m, const struct mirror_switch *s,
                  const struct image_topic *t)
{
    return is_in_drill(image, m, t) && !(s && mirror_switch_covers(s, topic_name(t)));
}

static bool goes_on(const struct image *image, const struct mirror *m, const struct mirror_switch *s)
{
    for (const struct image_topic *t = NULL; (t = next_in_drill(image, m, t));)
        if (stays(image, m, s, t))
            return true;
    return false;
}

static void take_back_acl(struct controller *c, struct slice id, struct slice before,
                          struct record_list *records)
{
    struct image_acl acl = {0};
    if (!uuid_parse(id, &acl.id))
        return;
    bool exists = image_acl(c->image, acl.id) != NULL;
    if (exists && slice_is_null(before)) {
        record_list_add(records, METADATA_REMOVE_ACCESS_CONTROL_ENTRY, 0)
            ->body.remove_access_control_entry.id = acl.id;
    } else if (!exists && !slice_is_null(before) && acl_text_parse(before, &acl) &&
               !copied_acl_is_revoked(c->image, before)) {
        struct kp_access_control_entry_record r = acl_record_of(&acl);
        r.id = acl.id;
        record_list_add(records, METADATA_ACCESS_CONTROL_ENTRY, 0)->body.access_control_entry = r;
    }
}

static void take_back_config(struct controller *c, struct slice topic, struct slice name, struct slice before,
                             struct record_list *records)
{
    uint32_t first = records->count;
    config_record_add(records, CONFIG_RESOURCE_TOPIC, topic, name, before);
    (void)elr_follow_configs(c, first, records); // a minimum that cannot be lowered safely stays
}

bool drills__take_back(struct controller *c, const struct mirror *m, const struct mirror_switch *s,
                       struct record_list *records)
{
    const struct image_config *notes = notes_of(c->image, m);
    bool is_last = notes->entries_count > 0 && !goes_on(c->image, m, s);
    uint32_t first = records->count;
    size_t bytes = 0;
    for (int32_t i = 0; i < notes->entries_count; i++) {
        if (records->count - first >= TAKEN_BACK_MAX || bytes >= TAKEN_BACK_BYTES_MAX)
            break;
        struct slice rest = notes->entries[i].key, kind = private_state_take_word(&rest);
        struct slice value = arena_dup_slice(records->arena, notes->entries[i].value);
        struct slice before =
            value.len > 0 && value.data[0] == '=' ? slice_of(value.data + 1, value.len - 1) : SLICE_NULL;
        if (slice_equal_str(kind, "topic")) {
            struct slice name = private_state_take_word(&rest);
            struct uuid id;
            const struct image_topic *t = uuid_parse(rest, &id) ? image_topic(c->image, id) : NULL;
            if (stays(c->image, m, s, t))
                continue;
            if (t)
                take_back_config(c, topic_name(t), name, before, records);
        } else if (!is_last) {
            continue;
        } else if (slice_equal_str(kind, "group")) {
            struct slice name = private_state_take_word(&rest);
            config_record_add(records, CONFIG_RESOURCE_GROUP, rest, name, before);
        } else {
            take_back_acl(c, rest, before, records);
        }
        private_section_set(records, named_section(PRIVATE_DRILL, m->name), notes->entries[i].key,
                            SLICE_NULL);
        bytes += notes->entries[i].key.len + value.len;
    }
    return records->count > first;
}

bool drills__have_leftovers(const struct image *image, const struct mirror *m)
{
    return notes_of(image, m)->entries_count > 0 && !goes_on(image, m, NULL);
}
