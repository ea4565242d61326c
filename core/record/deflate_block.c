// SPDX-License-Identifier: Apache-2.0
// Reads the code lengths of a block's header, and builds no table for its data.
#include "core/record/deflate_block.h"

#include "core/base/bytes.h"

#define BLOCK_FIXED 1
#define BLOCK_DYNAMIC 2
#define LITERALS_MAX 286
#define DISTANCES_MAX 30
#define END_OF_BLOCK 256
#define LENGTH_SYMBOLS 19 // of the code in which the other two are written
#define LENGTH_BITS_MAX 7 // of one of those symbols
#define CODE_BITS_MAX 15
#define REPEAT_LENGTH 16 // the symbol that repeats the last length; 17 and 18 stand for zeros

struct bits {
    struct slice bytes;
    size_t at; // in bits; zeros follow the end
};

static inline unsigned peek(const struct bits *b, unsigned count) // at most 8
{
    size_t i = b->at / 8;
    uint32_t word = 0;
    if (i + sizeof word <= b->bytes.len)
        word = bytes_load_le32(b->bytes.data + i);
    else
        for (size_t last = b->bytes.len; last > i; last--)
            word = word << 8 | b->bytes.data[last - 1];
    return word >> b->at % 8 & ((1U << count) - 1);
}

static inline unsigned take(struct bits *b, unsigned count)
{
    unsigned value = peek(b, count);
    b->at += count;
    return value;
}

// The part of all sequences of bits that begin with a code of this length. The codes of a complete set have
// WHOLE_SPACE together: every sequence then begins with exactly one of them.
#define WHOLE_SPACE (1U << CODE_BITS_MAX)
static unsigned space_of(unsigned length)
{
    return WHOLE_SPACE >> length & (WHOLE_SPACE - 1);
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
static inline unsigned take_run(struct bits *b, uint8_t symbol)
{
    if (symbol == REPEAT_LENGTH)
        return 3 + take(b, 2);
    if (symbol == 17)
        return 3 + take(b, 3);
    return 11 + take(b, 7);
}

// Reads the code in which the lengths of the other two are written. False: it is not complete.
static bool take_length_code(struct bits *b, uint8_t lengths[LENGTH_SYMBOLS])
{
    static const uint8_t order[LENGTH_SYMBOLS] = {16, 17, 18, 0, 8,  7, 9,  6, 10, 5,
                                                  11, 4,  12, 3, 13, 2, 14, 1, 15};
    unsigned space = 0;
    for (unsigned i = 0, listed = 4 + take(b, 4); i < listed; i++) {
        lengths[order[i]] = (uint8_t)take(b, 3);
        space += space_of(lengths[order[i]]);
    }
    return space == WHOLE_SPACE;
}

static bool has_complete_codes(struct bits b)
{
    unsigned literals = 257 + take(&b, 5);
    unsigned distances = 1 + take(&b, 5);
    uint8_t own[LENGTH_SYMBOLS] = {0}, symbols[1U << LENGTH_BITS_MAX] = {0};
    if (literals > LITERALS_MAX || distances > DISTANCES_MAX || !take_length_code(&b, own))
        return false;
    make_table(own, symbols);
    unsigned space[2] = {0}, length = 0; // of the literals and the distances; the last length
    bool has_end = false;
    for (unsigned at = 0; at < literals + distances;) {
        uint8_t symbol = symbols[peek(&b, LENGTH_BITS_MAX)];
        b.at += own[symbol];
        unsigned end = at + (symbol <= CODE_BITS_MAX ? 1 : take_run(&b, symbol));
        if (end > literals + distances || (symbol == REPEAT_LENGTH && at == 0))
            return false;
        if (symbol != REPEAT_LENGTH)
            length = symbol <= CODE_BITS_MAX ? symbol : 0;
        for (; length > 0 && at < end; at++) {
            space[at >= literals] += space_of(length);
            has_end |= at == END_OF_BLOCK;
        }
        at = end;
    }
    return has_end && space[0] == WHOLE_SPACE && space[1] == WHOLE_SPACE;
}

bool deflate_is_one_plain_block(struct slice stream)
{
    struct bits b = {.bytes = stream};
    bool is_last = take(&b, 1);
    unsigned type = take(&b, 2);
    return is_last && (type == BLOCK_FIXED || (type == BLOCK_DYNAMIC && has_complete_codes(b)));
}
