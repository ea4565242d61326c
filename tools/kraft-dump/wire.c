// SPDX-License-Identifier: Apache-2.0
// kraft-dump wire: protocol messages, one JSON object a line, from hex to fields and back.
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/hex.h"
#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "core/base/unit_text.h"
#include "core/protocol/json.h"
#include "tools/kraft-dump/dump.h"

struct wire {
    const struct kp_message_type *type; // message of this line
    int version;                        // its version
    struct arena arena;                 // what the message points to
    struct errmsg err;                  // why the line cannot be turned
};

static int parse_hex(struct wire *w, const json_t *hex, struct slice *out)
{
    const char *text = json_string_value(hex);
    size_t len = json_string_length(hex);
    if (!text || len % 2)
        return err_set(&w->err, ERR_INVALID, "hex must be text of an even length");
    uint8_t *bytes = arena_alloc(&w->arena, len / 2 + 1);
    if (!hex_decode(slice_of(text, len), bytes))
        return err_set(&w->err, ERR_INVALID, "hex has an invalid character at %zu",
                       strspn(text, "0123456789abcdefABCDEF"));
    *out = slice_of(bytes, len / 2);
    return 0;
}

static json_t *hex_of(struct wire *w, const uint8_t *bytes, size_t len)
{
    char *text = arena_alloc(&w->arena, HEX_BYTES(len));
    (void)hex_encode(slice_of(bytes, len), text);
    return json_stringn(text, 2 * len);
}

static int read_type(struct wire *w, const json_t *line)
{
    const char *name = json_string_value(json_object_get(line, "message"));
    const json_t *version = json_object_get(line, "version");
    if (!name || !json_is_integer(version))
        return err_set(&w->err, ERR_INVALID, "message and version are needed");
    w->type = kp_message_by_name(slice_str(name));
    if (!w->type)
        return err_set(&w->err, ERR_NOTFOUND, "there is no message %s", name);
    json_int_t v = json_integer_value(version);
    if (v < w->type->min_version || v > w->type->max_version)
        return err_set(&w->err, ERR_UNSUPPORTED, "%s has versions %d to %d", name, w->type->min_version,
                       w->type->max_version);
    w->version = (int)v;
    return 0;
}

static int read_message(struct wire *w, const json_t *line, void *message)
{
    const json_t *hex = json_object_get(line, "hex"), *fields = json_object_get(line, "json");
    struct slice bytes = SLICE_NULL;
    struct kp_reader r;
    if (!hex && !fields)
        return err_set(&w->err, ERR_INVALID, "hex or json is needed");
    if (!hex)
        return kp_message_from_json(w->type, message, fields, w->version, KP_JSON_STRICT, &w->arena, &w->err);
    int err = parse_hex(w, hex, &bytes);
    if (err)
        return err;
    kp_reader_init(&r, bytes, &w->arena, &w->err);
    if ((err = kp_message_decode(w->type, message, &r, w->version)))
        return err;
    if (kp_reader_left(&r))
        return err_set(&w->err, ERR_MALFORMED, "%s after the message",
                       units_count((int64_t)kp_reader_left(&r), "byte").text);
    return 0;
}

// Gives the answer's object, or NULL with w->err set.
static json_t *turn(struct wire *w, const json_t *line)
{
    if (read_type(w, line))
        return NULL;
    void *message = arena_alloc(&w->arena, w->type->size);
    if (read_message(w, line, message))
        return NULL;
    size_t size = kp_message_size(w->type, message, w->version);
    uint8_t *bytes = arena_alloc(&w->arena, size + 1);
    int err = kp_message_encode_into(w->type, message, bytes, w->version);
    if (err) {
        err_set(&w->err, err, "it cannot be encoded: %s", err_text(err));
        return NULL;
    }
    json_t *answer = json_object();
    json_object_set_new(answer, "message", json_string(w->type->name));
    json_object_set_new(answer, "version", json_integer(w->version));
    json_object_set_new(answer, "api_key", json_integer(w->type->key));
    json_object_set_new(answer, "json", kp_message_to_json(w->type, message, w->version));
    json_object_set_new(answer, "hex", hex_of(w, bytes, size));
    return answer;
}

static int one_line(struct wire *w, const char *text, size_t len, long number)
{
    json_error_t error;
    json_t *answer = NULL, *line = json_loadb(text, len, JSON_ALLOW_NUL, &error);
    int status = DUMP_OK;
    w->err.text[0] = 0;
    if (line)
        answer = turn(w, line);
    else
        err_set(&w->err, ERR_INVALID, "not JSON: %s", error.text);
    if (!answer) {
        answer = json_pack("{s:s, s:I}", "error", w->err.text, "line", (json_int_t)number);
        status = DUMP_BAD;
    }
    json_dumpf(answer, stdout, JSON_COMPACT);
    putchar('\n');
    json_decref(answer);
    json_decref(line);
    arena_reset(&w->arena);
    return status;
}

static const char *kind_name(enum kp_message_kind kind)
{
    static const char *const names[] = {"request",     "response", "metadata", "group",
                                        "transaction", "share",    "remote",   "data"};
    return names[kind];
}

static int list_messages(void)
{
    for (unsigned i = 0; i < kp_message_types_count; i++) {
        const struct kp_message_type *t = kp_message_types[i];
        printf("%-52s %-11s key %3d  versions %d-%d\n", t->name, kind_name(t->kind), t->key, t->min_version,
               t->max_version);
    }
    return DUMP_OK;
}

static int run(struct args *args)
{
    struct wire w = {0};
    char *text = NULL;
    size_t room = 0;
    ssize_t len;
    int status = DUMP_OK;
    if (args_flag(args, "list"))
        return list_messages();
    arena_init(&w.arena);
    for (long number = 1; (len = getline(&text, &room, stdin)) > 0; number++) {
        if (text[len - 1] == '\n')
            len--;
        if (len > 0 && one_line(&w, text, (size_t)len, number) != DUMP_OK)
            status = DUMP_BAD;
    }
    arena_fini(&w.arena);
    free(text);
    return status;
}

static const struct args_option options[] = {
    {"list", NULL, "list all message names and versions"},
    {0},
};

const struct dump_command dump_wire = {
    {.name = "wire",
     .options = options,
     .purpose = "convert protocol messages between hex and JSON",
     .details = "Each line of standard input is a JSON object with \"message\" (a name from --list), "
                "\"version\", and either \"hex\" (the bytes without length prefix and header) or \"json\" "
                "(the fields). Each output line has all four; its hex is always re-encoded. A bad line "
                "produces an object with \"error\" and \"line\".",
     .example =
         "echo '{\"message\":\"HeartbeatResponseData\",\"version\":0,\"hex\":\"001b\"}' | kraft-dump wire"},
    run,
};
