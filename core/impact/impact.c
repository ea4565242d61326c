// SPDX-License-Identifier: Apache-2.0
// Counts what a change would destroy, and puts it into words.
//
// Records are counted by their offsets. Brokers tell only the size of a whole replica, so the bytes of a part
// of it, and of a remote tier, are estimated from the mean size of a record.
#include "core/impact/impact.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/base/mem.h"
#include "core/base/strbuf.h"
#include "core/base/unit_text.h"
#include "core/config/cutoff_limit.h"
#include "core/impact/freed_space.h"
#include "core/impact/undo/undo_outlook.h"
#include "core/metadata/min_isr.h"
#include "core/metadata/topic_name.h"

#define TIMESTAMP_LATEST (-1) // of ListOffsets
#define TIMESTAMP_EARLIEST (-2)
#define TIMESTAMP_EARLIEST_LOCAL (-4)
#define READERS_NAMED_MAX 5 // in a sentence
#define AMOUNT_MAX 1e18     // sums of what brokers sent are doubles, and are cut to this as integers

struct impact_partition impact_partition(partition_id index, int32_t replicas)
{
    struct impact_partition p = {.index = index, .replicas = replicas, .bytes = IMPACT_UNKNOWN};
    for (int place = 0; place < IMPACT_PLACES; place++)
        p.offsets[place] = IMPACT_UNKNOWN;
    return p;
}

static bool cleans_up_more(const struct cleanup_change *c)
{
    return cleanup_change_keeps_less(c) || c->age.applies || c->size.applies;
}

int impact_questions(const struct impact_change *change, int64_t now_ms, int64_t timestamps[IMPACT_PLACES])
{
    const struct cleanup_limit *age = &change->cleanup.age;
    timestamps[IMPACT_START] = TIMESTAMP_EARLIEST;
    timestamps[IMPACT_LOCAL_START] = TIMESTAMP_EARLIEST_LOCAL;
    timestamps[IMPACT_END] = TIMESTAMP_LATEST;
    timestamps[IMPACT_CUT] = age->value < now_ms ? now_ms - age->value : 0;
    if (change->kind == IMPACT_CONFIGS && !cleans_up_more(&change->cleanup))
        return 0;
    if (change->kind == IMPACT_ADD_PARTITIONS)
        return 0;
    if (age->applies)
        return IMPACT_PLACES;
    return change->partitions_count > 0 ? IMPACT_CUT : 0;
}

bool impact_wants_readers(const struct impact_change *change)
{
    return change->kind == IMPACT_DELETE_TOPIC || change->kind == IMPACT_TRIM;
}

// ---- counting

struct tally {
    double records, bytes;
    bool partial;   // some partitions could not be counted
    bool estimated; // the bytes
    bool unsized;   // the bytes of some records are unknown
};

enum selection { ALL_RECORDS, BEFORE_CUT, OVER_SIZE, ONLY_REMOTE };

static double records_before(const struct impact_partition *p, log_offset offset)
{
    log_offset start = p->offsets[IMPACT_START];
    log_offset end = p->offsets[IMPACT_END];
    if (offset <= start)
        return 0;
    return (double)((offset < end ? offset : end) - start);
}

// Negative if it is unknown.
static double mean_record_bytes(const struct impact_partition *p)
{
    double local =
        records_before(p, p->offsets[IMPACT_END]) - records_before(p, p->offsets[IMPACT_LOCAL_START]);
    return p->bytes >= 0 && local > 0 ? (double)p->bytes / local : -1;
}

// Negative if it is unknown.
static double select_records(const struct impact_change *c, const struct impact_partition *p,
                             enum selection which)
{
    if (p->offsets[IMPACT_START] < 0 || p->offsets[IMPACT_END] < 0)
        return -1;
    double all = records_before(p, p->offsets[IMPACT_END]);
    if (which == ALL_RECORDS || all == 0)
        return all;
    if (which == OVER_SIZE) {
        double mean = mean_record_bytes(p);
        if (mean <= 0)
            return -1;
        double kept = (double)c->cleanup.size.value / mean;
        return kept < all ? all - (double)(int64_t)(kept < AMOUNT_MAX ? kept : AMOUNT_MAX) : 0;
    }
    log_offset first_kept = p->offsets[which == BEFORE_CUT ? IMPACT_CUT : IMPACT_LOCAL_START];
    if (first_kept == IMPACT_UNKNOWN)
        return -1;
    return first_kept < 0 ? all : records_before(p, first_kept);
}

