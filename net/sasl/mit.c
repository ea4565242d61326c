// SPDX-License-Identifier: Apache-2.0
// Implements struct kerberos_system with MIT's libraries.
//
// A ticket is fetched with libkrb5 and serialized. A login hands GSS-API a cache with that ticket alone, so
// it has nothing to ask a KDC with.
#include "net/sasl/mit.h"

#include <gssapi/gssapi_ext.h>
#include <krb5.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/base/mem.h"
#include "net/library.h"
#include "net/sasl/krb5_conf.h"
#include "net/tls/mapping_rules.h"

#define USER_BYTES_MAX 4096 // a principal must fit into an Envelope

// clang-format off
#define KRB5_FUNCTIONS(X) \
    X(cc_cache_match) X(cc_close) X(cc_default) X(cc_destroy) X(cc_get_name) X(cc_get_principal) X(cc_initialize) \
    X(cc_new_unique) X(cc_resolve) X(cc_store_cred) X(free_context) X(free_cred_contents) X(free_creds) \
    X(free_data) X(free_default_realm) X(free_error_message) X(free_keytab_entry_contents) X(free_principal) \
    X(free_unparsed_name) X(get_credentials) X(get_default_realm) X(get_error_message) X(get_init_creds_keytab) \
    X(init_context) X(kt_add_entry) X(kt_close) X(kt_default) X(kt_end_seq_get) X(kt_next_entry) X(kt_resolve) \
    X(kt_start_seq_get) X(marshal_credentials) X(parse_name) X(principal_compare) X(set_error_message) \
    X(sname_to_principal) X(unmarshal_credentials) X(unparse_name)
#define GSS_FUNCTIONS(X) \
    X(accept_sec_context) X(acquire_cred_from) X(delete_sec_context) X(display_name) X(display_status) \
    X(import_name) X(init_sec_context) X(release_buffer) X(release_cred) X(release_name) X(unwrap) X(wrap)
#define KRB5_MEMBER(name) LIBRARY_FUNCTION(krb5, name);
#define GSS_MEMBER(name) LIBRARY_FUNCTION(gss, name);
#define KRB5_SYMBOL(name) LIBRARY_SYMBOL(krb5, name),
#define GSS_SYMBOL(name) LIBRARY_SYMBOL(gss, name),
static struct { KRB5_FUNCTIONS(KRB5_MEMBER) } krb5;
static struct { GSS_FUNCTIONS(GSS_MEMBER) } gss;
// clang-format on

static struct {
    pthread_once_t once;
    int err;               // of loading
    struct errmsg why;     // of `err`
    char replay_cache[48]; // its name
} library = {.once = PTHREAD_ONCE_INIT};

// RFC 1964, sections 1 and 2.1.1.
static char mechanism_oid[] = "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02";
static char name_type_oid[] = "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01";
static gss_OID_desc mechanism = {sizeof mechanism_oid - 1, mechanism_oid};
static gss_OID_desc name_type = {sizeof name_type_oid - 1, name_type_oid};

struct kerberos_context {
    gss_ctx_id_t id;
    gss_cred_id_t credential;
    gss_name_t name; // of the server, on the client's side
};

// ---- loading and errors

// The replay cache is a file in memory, so that a node needs no writable directory for it.
static void load(void)
{
    const struct library_symbol symbols[] = {KRB5_FUNCTIONS(KRB5_SYMBOL) GSS_FUNCTIONS(GSS_SYMBOL){0}};
    library.err = library_load("libgssapi_krb5.so.2", "libgssapi-krb5-2", symbols, &library.why);
    if (library.err == 0)
        library.err = krb5_conf_prepare(&library.why);
    int fd = memfd_create("kerberos-replays", MFD_CLOEXEC);
    (void)snprintf(library.replay_cache, sizeof library.replay_cache, "file2:/proc/self/fd/%d", fd);
    if (access(strchr(library.replay_cache, '/'), W_OK) != 0)
        (void)snprintf(library.replay_cache, sizeof library.replay_cache, "dfl:");
}

static int krb5_failure(krb5_context k, krb5_error_code code, struct errmsg *msg)
{
    const char *text = krb5.get_error_message(k, code);
    int err = err_set(msg, ERR_LOGIN, "%s", text);
    krb5.free_error_message(k, text);
    return err;
}

