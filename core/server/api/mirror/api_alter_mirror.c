// SPDX-License-Identifier: Apache-2.0
// AlterMirror (Kraft only): creates, changes, pauses, promotes or deletes a mirror.
#include "core/server/api/controller_api.h"

#include "core/controller/mirror/controller_mirrors.h"
#include "core/group/pattern.h"
#include "core/protocol/gen/alter_mirror_request.h"
#include "core/protocol/gen/alter_mirror_response.h"

static bool has_bad_pattern(const struct kp_alter_mirror_request_setting *s, struct errmsg *why)
{
    bool is_groups = slice_equal_str(s->name, MIRROR_GROUPS);
    if (s->value.len == 0 || mirror_check_setting(s->name, s->value, NULL) != 0 ||
        !(is_groups || slice_equal_str(s->name, MIRROR_TOPICS) || slice_equal_str(s->name, MIRROR_EXCLUDE)))
        return false;
    struct pattern *p = is_groups ? pattern_compile_utf8(s->value, why) : pattern_compile(s->value, why);
    bool bad = p == NULL;
    pattern_free(p);
    return bad;
}

static void decide(struct controller_op *op, struct controller *c, struct record_list *records)
{
    const struct kp_alter_mirror_request *in = op->in;
    struct kp_alter_mirror_response *out = op->out;
    uint32_t before = records->count;
    kp_alter_mirror_response_init(out);
    controller_alter_mirror(c, in, out, records); // first, because it bounds the settings
    for (int32_t i = 0; out->error_code == KE_NONE && i < in->settings_count; i++) {
        struct errmsg why = {""};
        if (has_bad_pattern(&in->settings[i], &why)) {
            record_list_cut(records, before);
            out->error_code = KE_INVALID_REGULAR_EXPRESSION;
            out->error_message =
                slice_str(arena_printf(c->arena, "The setting " SLICE_FMT " is not a valid pattern: %s",
                                       SLICE_ARG(in->settings[i].name), why.text));
        }
    }
}

CONTROLLER_API_FAIL(alter_mirror)
CONTROLLER_API(alter_mirror)
