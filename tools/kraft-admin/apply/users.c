// SPDX-License-Identifier: Apache-2.0
// The section `users` of kraft-admin apply: SCRAM credentials, with passwords from files or variables.
#include "tools/kraft-admin/security/users.h"

#include <stdlib.h>
#include <unistd.h>

#include "core/protocol/gen/describe_user_scram_credentials_request.h"
#include "core/protocol/kraft_tags.h"
#include "tools/kraft-admin/apply/apply.h"
#include "tools/kraft-admin/security/tokens.h"
#include "tools/kraft-admin/session/impact_report.h"

struct user {
    struct place place;
    const char *name;
    const char *password; // NULL: the user must exist
    unsigned mechanisms;  // a bit for each; 0: not given
    int iterations;       // 0: not given
};

struct credential {
    const char *user;
    enum scram_mechanism mechanism;
    const char *password; // NULL: delete it
    int iterations;
    const listed_credential *now; // that it replaces; may be NULL
    int32_t tokens;               // that end with its deletion
};

static const char *read_password(struct apply *p, const struct node *map)
{
    const char *path = apply_text(p, map, "passwordFile"), *variable = apply_text(p, map, "passwordEnv");
    const char *password = variable ? getenv(variable) : NULL;
    if (password) // the first line, as of a file: a Secret made with echo ends in a line break
        password = arena_printf(&p->a->arena, "%.*s", (int)strcspn(password, "\r\n"), password);
    if (!path && !variable)
        return NULL;
    struct place place = document_get(map, path ? "passwordFile" : "passwordEnv")->place;
    if (path)
        path = apply_path_beside(p->a, place.file, path);
    const char *id = path ? apply_file_id(p->a, path) : NULL;
    if (id)
        json_object_set_new(p->password_files, id, json_true());
    if (path && variable)
        apply_error(p, place, "give either passwordFile or passwordEnv");
    else if (p->fit == APPLY_FIT_DEV && (path ? access(path, R_OK) != 0 : !password || !*password))
        return NULL; // production's secrets are not on a developer's machine
    else if (path && users_read_password(p->a, path, &password) != 0)
        apply_error(p, place, "%s", p->a->err.text);
    else if (!password)
        apply_error(p, place, "the variable %s is not set", variable);
    else if (!*password || strlen(password) > USERS_PASSWORD_BYTES_MAX)
        apply_error(p, place, "the password in %s must have 1 to %d bytes", path ? path : variable,
                    USERS_PASSWORD_BYTES_MAX);
    return password;
}

static void read_user(struct apply *p, const struct node *map, void *entry)
{
    struct user *u = entry;
    u->place = map->place;
    u->name = apply_text(p, map, "name");
    u->password = read_password(p, map);
    u->iterations = (int)apply_number(p, map, "iterations", SCRAM_ITERATIONS_MIN, SCRAM_ITERATIONS_MAX);
    const struct node *mechanisms = document_get(map, "mechanisms");
    for (const struct node *n = NULL; (n = apply_next(p, mechanisms, n)) != NULL;) {
        enum scram_mechanism m;
        if (scram_mechanism_parse(slice_str(n->text), &m))
            u->mechanisms |= 1u << m;
        else
            apply_error(p, n->place, "a mechanism is SCRAM-SHA-256 or SCRAM-SHA-512, not '%s'", n->text);
    }
    if (mechanisms && mechanisms->type == NODE_LIST && !mechanisms->first)
        apply_error(p, mechanisms->place, "a user needs at least one mechanism");
    if (!u->name || !*u->name) {
        apply_error(p, map->place, "a user needs a name");
        return;
    }
    if (u->password && !users_name_is_valid(u->name))
        apply_error(p, map->place, "a SCRAM user name must be ASCII");
    apply_locate(p, map->place);
    users_warn_if_void(p->a, "user", slice_str(u->name));
    (void)apply_check(p, ADMIN_OK);
    apply_declare(p, map->place, "user", u->name);
}

static int by_user(const void *a, const void *b)
{
    return slice_compare(((const listed_user *)a)->user, ((const listed_user *)b)->user);
}

