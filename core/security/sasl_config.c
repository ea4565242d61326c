// SPDX-License-Identifier: Apache-2.0
// Finds a mechanism's settings and JAAS entry, and refuses what Kraft does not implement.
#include "core/security/sasl_config.h"

#include <ctype.h>
#include <strings.h>

#include "core/config/check.h"
#include "core/config/endpoint.h"
#include "core/config/listener_config.h"
#include "core/security/audit.h"
#include "core/security/scan.h"

#define PACKAGE "org.apache.kafka.common.security."

#define FILE_KEY "kraft.sasl.jaas.file"

// The JAAS options that are read, then those that only steer Java's own login modules.
#define ANY_OPTIONS "serviceName,debug"
#define PLAIN_OPTIONS "username,password,user_*," ANY_OPTIONS
#define SCRAM_OPTIONS "username,password,tokenauth," ANY_OPTIONS
#define OAUTH_OPTIONS                                                                                        \
    "clientId,clientSecret,scope,extension_*,ssl.truststore.location,ssl.truststore.password,"               \
    "ssl.truststore.certificates,unsecuredLoginStringClaim_*,unsecuredLoginListClaim_*,"                     \
    "unsecuredLoginNumberClaim_*,unsecuredLoginExtension_*,unsecuredLoginLifetimeSeconds,"                   \
    "unsecuredValidatorPrincipalClaimName,unsecuredValidatorScopeClaimName,unsecuredValidatorRequiredScope," \
    "unsecuredValidatorAllowableClockSkewMs,"                                                                \
    "ssl.truststore.type,ssl.protocol,unsecuredLoginPrincipalClaimName,"                                     \
    "unsecuredLoginScopeClaimName," ANY_OPTIONS
#define GSSAPI_OPTIONS                                                                                       \
    "principal,useKeyTab,keyTab,useTicketCache,ticketCache,"                                                 \
    "storeKey,doNotPrompt,isInitiator,refreshKrb5Config,renewTGT,renewTicket,client,useFirstPass,"           \
    "tryFirstPass,storePass,clearPass," ANY_OPTIONS

static const struct {
    const char *name, *module, *options;
} mechanisms[SASL_MECHANISMS] = {
    [SASL_PLAIN] = {"PLAIN", PACKAGE "plain.PlainLoginModule", PLAIN_OPTIONS},
    [SASL_SCRAM_SHA_256] = {"SCRAM-SHA-256", PACKAGE "scram.ScramLoginModule", SCRAM_OPTIONS},
    [SASL_SCRAM_SHA_512] = {"SCRAM-SHA-512", PACKAGE "scram.ScramLoginModule", SCRAM_OPTIONS},
    [SASL_OAUTHBEARER] = {"OAUTHBEARER", PACKAGE "oauthbearer.OAuthBearerLoginModule", OAUTH_OPTIONS},
    [SASL_GSSAPI] = {"GSSAPI", "com.sun.security.auth.module.Krb5LoginModule", GSSAPI_OPTIONS},
};

// The keys that name a Java class, with the classes of Kafka whose behavior is built in.
static const struct {
    const char *key, *built_in;
} plugins[] = {
    {"sasl.client.callback.handler.class",
     "SaslClientCallbackHandler,OAuthBearerSaslClientCallbackHandler,KerberosClientCallbackHandler"},
    {"sasl.login.callback.handler.class",
     "OAuthBearerLoginCallbackHandler,OAuthBearerUnsecuredLoginCallbackHandler"},
    {"sasl.login.class", "DefaultLogin,KerberosLogin,OAuthBearerRefreshingLogin"},
    {"sasl.oauthbearer.jwt.retriever.class",
     "DefaultJwtRetriever,ClientCredentialsJwtRetriever,FileJwtRetriever"},
    {"sasl.oauthbearer.jwt.validator.class", "DefaultJwtValidator,BrokerJwtValidator,ClientJwtValidator"},
    {"sasl.server.callback.handler.class",
     "PlainServerCallbackHandler,ScramServerCallbackHandler,OAuthBearerValidatorCallbackHandler,"
     "OAuthBearerUnsecuredValidatorCallbackHandler,SaslServerCallbackHandler"},
};

