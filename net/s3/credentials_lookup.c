// SPDX-License-Identifier: Apache-2.0
// Temporary credentials from the network: STS for a web identity, a container's agent, or IMDSv2. Only
// kraft.store.credentials.lookup turns these on.
#include "core/base/url.h"
#include "core/config/check.h"
#include "net/s3/credentials.h"
#include "net/s3/xml.h"

#define RESPONSE_BYTES_MAX ((size_t)64 << 10)
#define TIMEOUT_MS_MAX 5000u
#define CONTAINER_ENDPOINT "http://169.254.170.2"
#define INSTANCE_ENDPOINT "http://169.254.169.254"

struct lookup {
    const struct store_config *config;
    struct http_cancel cancel;
    struct http_session *session;
    struct arena arena;
    struct strbuf text; // the last response
    struct errmsg *msg;
};

static int read_form(const void *body, uint64_t pos, void *buf, size_t len)
{
    memcpy(buf, (const char *)body + pos, len);
    return 0;
}

// STS answers with 400 if it is overloaded, or cannot reach the issuer of the token.
static bool may_pass(long status, const char *code)
{
    return status == 408 || status == 429 || status / 100 == 5 ||
           strcmp(code, "IDPCommunicationError") == 0 ||
           strncmp(code, "Throttling", strlen("Throttling")) == 0 ||
           strcmp(code, "RequestLimitExceeded") == 0;
}

// `header` and `form` may be NULL. ERR_AGAIN: the failure may pass.
static int ask(struct lookup *l, const char *method, const char *url, const char *header, const char *form)
{
    uint32_t timeout_ms = l->config->timeout_ms;
    struct http_request request = {.method = method,
                                   .url = url,
                                   .headers = {header},
                                   .body = form,
                                   .body_len = form ? strlen(form) : 0,
                                   .read_body = read_form,
                                   .ca_file = l->config->lookup_endpoint ? l->config->ca_file : NULL,
                                   .direct = l->config->lookup != LOOKUP_WEB_IDENTITY,
                                   .stall_ms = timeout_ms < TIMEOUT_MS_MAX ? timeout_ms : TIMEOUT_MS_MAX,
                                   .cancel = l->cancel};
    struct http_response response = {.text = &l->text, .bytes_max = RESPONSE_BYTES_MAX};
    int err = http_session_exchange(l->session, &request, &response, l->msg);
    if (err == ERR_REFUSED || err == ERR_RESOLVE || err == ERR_RESET || err == ERR_TIMEOUT)
        err = ERR_AGAIN;
    if (err == 0 && response.status != 200) {
        struct xml_error e;
        xml_read_error(strbuf_slice(&l->text), &e);
        err = err_set(l->msg, may_pass(response.status, e.code) ? ERR_AGAIN : ERR_LOGIN, "HTTP %ld%s%s%s%s",
                      response.status, e.code[0] ? " " : "", e.code, e.message[0] ? ": " : "", e.message);
    }
    if (err != 0)
        err_prefix(l->msg, "%s", url);
    return err;
}

// The first line of l->text, which can go into a header.
static const char *first_line(struct lookup *l)
{
    struct slice text = config_trim(strbuf_slice(&l->text));
    char *line = arena_printf(&l->arena, SLICE_FMT, SLICE_ARG(text));
    line[strcspn(line, "\r\n")] = '\0';
    return line;
}

// Token files are rotated, so each lookup reads them again.
static int read_token(struct lookup *l, const char *path, const char **out)
{
    int err = credentials__read_file(path, &l->text, l->msg);
    *out = first_line(l);
    return err;
}

struct fields {
    struct arena *arena;
    const char *access_key, *secret_key, *token, *expiration; // NULL if missing
};

static int take_fields(struct lookup *l, const struct fields *f, struct credentials *out)
{
    int err = credentials__set(out, slice_str(f->access_key), slice_str(f->secret_key), slice_str(f->token),
                               l->msg);
    if (err == 0)
        err = credentials__set_expiry(out, f->expiration, l->msg);
    if (err != 0)
        err_prefix(l->msg, "the response is unusable");
    return err;
}

static int take_json(struct lookup *l, struct credentials *out)
{
    int err = credentials__from_json(strbuf_slice(&l->text), out, l->msg);
    if (err != 0)
        err_prefix(l->msg, "the response is unusable");
    return err;
}

static void sts_element_cb(void *data, const char *path, const char *text)
{
    struct fields *f = data;
    const char *name = strstr(path, "/Credentials/");
    if (!name)
        return;
    name += strlen("/Credentials/");
    const char *copy = arena_printf(f->arena, "%s", text);
    if (strcmp(name, "AccessKeyId") == 0)
        f->access_key = copy;
    else if (strcmp(name, "SecretAccessKey") == 0)
        f->secret_key = copy;
    else if (strcmp(name, "SessionToken") == 0)
        f->token = copy;
    else if (strcmp(name, "Expiration") == 0)
        f->expiration = copy;
}

