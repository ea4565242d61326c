// SPDX-License-Identifier: Apache-2.0
// kraft-admin replay: produces the records of cutoff files or segments again.
#include "tools/kraft-admin/storage/replay.h"

#include "tools/kraft-admin/records/producer.h"
#include "tools/kraft-admin/storage/replay_held.h"
#include "tools/kraft-admin/storage/replay_tail.h"

#define BATCH_BYTES 500000     // as in kraft-admin produce
#define TRANSACTION_SECONDS 60 // as in Java clients; a replay that is killed holds up readers for so long
#define TRANSACTION_SECONDS_MAX 900 // the default of transaction.max.timeout.ms

struct replay {
    struct producer producer;             // sends the records
    int64_t from, to;                     // the offsets to replay, both included
    bool dry_run, whole, missing_only;    // options
    int64_t selected;                     // records that were to be sent
    int64_t skipped[BATCH_UNDECIDED + 1]; // records that were left out, by the outcome of their transaction
    struct hmap open_at_to; // committed transactions with records in the range, by the offset of their marker
    log_offset cut_until;   // their last record that --to has left out; -1 none
    struct replay_held held; // empty without --missing-only
    int64_t present;         // records that were left out because the partition holds them
    struct replay_tail tail;
    int64_t replaced; // records of a tail that were left out for a newer value of their key
    struct producer_transaction transaction; // around a tail that has transactions
    int64_t transaction_seconds;             // its timeout
    struct replay_sum *sum;                  // takes the place of the report; may be NULL
};

static volatile sig_atomic_t interrupted;

static void note_signal(int number)
{
    interrupted = 1;
}

// A second one ends the process.
static void catch_signal(int number)
{
    struct sigaction before, action = {.sa_handler = note_signal, .sa_flags = (int)SA_RESETHAND};
    if (sigaction(number, NULL, &before) == 0 && before.sa_handler != SIG_IGN) // as under nohup
        (void)sigaction(number, &action, NULL);
}

static int replay_batch(struct replay *c, const uint8_t *batch, log_offset from, log_offset to,
                        enum batch_outcome outcome)
{
    struct admin *a = c->producer.a;
    bool wanted = outcome == BATCH_VISIBLE;
    struct record_iter it;
    struct record r;
    int err = 0, status = ADMIN_OK;
    c->producer.opts.codec = batch_codec(batch);
    record_iter_init(&it, batch, c->tail.codecs, NULL);
    while (status == ADMIN_OK && (err = record_iter_next(&it, &r, &a->err)) == 0) {
        if (r.offset < from || r.offset > to)
            continue;
        if (wanted && replay_tail_is_replaced(&c->tail, &r)) {
            c->replaced++;
            continue;
        }
        if (wanted && replay_held_take(&c->held, &r)) {
            c->present++;
            continue;
        }
        c->selected += wanted;
        c->skipped[outcome] += !wanted;
        if (wanted && !c->dry_run)
            status = producer_add_record(&c->producer, &r, r.offset);
    }
    record_iter_fini(&it);
    if (status != ADMIN_OK || err == ERR_NOTFOUND)
        return status;
    struct errmsg why = a->err;
    if (c->producer.transaction)
        return admin_refused(a,
                             "the batch at offset %lld cannot be read: %s; --to and --from send the records "
                             "around it, which go on at %lld",
                             (long long)batch_base_offset(batch), why.text,
                             (long long)batch_next_offset(batch));
    (void)producer_flush(&c->producer);
    return admin_refused(a, "the batch at offset %lld cannot be read: %s; continue with --from %lld",
                         (long long)batch_base_offset(batch), why.text, (long long)batch_next_offset(batch));
}

static bool splits_commit(const struct batch_files *files, log_offset from)
{
    for (struct batch_cursor at = {0}; batch_files_next(files, &at) && batch_base_offset(at.batch) < from;)
        if (!batch_is_control(at.batch) && batch_files_decided_at(files, &at) >= from &&
            batch_files_outcome(files, &at) == BATCH_VISIBLE)
            return true;
    return false;
}

