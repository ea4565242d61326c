// SPDX-License-Identifier: Apache-2.0
// Compares the topics and configs of two images.
#include "core/recovery/differences.h"

#include "core/config/cleanup_pause.h"

#define LINES_MAX 1000

struct comparison {
    const struct image *kept, *newer;
    node_id node;         // that has `newer`
    struct strbuf *notes; // the caller's
    size_t count;         // of differences
};

static void add_value(struct strbuf *out, struct slice value)
{
    if (slice_is_null(value))
        strbuf_add_str(out, "not set");
    for (size_t i = 0; i < value.len; i++)
        strbuf_add_char(out, value.data[i] >= ' ' && value.data[i] <= '~' ? (char)value.data[i] : '?');
}

static void compare_key(struct comparison *c, int8_t type, struct slice name, struct slice key)
{
    struct slice kept = image_config_value(c->kept, type, name, key);
    struct slice newer = image_config_value(c->newer, type, name, key);
    if ((slice_is_null(kept) == slice_is_null(newer) && slice_equal(kept, newer)) ||
        slice_equal_str(key, CLEANUP_PAUSED_KEY) || ++c->count > LINES_MAX)
        return;
    bool of_topic = type == CONFIG_RESOURCE_TOPIC;
    strbuf_printf(c->notes, "%s" SLICE_FMT ": ",
                  of_topic       ? ""
                  : name.len > 0 ? "broker "
                                 : "all brokers",
                  SLICE_ARG(name));
    add_value(c->notes, key);
    if (!of_topic && (key.len < 4 || memcmp(key.data, "log.", 4) != 0)) {
        strbuf_printf(c->notes, " differs in the newer copy of node %d\n", c->node);
        return;
    }
    strbuf_add_str(c->notes, " will be ");
    add_value(c->notes, kept);
    strbuf_add_str(c->notes, ", but is ");
    add_value(c->notes, newer);
    strbuf_printf(c->notes, " in the newer copy of node %d\n", c->node);
}

static void compare_configs(struct comparison *c, int8_t type, struct slice name)
{
    const struct image_config *kept = image_config(c->kept, type, name);
    const struct image_config *newer = image_config(c->newer, type, name);
    for (int32_t i = 0; kept && i < kept->entries_count; i++)
        compare_key(c, type, name, kept->entries[i].key);
    for (int32_t i = 0; newer && i < newer->entries_count; i++)
        if (slice_is_null(image_config_value(c->kept, type, name, newer->entries[i].key)))
            compare_key(c, type, name, newer->entries[i].key);
}

void differences_note(const struct image *kept, const struct metadata_copy *newer, struct strbuf *notes)
{
    struct comparison c = {
        .kept = kept, .newer = newer->image, .node = newer->header.node_id, .notes = notes};
    struct strbuf id = {0};
    compare_configs(&c, CONFIG_RESOURCE_BROKER, SLICE_LIT(""));
    for (const struct image_broker *b = NULL; (b = image_broker_next(c.newer, b)) != NULL;) {
        strbuf_clear(&id);
        strbuf_printf(&id, "%d", b->id);
        compare_configs(&c, CONFIG_RESOURCE_BROKER, strbuf_slice(&id));
    }
    strbuf_fini(&id);
    for (const struct image_topic *t = NULL; (t = image_topic_next(kept, t)) != NULL;) {
        if (image_topic(c.newer, topic_id(t)))
            compare_configs(&c, CONFIG_RESOURCE_TOPIC, topic_name(t));
        else if (++c.count <= LINES_MAX)
            strbuf_printf(notes,
                          SLICE_FMT ": not in the newer copy of node %d, so it may have been deleted\n",
                          SLICE_ARG(topic_name(t)), c.node);
    }
    if (c.count > LINES_MAX)
        strbuf_printf(notes, "%zu more differences are not shown\n", c.count - LINES_MAX);
}
