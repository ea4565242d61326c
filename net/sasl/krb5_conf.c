// SPDX-License-Identifier: Apache-2.0
// Rewrites what only Java's parser accepts in krb5.conf, and turns Java's options into such a file.
//
// Java allows section names in any case and with blanks, single quotes, several KDCs on a line, an indented
// section or include, and a setting on the line of an opening brace. A file with any of these is replaced by
// a copy in memory. Every other file stays in use itself, so the library goes on noticing its changes.
#include "net/sasl/krb5_conf.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/base/arena.h"
#include "core/base/strbuf.h"
#include "core/config/check.h"
#include "core/config/java_options.h"
#include "core/security/scan.h"
#include "net/whole_file.h"

#define FILES_MAX 256             // with those that are included, which ends a cycle
#define FILE_BYTES_MAX (1u << 20) // a larger file is left to the library
#define SYSTEM_FILE "/etc/krb5.conf"

struct rewriter {
    struct arena arena;
    unsigned files;     // read so far
    int err;            // ERR_INVALID or ERR_IO once something has failed
    struct errmsg *msg; // of `err`
};

// The descriptor stays open, also in the programs that inherit KRB5_CONFIG.
static const char *keep_in_memory(struct rewriter *r, const struct strbuf *text)
{
    if (r->err != 0)
        return "";
    int fd = memfd_create("krb5.conf", 0);
    const char *path = arena_printf(&r->arena, "/proc/self/fd/%d", fd);
    if (fd < 0 || write(fd, strbuf_text(text), text->len) != (ssize_t)text->len || access(path, R_OK) != 0)
        r->err = err_set(r->msg, ERR_IO, "Java's Kerberos settings need a file in /proc/self/fd: %s",
                         strerror(errno));
    return path;
}

static bool is_in_host(uint8_t c)
{
    return c > ' ' && c != ',';
}

static bool is_between_hosts(uint8_t c)
{
    return !is_in_host(c);
}

static bool is_enclosed(struct slice text, char first, char last)
{
    return text.len >= 2 && text.data[0] == first && text.data[text.len - 1] == last;
}

static struct slice inside(struct slice text)
{
    return config_trim(slice_of(text.data + 1, text.len - 2));
}

// Each of these adds lines in MIT's syntax, and returns whether they say something else than the original.

static bool add_section(struct slice line, struct strbuf *out)
{
    size_t start = out->len;
    struct slice name = inside(line);
    strbuf_add_char(out, '[');
    for (size_t i = 0; i < name.len; i++)
        strbuf_add_char(out, (char)tolower(name.data[i]));
    strbuf_add_str(out, "]\n");
    return !slice_equal(slice_of(out->data + start, out->len - start - 1), line);
}

static bool add_kdcs(struct slice hosts, struct strbuf *out)
{
    unsigned count = 0;
    for (;; count++) {
        (void)scan_while(&hosts, is_between_hosts);
        struct slice host = scan_while(&hosts, is_in_host);
        if (host.len == 0 || host.data[0] == '#')
            return count > 1;
        strbuf_printf(out, "kdc = " SLICE_FMT "\n", SLICE_ARG(host));
    }
}

static bool add_setting(struct slice line, struct strbuf *out)
{
    struct slice rest = line;
    struct slice key = config_trim(scan_until(&rest, '='));
    bool has_value = scan_prefix(&rest, "=");
    struct slice value = config_trim(rest);
    bool single_quotes = is_enclosed(value, '\'', '\'');
    if (has_value && slice_equal_str(key, "kdc"))
        return add_kdcs(single_quotes || is_enclosed(value, '"', '"') ? inside(value) : value, out) ||
               single_quotes;
    if (single_quotes)
        strbuf_printf(out, SLICE_FMT " = " SLICE_FMT "\n", SLICE_ARG(key), SLICE_ARG(inside(value)));
    else
        strbuf_printf(out, SLICE_FMT "\n", SLICE_ARG(line));
    return single_quotes;
}

static const char *usable_file(struct rewriter *r, const char *path);

// NOLINTBEGIN(misc-no-recursion): FILES_MAX bounds the depth
static bool add_include(struct rewriter *r, const char *path, struct strbuf *out)
{
    const char *usable = usable_file(r, path);
    strbuf_printf(out, "include %s\n", usable);
    return usable != path;
}

static int is_included(const struct dirent *entry)
{
    const char *name = entry->d_name, *extension = strrchr(name, '.');
    if (extension)
        return name[0] != '.' && strcmp(extension, ".conf") == 0;
    while (isalnum((unsigned char)*name) || *name == '-' || *name == '_')
        name++;
    return *name == '\0' && entry->d_type != DT_DIR;
}

static bool add_directory(struct rewriter *r, const char *path, struct strbuf *out)
{
    struct dirent **entries = NULL;
    int count = scandir(path, &entries, is_included, alphasort);
    if (count < 0)
        strbuf_printf(out, "includedir %s\n", path); // the library reports it
    bool changed = false;
    for (int i = 0; i < count; i++) {
        changed |= add_include(r, arena_printf(&r->arena, "%s/%s", path, entries[i]->d_name), out);
        free(entries[i]);
    }
    free(entries);
    return changed;
}

