#ifndef SHERD_LIBRARY_H
#define SHERD_LIBRARY_H
#include "lua.h"

/* The positions in the table that describes a registered function. The host reads the first three. */
enum { FUNCTION_NAME = 1, FUNCTION_DESCRIPTION, FUNCTION_FLAGS, FUNCTION_CALLBACK };

/* Runs the compiled library on top of the stack. Returns 0 and leaves the array of its functions on top, or returns 1
   and leaves the error there. */
int run_library(lua_State *L);
#endif
