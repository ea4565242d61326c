// SPDX-License-Identifier: Apache-2.0
// Reads and writes configs through the records that an operation has made so far.
#include "core/controller/config_edit.h"

void config_edit_init(struct config_edit *e, const struct image *image, struct record_list *records)
{
    *e = (struct config_edit){.image = image, .records = records};
    hmap_init(&e->written, HMAP_SLICE);
}

void config_edit_fini(struct config_edit *e)
{
    hmap_fini(&e->written);
}

struct config_setting config_edit_private(struct config_edit *e, struct private_section s, struct slice key)
{
    return (struct config_setting){PRIVATE_STATE_RESOURCE, private_section_name(s, e->records->arena), key};
}

static struct slice path_of(struct config_edit *e, struct config_setting s)
{
    return slice_str(arena_printf(e->records->arena, "%d/" SLICE_FMT "/" SLICE_FMT, s.type,
                                  SLICE_ARG(s.resource), SLICE_ARG(s.key)));
}

static struct kp_config_record *record_of(struct config_edit *e, struct config_setting s)
{
    uintptr_t number = (uintptr_t)hmap_get(&e->written, path_of(e, s));
    return number ? &e->records->items[number - 1].body.config : NULL;
}

struct slice config_edit_get(struct config_edit *e, struct config_setting s)
{
    const struct kp_config_record *r = record_of(e, s);
    return r ? r->value : image_config_value(e->image, s.type, s.resource, s.key);
}

void config_edit_set(struct config_edit *e, struct config_setting s, struct slice value)
{
    struct kp_config_record *r = record_of(e, s);
    if (r) {
        r->value = arena_dup_slice(e->records->arena, value);
    } else if (!slice_equal(config_edit_get(e, s), value)) {
        config_record_add(e->records, s.type, s.resource, s.key, value);
        (void)hmap_put(&e->written, path_of(e, s), (void *)(uintptr_t)e->records->count);
    }
}
