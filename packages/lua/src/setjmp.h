/* wasi-libc has no setjmp.h. clang's -wasm-enable-sjlj rewrites these two calls to use the helpers in runtime.c. */
#ifndef SHERD_SETJMP_H
#define SHERD_SETJMP_H
typedef unsigned long jmp_buf[1];
int setjmp(jmp_buf) __attribute__((returns_twice));
_Noreturn void longjmp(jmp_buf, int);
#endif
