// SPDX-License-Identifier: Apache-2.0
// One function for each kind of field says why its text matches nothing: the end of a sentence, or NULL.
#include "core/security/void_rules.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "core/base/address.h"
#include "core/metadata/acl_index.h"
#include "core/metadata/topic_name.h"
#include "core/security/acl.h"
#include "core/security/authorizer.h"
#include "core/security/quota.h"

#define SHOWN_BYTES_MAX 120
#define USER_PREFIX "User:"
#define OPERATION(name) (1U << ACL_##name)
#define CONFIG_OPERATIONS (OPERATION(DESCRIBE_CONFIGS) | OPERATION(ALTER_CONFIGS))
#define IS_A_LIST "is one name, not a list. Give each name separately"

static const struct {
    const char *noun;
    unsigned operations; // that some request needs on it
} resources[] = {
    [ACL_TOPIC] = {"topic", OPERATION(READ) | OPERATION(WRITE) | OPERATION(CREATE) | OPERATION(DELETE) |
                                OPERATION(ALTER) | OPERATION(DESCRIBE) | CONFIG_OPERATIONS},
    [ACL_GROUP] = {"group", OPERATION(READ) | OPERATION(DELETE) | OPERATION(DESCRIBE) | CONFIG_OPERATIONS},
    [ACL_CLUSTER] = {"cluster", OPERATION(CREATE) | OPERATION(DELETE) | OPERATION(ALTER) |
                                    OPERATION(DESCRIBE) | OPERATION(CLUSTER_ACTION) |
                                    OPERATION(IDEMPOTENT_WRITE) | CONFIG_OPERATIONS},
    [ACL_TRANSACTIONAL_ID] = {"transactional id",
                              OPERATION(WRITE) | OPERATION(DESCRIBE) | OPERATION(TWO_PHASE_COMMIT)},
    [ACL_DELEGATION_TOKEN] = {"delegation token", OPERATION(DESCRIBE)},
    [ACL_USER] = {"user", OPERATION(CREATE_TOKENS) | OPERATION(DESCRIBE_TOKENS)},
};

// ---- text

// Ignores case.
static bool has_at(struct slice text, size_t at, const char *part)
{
    size_t len = strlen(part);
    return at < text.len && len <= text.len - at && strncasecmp((const char *)text.data + at, part, len) == 0;
}

static bool has(struct slice text, const char *part)
{
    return text.len > 0 && memmem(text.data, text.len, part, strlen(part)) != NULL;
}

static bool has_any(struct slice text, const char *const *parts)
{
    while (*parts && !has(text, *parts))
        parts++;
    return *parts != NULL;
}

static bool is_between(struct slice text, char first, char last)
{
    return text.len > 1 && text.data[0] == (uint8_t)first && text.data[text.len - 1] == (uint8_t)last;
}

// A dollar alone is none: Windows ends a machine's account with one, and Java puts one before a nested class.
static bool has_placeholder(struct slice text)
{
    for (size_t i = 0; i + 2 < text.len; i++)
        if (text.data[i] == '$' && (i == 0 || (isupper(text.data[i + 1]) && !islower(text.data[i + 2]))))
            return true;
    return has_any(text, (const char *[]){"${", "$(", "{{", NULL}) || is_between(text, '%', '%') ||
           is_between(text, '<', '>');
}

static bool has_invisible(struct slice text)
{
    for (size_t i = 0; i < text.len; i++)
        if (iscntrl(text.data[i]))
            return true;
    return has_any(text, (const char *[]){"\u00a0", "\u200b", "\u200e", "\u202f", "\ufeff", NULL});
}

// A certificate may be issued to CN=*.example.com.
static bool has_pattern(struct slice text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] == '*' && !(i > 0 && has_at(text, i - 1, "=*.")))
            return true;
    return has_at(text, 0, "^") || has_any(text, (const char *[]){"?", ".+", "[0-9]", "[a-z]", NULL});
}

// What templates, shells and editors leave in any name.
static const char *text_flaw(struct slice text)
{
    if (text.len == 0)
        return "has no name";
    if (has_placeholder(text))
        return "has a placeholder that nothing has filled in. Write its value";
    if (has_invisible(text))
        return "has an invisible character, which counts as part of the name. Type it again";
    if (text.data[0] == ' ' || text.data[text.len - 1] == ' ')
        return "has a space that counts as part of the name. Remove it";
    if (is_between(text, '"', '"') || is_between(text, '\'', '\'') || has_at(text, 0, "\u201c") ||
        has_at(text, 0, "\u2018"))
        return "has quotes that count as part of the name. Remove them";
    return NULL;
}

