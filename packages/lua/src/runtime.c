/* The runtime that Lua needs on wasm32 without an operating system: the instruction budget, an allocator, setjmp and
   longjmp, number formatting, and stubs for file access. */
#include "exchange.h"
#include <setjmp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

Io io = { .heap_limit = 32 << 20, .budget = INT32_MAX, .checkpoint = INT32_MAX };
extern unsigned char __heap_base;

_Noreturn void stop(int reason) { io.stop_reason = reason; __builtin_trap(); }
_Noreturn void abort(void) { __builtin_trap(); }
_Noreturn void exit(int c) { (void)c; __builtin_trap(); }

IMPORT(progress) extern void host_progress(void);
#define CHECKPOINT_INSTRUCTIONS 1000000 /* 1 to 7 ms */

void checkpoint(void) {
  if (io.budget < 0) stop(STOPPED_BUDGET);
  io.checkpoint = io.budget > CHECKPOINT_INSTRUCTIONS ? io.budget - CHECKPOINT_INSTRUCTIONS : 0;
  host_progress();
}

/* clang's -fsanitize-coverage=trace-pc inserts a call to this function into every basic block of Lua's C libraries.
   Work in C, such as a backtracking pattern or a huge concat, therefore counts toward the budget too. */
void __sanitizer_cov_trace_pc(void) { RECORD_STACK_DEPTH(); CHARGE(1); }

/* libc is not instrumented, so these wrappers charge for its string functions: one instruction per 16 bytes. */
#define COUNTED(type, name, params, args, bytes) \
  extern type __real_##name params; \
  type __wrap_##name params { type r = __real_##name args; CHARGE((size_t)(bytes) >> 4); return r; }
COUNTED(void *, memchr, (const void *p, int c, size_t n), (p, c, n), r ? (char *)r - (char *)p : n)
COUNTED(int, memcmp, (const void *a, const void *b, size_t n), (a, b, n), n)
COUNTED(size_t, strlen, (const char *s), (s), r)
COUNTED(char *, strpbrk, (const char *s, const char *set), (s, set), r ? r - s : __real_strlen(s))
COUNTED(double, strtod, (const char *s, char **end), (s, end), end ? *end - s : 0)
COUNTED(unsigned long, strtoul, (const char *s, char **end, int base), (s, end, base), end ? *end - s : 0)

int __wrap_strcoll(const char *a, const char *b) { /* Compares bytes, whereas redis-server uses the locale. */
  size_t i = 0;
  while (a[i] && a[i] == b[i]) i++;
  CHARGE(i >> 4);
  return (unsigned char)a[i] - (unsigned char)b[i];
}

/* ---- The allocator: a free list per size class, on top of a bump pointer. It is deterministic, and its state is
   part of the memory image that is restored before each run. */
static void *free_list[128];
/* Returns the size class for `n` bytes, and stores the size of its blocks in `*size`. */
static unsigned size_class(size_t n, size_t *size) {
  if (n <= 512) { *size = (n + 15) & ~15u; return (unsigned)(*size >> 4); }       /* 1..32 */
  unsigned b = 31 - (unsigned)__builtin_clz((unsigned)n - 1);                    /* 4 classes per doubling */
  unsigned q = ((unsigned)(n - 1) >> (b - 2)) & 3;
  *size = (size_t)(5 + q) << (b - 2);
  return 33 + (b - 9) * 4 + q;
}
static void *allocate(size_t n) {
  size_t size;
  if (n > (size_t)io.heap_limit) stop(STOPPED_MEMORY);
  unsigned c = size_class(n, &size);
  CHARGE(1 + (size >> 6));
  void *p = free_list[c];
  if (p) { free_list[c] = *(void **)p; return p; }
  if (!io.heap_top) io.heap_top = (int32_t)(((uintptr_t)&__heap_base + 15) & ~15u);
  if (size > (size_t)(io.heap_limit - io.heap_top)) stop(STOPPED_MEMORY);
  p = (void *)io.heap_top;
  io.heap_top += size;
  return p;
}
static void deallocate(void *p, size_t n) {
  size_t size;
  unsigned c = size_class(n, &size);
  *(void **)p = free_list[c];
  free_list[c] = p;
}
void *lua_alloc(void *ud, void *p, size_t old_size, size_t size) {
  (void)ud;
  if (!size) { if (p && old_size) deallocate(p, old_size); return NULL; }
  if (!p || !old_size) return allocate(size);
  size_t a, b;
  if (size_class(old_size, &a) == size_class(size, &b)) return p;
  if (b > a && (intptr_t)p + (intptr_t)a == io.heap_top && b <= (size_t)(io.heap_limit - (intptr_t)p)) {
    CHARGE((b - a) >> 6);
    io.heap_top += b - a; /* the last block grows in place */
    return p;
  }
  void *q = allocate(size);
  memcpy(q, p, old_size < size ? old_size : size);
  deallocate(p, old_size);
  return q;
}
/* cjson's strbuf and the setjmp tables call malloc, which uses the same allocator and stores the size in a header. */
void *malloc(size_t n) { size_t *p = allocate(n + 16); p[0] = n + 16; return p + 4; }
void free(void *p) { if (p) deallocate((size_t *)p - 4, ((size_t *)p)[-4]); }
void *calloc(size_t a, size_t b) { return memset(malloc(a * b), 0, a * b); }
void *realloc(void *p, size_t n) {
  if (!p) return malloc(n);
  size_t *q = lua_alloc(NULL, (size_t *)p - 4, ((size_t *)p)[-4], n + 16);
  q[0] = n + 16;
  return q + 4;
}