static int open_context(krb5_context *k, struct errmsg *msg)
{
    krb5_error_code code = krb5.init_context(k);
    if (code == 0)
        return 0;
    (void)krb5_failure(NULL, code, msg);
    err_prefix(msg, "krb5.conf");
    return ERR_LOGIN;
}

static struct slice take_buffer(gss_buffer_desc *buffer, struct arena *arena) // NUL-terminated
{
    OM_uint32 minor;
    uint8_t *copy = arena_zalloc(arena, buffer->length + 1);
    struct slice taken = slice_of(copy, buffer->length);
    if (buffer->length > 0)
        memcpy(copy, buffer->value, buffer->length);
    (void)gss.release_buffer(&minor, buffer);
    return taken;
}

static gss_buffer_desc buffer_of(struct slice bytes, struct arena *arena)
{
    return (gss_buffer_desc){bytes.len, bytes.len > 0 ? arena_dup(arena, bytes.data, bytes.len) : NULL};
}

static int gss_failure(OM_uint32 major, OM_uint32 minor, struct arena *arena, struct errmsg *msg)
{
    OM_uint32 ignored, more = 0;
    gss_buffer_desc text = {0};
    bool specific = GSS_ROUTINE_ERROR(major) == GSS_S_FAILURE || GSS_ROUTINE_ERROR(major) == GSS_S_NO_CRED;
    (void)gss.display_status(&ignored, specific ? minor : major, specific ? GSS_C_MECH_CODE : GSS_C_GSS_CODE,
                             GSS_C_NO_OID, &more, &text);
    return err_set(msg, ERR_LOGIN, "%s", (const char *)take_buffer(&text, arena).data);
}

// ---- keytabs and names

static krb5_error_code open_keytab(krb5_context k, const struct kerberos_login *login, krb5_keytab *out)
{
    if (!login->keytab)
        return krb5.kt_default(k, out);
    char name[sizeof "FILE:" + PATH_MAX];
    (void)snprintf(name, sizeof name, "FILE:%s", login->keytab);
    return krb5.kt_resolve(k, name, out);
}

static void list_name(krb5_context k, krb5_principal principal, struct strbuf *names)
{
    char *name;
    if (names->len >= ERRMSG_BYTES || krb5.unparse_name(k, principal, &name) != 0)
        return;
    if (!strstr(strbuf_text(names), name))
        strbuf_printf(names, "%s%s", names->len > 0 ? ", " : "", name);
    krb5.free_unparsed_name(k, name);
}

// Adds the principal's keys to `copy`, unless that is NULL.
static int search_keytab(krb5_context k, krb5_keytab keytab, krb5_principal wanted, krb5_keytab copy,
                         struct errmsg *msg)
{
    krb5_kt_cursor cursor;
    krb5_error_code code = krb5.kt_start_seq_get(k, keytab, &cursor);
    if (code != 0)
        return krb5_failure(k, code, msg);
    struct strbuf names = {0};
    bool found = false;
    for (krb5_keytab_entry entry; code == 0 && krb5.kt_next_entry(k, keytab, &entry, &cursor) == 0;) {
        if (krb5.principal_compare(k, entry.principal, wanted)) {
            found = true;
            code = copy ? krb5.kt_add_entry(k, copy, &entry) : 0;
        } else {
            list_name(k, entry.principal, &names);
        }
        (void)krb5.free_keytab_entry_contents(k, &entry);
    }
    (void)krb5.kt_end_seq_get(k, keytab, &cursor);
    int err = code ? krb5_failure(k, code, msg) : 0;
    if (!found)
        err = err_set(msg, ERR_LOGIN, "it has no key for that principal%s%s",
                      names.len > 0 ? ", only for " : "", strbuf_text(&names));
    strbuf_fini(&names);
    return err;
}

static int find_keys(krb5_context k, const struct kerberos_login *login, krb5_keytab copy, struct errmsg *msg)
{
    krb5_principal principal = NULL;
    krb5_keytab keytab = NULL;
    krb5_error_code code = krb5.parse_name(k, login->principal, &principal);
    code = code ? code : open_keytab(k, login, &keytab);
    int err = code ? krb5_failure(k, code, msg) : search_keytab(k, keytab, principal, copy, msg);
    if (err != 0)
        err_prefix(msg, "principal %s with keytab %s", login->principal,
                   login->keytab ? login->keytab : "(default)");
    if (keytab)
        (void)krb5.kt_close(k, keytab);
    krb5.free_principal(k, principal);
    return err;
}

