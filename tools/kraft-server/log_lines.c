// SPDX-License-Identifier: Apache-2.0
// Log lines: "2026-01-31T12:00:00.123Z INFO  component: message key=value", each in one write.
//
// A caller queues its line and waits briefly for the writer, so that a crash right afterwards loses nothing.
// When the log is slow, callers stop waiting. When it is blocked, the queue fills and lines are dropped,
// audit lines and rare ones last. Once it moves again, a line says how many are missing.
#include "tools/kraft-server/log_lines.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "core/base/time_text.h"
#include "storage/file_modes.h"
#include "tools/kraft-server/systemd.h"

#define LINE_BYTES 1536                        // time, level, component, message, fields, newline
#define ORDINARY_BYTES ((size_t)1 << 20)       // beyond this, only audit lines and rare ones are queued
#define AUDIT_BYTES ((size_t)4 << 20)          // beyond this, only rare ones
#define RARE_BYTES ((size_t)256 << 10)         // of those, so that a flood of one message loses no other
#define QUEUE_BYTES (AUDIT_BYTES + RARE_BYTES) // only the pages in use are resident
#define RESIDENT_BYTES 16384                   // of an empty queue
#define WAIT_US 50000                          // for one line
#define WAIT_SHARE 100                         // over time, callers wait for at most one part in so many
#define REPORT_US 10000000                     // between reports of losses
#define FLUSH_US 1000000

static mono_us now_us(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (mono_us)now.tv_sec * 1000000 + (mono_us)now.tv_nsec / 1000;
}

// False once the deadline has passed.
static bool wait_until(struct log_lines *l, pthread_cond_t *condition, mono_us deadline)
{
    const struct timespec end = {(time_t)(deadline / 1000000), (long)(deadline % 1000000) * 1000};
    return pthread_cond_clockwait(condition, &l->mutex, CLOCK_MONOTONIC, &end) == 0;
}

// A line has no control characters, so in the queue its newline can tell whether it is an audit line.
enum { ORDINARY_END = '\n', AUDIT_END = '\r' };

// A name that a client chose must not forge a line or drive a terminal. The C1 controls are U+0080 to U+009F,
// and those bytes where they continue no character.
static void replace_controls(unsigned char *text, size_t len)
{
    for (size_t i = 0, continuing = 0; i < len; i++) {
        unsigned char c = text[i];
        bool continues = continuing > 0 && (c & 0xc0) == 0x80;
        continuing = continues ? continuing - 1 : (size_t)(c >= 0xc2) + (c >= 0xe0) + (c >= 0xf0);
        if (continues && c < 0xa0 && text[i - 1] == 0xc2)
            text[i - 1] = text[i] = '?';
        else if (!continues && (c < ' ' || (c >= 0x7f && c < 0xa0)))
            text[i] = '?';
    }
}

static size_t format_line(const struct log_line *line, bool journal, char buf[LINE_BYTES])
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    struct time_text when = time_text_utc(now.tv_sec * 1000 + now.tv_nsec / 1000000, TO_THE_MILLISECOND);
    size_t n = (size_t)snprintf(buf, LINE_BYTES, "%s", systemd_priority(journal, line->level));
    int more = snprintf(buf + n, LINE_BYTES - n, "%s %-5s %s: %s%s%s", when.text, log_level_name(line->level),
                        line->component, line->message, line->fields[0] ? " " : "", line->fields);
    size_t len = n + (more < 0 ? 0 : (size_t)more);
    if (len > LINE_BYTES - 1)
        len = LINE_BYTES - 1;
    replace_controls((unsigned char *)buf, len);
    buf[len] = strcmp(line->component, LOG_AUDIT_COMPONENT) == 0 ? AUDIT_END : ORDINARY_END;
    return len + 1;
}

// ---- the queue; all with the mutex held

static void note_loss(struct log_lines *l, _Atomic int64_t *counter)
{
    ++*counter;
    if (l->report_due == 0) {
        l->report_due = now_us() + REPORT_US;
        (void)pthread_cond_signal(&l->work);
    }
}