const char *sasl_mechanism_name(enum sasl_mechanism mechanism)
{
    return mechanisms[mechanism].name;
}

bool sasl_mechanism_find(struct slice name, enum sasl_mechanism *out)
{
    for (enum sasl_mechanism m = 0; m < SASL_MECHANISMS; m++) {
        if (slice_equal_str(name, mechanisms[m].name)) {
            *out = m;
            return true;
        }
    }
    return false;
}

bool sasl_is_required(int security_protocol)
{
    return security_protocol == SECURITY_SASL_PLAINTEXT || security_protocol == SECURITY_SASL_SSL;
}

static struct slice mechanism_value(const struct sasl_config *c, const char *key)
{
    return c->prefix ? config_values_get(c->values, arena_printf(c->arena, "%s%s", c->prefix, key))
                     : SLICE_NULL;
}

const char *sasl_config_text(const struct sasl_config *c, const char *key)
{
    const struct config_key *known = config_find(CONFIG_KIND_BROKER, slice_str(key));
    struct slice value = mechanism_value(c, key);
    if (slice_is_null(value))
        value = config_listener_get(c->values, c->listener, key);
    if (slice_is_null(value) && known)
        value = slice_str(known->value);
    value = config_trim(value);
    return value.len > 0 ? arena_printf(c->arena, SLICE_FMT, SLICE_ARG(value)) : NULL;
}

int64_t sasl_config_number(const struct sasl_config *c, const char *key, int64_t otherwise)
{
    int64_t number;
    const char *text = sasl_config_text(c, key);
    return text && config_read_long(slice_str(text), &number) ? number : otherwise;
}

bool sasl_config_flag(const struct sasl_config *c, const char *key)
{
    const char *text = sasl_config_text(c, key);
    return text && strcasecmp(text, "true") == 0;
}

int sasl_config_lacks(const struct sasl_config *c, const char *what, const char *options, struct errmsg *msg)
{
    return err_set(msg, ERR_INVALID,
                   "%s needs %s: set %ssasl.jaas.config=%s required %s; or put that entry into the section "
                   "%s of the JAAS file in kraft.sasl.jaas.file",
                   mechanisms[c->mechanism].name, what, c->prefix, mechanisms[c->mechanism].module, options,
                   c->listener ? "KafkaServer" : "KafkaClient");
}

bool sasl_lacks_class(const char *key, const char *name)
{
    struct slice rest = slice_str(name);
    for (size_t i = 0; i < sizeof plugins / sizeof *plugins; i++)
        if (strcmp(plugins[i].key, key) == 0)
            return !scan_prefix(&rest, PACKAGE) ||
                   !config_list_has(slice_str(plugins[i].built_in), strrchr(name, '.') + 1);
    return false;
}

static int refuse_plugins(const struct sasl_config *c, struct errmsg *msg)
{
    for (size_t i = 0; i < sizeof plugins / sizeof *plugins; i++) {
        const char *name = sasl_config_text(c, plugins[i].key);
        if (name && sasl_lacks_class(plugins[i].key, name))
            return err_set(
                msg, ERR_INVALID,
                "%s is %s, but Kraft cannot load Java classes: remove the key to use the built-in %s",
                plugins[i].key, name, mechanisms[c->mechanism].name);
    }
    return 0;
}

static bool is_built_in(const struct jaas_entry *entry)
{
    for (size_t m = 0; m < SASL_MECHANISMS; m++)
        if (strcmp(entry->module, mechanisms[m].module) == 0)
            return true;
    return false;
}

