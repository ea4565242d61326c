// SPDX-License-Identifier: Apache-2.0
// Fails a run whose snapshot is worth less than its schedule expects, although every step has succeeded.
//
// If somebody narrows the rights of the backup's user, topics just vanish from its sight, and only an exit
// status raises an alert. A comparison with the previous snapshot would raise it once, since that one lacks
// the topics from then on. So a run looks back as far as the last snapshot whose run has succeeded.
//
// To a user who may not read the metadata, a topic that was deleted with its ACLs looks like a hidden one,
// and there would be no right to give back. Its runs look for the topics of the previous snapshot alone.
#include "core/protocol/gen/metadata_request.h"
#include "tools/kraft-admin/backup/create.h"
#include "tools/kraft-admin/session/group_client.h"
#include "tools/kraft-admin/session/names.h"

#define ADVICE "Give the right back, or accept the loss with a new location"
#define ADVICE_IN_DOUBT "Unless it was deleted, give the right back: later runs succeed without it"

// What earlier runs of the same command on the same cluster have stored.
struct coverage {
    json_t *topics, *groups; // as keys
    bool has_access;
};

static bool sees_deletions(const struct backup *b)
{
    return json_object_size(b->survey.existing) > 0;
}

static bool leaves_out_more(const struct backup *b, const struct snapshot *s)
{
    json_t *more = json_copy(b->left_out);
    const json_t *earlier = json_object_get(s->head, "left_out");
    for (size_t i = 0; i < json_array_size(earlier); i++)
        json_object_del(more, names_at(earlier, i));
    bool has_more = json_object_size(more) > 0;
    json_decref(more);
    return has_more;
}

// Only the manifests name the groups, so they are read only if one may have been hidden since.
static int read_groups(const struct backup *b, struct snapshot *s, json_t *groups)
{
    if (!leaves_out_more(b, s))
        return 0;
    int err = 0;
    snapshot_share_lists(s, b->archive.lists);
    for (const struct topic_backup *t = b->topics; err == 0 && t < b->topics + b->topics_count; t++) {
        struct series *earlier;
        err = snapshot_read_topic(s, t->name, &earlier, &b->a->err);
        if (earlier)
            json_object_update_missing(groups, earlier->groups);
        series_free(earlier);
    }
    return err;
}

static int read_coverage(const struct backup *b, const json_t *selection, struct coverage *c)
{
    const struct snapshot_list *list = &b->archive.snapshots;
    const char *cluster = b->a->client->cluster_id ? b->a->client->cluster_id : "";
    bool has_succeeded = false;
    int err = 0;
    for (size_t i = 0; err == 0 && !has_succeeded && i < list->count; i++) {
        struct snapshot s;
        err = snapshot_open(&s, b->store, &list->names[i], &b->a->err);
        if (err == 0 && json_equal(json_object_get(s.head, "selection"), selection) &&
            strcmp(field_text(s.head, "cluster_id"), cluster) == 0) {
            if (sees_deletions(b) || json_object_size(c->topics) == 0)
                json_object_update_missing(c->topics, s.topics);
            c->has_access |= json_is_true(json_object_get(s.head, "has_access"));
            has_succeeded = snapshot_is_complete(&s);
            err = has_succeeded ? read_groups(b, &s, c->groups) : 0;
        }
        err = location_is_damage(err) || err == LOCATION_ARCHIVED ? 0 : err;
        snapshot_close(&s);
    }
    return err;
}

// Leaves the topics that the run has not met, and that are not known to be deleted.
static void drop_explained(const struct backup *b, json_t *topics)
{
    for (size_t i = 0; i < b->moment.topics_count; i++)
        json_object_del(topics, b->moment.topics[i].name);
    for (size_t i = 0; i < json_array_size(b->lost); i++)
        json_object_del(topics, names_at(b->lost, i));
    for (void *it = json_object_iter(topics), *next; it && sees_deletions(b); it = next) {
        next = json_object_iter_next(topics, it);
        if (!json_object_get(b->survey.existing, json_object_iter_key(it)))
            json_object_del(topics, json_object_iter_key(it));
    }
}

