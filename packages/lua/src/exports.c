/* The functions that the host calls. It calls `init` once, and `load` to compile each script. It saves an image of
   the memory after `load`, and restores it before each `run`. For a function library, it calls `load_library` and
   `run_function` instead. */
#include "exchange.h"
#include "library.h"
#include "redis.h"
#include "lauxlib.h"
#include "lualib.h"
#include <string.h>

int luaopen_cjson(lua_State *), luaopen_struct(lua_State *), luaopen_cmsgpack(lua_State *), luaopen_bit(lua_State *);

static lua_State *state;
static char script_sha1[41];

/* The error handler of a run. It converts the error to a table, and adds the source and line at which it was raised. */
static int on_error(lua_State *L) {
  lua_Debug frame;
  int known = lua_getstack(L, 1, &frame) && lua_getinfo(L, "nSl", &frame);
  if (known && *frame.what == 'C') known = lua_getstack(L, 2, &frame) && lua_getinfo(L, "nSl", &frame);
  if (!lua_istable(L, 1)) {
    const char *text = lua_tostring(L, 1);
    lua_createtable(L, 0, 3);
    lua_pushfstring(L, "ERR %s", text ? text : lua_isnil(L, 1) ? "nil" : luaL_typename(L, 1));
    lua_setfield(L, -2, "err");
  }
  if (known) {
    lua_pushstring(L, frame.source); lua_setfield(L, -2, "source");
    lua_pushinteger(L, frame.currentline); lua_setfield(L, -2, "line");
  }
  return 1;
}

static int on_missing_global(lua_State *L) {
  return luaL_error(L, "Script attempted to access nonexistent global variable '%s'", luaL_checkstring(L, 2));
}

/* Makes the table on top of the stack read-only, recursively and including metatables. */
static void make_readonly(lua_State *L) {
  if (lua_isreadonlytable(L, -1)) return;
  lua_enablereadonlytable(L, -1, 1);
  luaL_checkstack(L, 3, "protect");
  for (lua_pushnil(L); lua_next(L, -2); lua_pop(L, 1)) if (lua_istable(L, -1)) make_readonly(L);
  if (lua_getmetatable(L, -1)) { make_readonly(L); lua_pop(L, 1); }
}

static void open_libraries(lua_State *L) {
  static const luaL_Reg libraries[] = { { "", luaopen_base }, { "table", luaopen_table }, { "string", luaopen_string },
    { "math", luaopen_math }, { "cjson", luaopen_cjson }, { "struct", luaopen_struct }, { "cmsgpack", luaopen_cmsgpack },
    { "bit", luaopen_bit }, { 0, 0 } };
  static const char *const removed[] = { "dofile", "loadfile", "print", "newproxy", "setfenv", "getfenv", 0 };
  for (const luaL_Reg *library = libraries; library->func; library++) {
    lua_pushcfunction(L, library->func);
    lua_pushstring(L, library->name);
    lua_call(L, 1, 0);
  }
  for (int i = 0; removed[i]; i++) { lua_pushnil(L); lua_setglobal(L, removed[i]); }
  open_redis(L);
  lua_newtable(L);
  lua_pushcfunction(L, on_missing_global); lua_setfield(L, -2, "__index");
  lua_setmetatable(L, LUA_GLOBALSINDEX);
  lua_pushvalue(L, LUA_GLOBALSINDEX); make_readonly(L); lua_pop(L, 1);
  lua_pushliteral(L, "");
  if (lua_getmetatable(L, -1)) make_readonly(L);
  lua_settop(L, 0);
}

/* Delays the first garbage collection of a run until the heap has grown to 10 times its present size. */
static void postpone_collection(lua_State *L) {
  lua_gc(L, LUA_GCSETPAUSE, 1000);
  lua_gc(L, LUA_GCCOLLECT, 0);
  lua_gc(L, LUA_GCSETPAUSE, 200);
}

void __wasm_call_ctors(void); /* Without this call wasm-ld wraps every export in constructors and exit(). */
EXPORT(init) void init(void) {
  __wasm_call_ctors();
  lua_State *L = state = lua_newstate(lua_alloc, 0);
  open_libraries(L);
  lua_pushcfunction(L, on_error);  /* Stays at stack index 1. The script or the array of functions is at 2. */
  postpone_collection(L);
  reserve(4096);
  buffer_reserve(&request, 1024);
  buffer_reserve(&output, 1024);
}

/* Tells the host where the reply is. */
static void set_output(void) { io.output = (int32_t)output.at; io.output_length = (int32_t)output.length; }

/* Computes the SHA-1 of the text in the input buffer, and points `io.output` at its 40 hex digits. */
EXPORT(digest) void digest(int length) {
  sha1((const unsigned char *)io.input, (size_t)length, script_sha1);
  io.output = (int32_t)script_sha1;
  io.output_length = 40;
}