static struct tally count(const struct impact_change *c, enum selection which)
{
    struct tally t = {0};
    for (int32_t i = 0; i < c->partitions_count; i++) {
        const struct impact_partition *p = &c->partitions[i];
        double records = select_records(c, p, which);
        t.partial |= records < 0;
        if (records <= 0)
            continue;
        double mean = mean_record_bytes(p);
        t.records += records;
        t.bytes += mean < 0 ? 0 : records * mean;
        t.unsized |= mean < 0;
        t.estimated |= records != records_before(p, p->offsets[IMPACT_END]) ||
                       p->offsets[IMPACT_LOCAL_START] > p->offsets[IMPACT_START];
    }
    return t;
}

static bool is_empty(struct tally t)
{
    return t.records == 0 && !t.partial;
}

static json_int_t whole(double amount)
{
    return (json_int_t)(amount < AMOUNT_MAX ? amount + 0.5 : AMOUNT_MAX);
}

// ---- wording

struct answer {
    const struct impact_change *change;
    struct strbuf text; // empty: nothing is destroyed
    struct tally lost;  // where several causes take records, the largest
    int64_t copies, offsets, logins, stopped;
    bool only_stops; // writes are refused, but no record goes
};

struct phrase {
    char text[96];
};

static struct phrase records_phrase(struct tally t)
{
    struct phrase out = {"an unknown number of records"};
    if (t.partial && t.records == 0)
        return out;
    char size[48] = "";
    if (!t.unsized && t.records > 0)
        (void)snprintf(size, sizeof size, " (%s%s)", t.estimated ? "about " : "",
                       units_bytes(whole(t.bytes)).text);
    (void)snprintf(out.text, sizeof out.text, "%s%lld record%s%s", t.partial ? "at least " : "",
                   (long long)whole(t.records), t.records == 1 ? "" : "s", size);
    return out;
}

static struct units_text age_phrase(int64_t ms)
{
    struct units_text out = units_period(ms);
    if (ms < 1000)
        (void)snprintf(out.text, sizeof out.text, "%d ms", (int)ms);
    return out;
}

// Adds a sentence that starts with the noun and the subject's name.
static void __attribute__((format(printf, 3, 4)))
say(struct answer *a, const char *noun, const char *fmt, ...)
{
    char rest[256];
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(rest, sizeof rest, fmt, args);
    va_end(args);
    strbuf_printf(&a->text, "%s%s " SLICE_FMT " %s.", a->text.len > 0 ? " " : "", noun,
                  SLICE_ARG(a->change->subject), rest);
}

// Notes the records as lost, and returns the words for them.
static struct phrase lose(struct answer *a, struct tally t)
{
    bool partial = a->lost.partial || t.partial;
    if (t.records > a->lost.records)
        a->lost = t;
    a->lost.partial = partial;
    return records_phrase(t);
}

// ---- the kinds of change

// Records that are too young to go at once still go sooner. With a forgotten unit, that is within minutes.
static void assess_age(struct answer *a, struct tally held)
{
    const struct cleanup_limit *age = &a->change->cleanup.age;
    struct tally old = count(a->change, BEFORE_CUT);
    if (!is_empty(old))
        say(a, "Topic", "loses %s older than %s", lose(a, old).text, age_phrase(age->value).text);
    else if (age->lowered)
        say(a, "Topic", "loses no record at once, but keeps its %s only until the age of %s",
            records_phrase(held).text, age_phrase(age->value).text);
}

// Only the replicas that are away know how many records the others lack.
static void assess_unclean_election(struct answer *a)
{
    const struct impact_change *c = a->change;
    int32_t waiting = 0;
    partition_id first = 0;
    for (int32_t i = 0; i < c->partitions_count; i++)
        if (c->partitions[i].leaderless && waiting++ == 0)
            first = c->partitions[i].index;
    if (waiting == 0)
        return;
    char others[48] = "";
    if (waiting > 1)
        (void)snprintf(others, sizeof others, " and %d more", waiting - 1);
    say(a, "Topic",
        "may lose %s in partition %d%s: a replica that is out of sync becomes the leader, and what it lacks "
        "is gone even if it was acknowledged",
        lose(a, (struct tally){.partial = true}).text, first, others);
}

