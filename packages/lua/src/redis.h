#ifndef SHERD_REDIS_H
#define SHERD_REDIS_H
#include "lua.h"
#include <stdint.h>

/* Adds the library `redis`, which is also named `server`, to the globals, and changes pcall and math as Redis does. */
void open_redis(lua_State *L);
/* Raises an error table with this text, and does not return. */
int raise_error(lua_State *L, const char *text);
void random_seed(uint32_t seed);
#endif