// `user` NULL: all. A `key` that is not null asks for the salts, and whether it is the stored key.
static struct admin_result describe(struct admin *a, const char *user, struct slice key,
                                    struct kp_describe_user_scram_credentials_response *r)
{
    struct kp_describe_user_scram_credentials_request_user_name only = {.name = slice_str(user)};
    struct kp_describe_user_scram_credentials_request q = {.users = &only, .users_count = user != NULL};
    if (!slice_is_null(key))
        kp_tag_add(&q.unknown_tags, KP_TAG_SCRAM_KEY, key, &a->arena);
    int rc = admin_call(a, KP_API_DESCRIBE_USER_SCRAM_CREDENTIALS, &q, r);
    if (rc)
        return admin_failure_of_call(a, rc);
    return r->error_code ? admin_failure_of_refusal(a, SLICE_LIT("users"), r->error_code, r->error_message)
                         : ADMIN_SUCCESS;
}

// The response is sorted by_user.
static const listed_credential *find_credential(const struct kp_describe_user_scram_credentials_response *r,
                                                const char *user, enum scram_mechanism m)
{
    const listed_user key = {.user = slice_str(user)};
    return r->results_count > 0
               ? users_find_credential(
                     bsearch(&key, r->results, (size_t)r->results_count, sizeof key, by_user), m)
               : NULL;
}

static bool has_password(struct apply *p, const struct credential *c, struct slice salt)
{
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    struct scram_keys keys;
    struct kp_describe_user_scram_credentials_response r;
    if (!scram_salt_password(c->mechanism, slice_str(c->password), salt, c->iterations, salted) ||
        !scram_derive_keys(c->mechanism, salted, &keys) ||
        !apply_check_result(p, describe(p->a, c->user, slice_of(keys.stored_key, keys.len), &r)))
        return false;
    const listed_credential *now = find_credential(&r, c->user, c->mechanism);
    return now && kp_tag_get_scram_check(&now->unknown_tags).matches;
}

static void add(struct apply *p, struct place place, const char *action, const struct credential *c,
                const char *detail, bool unverifiable)
{
    struct arena *arena = &p->a->arena;
    apply_add_change(p, action, "user", c->user,
                     arena_printf(arena, "%s%s", scram_mechanism_name(c->mechanism), detail));
    credential_change *change = arena_alloc(arena, sizeof *change);
    *change = (credential_change){
        .name = slice_str(c->user), .mechanism = (int8_t)c->mechanism, .iterations = c->iterations};
    if (c->password && p->assesses) // no other comparison is carried out
        (void)apply_check_result(p, users_set_password(p->a, change, c->password, c->now));
    else if (p->assesses)
        impact_report_add(p->a,
                          &(struct impact_change){IMPACT_LOGIN, change->name,
                                                  .mechanism = scram_mechanism_name(c->mechanism),
                                                  .amount = c->tokens},
                          NULL);
    apply_add_step(p, (struct apply_step){.batch = c->mechanism == SCRAM_SHA_256 ? APPLY_ALTER_SHA_256
                                                                                 : APPLY_ALTER_SHA_512,
                                          .phase = c->password ? APPLY_FIRST : APPLY_REMOVE_USERS,
                                          .name = change->name,
                                          .request = change,
                                          .unverifiable = unverifiable,
                                          .place = place});
}

static void compare_credential(struct apply *p, const struct user *u, enum scram_mechanism m,
                               const listed_credential *now)
{
    int iterations = u->iterations ? u->iterations : now ? now->iterations : SCRAM_ITERATIONS_MIN;
    const struct credential c = {u->name, m, u->password, iterations, now, 0};
    struct slice salt = now ? kp_tag_get_scram_check(&now->unknown_tags).salt : SLICE_NULL;
    if (!u->password) {
        apply_locate(p, u->place);
        (void)apply_check_result(
            p, now && now->iterations == iterations
                   ? ADMIN_SUCCESS
                   : admin_failure(p->a, "to %s the %s credential of %s, add passwordFile or passwordEnv",
                                   now ? "change" : "create", scram_mechanism_name(m), u->name));
    } else if (!now) {
        add(p, u->place, "create", &c, "", false);
    } else if (now->iterations != iterations) {
        add(p, u->place, "change", &c,
            arena_printf(&p->a->arena, ", iterations: %d -> %d", now->iterations, iterations), false);
    } else if (slice_is_null(salt)) {
        add(p, u->place, "change", &c, ", password set again because this broker cannot compare it", true);
    } else if (!has_password(p, &c, salt)) {
        add(p, u->place, "change", &c, ", new password", false);
    }
}

// Without `mechanisms`, a password is for both, and an entry without one is content with what exists.
static unsigned mechanisms_of(const struct user *u,
                              const struct kp_describe_user_scram_credentials_response *r)
{
    unsigned existing = 0;
    for (enum scram_mechanism m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++)
        existing |= find_credential(r, u->name, m) ? 1u << m : 0;
    if (u->mechanisms)
        return u->mechanisms;
    return !u->password && existing ? existing : 1u << SCRAM_SHA_256 | 1u << SCRAM_SHA_512;
}

