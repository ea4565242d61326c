// SPDX-License-Identifier: Apache-2.0
// kraft-admin consume: records of topics to standard output.
//
// With --group, offsets are committed between two rounds of fetches, once the records are written out.
// While the filter is blind, nothing is committed, so that a corrected one gets the same records.
#include <poll.h>
#include <unistd.h>

#include "core/base/mem.h"
#include "core/base/time_text.h"
#include "tools/kraft-admin/records/consumer.h"
#include "tools/kraft-admin/records/filter_warnings.h"
#include "tools/kraft-admin/records/group_member.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/session/names.h"
#include "tools/kraft-admin/session/profile.h"
#include "tools/kraft-admin/records/record_decoding.h"
#include "tools/kraft-admin/records/record_text.h"
#include "tools/kraft-admin/records/registry_properties.h"
#include "tools/kraft-admin/records/share_consumer.h"
#include "tools/kraft-admin/topics/topics.h"

#define COMMIT_EVERY_MS 1000 // and a heartbeat

static volatile sig_atomic_t interrupted; // by SIGINT or SIGTERM, in a group

struct consume {
    struct consumer consumer;        // reads the records
    struct consumer_range range;     // which of them
    struct record_format format;     // of a record
    struct record_decoding decoding; // and filtering
    struct filter_warnings warnings; // that were printed before the end
    struct group_member member;      // with --group
    json_t *names;                   // of the topics
    int64_t heartbeat_ms;            // when the last one was sent
};

static int select_record(struct consumer *consumer, const struct source_partition *s, const struct record *r)
{
    struct consume *c = consumer->data;
    return record_decoding_select(&c->decoding, s->topic->name, s->index, r);
}

static void print_record(struct consumer *consumer, const struct source_partition *s, const struct record *r)
{
    struct consume *c = consumer->data;
    record_print(&c->format, (struct record_origin){s->topic->name, s->index, consumer->append_time}, r,
                 stdout);
    if (c->decoding.shows)
        record_decoding_warn(&c->decoding, s->index);
}

// Without traffic, a terminal would show nothing at all.
static void announce(const struct consume *c)
{
    const struct consumer *consumer = &c->consumer;
    struct admin *a = consumer->a;
    const char *group = args_value(&a->args, args_flag(&a->args, "group") ? "group" : "share-group");
    bool only_new =
        c->range.place == OFFSET_LATEST && c->range.offset < 0 && c->range.since_ms < 0 && c->range.last == 0;
    if (!consumer->exit_eof && names_has_pattern(a, NAMES_TOPIC))
        (void)admin_refused(a, "the pattern is matched only now: topics that are created later are not read");
    if (!consumer->exit_eof && isatty(STDERR_FILENO) && isatty(STDOUT_FILENO))
        (void)admin_refused(a, "waiting for records of %s%s%s%s%s; Ctrl-C ends it", consumer->topics->name,
                            consumer->topics_count > 1 ? " and the other topics" : "",
                            group ? " in group " : "", group ? group : "",
                            only_new && !group ? " (--from-beginning prints the earlier ones)" : "");
}

// With --exit-eof the end is near, and has the final counts.
static int warn_of_filter(struct consumer *consumer)
{
    struct consume *c = consumer->data;
    if (!consumer->exit_eof)
        filter_warnings_so_far(&c->warnings, consumer->a, c->decoding.filter);
    return ADMIN_OK;
}

// An open transaction hides all records after it, also those of other producers. A run that ends by itself
// would look as if the partition had no more. Whoever has named an isolation level expects that.
static void warn_of_open_transactions(const struct consumer *c)
{
    bool is_chosen = args_flag(&c->a->args, "committed") || args_flag(&c->a->args, "isolation-level");
    if (is_chosen || c->left == 0 || interrupted)
        return;
    const struct source_partition *first = NULL;
    int64_t count = 0;
    for (int32_t i = 0; i < c->sources_count; i++) {
        const struct source_partition *s = &c->sources[i];
        if (s->next >= s->stable && s->stable < s->end && count++ == 0)
            first = s;
    }
    if (first)
        (void)admin_refused(
            c->a,
            "warning: an open transaction holds back %s-%d from offset %lld on%s; "
            "'kraft-admin txn blockers' shows it, and --isolation-level read_uncommitted reads past it",
            first->topic->name, first->index, (long long)first->stable,
            count > 1 ? arena_printf(&c->a->arena, " (%lld partitions are held back)", (long long)count)
                      : "");
}

