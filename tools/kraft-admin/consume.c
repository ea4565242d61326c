// SPDX-License-Identifier: Apache-2.0
// kraft-admin consume: records of a topic to standard output.
//
// With --group, offsets are committed between two rounds of fetches, once the records are written out.
#include <poll.h>

#include "core/base/mem.h"
#include "tools/kraft-admin/consumer.h"
#include "tools/kraft-admin/group_member.h"
#include "tools/kraft-admin/record_text.h"
#include "tools/kraft-admin/share_consumer.h"
#include "tools/kraft-admin/time_text.h"
#include "tools/kraft-admin/topics.h"

#define COMMIT_EVERY_MS 1000 // and a heartbeat

static volatile sig_atomic_t interrupted; // by SIGINT or SIGTERM, in a group

struct consume {
    struct consumer consumer;    // reads the records
    struct consumer_range range; // which of them
    struct record_format format; // of a record
    struct group_member member;  // with --group
    int64_t heartbeat_ms;        // when the last one was sent
};

static void print_record(struct consumer *consumer, const struct source_partition *s, const struct record *r)
{
    const struct consume *c = consumer->data;
    record_print(&c->format, consumer->topic, s->index, r, stdout);
}

// ---- in a group

static int commit(struct consume *c)
{
    json_t *table = group_hold(&c->member.client, json_object());
    for (int32_t i = 0; i < c->consumer.sources_count; i++) {
        struct source_partition *s = &c->consumer.sources[i];
        if (s->next != s->committed)
            json_object_set_new(group_row(table, c->member.topic, s->index), "new_offset",
                                json_integer(s->next));
        s->committed = s->next;
    }
    int status = member_commit(&c->member, table);
    group_release(&c->member.client);
    return status;
}

static int keep_membership(struct consumer *consumer)
{
    struct consume *c = consumer->data;
    if (consumer->sources_count == 0) // no fetch has waited
        (void)poll(NULL, 0, CONSUMER_FETCH_WAIT_MS);
    if (kclient_now_ms() - c->heartbeat_ms < COMMIT_EVERY_MS)
        return ADMIN_OK;
    c->heartbeat_ms = kclient_now_ms();
    int status = commit(c);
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
        consumer->sources[consumer->sources_count++] =
            (struct source_partition){.index = (int32_t)field_number(row, "partition"),
                                      .leader = -1,
                                      .next = field_number(row, "new_offset"),
                                      .stop = INT64_MAX,
                                      .committed = -1};
    }
    handle_interrupts(note_interrupt);
    consumer->paused = false;
    status = consumer_run(consumer);
    *again = c->member.rebalancing;
    if (status == ADMIN_OK)
        status = commit(c);
    handle_interrupts(SIG_DFL);
    consumer_drop_sources(consumer);
    return status;
}

static int consume_in_group(struct consume *c)
{
    struct admin *a = c->consumer.a;
    json_t *partitions;
    int status = member_open(&c->member, a, c->consumer.topic);
    if (status == ADMIN_OK && (c->range.partition >= 0 || strchr(c->member.topic, ':')))
        status = admin_usage(a, "the group assigns the partitions; with --group, name only the topic");
    if (status == ADMIN_OK)
        status = group_select(&c->member.client, &partitions); // the topic must exist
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
    return strchr(c->consumer.topic, ':') ? admin_usage(a, "%s; name only the topic", assigns) : ADMIN_OK;
}

