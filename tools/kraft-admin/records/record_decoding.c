// SPDX-License-Identifier: Apache-2.0
// Sets up the decoder from the options and client properties, and says why records stay hex or are left out.
#include "tools/kraft-admin/records/record_decoding.h"

#include "tools/kraft-admin/records/registry_properties.h"
#include "tools/kraft-admin/session/group_client.h"

#define WARNINGS_MAX 20
#define TREE_BYTES_MAX (128 << 20)

// Each is parsed alone first, so that a parenthesis cannot reach into the next.
static bool read_filters(struct record_decoding *d)
{
    struct admin *a = d->a;
    const char *all = NULL;
    int next = 0;
    for (const char *text = NULL; (text = args_each(&a->args, "filter", &next));) {
        d->filter = field_filter_parse(slice_str(text), group_wall_ms(), &d->arena, &a->err);
        bool is_first = all == NULL;
        all = arena_printf(&d->arena, "%s%s(%s)", is_first ? "" : all, is_first ? "" : " && ", text);
        if (d->filter && !is_first)
            d->filter = field_filter_parse(slice_str(all), group_wall_ms(), &d->arena, &a->err);
        if (!d->filter)
            return false;
    }
    return true;
}

int record_decoding_open(struct record_decoding *d, struct admin *a)
{
    static const char *const format_options[DECODER_PARTS] = {"key-format", "value-format"};
    *d = (struct record_decoding){
        .a = a,
        .decoder = {.no_registry = "give --schema-registry", .waits = true, .bytes_max = TREE_BYTES_MAX},
        .shows = args_flag(&a->args, "decode"),
        .warnings = json_object()};
    for (int part = 0; part < DECODER_PARTS; part++) {
        const char *name = args_value(&a->args, format_options[part]);
        if (name && !data_format_parse(name, &d->decoder.formats[part]))
            return admin_usage(a, "--%s takes " FORMAT_CHOICES, format_options[part]);
        d->shows |= name != NULL;
    }
    if (!read_filters(d))
        return admin_usage(a, "--filter is wrong %s", a->err.text);
    int status = registry_properties_open(a, d->shows || d->filter, &d->decoder.registry);
    d->shows |= d->decoder.registry && args_flag(&a->args, "schema-registry");
    return status;
}

void record_decoding_close(struct record_decoding *d)
{
    if (d->undecoded > 0)
        (void)admin_refused(d->a, "warning: the filter left out %lld record%s that could not be decoded",
                            (long long)d->undecoded, d->undecoded == 1 ? "" : "s");
    decoder_fini(&d->decoder);
    registry_free(d->decoder.registry);
    arena_fini(&d->arena);
    json_decref(d->warnings);
}

// Each reason is printed once.
static void warn(struct record_decoding *d, int32_t partition, const struct decoded *part)
{
    size_t count = json_object_size(d->warnings);
    if (!part->note || count == WARNINGS_MAX || json_object_get(d->warnings, part->note))
        return;
    json_object_set_new_nocheck(d->warnings, part->note, json_true());
    (void)admin_refused(d->a, "warning: the %s at " SLICE_FMT "-%d, offset %lld: %s%s",
                        part == &d->decoder.parts[DECODER_KEY] ? "key" : "value", SLICE_ARG(d->decoder.topic),
                        partition, (long long)d->decoder.record->offset, part->note,
                        count + 1 == WARNINGS_MAX ? "; further reasons appear only in --format json" : "");
}

int record_decoding_select(struct record_decoding *d, const char *topic, int32_t partition,
                           const struct record *r)
{
    decoder_begin(&d->decoder, slice_str(topic), r);
    struct filter_result result = {.matches = true};
    if (d->filter)
        result = field_filter_test(d->filter, &d->decoder, partition);
    if (!result.matches) {
        const struct decoded *undecoded = result.undecoded;
        if (undecoded && undecoded->registry_failed)
            return err_set(&d->a->err, ERR_STATE, "the filter needs %s", undecoded->note);
        if (undecoded)
            warn(d, partition, undecoded);
        d->undecoded += undecoded != NULL;
        return ERR_NOTFOUND;
    }
    for (int part = 0; d->shows && part < DECODER_PARTS; part++) {
        const struct decoded *shown = d->prints[part] ? decoder_show(&d->decoder, part) : NULL;
        if (shown && shown->registry_failed)
            return err_set(&d->a->err, ERR_STATE,
                           "%s; try again once it answers, or give --schema-registry none", shown->note);
    }
    return 0;
}

void record_decoding_warn(struct record_decoding *d, int32_t partition)
{
    for (int part = 0; part < DECODER_PARTS; part++)
        warn(d, partition, &d->decoder.parts[part]);
}
