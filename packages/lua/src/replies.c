/* Converts command replies to Lua values, and Lua values to replies, by the same rules as Redis. */
#include "exchange.h"
#include "lauxlib.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

Buffer request, output;
int script_resp = 2;

void buffer_reserve(Buffer *buffer, size_t bytes) {
  if (buffer->length + bytes <= buffer->capacity) return;
  /* Large buffers grow by an eighth, because doubling would waste much of the heap. */
  size_t needed = buffer->length + bytes, capacity = needed + (needed > 1 << 20 ? needed / 8 : needed) + 64;
  buffer->at = lua_alloc(0, buffer->at, buffer->capacity, capacity);
  buffer->capacity = capacity;
}
void buffer_put(Buffer *buffer, const void *bytes, size_t length) {
  buffer_reserve(buffer, length);
  memcpy(buffer->at + buffer->length, bytes, length);
  buffer->length += length;
}
void buffer_put32(Buffer *buffer, uint32_t value) { buffer_put(buffer, &value, 4); }

EXPORT(reserve) int reserve(int bytes) {
  if (bytes > io.input_capacity) {
    io.input = (int32_t)lua_alloc(0, (void *)io.input, (size_t)io.input_capacity, (size_t)bytes + 64);
    io.input_capacity = bytes + 64;
  }
  return io.input;
}

/* ---- RESP -> Lua */

static int is_line_end(char c) { return c == '\r' || c == '\n'; }

int push_error(lua_State *L, const char *text, size_t length) {
  const char *end = text + length, *space = NULL;
  lua_createtable(L, 0, 3);
  if (length && *text == '-') space = memchr(++text, ' ', length - 1);
  if (space) lua_pushlstring(L, text, (size_t)(space - text)); else lua_pushliteral(L, "ERR");
  lua_pushliteral(L, " ");
  if (space) text = space + 1;
  while (text < end && is_line_end(*text)) text++;
  while (text < end && is_line_end(end[-1])) end--;
  lua_pushlstring(L, text, (size_t)(end - text));
  lua_concat(L, 3);
  lua_setfield(L, -2, "err");
  return 1;
}

static void push_field(lua_State *L, const char *name, const char *text, size_t length) {
  lua_createtable(L, 0, 1);
  lua_pushlstring(L, text, length);
  lua_setfield(L, -2, name);
}

/* Pushes {map = {key = value, ...}} for a RESP3 map, or {set = {member = true, ...}} for a set. */
static const char *push_members(lua_State *L, char type, const char *next, long long count) {
  lua_createtable(L, 0, 1);
  lua_newtable(L);
  for (; count > 0; count--) {
    next = push_value(L, next);
    if (type == '%') next = push_value(L, next); else lua_pushboolean(L, 1);
    lua_settable(L, -3);
  }
  lua_setfield(L, -2, type == '%' ? "map" : "set");
  return next;
}

static const char *push_verbatim(lua_State *L, const char *text, size_t length) {
  lua_createtable(L, 0, 1);
  lua_createtable(L, 0, 2);
  lua_pushlstring(L, text, 3); lua_setfield(L, -2, "format");
  lua_pushlstring(L, text + 4, length - 4); lua_setfield(L, -2, "string");
  lua_setfield(L, -2, "verbatim_string");
  return text + length + 2;
}

const char *push_value(lua_State *L, const char *at) {
  luaL_checkstack(L, 6, "reply nested too deeply");
  const char *text = at + 1, *end = text;
  while (*end != '\r') end++;
  const char *next = end + 2;
  size_t length = (size_t)(end - text);
  long long n = strchr(":$*%~=", *at) ? strtoll(text, NULL, 10) : 0;
  switch (*at) {
    case '+': push_field(L, "ok", text, length); return next;
    case '-':
      push_error(L, at, length + 1);
      lua_pushboolean(L, 1); lua_setfield(L, -2, "ignore_error_stats_update");
      return next;
    case ':': lua_pushnumber(L, (lua_Number)n); return next;
    case '$':
      if (n < 0) { lua_pushboolean(L, 0); return next; }
      lua_pushlstring(L, next, (size_t)n);
      return next + n + 2;
    case '*':
      if (n < 0) { lua_pushboolean(L, 0); return next; }
      lua_createtable(L, (int)n, 0);
      for (int i = 1; i <= n; i++) { next = push_value(L, next); lua_rawseti(L, -2, i); }
      return next;
    case '%': case '~': return push_members(L, *at, next, n);
    case '_': lua_pushnil(L); return next;
    case '#': lua_pushboolean(L, *text == 't'); return next;
    case ',':
      lua_createtable(L, 0, 1);
      lua_pushnumber(L, strtod(text, NULL)); lua_setfield(L, -2, "double");
      return next;
    case '(': push_field(L, "big_number", text, length); return next;
    case '=': return push_verbatim(L, next, (size_t)n);
    default: __builtin_trap(); /* The host writes nothing else. */
  }
}

