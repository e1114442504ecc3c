/* The `redis` library, and Redis' replacements for pcall, math.random and math.randomseed. */
#include "exchange.h"
#include "redis.h"
#include "lauxlib.h"
#include <math.h>
#include <stdio.h>
#include <string.h>

/* Runs a command, writes its RESP reply to the input buffer and returns the reply's length. Any of these imports may
   throw a JavaScript exception, which aborts the run and cannot be caught in Lua. */
IMPORT(call) extern int host_call(const char *request, int length, int resp);
/* Returns 1 if the user may run the command, 0 if not, and -1 if the command is unknown. */
IMPORT(allowed) extern int host_allowed(const char *request, int length);
IMPORT(log) extern void host_log(int level, const char *text, int length);

int raise_error(lua_State *L, const char *text) { push_error(L, text, strlen(text)); return lua_error(L); }

/* Encodes the arguments into `request` and returns 1. If they are invalid, it pushes an error and returns 0. */
static int put_arguments(lua_State *L) {
  static const char no_arguments[] = "Please specify at least one argument for this redis lib call";
  static const char wrong_type[] = "Lua redis lib command arguments must be strings or integers";
  int count = lua_gettop(L);
  if (!count) { push_error(L, no_arguments, sizeof no_arguments - 1); return 0; }
  request.length = 0;
  buffer_put32(&request, (uint32_t)count);
  for (int i = 1; i <= count; i++) {
    size_t length;
    char number[40];
    const char *text = number;
    if (lua_type(L, i) == LUA_TNUMBER) {
      double n = lua_tonumber(L, i);
      int plain = n != n || n == (double)(int32_t)n;
      length = (size_t)(plain ? number_to_text(number, n) : sprintf(number, "%.17g", n));
    } else if (!(text = lua_tolstring(L, i, &length))) {
      push_error(L, wrong_type, sizeof wrong_type - 1);
      return 0;
    }
    buffer_put32(&request, (uint32_t)length);
    buffer_put(&request, text, length);
  }
  lua_settop(L, 0);
  CHARGE(100 + (request.length >> 4));
  return 1;
}

static int call_command(lua_State *L, int raise_on_error) {
  if (!put_arguments(L)) return raise_on_error ? lua_error(L) : 1;
  int length = host_call(request.at, (int)request.length, script_resp);
  CHARGE(length >> 4);
  const char *reply = (const char *)io.input;
  push_value(L, reply);
  return raise_on_error && *reply == '-' ? lua_error(L) : 1;
}
static int redis_call(lua_State *L) { return call_command(L, 1); }
static int redis_pcall(lua_State *L) { return call_command(L, 0); }

static int redis_acl_check_cmd(lua_State *L) {
  if (!put_arguments(L)) return lua_error(L);
  int allowed = host_allowed(request.at, (int)request.length);
  if (allowed < 0) return raise_error(L, "Invalid command passed to redis.acl_check_cmd()");
  lua_pushboolean(L, allowed);
  return 1;
}

static int redis_sha1hex(lua_State *L) {
  if (lua_gettop(L) != 1) return raise_error(L, "wrong number of arguments");
  size_t length;
  char hex[41];
  const char *text = lua_tolstring(L, 1, &length);
  sha1((const unsigned char *)text, text ? length : 0, hex);
  lua_pushstring(L, hex);
  return 1;
}

/* Returns 1 if the only argument is a string. Otherwise it pushes an error and returns 0. */
static int check_string_argument(lua_State *L) {
  if (lua_gettop(L) == 1 && lua_type(L, 1) == LUA_TSTRING) return 1;
  push_error(L, "wrong number or type of arguments", 33);
  return 0;
}
static int redis_error_reply(lua_State *L) {
  if (!check_string_argument(L)) return 1;
  if (lua_tostring(L, 1)[0] != '-') { lua_pushliteral(L, "-"); lua_insert(L, 1); lua_concat(L, 2); }
  const char *text = lua_tostring(L, 1);
  return push_error(L, text, strlen(text));
}
static int redis_status_reply(lua_State *L) {
  if (!check_string_argument(L)) return 1;
  lua_createtable(L, 0, 1);
  lua_pushvalue(L, 1);
  lua_setfield(L, -2, "ok");
  return 1;
}