// `wanted` has the mechanisms of each user in the files.
static void prune_users(struct apply *p, const struct kp_describe_user_scram_credentials_response *r,
                        const json_t *wanted)
{
    struct slice *leavers = arena_alloc(&p->a->arena, ((size_t)r->results_count + 1) * sizeof *leavers);
    size_t count = 0;
    for (const listed_user *u = r->results; u < r->results + r->results_count; u++)
        if (!json_object_get(wanted, apply_string(p->a, u->user)))
            leavers[count++] = u->user;
    const struct kp_describe_delegation_token_response *tokens =
        p->assesses ? tokens_of_users(p->a, leavers, count) : NULL;
    const char *own = kclient_login_name(p->a->client->opts.security);
    for (const listed_user *u = r->results; u < r->results + r->results_count; u++) {
        const char *name = apply_string(p->a, u->user);
        json_int_t kept = json_integer_value(json_object_get(wanted, name));
        if (!kept && own && strcmp(own, name) == 0)
            (void)apply_check_result(
                p, admin_failure(p->a, "--prune would delete your own user; add %s to the file", name));
        int32_t ending = !kept && tokens ? (tokens++)->tokens_count : 0;
        enum scram_mechanism last = users_find_credential(u, SCRAM_SHA_512) ? SCRAM_SHA_512 : SCRAM_SHA_256;
        for (enum scram_mechanism m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++)
            if (!(kept & 1 << m) && users_find_credential(u, m))
                add(p, NOWHERE, "delete",
                    &(struct credential){.user = name, .mechanism = m, .tokens = m == last ? ending : 0}, "",
                    false);
    }
}

static void plan_users(struct apply *p, void *entries, size_t count)
{
    struct kp_describe_user_scram_credentials_response r;
    if (!apply_check_result(p, describe(p->a, NULL, SLICE_LIT(""), &r)))
        return;
    if (r.results_count > 0)
        qsort(r.results, (size_t)r.results_count, sizeof *r.results, by_user);
    json_t *wanted = json_object(); // name -> mechanisms
    for (const struct user *u = entries; count-- > 0 && p->status != ADMIN_UNREACHABLE; u++) {
        unsigned mechanisms = mechanisms_of(u, &r);
        json_object_set_new(wanted, u->name, json_integer(mechanisms));
        if (p->fit == APPLY_FIT_DEV && !u->password) {
            apply_warn(p, u->place,
                       "user %s is skipped, because no passwordFile or passwordEnv has its password here",
                       u->name);
            continue;
        }
        for (enum scram_mechanism m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++)
            if (mechanisms & 1u << m)
                compare_credential(p, u, m, find_credential(&r, u->name, m));
    }
    if (p->prune[APPLY_USERS])
        prune_users(p, &r, wanted);
    json_decref(wanted);
}

static int export_users(struct admin *a, json_t *entries)
{
    struct kp_describe_user_scram_credentials_response r;
    int status = admin_report(a, describe(a, NULL, SLICE_NULL, &r));
    for (int32_t i = 0; status == ADMIN_OK && i < r.results_count; i++) {
        const listed_user *u = &r.results[i];
        json_t *mechanisms = json_array();
        int32_t iterations = 0; // if the credentials agree
        for (int32_t k = 0; k < u->credential_infos_count; k++) {
            const listed_credential *c = &u->credential_infos[k];
            if (c->mechanism == SCRAM_SHA_256 || c->mechanism == SCRAM_SHA_512)
                json_array_append_new(mechanisms,
                                      json_string(scram_mechanism_name((enum scram_mechanism)c->mechanism)));
            iterations = k == 0 || iterations == c->iterations ? c->iterations : 0;
        }
        json_array_append_new(entries,
                              json_pack("{s:o, s:o, s:o*}", "name", admin_text(u->user), "mechanisms",
                                        mechanisms, "iterations",
                                        iterations > SCRAM_ITERATIONS_MIN ? json_integer(iterations) : NULL));
    }
    return status;
}

const struct apply_section apply_users = {
    .name = "users",
    .keys = (const char *const[]){"name", "passwordFile", "passwordEnv", "mechanisms", "iterations", NULL},
    .entry_size = sizeof(struct user),
    .read = read_user,
    .plan = plan_users,
    .export = export_users};