// As in Kafka, a later entry of the same module adds only the options that the first one lacks.
static void merge_entry(const struct sasl_config *c, struct jaas_entry *first, const struct jaas_entry *later)
{
    for (const struct jaas_option *o = later->options; o; o = o->next) {
        const char *value = jaas_option(first, o->key);
        if (!value)
            first->options = arena_dup(
                c->arena, &(struct jaas_option){o->key, o->value, first->options, o->replaces}, sizeof *o);
        else if (strcmp(value, o->value) != 0)
            settings_review_warn(c->review, "the second JAAS option %s in the section %s has no effect",
                                 AUDIT_TEXT(slice_str(o->key)), first->section);
    }
}

// The section's entry for the mechanism, or else its first one. NULL if there is no such section.
static struct jaas_entry *find_entry(const struct sasl_config *c, struct jaas_entry *entries,
                                     const char *section)
{
    struct jaas_entry *first = NULL, *own = NULL;
    for (struct jaas_entry *e = entries; e; e = e->next) {
        if (strcasecmp(e->section, section) != 0)
            continue;
        first = first ? first : e;
        if (strcmp(e->module, mechanisms[c->mechanism].module) != 0)
            continue;
        if (own)
            merge_entry(c, own, e);
        else
            own = e;
    }
    return own ? own : first;
}

static int load_file(const struct sasl_config *c, const char *path, struct jaas_entry **entries,
                     struct errmsg *msg)
{
    struct strbuf text = {0};
    const char *url = strncmp(path, "file:", 5) == 0 ? path : arena_printf(c->arena, "file:%s", path);
    int err = c->system->fetch(&(struct sasl_fetch){.url = url}, &text, msg);
    if (err == 0)
        err = jaas_parse_file(strbuf_slice(&text), c->arena, entries, msg);
    strbuf_fini(&text);
    return err;
}

static int read_jaas_file(const struct sasl_config *c, const char *path, struct jaas_entry **out,
                          struct errmsg *msg)
{
    struct jaas_entry *entries = NULL;
    int err = load_file(c, path, &entries, msg);
    if (err != 0)
        return err;
    // A tool that acts as the node names the listener whose login it takes.
    const char *listener = c->listener ? c->listener : sasl_config_text(c, "kraft.sasl.jaas.listener");
    const char *section = listener ? "KafkaServer" : "KafkaClient";
    *out = listener ? find_entry(c, entries, arena_printf(c->arena, "%s.%s", listener, section)) : NULL;
    if (!*out)
        *out = find_entry(c, entries, section);
    if (!*out)
        return 0;
    bool borrowed = strcmp((*out)->module, mechanisms[c->mechanism].module) != 0;
    settings_review_mark_used(c->review, path, *out, borrowed ? mechanisms[c->mechanism].options : NULL);
    return jaas_expand(*out, c->system->property, c->arena, msg);
}

// A node has that option among its values already. A second "=" tells Java to read no other file.
static const char *file_of_jvm(const struct sasl_config *c)
{
    struct slice path =
        c->of_tool ? c->system->property(SLICE_LIT("java.security.auth.login.config")) : SLICE_NULL;
    (void)scan_prefix(&path, "=");
    return path.len > 0 ? arena_printf(c->arena, SLICE_FMT, SLICE_ARG(path)) : NULL;
}

void sasl_config_review_file(const struct sasl_config *c)
{
    const char *paths[] = {sasl_config_text(c, FILE_KEY), file_of_jvm(c)};
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        struct jaas_entry *entries = NULL;
        struct errmsg why = {""};
        if (paths[i] && load_file(c, paths[i], &entries, &why) != 0)
            settings_review_warn(c->review, "the JAAS file %s has no effect: %s", paths[i], why.text);
        else
            settings_review_unused(c->review, paths[i], entries, !c->of_tool);
    }
}