// The first offset to send of a batch.
static log_offset find_start(const struct replay *c, const struct batch_files *files,
                             const struct batch_cursor *at)
{
    log_offset from = c->whole && batch_files_decided_at(files, at) >= c->from ? 0 : c->from;
    log_offset missing = replay_tail_first_missing(&c->tail, at);
    return missing > from ? missing : from;
}

// Whether the partition has a record of the files that is not to be sent, at the same offset.
static bool is_shared(const struct replay *c, const struct record *r)
{
    return r->offset >= c->held.log_start && (c->tail.fork < 0 || r->offset < c->tail.fork);
}

// Calls replay_held_watch for the records that are to be sent, or replay_held_take for the shared ones.
static void visit_held(struct replay *c, const struct batch_files *files, bool watches)
{
    for (struct batch_cursor at = {0}; batch_files_next(files, &at);) {
        if (batch_is_control(at.batch) || batch_files_outcome(files, &at) != BATCH_VISIBLE)
            continue;
        log_offset from = find_start(c, files, &at);
        struct record_iter it;
        struct record r;
        record_iter_init(&it, at.batch, c->tail.codecs, NULL);
        while (record_iter_next(&it, &r, NULL) == 0) {
            if (watches && r.offset >= from)
                replay_held_watch(&c->held, &r);
            else if (!watches && r.offset < from && is_shared(c, &r))
                (void)replay_held_take(&c->held, &r);
        }
        record_iter_fini(&it);
    }
}

// The search begins where the files do, also below a fork: a restored source commits a transaction again that
// the partition has copied whole. A shared record must then not pass for an equal later one.
static int find_held(struct replay *c, const struct batch_files *files)
{
    struct batch_cursor first = {0};
    if (!batch_files_next(files, &first))
        return ADMIN_OK;
    log_offset from = batch_base_offset(first.batch);
    if (c->tail.fork >= 0 && c->tail.fork < from)
        from = c->tail.fork;
    visit_held(c, files, true);
    int status = replay_held_search(&c->held, c->producer.a, c->producer.topic, c->producer.only, from);
    if (status == ADMIN_OK)
        visit_held(c, files, false);
    return status;
}

// The last offset to send of a batch with records. Call it for each, in order. An empty range asks only for
// the beginnings of transactions.
static log_offset find_end(struct replay *c, const uint8_t *batch, log_offset committed_at)
{
    if (committed_at <= c->to || c->from > c->to)
        return c->to;
    if (batch_base_offset(batch) <= c->to)
        (void)hmap_put_u64(&c->open_at_to, (uint64_t)committed_at, c);
    if (batch_last_offset(batch) <= c->to || !hmap_get_u64(&c->open_at_to, (uint64_t)committed_at))
        return c->to;
    if (c->whole)
        return committed_at;
    c->cut_until = batch_last_offset(batch);
    return c->to;
}

static int stop_before(struct replay *c, log_offset next)
{
    int status = producer_flush(&c->producer);
    if (status == ADMIN_OK && c->sum)
        return admin_refused(c->producer.a, "interrupted; run the command again to send the rest");
    return status ? status
                  : admin_refused(c->producer.a, "interrupted; continue with --from %lld%s", (long long)next,
                                  c->whole ? " and without --whole-transactions" : "");
}

