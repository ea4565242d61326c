// SPDX-License-Identifier: Apache-2.0
// The table of a file's trusted spans.
#include "storage/file_trust.h"

#include "storage/vfs.h"

#define READ_AHEAD_BYTES (8U << 20) // how far beyond a read the kernel and vfs_ops.readahead may go
#define PAGE_BYTES_MAX (64U << 10)  // the kernel reads whole pages

// Threads read the clock at different moments, and it may be set back.
static bool is_younger(const struct trusted_span *s, time_ms now, time_ms age)
{
    return s->to > 0 && s->since > now - age && s->since < now + age;
}

// A span grows only for half of its life, so that its newest bytes have the other half.
void file_trust_add(struct vfs_file *f, uint64_t from, uint64_t to, time_ms now)
{
    struct file_trust *t = &f->trust;
    if (from >= to || to > UINT32_MAX)
        return;
    mutex_lock(&t->lock);
    struct trusted_span *s = t->spans, *oldest = s;
    for (; s < t->spans + FILE_TRUST_SPANS; s++) {
        if (s->from <= from && from <= s->to && is_younger(s, now, FILE_TRUST_MS / 2))
            break;
        if (oldest->to > 0 && (s->to == 0 || s->since < oldest->since))
            oldest = s;
    }
    if (s == t->spans + FILE_TRUST_SPANS)
        *oldest = (struct trusted_span){(uint32_t)from, (uint32_t)to, now};
    else if (s->to < to)
        s->to = (uint32_t)to;
    mutex_unlock(&t->lock);
}

void file_trust_drop(struct vfs_file *f, uint64_t from, uint64_t to)
{
    struct file_trust *t = &f->trust;
    mutex_lock(&t->lock);
    for (struct trusted_span *s = t->spans; s < t->spans + FILE_TRUST_SPANS; s++)
        if (s->from < to && from < s->to)
            *s = (struct trusted_span){0};
    mutex_unlock(&t->lock);
}

bool file_trust_covers(struct vfs_file *f, uint64_t from, uint64_t to, time_ms now)
{
    struct file_trust *t = &f->trust;
    mutex_lock(&t->lock);
    for (unsigned i = 0; i < FILE_TRUST_SPANS && from < to;) {
        const struct trusted_span *s = &t->spans[i++];
        if (s->from <= from && from < s->to && is_younger(s, now, FILE_TRUST_MS)) {
            from = s->to;
            i = 0;
        }
    }
    mutex_unlock(&t->lock);
    return from >= to;
}

static bool is_cached(struct vfs_file *f, uint64_t from, uint64_t to)
{
    bool cached = from >= to || f->fs->ops->cached(f, from, to - from);
    if (!cached)
        file_trust_drop(f, from, to);
    return cached;
}

// In this order, because a reader drops a span before it brings the bytes back.
bool file_trust_holds(struct vfs_file *f, uint64_t from, uint64_t to, time_ms now)
{
    return is_cached(f, from, to) && file_trust_covers(f, from, to, now);
}

void file_trust_before_read(struct vfs_file *f, uint64_t from, uint64_t to)
{
    mutex_lock(&f->trust.lock);
    struct trusted_span spans[FILE_TRUST_SPANS];
    memcpy(spans, f->trust.spans, sizeof spans);
    mutex_unlock(&f->trust.lock);
    from -= from % PAGE_BYTES_MAX;
    to += READ_AHEAD_BYTES;
    for (const struct trusted_span *s = spans; s < spans + FILE_TRUST_SPANS; s++)
        (void)is_cached(f, s->from > from ? s->from : from, s->to < to ? s->to : to);
}