static int check(const struct kerberos_login *login, struct errmsg *msg)
{
    (void)pthread_once(&library.once, load);
    if (library.err != 0)
        return err_set(msg, library.err, "%s", library.why.text);
    krb5_context k;
    if (open_context(&k, msg) != 0)
        return ERR_INVALID;
    int err = login->use_keytab ? find_keys(k, login, NULL, msg) : 0;
    krb5.free_context(k);
    return err ? ERR_INVALID : 0;
}

static const char *default_realm(struct arena *arena)
{
    krb5_context k;
    char *realm = NULL;
    if (krb5.init_context(&k) != 0)
        return "";
    const char *copy = krb5.get_default_realm(k, &realm) == 0 ? arena_printf(arena, "%s", realm) : "";
    krb5.free_default_realm(k, realm);
    krb5.free_context(k);
    return copy;
}

static int map(const char *text, const char *principal, struct arena *arena, struct slice *user,
               struct errmsg *msg)
{
    struct mapping_rules *rules;
    int err = mapping_rules_parse_kerberos(text, &rules, msg);
    if (err != 0)
        return err;
    struct strbuf name = {0};
    if (mapping_rules_apply_kerberos(rules, principal, default_realm(arena), &name) &&
        name.len <= USER_BYTES_MAX)
        *user = arena_dup_slice(arena, strbuf_slice(&name));
    else
        err = err_set(msg, ERR_LOGIN, "sasl.kerberos.principal.to.local.rules gives no user name for %s",
                      principal);
    strbuf_fini(&name);
    mapping_rules_free(rules);
    return err;
}

// ---- tickets

// On failure *out may be set too. It must be destroyed.
static krb5_error_code cache_of(krb5_context k, krb5_creds *ticket, krb5_ccache *out)
{
    krb5_error_code code = krb5.cc_new_unique(k, "MEMORY", NULL, out);
    code = code ? code : krb5.cc_initialize(k, *out, ticket->client);
    return code ? code : krb5.cc_store_cred(k, *out, ticket);
}

// Gives a cache with a ticket-granting ticket. On failure *out may be set too. It must be destroyed.
static krb5_error_code log_in(krb5_context k, const struct kerberos_login *login, krb5_principal client,
                              krb5_ccache *out)
{
    krb5_keytab keytab;
    krb5_error_code code = open_keytab(k, login, &keytab);
    if (code != 0)
        return code;
    krb5_creds granting = {0};
    code = krb5.get_init_creds_keytab(k, &granting, client, keytab, 0, NULL, NULL);
    code = code ? code : cache_of(k, &granting, out);
    krb5.free_cred_contents(k, &granting);
    (void)krb5.kt_close(k, keytab);
    return code;
}

// Opens a cache, or the default one for NULL, if it is that of `client`. Any user will do for NULL.
static krb5_error_code open_cache(krb5_context k, const char *name, krb5_principal client, krb5_ccache *out)
{
    krb5_ccache cache = NULL;
    krb5_principal owner = NULL;
    krb5_error_code code = name ? krb5.cc_resolve(k, name, &cache) : krb5.cc_default(k, &cache);
    code = code ? code : krb5.cc_get_principal(k, cache, &owner);
    if (code == 0 && client && !krb5.principal_compare(k, owner, client)) {
        struct strbuf text = {0};
        list_name(k, owner, &text);
        code = KRB5_PRINC_NOMATCH;
        krb5.set_error_message(k, code, "it holds the tickets of %s", strbuf_text(&text));
        strbuf_fini(&text);
    }
    krb5.free_principal(k, owner);
    if (code == 0)
        *out = cache;
    else if (cache)
        (void)krb5.cc_close(k, cache);
    return code;
}

