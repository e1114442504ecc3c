/* What stands below Lua here: memory, the budget, numbers as text. The host reads and writes `io` directly. */
#ifndef SHERD_RUNTIME_H
#define SHERD_RUNTIME_H
#include <stddef.h>
#include <stdint.h>

typedef struct {
  int32_t in, in_capacity; /* 0  exchange buffer, host -> Lua: see reserve */
  int32_t out, out_length; /* 8  the run's reply, or why a script does not compile */
  int32_t top;             /* 16 high-water mark: memory above it was never touched */
  int32_t limit;           /* 20 top may not pass this */
  int32_t stopped;         /* 24 why a run trapped: STOPPED_* */
  int32_t budget;          /* 28 work left: lvm.c, the counters in C code and the allocator take from it */
  int32_t low;             /* 32 about how far down the C stack was used: see STACK_MARGIN_BYTES of the host */
  int32_t checkpoint;      /* 36 the budget below which `checkpoint` is called; never negative */
} Io;
extern Io io;

enum { STOPPED_BUDGET = 1, STOPPED_MEMORY = 2 };
_Noreturn void stop(int why);
/* Stops a run whose budget is used up. Otherwise it tells the host that the run goes on. */
__attribute__((cold, noinline)) void checkpoint(void);

void *lua_alloc(void *ud, void *p, size_t old_size, size_t size);
int number_to_text(char *s, double n);

/* Recursion in C must end here, long before V8's own stack does: where that one ends differs between machines, callers and
   compiler tiers, and would make replicas differ. */
#define MAX_DEPTH 1000

#define CHARGE(n) do { if ((io.budget -= (int32_t)(n)) < io.checkpoint) checkpoint(); } while (0)

/* Most of the stack is never used, and to clear all of it before each run would take longer than the run. */
#define NOTE_STACK() do { \
  int32_t here = (int32_t)(intptr_t)__builtin_frame_address(0); \
  if (here < io.low) io.low = here; \
} while (0)
#endif