static int replay_files(struct replay *c, const struct batch_files *files)
{
    int status = ADMIN_OK;
    for (struct batch_cursor at = {0}; status == ADMIN_OK && batch_files_next(files, &at);) {
        if (interrupted && c->producer.transaction)
            break;
        log_offset from = find_start(c, files, &at);
        enum batch_outcome outcome = replay_tail_outcome(&c->tail, &at);
        if (batch_is_control(at.batch) || batch_last_offset(at.batch) < from)
            continue;
        log_offset to =
            find_end(c, at.batch, outcome == BATCH_VISIBLE ? batch_files_decided_at(files, &at) : -1);
        if (batch_base_offset(at.batch) > to)
            continue;
        // No range could name the rest of transactions that reach beyond --to.
        bool can_continue = batch_base_offset(at.batch) >= c->from && (!c->whole || c->to == INT64_MAX);
        if (interrupted && !c->producer.transaction && can_continue)
            return stop_before(c, batch_base_offset(at.batch));
        status = replay_batch(c, at.batch, from, to, outcome);
    }
    if (status == ADMIN_OK)
        status = producer_flush(&c->producer);
    if (status == ADMIN_OK && interrupted && c->producer.transaction)
        status = admin_refused(c->producer.a, "interrupted");
    if (c->producer.transaction && (status = producer_transaction_end(&c->transaction, status)) != ADMIN_OK)
        c->producer.records = 0;
    return status;
}

static void report(struct replay *c, const struct batch_files *files)
{
    static const struct view view = {
        .line =
            "{dry_run?Would produce:Produced} {records} record{records#} to {topic}. Left out: {aborted} "
            "aborted, {undecided} of undecided transactions, {damaged_bytes} damaged byte{damaged_bytes#}."};
    const struct producer *p = &c->producer;
    if (c->sum) {
        c->sum->records += c->dry_run ? c->selected : p->records;
        c->sum->present += c->present;
        c->sum->replaced += c->replaced;
        c->sum->undecided += c->skipped[BATCH_UNDECIDED];
        c->sum->damaged_bytes += files->damaged_bytes;
        return;
    }
    (void)admin_print(
        p->a,
        json_pack("{s:o, s:b, s:I, s:I, s:I, s:I, s:I, s:I}", "topic", admin_text(slice_str(p->topic)),
                  "dry_run", c->dry_run, "records", (json_int_t)(c->dry_run ? c->selected : p->records),
                  "aborted", (json_int_t)c->skipped[BATCH_ABORTED], "undecided",
                  (json_int_t)c->skipped[BATCH_UNDECIDED], "damaged_bytes", (json_int_t)files->damaged_bytes,
                  "replaced", (json_int_t)c->replaced, "present", (json_int_t)c->present),
        &view);
    if (c->replaced > 0 && !p->a->json)
        printf("Also left out: %lld whose key has been written again.\n", (long long)c->replaced);
    if (c->present > 0 && !p->a->json)
        printf("Also left out: %lld that the partition has already.\n", (long long)c->present);
    if (c->tail.start > 0 && !p->a->json)
        printf("The old source had deleted its records below offset %lld, so none of those is sent.\n",
               (long long)c->tail.start);
    if (c->selected == 0 && c->replaced == 0 && c->present == 0)
        (void)admin_refused(p->a,
                            "warning: these files have no record to send. Check the range of offsets, and "
                            "name the *.log.deleted and *.cutoff files too");
}

static void warn_of_halves(const struct replay *c, const struct batch_files *files)
{
    if (!c->whole && splits_commit(files, c->from))
        (void)fprintf(stderr,
                      "kraft-admin replay: --from leaves out the beginning of a committed transaction; if "
                      "the topic lacks it, send it with --whole-transactions --from %lld --to %lld\n",
                      (long long)c->from, (long long)c->from - 1);
    if (c->cut_until >= 0)
        (void)fprintf(stderr,
                      "kraft-admin replay: --to leaves out the end of a committed transaction; its other "
                      "records are among those of --from %lld --to %lld\n",
                      (long long)c->to + 1, (long long)c->cut_until);
}

