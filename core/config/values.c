// SPDX-License-Identifier: Apache-2.0
// Collects what the operator set, from the file and the command line; variables.c adds the environment.
#include "core/config/values.h"

#include "core/base/mem.h"
#include "core/base/properties.h"
#include "core/base/strbuf.h"

void config_values_init(struct config_values *v)
{
    *v = (struct config_values){.count = 0};
    arena_init(&v->arena);
    hmap_init(&v->by_key, HMAP_SLICE);
}

void config_values_fini(struct config_values *v)
{
    hmap_fini(&v->by_key);
    mem_free(v->items);
    arena_fini(&v->arena);
    v->items = NULL;
    v->count = v->cap = 0;
}

static struct slice keep(struct config_values *v, struct slice s)
{
    char *copy = arena_alloc(&v->arena, s.len + 1);
    if (s.len > 0) {
        memcpy(copy, s.data, s.len);
    }
    copy[s.len] = '\0';
    return slice_of(copy, s.len);
}

void config_values_set(struct config_values *v, struct slice key, struct slice value,
                       enum config_origin origin, uint32_t line)
{
    struct config_entry *e = hmap_get(&v->by_key, key);
    if (!e) {
        e = arena_zalloc(&v->arena, sizeof *e);
        e->key = keep(v, key);
        (void)hmap_put(&v->by_key, e->key, e);
        if (v->count == v->cap) {
            v->cap = v->cap ? v->cap * 2 : 32;
            v->items = mem_realloc(v->items, v->cap * sizeof(struct config_entry *));
        }
        v->items[v->count++] = e;
    }
    e->value = keep(v, value);
    e->origin = origin;
    e->line = line;
}

// Adds a character for each line of the text: 'P' if it continues a PEM block, up to the END line.
static void mark_pem_lines(struct slice text, struct strbuf *marks)
{
    bool inside = false;
    strbuf_add_char(marks, ' ');
    for (size_t at = 0; at < text.len; at++) {
        const uint8_t *here = text.data + at;
        size_t left = text.len - at;
        if (left >= 10 && memcmp(here, "-----BEGIN", 10) == 0) {
            inside = true;
        } else if (left >= 8 && memcmp(here, "-----END", 8) == 0) {
            inside = false;
        } else if (*here == '\n' || (*here == '\r' && (left == 1 || here[1] != '\n'))) {
            strbuf_add_char(marks, inside ? 'P' : ' ');
        }
    }
}

// PEM text that lacks backslashes turns into keys, which warnings and DescribeConfigs would show. A block may
// lack its END line, so keys that look like Kafka's stay: they have a dot, or are a short word in lower case.
static bool is_pem_text(const struct property *item, const struct strbuf *marks)
{
    const char *key = (const char *)item->key.data;
    bool word = item->key.len <= 16 && key[strspn(key, "abcdefghijklmnopqrstuvwxyz")] == '\0';
    bool inside = item->line <= marks->len && marks->data[item->line - 1] == 'P';
    return strncmp(key, "-----", 5) == 0 || (inside && !word && !strchr(key, '.'));
}

int config_values_add_file(struct config_values *v, struct slice text, struct errmsg *msg)
{
    if (text.len > 0 && memchr(text.data, 0, text.len < 8 ? text.len : 8)) {
        return err_set(msg, ERR_INVALID,
                       "the file is binary, UTF-32, or UTF-16 without a byte order mark: save it as UTF-8 or "
                       "ASCII text");
    }
    struct properties p;
    properties_init(&p);
    int rc = properties_parse(&p, text, msg);
    struct strbuf marks = {0};
    mark_pem_lines(text, &marks);
    for (size_t i = 0; rc == 0 && i < p.count; i++) {
        if (is_pem_text(&p.items[i], &marks)) {
            struct slice stand_in = SLICE_LIT("(PEM text whose lines do not end with a backslash)");
            if (!config_values_find(v, stand_in)) {
                config_values_set(v, stand_in, SLICE_LIT(""), CONFIG_FROM_FILE, p.items[i].line);
            }
            continue;
        }
        config_values_set(v, p.items[i].key, p.items[i].value, CONFIG_FROM_FILE, p.items[i].line);
        struct config_entry *e = hmap_get(&v->by_key, p.items[i].key);
        e->replaced_line = p.items[i].replaced_line;
    }
    strbuf_fini(&marks);
    properties_fini(&p);
    return rc;
}

bool config_is_provider_setting(struct slice key)
{
    struct slice prefix = SLICE_LIT("config.providers.");
    return key.len > prefix.len && memcmp(key.data, prefix.data, prefix.len) == 0;
}

int config_values_add_override(struct config_values *v, const char *text, struct errmsg *msg)
{
    const char *equals = strchr(text, '=');
    if (!equals || equals == text) {
        return err_set(msg, ERR_INVALID, "--override needs key=value, not \"%s\"", text);
    }
    config_values_set(v, slice_of(text, (size_t)(equals - text)), slice_str(equals + 1), CONFIG_FROM_OVERRIDE,
                      0);
    return 0;
}

const struct config_entry *config_values_find(const struct config_values *v, struct slice key)
{
    return hmap_get(&v->by_key, key);
}

struct slice config_values_get(const struct config_values *v, const char *key)
{
    const struct config_entry *e = config_values_find(v, slice_str(key));
    return e ? e->value : SLICE_NULL;
}
