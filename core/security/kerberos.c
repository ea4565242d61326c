// SPDX-License-Identifier: Apache-2.0
// Reads Krb5LoginModule entries, and runs the GSSAPI exchange.
#include "core/security/kerberos.h"

#include <strings.h>

#include "core/security/scan.h"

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

int kerberos_login_read(const struct sasl_config *c, struct kerberos_login *out, struct errmsg *msg)
{
    *out = (struct kerberos_login){.principal = jaas_option(c->jaas, "principal"),
                                   .keytab = jaas_option(c->jaas, "keyTab"),
                                   .cache = jaas_option(c->jaas, "ticketCache")};
    out->use_keytab = out->keytab ? !option_is(c, "useKeyTab", "false") : option_is(c, "useKeyTab", "true");
    if (out->use_keytab ? !out->principal : !option_is(c, "useTicketCache", "true"))
        return sasl_config_lacks(c, "a keytab and a principal", KEYTAB_OPTIONS, msg);
    int err = read_service(c, out, msg);
    return err ? err : c->system->kerberos->check(out, msg);
}

int kerberos_acceptor_init(struct kerberos_acceptor *a, const struct sasl_config *c, struct errmsg *msg)
{
    int err = kerberos_login_read(c, &a->login, msg);
    if (err != 0)
        return err;
    if (!a->login.use_keytab)
        return sasl_config_lacks(c, "a keytab to accept logins", KEYTAB_OPTIONS, msg);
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

// `rest` takes what follows the layers.
static int read_layers(struct kerberos_exchange *x, struct slice message, struct arena *arena,
                       struct slice *rest, struct errmsg *msg)
{
    *rest = x->system->unwrap(x->context, message, arena);
    if (rest->len < NO_SECURITY_LAYER.len)
        return err_set(msg, ERR_LOGIN, "a message is malformed or wrongly signed");
    if (!(scan_bytes(rest, NO_SECURITY_LAYER.len).data[0] & 1))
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
    struct slice authzid;
    int err = read_layers(x, message, arena, &authzid, msg);
    if (err != 0)
        return err;
    if (authzid.len > 0 && !slice_equal_str(authzid, x->principal) && !slice_equal(authzid, x->user))
        return err_set(msg, ERR_LOGIN, "the authorization id differs from the principal");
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
    struct slice rest;
    int err = read_layers(x, message, arena, &rest, msg);
    return err ? err : decline_layers(x, arena, reply, msg);
}