static void assess_configs(struct answer *a)
{
    const struct cleanup_change *c = &a->change->cleanup;
    if (c->unknown) {
        a->lost.partial = true;
        if (slice_is_null(a->change->subject))
            strbuf_add_str(&a->text, "Any topic may lose records: the topics cannot be listed.");
        else
            say(a, "Topic", "may lose records: its present configs cannot be read");
        return;
    }
    if (c->elects_unclean)
        assess_unclean_election(a);
    struct tally held = count(a->change, ALL_RECORDS);
    if (is_empty(held))
        return;
    if (c->age.applies)
        assess_age(a, held);
    struct tally excess = c->size.applies ? count(a->change, OVER_SIZE) : (struct tally){0};
    if (!is_empty(excess))
        say(a, "Topic", "loses %s beyond the limit of %s for a partition", lose(a, excess).text,
            units_bytes(c->size.value).text);
    struct tally remote = c->drops_remote_tier ? count(a->change, ONLY_REMOTE) : (struct tally){0};
    if (!is_empty(remote))
        say(a, "Topic", "loses %s that only the object store holds", lose(a, remote).text);
    else if (c->drops_remote_tier)
        say(a, "Topic", "loses its copy in the object store");
    if (c->starts_compaction)
        say(a, "Topic", "is compacted: of its %s, only the latest of each key stays, and none without a key",
            lose(a, held).text);
    else if (c->hastens_compaction)
        say(a, "Topic", "loses replaced records or tombstones sooner, of its %s", records_phrase(held).text);
    if (c->shortens_local_tier)
        say(a, "Topic", "loses the brokers' copies of uploaded records sooner; the object store keeps them");
}

static bool takes_writes(const struct impact_partition *p, int32_t min_isr)
{
    return p->in_sync > 0 && p->in_sync >= min_isr_effective(min_isr, p->replicas, p->uncounted);
}

// Without the present configs, the minimum may rise from any number to any other.
static void assess_min_isr(struct answer *a)
{
    const struct impact_change *c = a->change;
    bool guesses = c->cleanup.unknown && c->cleanup.min_isr.alone;
    int32_t before = guesses ? 1 : c->cleanup.min_isr.before;
    int32_t after = guesses ? INT32_MAX : c->cleanup.min_isr.after;
    for (int32_t i = 0; i < c->partitions_count; i++)
        a->stopped += takes_writes(&c->partitions[i], before) && !takes_writes(&c->partitions[i], after);
    if (guesses && (a->stopped > 0 || c->partitions_count == 0)) {
        a->lost.partial = true;
        if (slice_is_null(c->subject))
            strbuf_add_str(&a->text,
                           "Any topic may refuse writes with acks=all: the topics cannot be listed.");
        else
            say(a, "Topic", "may refuse writes with acks=all: its present configs cannot be read");
    } else if (a->stopped > 0) {
        say(a, "Topic",
            "refuses writes with acks=all in %s, until enough replicas are in sync for "
            "min.insync.replicas=%d",
            units_count(a->stopped, "partition").text, after);
    }
}

static void assess_deletion(struct answer *a)
{
    static const struct {
        const char *topic, *contents;
    } internal[] = {
        {TOPIC_CONSUMER_OFFSETS, "the committed offsets of all groups"},
        {TOPIC_TRANSACTION_STATE, "all transactional ids and their open transactions"},
        {TOPIC_SHARE_GROUP_STATE, "the delivery state of all share groups"},
    };
    say(a, "Topic", "is deleted with %s, its configs and the groups' offsets in it",
        lose(a, count(a->change, ALL_RECORDS)).text);
    for (size_t i = 0; i < sizeof internal / sizeof *internal; i++)
        if (slice_equal_str(a->change->subject, internal[i].topic))
            strbuf_printf(&a->text, " It is an internal topic. Deleting it destroys %s.",
                          internal[i].contents);
}

static void assess_trim(struct answer *a)
{
    struct tally trimmed = count(a->change, BEFORE_CUT);
    if (!is_empty(trimmed))
        say(a, "Topic", "loses %s", lose(a, trimmed).text);
}

