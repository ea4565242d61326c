// SPDX-License-Identifier: Apache-2.0
// Prints parsed values the way Java does.
#include "core/config/normalize.h"

#include <float.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/base/hmap.h"
#include "core/config/check.h"

struct slice config_list_unique(struct slice list, struct slice *repeated, struct arena *arena)
{
    char *out = arena_alloc(arena, list.len + 1);
    size_t len = 0;
    struct hmap seen;
    hmap_init_for_peers(&seen, HMAP_SLICE);
    *repeated = SLICE_NULL;
    for (struct slice one; config_list_next(&list, &one);) {
        if (hmap_put(&seen, one, out)) {
            *repeated = one;
            continue;
        }
        if (len > 0)
            out[len++] = ',';
        memcpy(out + len, one.data, one.len);
        len += one.len;
    }
    hmap_fini(&seen);
    return slice_of(out, len);
}

// Double.toString: the fewest digits that read back exactly, in scientific form outside [0.001, 10^7).
static const char *java_double(double value, struct arena *arena)
{
    char text[400];
    int decimals = 0;
    do
        (void)snprintf(text, sizeof text, "%.*e", decimals, value);
    while (strtod(text, NULL) != value && ++decimals < DBL_DECIMAL_DIG);
    int mantissa = (int)strcspn(text, "e"), exponent = (int)strtol(text + mantissa + 1, NULL, 10);
    if (exponent < -3 || exponent >= 7)
        return arena_printf(arena, "%.*s%sE%d", mantissa, text, decimals ? "" : ".0", exponent);
    return arena_printf(arena, "%.*f", decimals > exponent ? decimals - exponent : 1, value);
}

struct slice config_normalize(const struct config_key *key, struct slice value, struct arena *arena)
{
    bool flag, integer = key->type == CONFIG_SHORT || key->type == CONFIG_INT || key->type == CONFIG_LONG;
    int64_t number;
    double real;
    struct slice repeated;
    if (slice_is_null(value))
        return value;
    if (key->type == CONFIG_LIST)
        return config_list_unique(value, &repeated, arena);
    if (key->type == CONFIG_BOOLEAN && config_read_bool(value, &flag))
        return slice_str(flag ? "true" : "false");
    if (key->type == CONFIG_DOUBLE && config_read_double(value, &real))
        return slice_str(java_double(real, arena));
    if (integer && config_read_long(value, &number))
        return slice_str(arena_printf(arena, "%lld", (long long)number));
    return arena_dup_slice(arena, config_trim(value));
}

struct slice config_stored_value(enum config_kind kind, struct slice name, struct slice value,
                                 struct arena *arena)
{
    const struct config_key *key = config_find(kind, name);
    if (!key || key->type != CONFIG_LIST || config_check(key, value, NULL) != 0)
        return value;
    struct slice repeated, unique = config_list_unique(value, &repeated, arena);
    return slice_is_null(repeated) ? value : unique;
}
