// SPDX-License-Identifier: Apache-2.0
// What the null broker keeps for each follower, and how it sends it.
#include "tests/bench/null_followers.h"

#include <errno.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/socket.h>

#define FOLLOWERS_MAX 8
#define RANGES_MAX 4096 // large batches in flight
#define SENDFILE_FROM_BYTES (16U << 10)

struct range {
    size_t after; // follows this many bytes of the follower's `frames`
    int file;
    off_t pos;
    size_t len;
};

struct follower {
    int fd;             // 0 until it has connected
    bool waiting;       // its request is unanswered
    uint64_t sent;      // last batch sent
    uint64_t confirmed; // last batch it has written
    struct out frames;  // the next response without the large batches
    struct range ranges[RANGES_MAX];
    int ranges_count;
};

static struct follower followers[FOLLOWERS_MAX];
static int followers_count;
static uint64_t batches;

void null_frame(struct out *o, int api, uint32_t correlation, size_t body_len)
{
    uint8_t head[14] = {0}; // version 0, empty client id
    put_u32(head, (uint32_t)(sizeof head - 4 + body_len));
    put_u32(head + 4, (uint32_t)api << 16);
    put_u32(head + 8, correlation);
    out_bytes(o, head, sizeof head);
}

void followers_expect(int count)
{
    if (count < 0 || count > FOLLOWERS_MAX)
        bench_die("at most %d followers", FOLLOWERS_MAX);
    followers_count = count;
}

void followers_pull(int fd)
{
    for (struct follower *f = followers; f < followers + followers_count; f++) {
        if (f->fd == fd || f->fd == 0) {
            f->fd = fd;
            f->waiting = true;
            f->confirmed = f->sent;
            return;
        }
    }
    bench_die("more followers than --followers says");
}

uint64_t followers_add(uint32_t partition, const uint8_t *batch, size_t len, int file, uint64_t pos)
{
    for (struct follower *f = followers; f < followers + followers_count; f++) {
        null_frame(&f->frames, API_NULL_BATCH, partition, len);
        if (len < SENDFILE_FROM_BYTES)
            out_bytes(&f->frames, batch, len);
        else if (f->ranges_count < RANGES_MAX)
            f->ranges[f->ranges_count++] = (struct range){f->frames.len, file, (off_t)pos, len};
        else
            bench_die("a follower is more than %d batches behind", RANGES_MAX);
    }
    return ++batches;
}

void followers_forget(void)
{
    for (struct follower *f = followers; f < followers + followers_count; f++) {
        f->frames.len = 0;
        f->ranges_count = 0;
        null_frame(&f->frames, API_NULL_FORGET, 0, 0);
    }
}

static void respond(struct follower *f)
{
    size_t at = 0;
    null_frame(&f->frames, API_NULL_END, 0, 0);
    for (struct range *r = f->ranges; r < f->ranges + f->ranges_count; r++) {
        if (send(f->fd, f->frames.data + at, r->after - at, MSG_MORE) != (ssize_t)(r->after - at))
            bench_die("send to a follower: %s", strerror(errno));
        at = r->after;
        for (off_t end = r->pos + (off_t)r->len; r->pos < end;)
            if (sendfile(f->fd, r->file, &r->pos, (size_t)(end - r->pos)) <= 0)
                bench_die("sendfile to a follower: %s", strerror(errno));
    }
    bench_send_all(f->fd, f->frames.data + at, f->frames.len - at);
    f->frames.len = 0;
    f->ranges_count = 0;
    f->waiting = false;
    f->sent = batches;
}

void followers_send(void)
{
    for (struct follower *f = followers; f < followers + followers_count; f++)
        if (f->waiting && f->frames.len > 0)
            respond(f);
}

uint64_t followers_committed(void)
{
    uint64_t committed = batches;
    for (const struct follower *f = followers; f < followers + followers_count; f++)
        committed = f->confirmed < committed ? f->confirmed : committed;
    return committed;
}