/* ---- The helpers to which clang 16 lowers setjmp and longjmp. LLVM's pass WebAssemblyLowerEmscriptenEHSjLj
   defines their names and behaviour. */
typedef struct { uintptr_t id; uint32_t label; } SetjmpEntry;
static uintptr_t last_setjmp_id;
static uint32_t tempRet0;
void setTempRet0(uint32_t v) { tempRet0 = v; }
uint32_t getTempRet0(void) { return tempRet0; }
SetjmpEntry *saveSetjmp(uintptr_t *env, uint32_t label, SetjmpEntry *table, uint32_t size) {
  uint32_t i = 0;
  *env = ++last_setjmp_id;
  while (i < size && table[i].id) i++;
  if (i + 1 >= size) { size *= 2; table = realloc(table, sizeof(SetjmpEntry) * (size + 1)); }
  table[i] = (SetjmpEntry){ *env, label };
  table[i + 1].id = 0;
  tempRet0 = size;
  return table;
}
uint32_t testSetjmp(uintptr_t id, SetjmpEntry *table, uint32_t size) {
  for (uint32_t i = 0; i < size && table[i].id; i++) if (table[i].id == id) return table[i].label;
  return 0;
}
static struct { void *env; int val; } jump;
_Noreturn void __wasm_longjmp(void *env, int val) {
  jump.env = env;
  jump.val = val ? val : 1;
  __builtin_wasm_throw(1, &jump); /* tag 1: C's longjmp, see longjmp-tag.s */
}

/* ---- Formats numbers as %.14g, with a fast path for integers. All NaNs print alike, because WebAssembly does not
   specify their sign. */
int number_to_text(char *s, double n) {
  if (n != n) return strcpy(s, "-nan"), 4; /* what Redis on x86-64 prints for 0/0 */
  if (n > -1e14 && n < 1e14 && n == (double)(int64_t)n && (n != 0 || !__builtin_signbit(n))) {
    char t[24], *p = t + sizeof t;
    uint64_t u = (uint64_t)(n < 0 ? -n : n);
    do *--p = (char)('0' + u % 10); while (u /= 10);
    if (n < 0) *--p = '-';
    size_t len = (size_t)(t + sizeof t - p);
    memcpy(s, p, len);
    s[len] = 0;
    return (int)len;
  }
  return sprintf(s, "%.14g", n);
}

/* ---- Stubs for file access. Lua's loadfile, dofile and print refer to them, but the sandbox removes all three. */
#undef stdin
#undef stdout
#undef stderr
FILE *const stdin = 0, *const stdout = 0, *const stderr = 0;
long __stderr_FILE[64]; /* libc's printf refers to this to report that it lacks long double. */
FILE *fopen(const char *a, const char *b) { (void)a; (void)b; return NULL; }
FILE *freopen(const char *a, const char *b, FILE *f) { (void)a; (void)b; (void)f; return NULL; }
int fclose(FILE *f) { (void)f; return 0; }
int ferror(FILE *f) { (void)f; return 0; }
int feof(FILE *f) { (void)f; return 1; }
int getc(FILE *f) { (void)f; return EOF; }
int ungetc(int c, FILE *f) { (void)f; return c; }
size_t fread(void *p, size_t a, size_t b, FILE *f) { (void)p; (void)a; (void)b; (void)f; return 0; }
int fputs(const char *s, FILE *f) { (void)s; (void)f; return 0; }
int fputc(int c, FILE *f) { (void)f; return c; }
int putc(int c, FILE *f) { (void)f; return c; }
int fprintf(FILE *f, const char *s, ...) { (void)f; (void)s; return 0; }