// ---- in a group

static bool filter_is_blind(const struct consume *c)
{
    return c->decoding.filter && field_filter_is_blind(c->decoding.filter);
}

static bool names_partitions(const struct consume *c)
{
    for (size_t i = 0; i < c->consumer.topics_count; i++)
        if (strchr(c->consumer.topics[i].name, ':'))
            return true;
    return false;
}

static int begin_in_group(struct consume *c)
{
    c->consumer.a->patient = true;
    int status = consumer_check_topics(&c->consumer);
    if (status == ADMIN_OK)
        announce(c);
    return status;
}

static int commit(struct consume *c)
{
    json_t *table = group_hold(&c->member.client, json_object());
    for (int32_t i = 0; i < c->consumer.sources_count; i++) {
        struct source_partition *s = &c->consumer.sources[i];
        if (s->next != s->committed)
            json_object_update_new(
                group_row(table, s->topic->name, s->index),
                json_pack("{s:I, s:i}", "new_offset", (json_int_t)s->next, "new_epoch", s->epoch));
        s->committed = s->next;
    }
    // A commit names its topic, which must still be the one that these offsets belong to.
    int status = json_object_size(table) > 0 ? consumer_check_topics(&c->consumer) : ADMIN_OK;
    if (status == ADMIN_OK)
        status = member_commit(&c->member, table);
    group_release(&c->member.client);
    return status;
}

static int keep_membership(struct consumer *consumer)
{
    struct consume *c = consumer->data;
    (void)warn_of_filter(consumer);
    if (consumer->sources_count == 0) // no fetch has waited
        (void)poll(NULL, 0, CONSUMER_FETCH_WAIT_MS);
    if (kclient_now_ms() - c->heartbeat_ms < COMMIT_EVERY_MS)
        return ADMIN_OK;
    c->heartbeat_ms = kclient_now_ms();
    int status = filter_is_blind(c) ? ADMIN_OK : commit(c);
    if (status == ADMIN_OK && !c->member.rebalancing)
        status = member_heartbeat(&c->member);
    consumer->paused = c->member.rebalancing;
    return status;
}

static void note_interrupt(int number)
{
    interrupted = 1;
}

// A second signal always ends the process at once.
static void handle_interrupts(void (*handler)(int number))
{
    struct sigaction action = {.sa_handler = handler, .sa_flags = (int)(SA_RESTART | SA_RESETHAND)};
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
}

// Reads the partitions of one generation. While it waits to join there is nothing to commit.
static int consume_generation(struct consume *c, bool *again)
{
    struct consumer *consumer = &c->consumer;
    json_t *assigned;
    int status = member_join(&c->member, c->range.place, consumer->committed, &assigned);
    if (status)
        return status;
    consumer->sources = mem_calloc(json_object_size(assigned), sizeof *consumer->sources);
    for (void *it = json_object_iter(assigned); it; it = json_object_iter_next(assigned, it)) {
        const json_t *row = json_object_iter_value(it);
        struct source_topic *topic = consumer->topics;
        while (strcmp(topic->name, field_text(row, "topic")) != 0)
            topic++;
        int32_t index = (int32_t)field_number(row, "partition");
        bool is_new = topic->partitions > 0 && index >= topic->partitions && !json_object_get(row, "resumed");
        consumer->sources[consumer->sources_count++] =
            (struct source_partition){.topic = topic,
                                      .index = index,
                                      .leader = -1,
                                      .next = field_number(row, is_new ? "start_offset" : "new_offset"),
                                      .stop = INT64_MAX,
                                      .committed = -1,
                                      .epoch = (leader_epoch)field_number(row, "new_epoch")};
    }
    handle_interrupts(note_interrupt);
    consumer->paused = false;
    // A new group keeps its start, even if a blind filter or a failed registry lets it commit nothing more.
    if (consumer->select)
        status = commit(c);
    if (status == ADMIN_OK)
        status = consumer_run(consumer);
    *again = c->member.rebalancing;
    if (status == ADMIN_OK && !*again)
        warn_of_open_transactions(consumer);
    if (status == ADMIN_OK && !filter_is_blind(c))
        status = commit(c);
    handle_interrupts(SIG_DFL);
    consumer_drop_sources(consumer);
    return status;
}

