// SPDX-License-Identifier: Apache-2.0
// Runs the listing on a thread of its own, or at once if there is none to be had.
#include "tools/kraft-admin/backup/restore_files.h"

#include <pthread.h>

#include "core/base/mem.h"
#include "tools/kraft-admin/backup/archived.h"

#define FOLDERS_MAX 4 // each costs a request, and the whole location one for each 1,000 files

struct restore_files {
    struct series *const *expected; // until the first check
    size_t expected_count;
    // These four belong to the thread until it is joined.
    struct location_key folders[FOLDERS_MAX];
    size_t folders_count;
    struct file_listing listing;
    int err;

    pthread_t thread;
    bool has_thread;
};

static void *list(void *data)
{
    struct restore_files *f = data;
    for (size_t i = 0; f->err == 0 && i < f->folders_count; i++)
        f->err = file_listing_add(&f->listing, f->folders[i].text, NULL);
    return NULL;
}

struct restore_files *restore_files_list(struct object_store *store, bool is_bucket, const json_t *topics)
{
    struct restore_files *f = mem_alloc(sizeof *f);
    size_t count = json_array_size(topics);
    *f = (struct restore_files){.folders_count = 1, // the folder ""
                                .listing = file_listing_new(store, is_bucket)};
    for (size_t i = 0; count <= FOLDERS_MAX && i < count; i++) {
        f->folders[i] = series_folder(json_string_value(json_array_get(topics, i)));
        f->folders_count = i + 1;
    }
    f->has_thread = pthread_create(&f->thread, NULL, list, f) == 0;
    if (!f->has_thread)
        (void)list(f);
    return f;
}

static void join(struct restore_files *f)
{
    if (f->has_thread)
        (void)pthread_join(f->thread, NULL);
    f->has_thread = false;
}

void restore_files_expect(struct restore_files *f, struct series *const *series, size_t count)
{
    f->expected = series;
    f->expected_count = count;
}

// The listing may have failed only because the user has no right to more than the topics' folders.
// A restore may accept a missing file, so that must not hide an archived one.
int restore_files_check(struct restore_files *f, const struct series *s, struct errmsg *why)
{
    join(f);
    archived_read_ahead(&f->listing, f->expected, f->expected_count);
    f->expected_count = 0;
    int err = f->err == 0 ? 0 : file_listing_add(&f->listing, series_folder(s->topic).text, why);
    err = err != 0 ? err : archived_check_series(&f->listing, s, NEEDED_NOW, why);
    return err != 0 ? err : series_find_files(s, f->listing.sizes, why);
}

void restore_files_free(struct restore_files *f)
{
    if (!f)
        return;
    join(f);
    file_listing_fini(&f->listing);
    mem_free(f);
}
