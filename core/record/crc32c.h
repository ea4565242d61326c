// SPDX-License-Identifier: Apache-2.0
// CRC-32C (Castagnoli), the checksum of record batches and of producer snapshots. Any thread; no state.
#ifndef KRAFT_RECORD_CRC32C_H
#define KRAFT_RECORD_CRC32C_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// Checksum of `len` bytes, as java.util.zip.CRC32C gives it.
uint32_t crc32c(const void *data, size_t len);

// Checksum of what `crc` is the checksum of, followed by `len` bytes more. crc32c_extend(0, d, n) = crc32c(d,
// n).
uint32_t crc32c_extend(uint32_t crc, const void *data, size_t len);

// The bit of `len` bytes whose flip has turned their checksum from `stored` into `computed`, counted from the
// lowest bit of the first byte. -1: no single bit has. Takes eight steps for each byte.
int64_t crc32c_find_flipped_bit(uint32_t computed, uint32_t stored, size_t len);

#endif