static int consume_in_group(struct consume *c)
{
    struct admin *a = c->consumer.a;
    int status = member_open(&c->member, a, c->names);
    if (status == ADMIN_OK && (c->range.partition >= 0 || names_partitions(c)))
        status = admin_usage(a, "the group assigns the partitions; with --group, name only the topic");
    if (status == ADMIN_OK)
        status = begin_in_group(c);
    c->member.client.retry_until = consumer_only_follows(&c->consumer) ? &interrupted : NULL;
    c->consumer.after_round = keep_membership;
    c->consumer.interrupted = &interrupted;
    // Behind `| head`, leave the group rather than hold it up for a session timeout.
    (void)signal(SIGPIPE, SIG_IGN);
    for (bool again = true; again && status == ADMIN_OK && !interrupted;)
        status = consume_generation(c, &again);
    member_close(&c->member);
    return status;
}

// ---- in a share group

static int check_share_options(struct consume *c)
{
    static const char assigns[] = "the group assigns the partitions",
                      starts[] = "the group decides where to start; set its share.auto.offset.reset with "
                                 "'kraft-admin groups alter', or use 'kraft-admin groups reset-offsets'",
                      isolates[] = "set the group's share.isolation.level with 'kraft-admin groups alter'";
    static const struct {
        const char *option, *why;
    } refused[] = {{"group", "give only one of them"},
                   {"filter", "no other member would get the records that it leaves out"},
                   {"partition", assigns},
                   {"from-beginning", starts},
                   {"offset", starts},
                   {"last", starts},
                   {"since", starts},
                   {"until", "end it with --exit-eof, --idle-timeout or --max-messages"},
                   {"isolation-level", isolates},
                   {"committed", isolates}};
    struct admin *a = c->consumer.a;
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        if (args_flag(&a->args, refused[i].option))
            return admin_usage(a, "--%s does not go with --share-group: %s", refused[i].option,
                               refused[i].why);
    if (c->consumer.topics_count > 1)
        return admin_usage(a, "--share-group reads one topic");
    return names_partitions(c) ? admin_usage(a, "%s; name only the topic", assigns) : ADMIN_OK;
}

static int consume_in_share_group(struct consume *c)
{
    int status = check_share_options(c);
    if (status || (status = begin_in_group(c)))
        return status;
    c->consumer.interrupted = &interrupted;
    (void)signal(SIGPIPE, SIG_IGN);
    handle_interrupts(note_interrupt);
    status = share_consumer_run(&c->consumer);
    handle_interrupts(SIG_DFL);
    return status;
}

// ---- the verb

static bool read_time(struct admin *a, const char *option, int64_t *out)
{
    const char *text = args_value(&a->args, option);
    *out = -1;
    if (!text || time_text_moment(text, group_wall_ms(), out))
        return true;
    (void)admin_usage(a, "--%s takes " TIME_TEXT_EXAMPLES, option);
    return false;
}

static int read_offset(struct admin *a, struct consumer_range *r)
{
    struct args *args = &a->args;
    bool beginning = args_flag(args, "from-beginning") || r->until_ms >= 0;
    r->offset = -1;
    r->place = beginning ? OFFSET_EARLIEST : OFFSET_LATEST;
    int64_t number;
    if (args_is(args, "offset", "earliest") || args_is(args, "offset", "start"))
        r->place = OFFSET_EARLIEST;
    else if (args_is(args, "offset", "latest") || args_is(args, "offset", "end"))
        r->place = OFFSET_LATEST;
    else if (!args_number(args, "offset", -CONSUMER_LAST_MAX, INT64_MAX, 0, &number))
        return admin_usage(a,
                           "--offset must be a number, earliest, latest, or -1 to -%d for the last records",
                           CONSUMER_LAST_MAX);
    else if (number < 0)
        r->last = -number;
    else if (args_flag(args, "offset"))
        r->offset = number;
    r->last_per_partition = !args_flag(args, "last");
    return r->offset >= 0 && r->partition < 0 ? admin_usage(a, "--offset NUMBER needs --partition")
                                              : ADMIN_OK;
}

