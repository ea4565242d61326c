// SPDX-License-Identifier: Apache-2.0
// Reads Krb5LoginModule entries, and runs the GSSAPI exchange.
#include "core/security/kerberos.h"

#include <strings.h>

#include "core/security/audit.h"

#define NO_SECURITY_LAYER SLICE_LIT("\1\0\0\0") // a bit for each layer, then the size of their buffer
#define KEYTAB_OPTIONS "useKeyTab=true keyTab=\"FILE\" principal=\"NAME@REALM\""

static bool option_is(const struct sasl_config *c, const char *key, const char *value)
{
    const char *text = jaas_option(c->jaas, key);
    return text && strcasecmp(text, value) == 0;
}

// Without a setting, a node expects the others to be named like itself.
static int read_service(const struct sasl_config *c, struct kerberos_login *login, struct errmsg *msg)
{
    const char *in_entry = jaas_option(c->jaas, "serviceName");
    const char *in_key = sasl_config_text(c, "sasl.kerberos.service.name");
    if (in_entry && in_key && strcmp(in_entry, in_key) != 0)
        return err_set(msg, ERR_INVALID,
                       "the JAAS option serviceName is %s, but sasl.kerberos.service.name is %s: remove one",
                       in_entry, in_key);
    login->service = in_entry ? in_entry : in_key;
    if (!login->service && c->listener && login->principal)
        login->service =
            arena_printf(c->arena, "%.*s", (int)strcspn(login->principal, "/@"), login->principal);
    if (!login->service)
        login->service = "kafka";
    return 0;
}

// Takes the first principal that is named, and warns of the others.
static const char *read_principal(const struct sasl_config *c)
{
    struct slice property = c->system->property(SLICE_LIT("sun.security.krb5.principal"));
    const struct {
        const char *setting, *name;
    } sources[] = {
        {"the JAAS option principal", jaas_option(c->jaas, "principal")},
        {"sasl.kerberos.principal", c->listener ? NULL : sasl_config_text(c, "sasl.kerberos.principal")},
        {"-Dsun.security.krb5.principal",
         property.len > 0 ? arena_printf(c->arena, SLICE_FMT, SLICE_ARG(property)) : NULL}};
    const char *principal = NULL;
    for (size_t i = 0; i < sizeof sources / sizeof *sources; i++) {
        principal = principal ? principal : sources[i].name;
        if (sources[i].name && strcmp(sources[i].name, principal) != 0)
            settings_review_warn(c->review, "%s has no effect: the login is that of %s", sources[i].setting,
                                 AUDIT_TEXT(slice_str(principal)));
    }
    return principal;
}

// Java drops these types from a name, in any case.
static const char *without_file_type(const char *name)
{
    static const char *const types[] = {"FILE:", "WRFILE:", "ANY:FILE:", "SRVTAB:"};
    for (size_t i = 0; name && i < sizeof types / sizeof *types; i++)
        if (strncasecmp(name, types[i], strlen(types[i])) == 0)
            return name + strlen(types[i]);
    return name;
}

// Where no keytab is named, Java also looks in the home directory.
static int check_keytab(const struct sasl_config *c, struct kerberos_login *login, struct errmsg *msg)
{
    int err = c->system->kerberos->check(login, msg);
    if (err != ERR_INVALID || login->keytab)
        return err;
    struct kerberos_login at_home = *login;
    struct slice home = c->system->property(SLICE_LIT("user.home"));
    at_home.keytab = arena_printf(c->arena, SLICE_FMT "/krb5.keytab", SLICE_ARG(home));
    if (c->system->kerberos->check(&at_home, NULL) != 0)
        return err;
    *login = at_home;
    return 0;
}

// As in Java, a login that may use the ticket cache needs no keytab.
static int check_login(const struct sasl_config *c, struct kerberos_login *login, struct errmsg *msg)
{
    struct errmsg why = {""};
    if (!login->use_cache)
        return check_keytab(c, login, msg);
    int err = c->system->kerberos->check(&(struct kerberos_login){.use_cache = true}, msg);
    if (err != 0 || !login->use_keytab || check_keytab(c, login, &why) == 0)
        return err;
    if (login->keytab) // it may appear later, so it stays in use
        settings_review_warn(c->review, "%s, so the login needs the tickets from kinit", why.text);
    else
        login->use_keytab = false;
    return 0;
}

