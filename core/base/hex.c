// SPDX-License-Identifier: Apache-2.0
// Writes and reads hexadecimal digits.
#include "core/base/hex.h"

#include <ctype.h>

static const char alphabet[16] = {'0', '1', '2', '3', '4', '5', '6', '7',
                                  '8', '9', 'a', 'b', 'c', 'd', 'e', 'f'};

char *hex_encode(struct slice bytes, char *out)
{
    for (size_t i = 0; i < bytes.len; i++) {
        *out++ = alphabet[bytes.data[i] >> 4];
        *out++ = alphabet[bytes.data[i] & 15];
    }
    *out = '\0';
    return out;
}

bool hex_decode(struct slice digits, uint8_t *out)
{
    for (size_t i = 0; i + 1 < digits.len; i += 2) {
        const char *high = memchr(alphabet, tolower(digits.data[i]), sizeof alphabet);
        const char *low = memchr(alphabet, tolower(digits.data[i + 1]), sizeof alphabet);
        if (!high || !low)
            return false;
        out[i / 2] = (uint8_t)(16 * (high - alphabet) + (low - alphabet));
    }
    return digits.len % 2 == 0;
}
