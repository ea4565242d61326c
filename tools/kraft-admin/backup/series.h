// SPDX-License-Identifier: Apache-2.0
// A series: the backups of one unbroken history of a topic, as a manifest and the files that it lists.
//
//   TOPIC/NUMBER/PARTITION/BASE.RUN.log        batches as in a segment
//   TOPIC/NUMBER/SNAPSHOT.TIME.RUN.partial     a manifest, from which the next run goes on if this one dies
//   TOPIC/NUMBER/manifest.json                 the manifest of 0.5.0. Later ones are in snapshots
//                                              (snapshot.h)
//
// RUN is random, so no run overwrites a file of another.
#ifndef KRAFT_TOOLS_ADMIN_SERIES_H
#define KRAFT_TOOLS_ADMIN_SERIES_H

#include "core/base/uuid.h"
#include "core/record/batch.h"
#include "tools/kraft-admin/backup/location.h"

#define SERIES_NUMBER_MAX 999999999

struct series_file {
    log_offset base, end; // of its first batch, and after its last
    uint32_t run, bytes, crc;
    int64_t records; // without markers
    uint32_t list;   // which of the series' file lists has it, from 1 on; 0: only the manifest
};

struct series_partition {
    log_offset start, end; // of its records; the start may lie inside the first batch
    log_offset next;       // where the next run goes on; beyond `end` if the topic has lost what lies between
    log_offset live_start; // of the log, when the manifest was taken
    int64_t earlier_bytes; // of the files below it that only earlier snapshots list
    int64_t records;       // with those, and without markers
    time_ms oldest;        // the lowest time of a batch; -1 none
    uint8_t last[BATCH_HEADER_BYTES]; // of the last batch, if there are files
    int64_t *open;                    // the producers whose transaction has no marker yet
    size_t open_count;
    struct series_file *files; // by offset
    size_t files_count;
    log_offset transactions_end;             // after the last batch of a transaction; 0 if it has had none
    log_offset unjoined_start, unjoined_end; // older manifests have records here that `files` lacks
};

struct series {
    struct series *older; // in a list of archive_read
    char *topic;
    int number;        // from 1 on
    char *damage;      // why the manifest is of no use, and nothing below is set; else NULL
    int damage_err;    // the code of that; ERR_NOTFOUND: one of its file lists is missing
    bool is_stored;    // it has a manifest
    bool is_ambiguous; // another series of the topic has the same number
    int64_t snapshot;  // the number of the one that has this manifest; else 0
    struct uuid id;
    struct uuid topic_id; // zero if the cluster has no topic ids
    time_ms taken;        // the moment of its snapshot
    int16_t replication_factor;
    bool follows_cluster; // nobody had named that factor
    json_t *configs;      // those that are set on the topic
    json_t *defaults;     // the others that applied; NULL in a manifest of 0.5.0
    json_t *groups;       // for each name an array of {partition, offset, metadata or share}
    json_t *lists;        // the names of its file lists (file_list.h), the oldest first; may be NULL
    struct series_partition *partitions;
    int32_t partitions_count;
};

// `rows` is a value of `groups`.
static inline bool series_is_share_group(const json_t *rows)
{
    return json_is_true(json_object_get(json_array_get(rows, 0), "share"));
}

// What a key says.
struct series_object {
    enum { OBJECT_FOREIGN, OBJECT_BATCHES, OBJECT_PARTIAL, OBJECT_OLD_MANIFEST, OBJECT_OLD_NOTE } kind;
    struct location_key topic;
    int number;       // of the series
    uint32_t run;     // except for an old manifest
    int64_t snapshot; // of a partial manifest: the number that its run was to get
    time_ms written;  // of a partial manifest
};

// ---- series.c
struct series *series_new(const char *topic, int number);
struct series *series_new_damaged(const char *topic, int number, int err, const char *why);
void series_free(struct series *list); // with the older ones; NULL is allowed
void series_grow(struct series *s, int32_t partitions);
void series_add_file(struct series_partition *p, struct series_file file);
int64_t series_partition_bytes(const struct series_partition *p);
bool series_has_transactions(const struct series *s); // among the records that its topic still had
// The first marker of a promotion is none: every promoted log gets it, whatever its producers did.
bool series_is_of_transaction(const uint8_t *batch);
json_t *series_time(time_ms ms, bool with_ms); // as ISO 8601 text, or null
// Its figures, for the output of a command.
json_t *series_row(const struct series *s);

// ---- series_manifest.c
struct file_list_reader;
void series_encode(const struct series *s, struct strbuf *out);
// Reads the file lists too. *out may have `damage`, and is NULL after an error of the store,
// such as LOCATION_ARCHIVED.
int series_decode(struct file_list_reader *lists, const char *topic, int number, struct slice text,
                  struct series **out, struct errmsg *why);
// Appends the file whose other numbers are in `text`: its run, bytes, CRC-32C and records.
// False: they are not valid.
bool series_take_file(struct series_partition *p, log_offset base, log_offset end, struct slice text);

// ---- series_range.c: which of a partition's files a manifest lists

// Drops the files below the live start, but not the last one.
void series_trim(struct series_partition *p);
// For a location that expires: stops counting dropped files, and empties a partition that is better copied
// anew.
void series_shed(struct series_partition *p, bool compacted);
// Takes back the files that were dropped since an older manifest, or notes their offsets as unjoined.
// `older` is then only good to be freed.
void series_extend_back(struct series *s, struct series *older, bool compacted);
// Stops counting the dropped files that no older manifest has given back, since their snapshots have expired.
void series_count_listed(struct series *s);
// Leaves what the topic had when the manifest was taken.
void series_narrow(struct series *s);

// ---- series_store.c
struct location_key series_folder(const char *topic);
struct location_key series_file_key(const struct series *s, partition_id index,
                                    const struct series_file *file);
struct location_key series_partial_key(const struct series *s, int64_t snapshot, time_ms now, uint32_t run);
struct series_object series_parse_key(const char *key);
// Sets the name of each topic that has a folder as a key of `names`.
int series_list_topics(struct object_store *store, json_t *names, struct errmsg *why);
// Reads a partial or old manifest. *out is NULL after an error.
int series_read(struct object_store *store, const char *key, struct series **out, struct errmsg *why);
// ERR_NOTFOUND: a file of the manifest is missing from a listing, or has another size.
int series_find_files(const struct series *s, const json_t *sizes, struct errmsg *why);

#endif
