// SPDX-License-Identifier: Apache-2.0
// Lists the topics of an object store, and checks what a restore of a partition would begin with.
#include "storage/tier/catalog.h"

#include <stdio.h>

#include "storage/format/producer_state.h"
#include "storage/format/text_scan.h"
#include "storage/tier/footer.h"

#define FOREIGN_ENTRIES_MAX 5000 // in a folder without a topic, before it counts as another program's
#define SKIPPED_NAMES_MAX 5

// ---- topics

// The last name of a listed directory; empty for an object.
static struct slice directory_name(const struct store_entry *entry)
{
    size_t end = strlen(entry->key);
    if (!entry->is_directory || end == 0)
        return SLICE_LIT("");
    size_t start = --end;
    while (start > 0 && entry->key[start - 1] != '/')
        start--;
    return slice_of(entry->key + start, end - start);
}

struct listing {
    struct object_store *store;
    struct slice after;
    struct catalog_page *page;
    struct remote_place place; // has the cluster that is being listed
    unsigned topics, others;   // entries of its folder so far
    unsigned skipped;          // folders
    struct strbuf names;       // of the first of them
    struct errmsg why;         // the first was skipped
    struct errmsg *msg;
};

static void insert_sorted(struct catalog_page *page, const struct catalog_topic *topic)
{
    unsigned at = page->count;
    while (at > 0 && strcmp(page->topics[at - 1].cursor, topic->cursor) > 0)
        at--;
    page->more |= page->count == CATALOG_PAGE_TOPICS;
    if (at == CATALOG_PAGE_TOPICS)
        return;
    page->count += page->count < CATALOG_PAGE_TOPICS;
    memmove(&page->topics[at + 1], &page->topics[at], (page->count - 1 - at) * sizeof *topic);
    page->topics[at] = *topic;
}

static int add_topic(void *data, const struct store_entry *entry)
{
    struct listing *l = data;
    struct catalog_topic topic = {.place = l->place};
    struct slice id = directory_name(entry);
    if (id.len != UUID_TEXT_BYTES - 1 || !uuid_parse(id, &topic.place.topic))
        return l->topics == 0 && ++l->others > FOREIGN_ENTRIES_MAX ? ERR_TOO_LARGE : 0;
    l->topics++;
    (void)snprintf(topic.cursor, sizeof topic.cursor, "%s/%.22s", l->place.cluster, (const char *)id.data);
    if (slice_compare(slice_str(topic.cursor), l->after) > 0)
        insert_sorted(l->page, &topic);
    return 0;
}

// If the store itself fails, a restore must not choose among the topics that happened to be listed. A
// directory store reports missing rights as ERR_IO, so there the folder's name tells whether it is a
// cluster's.
static bool may_skip(const struct listing *l, struct slice name, int err)
{
    struct uuid id;
    return l->topics == 0 && (err == ERR_TOO_LARGE || err == ERR_LOGIN || err == ERR_STATE ||
                              (err == ERR_IO && !uuid_parse(name, &id)));
}

static int list_cluster(void *data, const struct store_entry *entry)
{
    struct listing *l = data;
    struct slice name = directory_name(entry);
    if (!remote_cluster_name_is_valid(name))
        return 0;
    memset(l->place.cluster, 0, sizeof l->place.cluster);
    memcpy(l->place.cluster, name.data, name.len);
    struct errmsg why = {"it holds many objects of another program"};
    l->topics = l->others = 0;
    int err = store_explore(l->store, entry->key, add_topic, l, &why);
    if (err == 0)
        return 0;
    if (!may_skip(l, name, err))
        return err_set(l->msg, err, "%s", why.text);
    if (l->skipped == 0)
        l->why = why;
    if (l->skipped++ < SKIPPED_NAMES_MAX)
        strbuf_printf(&l->names, "%s%s", l->names.len > 0 ? ", " : "", entry->key);
    return 0;
}

