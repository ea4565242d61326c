// SPDX-License-Identifier: Apache-2.0
// Runs the listing on a thread of its own, or at once if there is none to be had.
#include "tools/kraft-admin/backup/restore_files.h"

#include <pthread.h>

#include "core/base/mem.h"

#define FOLDERS_MAX 4 // each costs a request, and the whole location one for each 1,000 files

// The fields belong to the thread until it is joined.
struct restore_files {
    struct object_store *store;
    struct location_key folders[FOLDERS_MAX];
    size_t folders_count;
    json_t *sizes; // by key
    int err;
    pthread_t thread;
    bool has_thread;
};

static void *list(void *data)
{
    struct restore_files *f = data;
    for (size_t i = 0; f->err == 0 && i < f->folders_count; i++)
        f->err = location_list(f->store, f->folders[i].text, STORE_ALL, f->sizes, NULL);
    return NULL;
}

struct restore_files *restore_files_list(struct object_store *store, const json_t *topics)
{
    struct restore_files *f = mem_alloc(sizeof *f);
    size_t count = json_array_size(topics);
    *f = (struct restore_files){.store = store, .folders_count = 1, .sizes = json_object()}; // the folder ""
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

// The listing may have failed only because the user has no right to more than the topics' folders.
int restore_files_check(struct restore_files *f, const struct series *s, struct errmsg *why)
{
    join(f);
    return f->err == 0 ? series_find_files(s, f->sizes, why) : series_check_files(f->store, s, why);
}

void restore_files_free(struct restore_files *f)
{
    if (!f)
        return;
    join(f);
    json_decref(f->sizes);
    mem_free(f);
}