static int read_login(const struct sasl_config *c, struct kerberos_login *out, struct errmsg *msg)
{
    *out = (struct kerberos_login){.principal = read_principal(c),
                                   .use_cache = option_is(c, "useTicketCache", "true"),
                                   .keytab = without_file_type(jaas_option(c->jaas, "keyTab")),
                                   .cache = without_file_type(jaas_option(c->jaas, "ticketCache"))};
    out->use_keytab = out->principal &&
                      (out->keytab ? !option_is(c, "useKeyTab", "false") : option_is(c, "useKeyTab", "true"));
    if (!out->use_keytab && !out->use_cache)
        return sasl_config_lacks(c, "a keytab and a principal", KEYTAB_OPTIONS, msg);
    if (out->keytab && !out->use_keytab)
        settings_review_warn(c->review, "the JAAS option keyTab has no effect without useKeyTab=true and a "
                                        "principal, so the login uses the tickets from kinit");
    if (out->cache && !out->use_cache)
        settings_review_warn(c->review,
                             "the JAAS option ticketCache has no effect without useTicketCache=true");
    return read_service(c, out, msg);
}

int kerberos_login_read(const struct sasl_config *c, struct kerberos_login *out, struct errmsg *msg)
{
    int err = read_login(c, out, msg);
    return err ? err : check_login(c, out, msg);
}

int kerberos_acceptor_init(struct kerberos_acceptor *a, const struct sasl_config *c, struct errmsg *msg)
{
    int err = read_login(c, &a->login, msg);
    if (err == 0 && !a->login.use_keytab)
        err = sasl_config_lacks(c, "a keytab to accept logins", KEYTAB_OPTIONS, msg);
    err = err ? err : check_keytab(c, &a->login, msg);
    if (err != 0)
        return err;
    a->system = c->system->kerberos;
    a->rules = sasl_config_text(c, "sasl.kerberos.principal.to.local.rules");
    if (!a->rules)
        return err_set(msg, ERR_INVALID, "sasl.kerberos.principal.to.local.rules is empty: remove the key");
    struct errmsg why = {""};
    err = a->system->map(a->rules, a->login.principal, c->arena, &a->own_user, &why);
    return err == ERR_INVALID ? err_set(msg, err, "%s", why.text) : 0;
}

void kerberos_exchange_fini(struct kerberos_exchange *x)
{
    if (x->context)
        x->system->release(x->context);
    x->context = NULL;
}

static int decline_layers(struct kerberos_exchange *x, struct arena *arena, struct slice *reply,
                          struct errmsg *msg)
{
    *reply = x->system->wrap(x->context, NO_SECURITY_LAYER, arena);
    return slice_is_null(*reply) ? err_set(msg, ERR_LOGIN, "a message could not be signed") : 0;
}

// A client's authorization id follows the layers. As in Kafka it does not count: the ticket names the user,
// and some clients send the server's name there.
static int read_layers(struct kerberos_exchange *x, struct slice message, struct arena *arena,
                       struct errmsg *msg)
{
    struct slice layers = x->system->unwrap(x->context, message, arena);
    if (layers.len < NO_SECURITY_LAYER.len)
        return err_set(msg, ERR_LOGIN, "a message is malformed or wrongly signed");
    if (!(layers.data[0] & 1))
        return err_set(msg, ERR_LOGIN, "the peer demands a SASL security layer; use SASL_SSL instead");
    return 0;
}

int kerberos_server_step(struct kerberos_exchange *x, const struct kerberos_acceptor *a, struct slice message,
                         struct arena *arena, struct slice *reply, struct errmsg *msg)
{
    if (x->stage == KERBEROS_NEW) {
        x->system = a->system;
        x->stage = KERBEROS_PROVING;
        int err = a->system->accept(&a->login, &x->context, message, arena, reply, &x->principal, msg);
        err = err ? err : a->system->map(a->rules, x->principal, arena, &x->user, msg);
        if (err != 0 || reply->len > 0)
            return err;
    }
    if (x->stage == KERBEROS_PROVING) {
        x->stage = KERBEROS_NEGOTIATING;
        return decline_layers(x, arena, reply, msg);
    }
    int err = read_layers(x, message, arena, msg);
    if (err != 0)
        return err;
    x->stage = KERBEROS_DONE;
    *reply = SLICE_LIT("");
    return 0;
}

int kerberos_client_step(struct kerberos_exchange *x, const struct kerberos_system *system,
                         struct slice message, struct arena *arena, struct slice *reply, struct errmsg *msg)
{
    x->system = system;
    if (x->stage++ < KERBEROS_NEGOTIATING)
        return system->initiate(&x->context, message, arena, reply, msg);
    int err = read_layers(x, message, arena, msg);
    return err ? err : decline_layers(x, arena, reply, msg);
}