static bool is_list(struct slice text)
{
    return has_any(text, (const char *[]){",", ";", NULL});
}

// For a name that may be any text. `if_pattern` is the answer for a wildcard.
static const char *name_flaw(struct slice name, const char *if_pattern)
{
    const char *flaw = text_flaw(name);
    if (flaw)
        return flaw;
    if (has_pattern(name))
        return if_pattern;
    return is_list(name) ? IS_A_LIST : NULL;
}

// ---- users

// A certificate's subject is compared in the form of RFC 2253, which few programs print.
static bool is_subject_in_another_form(struct slice name)
{
    for (size_t i = 1; i < name.len; i++)
        if (has_at(name, i, ", ") && name.data[i - 1] != '\\')
            return true;
    bool starts_in_lower_case =
        islower(name.data[0]) && (has_at(name, 0, "cn=") || has_at(name, 0, "c=") || has_at(name, 0, "ou="));
    return starts_in_lower_case || has_at(name, 0, "/") || has_at(name, 0, "subject=") || has(name, " = ");
}

// `name` is without the type.
static const char *user_flaw(struct slice name, const char *if_pattern)
{
    const char *flaw = text_flaw(name);
    if (flaw)
        return flaw;
    if (has_any(name, (const char *[]){"," USER_PREFIX, " " USER_PREFIX, ";" USER_PREFIX, NULL}))
        return IS_A_LIST;
    if (has_at(name, 0, USER_PREFIX))
        return "has a 'User:' that counts as part of the name. Remove it";
    if (has_pattern(name))
        return if_pattern;
    if (has(name, "CN%3D"))
        return "is compared as it is, without decoding. Write it like CN=app,O=Example";
    if (slice_equal_str(name, "anonymous") || slice_equal_str(name, "Anonymous"))
        return "does not match clients without a login. Their name is ANONYMOUS";
    if (!has(name, "="))
        return is_list(name) ? IS_A_LIST : NULL;
    return is_subject_in_another_form(name)
               ? "is not how a certificate's subject is spelled here. Write it like CN=app,O=Example"
               : NULL;
}

static const char *principal_flaw(struct slice text, const char *if_pattern)
{
    struct acl_principal principal = acl_principal_parse(text);
    if (slice_is_null(principal.name) || !slice_equal_str(principal.type, "User"))
        return "does not start with exactly 'User:', as the principal of every login does";
    return user_flaw(principal.name, if_pattern);
}

static const char *address_flaw(struct slice text)
{
    static const uint8_t unspecified[16];
    uint8_t address[16];
    size_t size = address_parse(text, address);
    return size > 0 && memcmp(address, unspecified, size) == 0
               ? "is the address of no client, and does not stand for all. That is * in an ACL, and the "
                 "default in a quota"
               : NULL;
}

// ---- resources

static const char *resource_flaw(const struct image_acl *acl)
{
    static const char if_pattern[] =
        "is taken literally, not as a pattern. Give the start of the names with the pattern type prefixed, "
        "or only * with the type literal for all";
    struct slice name = acl->resource;
    bool prefixed = acl->pattern_type == ACL_PREFIXED;
    if (!prefixed && slice_equal_str(name, "*"))
        return NULL;
    if (acl->resource_type == ACL_USER) {
        bool covers_all =
            prefixed && name.len <= strlen(USER_PREFIX) && slice_equal(name, slice_of(USER_PREFIX, name.len));
        return covers_all ? NULL : principal_flaw(name, if_pattern);
    }
    const char *flaw = name_flaw(name, if_pattern);
    if (flaw)
        return flaw;
    bool is_dots = slice_equal_str(name, ".") || slice_equal_str(name, "..");
    if (acl->resource_type == ACL_TOPIC && topic_name_check(name) && !(prefixed && is_dots))
        return "cannot exist. A topic's name has up to 249 ASCII letters, digits, '.', '_' and '-'";
    return NULL;
}

// ---- findings

