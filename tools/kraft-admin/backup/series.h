// SPDX-License-Identifier: Apache-2.0
// A series: the backups of one unbroken history of a topic, as a manifest and the files that it lists.
//
//   TOPIC/NUMBER/manifest.json             replaced last by each run
//   TOPIC/NUMBER/PARTITION/BASE.RUN.log    batches as in a segment; never replaced
//   TOPIC/NUMBER/RUN.unfinished            while that run may have files that the manifest lacks
//
// RUN is random, so no run overwrites a file of another. docs/internals/backups.md has the manifest's keys.
// Functions that return an int give 0, or an ERR_ code with a message.
#ifndef KRAFT_TOOLS_ADMIN_SERIES_H
#define KRAFT_TOOLS_ADMIN_SERIES_H

#include <jansson.h>

#include "core/base/uuid.h"
#include "core/record/batch.h"
#include "storage/tier/store.h"

struct series_file {
    log_offset base, end; // of its first batch, and after its last
    uint32_t run, bytes, crc;
};

struct series_partition {
    log_offset start, end; // of its records; the start may lie inside the first batch
    log_offset next;       // where the next run goes on; beyond `end` if the topic has lost what lies between
    int64_t records;       // without markers
    time_ms oldest;        // the lowest time of a batch; -1 none
    uint8_t last[BATCH_HEADER_BYTES]; // of the last batch, if there are files
    int64_t *open;                    // the producers whose transaction has no marker yet
    size_t open_count;
    struct series_file *files; // by offset
    size_t files_count;
};

struct series {
    struct series *older; // in a list of series_read_all
    char *topic;
    int number;     // from 1 on
    char *damage;   // why the manifest is of no use, and nothing below is set; else NULL
    bool is_stored; // it has a manifest
    uint32_t crc;   // of that manifest
    struct uuid id;
    struct uuid topic_id; // zero if the cluster has no topic ids
    time_ms taken;        // when the last run began
    int16_t replication_factor;
    json_t *configs; // those that are set on the topic
    json_t *groups;  // for each name an array of {partition, offset, metadata}
    struct series_partition *partitions;
    int32_t partitions_count;
};

struct series_key {
    char text[STORE_KEY_BYTES];
};

// ---- series.c
struct series *series_new(const char *topic, int number);
void series_free(struct series *list); // with the older ones; NULL is allowed
void series_grow(struct series *s, int32_t partitions);
void series_add_file(struct series_partition *p, struct series_file file);
int64_t series_partition_bytes(const struct series_partition *p);
// Its figures, for the output of a command.
json_t *series_row(const struct series *s);

// ---- series_manifest.c
void series_encode(const struct series *s, struct strbuf *out);
// Fills a new series. ERR_CORRUPT, or ERR_UNSUPPORTED for a later format.
int series_decode(struct series *s, struct slice text, struct errmsg *why);

// ---- series_store.c
struct series_key series_file_key(const struct series *s, partition_id index, const struct series_file *file);
// Appends the names of the topics that have a folder.
int series_list_topics(struct object_store *store, json_t *names, struct errmsg *why);
// The series of a topic, the newest first. Free them after an error too.
int series_read_all(struct object_store *store, const char *topic, struct series **out, struct errmsg *why);
// ERR_NOTFOUND: a file of the manifest is missing, or has another size.
int series_check_files(struct object_store *store, const struct series *s, struct errmsg *why);
bool series_lists_run(const struct series *s, uint32_t run); // whether it has a file of that run
// Notes the run before it stores its first file.
int series_begin_run(struct object_store *store, const struct series *s, uint32_t run, struct errmsg *why);
// Deletes the files of a run that no manifest lists, as far as the store allows.
void series_abandon_run(struct object_store *store, const struct series *s, uint32_t run);
// Replaces the manifest, and deletes what runs that were killed over a day ago have left. ERR_EXISTS: another
// run has replaced it first. After an error the run's files are gone, unless the manifest may list them.
int series_commit_run(struct object_store *store, const struct series *s, uint32_t run, struct errmsg *why);

#endif
