// SPDX-License-Identifier: Apache-2.0
// Polls a check, at first quickly, and prints each new reason that lasts.
#include "tools/kraft-admin/session/waiting.h"

#include "tools/kraft-admin/text/units.h"

#define PAUSE_MS_MIN 50
#define PAUSE_MS_MAX 1000
#define QUIET_MS 2000 // before the first message, and between two

int64_t waiting_limit_ms(struct admin *a)
{
    int64_t seconds;
    return args_number(&a->args, "wait", 0, INT32_MAX, -1, &seconds) && seconds >= 0 ? 1000 * seconds
                                                                                     : WAITING_FOREVER;
}

struct admin_result waiting_poll(struct admin *a, int64_t limit_ms, waiting_check *check, void *data)
{
    static const struct view view = {.line = "waiting: {reason}"};
    struct errmsg printed = {""};
    struct arena kept = a->arena; // a long wait must not collect responses
    arena_init(&a->arena);
    int64_t started_ms = kclient_now_ms(), printed_ms = started_ms;
    struct admin_result result;
    for (int pause = PAUSE_MS_MIN;; pause += pause < PAUSE_MS_MAX ? PAUSE_MS_MIN : 0) {
        result = ADMIN_SUCCESS;
        enum waiting_outcome outcome = check(a, data, &result);
        int64_t now = kclient_now_ms();
        if (outcome != WAITING_AGAIN || now - started_ms >= limit_ms)
            break;
        struct errmsg reason = {""};
        if (now - printed_ms >= QUIET_MS)
            (void)err_set(&reason, ERR_AGAIN, "%s", admin_reason(a, result));
        if (reason.text[0] && strcmp(printed.text, reason.text) != 0) {
            printed = reason;
            printed_ms = now;
            json_t *line = json_pack("{s:o}", "reason", admin_text(slice_str(printed.text)));
            view_print(&view, line, stderr);
            json_decref(line);
        }
        arena_reset(&a->arena);
        sleep_ms(pause);
    }
    result = admin_result_keep(a, result, &kept);
    arena_fini(&a->arena);
    a->arena = kept;
    return result;
}