static int read_range(struct admin *a, struct consumer_range *r)
{
    struct args *args = &a->args;
    int64_t partition;
    if (!args_number(args, "partition", 0, INT32_MAX, -1, &partition) ||
        !args_number(args, "last", 1, CONSUMER_LAST_MAX, 0, &r->last))
        return admin_usage(a, "%s", args->error);
    r->partition = (int32_t)partition;
    if (!read_time(a, "since", &r->since_ms) || !read_time(a, "until", &r->until_ms) || read_offset(a, r))
        return ADMIN_USAGE;
    bool follow = args_flag(args, "follow"), last = args_flag(args, "last");
    if ((args_flag(args, "offset") || args_flag(args, "from-beginning")) + last + (r->since_ms >= 0) > 1)
        return admin_usage(a, "give only one of --from-beginning, --offset, --since and --last");
    if (r->until_ms >= 0 && r->since_ms > r->until_ms)
        return admin_usage(a, "--since is later than --until");
    if (follow && (r->until_ms >= 0 || args_flag(args, "exit-eof")))
        return admin_usage(a, "--follow contradicts --until and --exit-eof");
    if (args_flag(args, "group") && (r->last > 0 || r->since_ms >= 0 || r->until_ms >= 0))
        return admin_usage(
            a, "a group continues at its offsets; move them with 'kraft-admin groups reset-offsets'");
    r->stop_at_end = r->until_ms >= 0 || (last && !follow);
    return ADMIN_OK;
}

static void replace_if_given(struct args *args, const char *option, const char **text)
{
    if (args_value(args, option))
        *text = args_value(args, option);
}

static int read_options(struct consume *c)
{
    struct consumer *consumer = &c->consumer;
    struct admin *a = consumer->a;
    struct args *args = &a->args;
    const char *format = a->json ? "json" : args_value(args, "format"),
               *separator = args_value(args, "key-separator");
    if (!admin_need(a, "topic") || read_range(a, &c->range))
        return ADMIN_USAGE;
    if (!args_number(args, "max-messages", 0, INT64_MAX, INT64_MAX, &consumer->left) ||
        !args_number(args, "idle-timeout", 0, INT32_MAX, -1, &consumer->idle_ms))
        return admin_usage(a, "%s", args->error);
    if (!record_format_parse(format ? format : "value", separator ? separator : "\t", &c->format))
        return admin_usage(
            a, "--format must be value, key-value, json, or a template such as '%%p:%%o %%k %%v'");
    replace_if_given(args, "null-text", &c->format.null_text);
    replace_if_given(args, "header-separator", &c->format.header_separator);
    replace_if_given(args, "record-separator", &c->format.record_separator);
    consumer->not_before = c->range.since_ms > 0 ? c->range.since_ms : 0;
    consumer->exit_eof = args_flag(args, "exit-eof") || c->range.stop_at_end;
    consumer->committed = !args_is(args, "isolation-level", "read_uncommitted");
    if (!consumer->committed && args_flag(args, "committed"))
        return admin_usage(a, "--committed contradicts --isolation-level read_uncommitted");
    return ADMIN_OK;
}

#define STARTS "from-beginning|offset|since|until|last"
#define PLAIN_DESERIALIZERS                                                                                  \
    "org.apache.kafka.common.serialization.StringDeserializer|org.apache.kafka.common.serialization."        \
    "ByteArrayDeserializer"

