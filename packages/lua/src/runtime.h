/* The runtime below Lua: the allocator, the instruction budget and number formatting. */
#ifndef SHERD_RUNTIME_H
#define SHERD_RUNTIME_H
#include <stddef.h>
#include <stdint.h>

/* The state that the host reads and writes directly. Each comment starts with the field's byte offset. */
typedef struct {
  int32_t input, input_capacity; /* 0  the buffer to which the host writes: see `reserve` */
  int32_t output, output_length; /* 8  the run's reply, or the error of a script that does not compile */
  int32_t heap_top;              /* 16 the high-water mark of the heap: memory above it was never touched */
  int32_t heap_limit;            /* 20 the maximum of `heap_top` */
  int32_t stop_reason;           /* 24 why a run trapped: STOPPED_* */
  int32_t budget;                /* 28 the instructions left; the interpreter, C code and the allocator all charge it */
  int32_t stack_low;             /* 32 about the lowest address that the C stack has reached: see RECORD_STACK_DEPTH */
  int32_t checkpoint;            /* 36 the budget below which `checkpoint` is called; never negative */
} Io;
extern Io io;

enum { STOPPED_BUDGET = 1, STOPPED_MEMORY = 2 };
/* Aborts the run with a trap, which neither Lua nor C can catch. */
_Noreturn void stop(int reason);
/* Aborts the run if its budget is used up. Otherwise it tells the host that the script is still running. */
__attribute__((cold, noinline)) void checkpoint(void);

void *lua_alloc(void *ud, void *p, size_t old_size, size_t size);
int number_to_text(char *s, double n);

/* The limit on recursion in C. It must be reached long before V8's stack overflows. The depth of that overflow
   depends on the machine, the caller and the compiler tier, so replicas would diverge. */
#define MAX_DEPTH 1000

/* Subtracts `n` instructions from the budget. */
#define CHARGE(n) do { if ((io.budget -= (int32_t)(n)) < io.checkpoint) checkpoint(); } while (0)

/* Records how deep the C stack has grown, so that the host zeroes only the used part before the next run. Zeroing
   all of it would take longer than a typical run. See STACK_MARGIN_BYTES in the host. */
#define RECORD_STACK_DEPTH() do { \
  int32_t here = (int32_t)(intptr_t)__builtin_frame_address(0); \
  if (here < io.stack_low) io.stack_low = here; \
} while (0)
#endif