// Besides the default cache, a collection may have one for the client. Java knows no default_ccache_name, and
// looks in /tmp. The error is that of the default cache.
static krb5_error_code find_cache(krb5_context k, const struct kerberos_login *login, krb5_principal client,
                                  krb5_ccache *out)
{
    if (login->cache)
        return open_cache(k, login->cache, client, out);
    char of_java[64];
    (void)snprintf(of_java, sizeof of_java, "FILE:/tmp/krb5cc_%u", getuid());
    if (open_cache(k, NULL, client, out) == 0 || (client && krb5.cc_cache_match(k, client, out) == 0) ||
        (!getenv("KRB5CCNAME") && open_cache(k, of_java, client, out) == 0))
        return 0;
    return open_cache(k, NULL, client, out);
}

// The principals that a host's service may have, in the order in which the KDC is asked.
enum service_name {
    HOST_AS_GIVEN,    // as Java takes it
    HOST_RESOLVED,    // as krb5.conf says
    IN_DEFAULT_REALM, // where Java looks for a host that [domain_realm] does not list
    SERVICE_NAMES
};

static krb5_error_code name_service(krb5_context k, const struct kerberos_login *login, const char *host,
                                    enum service_name form, krb5_principal *out)
{
    if (login->server)
        return krb5.parse_name(k, login->server, out);
    if (form != IN_DEFAULT_REALM)
        return krb5.sname_to_principal(k, host, login->service,
                                       form == HOST_AS_GIVEN ? KRB5_NT_UNKNOWN : KRB5_NT_SRV_HST, out);
    struct strbuf name = {0};
    strbuf_printf(&name, "%s/%s", login->service, host);
    krb5_error_code code = krb5.parse_name(k, strbuf_text(&name), out);
    strbuf_fini(&name);
    return code == KRB5_CONFIG_NODEFREALM ? KRB5KDC_ERR_S_PRINCIPAL_UNKNOWN : code;
}

static krb5_error_code ask_for(krb5_context k, krb5_ccache cache, const struct kerberos_login *login,
                               const char *host, krb5_creds **out)
{
    krb5_creds wanted = {0};
    krb5_error_code code = krb5.cc_get_principal(k, cache, &wanted.client);
    if (code != 0)
        return code;
    code = KRB5KDC_ERR_S_PRINCIPAL_UNKNOWN;
    for (enum service_name form = 0; form < SERVICE_NAMES && code == KRB5KDC_ERR_S_PRINCIPAL_UNKNOWN;
         form++) {
        wanted.server = NULL;
        code = name_service(k, login, host, form, &wanted.server);
        code = code ? code : krb5.get_credentials(k, 0, cache, &wanted, out);
        krb5.free_principal(k, wanted.server);
    }
    krb5.free_principal(k, wanted.client);
    return code;
}

static int get_ticket(krb5_context k, const struct kerberos_login *login, bool by_keytab, const char *host,
                      krb5_creds **out, struct errmsg *msg)
{
    krb5_principal client = NULL;
    krb5_ccache cache = NULL;
    krb5_error_code code = login->principal ? krb5.parse_name(k, login->principal, &client) : 0;
    if (code == 0)
        code = by_keytab ? log_in(k, login, client, &cache) : find_cache(k, login, client, &cache);
    if (code == 0)
        code = ask_for(k, cache, login, host, out);
    int err = code ? krb5_failure(k, code, msg) : 0;
    if (err != 0 && !by_keytab)
        err_prefix(msg, "the cache that 'kinit%s%s' fills", login->principal ? " " : "",
                   login->principal ? login->principal : "");
    if (cache)
        (void)(by_keytab ? krb5.cc_destroy : krb5.cc_close)(k, cache);
    krb5.free_principal(k, client);
    return err;
}

// A login with a keytab has a principal, so both ways lead to the same user.
static int get_ticket_either_way(krb5_context k, const struct kerberos_login *login, const char *host,
                                 krb5_creds **out, struct errmsg *msg)
{
    if (!login->use_keytab || !login->use_cache)
        return get_ticket(k, login, login->use_keytab, host, out, msg);
    struct errmsg of_keytab = {""}, of_cache = {""};
    if (get_ticket(k, login, true, host, out, &of_keytab) == 0 ||
        get_ticket(k, login, false, host, out, &of_cache) == 0)
        return 0;
    return err_set(msg, ERR_LOGIN, "%s; %s", of_keytab.text, of_cache.text);
}

