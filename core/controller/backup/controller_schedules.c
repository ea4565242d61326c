// SPDX-License-Identifier: Apache-2.0
// ReportBackup, and the entries of the history for schedules of backups that have stopped.
#include "core/controller/backup/controller_schedules.h"

#include "core/controller/backup/backup_log.h"
#include "core/controller/controller_priv.h"
#include "core/controller/undo/controller_history.h"
#include "core/controller/undo/history.h"
#include "core/protocol/gen/alter_history_request.h"
#include "core/protocol/gen/alter_history_response.h"
#include "core/protocol/gen/describe_history_response.h"
#include "core/protocol/gen/report_backup_request.h"
#include "core/protocol/gen/report_backup_response.h"
#include "core/security/authorize.h"

static bool is_location(struct slice text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] < ' ' || text.data[i] == 0x7f)
            return false;
    return text.len > 0 && text.len <= BACKUP_LOCATION_BYTES_MAX && slice_is_utf8(text);
}

void controller_report_backup(struct controller *c, const struct kp_report_backup_request *in,
                              struct kp_report_backup_response *out, struct record_list *records)
{
    struct refusal no = cluster_is_upgraded(c->image)
                            ? NO_REFUSAL
                            : controller__refuse(c, KE_UNSUPPORTED_VERSION,
                                                 "Backups are recorded once every node is upgraded.");
    if (!is_location(in->location) || in->took_ms < 0 || in->took_ms >= c->wall)
        no = controller__refuse(c, KE_INVALID_REQUEST,
                                "A report needs a duration, and a location of up to %d bytes of plain text.",
                                BACKUP_LOCATION_BYTES_MAX);
    if (no.code == KE_NONE)
        backup_log_add(
            records, c->image,
            (struct backup_report){in->location, in->is_whole, in->took_ms, c->next_offset + records->count},
            c->wall);
    out->error_code = (int16_t)no.code;
    out->error_message = no.text;
}

void controller_list_stopped_schedules(struct controller *c, log_offset id,
                                       struct kp_describe_history_response *out)
{
    struct backup_state state = backup_state_of(c->image, c->wall, c->arena);
    if (state.stopped_count == 0)
        return;
    size_t size = sizeof *out->entries;
    out->entries =
        memcpy(arena_alloc(c->arena, ((size_t)out->entries_count + (size_t)state.stopped_count) * size),
               out->entries, (size_t)out->entries_count * size);
    for (const struct stopped_schedule *s = state.stopped; s < state.stopped + state.stopped_count; s++)
        if (id < 0 || id == s->id)
            out->entries[out->entries_count++] = (struct kp_describe_history_response_entry){
                .id = s->id,
                .type = SLICE_LIT(SCHEDULE_ENTRY_TYPE),
                .state = slice_str(event_state_name(EVENT_GONE)),
                .time_ms = s->overdue_at,
                .until_ms = -1,
                .joined_ms = -1,
                .subject = SLICE_LIT(""),
                .principal = SLICE_LIT(""),
                .what = slice_str(arena_printf(c->arena, "regular backups to " SLICE_FMT " have stopped",
                                               SLICE_ARG(s->location)))};
}

bool controller_alter_stopped_schedule(struct controller *c, const struct kp_alter_history_request *in,
                                       struct kp_alter_history_response *out, struct record_list *records)
{
    struct backup_state state = backup_state_of(c->image, c->wall, c->arena);
    int32_t at = 0;
    while (at < state.stopped_count && state.stopped[at].id != in->id)
        at++;
    if (at == state.stopped_count)
        return false;
    struct refusal no = NO_REFUSAL;
    if (in->action != HISTORY_ACCEPT)
        no = controller__refuse(c, KE_INVALID_REQUEST,
                                "There is nothing to bring back. The entry ends with the next backup.");
    else if (c->caller && !authorize(c->caller, ACL_ALTER, ACL_CLUSTER, ACL_CLUSTER_NAME))
        no = controller__refuse(c, KE_CLUSTER_AUTHORIZATION_FAILED,
                                "Accepting this entry needs ALTER on the cluster.");
    else if (!in->validate_only)
        backup_log_end_schedule(records, c->image, in->id, c->wall);
    out->error_code = (int16_t)no.code;
    out->error_message = no.text;
    return true;
}