// The offsets of a transaction can have the records of other producers between them.
static void assess_abort(struct answer *a)
{
    struct tally span = count(a->change, ALL_RECORDS);
    if (is_empty(span))
        return;
    if (slice_equal_str(a->change->subject, TOPIC_CONSUMER_OFFSETS)) {
        say(a, "Topic",
            "loses the offsets that the transaction has sent, so their groups keep the earlier ones");
        return;
    }
    if (span.partial)
        span.records = 0; // a part of an upper bound bounds nothing
    (void)lose(a, span);
    say(a, "Topic", "loses the records of the transaction: read_committed consumers never get them");
    if (!span.partial)
        strbuf_printf(&a->text, " They lie within %s, where other producers' records stay.",
                      units_count(whole(span.records), "offset").text);
}

static void assess_gap(struct answer *a)
{
    static const struct {
        const char *topic, *effect;
    } internal[] = {
        {TOPIC_CONSUMER_OFFSETS, "Groups can fall back to earlier offsets, or lose them."},
        {TOPIC_TRANSACTION_STATE,
         "Transactional ids can fall back to an earlier state, and transactions can hang."},
        {TOPIC_SHARE_GROUP_STATE, "Share groups can get records again, or lose their position."},
    };
    const struct impact_gap *gap = &a->change->gap;
    struct tally lost = {.records = (double)gap->to - (double)gap->from,
                         .bytes = (double)gap->bytes,
                         .unsized = gap->bytes <= 0};
    say(a, "Topic", "loses up to %s at offsets %lld-%lld of partition %d, on broker%s %s", lose(a, lost).text,
        (long long)gap->from, (long long)gap->to - 1, gap->partition, strchr(gap->brokers, ',') ? "s" : "",
        gap->brokers);
    const char *effect =
        gap->compacted ? "A key that was last written or deleted there can get an earlier value back." : NULL;
    for (size_t i = 0; i < sizeof internal / sizeof *internal; i++)
        if (slice_equal_str(a->change->subject, internal[i].topic))
            effect = internal[i].effect;
    if (effect)
        strbuf_printf(&a->text, " %s", effect);
    if (gap->undecided > 0)
        strbuf_printf(
            &a->text,
            " The outcome of %s may be lost, so read_committed consumers lose the earlier records of "
            "%s too.",
            units_count(gap->undecided, "transaction").text, gap->undecided == 1 ? "it" : "them");
}

static void assess_replicas(struct answer *a)
{
    const struct impact_change *c = a->change;
    int32_t partitions = 0;
    for (int32_t i = 0; i < c->partitions_count; i++) {
        const struct impact_partition *p = &c->partitions[i];
        if (p->replicas <= c->amount)
            continue;
        partitions++;
        a->copies += p->replicas - c->amount;
        a->lost.bytes += p->bytes < 0 ? 0 : (double)p->bytes * (double)(p->replicas - c->amount);
        a->lost.partial |= p->bytes < 0;
    }
    if (partitions > 0)
        say(a, "Topic", "loses %s (%s%s), which leaves %s with %s", units_count(a->copies, "replica").text,
            a->lost.partial ? "at least " : "", units_bytes(whole(a->lost.bytes)).text,
            units_count(partitions, "partition").text,
            c->amount == 1 ? "a single copy" : units_count(c->amount, "replica").text);
}

static void assess_cutoff_limit(struct answer *a)
{
    const struct impact_cutoffs *now = &a->change->cutoffs;
    if (now->limit == IMPACT_UNKNOWN) {
        a->lost.partial = true;
        say(a, "Broker", "may lose cutoff files: they cannot be listed");
        return;
    }
    int64_t limit = cutoff_limit_bytes(a->change->amount, now->disk);
    if (limit >= now->limit || now->held <= limit || now->evictable <= 0)
        return;
    int64_t lost = now->held - limit < now->evictable ? now->held - limit : now->evictable;
    a->lost.bytes = (double)lost;
    say(a, "Directory",
        "loses %s of its cutoff files, which may hold the last copy of their records; those of a listed loss "
        "go when it is confirmed",
        units_bytes(lost).text);
}