/* Compiles the script in the input buffer, ignoring its first `skipped` bytes. Returns 0 on success. Otherwise the
   reply holds the error. */
EXPORT(load) int load(int length, int skipped) {
  const char *text = (const char *)io.input;
  sha1((const unsigned char *)text, (size_t)length, script_sha1);
  output.length = 0;
  int failed = luaL_loadbuffer(state, text + skipped, (size_t)(length - skipped), "@user_script");
  if (failed) {
    lua_pushfstring(state, "ERR Error compiling script (new function): %s", lua_tostring(state, -1));
    text = lua_tostring(state, -1);
    put_line('-', text, strlen(text));
  }
  set_output();
  return failed;
}

static int fail_to_load(const char *format, const char *detail) {
  const char *text = lua_pushfstring(state, format, detail ? detail : "unknown error");
  put_line('-', text, strlen(text));
  set_output();
  return 1;
}

/* Like `load`, but it also runs the library's top level. On success the reply describes the registered functions. */
EXPORT(load_library) int load_library(int length, int skipped) {
  lua_State *L = state;
  output.length = 0;
  if (luaL_loadbuffer(L, (const char *)io.input + skipped, (size_t)(length - skipped), "@user_function"))
    return fail_to_load("ERR Error compiling function: %s", lua_tostring(L, -1));
  if (run_library(L)) {
    if (!lua_istable(L, -1)) return fail_to_load("ERR Error registering functions: ERR %s", lua_tostring(L, -1));
    lua_getfield(L, -1, "err");
    return fail_to_load("ERR Error registering functions: %s", lua_tostring(L, -1));
  }
  lua_pushvalue(L, 2);
  put_value(L);
  postpone_collection(L);
  set_output();
  return 0;
}

/* Pushes the list of strings at `at` as an array, and returns the address after the list. The list is a 32-bit count,
   followed by the 32-bit length and the bytes of each string. */
static const char *push_list(const char *at) {
  uint32_t count, length;
  memcpy(&count, at, 4);
  at += 4;
  lua_createtable(state, (int)count, 0);
  for (uint32_t i = 1; i <= count; i++) {
    memcpy(&length, at, 4);
    lua_pushlstring(state, at + 4, length);
    lua_rawseti(state, -2, (int)i);
    at += 4 + length;
  }
  return at;
}

/* Appends the error on top of the stack to `output`. `name` is the SHA-1 of the script, or the name of the function. */
static void put_error(lua_State *L, const char *name) {
  if (!lua_istable(L, -1)) { /* An error in the handler, or stack overflow inside it. */
    const char *text = lua_tostring(L, -1);
    lua_pushfstring(L, "ERR Error running script %s, %s", name, text ? text : "execution failure");
  } else {
    lua_getfield(L, -1, "err"); lua_getfield(L, -2, "source"); lua_getfield(L, -3, "line");
    const char *error = lua_tostring(L, -3), *source = lua_tostring(L, -2), *line = lua_tostring(L, -1);
    if (!error) error = "ERR unknown error";
    if (source && line) lua_pushfstring(L, "%s script: %s, on %s:%s.", error, name, source, line);
    else lua_pushstring(L, error);
  }
  const char *text = lua_tostring(L, -1);
  put_line('-', text, strlen(text));
}

/* Runs the loaded script. The input buffer holds KEYS and ARGV. */
EXPORT(run) void run(uint32_t seed) {
  lua_State *L = state;
  script_resp = 2;
  random_seed(seed);
  lua_enablereadonlytable(L, LUA_GLOBALSINDEX, 0);
  push_list(push_list((const char *)io.input));
  lua_setglobal(L, "ARGV");
  lua_setglobal(L, "KEYS");
  lua_enablereadonlytable(L, LUA_GLOBALSINDEX, 1);
  output.length = 0;
  if (lua_pcall(L, 0, 1, 1)) put_error(L, script_sha1); else put_value(L);
  set_output();
}

/* Calls the registered function at `index`, counted from 0. The input buffer holds its keys and arguments. */
EXPORT(run_function) void run_function(uint32_t seed, int index) {
  lua_State *L = state;
  io.checkpoint = INT32_MAX; /* The checkpoint in the image was computed from the smaller budget for loading. */
  script_resp = 2;
  random_seed(seed);
  lua_rawgeti(L, 2, index + 1);
  lua_rawgeti(L, 3, FUNCTION_NAME);
  lua_rawgeti(L, 3, FUNCTION_CALLBACK);
  push_list(push_list((const char *)io.input));
  output.length = 0;
  if (lua_pcall(L, 2, 1, 1)) put_error(L, lua_tostring(L, 4)); else put_value(L);
  set_output();
}
