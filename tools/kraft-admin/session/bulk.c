// SPDX-License-Identifier: Apache-2.0
// Divides changes among requests, and repeats those that were refused only because of the others.
#include "tools/kraft-admin/session/bulk.h"

#include "core/controller/controller.h"
#include "core/controller/timeline/timeline.h"

// What an undo needs goes into the batch of the change itself. If that is full, the controller makes the
// change all the same, and it is final. So a request stays far below what a batch holds.
#define RECORDS_MAX (CONTROLLER_RECORDS_MAX / 2)
#define BYTES_MAX ((size_t)512 << 10)

_Static_assert(BULK_CHANGES_MAX <= TIMELINE_AT_ONCE, "each change gets its entry in the timeline");

struct bulk bulk_create(struct admin *a, size_t count)
{
    struct bulk b = {.changes = arena_alloc(&a->arena, (count + 1) * sizeof(struct bulk_change *)),
                     .count = count};
    for (size_t i = 0; i < count; i++)
        b.changes[i] = arena_zalloc(&a->arena, sizeof(struct bulk_change));
    return b;
}

struct bulk bulk_of_one(struct admin *a, struct slice name, const void *what, bool validate_only)
{
    struct bulk b = bulk_create(a, 1);
    *b.changes[0] = (struct bulk_change){.name = name, .what = what};
    b.validate_only = validate_only;
    return b;
}

struct bulk_change *bulk_find(const struct bulk *request, struct slice name)
{
    for (size_t i = 0; i < request->count; i++)
        if (slice_equal(request->changes[i]->name, name))
            return request->changes[i];
    return NULL;
}

void bulk_answer(struct admin *a, struct bulk_change *c, int error, struct slice message)
{
    if (!c)
        return;
    c->state = error == KE_NONE ? BULK_MADE : BULK_REFUSED;
    c->refusal = error == KE_NONE ? ADMIN_SUCCESS : admin_failure_of_refusal(a, c->name, error, message);
}

struct admin_result bulk_failures(const struct bulk *b, struct admin_result sent)
{
    struct admin_result all = ADMIN_SUCCESS;
    for (size_t i = 0; i < b->count; i++)
        (void)admin_result_add(&all, b->changes[i]->refusal);
    (void)admin_result_add(&all, sent);
    return all;
}

json_t *bulk_names(const struct bulk *b)
{
    json_t *names = json_array();
    for (size_t i = 0; i < b->count; i++)
        json_array_append_new(names, admin_text(b->changes[i]->name));
    return names;
}

static struct bulk part_of(const struct bulk *b, size_t first, size_t count)
{
    struct bulk part = *b;
    part.changes += first;
    part.count = count;
    return part;
}

static struct bulk refused_with(struct admin *a, const struct bulk *b, int error)
{
    struct bulk found = part_of(b, 0, 0);
    found.changes = arena_alloc(&a->arena, (b->count + 1) * sizeof(struct bulk_change *));
    for (size_t i = 0; i < b->count; i++)
        if (b->changes[i]->refusal.error == error)
            found.changes[found.count++] = b->changes[i];
    return found;
}

static struct admin_result send_once(struct admin *a, const struct bulk_api *api, const struct bulk *request,
                                     int32_t *throttle_ms)
{
    for (size_t i = 0; i < request->count; i++) {
        request->changes[i]->state = BULK_OPEN;
        request->changes[i]->refusal = ADMIN_SUCCESS;
    }
    int rc = api->send(a, request, throttle_ms);
    if (rc != 0)
        return admin_failure_of_call(a, rc);
    for (size_t i = 0; i < request->count; i++) {
        struct bulk_change *c = request->changes[i];
        if (c->state == BULK_OPEN) {
            c->state = BULK_REFUSED;
            c->refusal = admin_failure(a, SLICE_FMT ": missing from the response", SLICE_ARG(c->name));
        }
    }
    return ADMIN_SUCCESS;
}

// --timeout limits the wait for the next change, and not that for all.
static struct admin_result send_within_quota(struct admin *a, const struct bulk_api *api, struct bulk request)
{
    for (int64_t since_ms = 0;;) {
        int32_t throttle_ms = 0;
        struct admin_result sent = send_once(a, api, &request, &throttle_ms);
        struct bulk throttled = refused_with(a, &request, KE_THROTTLING_QUOTA_EXCEEDED);
        if (sent.failed || throttled.count == 0)
            return sent;
        since_ms = throttled.count < request.count ? 0 : since_ms;
        struct admin_result waited = admin_wait_for_quota(a, throttle_ms, &since_ms);
        if (waited.failed) {
            (void)admin_result_add(&waited, throttled.changes[0]->refusal);
            throttled.changes[0]->refusal = waited;
            return ADMIN_SUCCESS;
        }
        request = throttled;
    }
}

// Only the controller knows all that a change entails, such as the partitions of a topic that names none.
// Kraft and Apache Kafka refuse a request that entails too much with POLICY_VIOLATION, which has other causes
// too. So that error stands only if the change gets it alone.
static struct admin_result send_or_halve(struct admin *a, const struct bulk_api *api, struct bulk request)
{
    struct admin_result sent = send_within_quota(a, api, request);
    struct bulk refused = refused_with(a, &request, KE_POLICY_VIOLATION);
    if (sent.failed || request.count == 1 || refused.count == 0)
        return sent;
    size_t half = (refused.count + 1) / 2;
    sent = send_or_halve(a, api, part_of(&refused, 0, half));
    if (sent.failed || half == refused.count)
        return sent;
    return send_or_halve(a, api, part_of(&refused, half, refused.count - half));
}

// At least one change, however large it is.
static struct bulk next_request(const struct bulk_api *api, const struct bulk *b, size_t first)
{
    struct bulk_size sum = {0};
    size_t count = 0;
    for (; first + count < b->count && count < BULK_CHANGES_MAX; count++) {
        const struct bulk_change *c = b->changes[first + count];
        struct bulk_size size = api->size_of ? api->size_of(c) : (struct bulk_size){0};
        sum.records += size.records;
        sum.bytes += size.bytes + c->name.len;
        if (count > 0 && (sum.records > RECORDS_MAX || sum.bytes > BYTES_MAX))
            break;
    }
    return part_of(b, first, count);
}

static bool has_refusal(const struct bulk *b)
{
    for (size_t i = 0; i < b->count; i++)
        if (b->changes[i]->state == BULK_REFUSED)
            return true;
    return false;
}

struct admin_result bulk_send(struct admin *a, const struct bulk_api *api, const struct bulk *b)
{
    for (size_t first = 0; first < b->count;) {
        const struct bulk request = next_request(api, b, first);
        struct admin_result sent = send_or_halve(a, api, request);
        if (sent.failed || (b->stops && has_refusal(&request)))
            return sent;
        first += request.count;
    }
    return ADMIN_SUCCESS;
}
