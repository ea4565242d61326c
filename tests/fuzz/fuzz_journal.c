// SPDX-License-Identifier: Apache-2.0
// Fuzz target: the scan of a journal.
//
// The input is scanned as a whole file. Then it becomes the entries of two records with good checksums, whose
// positions the first byte chooses, so that the chain and the entries are reached.
#include "core/base/assert.h"
#include "core/base/mem.h"
#include "storage/journal/journal_scan.h"
#include "tests/fuzz/fuzz.h"

#define SALT 0x0102030405060708ULL

static int read_part(void *data, uint64_t pos, uint8_t *buf, size_t len)
{
    const struct slice *file = data;
    MUST(pos + len <= file->len);
    memcpy(buf, file->data + pos, len);
    return 0;
}

static int check_entry(void *data, struct journal_log *log, const struct journal_entry *e, bool is_sure)
{
    log_offset end;
    MUST(strchr(log->name, '/') == NULL);
    MUST(journal_batches_are_sound(e->batches, &end));
    return 0;
}

static void scan(struct slice file)
{
    struct journal_scan s;
    struct journal_checkpoint note = {SALT, file.len, file.len * 2};
    MUST(journal_scan_init(&s, (struct journal_file){file.len, read_part, &file}, note) == 0);
    MUST(journal_scan_each(&s, check_entry, NULL) == 0);
    journal_scan_fini(&s);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 1)
        return 0;
    scan(slice_of(data, size));
    size_t record_bytes = JOURNAL_RECORD_HEADER_BYTES + size - 1;
    struct journal_header header = {SALT, 2 * record_bytes};
    uint8_t *file = mem_alloc(JOURNAL_BLOCK_BYTES + header.ring_bytes);
    journal_header_encode(header, file);
    for (size_t i = 0; i < 2; i++) {
        uint8_t *at = file + JOURNAL_BLOCK_BYTES + i * record_bytes;
        uint64_t pos = ((data[0] >> 2 * i) & 3U) * header.ring_bytes + i * record_bytes;
        struct journal_record r = {.pos = pos,
                                   .follows = pos - (data[0] >> 7),
                                   .tail = ((data[0] >> 4) & 7U) * record_bytes,
                                   .entries = slice_of(at + JOURNAL_RECORD_HEADER_BYTES, size - 1)};
        memcpy(at + JOURNAL_RECORD_HEADER_BYTES, data + 1, size - 1);
        journal_record_seal(&r, SALT, at);
    }
    scan(slice_of(file, JOURNAL_BLOCK_BYTES + header.ring_bytes));
    mem_free(file);
    return 0;
}