static void apply_properties(struct admin *a)
{
    static const struct profile_option of_any[] = {
        {"group.id", "", NULL, NULL, "group|share-group"},
        {"enable.auto.commit", "true", NULL, NULL, NULL},
        {"key.deserializer", PLAIN_DESERIALIZERS, NULL, NULL, NULL},
        {"value.deserializer", PLAIN_DESERIALIZERS, NULL, NULL, NULL},
        // A share group decides on these itself.
        {"isolation.level", "read_committed", "committed", NULL, "isolation-level|committed"},
        {"isolation.level", "read_uncommitted", "isolation-level", "read_uncommitted",
         "isolation-level|committed"},
        {"auto.offset.reset", "earliest|smallest|beginning", "from-beginning", NULL, STARTS},
        {"auto.offset.reset", "latest|largest|end", NULL, NULL, NULL},
        {0}};
    static const char *const used_elsewhere[] = {// By producers.
                                                 "*acks", "compression.*", "enable.idempotence",
                                                 "partitioner*", "transaction*", "*.serializer",
                                                 // With a schema registry.
                                                 REGISTRY_PROPERTIES, NULL};
    const struct profile_option in_share_group[] = {of_any[0], of_any[1], of_any[2], of_any[3], {0}};
    profile_apply(a, args_flag(&a->args, "share-group") ? in_share_group : of_any, used_elsewhere);
}

static int select_topics(struct consume *c)
{
    struct consumer *consumer = &c->consumer;
    int status = names_select(consumer->a, NAMES_TOPIC, true, &c->names);
    if (status)
        return status;
    consumer->topics_count = json_array_size(c->names);
    consumer->topics = mem_calloc(consumer->topics_count, sizeof *consumer->topics);
    for (size_t i = 0; i < consumer->topics_count; i++)
        consumer->topics[i].name = names_at(c->names, i);
    c->format.with_topic = !names_is_single(consumer->a, NAMES_TOPIC);
    return ADMIN_OK;
}

static int consume_alone(struct consume *c)
{
    int status = consumer_seek(&c->consumer, &c->range);
    if (status)
        return status;
    announce(c);
    c->consumer.after_round = warn_of_filter;
    status = consumer_run(&c->consumer);
    if (status == ADMIN_OK)
        warn_of_open_transactions(&c->consumer);
    return status;
}

static int preview(struct consume *c)
{
    struct admin *a = c->consumer.a;
    const char *group = args_value(&a->args, "group"), *share_group = args_value(&a->args, "share-group");
    int status = share_group ? check_share_options(c) : ADMIN_OK;
    if (status || (status = consumer_check_topics(&c->consumer)))
        return status;
    if (share_group)
        return dry_run_would(a, "join share group %s, and accept the records that are printed", share_group);
    if (group)
        return dry_run_would(a, "join group %s, and commit the offsets of what is printed", group);
    return dry_run_would(a, "only print records; without a group, that changes nothing");
}

static int consume(struct admin *a)
{
    struct consume c = {.consumer = {.a = a, .deliver = print_record, .data = &c}};
    apply_properties(a);
    int status = read_options(&c);
    if (status || (status = record_decoding_open(&c.decoding, a)) || (status = select_topics(&c))) {
        record_decoding_close(&c.decoding);
        return status;
    }
    c.format.decoder = c.decoding.shows ? &c.decoding.decoder : NULL;
    for (int part = 0; part < DECODER_PARTS; part++)
        c.decoding.prints[part] = record_format_prints(&c.format, part);
    c.consumer.select = c.decoding.filter || c.decoding.shows ? select_record : NULL;
    static const size_t output_bytes = 256 << 10;
    char *buffer = mem_alloc(output_bytes);
    setvbuf(stdout, buffer, _IOFBF, output_bytes);
    c.consumer.cache = codec_cache_create();
    if (admin_is_dry(a))
        status = preview(&c);
    else if (args_flag(&a->args, "share-group"))
        status = consume_in_share_group(&c);
    else if (args_flag(&a->args, "group"))
        status = consume_in_group(&c);
    else
        status = consume_alone(&c);
    fflush(stdout);
    setvbuf(stdout, NULL, _IONBF, 0);
    mem_free(buffer);
    filter_warnings_at_end(a, c.decoding.filter);
    if (args_flag(&a->args, "group") && filter_is_blind(&c))
        (void)admin_refused(
            a, "warning: the group stays before the records that the filter could not test; "
               "correct the filter, or put 'FIELD != null &&' before a condition on a rare field");
    record_decoding_close(&c.decoding);
    codec_cache_destroy(c.consumer.cache);
    consumer_drop_sources(&c.consumer);
    mem_free(c.consumer.topics);
    return status;
}

