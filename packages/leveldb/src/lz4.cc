// Compiles LZ4, unmodified, with the same flags as the other files.
#include "lz4/lz4.c"
