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

int waiting_poll(struct admin *a, int64_t limit_ms, waiting_check *check, void *data)
{
    static const struct view view = {.line = "waiting: {reason}"};
    struct errmsg printed = {""};
    struct arena kept = a->arena; // a long wait must not collect responses
    arena_init(&a->arena);
    int64_t started_ms = kclient_now_ms(), printed_ms = started_ms;
    int status;
    for (int pause = PAUSE_MS_MIN;; pause += pause < PAUSE_MS_MAX ? PAUSE_MS_MIN : 0) {
        a->muted = true;
        enum waiting_outcome outcome = check(a, data, &status);
        a->muted = false;
        arena_reset(&a->arena);
        int64_t now = kclient_now_ms();
        if (outcome != WAITING_AGAIN || now - started_ms >= limit_ms)
            break;
        if (now - printed_ms >= QUIET_MS && a->said.text[0] && strcmp(printed.text, a->said.text) != 0) {
            printed = a->said;
            printed_ms = now;
            json_t *line = json_pack("{s:o}", "reason", admin_text(slice_str(printed.text)));
            view_print(&view, line, stderr);
            json_decref(line);
        }
        sleep_ms(pause);
    }
    arena_fini(&a->arena);
    a->arena = kept;
    return status;
}