int catalog_list(struct object_store *s, struct slice after, struct catalog_page *out, struct errmsg *msg)
{
    out->count = 0;
    out->more = false;
    struct listing l = {.store = s, .after = after, .page = out, .msg = msg};
    int err = store_list(s, "", STORE_CHILDREN, list_cluster, &l, NULL, msg);
    out->skipped.text[0] = '\0';
    if (l.skipped > SKIPPED_NAMES_MAX)
        strbuf_printf(&l.names, " and %u more", l.skipped - SKIPPED_NAMES_MAX);
    if (l.skipped > 0)
        (void)err_set(&out->skipped, 0, "%s (%s)", l.names.data, l.why.text);
    strbuf_fini(&l.names);
    return err;
}

static int count_partition(void *data, const struct store_entry *entry)
{
    struct remote_topic *topic = data;
    int64_t index;
    if (text_number(directory_name(entry), &index) && index >= topic->partitions && index < INT32_MAX)
        topic->partitions = (int32_t)index + 1;
    return 0;
}

int catalog_load_topic(struct object_store *s, const struct remote_place *at, struct arena *arena,
                       struct remote_topic *out, struct errmsg *msg)
{
    char id[UUID_TEXT_BYTES];
    uuid_format(at->topic, id);
    int err = remote_topic_load(s, at, arena, out, NULL, msg);
    if (err != 0)
        return err;
    const char *directory = arena_printf(arena, "%s/%s/", at->cluster, id);
    return store_list(s, directory, STORE_CHILDREN, count_partition, out, NULL, msg);
}

// ---- partitions

static bool ends_aborted(const struct remote_footer *f, const struct producer_entry *producer)
{
    for (uint32_t i = 0; i < f->aborted_count; i++)
        if (f->aborted[i].producer_id == producer->producer_id &&
            f->aborted[i].last_offset >= producer->txn_first_offset)
            return true;
    return false;
}

// Only decided transactions are uploaded, so one that is open at the end and not aborted was committed.
static int count_cut_transactions(const struct remote_footer *f, int32_t *count, struct errmsg *msg)
{
    struct producer_states *producers = producer_states_new();
    int err =
        f->producers ? producer_states_decode(producers, slice_of(f->producers, f->producers_bytes), msg) : 0;
    for (unsigned i = 0; i < producer_states_count(producers); i++) {
        const struct producer_entry *producer = producer_states_at(producers, i);
        *count += producer->txn_first_offset >= 0 && !ends_aborted(f, producer);
    }
    producer_states_free(producers);
    return err;
}

static int check_first(struct object_store *s, const struct remote_manifest *m, partition_id partition,
                       struct catalog_partition *out, struct errmsg *msg)
{
    struct remote_manifest page = {0};
    struct remote_footer footer = {0};
    int err = m->pages_count > 0 ? remote_page_load(s, &m->pages[0], partition, &page, NULL, msg) : 0;
    const struct remote_entry *first = page.segments_count > 0 ? &page.segments[0] : &m->segments[0];
    out->oldest_timestamp = first->max_timestamp;
    if (err == 0 && first != &m->segments[m->segments_count - 1])
        err = remote_footer_load(s, first, partition, &footer, NULL, msg);
    remote_footer_fini(&footer);
    remote_manifest_fini(&page);
    return err;
}

static int check_last(struct object_store *s, const struct remote_manifest *m, partition_id partition,
                      struct catalog_partition *out, struct errmsg *msg)
{
    struct remote_footer footer = {0};
    int err = remote_footer_load(s, &m->segments[m->segments_count - 1], partition, &footer, NULL, msg);
    if (err == 0)
        err = count_cut_transactions(&footer, &out->cut_transactions, msg);
    remote_footer_fini(&footer);
    return err;
}

int catalog_load_partition(struct object_store *s, const struct remote_place *at, partition_id partition,
                           struct catalog_partition *out, struct errmsg *msg)
{
    *out = (struct catalog_partition){.oldest_timestamp = -1};
    int err = remote_head_copy_load_latest(s, at, partition, &out->head_copy, NULL, msg);
    if (err != 0)
        return err == ERR_NOTFOUND ? 0 : err;
    out->found = true;
    struct remote_manifest manifest = {0};
    err = remote_manifest_load(s, &out->head_copy.head, partition, &manifest, NULL, msg);
    if (err == 0 && manifest.segments_count > 0)
        err = check_first(s, &manifest, partition, out, msg);
    if (err == 0 && manifest.segments_count > 0)
        err = check_last(s, &manifest, partition, out, msg);
    remote_manifest_fini(&manifest);
    return err;
}