// The id is the same for each replay of these files, so it aborts what a killed one has left open. That must
// precede the search for newer keys. The checksum tells tails apart that are sent without --partition.
static int open_transaction(struct replay *c, const struct batch_files *files)
{
    struct admin *a = c->producer.a;
    struct batch_cursor at = {0};
    bool needed = false;
    while (!needed && batch_files_next(files, &at))
        needed = batch_is_transactional(at.batch) && !batch_is_control(at.batch) &&
                 batch_files_outcome(files, &at) == BATCH_VISIBLE;
    if (!needed)
        return ADMIN_OK;
    const char *id =
        arena_printf(&c->tail.arena, "kraft-replay-%s-%d-%08x", c->producer.topic,
                     c->tail.partition < 0 ? 0 : c->tail.partition, (unsigned)batch_crc(at.batch));
    c->producer.transaction = &c->transaction;
    int status = producer_transaction_open(&c->transaction, a, id, (int32_t)c->transaction_seconds * 1000);
    if (status != ADMIN_OK)
        (void)admin_refused(a,
                            "nothing was sent: these records have transactions, so they need one with the id "
                            "%s and a timeout of %lld s",
                            id, (long long)c->transaction_seconds);
    return status;
}

static int send_files(struct replay *c, const struct batch_files *files)
{
    int status = ADMIN_OK;
    c->tail.files = files;
    replay_held_init(&c->held);
    if (c->tail.fork >= 0 && !c->dry_run)
        status = open_transaction(c, files);
    if (status == ADMIN_OK && c->missing_only)
        status = find_held(c, files);
    if (status == ADMIN_OK && c->tail.fork >= 0)
        status = replay_tail_find_newer(&c->tail);
    if (status == ADMIN_OK)
        status = producer_open(&c->producer);
    if (status == ADMIN_OK && c->tail.fork >= 0 && !c->dry_run) {
        catch_signal(SIGINT);
        catch_signal(SIGTERM);
        catch_signal(SIGHUP);
    }
    if (status == ADMIN_OK) {
        hmap_init_for_peers(&c->open_at_to, HMAP_U64);
        status = replay_files(c, files);
        report(c, files);
        if (!c->sum)
            warn_of_halves(c, files);
        hmap_fini(&c->open_at_to);
    }
    replay_held_fini(&c->held);
    producer_close(&c->producer);
    producer_transaction_close(&c->transaction);
    return status;
}

static int open_and_replay(struct replay *c)
{
    struct admin *a = c->producer.a;
    struct batch_files files;
    int err = batch_files_open(&files, a->args.words, a->args.words_count, &a->err);
    if (err == 0 && files.damaged_bytes > 0 && !batch_files_next(&files, &(struct batch_cursor){0}))
        err = err_set(&a->err, ERR_INVALID, "found no intact record batch; name .cutoff or .log files");
    int status = err == 0 ? send_files(c, &files) : admin_usage(a, "%s", a->err.text);
    batch_files_close(&files);
    return status;
}

static struct replay replay_to(struct admin *a, const char *topic)
{
    int64_t seconds = a->timeout_ms / 1000;
    if (seconds < TRANSACTION_SECONDS)
        seconds = TRANSACTION_SECONDS;
    if (seconds > TRANSACTION_SECONDS_MAX)
        seconds = TRANSACTION_SECONDS_MAX;
    return (struct replay){.producer = {.a = a,
                                        .topic = topic,
                                        .opts = BUILDER_OPTIONS_DEFAULT,
                                        .acks = -1,
                                        .idempotent = true,
                                        .squeezes = true,
                                        .batch_bytes = BATCH_BYTES,
                                        .position_name = "offset"},
                           .tail = {.a = a, .topic = topic, .fork = -1},
                           .transaction_seconds = seconds,
                           .cut_until = -1};
}

