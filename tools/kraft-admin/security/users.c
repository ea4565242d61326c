// SPDX-License-Identifier: Apache-2.0
// kraft-admin users: the SCRAM credentials in the metadata log.
#include "tools/kraft-admin/security/users.h"

#include <errno.h>
#include <unistd.h>

#include "core/base/unicode.h"
#include "core/protocol/gen/alter_user_scram_credentials_response.h"
#include "core/protocol/gen/describe_user_scram_credentials_request.h"
#include "core/security/void_rules.h"
#include "tools/cli/named_file.h"
#include "tools/kraft-admin/session/asking.h"
#include "tools/kraft-admin/session/dry_run.h"
#include "tools/kraft-admin/session/impact_report.h"
#include "tools/kraft-admin/security/force.h"
#include "tools/kraft-admin/security/tokens.h"
#include "tools/kraft-admin/security/trial.h"

#define SALT_BYTES 24

static json_t *credential_row(struct slice user, int mechanism)
{
    bool known = mechanism == SCRAM_SHA_256 || mechanism == SCRAM_SHA_512;
    return json_pack("{s:o, s:s}", "user", admin_text(user), "mechanism",
                     known ? scram_mechanism_name((enum scram_mechanism)mechanism) : "UNKNOWN");
}

const listed_credential *users_find_credential(const listed_user *user, enum scram_mechanism mechanism)
{
    for (int32_t i = 0; user && i < user->credential_infos_count; i++)
        if (user->credential_infos[i].mechanism == (int8_t)mechanism)
            return &user->credential_infos[i];
    return NULL;
}

// Prints the credentials that --user and --mechanism select.
static int print_credentials(struct admin *a, const struct view *view)
{
    struct kp_describe_user_scram_credentials_request_user_name only = {
        .name = slice_str(args_value(&a->args, "user"))};
    struct kp_describe_user_scram_credentials_request q = {.users = &only,
                                                           .users_count = !slice_is_null(only.name)};
    struct kp_describe_user_scram_credentials_response r;
    int rc = admin_call(a, KP_API_DESCRIBE_USER_SCRAM_CREDENTIALS, &q, &r);
    if (rc)
        return admin_failed(a, rc);
    if (r.error_code)
        return admin_refusal(a, SLICE_LIT("users"), r.error_code, r.error_message);
    if (r.results_count == 1 && r.results[0].error_code)
        return admin_refusal(a, r.results[0].user, r.results[0].error_code, r.results[0].error_message);
    json_t *rows = json_array();
    for (int32_t i = 0; i < r.results_count; i++) {
        for (int32_t k = 0; k < r.results[i].credential_infos_count; k++) {
            json_t *row = credential_row(r.results[i].user, r.results[i].credential_infos[k].mechanism);
            json_object_set_new(row, "iterations", json_integer(r.results[i].credential_infos[k].iterations));
            const char *mechanism = json_string_value(json_object_get(row, "mechanism"));
            bool selected = !args_flag(&a->args, "mechanism") || args_is(&a->args, "mechanism", mechanism);
            if (selected)
                json_array_append(rows, row);
            if (selected && args_flag(&a->args, "dry-run")) {
                bool is_last = (int32_t)json_array_size(rows) == r.results[i].credential_infos_count;
                struct impact_change change = {
                    IMPACT_LOGIN, r.results[i].user, .mechanism = mechanism,
                    .amount = is_last ? tokens_of_users(a, &r.results[i].user, 1)->tokens_count : 0};
                impact_report_add(a, &change, row);
            }
            json_decref(row);
        }
    }
    admin_sort(rows, "user");
    return admin_print(a, rows, view);
}

static int users_list(struct admin *a)
{
    static const struct view view = {
        .empty = "no SCRAM users",
        .columns = {{"USER", "{user}"}, {"MECHANISM", "{mechanism}"}, {"ITERATIONS", "{iterations}"}}};
    return print_credentials(a, &view);
}

// Salted passwords cannot be compared. With this tag, the controller sees whether the password stays the
// same.
static void add_proof(struct admin *a, const char *password, const listed_credential *now,
                      credential_change *u)
{
    enum scram_mechanism mechanism = (enum scram_mechanism)u->mechanism;
    struct slice salt = kp_tag_get_scram_check(&now->unknown_tags).salt;
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    struct scram_keys *keys = arena_alloc(&a->arena, sizeof *keys);
    if (!slice_is_null(salt) && now->iterations <= SCRAM_ITERATIONS_MAX &&
        scram_salt_password(mechanism, slice_str(password), salt, now->iterations, salted) &&
        scram_derive_keys(mechanism, salted, keys))
        kp_tag_add(&u->unknown_tags, KP_TAG_SCRAM_KEY, slice_of(keys->stored_key, keys->len), &a->arena);
}

