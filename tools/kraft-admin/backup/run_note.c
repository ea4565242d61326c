// SPDX-License-Identifier: Apache-2.0
// The notes of running backups. A run renews its note under a new key, since no object is replaced.
#include <inttypes.h>

#include "tools/kraft-admin/backup/snapshot.h"
#include "tools/kraft-admin/session/group_client.h"

#define FOLDER "_running/"
#define END "ended"
#define RENEWAL_MS (LOCATION_HOUR_MS / 4)

static struct location_key key_of(uint32_t run, unsigned count)
{
    return location_key(FOLDER "%" PRIu32 ".%u", run, count);
}

// Earlier notes stay, because a listing could miss both the old and the new one.
int run_note_renew(struct run_note *n, struct errmsg *why)
{
    time_ms now = group_wall_ms();
    if (n->count > 0 && now - n->written > LOCATION_TRUSTED_MS)
        return err_set(why, ERR_TIMEOUT,
                       "the backup has stood still for hours, so its files may have expired. Run it again");
    if (n->count > 0 && now >= n->written && now - n->written < RENEWAL_MS)
        return 0;
    int err = store_put_bytes(n->store, key_of(n->run, n->count++).text, SLICE_LIT("\n"), NULL, why);
    n->written = err == 0 ? now : n->written;
    return err;
}

// A lock keeps the notes, and hourly runs would seem alive for ever. So a run then says that it has ended.
void run_note_remove(const struct run_note *n)
{
    int err = 0;
    for (unsigned i = 0; err == 0 && i < n->count; i++)
        err = store_delete(n->store, key_of(n->run, i).text, NULL, NULL);
    if (err != 0)
        (void)store_put_bytes(n->store, location_key(FOLDER "%" PRIu32 "." END, n->run).text, SLICE_LIT("\n"),
                              NULL, NULL);
}

bool run_note_parse_key(const char *key, struct run_note_name *out)
{
    if (strncmp(key, FOLDER, strlen(FOLDER)) != 0)
        return false;
    const char *rest = key + strlen(FOLDER);
    int64_t run = location_take_number(&rest, '.');
    *out = (struct run_note_name){.run = (uint32_t)run, .is_end = strcmp(rest, END) == 0};
    return run >= 0;
}

struct search {
    json_t *ended;
    json_t *young; // the key of a note, by its run
};

static int find_cb(void *data, const struct store_entry *e)
{
    const struct search *s = data;
    struct run_note_name name;
    if (!run_note_parse_key(e->key, &name))
        return 0;
    struct location_key run = location_key("%" PRIu32, name.run);
    if (name.is_end)
        json_object_set_new(s->ended, run.text, json_true());
    else if (location_is_young(e->modified, group_wall_ms()))
        json_object_set_new(s->young, run.text, json_string(e->key));
    return 0;
}

int run_note_find(struct object_store *store, json_t *ended, struct location_key *alive, struct errmsg *why)
{
    struct search s = {ended, json_object()};
    int err = store_list(store, FOLDER, STORE_ALL, find_cb, &s, NULL, why);
    alive->text[0] = '\0';
    for (void *it = json_object_iter(s.young); it; it = json_object_iter_next(s.young, it))
        if (!json_object_get(ended, json_object_iter_key(it)))
            *alive = location_key("%s", json_string_value(json_object_iter_value(it)));
    json_decref(s.young);
    return err;
}
