// What the C library lacks here.
#include <cstddef>
#include <cstdint>

__attribute__((target("bulk-memory"), noinline)) static void CopyByInstruction(void* to, const void* from, size_t n) {
  __builtin_memmove(to, from, n);
}

extern "C" {

// printf to files is linked, and never called.
int __imported_wasi_snapshot_preview1_fd_close(int) { return 8; }
int __imported_wasi_snapshot_preview1_fd_seek(int, long long, int, int) { return 8; }
int __imported_wasi_snapshot_preview1_fd_write(int, int, int, int) { return 8; }

// Its own one compares byte by byte, and comparing keys is most of LevelDB's work.
__attribute__((no_builtin)) int memcmp(const void* a, const void* b, size_t n) {
  auto p = static_cast<const unsigned char*>(a), q = static_cast<const unsigned char*>(b);
  for (; n >= 8; p += 8, q += 8, n -= 8) {
    uint64_t x, y;
    __builtin_memcpy(&x, p, 8);
    __builtin_memcpy(&y, q, 8);
    if (x == y) continue;
    const int first = __builtin_ctzll(x ^ y) & ~7;
    return static_cast<uint8_t>(x >> first) - static_cast<uint8_t>(y >> first);
  }
  for (; n > 0; ++p, ++q, --n)
    if (*p != *q) return *p - *q;
  return 0;
}

// Its own ones shift words that are not aligned. The instruction for copies leaves WebAssembly, which pays for long ones only.
__attribute__((no_builtin)) void* memmove(void* to, const void* from, size_t n) {
  auto p = static_cast<char*>(to);
  auto q = static_cast<const char*>(from);
  if (n > 256) {
    CopyByInstruction(to, from, n);
  } else if (reinterpret_cast<uintptr_t>(p) - reinterpret_cast<uintptr_t>(q) >= n) {
    for (; n >= 8; p += 8, q += 8, n -= 8) __builtin_memmove(p, q, 8);
    for (; n > 0; --n) *p++ = *q++;
  } else {
    for (; n >= 8; n -= 8) __builtin_memmove(p + n - 8, q + n - 8, 8);
    for (; n > 0; --n) p[n - 1] = q[n - 1];
  }
  return to;
}

void* memcpy(void* to, const void* from, size_t n) __attribute__((alias("memmove")));
}