struct admin_result users_set_password(struct admin *a, credential_change *change, const char *password,
                                       const listed_credential *now)
{
    enum scram_mechanism mechanism = (enum scram_mechanism)change->mechanism;
    uint8_t *salt = arena_alloc(&a->arena, SALT_BYTES), *salted = arena_alloc(&a->arena, SCRAM_KEY_BYTES_MAX);
    change->salt = slice_of(salt, SALT_BYTES);
    change->salted_password = slice_of(salted, scram_key_bytes(mechanism));
    if (getentropy(salt, SALT_BYTES) != 0 ||
        !scram_salt_password(mechanism, slice_str(password), change->salt, change->iterations, salted))
        return admin_failure(a, "the password could not be hashed");
    if (now)
        add_proof(a, password, now, change);
    return ADMIN_SUCCESS;
}

static struct kp_alter_user_scram_credentials_request
request_of(struct admin *a, struct bulk_change *const *changes, size_t count)
{
    struct kp_alter_user_scram_credentials_request q = {
        .deletions = arena_zalloc(&a->arena, count * sizeof *q.deletions),
        .upsertions = arena_alloc(&a->arena, count * sizeof *q.upsertions)};
    force_if_asked(a, &q.unknown_tags);
    for (size_t i = 0; i < count; i++) {
        const credential_change *change = changes[i]->what;
        if (change->salted_password.len > 0) {
            q.upsertions[q.upsertions_count++] = *change;
        } else {
            q.deletions[q.deletions_count].name = change->name;
            q.deletions[q.deletions_count++].mechanism = change->mechanism;
        }
    }
    return q;
}

// The user's credentials with their salts. Empty if the broker does not tell.
static listed_user describe_user(struct admin *a, struct slice user)
{
    struct kp_describe_user_scram_credentials_request_user_name only = {.name = user};
    struct kp_describe_user_scram_credentials_request q = {.users = &only, .users_count = 1};
    struct kp_describe_user_scram_credentials_response r;
    kp_tag_add(&q.unknown_tags, KP_TAG_SCRAM_KEY, SLICE_LIT(""), &a->arena);
    if (admin_call(a, KP_API_DESCRIBE_USER_SCRAM_CREDENTIALS, &q, &r) != 0 || r.results_count != 1)
        return (listed_user){0};
    return r.results[0];
}

// For each deletion of the request, the tokens that end with it.
static struct kp_describe_delegation_token_response *
find_ending_tokens(struct admin *a, const struct kp_alter_user_scram_credentials_request *q)
{
    struct slice users[BULK_CHANGES_MAX];
    for (int32_t i = 0; i < q->deletions_count; i++)
        users[i] = q->deletions[i].name;
    struct kp_describe_delegation_token_response *tokens =
        tokens_of_users(a, users, (size_t)q->deletions_count);
    for (int32_t i = 0; i < q->deletions_count; i++) {
        if (tokens[i].tokens_count == 0)
            continue;
        const listed_user now = describe_user(a, users[i]);
        if (now.credential_infos_count != 1 || now.credential_infos->mechanism != q->deletions[i].mechanism)
            tokens[i].tokens_count = 0;
    }
    return tokens;
}

static int send_credentials(struct admin *a, const struct bulk *b, int32_t *throttle_ms)
{
    const struct kp_alter_user_scram_credentials_request q = request_of(a, b->changes, b->count);
    struct kp_alter_user_scram_credentials_response r;
    const struct kp_describe_delegation_token_response *tokens = find_ending_tokens(a, &q);
    int rc = admin_call_within(a, b->patience, KP_API_ALTER_USER_SCRAM_CREDENTIALS, &q, &r);
    if (rc != 0)
        return rc;
    *throttle_ms = r.throttle_time_ms;
    for (int32_t i = 0; i < r.results_count; i++) {
        struct kp_alter_user_scram_credentials_response_alter_user_scram_credentials_result *u =
            &r.results[i];
        struct bulk_change *c = bulk_find(b, u->user);
        admin_settle_repeated(a, &u->error_code, KE_RESOURCE_NOT_FOUND);
        bulk_answer(a, c, u->error_code == KE_RESOURCE_NOT_FOUND ? KE_NONE : u->error_code, u->error_message);
        if (c && u->error_code == KE_NONE)
            c->answer = u;
    }
    for (int32_t i = 0; i < q.deletions_count; i++)
        if (bulk_find(b, q.deletions[i].name)->answer)
            tokens_report_end(a, &tokens[i]);
    return 0;
}

