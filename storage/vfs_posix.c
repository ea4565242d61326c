// SPDX-License-Identifier: Apache-2.0
// The real disk behind vfs.h: with vfs_memory.c, all that makes system calls in storage/.
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>
#include "core/base/assert.h"
#include "core/base/cpu_yield.h"
#include "core/base/hash.h"
#include "core/base/mem.h"
#include "storage/file_modes.h"
#include "storage/vfs.h"
#include "storage/vfs_memory.h"

#define SYS_CACHESTAT 451      // cachestat(2), Linux 6.5; the same number on every architecture
#define MINCORE_PAGES 4096U    // asked about in one call
#define IOV_CALL_MAX 1024      // IOV_MAX of Linux
#define DIRECT_ALIGNMENT 4096U // of the buffer, position and length of a read with O_DIRECT
#define DIRECT_READ_MAX (1U << 20)

struct posix_file {
    struct vfs_file f;        // first: the vfs hands out &f
    atomic_bool no_cachestat; // the kernel does not have it, or a sandbox refuses it
    bool direct;              // opened with O_DIRECT
    bool background;          // opened with VFS_BACKGROUND
};

// Layouts of the kernel's cachestat(2).
struct cachestat_range {
    uint64_t off; // first byte
    uint64_t len; // bytes
};
struct cachestat_result {
    uint64_t nr_cache;            // pages in the page cache
    uint64_t nr_dirty;            // of them dirty
    uint64_t nr_writeback;        // of them being written
    uint64_t nr_evicted;          // pages that were thrown out
    uint64_t nr_recently_evicted; // of them lately
};

static int posix_fail(struct errmsg *msg, const char *what, const char *path)
{
    int e = errno;
    return err_set(msg, err_from_errno(e), "%s %s: %s", what, path, strerror(e));
}

// ---- files ------------------------------------------------------------------------------------------------
// Reads whole blocks into an aligned buffer and copies out what was asked for. If the file system refuses
// the alignment, the file stops being direct and the caller reads the rest.
static int read_direct(struct posix_file *p, char *buf, size_t len, uint64_t pos, size_t *done)
{
    size_t room = (len < DIRECT_READ_MAX ? len : DIRECT_READ_MAX) / DIRECT_ALIGNMENT * DIRECT_ALIGNMENT +
                  2 * DIRECT_ALIGNMENT;
    char *memory = mem_alloc(room + DIRECT_ALIGNMENT);
    char *blocks = memory + (-(uintptr_t)memory & (DIRECT_ALIGNMENT - 1));
    int rc = 0;
    while (*done < len && rc == 0 && p->direct) {
        size_t skip = (pos + *done) % DIRECT_ALIGNMENT;
        ssize_t n = pread(p->f.rope.fd, blocks, room, (off_t)(pos + *done - skip));
        if (n < 0 && errno == EINVAL && fcntl(p->f.rope.fd, F_SETFL, 0) == 0)
            p->direct = false;
        else if (n < 0 && errno != EINTR)
            rc = err_from_errno(errno);
        if (n < 0)
            continue;
        if ((size_t)n <= skip)
            break;
        size_t taken = (size_t)n - skip < len - *done ? (size_t)n - skip : len - *done;
        memcpy(buf + *done, blocks + skip, taken);
        *done += taken;
    }
    mem_free(memory);
    return rc;
}

static int posix_pread(struct vfs_file *f, void *buf, size_t len, uint64_t pos, size_t *got)
{
    struct posix_file *p = (struct posix_file *)f;
    size_t done = 0;
    int rc = p->direct ? read_direct(p, buf, len, pos, &done) : 0;
    if (rc)
        return rc;
    while (done < len && !p->direct) {
        size_t step = p->background && len - done > CPU_YIELD_BYTES ? CPU_YIELD_BYTES : len - done;
        if (p->background)
            cpu_yield();
        ssize_t n = pread(f->rope.fd, (char *)buf + done, step, (off_t)(pos + done));
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return err_from_errno(errno);
        if (n == 0)
            break;
        done += (size_t)n;
    }
    *got = done;
    return 0;
}

// The read of a rope piece: all or an error.
static int posix_rope_read(struct rope_file *r, void *buf, size_t len, uint64_t pos)
{
    size_t got = 0;
    int rc = posix_pread((struct vfs_file *)r, buf, len, pos, &got);
    if (rc == 0 && got < len)
        rc = ERR_IO;
    return rc;
}

