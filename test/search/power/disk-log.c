/*
 * Loaded into a process with LD_PRELOAD, it notes in a log what the process does to the files under
 * one folder: what is written where, and which files and folders were synced. From that log
 * `disk-image.ts` makes what a disk may hold after the power has failed at any moment.
 *
 *   PATINA_DISK_ROOT     the folder, without symbolic links in its path
 *   PATINA_DISK_LOG      the log; processes of one machine share it, each record is one append
 *   PATINA_DISK_SYNC_US  how long a sync takes; the real one is spared, since the process is only killed
 *   PATINA_DISK_BOOT     a file that is read in place of the one in which Linux names this run of it
 *
 * A sync is noted when it begins, since what is written later need not be covered by it, and when it is
 * done; all else when it is done. A descriptor is known by the open() that made it: copies of it are not followed.
 */
#define _GNU_SOURCE
#define _LARGEFILE64_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum kind { MADE = 1, WRITTEN, RESIZED, SYNCS, SYNCED, RENAMED, REMOVED, UNKNOWN };

/* Begins each record: that of a process which is killed amid it may be cut short. */
#define MARK 0x9d2f5e61c0b7a384ull

struct record {
  uint64_t mark;
  uint32_t bytes; /* of what follows the record */
  uint32_t kind;
  uint64_t inode;
  uint64_t at; /* offset or size; of MADE: 1 for a folder; of a sync: its thread */
};

#define DESCRIPTORS 65536
static unsigned char known[DESCRIPTORS];
static char root[4096];
static size_t root_length;
static int log_file = -1;
static long sync_us;

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))
#define FORWARD(name)                  \
  static __typeof__(&name) real;       \
  if (real == NULL) real = REAL(name)

static void fail(const char *what) {
  dprintf(2, "disk-log: %s: %s\n", what, strerror(errno));
  abort();
}

