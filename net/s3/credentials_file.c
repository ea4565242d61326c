// SPDX-License-Identifier: Apache-2.0
// Reads credentials from files: AWS's profiles, properties, shell variables, and the JSON of AWS's tools.
#include <errno.h>
#include <jansson.h>
#include <stdio.h>

#include "core/config/check.h"
#include "net/s3/credentials.h"
#include "net/whole_file.h"

#define FILE_BYTES_MAX ((size_t)1 << 20)
#define PROPERTY "rsm.config.storage.aws."

enum field { ACCESS_KEY, SECRET_KEY, TOKEN, OTHER_METHOD, FIELDS };

static const struct {
    const char *name;
    enum field field;
} names[] = {
    {"aws_access_key_id", ACCESS_KEY},     {PROPERTY "access.key.id", ACCESS_KEY},
    {"aws_secret_access_key", SECRET_KEY}, {PROPERTY "secret.access.key", SECRET_KEY},
    {"aws_session_token", TOKEN},          {PROPERTY "session.token", TOKEN},
    {"aws_security_token", TOKEN},         {"role_arn", OTHER_METHOD},
    {"credential_process", OTHER_METHOD},  {"sso_account_id", OTHER_METHOD},
};

int credentials__read_file(const char *path, struct strbuf *out, struct errmsg *msg)
{
    int error = whole_file_read_text(fopen(path, "re"), FILE_BYTES_MAX, out);
    return error ? err_set(msg, ERR_LOGIN, "%s cannot be read: %s", path, strerror(error)) : 0;
}

int credentials__from_json(struct slice text, struct credentials *out, struct errmsg *msg)
{
    json_error_t error;
    json_t *root = json_loadb((const char *)text.data, text.len, 0, &error);
    if (!root) // the parser's own message could quote a secret
        return err_set(msg, ERR_LOGIN, "line %d is not valid JSON", error.line);
    const json_t *inner = json_object_get(root, "Credentials"), *o = inner ? inner : root;
    const json_t *token = json_object_get(o, json_object_get(o, "Token") ? "Token" : "SessionToken");
    int err = credentials__set(out, slice_str(json_string_value(json_object_get(o, "AccessKeyId"))),
                               slice_str(json_string_value(json_object_get(o, "SecretAccessKey"))),
                               slice_str(json_string_value(token)), msg);
    if (err == 0)
        err = credentials__set_expiry(out, json_string_value(json_object_get(o, "Expiration")), msg);
    json_decref(root);
    return err;
}

// Takes the text before the first of the `ends` off `rest`, and that character too.
static struct slice take_until(struct slice *rest, const char *ends)
{
    size_t len = 0;
    while (len < rest->len && !strchr(ends, rest->data[len]))
        len++;
    struct slice taken = slice_of(rest->data, len);
    len += len < rest->len;
    *rest = slice_of(rest->data + len, rest->len - len);
    return taken;
}

static struct slice without_word(struct slice text, const char *word)
{
    struct slice rest = text;
    return slice_equal_str(take_until(&rest, " \t"), word) && rest.len > 0 ? config_trim(rest) : text;
}

static struct slice without_quotes(struct slice text)
{
    bool quoted = text.len >= 2 && strchr("\"'", text.data[0]) && text.data[text.len - 1] == text.data[0];
    return quoted ? slice_of(text.data + 1, text.len - 2) : text;
}

// In a profile, a comment may follow the value.
static struct slice profile_value(struct slice text)
{
    for (size_t i = 1; i < text.len; i++)
        if (strchr("#;", text.data[i]) && strchr(" \t", text.data[i - 1]))
            text.len = i;
    return without_quotes(config_trim(text));
}

// Java writes a backslash before these characters, and a session token often ends in "=".
static struct slice property_value(struct slice text, struct arena *arena)
{
    uint8_t *plain = arena_alloc(arena, text.len + 1);
    size_t len = 0;
    for (size_t i = 0; i < text.len; i++) {
        i += text.data[i] == '\\' && i + 1 < text.len && strchr("=:#!\\", text.data[i + 1]);
        plain[len++] = text.data[i];
    }
    return slice_of(plain, len);
}