// An entry in a file may serve several mechanisms, so the options of its own module count there too.
static void review_options(const struct sasl_config *c, const char *path)
{
    const char *known = mechanisms[c->mechanism].options;
    for (size_t m = 0; path && m < SASL_MECHANISMS; m++)
        if (strcmp(c->jaas->module, mechanisms[m].module) == 0)
            known = arena_printf(c->arena, "%s,%s", known, mechanisms[m].options);
    settings_review_options(c->review, c->jaas, known,
                            path ? path : arena_printf(c->arena, "%ssasl.jaas.config", c->prefix));
}

// GSSAPI is also the default mechanism, so something must show that Kerberos is meant.
static bool may_use_kinit(const struct sasl_config *c)
{
    return c->of_tool && c->mechanism == SASL_GSSAPI && !sasl_config_text(c, FILE_KEY) &&
           (config_values_get(c->values, "sasl.mechanism").len > 0 ||
            sasl_config_text(c, "sasl.kerberos.service.name") ||
            sasl_config_text(c, "sasl.kerberos.principal"));
}

// The properties come before the JVM's file, also if they only name a Kerberos principal.
static int read_jaas(struct sasl_config *c, struct errmsg *msg)
{
    static const struct jaas_entry none = {.module = ""};
    struct jaas_entry *entry = NULL;
    struct slice text = mechanism_value(c, "sasl.jaas.config");
    const char *path = text.len > 0 ? NULL : sasl_config_text(c, FILE_KEY), *setting = FILE_KEY;
    if (text.len == 0 && !path && !(may_use_kinit(c) && sasl_config_text(c, "sasl.kerberos.principal"))) {
        path = file_of_jvm(c);
        setting = "java.security.auth.login.config";
    }
    int err = path ? read_jaas_file(c, path, &entry, msg) : 0;
    if (err == 0 && !entry && text.len == 0 && may_use_kinit(c)) {
        text = slice_str(
            arena_printf(c->arena, "%s required useTicketCache=true;", mechanisms[SASL_GSSAPI].module));
        if (path)
            settings_review_warn(
                c->review, "%s has no section KafkaClient, so the login uses the tickets from kinit", path);
    }
    if (text.len > 0)
        err = jaas_parse(text, c->arena, &entry, msg);
    if (err == 0 && entry && !is_built_in(entry))
        err = err_set(msg, ERR_INVALID, "Kraft cannot load the login module %s: use %s", entry->module,
                      mechanisms[c->mechanism].module);
    c->jaas = entry ? entry : &none;
    if (err == 0)
        review_options(c, path);
    else if (path)
        err_prefix(msg, "%s %s", setting, path);
    else
        err_prefix(msg, "%ssasl.jaas.config", c->prefix);
    return err ? ERR_INVALID : 0;
}

int sasl_config_select(struct sasl_config *c, const char *key, struct slice name, struct errmsg *msg)
{
    if (name.len == 0)
        name = SLICE_LIT("GSSAPI");
    if (!sasl_mechanism_find(name, &c->mechanism))
        return err_set(msg, ERR_INVALID,
                       "Kraft does not support the SASL mechanism " SLICE_FMT
                       ": set %s to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI",
                       SLICE_ARG(name), key);
    c->prefix = "";
    if (c->listener) {
        char *prefix =
            arena_printf(c->arena, "listener.name.%s.%s.", c->listener, mechanisms[c->mechanism].name);
        for (char *at = prefix; *at; at++)
            *at = (char)tolower((unsigned char)*at);
        c->prefix = prefix;
    }
    int err = refuse_plugins(c, msg);
    err = err ? err : read_jaas(c, msg);
    if (err != 0 || c->mechanism != SASL_GSSAPI ||
        strcmp(c->jaas->module, mechanisms[SASL_GSSAPI].module) == 0)
        return err;
    return err_set(msg, ERR_INVALID,
                   "GSSAPI (Kerberos, the default) has no login: set %s to another mechanism, or set "
                   "%ssasl.jaas.config=%s required useKeyTab=true keyTab=\"FILE\" principal=\"NAME@REALM\";",
                   key, c->prefix, mechanisms[SASL_GSSAPI].module);
}