// A key goes to its hash modulo the count. Both counts agree on gcd(before, after) of every `after` hashes.
static void assess_added_partitions(struct answer *a)
{
    int64_t before = a->change->partitions_count, after = a->change->amount, divisor = after;
    if (after <= before)
        return;
    for (int64_t rest = before; rest > 0;) {
        int64_t next = divisor % rest;
        divisor = rest;
        rest = next;
    }
    a->lost.partial = before == 0;
    say(a, "Topic",
        "moves %s %lld %% of its keys to other partitions, while their records stay behind. Consumers can "
        "get a key's records out of order, and in a compacted topic, new values and tombstones no longer "
        "remove the old ones",
        before > 0 ? "about" : "at least",
        before > 0 ? whole(100 * (1 - (double)divisor / (double)after)) : 50);
}

static void assess_mirror(struct answer *a)
{
    const struct impact_change *c = a->change;
    struct phrase lost =
        lose(a, (struct tally){
                    .partial = true,
                    .unsized = true,
                    .records = c->kind == IMPACT_FORCED_PROMOTION && c->amount > 0 ? (double)c->amount : 0});
    if (c->kind == IMPACT_RECOPY)
        say(a, "Topic", "keeps in %s only what the source still has; the present records are set aside",
            units_count(c->amount, "partition").text);
    else if (c->kind == IMPACT_FORCED_PROMOTION)
        say(a, "Mirror", "does without %s that only the source has", lost.text);
    else
        say(a, "Mirror", "may lose %s: its copies keep only what the source keeps", lost.text);
}

static void assess(struct answer *a)
{
    const struct impact_change *c = a->change;
    switch (c->kind) {
    case IMPACT_CONFIGS:
        if (!c->cleanup.min_isr.alone)
            assess_configs(a);
        a->only_stops = a->text.len == 0;
        assess_min_isr(a);
        break;
    case IMPACT_DELETE_TOPIC:
        assess_deletion(a);
        break;
    case IMPACT_TRIM:
        assess_trim(a);
        break;
    case IMPACT_ABORT:
        assess_abort(a);
        break;
    case IMPACT_FENCE:
        say(a, "The producer of",
            "can no longer commit. A job that has checkpointed these records, as Flink does, will not write "
            "them again");
        break;
    case IMPACT_GIVE_UP:
        assess_gap(a);
        break;
    case IMPACT_REPLICAS:
        assess_replicas(a);
        break;
    case IMPACT_OFFSETS:
    case IMPACT_DELETE_GROUP:
        a->offsets = c->amount;
        if (c->amount > 0)
            say(a, "Group", "loses %s, so its consumers start where auto.offset.reset says",
                units_count(c->amount, "offset").text);
        else if (c->kind == IMPACT_DELETE_GROUP)
            say(a, "Group", "is deleted; it has no offsets");
        break;
    case IMPACT_LOGIN:
        a->logins = 1;
        if (c->amount > 0)
            say(a, "User", "can no longer log in with %s, and loses %s", c->mechanism,
                units_count(c->amount, "delegation token").text);
        else
            say(a, "User", "can no longer log in with %s", c->mechanism);
        break;
    case IMPACT_ACLS:
    case IMPACT_QUOTAS:
        if (c->amount > 0)
            strbuf_printf(&a->text, "Clients lose %s%s" SLICE_FMT ", also those that are connected.",
                          units_count(c->amount, c->kind == IMPACT_ACLS ? "ACL" : "quota").text,
                          c->subject.len > 0 ? " of " : "",
                          SLICE_ARG(c->subject.len > 0 ? c->subject : SLICE_LIT("")));
        acl_removal_describe(&c->acls, &a->text);
        acl_denials_describe(&c->denials, &a->text);
        a->lost.partial = acl_denials_are_partial(&c->denials);
        break;
    case IMPACT_SET_ASIDE:
        a->lost.bytes = c->amount > 0 ? (double)c->amount : 0;
        say(a, "The set-aside", "(%s) is deleted, and may hold the last copy of its records",
            units_bytes(c->amount).text);
        break;
    case IMPACT_ACCEPT_KEPT:
        a->lost.bytes = c->amount > 0 ? (double)c->amount : 0;
        say(a, "Entry", "can no longer be undone: all that is kept for it is erased%s%s",
            c->amount > 0 ? ", which frees " : "", c->amount > 0 ? units_bytes(c->amount).text : "");
        break;
    case IMPACT_ACCEPT:
        a->lost.bytes = c->amount > 0 ? (double)c->amount : 0;
        if (c->amount > 0)
            say(a, "The files of entry", "(%s) are erased, and may hold the last copy of their records",
                units_bytes(c->amount).text);
        break;
    case IMPACT_CUTOFF_LIMIT:
        assess_cutoff_limit(a);
        break;
    case IMPACT_UNCLEAN_ELECTION:
        assess_unclean_election(a);
        break;
    case IMPACT_MIRROR_CLEANUP:
    case IMPACT_FORCED_PROMOTION:
    case IMPACT_RECOPY:
        assess_mirror(a);
        break;
    case IMPACT_ADOPT_STORE:
        a->lost.partial = true;
        say(a, "The store", "replaces any other, so the objects that it lacks count as lost");
        break;
    case IMPACT_TOKEN:
        a->logins = 1;
        say(a, "Token", "can no longer log in, and its connections end");
        break;
    case IMPACT_ADD_PARTITIONS:
        assess_added_partitions(a);
        break;
    }
}

