// SPDX-License-Identifier: Apache-2.0
// Fuzz target: JKS and PEM stores, and the subjects of their certificates.
#include "core/base/assert.h"
#include "net/tls/keystore.h"
#include "net/tls/subject.h"
#include "tests/fuzz/fuzz.h"

static void parse(const struct keystore_input *in)
{
    struct keystore store;
    struct errmsg msg = {""};
    int err = keystore_parse(in, &store, &msg);
    MUST((err != 0) == (msg.text[0] != 0));
    MUST(err || in->wants_key == (store.key != NULL));
    for (int i = 0; i < sk_X509_num(store.certificates); i++) {
        struct strbuf subject = {0};
        subject_format(X509_get_subject_name(sk_X509_value(store.certificates, i)), &subject);
        MUST(strlen(strbuf_text(&subject)) == subject.len);
        strbuf_fini(&subject);
    }
    keystore_fini(&store);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    // Without the store's password, changed bytes get past the integrity check to the key.
    parse(&(struct keystore_input){slice_of(data, size), .key_password = "secret", .wants_key = true});
    parse(&(struct keystore_input){slice_of(data, size), .password = "secret"});
    return 0;
}