static const struct args_option consume_options[] = {
    {"topic", "NAME", "the topic or a pattern (required); name several as operands"},
    NAMES_REGEX_OPTION,
    {"group", "ID", "join this consumer group: start at its committed offsets, and commit what is printed"},
    {"share-group", "ID", "join this share group, and accept each record once it is printed"},
    {"partition", "N", "the partition (default: all)"},
    {"from-beginning", NULL, "start at the first record (default: only new records)"},
    {"offset", "WHERE",
     "start at earliest, latest, the last N records of each partition with -N, or a number together with "
     "--partition"},
    {"last", "N", "print the newest N records of each topic and exit"},
    {"follow", NULL, "go on with new records after --last"},
    {"since", "TIME", "start at this time: " TIME_TEXT_EXAMPLES},
    {"until", "TIME",
     "exit at the first record from this time on, or else at the end; starts at the first record by default"},
    {"max-messages", "N", "exit after N records"},
    {"idle-timeout", "MS", "exit after this long without a record"},
    {"exit-eof", NULL, "exit at the end of all partitions; in a share group, when its lag is 0"},
    {"format", "FORMAT", "value (default), key-value, json or a template; one record per line"},
    {"decode", NULL,
     "print binary keys and values as JSON where their format is recognized, and else as hex; also headers "
     "that look like integers"},
    {"schema-registry", "URL",
     "decode, with the Avro, Protobuf and JSON schemas of this registry (default for --decode and --filter: "
     "the client property "
     "schema.registry.url; none ignores that)"},
    {"key-format", FORMAT_CHOICES,
     "decode, and read keys as this (default: auto); produce can write editable ones again"},
    {"value-format", FORMAT_CHOICES,
     "the same for values; connect prints the payload of Kafka Connect's JSON envelope"},
    {"filter", "CONDITION", "print only the records for which this holds; repeatable, and all must hold"},
    {"key-separator", "TEXT", "printed between key and value (default: a tab)"},
    {"header-separator", "TEXT", "printed between headers (default: a comma)"},
    {"record-separator", "TEXT", "printed after each record (default: a line feed)"},
    {"null-text", "TEXT", "printed for a null key, value or header value (default: null)"},
    {"isolation-level", "read_uncommitted|read_committed",
     "read_committed (default) skips aborted transactions, and reads no further than the first open one"},
    {"committed", NULL, "short for --isolation-level read_committed"},
    {0},
};

const struct admin_verb consume_verbs[] = {
    {{.name = "consume",
      .flags = ADMIN_CHANGES,
      .positional = "TOPIC...",
      .operands_repeat = true,
      .purpose = "print the records of topics",
      .options = consume_options,
      .details =
          "A template has %k key, %v value, %h headers, %T timestamp, %t topic, %p partition, %o offset, "
          "%%, \\t, \\r, \\n and \\\\. %H and %Y print headers and timestamp as Kafka's console consumer "
          "does. At a terminal, control characters are escaped; a pipe gets every "
          "byte.\n\n"
          "A filter compares key, value, headers.NAME, partition, offset or timestamp with a JSON literal, "
          "by "
          "==, !=, <, <=, >, >= or contains, and joins that with &&, || and !. Fields are written as "
          "value.items[0].name, and [*] is any element. Times compare with a time as for --since, in double "
          "quotes. Conditions that could not be tested are named at the end. --last counts records before "
          "the filter, and "
          "--max-messages after it.",
      .example =
          "kraft-admin consume orders --last 10\n"
          "kraft-admin consume orders --since 2h --until 1h --format json\n"
          "kraft-admin consume orders --schema-registry http://localhost:8081 --filter 'value.total > 100'"},
     consume},
    {.run = NULL},
};
