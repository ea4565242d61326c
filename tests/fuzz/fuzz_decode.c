// SPDX-License-Identifier: Apache-2.0
// Fuzz target: a schema from a registry, a filter, and a record that both are applied to.
//
// The input is a byte that chooses the kind of schema, a 16-bit length and the schema, an 8-bit length and
// the filter, and the record's value. Without its first five bytes, the value is the key too.
#include "core/base/assert.h"
#include "core/base/bytes.h"
#include "core/decode/datum_json.h"
#include "core/decode/filter.h"
#include "tests/fuzz/fuzz.h"

#define NOW_MS INT64_C(1767268800000)

enum { AVRO_SCHEMA, DESCRIPTOR, WHOLE_RESPONSE, INTERNAL_TOPIC, PROTO_FILE, KINDS };

static struct strbuf response; // to every request

static int get(const struct registry_request *request, struct strbuf *out, struct errmsg *msg)
{
    strbuf_add_slice(out, strbuf_slice(&response));
    return 0;
}

static mono_us stopped_clock(void)
{
    return 1;
}

static void make_response(struct tree_builder *b, int kind, struct slice schema)
{
    struct datum text = {.kind = DATUM_STRING, .text = schema};
    if (kind == WHOLE_RESPONSE) {
        strbuf_add_slice(&response, schema);
        return;
    }
    if (kind == DESCRIPTOR)
        datum_set_bytes(b, &text, schema);
    strbuf_printf(&response, "{\"schemaType\":\"%s\",\"schema\":",
                  kind == DESCRIPTOR || kind == PROTO_FILE ? "PROTOBUF" : "AVRO");
    MUST(datum_to_json(&text, SIZE_MAX, &response));
    strbuf_add_char(&response, '}');
}

// Arrays and maps make the text of a Protobuf message deeper than the message.
static void check(const struct decoded *d, struct arena *arena)
{
    struct tree_builder b = {arena, .bytes_left = SIZE_MAX / 2};
    MUST(d->format != FORMAT_HEX || d->note);
    if (slice_is_null(d->json))
        return;
    (void)datum_from_json(&b, d->json);
    MUST(!b.problem || (d->format == FORMAT_PROTOBUF && strstr(b.problem, "too deeply")));
}

static void check_filter(struct field_filter *filter, struct decoder *d)
{
    struct filter_result result = field_filter_test(filter, d, 0);
    MUST(!result.matches || !result.undecoded);
    MUST(!result.undecoded || result.undecoded->note);
    MUST(!result.matches || !field_filter_is_blind(filter));
    bool uncompared = false;
    struct condition_report r;
    for (size_t i = 0; field_filter_report(filter, i, &r); i++) {
        MUST(slice_is_utf8(slice_str(r.obstacle.text)));
        MUST(slice_is_utf8(slice_str(r.missing.text)));
        uncompared |= r.uncompared > 0;
    }
    MUST(uncompared == result.uncompared);
}

static struct slice take(struct slice *in, size_t len)
{
    struct slice taken = slice_of(in->data, len < in->len ? len : in->len);
    *in = slice_of(in->data + taken.len, in->len - taken.len);
    return taken;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct registry_system system = {.get = get, .clock = stopped_clock}; // no request fails
    if (size < 3)
        return 0;
    struct arena arena = {0};
    struct errmsg msg;
    struct slice in = slice_of(data + 3, size - 3);
    int kind = data[0] % KINDS;
    make_response(&(struct tree_builder){&arena, .bytes_left = SIZE_MAX / 2}, kind,
                  take(&in, bytes_load_be16(data + 1)));
    struct slice length = take(&in, 1);
    struct field_filter *filter =
        field_filter_parse(take(&in, length.len ? *length.data : 0), NOW_MS, &arena, &msg);
    struct record record = {.value = in, .key = in};
    (void)take(&record.key, 5);
    struct decoder d = {.waits = true, .previews = true, .bytes_max = 256 << 10};
    MUST(registry_create(&system, SLICE_LIT("http://registry"), &(struct config_values){0}, "", &d.registry,
                         &msg) == 0);
    decoder_begin(&d, slice_str(kind == INTERNAL_TOPIC ? "__consumer_offsets" : "topic"), &record);
    if (filter)
        check_filter(filter, &d);
    check(decoder_show(&d, DECODER_KEY), &arena);
    check(decoder_show(&d, DECODER_VALUE), &arena);
    decoder_fini(&d);
    registry_free(d.registry);
    strbuf_fini(&response);
    arena_fini(&arena);
    return 0;
}
