// SPDX-License-Identifier: Apache-2.0
// Random numbers, trace and findings of one seed; a count of the memory that the rooms hold.
#include "tests/sim/log/lm_run.h"
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include "core/base/mem.h"

uint64_t lm_random(struct lm_run *r, uint64_t below)
{
    uint64_t z = (r->rng += 0x9e3779b97f4a7c15u);
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return (z ^ (z >> 31)) % below;
}

void lm_note(struct lm_run *r, const char *fmt, ...)
{
    char *line = r->told->trace[r->told->lines++ % LM_TRACE_LINES];
    int at = snprintf(line, LM_LINE_BYTES, "%5llu ", (unsigned long long)r->told->step);
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(line + at, LM_LINE_BYTES - (size_t)at, fmt, args);
    va_end(args);
    if (r->verbose)
        printf("%s\n", line);
}

void lm_outcome(struct lm_run *r, const char *fmt, ...)
{
    if (r->told->lines == 0)
        return;
    char *line = r->told->trace[(r->told->lines - 1) % LM_TRACE_LINES];
    size_t at = strlen(line);
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(line + at, LM_LINE_BYTES - at, fmt, args);
    va_end(args);
    if (r->verbose)
        printf("      ->%s\n", line + at);
}

void lm_fail(struct lm_run *r, const char *checker, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(r->told->text, LM_TEXT_BYTES, fmt, args);
    va_end(args);
    (void)snprintf(r->told->checker, sizeof(r->told->checker), "%s", checker);
    if (r->verbose)
        (void)fflush(stdout);
    _exit(1);
}

// ---- memory -----------------------------------------------------------------------------------------------
static long blocks; // of this process

static void *count_alloc(void *data, size_t size)
{
    blocks++;
    return malloc(size ? size : 1);
}
static void *count_realloc(void *data, void *ptr, size_t size)
{
    blocks += ptr == NULL;
    return realloc(ptr, size ? size : 1);
}
static void *count_aligned(void *data, size_t align, size_t size)
{
    blocks++;
    return aligned_alloc(align, (size + align - 1) / align * align);
}
static void count_free(void *data, void *ptr)
{
    blocks -= ptr != NULL;
    free(ptr);
}

static const struct mem_hooks counting = {NULL, count_alloc, count_realloc, count_aligned, count_free};

void lm_count_memory(void)
{
    mem_set_hooks(&counting);
}
long lm_blocks(void)
{
    return blocks;
}
