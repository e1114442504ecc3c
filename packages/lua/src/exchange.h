/* The buffers through which Lua and the host exchange bytes, and the conversions between RESP and Lua values. The
   host is the JavaScript code in packages/server/src/core/execution/scripting. */
#ifndef SHERD_EXCHANGE_H
#define SHERD_EXCHANGE_H
#include "runtime.h"
#include "lua.h"

#define EXPORT(name) __attribute__((export_name(#name)))
#define IMPORT(name) __attribute__((import_module("host"), import_name(#name)))

typedef struct { char *at; size_t length, capacity; } Buffer;
/* A command for the host: the number of arguments, then the length and bytes of each. redis.log() uses it for its
   text. */
extern Buffer request;
/* The script's reply. */
extern Buffer output;

/* Grows the buffer so that `bytes` more bytes fit. */
void buffer_reserve(Buffer *buffer, size_t bytes);
void buffer_put(Buffer *buffer, const void *bytes, size_t length);
void buffer_put32(Buffer *buffer, uint32_t value);

/* Grows the input buffer, `io.input`, to at least `bytes` bytes and returns its address. The host writes its data
   there. */
int reserve(int bytes);

/* Appends a reply of one line to `output`. */
void put_line(char type, const char *text, size_t length);
/* Pops the value on top of the stack and appends it to `output`. It always writes RESP3, whichever protocol the
   client uses. */
void put_value(lua_State *L);
/* Pushes the RESP value at `at` as a Lua value, and returns the address after it. */
const char *push_value(lua_State *L, const char *at);
/* Pushes an error table {err = "CODE text"}; returns 1. */
int push_error(lua_State *L, const char *text, size_t length);

/* The RESP version of the replies to the running script's commands, which redis.setresp() changes. */
extern int script_resp;

void sha1(const unsigned char *text, size_t length, char hex[41]);
#endif