static bool enqueue(struct log_lines *l, const struct log_line *line)
{
    char buf[LINE_BYTES];
    size_t len = format_line(line, l->journal, buf);
    bool audit = buf[len - 1] == AUDIT_END;
    bool fits = l->used + len <= (audit ? AUDIT_BYTES : ORDINARY_BYTES);
    if (l->used + len <= ORDINARY_BYTES) {
        l->rare_bytes = 0;
    } else if (!audit && l->rare_bytes + len <= RARE_BYTES && l->used + len <= QUEUE_BYTES &&
               log_throttle_is_rare(&l->throttle, line, now_us())) {
        l->rare_bytes += len;
        fits = true;
    }
    if (!fits) {
        note_loss(l, audit ? &l->losses.dropped_audit : &l->losses.dropped);
        return false;
    }
    for (size_t i = 0; i < len; i++)
        l->queue[(l->head + l->used++) % QUEUE_BYTES] = buf[i];
    if (l->head + l->used > l->touched)
        l->touched = l->head + l->used;
    l->queued++;
    (void)pthread_cond_signal(&l->work);
    return true;
}

static size_t dequeue(struct log_lines *l, char buf[LINE_BYTES])
{
    size_t len = 0;
    do {
        buf[len] = l->queue[(l->head + len) % QUEUE_BYTES];
    } while ((unsigned char)buf[len++] >= ' ');
    l->used -= len;
    l->head = l->used > 0 ? (l->head + len) % QUEUE_BYTES : 0;
    return len;
}

static void report_losses(struct log_lines *l)
{
    char fields[LOG_FIELDS_BYTES];
    int64_t dropped = l->losses.dropped, audit = l->losses.dropped_audit;
    l->report_due = 0;
    (void)snprintf(fields, sizeof fields, "lines=%lld audit_lines=%lld", (long long)(dropped - l->told),
                   (long long)(audit - l->told_audit));
    const struct log_line gap = {LOG_LEVEL_ERROR, audit > l->told_audit ? LOG_AUDIT_COMPONENT : "server",
                                 "lines were dropped because the log could not be written", fields};
    if ((dropped > l->told || audit > l->told_audit) && enqueue(l, &gap)) {
        l->telling = dropped;
        l->telling_audit = audit;
        l->report_line = l->queued;
    }
    for (struct log_kind k; log_throttle_take_report(&l->throttle, &k);) {
        (void)snprintf(fields, sizeof fields, "message=\"%s\" count=%llu", k.message,
                       (unsigned long long)k.suppressed);
        (void)enqueue(l, &(struct log_line){k.level, k.component, "similar lines were suppressed", fields});
    }
}

static bool await_writer(struct log_lines *l, mono_us deadline)
{
    for (uint64_t last = l->queued; l->done < last;)
        if (!wait_until(l, &l->written, deadline))
            return false;
    return true;
}

// ---- the writer

static bool write_whole(int fd, const char *text, size_t len)
{
    while (len > 0) {
        ssize_t written = write(fd, text, len);
        if (written < 0 && errno == EAGAIN) // whoever shares stderr has made it non-blocking
            (void)poll(&(struct pollfd){.fd = fd, .events = POLLOUT}, 1, -1);
        else if (written <= 0)
            return false;
        text += written > 0 ? written : 0;
        len -= written > 0 ? (size_t)written : 0;
    }
    return true;
}

static int open_file(const char *path)
{
    if (strcmp(path, "-") == 0)
        return fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    return open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, MODE_OF_FILE);
}

static void reopen_file(struct log_lines *l)
{
    int fd = open_file(l->path);
    if (fd < 0)
        return; // the old file goes on
    (void)dup3(fd, l->fd, O_CLOEXEC);
    (void)close(fd);
}