static json_t *text_json(struct slice text)
{
    if (slice_is_null(text))
        return json_null();
    struct strbuf ascii = {0};
    json_t *json = json_stringn((const char *)text.data, text.len);
    for (size_t i = 0; !json && i < text.len; i++) // a name that is not UTF-8
        strbuf_add_char(&ascii, (char)(text.data[i] < 0x80 ? text.data[i] : '?'));
    json = json ? json : json_stringn(strbuf_text(&ascii), ascii.len);
    strbuf_fini(&ascii);
    return json;
}

static int compare_ids(const void *left, const void *right)
{
    return slice_compare(*(const struct slice *)left, *(const struct slice *)right);
}

// Adds a sentence about the readers, and returns their distinct ids in order.
static json_t *name_readers(struct answer *a)
{
    const struct impact_readers *r = &a->change->readers;
    json_t *names = json_array();
    if (r->count == 0)
        return names;
    struct slice *ids = memcpy(mem_alloc(r->count * sizeof *ids), r->ids, r->count * sizeof *ids);
    qsort(ids, r->count, sizeof *ids, compare_ids);
    strbuf_add_str(&a->text, " It is fetched, or was in the last ten minutes, by ");
    for (size_t i = 0; i < r->count; i++) {
        if (i > 0 && slice_equal(ids[i], ids[i - 1]))
            continue;
        if (json_array_size(names) < READERS_NAMED_MAX) {
            strbuf_add_str(&a->text, i > 0 ? ", " : "");
            strbuf_add_slice(&a->text, ids[i].len > 0 ? ids[i] : SLICE_LIT("a client without an id"));
        }
        json_array_append_new(names, text_json(ids[i]));
    }
    if (json_array_size(names) > READERS_NAMED_MAX)
        strbuf_printf(&a->text, " and %zu more", json_array_size(names) - READERS_NAMED_MAX);
    strbuf_add_char(&a->text, '.');
    mem_free(ids);
    return names;
}

json_t *impact_assess(const struct impact_change *change)
{
    struct answer a = {.change = change};
    assess(&a);
    json_t *readers = a.text.len > 0 && impact_wants_readers(change) ? name_readers(&a) : NULL;
    json_t *json = NULL;
    if (a.text.len > 0)
        json =
            json_pack("{s:o, s:o, s:I, s:I, s:I, s:I, s:I, s:b}", "subject", text_json(change->subject),
                      "text", text_json(strbuf_slice(&a.text)), "records", whole(a.lost.records), "bytes",
                      whole(a.lost.bytes), "copies", (json_int_t)a.copies, "offsets", (json_int_t)a.offsets,
                      "logins", (json_int_t)a.logins, "partial", a.lost.partial || a.lost.unsized);
    if (json)
        json_object_update_new(json, undo_outlook(change, a.only_stops));
    if (json && a.lost.records > 0 && impact_wants_segments(change))
        freed_space_describe(change, json);
    if (json && change->kind == IMPACT_ACLS)
        json_object_set_new(json, "denied",
                            change->denials.rows ? json_incref(change->denials.rows) : json_array());
    if (a.stopped > 0)
        json_object_set_new(json, "stopped", json_integer(a.stopped));
    if (readers)
        json_object_update_new(
            json, json_pack("{s:o, s:b}", "readers", readers, "readers_partial", !change->readers.complete));
    strbuf_fini(&a.text);
    return json;
}