static void posix_close(struct vfs_file *f)
{
    (void)close(f->rope.fd);
    mem_free(f);
}

static void posix_rope_free(struct rope_file *r)
{
    posix_close((struct vfs_file *)r);
}

static struct vfs_file *posix_file_new(struct vfs *fs, int fd)
{
    struct posix_file *p = mem_zalloc(sizeof(*p));
    p->f.fs = fs;
    p->f.rope.fd = fd;
    p->f.rope.read = posix_rope_read;
    p->f.rope.free = posix_rope_free;
    atomic_init(&p->f.rope.refs, 1);
    atomic_init(&p->no_cachestat, false);
    return &p->f;
}

static int posix_open(struct vfs *fs, const char *path, int flags, struct vfs_file **out, struct errmsg *msg)
{
    int oflags = O_CLOEXEC | ((flags & VFS_WRITE) ? O_RDWR : O_RDONLY);
    if (flags & VFS_CREATE)
        oflags |= O_CREAT;
    if (flags & VFS_EXCL)
        oflags |= O_EXCL;
    if (flags & VFS_TRUNCATE)
        oflags |= O_TRUNC;
    int fd;
    do
        fd = open(path, oflags, MODE_OF_FILE);
    while (fd < 0 && errno == EINTR);
    if (fd < 0)
        return posix_fail(msg, (flags & VFS_CREATE) ? "cannot create" : "cannot open", path);
    *out = posix_file_new(fs, fd);
    ((struct posix_file *)*out)->direct = (flags & VFS_DIRECT) && fcntl(fd, F_SETFL, O_DIRECT) == 0;
    ((struct posix_file *)*out)->background = flags & VFS_BACKGROUND;
    return 0;
}

// Writes the rest of a vector that the kernel took only in part, one piece after the other.
static int write_rest(int fd, const struct iovec *iov, int count, size_t skip, uint64_t pos)
{
    for (int i = 0; i < count; i++) {
        size_t from = skip < iov[i].iov_len ? skip : iov[i].iov_len;
        skip -= from;
        while (from < iov[i].iov_len) {
            ssize_t n = pwrite(fd, (const char *)iov[i].iov_base + from, iov[i].iov_len - from, (off_t)pos);
            if (n < 0 && errno == EINTR)
                continue;
            if (n < 0)
                return err_from_errno(errno);
            if (n == 0)
                return ERR_IO;
            from += (size_t)n;
            pos += (uint64_t)n;
        }
    }
    return 0;
}

static int posix_pwritev(struct vfs_file *f, const struct iovec *iov, int count, uint64_t pos)
{
    while (count > 0) {
        int batch = count < IOV_CALL_MAX ? count : IOV_CALL_MAX;
        size_t want = 0;
        for (int i = 0; i < batch; i++)
            want += iov[i].iov_len;
        ssize_t n;
        do
            n = batch == 1 ? pwrite(f->rope.fd, iov->iov_base, want, (off_t)pos)
                           : pwritev(f->rope.fd, iov, batch, (off_t)pos);
        while (n < 0 && errno == EINTR);
        if (n < 0)
            return err_from_errno(errno);
        if ((size_t)n < want) {
            int rc = write_rest(f->rope.fd, iov, batch, (size_t)n, pos + (uint64_t)n);
            if (rc)
                return rc;
        }
        pos += want;
        iov += batch;
        count -= batch;
    }
    return 0;
}

static int posix_size(struct vfs_file *f, uint64_t *out)
{
    struct stat st;
    if (fstat(f->rope.fd, &st) != 0)
        return err_from_errno(errno);
    *out = (uint64_t)st.st_size;
    return 0;
}

static int posix_truncate(struct vfs_file *f, uint64_t size)
{
    int rc;
    do
        rc = ftruncate(f->rope.fd, (off_t)size);
    while (rc != 0 && errno == EINTR);
    return rc == 0 ? 0 : err_from_errno(errno);
}

static int posix_set_mtime(struct vfs_file *f, time_ms time)
{
    const struct timespec times[] = {{.tv_nsec = UTIME_OMIT}, {time / 1000, time % 1000 * 1000000}};
    return futimens(f->rope.fd, times) == 0 ? 0 : err_from_errno(errno);
}

