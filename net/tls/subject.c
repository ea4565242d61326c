// SPDX-License-Identifier: Apache-2.0
// RFC 2253 names. Unlike OpenSSL, Java knows only nine attribute types by name and escapes more characters.
#include "net/tls/subject.h"

static const char *keyword(const ASN1_OBJECT *type)
{
    static const int named[] = {NID_commonName,          NID_organizationalUnitName,
                                NID_organizationName,    NID_localityName,
                                NID_stateOrProvinceName, NID_countryName,
                                NID_domainComponent,     NID_userId};
    int nid = OBJ_obj2nid(type);
    for (size_t i = 0; i < sizeof named / sizeof *named; i++)
        if (nid == named[i])
            return OBJ_nid2sn(nid);
    return nid == NID_streetAddress ? "STREET" : NULL;
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\r';
}

static bool add_text(const ASN1_STRING *value, struct strbuf *out)
{
    uint8_t *text = NULL;
    int len = ASN1_STRING_to_UTF8(&text, value), first = 0, end = len;
    while (first < end && is_blank(text[first]))
        first++;
    while (first < end && is_blank(text[end - 1]))
        end--;
    for (int i = 0; i < len; i++) {
        if (text[i] == 0)
            strbuf_add_str(out, "\\00");
        else
            strbuf_printf(out, "%s%c", i < first || i >= end || strchr(",=+<>#;\"\\", text[i]) ? "\\" : "",
                          text[i]);
    }
    OPENSSL_free(text);
    return len >= 0;
}

static void add_attribute(const X509_NAME_ENTRY *entry, struct strbuf *out)
{
    const ASN1_OBJECT *type = X509_NAME_ENTRY_get_object(entry);
    const ASN1_STRING *value = X509_NAME_ENTRY_get_data(entry);
    const char *name = keyword(type);
    char oid[256] = "";
    if (!name)
        (void)OBJ_obj2txt(oid, sizeof oid, type, 1);
    strbuf_printf(out, "%s=", name ? name : oid);
    if (name && add_text(value, out))
        return;
    uint8_t *der = NULL;
    strbuf_add_char(out, '#');
    for (int i = 0, len = i2d_ASN1_PRINTABLE(value, &der); i < len; i++)
        strbuf_printf(out, "%02x", der[i]);
    OPENSSL_free(der);
}

static int rdn_of(const X509_NAME *name, int index)
{
    return X509_NAME_ENTRY_set(X509_NAME_get_entry(name, index));
}

// The last RDN comes first, but the attributes within one keep their order.
void subject_format(const X509_NAME *name, struct strbuf *out)
{
    for (int end = X509_NAME_entry_count(name), first; end > 0; end = first) {
        first = end - 1;
        while (first > 0 && rdn_of(name, first - 1) == rdn_of(name, first))
            first--;
        for (int i = first; i < end; i++) {
            add_attribute(X509_NAME_get_entry(name, i), out);
            strbuf_add_str(out, i + 1 < end ? "+" : first > 0 ? "," : "");
        }
    }
}
