// SPDX-License-Identifier: Apache-2.0
// Reads offsets from CSV, as --export writes it and as spreadsheets save it again.
//
// Without a header, each line is TOPIC,PARTITION,OFFSET. A header names those columns in any order, and may
// have others beside them and a title above. Commas, semicolons or tabs separate the fields; no topic's name
// has one.
#include "tools/kraft-admin/groups/offsets_file.h"

#include <errno.h>
#include <stdlib.h>
#include <strings.h>

#include "core/base/line.h"
#include "net/whole_file.h"
#include "tools/cli/named_file.h"

#define FILE_BYTES_MAX (256 << 20) // a million partitions with the longest names
#define SEPARATORS ";,\t"
#define PADDING " \t\""

enum column { TOPIC, PARTITION, OFFSET, COLUMNS };

struct layout {
    char separator;
    int places[COLUMNS]; // of the fields in a line, from 0
    int count;           // of the fields that may have a value
};

struct row {
    const char *topic;
    int64_t partition, offset;
};

// Takes the next field, without blanks and quotes. `*line` is NULL after the last.
static const char *next_field(char **line, char separator)
{
    char *field = *line, *end = field;
    for (bool quoted = false; *end && (quoted || *end != separator); end++)
        quoted ^= *end == '"';
    *line = *end ? end + 1 : NULL;
    while (end > field && strchr(PADDING, end[-1]))
        end--;
    *end = '\0';
    return field + strspn(field, PADDING);
}

static bool is_blank(const char *fields)
{
    return !fields || !fields[strspn(fields, PADDING SEPARATORS)];
}

// Excel's first line may be sep=;
static bool is_comment(const char *line)
{
    return is_blank(line) || line[strspn(line, PADDING)] == '#' || strncmp(line, "sep=", strlen("sep=")) == 0;
}

static struct layout without_header(const char *line)
{
    const char *separator = SEPARATORS;
    while (separator[1] && !strchr(line, *separator))
        separator++;
    return (struct layout){*separator, {TOPIC, PARTITION, OFFSET}, COLUMNS};
}

// The offsets of several groups must not be mixed into one, so a line with the column "group" is no header.
static bool read_header(char *line, struct layout *out)
{
    static const char *const names[COLUMNS] = {"topic", "partition", "offset"};
    int times[COLUMNS] = {0};
    *out = without_header(line);
    for (out->count = 0; !is_blank(line); out->count++) {
        const char *name = next_field(&line, out->separator);
        if (strcasecmp(name, "group") == 0)
            return false;
        for (int c = 0; c < COLUMNS; c++) {
            if (strcasecmp(name, names[c]) == 0) {
                out->places[c] = out->count;
                times[c]++;
            }
        }
    }
    return times[TOPIC] == 1 && times[PARTITION] == 1 && times[OFFSET] == 1;
}

// -1 unless the field is digits, perhaps with ".0". 1.000 has two meanings, and 1.23E+11 has lost its last
// digits.
static int64_t number_of(const char *field)
{
    const char *rest = field + strspn(field, "0123456789");
    if (rest == field || (*rest && strcmp(rest, ".0") != 0))
        return -1;
    errno = 0;
    int64_t number = strtoll(field, NULL, 10);
    return errno ? -1 : number;
}

static bool read_row(char *line, struct layout layout, struct row *out)
{
    *out = (struct row){"", -1, -1};
    for (int place = 0; line && place < layout.count; place++) {
        const char *field = next_field(&line, layout.separator);
        if (place == layout.places[TOPIC])
            out->topic = field;
        else if (place == layout.places[PARTITION])
            out->partition = number_of(field);
        else if (place == layout.places[OFFSET])
            out->offset = number_of(field);
    }
    return *out->topic && out->partition >= 0 && out->offset >= 0 && is_blank(line);
}

static char *copy_of(struct admin *a, struct slice line)
{
    return arena_printf(&a->arena, SLICE_FMT, SLICE_ARG(line));
}

// Returns the number of the header's line; 0 if there is none before the first row.
static long long find_header(struct admin *a, struct slice text, struct layout *out)
{
    for (long long number = 1; text.len > 0; number++) {
        struct slice line = line_take(&text);
        char *fields = copy_of(a, line);
        if (is_comment(fields))
            continue;
        if (read_row(fields, without_header(fields), &(struct row){0}))
            break;
        if (read_header(copy_of(a, line), out))
            return number;
    }
    return 0;
}

static int read_rows(struct admin *a, const char *path, struct slice text, json_t *plan)
{
    struct layout named = {0};
    long long header = find_header(a, text, &named);
    for (long long number = 1; text.len > 0; number++) {
        struct slice line = line_take(&text);
        char *fields = copy_of(a, line);
        struct row row;
        if (strlen(fields) != line.len)
            return admin_refused(a, "%s, line %lld: it has a zero byte; save the file as UTF-8 text", path,
                                 number);
        if (number <= header || is_comment(fields))
            continue;
        if (!read_row(fields, header ? named : without_header(fields), &row))
            return admin_refused(
                a, "%s, line %lld: expected %s, with numbers of plain digits; nothing was changed", path,
                number, header ? "the columns of the header" : "TOPIC,PARTITION,OFFSET");
        json_t *planned = group_row(plan, row.topic, row.partition);
        if (field_number(planned, "line") > 0)
            return admin_refused(a, "%s, line %lld: same partition as line %lld; nothing was changed", path,
                                 number, field_number(planned, "line"));
        json_object_set_new(planned, "line", json_integer(number));
        json_object_set_new(planned, "new_offset", json_integer(row.offset));
    }
    return json_object_size(plan) > 0 ? ADMIN_OK
                                      : admin_refused(a, "%s has no TOPIC,PARTITION,OFFSET lines", path);
}

int offsets_file_read(struct admin *a, const char *path, json_t *plan)
{
    struct strbuf text = {0};
    int error = whole_file_read_text(named_file_stream(path), FILE_BYTES_MAX, &text);
    int status = error ? admin_refused(a, "cannot read %s: %s", path, strerror(error))
                       : read_rows(a, path, strbuf_slice(&text), plan);
    strbuf_fini(&text);
    return status;
}