struct admin_result users_send(struct admin *a, const struct bulk *b)
{
    if (!b->validate_only)
        return bulk_send(a, &(struct bulk_api){.send = send_credentials}, b);
    for (size_t i = 0; i < b->count; i++) {
        const struct kp_alter_user_scram_credentials_request q = request_of(a, &b->changes[i], 1);
        trial_add(a, KP_API_ALTER_USER_SCRAM_CREDENTIALS, &q, b->changes[i]->name);
    }
    return ADMIN_SUCCESS;
}

static bool is_selected(struct admin *a, enum scram_mechanism m)
{
    return !args_value(&a->args, "mechanism") || args_is(&a->args, "mechanism", scram_mechanism_name(m));
}

// The changes of one user, for the mechanisms that --mechanism selects.
struct user_changes {
    const char *user;
    credential_change items[2];
    size_t count;
};

// Before the first change, so that a refusal leaves both credentials as they were. `password` NULL: delete.
static int check_each_mechanism(struct admin *a, struct user_changes *u, const char *password, int iterations)
{
    const listed_user now = password ? describe_user(a, slice_str(u->user)) : (listed_user){0};
    struct admin_result result = ADMIN_SUCCESS;
    for (enum scram_mechanism m = SCRAM_SHA_256; !result.failed && m <= SCRAM_SHA_512; m++) {
        if (!is_selected(a, m))
            continue;
        credential_change *c = &u->items[u->count++];
        *c =
            (credential_change){.name = slice_str(u->user), .mechanism = (int8_t)m, .iterations = iterations};
        const struct bulk one = bulk_of_one(a, c->name, c, true);
        if (password)
            result = users_set_password(a, c, password, users_find_credential(&now, m));
        if (!result.failed)
            result = users_send(a, &one);
    }
    return result.failed ? admin_report(a, result) : trial_run(a);
}

// A request can change only one credential of a user.
static int alter_each_mechanism(struct admin *a, const struct user_changes *u, const struct view *view)
{
    json_t *rows = json_array();
    int status = ADMIN_OK;
    for (const credential_change *c = u->items; status == ADMIN_OK && c < u->items + u->count; c++) {
        const struct bulk one = bulk_of_one(a, c->name, c, false);
        status = admin_report(a, bulk_failures(&one, users_send(a, &one)));
        if (one.changes[0]->answer)
            json_array_append_new(rows, credential_row(c->name, c->mechanism));
    }
    if (json_array_size(rows) > 0) {
        (void)admin_print(a, rows, view);
        return status;
    }
    json_decref(rows);
    return status ? status
                  : admin_refusal(a, slice_str(u->user), KE_RESOURCE_NOT_FOUND,
                                  SLICE_LIT("there is no such credential"));
}

static int prompt_password(struct admin *a, const char **out)
{
    const char *typed = getpass("Password: ");
    *out = arena_printf(&a->arena, "%s", typed ? typed : "");
    typed = getpass("Repeat it: ");
    return typed && strcmp(typed, *out) == 0 ? ADMIN_OK : admin_usage(a, "the passwords differ");
}

// Stops after the first line, because a pipe may stay open. In UTF-16, half of any character can be '\n'.
static void read_first_line(FILE *file, struct strbuf *line)
{
    for (int c; line->len < 4 * USERS_PASSWORD_BYTES_MAX && (c = getc(file)) != EOF &&
                (c != '\n' || unicode_has_utf16_mark(strbuf_slice(line)));)
        strbuf_add_char(line, (char)c);
    unicode_decode_file(line);
}

int users_read_password(struct admin *a, const char *path, const char **out)
{
    path = path ? path : "-";
    FILE *file = named_file_stream(path);
    if (!file)
        return err_set(&a->err, ERR_INVALID, "%s: %s", path, strerror(errno));
    struct strbuf line = {0};
    read_first_line(file, &line);
    (void)fclose(file);
    size_t len = strcspn(strbuf_text(&line), "\r\n");
    bool has_nul = len < line.len && line.data[len] == '\0';
    const char *password = *out = arena_printf(&a->arena, "%.*s", (int)len, strbuf_text(&line));
    strbuf_fini(&line);
    if (has_nul)
        return err_set(&a->err, ERR_INVALID, "the password contains a zero byte; save it as UTF-8 text");
    if (!slice_is_utf8(slice_str(password)))
        fprintf(stderr, "kraft-admin: warning: the password is not UTF-8, so Java clients cannot use it\n");
    if (len > 0 && (strchr(" \t", password[0]) || strchr(" \t", password[len - 1])))
        fprintf(stderr, "kraft-admin: warning: the password includes the space at its start or end\n");
    return 0;
}

