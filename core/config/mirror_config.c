// SPDX-License-Identifier: Apache-2.0
// Sorts the keys kraft.mirror.NAME.KEY by their NAME.
#include "core/config/mirror_config.h"

#include "core/base/address.h"
#include "core/base/mem.h"
#include "core/config/check.h"

#define PREFIX_BYTES (sizeof MIRROR_KEY_PREFIX - 1)

bool mirror_config_covers(struct slice key)
{
    return key.len > PREFIX_BYTES && memcmp(key.data, MIRROR_KEY_PREFIX, PREFIX_BYTES) == 0;
}

static struct mirror_credentials *obtain(struct mirror_credentials **list, struct slice name)
{
    while (*list && !slice_equal_str(name, (*list)->name))
        list = &(*list)->next;
    if (!*list) {
        struct mirror_credentials *c = *list = mem_zalloc(sizeof *c);
        config_values_init(&c->values);
        c->name = arena_printf(&c->values.arena, SLICE_FMT, SLICE_ARG(name));
        c->label = arena_printf(&c->values.arena, "mirror:%s", c->name);
    }
    return *list;
}

// An entry of `hosts` is HOST, HOST:PORT, an IPv6 address or [IPv6]:PORT. Port 0 stands for any.
static int read_host(struct slice text, struct slice *host, uint16_t *port, struct errmsg *msg)
{
    size_t colons = 0;
    for (size_t i = 0; i < text.len; i++)
        colons += text.data[i] == ':';
    bool bracketed = text.len >= 2 && text.data[0] == '[';
    bool ends_in_bracket = bracketed && text.data[text.len - 1] == ']';
    *host = ends_in_bracket ? slice_of(text.data + 1, text.len - 2) : text;
    *port = 0;
    uint8_t address[16];
    if (colons == 0 || address_parse(*host, address) != 0)
        return 0;
    int err = endpoint_parse_host_port(text, host, port, msg);
    if (err == 0 && (*port == 0 || host->len == 0))
        return err_set(msg, ERR_INVALID, "\"" SLICE_FMT "\" is no address; write HOST or HOST:PORT",
                       SLICE_ARG(text));
    return err;
}

static int check_hosts(struct slice list, struct errmsg *msg)
{
    int err = 0;
    uint16_t port;
    for (struct slice one, host; err == 0 && config_list_next(&list, &one);)
        err = read_host(one, &host, &port, msg);
    return err;
}

static int add(struct mirror_credentials **list, const struct config_entry *e, struct errmsg *msg)
{
    const char *name = (const char *)e->key.data + PREFIX_BYTES, *dot = strchr(name, '.');
    struct slice key = slice_str(dot ? dot + 1 : "");
    bool is_protocol = slice_equal_str(key, "security.protocol");
    if (!dot || dot == name ||
        !(is_protocol || slice_equal_str(key, "hosts") || strncmp(dot, ".ssl.", 5) == 0 ||
          strncmp(dot, ".sasl.", 6) == 0))
        return err_set(msg, ERR_INVALID,
                       SLICE_FMT " is not known: after " MIRROR_KEY_PREFIX
                                 "NAME. comes hosts, security.protocol, or a client's ssl.* or sasl.* key",
                       SLICE_ARG(e->key));
    struct mirror_credentials *c = obtain(list, slice_of(name, (size_t)(dot - name)));
    config_values_set(&c->values, key, e->value, e->origin, e->line);
    const struct config_key *known = config_find(CONFIG_KIND_BROKER, key);
    int err = known ? config_check(known, e->value, msg) : 0;
    if (is_protocol && !security_protocol_parse(config_trim(e->value), &c->protocol))
        err = err_set(msg, ERR_INVALID, "use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
    if (slice_equal_str(key, "hosts"))
        err = check_hosts(e->value, msg);
    if (err != 0)
        err_prefix(msg, SLICE_FMT, SLICE_ARG(e->key));
    return err;
}

int mirror_config_read(const struct config_values *values, struct mirror_credentials **out,
                       struct errmsg *msg)
{
    int err = 0;
    for (size_t i = 0; err == 0 && i < values->count; i++)
        if (mirror_config_covers(values->items[i]->key))
            err = add(out, values->items[i], msg);
    for (const struct mirror_credentials *c = *out; err == 0 && c; c = c->next) {
        if (slice_is_null(config_values_get(&c->values, "security.protocol")))
            err = err_set(msg, ERR_INVALID, MIRROR_KEY_PREFIX "%s.security.protocol is missing", c->name);
        else if (slice_is_null(config_values_get(&c->values, "hosts")))
            err = err_set(msg, ERR_INVALID,
                          MIRROR_KEY_PREFIX "%s.hosts is missing: list the hosts of the source's address",
                          c->name);
    }
    return err;
}

bool mirror_credentials_allow(const struct mirror_credentials *c, struct slice host, uint16_t port)
{
    struct slice name;
    uint16_t only;
    for (struct slice list = config_values_get(&c->values, "hosts"), one; config_list_next(&list, &one);)
        if (read_host(one, &name, &only, NULL) == 0 && slice_equal(name, host) && (only == 0 || only == port))
            return true;
    return false;
}

void mirror_config_free(struct mirror_credentials *list)
{
    for (struct mirror_credentials *next; list; list = next) {
        next = list->next;
        config_values_fini(&list->values);
        mem_free(list);
    }
}
