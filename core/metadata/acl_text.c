// SPDX-License-Identifier: Apache-2.0
// Writes and reads the text of an ACL.
#include "core/metadata/acl_text.h"

#include "core/metadata/private_state.h"

struct slice acl_text_of(const struct image_acl *a, struct strbuf *out)
{
    strbuf_clear(out);
    strbuf_printf(out, "%d %d %d %d %zu %zu ", a->resource_type, a->pattern_type, a->operation, a->permission,
                  a->resource.len, a->principal.len);
    strbuf_add_slice(out, a->resource);
    strbuf_add_slice(out, a->principal);
    strbuf_add_slice(out, a->host);
    return strbuf_slice(out);
}

bool acl_text_parse(struct slice text, struct image_acl *out)
{
    int8_t *codes[] = {&out->resource_type, &out->pattern_type, &out->operation, &out->permission};
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
        *codes[i] = (int8_t)private_state_take_number(&text);
    uint64_t resource = (uint64_t)private_state_take_number(&text),
             principal = (uint64_t)private_state_take_number(&text);
    if (text.len > ACL_TEXT_BYTES_MAX || resource > text.len || principal > text.len - resource)
        return false;
    out->resource = slice_of(text.data, resource);
    out->principal = slice_of(text.data + resource, principal);
    out->host = slice_of(text.data + resource + principal, text.len - resource - principal);
    return true;
}