static int redis_setresp(lua_State *L) {
  if (lua_gettop(L) != 1) return raise_error(L, "redis.setresp() requires one argument.");
  int version = (int)lua_tonumber(L, 1);
  if (version != 2 && version != 3) return raise_error(L, "RESP version must be 2 or 3.");
  script_resp = version;
  return 0;
}
static int redis_set_repl(lua_State *L) { /* Has no effect, because every replica runs the whole script. */
  if (lua_gettop(L) != 1) return raise_error(L, "redis.set_repl() requires two arguments.");
  if ((int)lua_tonumber(L, 1) & ~3)
    return raise_error(L, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
  return 0;
}

static int redis_log(lua_State *L) {
  int count = lua_gettop(L);
  if (count < 2) return raise_error(L, "redis.log() requires two arguments or more.");
  if (!lua_isnumber(L, 1)) return raise_error(L, "First argument must be a number (log level).");
  int level = (int)lua_tonumber(L, 1);
  if (level < 0 || level > 3) return raise_error(L, "Invalid debug level.");
  request.length = 0;
  for (int i = 2; i <= count; i++) {
    size_t length;
    const char *text = lua_tolstring(L, i, &length);
    if (i > 2 && text) buffer_put(&request, " ", 1);
    if (text) buffer_put(&request, text, length);
  }
  host_log(level, request.at, (int)request.length);
  return 0;
}

static int return_true(lua_State *L) { lua_pushboolean(L, 1); return 1; }
static int return_false(lua_State *L) { lua_pushboolean(L, 0); return 1; }
static int return_nothing(lua_State *L) { (void)L; return 0; }

/* The drand48 generator, which Redis also uses. */
static uint64_t random_state;
void random_seed(uint32_t seed) { random_state = (uint64_t)seed << 16 | 0x330E; }
static int math_random(lua_State *L) {
  random_state = (random_state * 0x5DEECE66DULL + 0xB) & 0xFFFFFFFFFFFFULL;
  double r = (double)((int32_t)(random_state >> 17) % 2147483647) / 2147483647.0;
  int low = 1, high;
  switch (lua_gettop(L)) {
    case 0: lua_pushnumber(L, r); return 1;
    case 1: high = luaL_checkint(L, 1); break;
    case 2: low = luaL_checkint(L, 1); high = luaL_checkint(L, 2); break;
    default: return luaL_error(L, "wrong number of arguments");
  }
  luaL_argcheck(L, low <= high, lua_gettop(L), "interval is empty");
  lua_pushnumber(L, floor(r * ((double)high - low + 1)) + low);
  return 1;
}
static int math_randomseed(lua_State *L) { random_seed((uint32_t)luaL_checkint(L, 1)); return 0; }

/* Like Lua's pcall, but it returns the text of an error table, which scripts for older Redis versions expect. */
static int lua_pcall_with_text(lua_State *L) {
  if (!lua_gettop(L)) { /* Redis returns this for pcall() without arguments. */
    lua_pushboolean(L, 0);
    lua_pushliteral(L, "attempt to call a boolean value");
    return 2;
  }
  int failed = lua_pcall(L, lua_gettop(L) - 1, LUA_MULTRET, 0);
  if (failed && lua_istable(L, -1)) {
    lua_getfield(L, -1, "err");
    if (lua_isstring(L, -1)) lua_replace(L, -2); else lua_pop(L, 1);
  }
  lua_pushboolean(L, !failed);
  lua_insert(L, 1);
  return lua_gettop(L);
}

void open_redis(lua_State *L) {
  static const luaL_Reg functions[] = { { "call", redis_call }, { "pcall", redis_pcall }, { "sha1hex", redis_sha1hex },
    { "error_reply", redis_error_reply }, { "status_reply", redis_status_reply }, { "setresp", redis_setresp },
    { "log", redis_log }, { "acl_check_cmd", redis_acl_check_cmd }, { "set_repl", redis_set_repl },
    { "replicate_commands", return_true }, { "breakpoint", return_false }, { "debug", return_nothing }, { 0, 0 } };
  static const struct { const char *name; int value; } numbers[] = { { "LOG_DEBUG", 0 }, { "LOG_VERBOSE", 1 },
    { "LOG_NOTICE", 2 }, { "LOG_WARNING", 3 }, { "REPL_NONE", 0 }, { "REPL_AOF", 1 }, { "REPL_SLAVE", 2 },
    { "REPL_REPLICA", 2 }, { "REPL_ALL", 3 }, { "REDIS_VERSION_NUM", 0x070200 }, { "VALKEY_VERSION_NUM", 0x090000 } };
  lua_newtable(L);
  luaL_register(L, NULL, functions);
  for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
    lua_pushinteger(L, numbers[i].value);
    lua_setfield(L, -2, numbers[i].name);
  }
  lua_pushliteral(L, "7.2.0"); lua_setfield(L, -2, "REDIS_VERSION");
  lua_pushliteral(L, "9.0.0"); lua_setfield(L, -2, "VALKEY_VERSION");
  lua_pushliteral(L, "sherd"); lua_setfield(L, -2, "SERVER_NAME");
  lua_pushvalue(L, -1);
  lua_setglobal(L, "redis");
  lua_setglobal(L, "server");
  lua_register(L, "pcall", lua_pcall_with_text);
  lua_getglobal(L, "math");
  lua_pushcfunction(L, math_random); lua_setfield(L, -2, "random");
  lua_pushcfunction(L, math_randomseed); lua_setfield(L, -2, "randomseed");
  lua_pop(L, 1);
}