// The steps of a replay reset the command's arena, so an order gets one of its own.
int replay_carry_out(struct admin *a, const struct replay_order *order, struct replay_sum *sum)
{
    const struct arena kept = a->arena;
    arena_init(&a->arena);
    struct replay c = replay_to(a, order->topic);
    c.producer.only = c.tail.partition = order->partition;
    c.from = order->from;
    c.to = order->to;
    c.whole = order->whole_transactions;
    c.dry_run = order->dry_run;
    c.missing_only = true;
    c.sum = sum;
    if (order->spares_newer)
        c.tail.fork = order->fork;
    int status = replay_tail_open(&c.tail, order->names, order->files->files_count);
    if (status == ADMIN_OK)
        status = send_files(&c, order->files);
    sum->was_interrupted = interrupted;
    replay_tail_close(&c.tail);
    arena_fini(&a->arena);
    a->arena = kept;
    return status;
}

// ---- the command

// A log that is copied anew leaves what lay in front of its tail beside it. Those operands are dropped.
static int check_operands(struct admin *a)
{
    struct args *args = &a->args;
    struct cutoff_name name;
    bool has_tail = false, has_start = args_flag(args, "from");
    for (int i = 0; i < args->words_count; i++)
        has_tail |= replay_file_is(args->words[i], ASIDE_TAIL, &name);
    int kept = 0;
    for (int i = 0; i < args->words_count; i++) {
        char *path = args->words[i];
        if (!has_start && replay_file_is(path, ASIDE_RECOPIED, &name))
            return admin_usage(
                a, "%s is of a whole copy; give --from with the first offset that its source has lost", path);
        if (has_tail && replay_file_is(path, ASIDE_REPLACED, &name))
            (void)admin_refused(a, "warning: %s is no part of the tail, and is left out", path);
        else
            args->words[kept++] = path;
    }
    args->words_count = kept;
    return kept > 0 ? ADMIN_OK : admin_usage(a, "no file was given");
}

static int replay(struct admin *a)
{
    struct replay c = replay_to(a, admin_need(a, "topic"));
    c.dry_run = args_flag(&a->args, "dry-run");
    c.whole = args_flag(&a->args, "whole-transactions");
    c.missing_only = args_flag(&a->args, "missing-only");
    int64_t partition;
    if (!c.producer.topic)
        return ADMIN_USAGE;
    if (!args_number(&a->args, "partition", 0, INT32_MAX, -1, &partition) ||
        !args_number(&a->args, "from", 0, INT64_MAX, 0, &c.from) ||
        !args_number(&a->args, "to", 0, INT64_MAX, INT64_MAX, &c.to))
        return admin_usage(a, "%s", a->args.error);
    if (c.from - c.whole > c.to)
        return admin_usage(a, "--from is greater than --to");
    if (c.missing_only && partition < 0)
        return admin_usage(a, "--missing-only needs --partition");
    int status = check_operands(a);
    if (status != ADMIN_OK)
        return status;
    c.producer.only = c.tail.partition = (int32_t)partition;
    status = replay_tail_open(&c.tail, a->args.words, a->args.words_count);
    if (status == ADMIN_OK)
        status = open_and_replay(&c);
    replay_tail_close(&c.tail);
    return status;
}

static const struct args_option options[] = {
    {"topic", "NAME", "the topic to produce to (required)"},
    {"partition", "N", "the partition (default: by key hash as in Java clients, else round robin)"},
    {"from", "OFFSET", "skip records before this offset"},
    {"to", "OFFSET", "skip records after this offset"},
    {"missing-only", NULL,
     "first read the partition, and leave out records that it has with the same timestamp, key, value and "
     "headers"},
    {"whole-transactions", NULL,
     "also send the other records of transactions that --from or --to would split"},
    {0},
};

const struct admin_verb replay_verbs[] = {
    {{.name = "replay",
      .flags = ADMIN_CHANGES,
      .purpose = "produce the records of cutoff files or segments again",
      .options = options,
      .operands = "FILE...",
      .details =
          "Records keep their key, value, headers and timestamp, and get new offsets. Aborted records and "
          "damaged batches are left out. The tail of a failback comes back with 'kraft-admin undo'.",
      .example = "kraft-admin replay --topic orders --partition 0 --missing-only "
                 "data/orders-0/*.committed-*.cutoff"},
     replay},
    {.run = NULL},
};
