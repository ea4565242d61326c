// SPDX-License-Identifier: Apache-2.0
// Reads the given-up ranges, and answers GiveUpRanges.
#include "core/controller/loss/given_up.h"

#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "core/config/check.h"
#include "core/controller/loss/controller_losses.h"
#include "core/controller/controller_priv.h"
#include "core/metadata/private_state.h"
#include "core/protocol/gen/give_up_ranges_request.h"
#include "core/protocol/gen/give_up_ranges_response.h"

typedef struct kp_give_up_ranges_request_range asked_range;

// ---- reading --------------------------------------------------------------------------------------------
// Takes `count` numbers off the text, each with the space after it.
static bool take_numbers(struct slice *text, int64_t *numbers, int count)
{
    for (int i = 0; i < count; i++) {
        struct slice rest = *text;
        if (!config_read_long(private_state_take_word(&rest), &numbers[i]))
            return false;
        *text = rest;
    }
    return true;
}

static bool is_valid(log_offset from, log_offset to, int32_t markers)
{
    return from >= 0 && from < to && markers <= GIVEN_UP_MARKERS_MAX && markers <= to - from;
}

static bool parse(struct slice value, struct given_up_range *out)
{
    int64_t n[4];
    if (!take_numbers(&value, n, 3))
        return false;
    *out = (struct given_up_range){.from = n[0], .to = n[1], .epoch = (leader_epoch)n[2]};
    while (out->markers_count < GIVEN_UP_MARKERS_MAX && take_numbers(&value, n, 4))
        out->markers[out->markers_count++] = (struct given_up_marker){
            .producer_id = n[0], .producer_epoch = (int16_t)n[1], .commit = n[2] != 0, .timestamp = n[3]};
    return value.len == 0 && is_valid(out->from, out->to, out->markers_count);
}

struct given_up_range *given_up_list(const struct image *image, struct uuid topic, partition_id index,
                                     int32_t *count)
{
    const struct image_config *section =
        private_section_entries(image, partition_section(PRIVATE_GIVEN_UP, topic, index));
    int32_t entries =
        section->entries_count < GIVEN_UP_RANGES_MAX ? section->entries_count : GIVEN_UP_RANGES_MAX;
    struct given_up_range *ranges = entries > 0 ? mem_calloc((size_t)entries, sizeof *ranges) : NULL;
    *count = 0;
    for (int32_t i = 0; i < entries; i++)
        if (parse(section->entries[i].value, &ranges[*count]))
            ++*count;
    return ranges;
}

// ---- GiveUpRanges ---------------------------------------------------------------------------------------
static bool is_well_formed(const struct kp_give_up_ranges_request *in)
{
    bool good = in->ranges_count <= GIVEN_UP_RANGES_MAX;
    for (int32_t i = 0; good && i < in->ranges_count; i++) {
        const asked_range *r = &in->ranges[i];
        good = is_valid(r->start_offset, r->end_offset, r->markers_count);
        for (int32_t k = 0; good && k < r->markers_count; k++)
            good = r->markers[k].producer_id >= 0 && r->markers[k].producer_epoch >= 0;
    }
    return good;
}

static struct refusal check(struct controller *c, const struct kp_give_up_ranges_request *in, int32_t stored)
{
    const struct image_partition *p = image_partition(c->image, in->topic_id, in->partition_index);
    if (!p)
        return controller__refuse(c, KE_UNKNOWN_TOPIC_OR_PARTITION, "There is no such partition.");
    if (!is_well_formed(in))
        return controller__refuse(c, KE_INVALID_REQUEST,
                                  "A range or a marker is invalid, or there are too many.");
    if (in->finished)
        return NO_REFUSAL;
    if (in->ranges_count > 0 && in->leader_epoch != p->epoch)
        return controller__refuse(c, KE_FENCED_LEADER_EPOCH, "The leader has changed meanwhile. Try again.");
    if (stored + in->ranges_count > GIVEN_UP_RANGES_MAX)
        return controller__refuse(
            c, KE_POLICY_VIOLATION,
            "%d ranges still wait for a replica. Start it, or move it to another broker.", stored);
    return controller__require_kraft(c, "give up damaged records", KE_UNSUPPORTED_VERSION);
}

static struct slice format(struct arena *arena, const asked_range *r, leader_epoch epoch)
{
    struct strbuf text = {0};
    strbuf_printf(&text, "%lld %lld %d", (long long)r->start_offset, (long long)r->end_offset, epoch);
    for (int32_t k = 0; k < r->markers_count; k++)
        strbuf_printf(&text, " %lld %d %d %lld", (long long)r->markers[k].producer_id,
                      r->markers[k].producer_epoch, r->markers[k].commit, (long long)r->markers[k].timestamp);
    struct slice value = arena_dup_slice(arena, strbuf_slice(&text));
    strbuf_fini(&text);
    return value;
}

static void note_loss(struct controller *c, const struct kp_give_up_ranges_request *in,
                      struct record_list *records)
{
    const struct image_topic *t = image_topic(c->image, in->topic_id);
    struct record_loss loss = controller__loss(t, in->partition_index, LOSS_GIVEN_UP,
                                               topic_partition(t, in->partition_index)->leader);
    loss.from = INT64_MAX;
    for (int32_t i = 0; i < in->ranges_count; i++) {
        loss.from = in->ranges[i].start_offset < loss.from ? in->ranges[i].start_offset : loss.from;
        loss.to = in->ranges[i].end_offset > loss.to ? in->ranges[i].end_offset : loss.to;
    }
    controller__note_loss(c, loss, records);
}

static void describe(struct controller *c, const struct kp_give_up_ranges_request *in,
                     struct kp_give_up_ranges_response *out)
{
    struct given_up_range *stored =
        given_up_list(c->image, in->topic_id, in->partition_index, &out->ranges_count);
    out->ranges = arena_alloc(c->arena, ((size_t)out->ranges_count + 1) * sizeof *out->ranges);
    for (int32_t i = 0; i < out->ranges_count; i++)
        out->ranges[i] = (struct kp_give_up_ranges_response_stored_range){
            .start_offset = stored[i].from, .end_offset = stored[i].to, .leader_epoch = stored[i].epoch};
    mem_free(stored);
}

void controller_give_up_ranges(struct controller *c, const struct kp_give_up_ranges_request *in,
                               struct kp_give_up_ranges_response *out, struct record_list *records)
{
    kp_give_up_ranges_response_init(out);
    describe(c, in, out);
    struct refusal refusal = check(c, in, out->ranges_count);
    out->error_code = (int16_t)refusal.code;
    out->error_message = refusal.text;
    if (refusal.code != KE_NONE || in->ranges_count == 0)
        return;
    struct private_section section = partition_section(PRIVATE_GIVEN_UP, in->topic_id, in->partition_index);
    for (int32_t i = 0; i < in->ranges_count; i++) {
        const asked_range *r = &in->ranges[i];
        const char *key =
            arena_printf(c->arena, "%lld-%lld", (long long)r->start_offset, (long long)r->end_offset - 1);
        private_section_set(records, section, slice_str(key),
                            in->finished ? SLICE_NULL : format(c->arena, r, in->leader_epoch));
    }
    if (!in->finished)
        note_loss(c, in, records);
}