static bool add_line(struct rewriter *r, struct slice raw, struct strbuf *out)
{
    struct slice line = config_trim(raw), rest = line;
    if (line.len == 0 || line.data[0] == '#' || line.data[0] == ';')
        return false;
    bool is_indented = line.data != raw.data;
    if (line.data[0] == '[')
        return (is_enclosed(line, '[', ']') ? add_section(line, out) : add_setting(line, out)) || is_indented;
    bool directory = scan_prefix(&rest, "includedir ");
    if (directory || scan_prefix(&rest, "include ")) {
        const char *path = arena_printf(&r->arena, SLICE_FMT, SLICE_ARG(config_trim(rest)));
        bool changed = directory ? add_directory(r, path, out) : add_include(r, path, out);
        return changed || is_indented;
    }
    if (line.len == 1 || !scan_prefix(&rest, "{"))
        return add_setting(line, out);
    strbuf_add_str(out, "{\n");
    (void)add_setting(config_trim(rest), out);
    return true;
}

// The path itself, or that of a rewritten copy.
static const char *usable_file(struct rewriter *r, const char *path)
{
    struct strbuf text = {0}, copy = {0};
    if (++r->files > FILES_MAX) {
        r->err = err_set(r->msg, ERR_INVALID, "krb5.conf has over %d includes: does %s include itself?",
                         FILES_MAX, path);
    } else if (whole_file_read(fopen(path, "re"), FILE_BYTES_MAX, &text) == 0) {
        bool changed = strchr(path, ':'); // which separates the files of KRB5_CONFIG
        for (struct slice rest = strbuf_slice(&text); rest.len > 0; (void)scan_prefix(&rest, "\n"))
            changed |= add_line(r, scan_until(&rest, '\n'), &copy);
        if (changed)
            path = keep_in_memory(r, &copy);
    }
    strbuf_fini(&copy);
    strbuf_fini(&text);
    return path;
}
// NOLINTEND(misc-no-recursion)

// Colons separate the hosts. A number is taken for the port of the host before it. The star keeps the
// library from adding the KDCs of later files.
static const char *file_of_options(struct rewriter *r, struct slice realm, struct slice kdcs)
{
    struct strbuf hosts = {0}, text = {0};
    for (; kdcs.len > 0; (void)scan_prefix(&kdcs, ":")) {
        struct slice part = scan_until(&kdcs, ':');
        int64_t port = 0;
        strbuf_printf(&hosts, "%c" SLICE_FMT, config_read_long(part, &port) ? ':' : ' ', SLICE_ARG(part));
    }
    strbuf_printf(&text, "[libdefaults]\ndefault_realm = " SLICE_FMT "\n[realms]\n" SLICE_FMT " = {\n",
                  SLICE_ARG(realm), SLICE_ARG(realm));
    (void)add_kdcs(strbuf_slice(&hosts), &text);
    strbuf_add_str(&text, "}*\n");
    const char *path = keep_in_memory(r, &text);
    strbuf_fini(&text);
    strbuf_fini(&hosts);
    return path;
}

static void list_files(struct rewriter *r, struct strbuf *list)
{
    struct slice file = java_option(environ, SLICE_LIT("java.security.krb5.conf"));
    struct slice realm = java_option(environ, SLICE_LIT("java.security.krb5.realm"));
    struct slice kdcs = java_option(environ, SLICE_LIT("java.security.krb5.kdc"));
    if ((realm.len > 0) != (kdcs.len > 0)) {
        r->err = err_set(r->msg, ERR_INVALID,
                         "set both -Djava.security.krb5.realm and -Djava.security.krb5.kdc, or neither");
        return;
    }
    if (realm.len > 0)
        strbuf_printf(list, "%s:", file_of_options(r, realm, kdcs));
    if (!slice_is_null(file)) {
        const char *path = arena_printf(&r->arena, SLICE_FMT, SLICE_ARG(file));
        if (realm.len == 0 && access(path, R_OK) != 0)
            r->err = err_set(r->msg, ERR_INVALID, "java.security.krb5.conf %s: %s", path, strerror(errno));
        strbuf_add_str(list, usable_file(r, path));
        return;
    }
    const char *variable = getenv("KRB5_CONFIG");
    for (struct slice rest = slice_str(variable ? variable : SYSTEM_FILE); rest.len > 0;) {
        struct slice path = scan_until(&rest, ':');
        strbuf_add_str(list, usable_file(r, arena_printf(&r->arena, SLICE_FMT, SLICE_ARG(path))));
        if (scan_prefix(&rest, ":"))
            strbuf_add_char(list, ':');
    }
}

int krb5_conf_prepare(struct errmsg *msg)
{
    struct rewriter r = {.msg = msg};
    struct strbuf list = {0};
    list_files(&r, &list);
    const char *before = getenv("KRB5_CONFIG");
    if (r.err == 0 && strcmp(strbuf_text(&list), before ? before : SYSTEM_FILE) != 0 &&
        setenv("KRB5_CONFIG", strbuf_text(&list), 1) != 0)
        r.err = err_set(msg, ERR_IO, "KRB5_CONFIG: %s", strerror(errno));
    strbuf_fini(&list);
    arena_fini(&r.arena);
    return r.err;
}