__attribute__((constructor)) static void begin(void) {
  const char *folder = getenv("PATINA_DISK_ROOT"), *path = getenv("PATINA_DISK_LOG");
  const char *us = getenv("PATINA_DISK_SYNC_US");
  if (folder == NULL || path == NULL) return;
  int fd = REAL(open)(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
  if (fd < 0) fail(path);
  /* Programs give the low numbers a meaning. */
  log_file = fcntl(fd, F_DUPFD_CLOEXEC, 700);
  if (log_file < 0) fail(path);
  REAL(close)(fd);
  root_length = strlen(folder);
  if (root_length >= sizeof root) fail(folder);
  memcpy(root, folder, root_length + 1);
  sync_us = us == NULL ? 0 : atol(us);
}

static void note(enum kind kind, uint64_t inode, uint64_t at, const void *body, size_t bytes) {
  struct record record = {MARK, (uint32_t)bytes, kind, inode, at};
  struct iovec parts[2] = {{&record, sizeof record}, {(void *)body, bytes}};
  int error = errno;
  FORWARD(writev);
  if (real(log_file, parts, 2) != (ssize_t)(sizeof record + bytes)) fail("the log");
  errno = error;
}

static int is_under(const char *path) {
  return strncmp(path, root, root_length) == 0 && (path[root_length] == '/' || path[root_length] == 0);
}

/* The whole path of a name whose folder is there. @returns whether it is under the root. */
static int whole(int folder, const char *name, char *into) {
  char parent[4096], link[64];
  const char *slash = strrchr(name, '/');
  if (log_file < 0 || strlen(name) >= sizeof parent) return 0;
  if (slash == NULL) strcpy(parent, ".");
  else {
    memcpy(parent, name, (size_t)(slash - name) + 1);
    parent[slash - name + 1] = 0;
  }
  int error = errno;
  int fd = REAL(openat)(folder, parent, O_PATH | O_CLOEXEC);
  if (fd < 0) {
    errno = error;
    return 0;
  }
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t length = readlink(link, into, 4096 - 256);
  REAL(close)(fd);
  errno = error;
  if (length <= 0) return 0;
  snprintf(into + length, 4096 - (size_t)length, "/%s", slash == NULL ? name : slash + 1);
  return is_under(into);
}

static uint64_t inode_of(int fd) {
  struct stat found;
  if (fstat(fd, &found) != 0) fail("fstat");
  return found.st_ino;
}

static int is_known(int fd) { return log_file >= 0 && fd >= 0 && fd < DESCRIPTORS && known[fd]; }

static int opened(int fd, int flags) {
  char link[64], path[4096];
  if (fd < 0 || log_file < 0) return fd;
  int error = errno;
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t length = readlink(link, path, sizeof path - 1);
  errno = error;
  if (length <= 0) return fd;
  path[length] = 0;
  if (!is_under(path)) return fd;
  if (fd >= DESCRIPTORS) fail("a descriptor past those that are followed");
  known[fd] = 1;
  uint64_t inode = inode_of(fd);
  /* Where the file was there already, the reader of the log knows it. */
  if (flags & O_CREAT) note(MADE, inode, 0, path, (size_t)length);
  if (flags & O_TRUNC) note(RESIZED, inode, 0, NULL, 0);
  return fd;
}

/* After a cut the machine has been started anew. */
static const char *asked_for(const char *path) {
  static const char *boot;
  if (strcmp(path, "/proc/sys/kernel/random/boot_id") != 0) return path;
  if (boot == NULL) boot = getenv("PATINA_DISK_BOOT");
  return boot == NULL ? path : boot;
}

#define MODE(flags)                              \
  mode_t mode = 0;                               \
  if ((flags) & (O_CREAT | __O_TMPFILE)) {       \
    va_list rest;                                \
    va_start(rest, flags);                       \
    mode = va_arg(rest, mode_t);                 \
    va_end(rest);                                \
  }

int open(const char *path, int flags, ...) {
  MODE(flags)
  FORWARD(open);
  return opened(real(asked_for(path), flags, mode), flags);
}
int open64(const char *path, int flags, ...) {
  MODE(flags)
  FORWARD(open64);
  return opened(real(asked_for(path), flags, mode), flags);
}
int openat(int folder, const char *path, int flags, ...) {
  MODE(flags)
  FORWARD(openat);
  return opened(real(folder, asked_for(path), flags, mode), flags);
}
int openat64(int folder, const char *path, int flags, ...) {
  MODE(flags)
  FORWARD(openat64);
  return opened(real(folder, asked_for(path), flags, mode), flags);
}
int close(int fd) {
  FORWARD(close);
  if (fd >= 0 && fd < DESCRIPTORS) known[fd] = 0;
  return real(fd);
}

static ssize_t wrote(int fd, const void *bytes, ssize_t count, off64_t at) {
  if (count > 0) note(WRITTEN, inode_of(fd), (uint64_t)at, bytes, (size_t)count);
  return count;
}
static off64_t end_of(int fd, ssize_t count) { return count <= 0 ? 0 : lseek64(fd, 0, SEEK_CUR) - count; }

ssize_t write(int fd, const void *bytes, size_t count) {
  FORWARD(write);
  ssize_t done = real(fd, bytes, count);
  return is_known(fd) ? wrote(fd, bytes, done, end_of(fd, done)) : done;
}
ssize_t pwrite(int fd, const void *bytes, size_t count, off_t at) {
  FORWARD(pwrite);
  ssize_t done = real(fd, bytes, count, at);
  return is_known(fd) ? wrote(fd, bytes, done, at) : done;
}
ssize_t pwrite64(int fd, const void *bytes, size_t count, off64_t at) {
  FORWARD(pwrite64);
  ssize_t done = real(fd, bytes, count, at);
  return is_known(fd) ? wrote(fd, bytes, done, at) : done;
}

static ssize_t wrote_parts(int fd, const struct iovec *parts, int count, ssize_t done, off64_t at) {
  ssize_t left = done;
  for (int i = 0; i < count && left > 0; i++) {
    ssize_t bytes = left < (ssize_t)parts[i].iov_len ? left : (ssize_t)parts[i].iov_len;
    wrote(fd, parts[i].iov_base, bytes, at);
    at += bytes;
    left -= bytes;
  }
  return done;
}
ssize_t writev(int fd, const struct iovec *parts, int count) {
  FORWARD(writev);
  ssize_t done = real(fd, parts, count);
  return is_known(fd) ? wrote_parts(fd, parts, count, done, end_of(fd, done)) : done;
}
ssize_t pwritev(int fd, const struct iovec *parts, int count, off_t at) {
  FORWARD(pwritev);
  ssize_t done = real(fd, parts, count, at);
  return is_known(fd) ? wrote_parts(fd, parts, count, done, at) : done;
}
ssize_t pwritev64(int fd, const struct iovec *parts, int count, off64_t at) {
  FORWARD(pwritev64);
  ssize_t done = real(fd, parts, count, at);
  return is_known(fd) ? wrote_parts(fd, parts, count, done, at) : done;
}

static int resized(int fd, int result) {
  struct stat found;
  if (result != 0 || !is_known(fd)) return result;
  if (fstat(fd, &found) != 0) fail("fstat");
  note(RESIZED, found.st_ino, (uint64_t)found.st_size, NULL, 0);
  return result;
}
int ftruncate(int fd, off_t size) {
  FORWARD(ftruncate);
  return resized(fd, real(fd, size));
}
int ftruncate64(int fd, off64_t size) {
  FORWARD(ftruncate64);
  return resized(fd, real(fd, size));
}
int fallocate64(int fd, int mode, off64_t at, off64_t bytes) {
  FORWARD(fallocate64);
  return resized(fd, real(fd, mode, at, bytes));
}
int posix_fallocate64(int fd, off64_t at, off64_t bytes) {
  FORWARD(posix_fallocate64);
  return resized(fd, real(fd, at, bytes));
}

int fsync(int fd) {
  FORWARD(fsync);
  if (!is_known(fd)) return real(fd);
  uint64_t inode = inode_of(fd), thread = (uint64_t)gettid();
  note(SYNCS, inode, thread, NULL, 0);
  if (sync_us > 0) usleep((useconds_t)sync_us);
  note(SYNCED, inode, thread, NULL, 0);
  return 0;
}
int fdatasync(int fd) {
  FORWARD(fdatasync);
  return is_known(fd) ? fsync(fd) : real(fd);
}

/* Copying within the kernel is refused, so that programs read and write. */
ssize_t copy_file_range(int from, off64_t *from_at, int to, off64_t *to_at, size_t count, unsigned flags) {
  FORWARD(copy_file_range);
  if (!is_known(to)) return real(from, from_at, to, to_at, count, flags);
  errno = EXDEV;
  return -1;
}
ssize_t sendfile(int to, int from, off_t *at, size_t count) {
  FORWARD(sendfile);
  if (!is_known(to)) return real(to, from, at, count);
  errno = EINVAL;
  return -1;
}
ssize_t sendfile64(int to, int from, off64_t *at, size_t count) {
  FORWARD(sendfile64);
  if (!is_known(to)) return real(to, from, at, count);
  errno = EINVAL;
  return -1;
}
long syscall(long number, ...) {
  long words[6];
  va_list rest;
  va_start(rest, number);
  for (int i = 0; i < 6; i++) words[i] = va_arg(rest, long);
  va_end(rest);
  FORWARD(syscall);
  if (number == SYS_close && words[0] >= 0 && words[0] < DESCRIPTORS) known[words[0]] = 0;
  if (number == SYS_copy_file_range && is_known((int)words[2])) {
    errno = EXDEV;
    return -1;
  }
  return real(number, words[0], words[1], words[2], words[3], words[4], words[5]);
}

static int made(int folder, const char *name, int result, enum kind kind) {
  char path[4096];
  struct stat found;
  if (result != 0 || !whole(folder, name, path)) return result;
  if (stat(path, &found) != 0) fail(path);
  note(kind, found.st_ino, 1, path, strlen(path));
  return result;
}
int mkdir(const char *name, mode_t mode) {
  FORWARD(mkdir);
  return made(AT_FDCWD, name, real(name, mode), MADE);
}
int mkdirat(int folder, const char *name, mode_t mode) {
  FORWARD(mkdirat);
  return made(folder, name, real(folder, name, mode), MADE);
}
int link(const char *from, const char *to) {
  FORWARD(link);
  return made(AT_FDCWD, to, real(from, to), UNKNOWN);
}
int symlink(const char *target, const char *name) {
  FORWARD(symlink);
  int result = real(target, name);
  char path[4096];
  if (result == 0 && whole(AT_FDCWD, name, path)) note(UNKNOWN, 0, 0, path, strlen(path));
  return result;
}

static int removed(int folder, const char *name, int result) {
  char path[4096];
  if (result == 0 && whole(folder, name, path)) note(REMOVED, 0, 0, path, strlen(path));
  return result;
}
int unlink(const char *name) {
  FORWARD(unlink);
  return removed(AT_FDCWD, name, real(name));
}
int unlinkat(int folder, const char *name, int flags) {
  FORWARD(unlinkat);
  return removed(folder, name, real(folder, name, flags));
}
int rmdir(const char *name) {
  FORWARD(rmdir);
  return removed(AT_FDCWD, name, real(name));
}
int remove(const char *name) {
  FORWARD(remove);
  return removed(AT_FDCWD, name, real(name));
}

/* Both paths, each with its end, in one record. */
static int renamed(int from_folder, const char *from, int to_folder, const char *to, int result) {
  char paths[8192], before[4096], after[4096];
  if (result != 0) return result;
  int leaves = whole(from_folder, from, before), arrives = whole(to_folder, to, after);
  if (!leaves && !arrives) return result;
  int bytes = snprintf(paths, sizeof paths, "%s\n%s", before, after);
  note(leaves && arrives ? RENAMED : UNKNOWN, 0, 0, paths, (size_t)bytes);
  return result;
}
int rename(const char *from, const char *to) {
  FORWARD(rename);
  return renamed(AT_FDCWD, from, AT_FDCWD, to, real(from, to));
}
int renameat(int from_folder, const char *from, int to_folder, const char *to) {
  FORWARD(renameat);
  return renamed(from_folder, from, to_folder, to, real(from_folder, from, to_folder, to));
}
int renameat2(int from_folder, const char *from, int to_folder, const char *to, unsigned flags) {
  FORWARD(renameat2);
  return renamed(from_folder, from, to_folder, to, real(from_folder, from, to_folder, to, flags));
}
