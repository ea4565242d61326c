// SPDX-License-Identifier: Apache-2.0
// A preloaded library that counts how often each thread locks each mutex; tests/lib/lock_counts.py reads it.
//
// The counts are a table of `struct row` in the file named by LOCK_COUNTS, which must exist and be all zeros.
#include <dlfcn.h>
#include <execinfo.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define CALLERS 3 // enough to get past inline wrappers in a build without optimisation

struct row {
    _Atomic uint64_t thread;  // id; 0: the row is free. Only this thread writes the rest
    uint64_t mutex;           // address
    uint64_t count;           // acquisitions
    int64_t callers[CALLERS]; // of the first one, as offsets in their program or library
};

static struct row *rows;
static size_t rows_count;
static int (*real_lock)(pthread_mutex_t *mutex);
static int (*real_destroy)(pthread_mutex_t *mutex);
static _Thread_local uint64_t thread_id;
static _Thread_local bool counting; // backtrace takes locks too

__attribute__((constructor)) static void map_table(void)
{
    const char *path = getenv("LOCK_COUNTS");
    int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
    struct stat st;
    if (fd < 0 || fstat(fd, &st) != 0)
        abort();
    void *table = mmap(NULL, (size_t)st.st_size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (table == MAP_FAILED)
        abort();
    (void)close(fd);
    (void)backtrace(&(void *){NULL}, 1); // loads the unwinder now
    rows_count = (size_t)st.st_size / sizeof *rows;
    rows = table;
}

static void note_callers(struct row *r, const void *first)
{
    void *frames[CALLERS + 4];
    int count = backtrace(frames, CALLERS + 4), at = 0;
    while (at < count && frames[at] != first)
        at++;
    Dl_info info;
    for (int i = 0; i < CALLERS && at + i < count && dladdr(frames[at + i], &info); i++)
        r->callers[i] = (char *)frames[at + i] - (char *)info.dli_fbase - 1;
}

// The calling thread's row for the mutex.
static struct row *row_of(uint64_t mutex, const void *caller)
{
    if (!thread_id)
        thread_id = (uint64_t)gettid();
    size_t start = (size_t)((mutex ^ thread_id << 32) * 0x9e3779b97f4a7c15ULL >> 32);
    for (size_t i = 0; i < rows_count; i++) {
        struct row *r = &rows[(start + i) % rows_count];
        uint64_t owner = 0;
        if (atomic_load(&r->thread) == 0 && atomic_compare_exchange_strong(&r->thread, &owner, thread_id)) {
            r->mutex = mutex;
            note_callers(r, caller);
        }
        if (atomic_load(&r->thread) == thread_id && r->mutex == mutex)
            return r;
    }
    abort(); // the table is full
}

__attribute__((visibility("default"))) int pthread_mutex_lock(pthread_mutex_t *mutex)
{
    if (!real_lock)
        *(void **)&real_lock = dlsym(RTLD_NEXT, "pthread_mutex_lock");
    if (rows && !counting) {
        counting = true;
        row_of((uint64_t)(uintptr_t)mutex, __builtin_return_address(0))->count++;
        counting = false;
    }
    return real_lock(mutex);
}

// A mutex that lives for one request is not counted: another thread's may get the same address.
__attribute__((visibility("default"))) int pthread_mutex_destroy(pthread_mutex_t *mutex)
{
    if (!real_destroy)
        *(void **)&real_destroy = dlsym(RTLD_NEXT, "pthread_mutex_destroy");
    if (rows && !counting) {
        counting = true;
        row_of((uint64_t)(uintptr_t)mutex, __builtin_return_address(0))->count = 0;
        counting = false;
    }
    return real_destroy(mutex);
}
