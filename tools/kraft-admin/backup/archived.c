// SPDX-License-Identifier: Apache-2.0
// Finds out whether a bucket has archived files that a new snapshot would need.
//
// A lifecycle rule moves objects by their age, and snapshots share old files. Such a file is still listed
// with its size, but cannot be read. The listing names the class GLACIER or DEEP_ARCHIVE, also while a
// temporary copy can be read, and that copy will not last. In the other classes only a read tells. A read of
// each file would cost every run as many requests as a restore, so it is kept for the files whose class
// leaves a doubt. The topic's oldest file is read in any case, for a store that names no class or a wrong
// one.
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

// The files to read. Threads share them.
struct probes {
    struct object_store *store;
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
        int none = 0, err = read_a_byte(p->store, keys[i], &why);
        if (err != 0 && atomic_compare_exchange_strong(&p->err, &none, err))
            p->why = why;
    }
    return NULL;
}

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
    return p->err == 0 ? 0 : err_set(why, p->err, "%s", p->why.text);
}

// What the listing says of a series.
struct findings {
    time_ms now;
    struct probes probes;
    const char *archived; // the key of one such file
    const char *oldest;   // of those that are not read anyway
    time_ms oldest_stored;
};

static void judge_file(struct findings *f, const struct topic_listing *listing, const char *typed_key)
{
    void *listed = json_object_iter_at(listing->times, typed_key);
    if (!listed)
        return;
    const char *key = json_object_iter_key(listed);
    time_ms stored = json_integer_value(json_object_iter_value(listed));
    json_int_t class = json_integer_value(json_object_get(listing->classes, key));
    if (class == STORE_CLASS_ARCHIVE) {
        f->archived = key;
    } else if (class == STORE_CLASS_UNKNOWN ||
               (class == STORE_CLASS_TIERING && stored < f->now - TIERING_AGE_MS)) {
        strbuf_add(&f->probes.keys, (const void *)&key, sizeof key);
    } else if ((class == STORE_CLASS_TIERING || stored < f->now - RULE_AGE_MS) &&
               (!f->oldest || stored < f->oldest_stored)) {
        f->oldest = key;
        f->oldest_stored = stored;
    }
}

int archived_check_series(const struct backup *b, const struct series *s, const struct topic_listing *listing)
{
    if (!backup_is_in_s3(b->a))
        return 0;
    struct findings f = {.now = group_wall_ms(), .probes.store = b->store};
    for (partition_id i = 0; i < s->partitions_count; i++)
        for (size_t k = 0; k < s->partitions[i].files_count; k++)
            judge_file(&f, listing, series_file_key(s, i, &s->partitions[i].files[k]).text);
    if (f.oldest)
        strbuf_add(&f.probes.keys, (const void *)&f.oldest, sizeof f.oldest);
    int err = f.archived ? LOCATION_ARCHIVED : run_probes(&f.probes, &b->a->err);
    strbuf_fini(&f.probes.keys);
    if (err == LOCATION_ARCHIVED)
        return err_set(&b->a->err, err,
                       "the bucket has archived files of series %d, which a restore cannot read. " ADVICE,
                       s->number);
    return err;
}

// A bucket may have an archive as its default class, and then no new copy helps.
void archived_check_upload(const struct backup *b)
{
    if (b->last_upload.text[0] && backup_is_in_s3(b->a) &&
        read_a_byte(b->store, b->last_upload.text, NULL) == LOCATION_ARCHIVED)
        backup_note(b->failed,
                    "the bucket archives new files at once, so a restore cannot read them. " ADVICE);
}
