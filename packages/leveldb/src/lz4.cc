// Compiles LZ4, unmodified, with the settings for WebAssembly.

// LZ4 enables its faster decoder only on the processors that it knows.
#define LZ4_FAST_DEC_LOOP 1
#include "lz4/lz4.c"
