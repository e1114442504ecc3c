/* Runs the top level of a function library, which may only register functions and write to the log. */
#include "exchange.h"
#include "library.h"
#include "redis.h"
#include "lauxlib.h"
#include <strings.h>

static int is_loading;

/* Bit N of a function's flags is the flag at index N. The host has the same list. */
static const char *const FLAGS[] = { "no-writes", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys", 0 };

/* Converts the array of flag names on top of the stack to a bit mask. */
static int parse_flags(lua_State *L) {
  if (!lua_istable(L, -1))
    raise_error(L, "flags argument to server.register_function must be a table representing function flags");
  int flags = 0;
  for (int i = 1; lua_rawgeti(L, -1, i), !lua_isnil(L, -1); i++) {
    const char *name = lua_tostring(L, -1);
    int bit = 0;
    while (name && FLAGS[bit] && strcasecmp(name, FLAGS[bit])) bit++;
    if (!name || !FLAGS[bit]) raise_error(L, "unknown flag given");
    flags |= 1 << bit;
    CHARGE(10);
    lua_pop(L, 1);
  }
  lua_pop(L, 1);
  return flags;
}

/* These two move the value on top of the stack into the table at the index `function`. */
static void take_text(lua_State *L, int function, int field, const char *error_message) {
  if (!lua_tostring(L, -1)) raise_error(L, error_message);
  lua_rawseti(L, function, field);
}
static void take_callback(lua_State *L, int function, const char *error_message) {
  if (!lua_isfunction(L, -1)) raise_error(L, error_message);
  lua_rawseti(L, function, FUNCTION_CALLBACK);
}

static void require_field(lua_State *L, int function, int field, const char *error_message) {
  lua_rawgeti(L, function, field);
  if (lua_isnil(L, -1)) raise_error(L, error_message);
  lua_pop(L, 1);
}

static void take_named_arguments(lua_State *L, int function) {
  if (!lua_istable(L, 1))
    raise_error(L, "calling server.register_function with a single argument is only applicable to Lua table "
      "(representing named arguments).");
  for (lua_pushnil(L); lua_next(L, 1);) {
    if (!lua_isstring(L, -2)) raise_error(L, "named argument key given to server.register_function is not a string");
    /* Converting a numeric key in place would confuse lua_next. */
    const char *key = lua_type(L, -2) == LUA_TSTRING ? lua_tostring(L, -2) : "";
    CHARGE(10);
    if (!strcasecmp(key, "function_name"))
      take_text(L, function, FUNCTION_NAME, "function_name argument given to server.register_function must be a string");
    else if (!strcasecmp(key, "description"))
      take_text(L, function, FUNCTION_DESCRIPTION, "description argument given to server.register_function must be a string");
    else if (!strcasecmp(key, "callback"))
      take_callback(L, function, "callback argument given to server.register_function must be a function");
    else if (!strcasecmp(key, "flags")) {
      lua_pushinteger(L, parse_flags(L));
      lua_rawseti(L, function, FUNCTION_FLAGS);
      lua_pop(L, 1);
    } else raise_error(L, "unknown argument given to server.register_function");
  }
  require_field(L, function, FUNCTION_NAME, "server.register_function must get a function name argument");
  require_field(L, function, FUNCTION_CALLBACK, "server.register_function must get a callback argument");
}

/* Its upvalue is the array of the library's functions. */
static int register_function(lua_State *L) {
  int count = lua_gettop(L), function = count + 1;
  if (!is_loading) return raise_error(L, "server.register_function can only be called on FUNCTION LOAD command");
  if (count < 1 || count > 2) return raise_error(L, "wrong number of arguments to server.register_function");
  lua_createtable(L, FUNCTION_CALLBACK, 0);
  lua_pushboolean(L, 0); lua_rawseti(L, function, FUNCTION_DESCRIPTION);
  lua_pushinteger(L, 0); lua_rawseti(L, function, FUNCTION_FLAGS);
  if (count == 1) take_named_arguments(L, function);
  else {
    lua_pushvalue(L, 1);
    take_text(L, function, FUNCTION_NAME, "first argument to server.register_function must be a string");
    lua_pushvalue(L, 2);
    take_callback(L, function, "second argument to server.register_function must be a function");
  }
  lua_rawseti(L, lua_upvalueindex(1), (int)lua_objlen(L, lua_upvalueindex(1)) + 1);
  return 0;
}

/* Pushes the globals that the top level sees: only a reduced `redis`, under both of its names. */
static void push_loading_globals(lua_State *L, int functions) {
  static const char *const shared[] = { "log", "LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING", "REDIS_VERSION",
    "REDIS_VERSION_NUM", "SERVER_NAME", "VALKEY_VERSION", "VALKEY_VERSION_NUM", 0 };
  lua_newtable(L);
  lua_newtable(L);
  lua_getglobal(L, "redis");
  for (int i = 0; shared[i]; i++) { lua_getfield(L, -1, shared[i]); lua_setfield(L, -3, shared[i]); }
  lua_pop(L, 1);
  lua_pushvalue(L, functions);
  lua_pushcclosure(L, register_function, 1);
  lua_setfield(L, -2, "register_function");
  /* The metatable of the real globals makes a missing name an error. */
  lua_getmetatable(L, LUA_GLOBALSINDEX); lua_setmetatable(L, -2);
  lua_enablereadonlytable(L, -1, 1);
  lua_pushvalue(L, -1); lua_setfield(L, -3, "redis");
  lua_setfield(L, -2, "server");
  lua_getmetatable(L, LUA_GLOBALSINDEX); lua_setmetatable(L, -2);
}

/* The library's environment is an empty, read-only table. While the top level runs, its __index is the reduced set
   of globals. Afterwards it is the real globals, which the library's functions therefore see when they are called. */
int run_library(lua_State *L) {
  int chunk = lua_gettop(L), functions = chunk + 1, metatable = chunk + 2;
  lua_newtable(L);
  lua_newtable(L);
  push_loading_globals(L, functions);
  lua_setfield(L, metatable, "__index");
  lua_newtable(L);
  lua_pushvalue(L, metatable); lua_setmetatable(L, -2);
  lua_enablereadonlytable(L, -1, 1);
  lua_setfenv(L, chunk);
  lua_pushvalue(L, chunk);
  is_loading = 1;
  int failed = lua_pcall(L, 0, 0, 0);
  is_loading = 0;
  if (failed) return 1;
  lua_pushvalue(L, LUA_GLOBALSINDEX);
  lua_setfield(L, metatable, "__index");
  lua_settop(L, functions);
  lua_remove(L, chunk);
  return 0;
}
