// Replaces functions of wasi-libc that are too slow for LevelDB, and stubs the WASI imports that it would otherwise
// need. It also makes every failed allocation fatal.
#include <cstddef>
#include <cstdint>
#include <new>

// The host throws. Without C++ exceptions, a failed `new` would return null, which is a writable address in
// WebAssembly, and LevelDB would go on with corrupt memory.
extern "C" __attribute__((import_module("host"), import_name("outOfMemory"), noreturn)) void host_out_of_memory();

// malloc() refuses sizes from 2 GiB without calling sbrk().
__attribute__((constructor)) static void SetNewHandler() {
  std::set_new_handler([] { host_out_of_memory(); });
}

__attribute__((target("bulk-memory"), noinline)) static void CopyByInstruction(void* to, const void* from, size_t n) {
  __builtin_memmove(to, from, n);
}

template <class Word>
static inline Word Load(const char* at) {
  Word word;
  __builtin_memcpy(&word, at, sizeof word);
  return word;
}

template <class Word>
static inline void Store(char* at, Word word) {
  __builtin_memcpy(at, &word, sizeof word);
}

// Copies between one and two words with two possibly overlapping moves, which avoids a loop and its branch
// mispredictions. Both words are read before either is written.
template <class Word>
static inline void CopyEnds(char* to, const char* from, size_t n) {
  const Word first = Load<Word>(from), last = Load<Word>(from + n - sizeof(Word));
  Store(to, first);
  Store(to + n - sizeof(Word), last);
}

// Copies more than 16 bytes, front to back. `to` must not point into the source.
__attribute__((no_builtin)) static inline void CopyForward(char* to, const char* from, size_t n) {
  const uint64_t before_last = Load<uint64_t>(from + n - 16), last = Load<uint64_t>(from + n - 8);
  for (size_t at = 0; at < n - 16; at += 16) CopyEnds<uint64_t>(to + at, from + at, 16);
  Store(to + n - 16, before_last);
  Store(to + n - 8, last);
}

// The end of the memory that malloc() has taken.
static uint64_t heap_end = 0;

extern "C" {

// libc's sbrk() grows the memory on each call. That is slow, because the host must then replace its buffer. This one
// grows the memory to an eighth more than is needed. Pages that malloc() has not taken are never touched, so they cost
// no physical memory.
void* sbrk(intptr_t increment) {
  constexpr uint64_t kPage = 1 << 16;
  const uint64_t pages = __builtin_wasm_memory_size(0);
  if (heap_end == 0) heap_end = pages * kPage;
  if (increment < 0) return reinterpret_cast<void*>(-1);
  const uint64_t needed = (heap_end + increment + kPage - 1) / kPage;
  if (needed > pages && __builtin_wasm_memory_grow(0, needed + needed / 8 - pages) == SIZE_MAX &&
      __builtin_wasm_memory_grow(0, needed - pages) == SIZE_MAX)
    host_out_of_memory();
  heap_end += increment;
  return reinterpret_cast<void*>(heap_end - increment);
}

// The most memory that the module has used at any time. WebAssembly cannot give memory back.
__attribute__((export_name("usedBytes"))) double UsedBytes() { return static_cast<double>(heap_end); }

// libc's file output is linked in but never called. 8 is WASI's EBADF.
int __imported_wasi_snapshot_preview1_fd_close(int) { return 8; }
int __imported_wasi_snapshot_preview1_fd_seek(int, long long, int, int) { return 8; }
int __imported_wasi_snapshot_preview1_fd_write(int, int, int, int) { return 8; }

// libc's memcmp() compares byte by byte, and comparing keys is most of LevelDB's work. This one compares words.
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

// libc's memmove() and memcpy() are slow for unaligned data. The memory.copy instruction calls out of WebAssembly,
// which is worth it only for long copies.
__attribute__((no_builtin)) void* memmove(void* to, const void* from, size_t n) {
  auto p = static_cast<char*>(to);
  auto q = static_cast<const char*>(from);
  if (n > 256) CopyByInstruction(to, from, n);
  else if (n > 16 && reinterpret_cast<uintptr_t>(p) - reinterpret_cast<uintptr_t>(q) < n) CopyByInstruction(to, from, n);
  else if (n > 16) CopyForward(p, q, n);
  else if (n >= 8) CopyEnds<uint64_t>(p, q, n);
  else if (n >= 4) CopyEnds<uint32_t>(p, q, n);
  else if (n >= 2) CopyEnds<uint16_t>(p, q, n);
  else if (n == 1) *p = *q;
  return to;
}

void* memcpy(void* to, const void* from, size_t n) __attribute__((alias("memmove")));
}