// There is no option for the password itself, because other users can see a command line.
static int read_password(struct admin *a, const char **out)
{
    const char *path = args_value(&a->args, "password-file");
    if ((!path || strcmp(path, "-") == 0) && isatty(STDIN_FILENO))
        return prompt_password(a, out);
    return users_read_password(a, path, out) == 0 ? ADMIN_OK : admin_usage(a, "%s", a->err.text);
}

bool users_name_is_valid(const char *name)
{
    while (*name && (unsigned char)*name < 0x80)
        name++;
    return *name == '\0';
}

void users_warn_if_void(struct admin *a, const char *field, struct slice name)
{
    struct void_findings found = {0};
    void_rules_check_user(field, name, &found);
    for (int i = 0; i < found.count; i++)
        (void)admin_refused(a, "warning: %s", found.sentences[i]);
}

static int users_set(struct admin *a)
{
    static const struct view view = {.line = "set the {mechanism} credential of {user}"};
    const char *user = admin_need(a, "user"), *password = "";
    struct user_changes changes = {.user = user};
    int64_t iterations;
    if (!user)
        return ADMIN_USAGE;
    if (!users_name_is_valid(user))
        return admin_usage(a, "a SCRAM user name must be ASCII");
    if (!args_number(&a->args, "iterations", SCRAM_ITERATIONS_MIN, SCRAM_ITERATIONS_MAX, SCRAM_ITERATIONS_MIN,
                     &iterations))
        return admin_usage(a, "%s", a->args.error);
    users_warn_if_void(a, "user", slice_str(user));
    int status = read_password(a, &password);
    if (status)
        return status;
    if (!*password || strlen(password) > USERS_PASSWORD_BYTES_MAX)
        return admin_usage(a, "give a password of 1 to %d bytes on standard input or in --password-file",
                           USERS_PASSWORD_BYTES_MAX);
    status = check_each_mechanism(a, &changes, password, (int)iterations);
    const char *only = args_value(&a->args, "mechanism");
    if (status == ADMIN_OK && admin_is_dry(a))
        return dry_run_would(a, "set the password of %s for %s, in place of any that it has", user,
                             only ? only : "both SCRAM mechanisms");
    return status ? status : alter_each_mechanism(a, &changes, &view);
}

static int users_delete(struct admin *a)
{
    static const struct view preview = {.line = "would delete the {mechanism} credential of {user}"};
    static const struct view view = {.line = "deleted the {mechanism} credential of {user}"};
    struct user_changes changes = {.user = admin_need(a, "user")};
    int status = changes.user ? check_each_mechanism(a, &changes, NULL, 0) : ADMIN_USAGE;
    if (status)
        return status;
    if (args_flag(&a->args, "dry-run"))
        return print_credentials(a, &preview);
    return alter_each_mechanism(a, &changes, &view);
}

static const struct args_option list_options[] = {
    {"user", "NAME", "show only this user"},
    {0},
};

static const struct args_option set_options[] = {
    {"user", "NAME", "the user to create or change"},
    {"password-file", "FILE", "take the password from the first line of this file (default: standard input)"},
    {"mechanism", "SCRAM-SHA-256|SCRAM-SHA-512", "set only this credential (default: both)"},
    {"iterations", "N", "rounds of hashing, from 4096 to 16384 (default: 4096)"},
    FORCE_OPTION,
    {0},
};

static const struct args_option delete_options[] = {
    {"user", "NAME", "the user to delete"},
    {"mechanism", "SCRAM-SHA-256|SCRAM-SHA-512", "delete only this credential (default: both)"},
    FORCE_OPTION,
    {0},
};

const struct admin_verb users_verbs[] = {
    {{.name = "users list",
      .flags = ADMIN_TABLES,
      .positional = "[USER]",
      .purpose = "list the SCRAM users",
      .options = list_options,
      .example = "kraft-admin users list"},
     users_list},
    {{.name = "users set",
      .flags = ADMIN_CHANGES,
      .positional = "USER",
      .purpose = "create a SCRAM user or change its password",
      .options = set_options,
      .example = "kraft-admin users set alice --password-file alice.txt"},
     users_set},
    {{.name = "users delete",
      .positional = "USER",
      .purpose = "delete a SCRAM user",
      .options = delete_options,
      .flags = ADMIN_CHANGES | ADMIN_DELETES,
      .example = "kraft-admin users delete alice",
      .details = "The delegation tokens that the user owns or has requested end with its last credential. "
                 "Its ACLs remain, and its connections stay open until they must re-authenticate."},
     users_delete},
    {.run = NULL},
};
