/**
 * Lua scripts and functions, in Redis' own Lua compiled to WebAssembly (docs/inside/scripts.md). Every replica runs
 * each script. `packages/lua` has the sources of the WebAssembly module, and `commands/families/scripting/scripting.ts`
 * declares the commands.
 *
 * A script passes through `ShardScripts` (one per shard), `LuaRuntime` (which caches compiled scripts) and
 * `LuaInstance` (the WebAssembly instance). Its `redis.call` requests go to `RedisCalls`.
 *
 * Invariants
 * - A run of a script is a deterministic function of the script, its arguments, the rows and the log entry. Every run
 *   starts from the same memory image, a copy of Lua's memory from just after the compilation. It takes its time and
 *   its random seed from the entry, and stops at the same instruction on every replica.
 * - A run is atomic. Its writes are committed when it finishes. A run that is aborted, or that needs a row that is not
 *   in memory, has no effect.
 * - The sources of a shard's scripts and function libraries are replicated state. The memory images are only a cache.
 *
 * This folder knows nothing about log entries. The state machine decides which node publishes and logs on behalf of a
 * script.
 */

export { LuaInstance } from "./instance.ts";
export {
  applyLibraryUpdate,
  type LibraryUpdate,
  libraryUpdateTo,
  readLibraryUpdate,
  type VersionedLibraries,
  writeLibraryUpdate,
} from "./library-format.ts";
export { LOADED_SCRIPTS_MAX, SCRIPT_TEXTS_BYTES_MAX } from "./limits.ts";
export { LuaRuntimes } from "./lua-runtimes.ts";
export type { ScriptEffect, ShardMessage } from "./redis-calls.ts";
export { RedisCalls } from "./redis-calls.ts";
export { ScriptClock } from "./script-clock.ts";
export { NOSCRIPT_ERROR, type ScriptDependencies, type ScriptProgress, ShardScripts } from "./shard-scripts.ts";
export { StoredLibraries } from "./stored-libraries.ts";
export { mergeByRecency, type ScriptSources, ScriptTexts } from "./texts.ts";
