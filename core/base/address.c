// SPDX-License-Identifier: Apache-2.0
// Reads and prints IP addresses.
#include "core/base/address.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdio.h>

// Java reads 010.001.002.003 as decimal numbers, and ACLs and quotas are stored in that form. inet_pton
// refuses it, so such a rule, even one that denies, would match nobody. The zeros that fill a number to three
// digits are dropped.
static void drop_padding(char *text)
{
    for (char *at = text; *at; at++) {
        bool starts_number = at == text || !isxdigit((uint8_t)at[-1]);
        while (starts_number && at[0] == '0' && isdigit((uint8_t)at[1]) &&
               !(isxdigit((uint8_t)at[2]) && isxdigit((uint8_t)at[3])))
            memmove(at, at + 1, strlen(at));
    }
}

size_t address_parse(struct slice text, uint8_t out[16])
{
    char plain[INET6_ADDRSTRLEN] = "";
    memset(out, 0, 16);
    for (size_t i = 0; i < text.len && text.data[i] != '%'; i++) {
        if (i == sizeof plain - 1 || text.data[i] == '\0')
            return 0;
        plain[i] = (char)text.data[i];
    }
    drop_padding(plain);
    if (inet_pton(AF_INET, plain, out) == 1)
        return 4;
    return inet_pton(AF_INET6, plain, out) == 1 ? 16 : 0;
}

bool address_print(struct slice bytes, char out[ADDRESS_TEXT_BYTES])
{
    const uint8_t *b = bytes.data;
    if (bytes.len == 4) {
        (void)snprintf(out, ADDRESS_TEXT_BYTES, "%u.%u.%u.%u", b[0], b[1], b[2], b[3]);
        return true;
    }
    if (bytes.len != 16)
        return false;
    size_t at = 0;
    for (int i = 0; i < 16; i += 2) {
        int n =
            snprintf(out + at, ADDRESS_TEXT_BYTES - at, i ? ":%x" : "%x", (unsigned)(b[i] << 8 | b[i + 1]));
        at += (size_t)n;
    }
    return true;
}

bool address_is_loopback(struct slice host)
{
    static const uint8_t loopback_v6[16] = {[15] = 1};
    uint8_t bytes[16];
    size_t size = address_parse(host, bytes);
    if (size == 0)
        return slice_equal_str(host, "localhost");
    return size == 4 ? bytes[0] == 127 : memcmp(bytes, loopback_v6, sizeof bytes) == 0;
}