static int posix_allocate(struct vfs_file *f, uint64_t pos, uint64_t len)
{
    int rc;
    do
        rc = fallocate(f->rope.fd, FALLOC_FL_KEEP_SIZE, (off_t)pos, (off_t)len);
    while (rc != 0 && errno == EINTR); // an interrupted one has done nothing yet
    if (rc == 0)
        return 0;
    return errno == EOPNOTSUPP || errno == ENOSYS || errno == EFBIG ? ERR_UNSUPPORTED : err_from_errno(errno);
}

static int posix_sync(struct vfs_file *f)
{
    int rc;
    do
        rc = fdatasync(f->rope.fd);
    while (rc != 0 && errno == EINTR);
    return rc == 0 ? 0 : err_from_errno(errno);
}

// ---- the page cache ---------------------------------------------------------------------------------------
static int posix_write_back(struct vfs_file *f, uint64_t pos, uint64_t len, enum vfs_write_back mode)
{
    unsigned waits =
        mode == VFS_WRITE_BACK_WAIT ? SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WAIT_AFTER : 0;
    int rc;
    do
        rc = sync_file_range(f->rope.fd, (off_t)pos, (off_t)len, SYNC_FILE_RANGE_WRITE | waits);
    while (rc != 0 && errno == EINTR);
    if (rc == 0 || errno == ENOSYS || errno == EOPNOTSUPP || errno == EPERM) // the last: a sandbox refuses it
        return 0;
    return err_from_errno(errno);
}

static bool byte_is_cached(int fd, uint64_t pos)
{
    char byte;
    struct iovec iov = {&byte, 1};
    return preadv2(fd, &iov, 1, (off_t)pos, RWF_NOWAIT) == 1;
}

// Without cachestat. The mapping is never touched, so it reads nothing.
static bool pages_are_resident(int fd, uint64_t first, uint64_t count, uint64_t page)
{
    uint8_t *map = mmap(NULL, count * page, PROT_NONE, MAP_SHARED, fd, (off_t)(first * page));
    if (map == MAP_FAILED)
        return false;
    unsigned char resident[MINCORE_PAGES];
    bool all = true;
    for (uint64_t at = 0; all && at < count; at += MINCORE_PAGES) {
        size_t step = count - at < MINCORE_PAGES ? (size_t)(count - at) : MINCORE_PAGES;
        all = mincore(map + at * page, step * page, resident) == 0;
        for (size_t i = 0; all && i < step; i++)
            all = resident[i] & 1;
    }
    (void)munmap(map, count * page);
    return all;
}

static int posix_cached(struct vfs_file *f, uint64_t pos, uint64_t len)
{
    struct posix_file *p = (struct posix_file *)f;
    if (len == 0)
        return 1;
    uint64_t page = (uint64_t)getpagesize(), pages = (pos + len - 1) / page - pos / page + 1;
    if (!atomic_load_explicit(&p->no_cachestat, memory_order_relaxed)) {
        struct cachestat_range range = {pos, len};
        struct cachestat_result res;
        if (syscall(SYS_CACHESTAT, f->rope.fd, &range, &res, 0) == 0) {
            if (res.nr_cache < pages)
                return 0;
            // The count includes pages that are still being read. Not every file system has RWF_NOWAIT.
            return res.nr_dirty >= pages || byte_is_cached(f->rope.fd, pos + len - 1) || errno == EOPNOTSUPP;
        }
        atomic_store_explicit(&p->no_cachestat, true, memory_order_relaxed);
    }
    if (pages > 2)
        return pages_are_resident(f->rope.fd, pos / page, pages, page);
    return byte_is_cached(f->rope.fd, pos) && (pages == 1 || byte_is_cached(f->rope.fd, pos + len - 1));
}

// readahead(2) only starts the reading, and is cut at the device's read-ahead size. So it is called in steps,
// and a read of each step's last byte waits for it.
//
// A large range comes from a reader that is catching up, so the disk also starts on the next ones while this
// one is sent. The kernel's own read-ahead would do that from sendfile, where it can block a data loop.
static int posix_readahead(struct vfs_file *f, uint64_t pos, uint64_t len)
{
    enum { STEP = 256 * 1024, AHEAD_RANGES = 3, AHEAD_MAX = 4 << 20 };
    uint64_t ahead = len < STEP ? 0 : AHEAD_RANGES * len;
    uint64_t total = len + (ahead < AHEAD_MAX ? ahead : AHEAD_MAX);
    for (uint64_t at = 0; at < total; at += STEP)
        (void)readahead(f->rope.fd, (off_t)(pos + at), total - at < STEP ? (size_t)(total - at) : STEP);
    int rc = 0;
    for (uint64_t at = 0; at < len && rc == 0; at += STEP) {
        char byte;
        size_t got;
        rc = posix_pread(f, &byte, 1, pos + (len - at < STEP ? len : at + STEP) - 1, &got);
    }
    return rc;
}