static void add_sentence(struct void_findings *out, const char *sentence)
{
    for (int i = 0; i < out->count; i++)
        if (strcmp(out->sentences[i], sentence) == 0)
            return;
    if (out->count < VOID_FINDINGS_MAX)
        (void)snprintf(out->sentences[out->count++], VOID_FINDING_BYTES, "%s", sentence);
}

static void add_flaw(struct void_findings *out, const char *field, struct slice text, const char *flaw)
{
    if (!flaw)
        return;
    size_t shown = text.len < SHOWN_BYTES_MAX ? text.len : SHOWN_BYTES_MAX;
    while (shown > 0 && shown < text.len && (text.data[shown] & 0xc0) == 0x80) // inside a character
        shown--;
    char sentence[VOID_FINDING_BYTES];
    (void)snprintf(sentence, sizeof sentence, "The %s '%.*s%s' %s.", field, (int)shown,
                   shown > 0 ? (const char *)text.data : "", shown < text.len ? "..." : "", flaw);
    add_sentence(out, sentence);
}

static bool is_specific(const struct image_acl *acl)
{
    return acl_codes_are_known(acl) && acl->resource_type != ACL_RESOURCE_ANY;
}

static bool has_operation(const struct image_acl *acl)
{
    return acl->operation == ACL_ALL || (resources[acl->resource_type].operations & 1U << acl->operation);
}

static void check_operations(const struct image_acl *acls, size_t count, struct void_findings *out)
{
    unsigned useful_operations = 0;
    unsigned useful_types = 0;
    for (const struct image_acl *acl = acls; acl < acls + count; acl++) {
        if (is_specific(acl) && has_operation(acl)) {
            useful_operations |= 1U << acl->operation;
            useful_types |= 1U << acl->resource_type;
        }
    }
    for (const struct image_acl *acl = acls; acl < acls + count; acl++) {
        if (!is_specific(acl) ||
            ((useful_operations & 1U << acl->operation) && (useful_types & 1U << acl->resource_type)))
            continue;
        char sentence[VOID_FINDING_BYTES];
        (void)snprintf(sentence, sizeof sentence,
                       "No request needs the operation %s on a %s. Choose another operation or resource.",
                       acl_code_name(ACL_FIELD_OPERATION, acl->operation),
                       resources[acl->resource_type].noun);
        add_sentence(out, sentence);
    }
}

void void_rules_check_acls(const struct image_acl *acls, size_t count, struct void_findings *out)
{
    static const char if_pattern[] = "is taken literally, not as a pattern. Name each user, or write User:*";
    if (count == 0)
        return;
    for (const struct image_acl *acl = acls; acl < acls + count; acl++) {
        if (!slice_equal_str(acl->principal, USER_PREFIX "*"))
            add_flaw(out, "principal", acl->principal, principal_flaw(acl->principal, if_pattern));
        if (is_specific(acl))
            add_flaw(out, resources[acl->resource_type].noun, acl->resource, resource_flaw(acl));
        add_flaw(out, "host", acl->host, address_flaw(acl->host));
    }
    check_operations(acls, count, out);
}

void void_rules_check_super_users(struct slice list, struct void_findings *out)
{
    for (struct slice text; authorizer_next_super_user(&list, &text);)
        if (text.len > 0)
            add_flaw(out, "principal", text,
                     principal_flaw(text, "is taken literally, not as a pattern. Name each user"));
}

void void_rules_check_quota(struct slice type, struct slice name, struct void_findings *out)
{
    static const char if_pattern[] = "is taken literally. Name each one, or set the default quota, which is "
                                     "<default> in a file and has options such as --default-user";
    if (slice_is_null(name))
        return;
    if (slice_equal_str(type, QUOTA_ENTITY_IP))
        add_flaw(out, "ip", name, address_flaw(name));
    else if (slice_equal_str(type, QUOTA_ENTITY_CLIENT))
        add_flaw(out, "client id", name, name_flaw(name, if_pattern));
    else
        add_flaw(out, "user", name,
                 slice_equal_str(name, "default") ? if_pattern : user_flaw(name, if_pattern));
}

void void_rules_check_user(const char *field, struct slice name, struct void_findings *out)
{
    add_flaw(out, field, name, user_flaw(name, "is taken literally, not as a pattern. Name each user"));
}
