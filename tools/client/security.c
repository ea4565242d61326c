// SPDX-License-Identifier: Apache-2.0
// The security settings of the blocking client, from client properties or from a node's configuration.
#include "core/config/check.h"
#include "net/tls/context.h"
#include "tools/client/kclient.h"

static int load_stores(struct kclient_security *s, bool own_listener, struct errmsg *err)
{
    if (!tls_is_used(s->protocol))
        return 0;
    struct tls_settings settings;
    tls_settings_init(&settings, &(struct tls_use){s->values, s->listener, s->protocol, .dials = true}, NULL);
    if (own_listener) {
        settings.check_host = false; // certificates seldom name the address that a listener binds
        if (settings.client_auth == TLS_AUTH_NONE)
            settings.keys = (struct tls_store){0}; // the node may be refusing the file that is there now
    }
    int rc = tls_settings_read_stores(&settings, err);
    rc = rc ? rc : tls_context_create(&settings, &s->tls, err);
    tls_settings_fini(&settings);
    return rc;
}

static int load(struct kclient_security *s, bool own_listener, struct settings_review *review,
                struct errmsg *err)
{
    int rc = kclient_identity_open(s, own_listener, review, err);
    rc = rc ? rc : load_stores(s, own_listener, err);
    if (rc)
        kclient_identity_close(s);
    return rc;
}

int kclient_security_of_client(struct kclient_security *s, const struct config_values *values,
                               struct settings_review *review, struct errmsg *err)
{
    *s = (struct kclient_security){.values = values};
    struct slice name = config_trim(config_values_get(values, "security.protocol"));
    if (!slice_is_null(name) && !security_protocol_parse(name, &s->protocol))
        return err_set(err, ERR_INVALID,
                       "security.protocol must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
    return load(s, false, review, err);
}

int kclient_security_of_node(struct kclient_security *s, const struct server_config *config,
                             const struct config_endpoint *own, struct errmsg *err)
{
    *s = (struct kclient_security){.protocol = own ? own->security : config->controller_security,
                                   .values = &config->values,
                                   .listener = own ? (const char *)own->name.data
                                                   : config->controller_listener_names[0]};
    return load(s, own != NULL, NULL, err);
}

int kclient_security_of_peer(struct kclient_security *s, const struct server_config *config,
                             const struct config_endpoint *listener, struct errmsg *err)
{
    *s = (struct kclient_security){.protocol = listener->security,
                                   .values = &config->values,
                                   .listener = (const char *)listener->name.data};
    return load(s, false, NULL, err);
}

void kclient_security_fini(struct kclient_security *s)
{
    kclient_identity_close(s);
    tls_context_unref(s->tls);
}