// A walk through the settings above the first section, where a properties file has them, and in one profile.
struct settings {
    struct slice rest; // of the file
    const char *profile;
    enum { ABOVE_SECTIONS, IN_PROFILE, IN_OTHER } place;
    struct slice key, value; // of the current setting
};

static bool next_setting(struct settings *s)
{
    while (s->rest.len > 0) {
        struct slice line = config_trim(take_until(&s->rest, "\r\n"));
        if (line.len == 0 || strchr("#;!", line.data[0]))
            continue;
        if (line.data[0] == '[') {
            (void)take_until(&line, "[");
            struct slice name = without_quotes(without_word(config_trim(take_until(&line, "]")), "profile"));
            s->place = slice_equal_str(name, s->profile) ? IN_PROFILE : IN_OTHER;
        } else if (s->place != IN_OTHER) {
            line = without_word(line, "export");
            s->key = config_trim(take_until(&line, "=:"));
            s->value = config_trim(line);
            return true;
        }
    }
    return false;
}

static enum field field_of(struct slice key) // FIELDS if it is none
{
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (text_equal_fold(key, names[i].name))
            return names[i].field;
    return FIELDS;
}

// Keys above the first section count if the profile has none.
static int from_profile(struct slice file, const char *profile, struct credentials *out, struct errmsg *msg)
{
    struct slice top[FIELDS] = {0}, own[FIELDS] = {0}, *fields;
    struct arena arena;
    arena_init(&arena);
    for (struct settings s = {.rest = file, .profile = profile}; next_setting(&s);) {
        enum field field = field_of(s.key);
        fields = s.place == IN_PROFILE ? own : top;
        if (field == OTHER_METHOD)
            fields[field] = s.key;
        else if (field != FIELDS)
            fields[field] =
                memchr(s.key.data, '.', s.key.len) ? property_value(s.value, &arena) : profile_value(s.value);
    }
    fields = own[ACCESS_KEY].len > 0 || own[OTHER_METHOD].len > 0 ? own : top;
    int err = fields[ACCESS_KEY].len == 0 && fields[OTHER_METHOD].len > 0
                  ? err_set(msg, ERR_LOGIN, "Kraft does not support " SLICE_FMT " in a profile",
                            SLICE_ARG(fields[OTHER_METHOD]))
                  : credentials__set(out, fields[ACCESS_KEY], fields[SECRET_KEY], fields[TOKEN], msg);
    arena_fini(&arena);
    if (err != 0)
        err_prefix(msg, "profile %s", profile);
    return err;
}

static void name_profile(char name[CREDENTIALS_KEY_BYTES])
{
    const char *profile = credentials__variable("AWS_PROFILE");
    profile = profile ? profile : credentials__variable("AWS_DEFAULT_PROFILE");
    (void)snprintf(name, CREDENTIALS_KEY_BYTES, SLICE_FMT,
                   SLICE_ARG(config_trim(slice_str(profile ? profile : "default"))));
}

static bool is_json(struct slice file)
{
    return file.len > 0 && file.data[0] == '{';
}

int credentials__from_file(const char *path, struct credentials *out, struct errmsg *msg)
{
    char name[CREDENTIALS_KEY_BYTES];
    name_profile(name);
    struct strbuf text = {0};
    int err = credentials__read_file(path, &text, msg);
    struct slice file = config_trim(strbuf_slice(&text));
    if (err == 0)
        err = is_json(file) ? credentials__from_json(file, out, msg) : from_profile(file, name, out, msg);
    out->expires = 0; // a file is read again soon in any case
    strbuf_fini(&text);
    return err;
}

void credentials__each_unread(const char *path, void *data,
                              void (*unread)(void *data, struct slice key, struct slice value))
{
    char name[CREDENTIALS_KEY_BYTES];
    name_profile(name);
    struct strbuf text = {0};
    struct errmsg msg;
    int err = credentials__read_file(path, &text, &msg);
    struct settings s = {.rest = config_trim(strbuf_slice(&text)), .profile = name};
    bool has_settings = err == 0 && !is_json(s.rest);
    while (has_settings && next_setting(&s))
        if (field_of(s.key) >= OTHER_METHOD && s.value.len > 0)
            unread(data, s.key, profile_value(s.value));
    strbuf_fini(&text);
}