// ---- names ------------------------------------------------------------------------------------------------
static int open_dir(const char *path)
{
    return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static int posix_sync_dir(struct vfs *fs, const char *path)
{
    int fd = open_dir(path);
    if (fd < 0)
        return err_from_errno(errno);
    int rc = fsync(fd) == 0 ? 0 : err_from_errno(errno);
    (void)close(fd);
    return rc;
}

static int posix_sync_fs(struct vfs *fs, const char *path)
{
    int fd = open_dir(path);
    if (fd < 0)
        return err_from_errno(errno);
    int rc = syncfs(fd) == 0 ? 0 : err_from_errno(errno);
    (void)close(fd);
    return rc;
}

// Overlay file systems drop writeback errors, kernels before 5.17 drop the error of the journal's commit, and
// FUSE may not sync at all.
static bool syncfs_is_reliable(int fd)
{
    struct utsname kernel;
    struct statfs st;
    if (uname(&kernel) != 0 || strverscmp(kernel.release, "5.17") < 0 || fstatfs(fd, &st) != 0)
        return false;
    uint32_t type = (uint32_t)st.f_type;
    return type == EXT4_SUPER_MAGIC || type == XFS_SUPER_MAGIC || type == BTRFS_SUPER_MAGIC ||
           type == TMPFS_MAGIC;
}

static int posix_sync_fs_since(struct vfs_file *held)
{
    if (!syncfs_is_reliable(held->rope.fd))
        return ERR_UNSUPPORTED;
    return syncfs(held->rope.fd) == 0 ? 0 : err_from_errno(errno);
}

static int posix_boot_id(struct vfs *fs, uint64_t *out)
{
    char text[64];
    int fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return err_from_errno(errno);
    ssize_t len = read(fd, text, sizeof text);
    (void)close(fd);
    if (len <= 0)
        return ERR_UNSUPPORTED;
    *out = hash_bytes(text, (size_t)len);
    return 0;
}

static int posix_mkdir(struct vfs *fs, const char *path)
{
    return mkdir(path, MODE_OF_DIRECTORY) == 0 ? 0 : err_from_errno(errno);
}

static int posix_make_private(struct vfs *fs, const char *path)
{
    struct stat st;
    if (stat(path, &st) != 0)
        return err_from_errno(errno);
    if ((st.st_mode & S_IRWXO) && chmod(path, st.st_mode & ~(mode_t)(S_IFMT | S_IRWXO)) != 0)
        return err_from_errno(errno);
    return 0;
}

static int posix_rename(struct vfs *fs, const char *from, const char *to)
{
    return rename(from, to) == 0 ? 0 : err_from_errno(errno);
}

static int posix_link(struct vfs *fs, const char *from, const char *to)
{
    if (link(from, to) == 0)
        return 0;
    return errno == EXDEV || errno == EPERM ? ERR_UNSUPPORTED : err_from_errno(errno);
}

static int posix_unlink(struct vfs *fs, const char *path)
{
    return unlink(path) == 0 ? 0 : err_from_errno(errno);
}

// The last reference frees the directory's blocks, which can wait for a discard. Without the descriptor, that
// would happen under the lock of the parent, which every other removal, rename and creation there needs.
static int posix_rmdir(struct vfs *fs, const char *path)
{
    int fd = open(path, O_PATH | O_CLOEXEC);
    int rc = rmdir(path) == 0 ? 0 : err_from_errno(errno);
    if (fd >= 0)
        (void)close(fd);
    return rc;
}

static int posix_stat(struct vfs *fs, const char *path, struct vfs_stat *out)
{
    struct stat st;
    if (stat(path, &st) != 0)
        return err_from_errno(errno);
    out->size = (uint64_t)st.st_size;
    out->is_shared = S_ISREG(st.st_mode) && st.st_nlink > 1;
    out->mtime = (time_ms)st.st_mtim.tv_sec * 1000 + st.st_mtim.tv_nsec / 1000000;
    out->inode = (uint64_t)st.st_ino;
    out->fs = (uint64_t)st.st_dev;
    out->is_dir = S_ISDIR(st.st_mode);
    return 0;
}

// Is this entry a directory, where the file system does not say so in the entry itself?
static bool entry_is_dir(int dir_fd, const struct dirent *e)
{
    if (e->d_type != DT_UNKNOWN && e->d_type != DT_LNK)
        return e->d_type == DT_DIR;
    struct stat st;
    return fstatat(dir_fd, e->d_name, &st, 0) == 0 && S_ISDIR(st.st_mode);
}

static int posix_list(struct vfs *fs, const char *path, int (*each)(void *, const char *, bool), void *data)
{
    DIR *d = opendir(path);
    if (!d)
        return err_from_errno(errno);
    int rc = 0;
    for (;;) {
        errno = 0;
        struct dirent *e = readdir(d);
        if (!e) {
            if (errno != 0)
                rc = err_from_errno(errno);
            break;
        }
        if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
            continue;
        rc = each(data, e->d_name, entry_is_dir(dirfd(d), e));
        if (rc)
            break;
    }
    (void)closedir(d);
    return rc;
}

static int posix_lock(struct vfs *fs, const char *path, struct vfs_file **out)
{
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, MODE_OF_FILE);
    if (fd < 0)
        return err_from_errno(errno);
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
        int rc = errno == EWOULDBLOCK ? ERR_LOCKED : err_from_errno(errno);
        (void)close(fd);
        return rc;
    }
    // Kafka locks through Java's FileLock, which is a POSIX record lock: hold one too, so that each sees the
    // other.
    struct flock whole = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    if (fcntl(fd, F_OFD_SETLK, &whole) != 0 && (errno == EAGAIN || errno == EACCES)) {
        (void)close(fd);
        return ERR_LOCKED;
    }
    *out = posix_file_new(fs, fd);
    return 0;
}

