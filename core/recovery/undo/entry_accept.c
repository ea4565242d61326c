// SPDX-License-Identifier: Apache-2.0
// Makes the requests that erase an entry's files and confirm its restores and losses.
#include "core/recovery/undo/entry_accept.h"

#include "core/controller/undo/controller_history.h"
#include "core/protocol/gen/alter_history_request.h"
#include "core/protocol/gen/alter_history_response.h"
#include "core/protocol/gen/apis.h"
#include "core/protocol/gen/confirm_losses_request.h"
#include "core/protocol/gen/confirm_losses_response.h"
#include "core/protocol/gen/confirm_restores_request.h"
#include "core/protocol/gen/confirm_restores_response.h"
#include "core/protocol/gen/errors.h"
#include "core/protocol/gen/manage_set_aside_request.h"
#include "storage/format/known_dirs.h"

struct plan {
    struct arena *arena;
    struct accept_step *steps;
    int32_t count;
};

static void add_step(struct plan *plan, broker_id broker, int16_t api, const void *request, size_t size)
{
    plan->steps[plan->count++] = (struct accept_step){broker, api, arena_dup(plan->arena, request, size)};
}

static void erase_event(struct plan *plan, const struct entry *e, bool validate_only)
{
    const struct kp_alter_history_request q = {.id = e->event->id,
                                               .action = HISTORY_ACCEPT,
                                               .name = SLICE_NULL,
                                               .validate_only = validate_only,
                                               .shown = e->event->what};
    add_step(plan, -1, KP_API_ALTER_HISTORY, &q, sizeof q);
}

// A request without names would remove everything.
static void erase_files(struct plan *plan, const struct entry *e, broker_id broker, const aside_dir *dir)
{
    struct kp_manage_set_aside_request q;
    kp_manage_set_aside_request_init(&q);
    q.remove = true;
    q.directory = dir->path;
    q.names = arena_alloc(plan->arena, ((size_t)dir->items_count + 1) * sizeof *q.names);
    if (e->dir == dir)
        q.names[q.names_count++] = SLICE_LIT(KNOWN_DIRS_NEW_DISK);
    for (int32_t i = 0; i < e->parts_count; i++)
        for (int32_t k = 0; k < e->parts[i].files_count; k++)
            if (e->parts[i].files[k].dir == dir)
                q.names[q.names_count++] = e->parts[i].files[k].item->name;
    if (q.names_count > 0)
        add_step(plan, broker, KP_API_MANAGE_SET_ASIDE, &q, sizeof q);
}

static void confirm_restores(struct plan *plan, const struct entry *e)
{
    struct kp_confirm_restores_request q = {.topic = e->parts->topic};
    for (int32_t i = 0; i < e->parts_count; i++)
        for (int32_t k = 0; k < e->parts[i].restores_count; k++)
            if (e->parts[i].restores[k].id > q.up_to_id)
                q.up_to_id = e->parts[i].restores[k].id;
    add_step(plan, -1, KP_API_CONFIRM_RESTORES, &q, sizeof q);
}

// Confirms the losses of these parts in one request, unless that would also take a loss of another entry.
// A null topic and a negative partition stand for all.
static bool confirm_losses(struct plan *plan, const struct entry_facts *facts, const struct entry_part *parts,
                           int32_t count, struct slice topic, partition_id index)
{
    struct kp_confirm_losses_request q = {.topic = topic, .partition_index = index};
    int32_t own = 0, taken = 0;
    for (int32_t i = 0; i < count; i++)
        for (int32_t k = 0; k < parts[i].losses_count; k++, own++)
            if (parts[i].losses[k].id > q.up_to_id)
                q.up_to_id = parts[i].losses[k].id;
    for (int32_t i = 0; own > 0 && index < 0 && i < facts->losses.losses_count; i++) {
        const listed_loss *loss = &facts->losses.losses[i];
        taken += loss->id <= q.up_to_id && (slice_is_null(topic) || slice_equal(loss->topic, topic));
    }
    if (own > 0 && taken <= own)
        add_step(plan, -1, KP_API_CONFIRM_LOSSES, &q, sizeof q);
    return taken <= own;
}

