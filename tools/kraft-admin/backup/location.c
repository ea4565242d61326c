// SPDX-License-Identifier: Apache-2.0
// Keys, listings, sealed JSON and its compression.
#include "tools/kraft-admin/backup/location.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/base/assert.h"
#include "core/record/codec.h"
#include "core/record/crc32c.h"

#define SEAL ",\n\"crc32c\":\"%08" PRIx32 "\"}\n"

struct location_key location_key(const char *format, ...)
{
    struct location_key key;
    va_list values;
    va_start(values, format);
    (void)vsnprintf(key.text, sizeof key.text, format, values);
    va_end(values);
    return key;
}

int64_t location_take_number(const char **name, char separator)
{
    char *end;
    long long number = **name >= '0' && **name <= '9' ? strtoll(*name, &end, 10) : -1;
    if (number < 0 || *end != separator)
        return -1;
    *name = end + 1;
    return number;
}

static int add_size_cb(void *sizes, const struct store_entry *e)
{
    json_object_set_new(sizes, e->key, json_integer((json_int_t)e->bytes));
    return 0;
}

int location_list(struct object_store *store, const char *directory, enum store_depth depth, json_t *sizes,
                  struct errmsg *why)
{
    return store_list(store, directory, depth, add_size_cb, sizes, NULL, why);
}

bool location_delete(struct object_store *store, const json_t *keys)
{
    for (size_t i = 0; i < json_array_size(keys); i++)
        if (store_delete(store, json_string_value(json_array_get(keys, i)), NULL, NULL) != 0)
            return false;
    return true;
}

static int add_cb(const char *bytes, size_t len, void *out)
{
    strbuf_add(out, bytes, len);
    return 0;
}

void location_begin_json(const json_t *members, struct strbuf *out)
{
    strbuf_printf(out, "{\"format\":%d,", LOCATION_FORMAT);
    (void)json_dump_callback(members, add_cb, out, JSON_COMPACT | JSON_EMBED);
}

void location_seal(struct strbuf *out)
{
    strbuf_printf(out, SEAL, crc32c(out->data, out->len));
}

int location_unseal(struct slice text, json_t **out, struct errmsg *why)
{
    char seal[LOCATION_SEAL_BYTES + 1];
    size_t covered = text.len > LOCATION_SEAL_BYTES ? text.len - LOCATION_SEAL_BYTES : 0;
    (void)snprintf(seal, sizeof seal, SEAL, crc32c(text.data, covered));
    bool is_intact = covered > 0 && memcmp(text.data + covered, seal, LOCATION_SEAL_BYTES) == 0;
    *out = is_intact ? json_loadb((const char *)text.data, text.len, JSON_ALLOW_NUL, NULL) : NULL;
    if (!*out)
        return err_set(why, ERR_CORRUPT, "its manifest is damaged");
    if (json_integer_value(json_object_get(*out, "format")) > LOCATION_FORMAT)
        return err_set(why, ERR_UNSUPPORTED, "a later release has written it; use that one's kraft-admin");
    return 0;
}

struct text_sink {
    struct codec_sink sink; // first, so that pointers convert
    struct strbuf *out;
};

static int write_cb(struct codec_sink *sink, const uint8_t *data, size_t len)
{
    strbuf_add(((struct text_sink *)sink)->out, data, len);
    return 0;
}

void location_compress(struct slice text, struct strbuf *out)
{
    struct text_sink sink = {{write_cb}, out};
    struct codec_writer *writer = codec_writer_open(CODEC_ZSTD, CODEC_LEVEL_DEFAULT, &sink.sink, NULL);
    int err = codec_writer_write(writer, text.data, text.len);
    err = err != 0 ? err : codec_writer_finish(writer);
    MUST(err == 0);
    codec_writer_close(writer);
}

int location_decompress(struct slice frame, size_t bytes_max, struct strbuf *out)
{
    struct codec_reader *reader = codec_reader_open(CODEC_ZSTD, frame, NULL);
    uint8_t part[16 << 10];
    size_t got, total = 0;
    int err;
    while ((err = codec_reader_read(reader, part, sizeof part, &got)) == 0 && got > 0 &&
           (total += got) <= bytes_max)
        strbuf_add(out, part, got);
    codec_reader_close(reader);
    return err == 0 && total <= bytes_max ? 0 : ERR_CORRUPT;
}
