// SPDX-License-Identifier: Apache-2.0
// Reads the code lengths of a block's header, and builds no table for its data.
#include "core/record/deflate_block.h"

#define BLOCK_FIXED 1
#define BLOCK_DYNAMIC 2
#define LITERALS_MAX 286
#define DISTANCES_MAX 30
#define END_OF_BLOCK 256
#define LENGTH_SYMBOLS 19 // of the code in which the other two are written
#define LENGTH_BITS_MAX 7 // of one of those symbols
#define CODE_BITS_MAX 15

struct bits {
    struct slice bytes;
    size_t at; // in bits; zeros follow the end
};

static unsigned peek(const struct bits *b, unsigned count) // at most 8
{
    size_t i = b->at / 8;
    unsigned low = i < b->bytes.len ? b->bytes.data[i] : 0,
             high = i + 1 < b->bytes.len ? b->bytes.data[i + 1] : 0;
    return (high << 8 | low) >> b->at % 8 & ((1U << count) - 1);
}

static unsigned take(struct bits *b, unsigned count)
{
    unsigned value = peek(b, count);
    b->at += count;
    return value;
}

// Whether every sequence of bits begins with exactly one code.
static bool is_complete(const uint8_t *lengths, unsigned count)
{
    unsigned space = 0;
    for (unsigned i = 0; i < count; i++)
        space += lengths[i] ? 1U << (CODE_BITS_MAX - lengths[i]) : 0;
    return space == 1U << CODE_BITS_MAX;
}

// The stream has the highest bit of a code first.
static unsigned reversed(unsigned code, unsigned length)
{
    unsigned out = 0;
    for (; length > 0; length--, code >>= 1)
        out = out << 1 | (code & 1);
    return out;
}

// The symbol that each sequence of LENGTH_BITS_MAX bits begins with, in a complete code.
static void make_table(const uint8_t lengths[LENGTH_SYMBOLS], uint8_t *symbols)
{
    unsigned code = 0;
    for (unsigned length = 1; length <= LENGTH_BITS_MAX; length++, code <<= 1) {
        for (uint8_t symbol = 0; symbol < LENGTH_SYMBOLS; symbol++) {
            if (lengths[symbol] != length)
                continue;
            for (unsigned i = reversed(code++, length); i < 1U << LENGTH_BITS_MAX; i += 1U << length)
                symbols[i] = symbol;
        }
    }
}

// How many lengths a symbol above CODE_BITS_MAX stands for.
static unsigned take_run(struct bits *b, uint8_t symbol)
{
    if (symbol == 16)
        return 3 + take(b, 2);
    if (symbol == 17)
        return 3 + take(b, 3);
    return 11 + take(b, 7);
}

static bool has_complete_codes(struct bits *b)
{
    static const uint8_t order[LENGTH_SYMBOLS] = {16, 17, 18, 0, 8,  7, 9,  6, 10, 5,
                                                  11, 4,  12, 3, 13, 2, 14, 1, 15};
    unsigned literals = 257 + take(b, 5);
    unsigned distances = 1 + take(b, 5);
    unsigned listed = 4 + take(b, 4);
    uint8_t own[LENGTH_SYMBOLS] = {0}, symbols[1U << LENGTH_BITS_MAX] = {0},
            lengths[LITERALS_MAX + DISTANCES_MAX] = {0};
    for (unsigned i = 0; i < listed; i++)
        own[order[i]] = (uint8_t)take(b, 3);
    if (literals > LITERALS_MAX || distances > DISTANCES_MAX || !is_complete(own, LENGTH_SYMBOLS))
        return false;
    make_table(own, symbols);
    for (unsigned at = 0; at < literals + distances;) {
        uint8_t symbol = symbols[peek(b, LENGTH_BITS_MAX)];
        b->at += own[symbol];
        if (symbol <= CODE_BITS_MAX) {
            lengths[at++] = symbol;
            continue;
        }
        bool repeats = symbol == 16; // the last length; 17 and 18 stand for zeros
        unsigned run = take_run(b, symbol);
        if ((repeats && at == 0) || at + run > literals + distances)
            return false;
        memset(lengths + at, repeats ? lengths[at - 1] : 0, run);
        at += run;
    }
    return lengths[END_OF_BLOCK] > 0 && is_complete(lengths, literals) &&
           is_complete(lengths + literals, distances);
}

bool deflate_is_one_plain_block(struct slice stream)
{
    struct bits b = {.bytes = stream};
    bool is_last = take(&b, 1);
    unsigned type = take(&b, 2);
    return is_last && (type == BLOCK_FIXED || (type == BLOCK_DYNAMIC && has_complete_codes(&b)));
}
