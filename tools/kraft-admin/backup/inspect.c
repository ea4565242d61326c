// SPDX-License-Identifier: Apache-2.0
// kraft-admin backup list and backup verify, which only read a location.
#include "core/base/mem.h"
#include "tools/kraft-admin/backup/backup.h"

struct inspection {
    struct admin *a;
    struct object_store *store;
    struct transfer transfers[TRANSFERS];
    struct file_list_reader *lists;
    json_t *verdicts; // for the key of each file that was read, the error or 0
    size_t flaws;     // found so far; a shared file counts each time
    size_t archived;  // likewise. Only the first is named, since a rule archives thousands
    json_t *rows;
};

// The functions below return 0 or an error of the store, with a->err.

static int count_flaw(struct inspection *n, int err)
{
    if (err == LOCATION_ARCHIVED) {
        if (n->archived++ == 0)
            (void)admin_refused(n->a, "%s%s", n->verdicts ? "" : "warning: ", n->a->err.text);
        return 0;
    }
    if (!location_is_damage(err))
        return err;
    (void)backup_status(n->a, err);
    n->flaws++;
    return 0;
}

static int finish_reads(struct inspection *n, const struct series *s, partition_id index, unsigned count)
{
    for (struct transfer *t = n->transfers; t < n->transfers + count; t++) {
        int err = transfer_wait(t, &n->a->err);
        if (location_is_damage(err)) {
            backup_report_loss(n->a, s, index, &t->file, n->a->err.text);
            n->flaws++;
        } else if (count_flaw(n, err) != 0) {
            return err;
        }
        json_object_set_new(n->verdicts, t->key.text, json_integer(err));
    }
    return 0;
}

static int verify_partition(struct inspection *n, const struct series *s, partition_id index)
{
    const struct series_partition *p = &s->partitions[index];
    int err = 0;
    for (size_t at = 0; err == 0 && at < p->files_count;) {
        unsigned started = 0;
        for (; at < p->files_count && started < TRANSFERS; at++) {
            struct location_key key = series_file_key(s, index, &p->files[at]);
            const json_t *verdict = json_object_get(n->verdicts, key.text);
            n->flaws += location_is_damage((int)json_integer_value(verdict));
            n->archived += json_integer_value(verdict) == LOCATION_ARCHIVED;
            if (!verdict)
                transfer_start_get(&n->transfers[started++], n->store, key, p->files[at]);
        }
        err = finish_reads(n, s, index, started);
    }
    return err;
}

static int verify_topic(struct inspection *n, struct snapshot *snapshot, const char *name)
{
    struct series *s;
    int err = snapshot_read_topic(snapshot, name, &s, &n->a->err);
    if (s && s->damage)
        err = err_set(&n->a->err, ERR_CORRUPT, "snapshot %s: %s: %s", snapshot_label(&snapshot->name).text,
                      name, s->damage);
    else if (s)
        series_narrow(s);
    for (partition_id i = 0; s && err == 0 && i < s->partitions_count; i++)
        err = verify_partition(n, s, i);
    series_free(s);
    return count_flaw(n, err);
}

static int verify_snapshot(struct inspection *n, struct snapshot *s)
{
    json_t *access;
    int err = count_flaw(n, snapshot_read_access(s, &access, &n->a->err));
    json_decref(access);
    for (void *it = json_object_iter(s->topics); it && err == 0; it = json_object_iter_next(s->topics, it))
        err = verify_topic(n, s, json_object_iter_key(it));
    return err;
}

static void add_verdict(json_t *row, bool is_damaged, bool is_archived)
{
    const char *undamaged = is_archived ? "archived" : "intact";
    json_object_set_new(row, "intact", json_boolean(!is_damaged && !is_archived));
    json_object_set_new(row, "files", json_string(is_damaged ? "damaged" : undamaged));
}

static int add_row(struct inspection *n, const struct snapshot_name *name)
{
    struct snapshot s;
    size_t flaws = n->flaws, archived = n->archived;
    int err = snapshot_open(&s, n->store, name, &n->a->err);
    snapshot_share_lists(&s, n->lists);
    bool is_archived = err == LOCATION_ARCHIVED;
    bool has_expired = err == ERR_NOTFOUND && !args_flag(&n->a->args, "at");
    err = has_expired ? 0 : count_flaw(n, err);
    if (err == 0 && n->verdicts)
        err = verify_snapshot(n, &s);
    if (err == 0 && !has_expired) {
        json_t *row = snapshot_row(&s);
        if (is_archived)
            json_object_set_new(row, "state", json_string("archived"));
        if (n->verdicts)
            add_verdict(row, n->flaws > flaws, n->archived > archived);
        json_array_append_new(n->rows, row);
    }
    snapshot_close(&s);
    return err;
}

static int inspect(struct admin *a, bool verifies)
{
    const struct view view = {.columns = {{"SNAPSHOT", "{snapshot}"},
                                          {"TOPICS", "{topics}"},
                                          {"RECORDS", "{records|-}"},
                                          {"SIZE", "{bytes/size}"},
                                          {"STATE", "{state}"},
                                          {verifies ? "FILES" : NULL, "{files}"}}};
    struct inspection n = {.a = a, .verdicts = verifies ? json_object() : NULL, .rows = json_array()};
    struct snapshot_list list = {0};
    int status = backup_open_location(a, &n.store);
    status = status != ADMIN_OK ? status : backup_find_snapshots(a, n.store, NULL, &list);
    n.lists = file_list_reader_open(n.store);
    for (size_t i = list.count; status == ADMIN_OK && i-- > 0;)
        status = backup_status(a, add_row(&n, &list.names[i]));
    if (status == ADMIN_OK)
        (void)admin_print(a, json_incref(n.rows), &view);
    if (status == ADMIN_OK && verifies && n.archived > 0)
        status =
            admin_refused(a, "archived files were not checked, and a restore cannot read them. Thaw them "
                             "with the store's own tools, and leave them in the location");
    if (json_array_size(n.rows) > 0 && n.flaws > 0)
        status = admin_refused(a, "replace each damaged file with a good copy, or move it out of the "
                                  "location. The next backup then copies what is missing anew");
    for (unsigned i = 0; i < TRANSFERS; i++)
        transfer_fini(&n.transfers[i]);
    file_list_reader_release(n.lists);
    store_close(n.store);
    mem_free(list.names);
    json_decref(n.verdicts);
    json_decref(n.rows);
    return status;
}

int backup_list(struct admin *a)
{
    return inspect(a, false);
}

int backup_verify(struct admin *a)
{
    return inspect(a, true);
}