// Releases the mutex meanwhile.
static void write_next(struct log_lines *l)
{
    char buf[LINE_BYTES];
    size_t len = dequeue(l, buf);
    bool audit = buf[len - 1] == AUDIT_END, reopen = l->reopen;
    buf[len - 1] = '\n';
    l->reopen = false;
    (void)pthread_mutex_unlock(&l->mutex);
    if (reopen)
        reopen_file(l);
    bool written = write_whole(l->fd, buf, len);
    (void)pthread_mutex_lock(&l->mutex);
    if (++l->done == l->report_line && written) {
        l->told = l->telling;
        l->told_audit = l->telling_audit;
    } else if (l->done == l->report_line) {
        l->report_due = now_us() + REPORT_US;
    } else if (!written) {
        note_loss(l, audit ? &l->losses.dropped_audit : &l->losses.dropped);
    }
    (void)pthread_cond_broadcast(&l->written);
}

static void rest(struct log_lines *l)
{
    l->stalled = false;
    if (l->touched > RESIDENT_BYTES)
        (void)madvise(l->queue, QUEUE_BYTES, MADV_DONTNEED);
    l->touched = 0;
    if (l->report_due == 0)
        (void)pthread_cond_wait(&l->work, &l->mutex);
    else
        (void)wait_until(l, &l->work, l->report_due);
}

static void *writer_main(void *data)
{
    struct log_lines *l = data;
    (void)pthread_setname_np(pthread_self(), "log");
    (void)pthread_mutex_lock(&l->mutex);
    for (;;) {
        bool can_report = l->done >= l->report_line && l->used < ORDINARY_BYTES / 2;
        if (can_report && l->report_due != 0 && l->report_due <= now_us())
            report_losses(l);
        if (l->used > 0)
            write_next(l);
        else
            rest(l);
    }
    return NULL;
}

// ---- callers

static void write_line(struct log_sink *sink, const struct log_line *line)
{
    struct log_lines *l = (struct log_lines *)sink;
    (void)pthread_mutex_lock(&l->mutex);
    mono_us now = now_us();
    if (!log_throttle_allow(&l->throttle, line, now)) {
        note_loss(l, &l->losses.suppressed);
    } else if (enqueue(l, line) && !l->stalled && l->wait_regained <= now + WAIT_US * WAIT_SHARE) {
        if (!await_writer(l, now + WAIT_US))
            l->stalled = l->done < l->queued;
        l->wait_regained = (l->wait_regained > now ? l->wait_regained : now) + (now_us() - now) * WAIT_SHARE;
    }
    (void)pthread_mutex_unlock(&l->mutex);
}

int log_lines_open(struct log_lines *l, const char *path, bool debug)
{
    atomic_store(&l->sink.level, debug ? LOG_LEVEL_DEBUG : LOG_LEVEL_INFO);
    l->path = path;
    l->fd = path ? open_file(path) : STDERR_FILENO;
    if (l->fd < 0)
        return errno;
    l->journal = systemd_is_journal(l->fd);
    l->queue = mmap(NULL, QUEUE_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (l->queue == MAP_FAILED)
        return errno;
    (void)madvise(l->queue, QUEUE_BYTES, MADV_NOHUGEPAGE);
    (void)pthread_mutex_init(&l->mutex, NULL);
    (void)pthread_cond_init(&l->work, NULL);
    (void)pthread_cond_init(&l->written, NULL);
    sigset_t all, before; // the writer must not take the signals that the node waits for
    pthread_t writer;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    int err = pthread_create(&writer, NULL, writer_main, l);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (err == 0)
        l->sink.write = write_line;
    return err ? err : pthread_detach(writer);
}

void log_lines_reopen(struct log_lines *l)
{
    (void)pthread_mutex_lock(&l->mutex);
    l->reopen = l->path != NULL;
    (void)pthread_mutex_unlock(&l->mutex);
}

void log_lines_flush(struct log_lines *l)
{
    mono_us deadline = now_us() + FLUSH_US;
    (void)pthread_mutex_lock(&l->mutex);
    if (await_writer(l, deadline)) {
        report_losses(l);
        (void)await_writer(l, deadline);
    }
    (void)pthread_mutex_unlock(&l->mutex);
}