static int fetch_ticket(const struct kerberos_login *login, const char *host, struct arena *arena,
                        struct slice *ticket, time_ms *expires, struct errmsg *msg)
{
    krb5_context k;
    int err = open_context(&k, msg);
    if (err != 0)
        return err;
    krb5_creds *got = NULL;
    krb5_data *bytes = NULL;
    err = get_ticket_either_way(k, login, host, &got, msg);
    krb5_error_code code = err ? 0 : krb5.marshal_credentials(k, got, &bytes);
    err = code ? krb5_failure(k, code, msg) : err;
    if (err == 0) {
        *ticket = arena_dup_slice(arena, slice_of(bytes->data, bytes->length));
        *expires = (time_ms)(uint32_t)got->times.endtime * 1000;
    } else {
        err_prefix(msg, "no Kerberos ticket for %s/%s", login->service, host);
    }
    krb5.free_data(k, bytes);
    krb5.free_creds(k, got);
    krb5.free_context(k);
    return err;
}

// ---- the exchange

static OM_uint32 import_name(OM_uint32 *minor, const char *name, struct arena *arena, gss_name_t *out)
{
    gss_buffer_desc text = buffer_of(slice_str(name), arena);
    return gss.import_name(minor, &text, &name_type, out);
}

static int step_client(struct kerberos_context *c, struct slice in, struct arena *arena, struct slice *out,
                       struct errmsg *msg)
{
    OM_uint32 minor, expected = c->id ? GSS_S_COMPLETE : GSS_S_CONTINUE_NEEDED;
    gss_buffer_desc input = buffer_of(in, arena), output = {0};
    OM_uint32 major = gss.init_sec_context(&minor, c->credential, &c->id, c->name, &mechanism,
                                           GSS_C_MUTUAL_FLAG | GSS_C_INTEG_FLAG, 0, NULL, &input, NULL,
                                           &output, NULL, NULL);
    *out = take_buffer(&output, arena);
    return major == expected ? 0 : gss_failure(major, minor, arena, msg);
}

static int present_ticket(struct kerberos_context *c, const char *cache, const char *server,
                          struct arena *arena, struct slice *out, struct errmsg *msg)
{
    // An empty keytab keeps the library from logging in by itself.
    gss_key_value_element_desc places[] = {{"ccache", arena_printf(arena, "MEMORY:%s", cache)},
                                           {"client_keytab", "FILE:/dev/null"}};
    OM_uint32 minor, major = import_name(&minor, server, arena, &c->name);
    if (major == GSS_S_COMPLETE)
        major = gss.acquire_cred_from(&minor, GSS_C_NO_NAME, GSS_C_INDEFINITE,
                                      &(gss_OID_set_desc){1, &mechanism}, GSS_C_INITIATE,
                                      &(gss_key_value_set_desc){2, places}, &c->credential, NULL, NULL);
    return major == GSS_S_COMPLETE ? step_client(c, SLICE_NULL, arena, out, msg)
                                   : gss_failure(major, minor, arena, msg);
}

static int initiate(struct kerberos_context **context, struct slice in, struct arena *arena,
                    struct slice *out, struct errmsg *msg)
{
    if (*context)
        return step_client(*context, in, arena, out, msg);
    krb5_context k;
    int err = open_context(&k, msg);
    if (err != 0)
        return err;
    *context = mem_zalloc(sizeof **context);
    krb5_data bytes = {.length = (unsigned)in.len, .data = arena_dup(arena, in.data, in.len)};
    krb5_creds *ticket = NULL;
    krb5_ccache cache = NULL;
    char *server = NULL;
    krb5_error_code code = krb5.unmarshal_credentials(k, &bytes, &ticket);
    code = code ? code : cache_of(k, ticket, &cache);
    code = code ? code : krb5.unparse_name(k, ticket->server, &server);
    err = code ? krb5_failure(k, code, msg)
               : present_ticket(*context, krb5.cc_get_name(k, cache), server, arena, out, msg);
    if (cache)
        (void)krb5.cc_destroy(k, cache);
    krb5.free_unparsed_name(k, server);
    krb5.free_creds(k, ticket);
    krb5.free_context(k);
    return err;
}

