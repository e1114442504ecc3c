// An LD_PRELOAD library that imitates a network disk with a page cache of 32 MiB. A pread() waits unless the process
// has recently read its first page. Sequential reads therefore rarely wait, as with the kernel's readahead. Concurrent
// reads overlap without limit. fsync(), fdatasync() and a write at an offset with O_DSYNC wait for a latency of their
// own, and overlap too. Other writes, mmap() and io_uring are not affected.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { PAGE_BITS = 12, CACHE_BITS = 13 };
static _Atomic uint64_t cache[1 << CACHE_BITS];
static _Atomic uint32_t waiting;

// The contents of the file CONTROL_PATH, which slow-disk.ts reads and writes.
static struct {
  _Atomic uint32_t latency_us, waiting_max, sync_latency_us;
} *control;

__attribute__((constructor)) static void map_control(void) {
  const int file = open(CONTROL_PATH, O_RDWR);
  control = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (control == MAP_FAILED) abort();
  close(file);
}

static uint64_t hash_of(ino_t inode, off_t page) { return ((uint64_t)inode << 32 | page) * 0x9e3779b97f4a7c15; }
static _Atomic uint64_t *entry_of(uint64_t hash) { return &cache[hash >> (64 - CACHE_BITS)]; }

static void wait_for_disk(void) {
  const uint32_t count = ++waiting;
  uint32_t most = control->waiting_max;
  while (most < count && !atomic_compare_exchange_weak(&control->waiting_max, &most, count)) continue;
  usleep(control->latency_us);
  --waiting;
}

ssize_t pread64(int file, void *buffer, size_t length, off_t offset) {
  struct stat status;
  if (control != NULL && control->latency_us > 0 && fstat(file, &status) == 0 && S_ISREG(status.st_mode)) {
    const uint64_t first = hash_of(status.st_ino, offset >> PAGE_BITS);
    if (*entry_of(first) != first) wait_for_disk();
    for (off_t page = offset >> PAGE_BITS; page <= (off_t)(offset + length) >> PAGE_BITS; page++) {
      const uint64_t hash = hash_of(status.st_ino, page);
      *entry_of(hash) = hash;
    }
  }
  return syscall(SYS_pread64, file, buffer, length, offset);
}

ssize_t pread(int file, void *buffer, size_t length, off_t offset) { return pread64(file, buffer, length, offset); }

#define SYNCING(IS_SYNC, RESULT, NAME, PARAMETERS, ARGUMENTS)                                   \
  RESULT NAME PARAMETERS {                                                                      \
    static RESULT(*_Atomic real) PARAMETERS;                                                    \
    if (real == NULL) real = dlsym(RTLD_NEXT, #NAME);                                           \
    const uint32_t latency_us = control == NULL ? 0 : control->sync_latency_us;                 \
    if (latency_us > 0 && (IS_SYNC)) usleep(latency_us);                                        \
    return real ARGUMENTS;                                                                      \
  }
#define HAS_DSYNC (fcntl(file, F_GETFL) & O_DSYNC)

SYNCING(1, int, fsync, (int file), (file))
SYNCING(1, int, fdatasync, (int file), (file))
SYNCING(HAS_DSYNC, ssize_t, pwrite, (int file, const void *bytes, size_t length, off_t at), (file, bytes, length, at))
SYNCING(HAS_DSYNC, ssize_t, pwrite64, (int file, const void *bytes, size_t length, off_t at), (file, bytes, length, at))
SYNCING(HAS_DSYNC, ssize_t, pwritev, (int file, const struct iovec *parts, int count, off_t at), (file, parts, count, at))
SYNCING(HAS_DSYNC, ssize_t, pwritev64, (int file, const struct iovec *parts, int count, off_t at), (file, parts, count, at))