static int posix_space(struct vfs *fs, const char *path, uint64_t *free_bytes, uint64_t *total_bytes)
{
    struct statvfs st;
    if (statvfs(path, &st) != 0)
        return err_from_errno(errno);
    if (st.f_blocks == 0) // ramfs and some FUSE file systems report no size
        return ERR_UNSUPPORTED;
    *free_bytes = (uint64_t)st.f_bavail * st.f_frsize;
    uint64_t used_blocks = st.f_blocks > st.f_bfree ? st.f_blocks - st.f_bfree : 0;
    *total_bytes = used_blocks * st.f_frsize + *free_bytes;
    return 0;
}

#define INODES_MIN 8 // what one new partition takes

static bool posix_lacks_inodes(struct vfs *fs, const char *path)
{
    struct statvfs st;
    return statvfs(path, &st) == 0 && st.f_files > 0 && st.f_favail < INODES_MIN;
}

static const struct vfs_ops posix_ops = {
    .name = "posix",
    .open = posix_open,
    .close = posix_close,
    .pread = posix_pread,
    .pwritev = posix_pwritev,
    .size = posix_size,
    .truncate = posix_truncate,
    .set_mtime = posix_set_mtime,
    .allocate = posix_allocate,
    .sync = posix_sync,
    .write_back = posix_write_back,
    .cached = posix_cached,
    .readahead = posix_readahead,
    .sync_dir = posix_sync_dir,
    .sync_fs = posix_sync_fs,
    .sync_fs_since = posix_sync_fs_since,
    .boot_id = posix_boot_id,
    .lacks_inodes = posix_lacks_inodes,
    .mkdir = posix_mkdir,
    .make_private = posix_make_private,
    .rename = posix_rename,
    .link = posix_link,
    .unlink = posix_unlink,
    .rmdir = posix_rmdir,
    .stat = posix_stat,
    .list = posix_list,
    .lock = posix_lock,
    .space = posix_space,
    .open_memory = vfs_posix_open_memory,
};

static const struct vfs posix_vfs = {.ops = &posix_ops};

// The struct is never written to; the interface is not const because other implementations have state.
struct vfs *vfs_posix(void)
{
    return (struct vfs *)(uintptr_t)&posix_vfs;
}