/* ---- Lua -> RESP */

static void put_header(char type, long long n) {
  char text[32];
  buffer_put(&output, text, (size_t)sprintf(text, "%c%lld\r\n", type, n));
}
static void put_bulk(const char *bytes, size_t length) {
  put_header('$', (long long)length);
  buffer_put(&output, bytes, length);
  buffer_put(&output, "\r\n", 2);
}
void put_line(char type, const char *text, size_t length) { /* Replaces CR and LF with spaces. */
  if (type == '-') while (length && is_line_end(text[length - 1])) length--;
  buffer_put(&output, &type, 1);
  size_t at = output.length;
  buffer_put(&output, text, length);
  for (; at < output.length; at++) if (is_line_end(output.at[at])) output.at[at] = ' ';
  buffer_put(&output, "\r\n", 2);
}
static void put_nil(void) { buffer_put(&output, "_\r\n", 3); }

/* Pushes a field of the table on top of the stack and returns 1, if the field has this type. Otherwise returns 0. */
static int push_raw_field(lua_State *L, const char *name, int type) {
  lua_pushstring(L, name);
  lua_rawget(L, -2);
  if (lua_type(L, -1) == type) return 1;
  lua_pop(L, 1);
  return 0;
}

static void put_number(double n) { /* An out-of-range cast is undefined in C. Redis on x86-64 gets INT64_MIN. */
  put_header(':', n >= -9223372036854775808.0 && n < 9223372036854775808.0 ? (long long)n : INT64_MIN);
}

static void put_verbatim(lua_State *L) {
  size_t length;
  lua_getfield(L, -1, "format"); lua_getfield(L, -2, "string");
  const char *text = lua_tolstring(L, -1, &length), *format = lua_tostring(L, -2);
  if (!text || !format) { put_header('*', 0); return; }
  char prefix[8];
  put_header('=', (long long)length + 4);
  buffer_put(&output, prefix, (size_t)sprintf(prefix, "%-3.3s:", format));
  buffer_put(&output, text, length);
  buffer_put(&output, "\r\n", 2);
}

static void put_members(lua_State *L, char type) {
  int length = 0;
  for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) length++;
  put_header(type, length);
  for (lua_pushnil(L); lua_next(L, -2);) {
    lua_pushvalue(L, -2);
    put_value(L);
    if (type == '%') put_value(L); else lua_pop(L, 1);
  }
}

static void put_array(lua_State *L) { /* The array ends at the first nil. */
  int length = 0;
  while (lua_rawgeti(L, -1, length + 1), !lua_isnil(L, -1)) { length++; lua_pop(L, 1); }
  lua_pop(L, 1);
  put_header('*', length);
  for (int i = 1; i <= length; i++) { lua_rawgeti(L, -1, i); put_value(L); }
}

static void put_table(lua_State *L) {
  size_t length;
  const char *text;
  if (push_raw_field(L, "err", LUA_TSTRING)) { text = lua_tostring(L, -1); put_line('-', text, strlen(text)); }
  else if (push_raw_field(L, "ok", LUA_TSTRING)) { text = lua_tostring(L, -1); put_line('+', text, strlen(text)); }
  else if (push_raw_field(L, "double", LUA_TNUMBER)) {
    char number[40];
    put_line(',', number, (size_t)sprintf(number, "%.17g", lua_tonumber(L, -1)));
  }
  else if (push_raw_field(L, "big_number", LUA_TSTRING)) {
    text = lua_tolstring(L, -1, &length);
    put_line('(', text, length);
  }
  else if (push_raw_field(L, "verbatim_string", LUA_TTABLE)) put_verbatim(L);
  else if (push_raw_field(L, "map", LUA_TTABLE)) put_members(L, '%');
  else if (push_raw_field(L, "set", LUA_TTABLE)) put_members(L, '~');
  else put_array(L);
}

/* The maximum nesting depth of a reply. It is limited because the code that later handles the reply is recursive. */
#define REPLY_DEPTH_MAX 128

void put_value(lua_State *L) {
  static int depth;
  if (depth >= REPLY_DEPTH_MAX || !lua_checkstack(L, 5)) {
    put_line('-', "ERR reached lua stack limit", 27);
    lua_pop(L, 1);
    return;
  }
  int top = lua_gettop(L);
  depth++;
  size_t length;
  const char *text;
  switch (lua_type(L, -1)) {
    case LUA_TSTRING: text = lua_tolstring(L, -1, &length); put_bulk(text, length); break;
    case LUA_TNUMBER: put_number(lua_tonumber(L, -1)); break;
    case LUA_TBOOLEAN:
      if (script_resp == 3) put_line('#', lua_toboolean(L, -1) ? "t" : "f", 1);
      else if (lua_toboolean(L, -1)) put_header(':', 1);
      else put_nil();
      break;
    case LUA_TTABLE: put_table(L); break;
    default: put_nil();
  }
  depth--;
  lua_settop(L, top - 1);
}
