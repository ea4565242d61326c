// SPDX-License-Identifier: Apache-2.0
// Finds out whether a bucket has archived files that a new snapshot or a restore would need.
//
// A lifecycle rule moves objects by their age, and snapshots share old files. Such a file is still listed
// with its size, but cannot be read. The listing names the class GLACIER or DEEP_ARCHIVE, also while a
// temporary copy can be read, which serves a restore but will not last. In the other classes only a read
// tells. A read of each file would cost every run as many requests as a restore, so it is kept for the files
// whose class leaves a doubt. The topic's oldest file is read in any case, for a store that names no class or
// a wrong one.
#include "tools/kraft-admin/backup/archived.h"

#include <pthread.h>
#include <stdlib.h>

#include "core/base/mem.h"
#include "tools/kraft-admin/backup/create.h"
#include "tools/kraft-admin/session/group_client.h"

#define DAY_MS (24 * LOCATION_HOUR_MS)
#define RULE_AGE_MS DAY_MS           // lifecycle rules count in days
#define TIERING_AGE_MS (89 * DAY_MS) // a day less than the least that Intelligent-Tiering allows
#define READERS_MAX 8
#define ADVICE "Exempt the location from the bucket's rules for archiving"

// ---- the listing

struct file_listing file_listing_new(struct object_store *store, bool is_bucket)
{
    return (struct file_listing){store,         is_bucket,     json_object(),
                                 json_object(), json_object(), json_object()};
}

static int add_entry_cb(void *data, const struct store_entry *e)
{
    const struct file_listing *l = data;
    json_object_set_new(l->sizes, e->key, json_integer((json_int_t)e->bytes));
    if (l->is_bucket)
        json_object_set_new(l->times, e->key, json_integer(e->modified));
    if (e->storage_class != STORE_CLASS_INSTANT)
        json_object_set_new(l->classes, e->key, json_integer(e->storage_class));
    return 0;
}

int file_listing_add(struct file_listing *l, const char *folder, struct errmsg *why)
{
    return store_list(l->store, folder, STORE_ALL, add_entry_cb, l, NULL, why);
}

void file_listing_fini(struct file_listing *l)
{
    json_decref(l->sizes);
    json_decref(l->times);
    json_decref(l->classes);
    json_decref(l->readable);
}

// ---- reads

// The files to read. Threads share them.
struct probes {
    struct file_listing *listing;
    enum archived_need need;
    struct strbuf keys; // an array of const char *
    atomic_size_t next;
    atomic_int err; // the first, which ends all reads
    struct errmsg why;
};

static int read_a_byte(struct object_store *store, const char *key, struct errmsg *why)
{
    uint8_t byte;
    return store_get_range(store, key, 0, 1, &byte, NULL, why);
}

static void *read_probes(void *data)
{
    struct probes *p = data;
    const char *const *keys = (const void *)p->keys.data;
    for (size_t i; p->err == 0 && (i = p->next++) < p->keys.len / sizeof *keys;) {
        struct errmsg why;
        int none = 0, err = read_a_byte(p->listing->store, keys[i], &why);
        if (p->need == NEEDED_NOW && location_is_damage(err)) // a restore may accept that, and needs the rest
            continue;
        if (err != 0 && atomic_compare_exchange_strong(&p->err, &none, err))
            p->why = why;
    }
    return NULL;
}

// Frees the keys.
static int run_probes(struct probes *p, struct errmsg *why)
{
    pthread_t threads[READERS_MAX - 1];
    size_t started = 0;
    while (started + 1 < READERS_MAX && started + 1 < p->keys.len / sizeof(const char *) &&
           pthread_create(&threads[started], NULL, read_probes, p) == 0)
        started++;
    (void)read_probes(p);
    while (started > 0)
        (void)pthread_join(threads[--started], NULL);
    const char *const *keys = (const void *)p->keys.data;
    for (size_t i = 0; p->err == 0 && i < p->keys.len / sizeof *keys; i++)
        json_object_set_new(p->listing->readable, keys[i], json_true());
    strbuf_fini(&p->keys);
    return p->err == 0 ? 0 : err_set(why, p->err, "%s", p->why.text);
}

static void add_probe(struct probes *p, const char *key)
{
    if (!json_object_get(p->listing->readable, key))
        strbuf_add(&p->keys, (const void *)&key, sizeof key);
}

// ---- which files

// What the listing says of a series.
struct findings {
    time_ms now;
    const char *oldest; // of the files that are not read anyway
    time_ms oldest_stored;
};

static void judge_file(struct probes *p, struct findings *f, const char *typed_key)
{
    void *listed = json_object_iter_at(p->listing->times, typed_key);
    if (!listed)
        return;
    const char *key = json_object_iter_key(listed);
    time_ms stored = json_integer_value(json_object_iter_value(listed));
    json_int_t class = json_integer_value(json_object_get(p->listing->classes, key));
    if (class == STORE_CLASS_ARCHIVE && p->need == NEEDED_LATER) {
        p->err = LOCATION_ARCHIVED;
    } else if (class == STORE_CLASS_ARCHIVE || class == STORE_CLASS_UNKNOWN ||
               (class == STORE_CLASS_TIERING && stored < f->now - TIERING_AGE_MS)) {
        add_probe(p, key);
    } else if ((class == STORE_CLASS_TIERING || stored < f->now - RULE_AGE_MS) &&
               (!f->oldest || stored < f->oldest_stored)) {
        f->oldest = key;
        f->oldest_stored = stored;
    }
}

static void judge_series(struct probes *p, const struct series *s)
{
    struct findings f = {.now = group_wall_ms()};
    for (partition_id i = 0; p->listing->is_bucket && i < s->partitions_count; i++)
        for (size_t k = 0; k < s->partitions[i].files_count; k++)
            judge_file(p, &f, series_file_key(s, i, &s->partitions[i].files[k]).text);
    if (f.oldest)
        add_probe(p, f.oldest);
}

int archived_check_series(struct file_listing *l, const struct series *s, enum archived_need need,
                          struct errmsg *why)
{
    struct probes p = {.listing = l, .need = need};
    judge_series(&p, s);
    int err = run_probes(&p, why);
    if (err != LOCATION_ARCHIVED)
        return err;
    if (need == NEEDED_LATER)
        return err_set(why, err,
                       "the bucket has archived files of series %d, which a restore cannot read. " ADVICE,
                       s->number);
    return err_set(why, err,
                   "the bucket has archived files of series %d. Thaw those in %s/%s%d/ with the store's own "
                   "tools and try again, or restore a later snapshot",
                   s->number, store_location(l->store), series_folder(s->topic).text, s->number);
}

void archived_read_ahead(struct file_listing *l, struct series *const *series, size_t count)
{
    struct probes p = {.listing = l, .need = NEEDED_NOW};
    for (size_t i = 0; i < count; i++)
        if (series[i])
            judge_series(&p, series[i]);
    (void)run_probes(&p, NULL); // the check of that series fails again
}

// A bucket may have an archive as its default class, and then no new copy helps.
void archived_check_upload(const struct backup *b)
{
    if (b->last_upload.text[0] && backup_is_in_s3(b->a) &&
        read_a_byte(b->store, b->last_upload.text, NULL) == LOCATION_ARCHIVED)
        backup_note(b->failed,
                    "the bucket archives new files at once, so a restore cannot read them. " ADVICE);
}