static int from_web_identity(struct lookup *l, struct credentials *out)
{
    const struct store_config *c = l->config;
    const char *role = credentials__variable("AWS_ROLE_ARN");
    const char *token_file = credentials__variable("AWS_WEB_IDENTITY_TOKEN_FILE"), *token;
    const char *session_name = credentials__variable("AWS_ROLE_SESSION_NAME");
    if (!role || !token_file)
        return err_set(l->msg, ERR_LOGIN, "AWS_ROLE_ARN and AWS_WEB_IDENTITY_TOKEN_FILE must be set");
    int err = read_token(l, token_file, &token);
    if (err != 0)
        return err;
    struct strbuf form = {0};
    strbuf_add_str(&form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
    url_encode(&form, slice_str(role), "");
    strbuf_add_str(&form, "&RoleSessionName=");
    url_encode(&form, slice_str(session_name ? session_name : "kraft"), "");
    strbuf_add_str(&form, "&WebIdentityToken=");
    url_encode(&form, slice_str(token), "");
    const char *url = c->lookup_endpoint
                          ? c->lookup_endpoint
                          : arena_printf(&l->arena, "https://sts.%s.amazonaws.com%s", c->region,
                                         strncmp(c->region, "cn-", 3) == 0 ? ".cn" : "");
    err = ask(l, "POST", url, "Content-Type: application/x-www-form-urlencoded", form.data);
    strbuf_fini(&form);
    struct fields f = {.arena = &l->arena};
    if (err == 0)
        err = xml_parse(strbuf_slice(&l->text), sts_element_cb, &f, l->msg);
    return err != 0 ? err : take_fields(l, &f, out);
}

static int from_container(struct lookup *l, struct credentials *out)
{
    const char *relative = credentials__variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    const char *endpoint = l->config->lookup_endpoint;
    const char *url = endpoint ? endpoint : credentials__variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
    if (relative && relative[0] == '/')
        url = arena_printf(&l->arena, "%s%s", endpoint ? endpoint : CONTAINER_ENDPOINT, relative);
    if (!url)
        return err_set(
            l->msg, ERR_LOGIN,
            "AWS_CONTAINER_CREDENTIALS_FULL_URI or AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must be set");
    const char *token_file = credentials__variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    const char *token = credentials__variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
    int err = token_file ? read_token(l, token_file, &token) : 0;
    if (err != 0)
        return err;
    const char *header =
        token ? arena_printf(&l->arena, "Authorization: %.*s", (int)strcspn(token, "\r\n"), token) : NULL;
    err = ask(l, "GET", url, header, NULL);
    return err != 0 ? err : take_json(l, out);
}

static int from_instance(struct lookup *l, struct credentials *out)
{
    const char *endpoint = l->config->lookup_endpoint ? l->config->lookup_endpoint : INSTANCE_ENDPOINT;
    int err = ask(l, "PUT", arena_printf(&l->arena, "%s/latest/api/token", endpoint),
                  "X-aws-ec2-metadata-token-ttl-seconds: 60", NULL);
    if (err != 0)
        return err;
    const char *header = arena_printf(&l->arena, "X-aws-ec2-metadata-token: %s", first_line(l));
    struct strbuf url = {0};
    strbuf_printf(&url, "%s/latest/meta-data/iam/security-credentials/", endpoint);
    err = ask(l, "GET", url.data, header, NULL);
    if (err == 0) {
        url_encode(&url, slice_str(first_line(l)), "+=,@"); // the name of the instance's role
        err = ask(l, "GET", url.data, header, NULL);
    }
    strbuf_fini(&url);
    return err != 0 ? err : take_json(l, out);
}

int credentials__lookup(const struct store_config *config, struct http_cancel cancel, struct credentials *out,
                        struct errmsg *msg)
{
    struct lookup l = {.config = config, .cancel = cancel, .msg = msg};
    if (http_session_open(&l.session, msg) != 0)
        return ERR_LOGIN;
    arena_init(&l.arena);
    int err = config->lookup == LOOKUP_WEB_IDENTITY ? from_web_identity(&l, out)
              : config->lookup == LOOKUP_CONTAINER  ? from_container(&l, out)
                                                    : from_instance(&l, out);
    arena_fini(&l.arena);
    strbuf_fini(&l.text);
    http_session_close(l.session);
    return err == 0 || err == ERR_CANCELED || err == ERR_AGAIN ? err : ERR_LOGIN;
}
