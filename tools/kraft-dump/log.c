// SPDX-License-Identifier: Apache-2.0
// kraft-dump log: chooses by a file's name what it is, and how to show it.
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/kraft-dump/dump.h"

typedef int show_file(const struct dump_file *f, const struct dump_log_options *opts);

static const struct {
    const char *suffix;
    show_file *show;
} kinds[] = {
    {".log", dump_segment},          {".checkpoint", dump_segment}, {".index", dump_offset_index},
    {".timeindex", dump_time_index}, {".txnindex", dump_txn_index}, {".snapshot", dump_producer_snapshot},
    {".backup", dump_segment},
};

static bool ends_with(const char *text, size_t len, const char *end)
{
    size_t n = strlen(end);
    return len >= n && strncmp(text + len - n, end, n) == 0;
}

static show_file *kind_of(const char *path)
{
    static const char *const behind[] = {".deleted", ".cleaned", ".swap", ".part"};
    size_t len = strlen(path);
    if (strcmp(path, "-") == 0 || ends_with(path, len, ".cutoff") || strstr(dump_base_name(path), ".cutoff."))
        return dump_segment;
    for (size_t i = 0; i < sizeof(behind) / sizeof(behind[0]); i++)
        if (ends_with(path, len, behind[i])) {
            len -= strlen(behind[i]);
            break;
        }
    for (size_t i = 0; i < sizeof(kinds) / sizeof(kinds[0]); i++)
        if (ends_with(path, len, kinds[i].suffix))
            return kinds[i].show;
    return NULL;
}

static bool parse_decoder(const char *text, enum dump_decoder *out)
{
    static const char *const names[] = {[DECODE_AUTO] = "auto",
                                        [DECODE_NONE] = "none",
                                        [DECODE_METADATA] = "metadata",
                                        [DECODE_GROUPS] = "groups",
                                        [DECODE_TRANSACTIONS] = "transactions",
                                        [DECODE_SHARES] = "shares"};
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
        if (strcmp(text, names[i]) == 0) {
            *out = (enum dump_decoder)i;
            return true;
        }
    return false;
}

static int show(const struct args *args, const char *path, const struct dump_log_options *opts, bool title)
{
    struct dump_file f;
    show_file *kind = kind_of(path);
    if (!kind)
        return args_usage(
            args, "%s: unknown file extension; name segments, indexes or snapshots, as in DIRECTORY/*.log",
            path);
    int status = dump_file_open(&f, path);
    if (status)
        return status;
    if (title && !opts->json)
        printf("%s\n", path);
    status = kind(&f, opts);
    dump_file_close(&f);
    return status;
}

static int run(struct args *args)
{
    int64_t from, to;
    if (!args_number(args, "from", 0, INT64_MAX, 0, &from) ||
        !args_number(args, "to", 0, INT64_MAX, INT64_MAX, &to))
        return args_usage(args, "%s", args->error);
    struct dump_log_options opts = {.json = args_is(args, "output", "json"),
                                    .records =
                                        args_flag(args, "records") || args_flag(args, "deep-iteration"),
                                    .from = from,
                                    .to = to};
    const char *decoder = args_value(args, "decode");
    if (decoder && !parse_decoder(decoder, &opts.decoder))
        return args_usage(args, "--decode must be auto, none, metadata, groups, transactions or shares");
    if (args->words_count == 0)
        return args_usage(args, "no file was given");
    int status = DUMP_OK;
    for (int i = 0; i < args->words_count; i++) {
        int one = show(args, args->words[i], &opts, args->words_count > 1);
        if (one > status)
            status = one;
    }
    return status;
}

static const struct args_option options[] = {
    {"records", NULL, "print the records of each batch"},
    {"deep-iteration", NULL, "same as --records"},
    {"decode", "KIND", "auto (by directory name), none, metadata, groups, transactions or shares"},
    {"from", "OFFSET", "skip batches before this offset"},
    {"to", "OFFSET", "skip batches after this offset"},
    {"output", "text|json", "json prints one object per line (default: text)"},
    {0},
};

const struct dump_command dump_log = {
    {.name = "log",
     .options = options,
     .purpose = "print segments, snapshots and indexes",
     .operands = "FILE...",
     .details =
         "FILE is a segment (.log), a cutoff file (.cutoff), a metadata snapshot (.checkpoint, .backup), an "
         "index "
         "(.index, .timeindex, "
         ".txnindex) or a producer snapshot (.snapshot), optionally followed by .deleted, .cleaned or .swap.",
     .example = "kraft-dump log --records data/orders-0/*.log"},
    run,
};
