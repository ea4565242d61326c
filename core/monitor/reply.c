// SPDX-License-Identifier: Apache-2.0
// Writes responses. JSON is plain ASCII without '<', so it is safe wherever it is pasted.
#include "core/monitor/reply.h"

#include "core/config/check.h"

void reply_text(struct http_call *call, unsigned status, const char *text)
{
    call->status = status;
    strbuf_add_str(&call->body, text);
    call->reply(call);
}

static int append_cb(const char *text, size_t size, void *body)
{
    for (const char *at; (at = memchr(text, '<', size)); text = at + 1) {
        strbuf_add(body, text, (size_t)(at - text));
        strbuf_add_str(body, "\\u003c");
        size -= (size_t)(at - text) + 1;
    }
    strbuf_add(body, text, size);
    return 0;
}

void reply_json(struct http_call *call, unsigned status, json_t *value)
{
    int err = json_dump_callback(value, append_cb, &call->body, JSON_COMPACT | JSON_ENSURE_ASCII);
    json_decref(value);
    call->content_type = "application/json";
    reply_text(call, err == 0 ? status : 500, "\n");
}

void reply_error(struct http_call *call, unsigned status, const char *code, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    json_t *message = json_vsprintf(fmt, args); // NULL unless it is UTF-8
    va_end(args);
    reply_json(call, status,
               json_pack("{s:s, s:o}", "error", code, "message", message ? message : json_string(code)));
}

json_t *reply_string(struct slice text)
{
    json_t *string = json_stringn((const char *)text.data, text.len);
    return string ? string : json_null();
}

json_t *reply_number(int64_t number)
{
    return number < 0 ? json_null() : json_integer(number);
}

bool reply_read_number(struct http_call *call, const char *name, int64_t max, int64_t *out)
{
    const char *text = http_parameter(call, name, NULL);
    if (!text || (config_read_long(slice_str(text), out) && *out >= 0 && *out <= max))
        return true;
    strbuf_printf(&call->body, "%s must be a number from 0 to %lld.", name, (long long)max);
    reply_text(call, 400, "\n");
    return false;
}