static int acquire_keytab(struct kerberos_context *c, const char *keytab, struct arena *arena,
                          struct errmsg *msg)
{
    gss_key_value_element_desc places[] = {{"rcache", library.replay_cache}, {"keytab", keytab}};
    OM_uint32 minor = 0;
    OM_uint32 major =
        gss.acquire_cred_from(&minor, GSS_C_NO_NAME, GSS_C_INDEFINITE, &(gss_OID_set_desc){1, &mechanism},
                              GSS_C_ACCEPT, &(gss_key_value_set_desc){2, places}, &c->credential, NULL, NULL);
    return major == GSS_S_COMPLETE ? 0 : gss_failure(major, minor, arena, msg);
}

// An acceptor with a name demands the key version that the ticket states. Java does not, and keytabs that
// were made from a password seldom have it. One without a name tries every key, so it gets a keytab in memory
// that has only those of the principal. That keytab lasts as long as the credential.
static int acquire_own_keys(struct kerberos_context *c, const struct kerberos_login *login,
                            struct arena *arena, struct errmsg *msg)
{
    krb5_context k;
    int err = open_context(&k, msg);
    if (err != 0)
        return err;
    const char *name = arena_printf(arena, "MEMORY:acceptor-%p", (void *)c);
    krb5_keytab keys = NULL;
    krb5_error_code code = krb5.kt_resolve(k, name, &keys);
    err = code ? krb5_failure(k, code, msg) : find_keys(k, login, keys, msg);
    err = err ? err : acquire_keytab(c, name, arena, msg);
    if (keys)
        (void)krb5.kt_close(k, keys);
    krb5.free_context(k);
    return err;
}

static int accept_client(const struct kerberos_login *login, struct kerberos_context **context,
                         struct slice in, struct arena *arena, struct slice *out, const char **client,
                         struct errmsg *msg)
{
    struct kerberos_context *c = *context = mem_zalloc(sizeof *c);
    *out = SLICE_LIT("");
    *client = "";
    int err = acquire_own_keys(c, login, arena, msg);
    if (err != 0)
        return err;
    gss_buffer_desc input = buffer_of(in, arena), output = {0}, text = {0};
    gss_name_t name = GSS_C_NO_NAME;
    OM_uint32 ignored, minor;
    OM_uint32 major = gss.accept_sec_context(&minor, &c->id, c->credential, &input, NULL, &name, NULL,
                                             &output, NULL, NULL, NULL);
    if (major == GSS_S_COMPLETE)
        major = gss.display_name(&minor, name, &text, NULL);
    err = major == GSS_S_COMPLETE ? 0 : gss_failure(major, minor, arena, msg);
    (void)gss.release_name(&ignored, &name);
    *out = take_buffer(&output, arena);
    struct slice principal = take_buffer(&text, arena);
    *client = (const char *)principal.data;
    if (err == 0 && strlen(*client) != principal.len)
        return err_set(msg, ERR_LOGIN, "the principal contains a zero byte");
    bool passing = minor == (OM_uint32)KRB5KRB_AP_ERR_REPEAT || minor == (OM_uint32)KRB5KRB_AP_ERR_TKT_NYV;
    return err != 0 && passing ? ERR_AGAIN : err;
}

static struct slice wrap(struct kerberos_context *c, struct slice in, struct arena *arena)
{
    OM_uint32 minor;
    gss_buffer_desc input = buffer_of(in, arena), output = {0};
    OM_uint32 major = gss.wrap(&minor, c->id, 0, GSS_C_QOP_DEFAULT, &input, NULL, &output);
    struct slice out = take_buffer(&output, arena);
    return GSS_ERROR(major) ? SLICE_NULL : out;
}

static struct slice unwrap(struct kerberos_context *c, struct slice in, struct arena *arena)
{
    OM_uint32 minor;
    gss_buffer_desc input = buffer_of(in, arena), output = {0};
    OM_uint32 major = gss.unwrap(&minor, c->id, &input, &output, NULL, NULL);
    struct slice out = take_buffer(&output, arena);
    return GSS_ERROR(major) ? SLICE_NULL : out;
}

static void release(struct kerberos_context *c)
{
    OM_uint32 minor;
    (void)gss.delete_sec_context(&minor, &c->id, GSS_C_NO_BUFFER);
    (void)gss.release_cred(&minor, &c->credential);
    (void)gss.release_name(&minor, &c->name);
    mem_free(c);
}

const struct kerberos_system mit_kerberos = {check,         map,  fetch_ticket, initiate,
                                             accept_client, wrap, unwrap,       release};