static int consume_in_share_group(struct consume *c)
{
    int status = check_share_options(c);
    if (status)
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
    if (args_is(args, "offset", "earliest") || args_is(args, "offset", "latest"))
        r->place = args_is(args, "offset", "earliest") ? OFFSET_EARLIEST : OFFSET_LATEST;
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

static int read_options(struct consume *c)
{
    struct consumer *consumer = &c->consumer;
    struct admin *a = consumer->a;
    struct args *args = &a->args;
    const char *format = a->json ? "json" : args_value(args, "format"),
               *separator = args_value(args, "key-separator");
    if (!(consumer->topic = admin_need(a, "topic")) || read_range(a, &c->range))
        return ADMIN_USAGE;
    if (!args_number(args, "max-messages", 0, INT64_MAX, INT64_MAX, &consumer->left) ||
        !args_number(args, "idle-timeout", 0, INT32_MAX, -1, &consumer->idle_ms))
        return admin_usage(a, "%s", args->error);
    if (!record_format_parse(format ? format : "value", separator ? separator : "\t", &c->format))
        return admin_usage(
            a, "--format must be value, key-value, json, or a template such as '%%p:%%o %%k %%v'");
    consumer->not_before = c->range.since_ms > 0 ? c->range.since_ms : 0;
    consumer->exit_eof = args_flag(args, "exit-eof") || c->range.stop_at_end;
    consumer->committed = args_flag(args, "committed") || args_is(args, "isolation-level", "read_committed");
    if (consumer->committed && args_is(args, "isolation-level", "read_uncommitted"))
        return admin_usage(a, "--committed contradicts --isolation-level read_uncommitted");
    return ADMIN_OK;
}

static int consume(struct admin *a)
{
    struct consume c = {.consumer = {.a = a, .deliver = print_record, .data = &c}};
    int status = read_options(&c);
    if (status)
        return status;
    static const size_t output_bytes = 256 << 10;
    char *buffer = mem_alloc(output_bytes);
    setvbuf(stdout, buffer, _IOFBF, output_bytes);
    c.consumer.cache = codec_cache_create();
    if (args_flag(&a->args, "share-group"))
        status = consume_in_share_group(&c);
    else if (args_flag(&a->args, "group"))
        status = consume_in_group(&c);
    else if ((status = consumer_seek(&c.consumer, &c.range)) == ADMIN_OK)
        status = consumer_run(&c.consumer);
    fflush(stdout);
    setvbuf(stdout, NULL, _IONBF, 0);
    mem_free(buffer);
    codec_cache_destroy(c.consumer.cache);
    consumer_drop_sources(&c.consumer);
    return status;
}

static const struct args_option consume_options[] = {
    {"topic", "NAME", "the topic (required)"},
    {"group", "ID", "join this consumer group: start at its committed offsets, and commit what is printed"},
    {"share-group", "ID", "join this share group, and accept each record once it is printed"},
    {"partition", "N", "the partition (default: all)"},
    {"from-beginning", NULL, "start at the first record (default: only new records)"},
    {"offset", "WHERE",
     "start at earliest, latest, the last N records of each partition with -N, or a number together with "
     "--partition"},
    {"last", "N", "print the newest N records of the topic and exit"},
    {"follow", NULL, "go on with new records after --last"},
    {"since", "TIME", "start at this time: " TIME_TEXT_EXAMPLES},
    {"until", "TIME",
     "exit at the first record from this time on, or else at the end; starts at the first record by default"},
    {"max-messages", "N", "exit after N records"},
    {"idle-timeout", "MS", "exit after this long without a record"},
    {"exit-eof", NULL, "exit at the end of all partitions; in a share group, when its lag is 0"},
    {"format", "FORMAT", "value (default), key-value, json or a template; one record per line"},
    {"key-separator", "TEXT", "printed between key and value (default: a tab)"},
    {"isolation-level", "read_uncommitted|read_committed",
     "read_committed skips aborted transactions and waits for open ones (default: read_uncommitted)"},
    {"committed", NULL, "short for --isolation-level read_committed"},
    {0},
};

const struct admin_verb consume_verbs[] = {
    {{.name = "consume",
      .positional = "TOPIC",
      .purpose = "print the records of a topic",
      .options = consume_options,
      .details =
          "A template has %k key, %v value, %h headers, %T timestamp, %t topic, %p partition, %o offset, "
          "%%, \\t, \\r, \\n and \\\\.",
      .example = "kraft-admin consume orders --last 10\n"
                 "kraft-admin consume orders --since 2h --until 1h --format json"},
     consume},
    {.run = NULL},
};