// A power cut can have thousands of partitions, so it takes as few requests as it can.
static void confirm_all_losses(struct plan *plan, const struct entry *e, const struct entry_facts *facts)
{
    if (confirm_losses(plan, facts, e->parts, e->parts_count, SLICE_NULL, -1))
        return;
    for (int32_t first = 0, end = 0; first < e->parts_count; first = end) {
        struct slice topic = e->parts[first].topic;
        while (end < e->parts_count && slice_equal(e->parts[end].topic, topic))
            end++;
        if (confirm_losses(plan, facts, e->parts + first, end - first, topic, -1))
            continue;
        for (int32_t i = first; i < end; i++)
            (void)confirm_losses(plan, facts, e->parts + i, 1, topic, e->parts[i].index);
    }
}

struct accept_step *entry_accept_steps(const struct entry *e, const struct entry_facts *facts,
                                       struct arena *arena, int32_t *count)
{
    size_t room = (size_t)e->files + (size_t)e->parts_count + 2;
    struct plan plan = {arena, arena_alloc(arena, room * sizeof *plan.steps), 0};
    if (e->event)
        erase_event(&plan, e, false);
    if (e->type == ENTRY_RESTORE) // first, since it is refused while a replica still needs its files
        confirm_restores(&plan, e);
    for (int32_t b = 0; b < facts->brokers_count; b++)
        for (int32_t d = 0; d < facts->brokers[b].aside.dirs_count; d++)
            erase_files(&plan, e, facts->brokers[b].broker, &facts->brokers[b].aside.dirs[d]);
    confirm_all_losses(&plan, e, facts);
    *count = plan.count;
    return plan.steps;
}

struct accept_step *entry_accept_trial(const struct entry *e, struct arena *arena)
{
    struct plan plan = {arena, arena_alloc(arena, sizeof *plan.steps), 0};
    erase_event(&plan, e, true);
    return plan.steps;
}

static struct accept_failure failure_of_removal(const struct kp_manage_set_aside_response *r)
{
    for (int32_t d = 0; d < r->dirs_count; d++) {
        if (!slice_is_null(r->dirs[d].problem))
            return (struct accept_failure){KE_KAFKA_STORAGE_ERROR, r->dirs[d].problem};
        for (int32_t i = 0; i < r->dirs[d].items_count; i++)
            if (!slice_is_null(r->dirs[d].items[i].problem))
                return (struct accept_failure){KE_KAFKA_STORAGE_ERROR, r->dirs[d].items[i].problem};
    }
    return (struct accept_failure){r->error_code, r->error_message};
}

enum accept_outcome entry_accept_judge(const struct accept_step *step, const void *response,
                                       struct accept_failure *failure)
{
    bool again = false;
    if (step->api == KP_API_MANAGE_SET_ASIDE) {
        *failure = failure_of_removal(response);
    } else if (step->api == KP_API_ALTER_HISTORY) {
        const struct kp_alter_history_response *r = response;
        *failure = (struct accept_failure){r->error_code, r->error_message};
    } else if (step->api == KP_API_CONFIRM_LOSSES) {
        const struct kp_confirm_losses_response *r = response;
        *failure = (struct accept_failure){r->error_code, r->error_message};
        again = r->more && r->confirmed > 0;
    } else {
        const struct kp_confirm_restores_response *r = response;
        *failure = (struct accept_failure){r->error_code, r->error_message};
        again = r->more && r->confirmed > 0;
        if (!again && r->error_code == KE_NONE && r->remaining > 0)
            *failure = (struct accept_failure){
                KE_REPLICA_NOT_AVAILABLE,
                SLICE_LIT("A replica has yet to take up the restore, or has just done so. Start all of them, "
                          "and look at the history again.")};
    }
    if (failure->error != KE_NONE)
        return ACCEPT_FAILED;
    return again ? ACCEPT_AGAIN : ACCEPT_DONE;
}
