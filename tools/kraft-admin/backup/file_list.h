// SPDX-License-Identifier: Apache-2.0
// File lists: the entries of older files, which snapshots share instead of repeating them.
//
//   _lists/RUN.COUNT.json.zst   a sealed JSON object in a Zstandard frame. For each of its "topics" it has a
//                               text for each partition, with a line for each file:
//                               GAP LENGTH RUN BYTES CRC RECORDS
//
// GAP counts the offsets since the end of the file on the line before, or since 0, and LENGTH its own.
//
// A manifest names its lists, the oldest first. A partition gains files only at its end and loses them only
// at its start, so its files are the last "shared_files" entries of those lists, and then its own.
//
// A list for each run would make a reader fetch as many as there were runs. So a new list takes in the
// topic's previous one unless that is at least twice as long. A topic of N files then has at most log2(N)
// lists, and an entry is written about as often.
#ifndef KRAFT_TOOLS_ADMIN_FILE_LIST_H
#define KRAFT_TOOLS_ADMIN_FILE_LIST_H

#include "tools/kraft-admin/backup/series.h"

struct location_key file_list_key(const char *name);
bool file_list_is_key(const char *key);

// ---- reading

// It keeps the lists that it has read, up to a limit, since one has many topics and serves many snapshots.
struct file_list_reader *file_list_reader_open(struct object_store *store);
struct file_list_reader *file_list_reader_acquire(struct file_list_reader *r);
void file_list_reader_release(struct file_list_reader *r); // the last one frees it; NULL is allowed

// Appends to `out` what each list in the array `names` (may be NULL) says of the topic.
int file_list_read(struct file_list_reader *r, const json_t *names, const char *topic, json_t *out,
                   struct errmsg *why);
// Gives a partition without files the last `count` of those entries. False: they are too few, or not valid.
bool file_list_take(const json_t *lists, partition_id index, int64_t count, struct series_partition *p);

// ---- writing

// Set the first two, and zero the rest.
struct file_list_writer {
    struct object_store *store;
    uint32_t run;
    unsigned count; // of the lists that were stored
    json_t *topics; // of the next one
    size_t bytes;   // of their entries
};

size_t file_list_count_own(const struct series *s); // the files that no list has
// Moves the entries of those files into a list, and drops the lists that have no file of the series left.
int file_list_add(struct file_list_writer *w, struct series *s, struct errmsg *why);
int file_list_flush(struct file_list_writer *w, struct errmsg *why); // before the manifests are stored
void file_list_writer_fini(struct file_list_writer *w);

#endif