// By its name, a hidden topic is refused, and a deleted one is unknown.
static int note_hidden_topics(const struct backup *b, json_t *topics)
{
    struct admin *a = b->a;
    struct kp_metadata_request q = {.topics =
                                        arena_zalloc(&a->arena, json_object_size(topics) * sizeof *q.topics)};
    struct kp_metadata_response r;
    for (void *it = json_object_iter(topics); it; it = json_object_iter_next(topics, it))
        q.topics[q.topics_count++].name = slice_str(json_object_iter_key(it));
    int64_t since_ms = 0;
    int err;
    do
        err = admin_call(a, KP_API_METADATA, &q, &r);
    while (backup_may_pass(err) && admin_retry(a, &since_ms));
    for (int32_t i = 0; err == 0 && i < r.topics_count; i++)
        if (r.topics[i].error_code == KE_TOPIC_AUTHORIZATION_FAILED)
            backup_note(b->failed,
                        SLICE_FMT " " NOT_BACKED_UP ", since this user may no longer describe it. %s",
                        SLICE_ARG(r.topics[i].name), sees_deletions(b) ? ADVICE : ADVICE_IN_DOUBT);
    return err;
}

static void note_hidden_groups(const struct backup *b, json_t *groups)
{
    for (void *it = json_object_iter(groups); it; it = json_object_iter_next(groups, it)) {
        const char *name = json_object_iter_key(it);
        if (json_object_get(b->left_out, arena_printf(&b->a->arena, GROUP_HIDDEN, name)))
            backup_note(b->failed,
                        "earlier snapshots have the positions of group %s, and this one has not. " ADVICE,
                        name);
    }
}

static bool lacks_access(const struct backup *b)
{
    for (void *it = json_object_iter(b->left_out); it; it = json_object_iter_next(b->left_out, it))
        if (strstr(json_object_iter_key(it), ACCESS_LEFT_OUT))
            return true;
    return false;
}

// A pattern matches only the topics that the user sees, so no note tells of the others.
static int note_losses(const struct backup *b, const json_t *selection)
{
    if (json_object_size(b->left_out) == 0 && json_array_size(selection) == 0)
        return 0;
    struct coverage earlier = {.topics = json_object(), .groups = json_object()};
    int err = read_coverage(b, selection, &earlier);
    drop_explained(b, earlier.topics);
    if (err == 0 && json_object_size(earlier.topics) > 0)
        err = note_hidden_topics(b, earlier.topics);
    note_hidden_groups(b, earlier.groups);
    if (earlier.has_access && lacks_access(b))
        backup_note(b->failed, "earlier snapshots have users, ACLs or quotas, and this one has not. " ADVICE);
    json_decref(earlier.topics);
    json_decref(earlier.groups);
    return err;
}

// A mirror copies each partition at its own pace, and the commits of its source wait for no backup here.
// Nothing in a copy tells whether another partition still lacks a part of the same transaction.
static void note_copies(const struct backup *b)
{
    const struct topic_backup *first = NULL;
    size_t count = 0;
    for (const struct topic_backup *t = b->topics; t < b->topics + b->topics_count; t++)
        if (backup_includes(t) && json_object_get(b->survey.copies, t->name) &&
            series_has_transactions(t->series) && count++ == 0)
            first = t;
    if (first)
        backup_note(b->failed,
                    MAY_BE_TORN ", since a mirror copies transactions into %s%s. Back up the mirror's source",
                    first->name, count > 1 ? " and other topics" : "");
}

void coverage_check(const struct backup *b, const json_t *selection)
{
    note_copies(b);
    if (note_losses(b, selection) != 0)
        backup_note(b->failed, "topics of earlier snapshots may be missing: %s", b->a->err.text);
}
