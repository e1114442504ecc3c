/**
 * script: Lua scripts and functions, with Redis' own Lua. Every replica runs each script. `packages/lua` has the sources of the
 * WebAssembly module, and `commands/scripting.ts` declares the commands.
 *
 * Invariants
 * - A run is a deterministic function of the script, its arguments, the rows and the log entry. Every run starts from
 *   the same memory image, takes its time and random seed from the entry, and stops at the same instruction on every
 *   replica.
 * - A run is atomic. Its writes are committed when it finishes. A run that is aborted, or that needs a row that is not
 *   in memory, has no effect.
 * - The scripts and function libraries that a shard knows are replicated state. The engine's images are only a cache.
 *
 * This folder knows nothing about log entries. The state machine decides which node publishes and logs on behalf of a
 * script.
 */

export {
  applyLibraryUpdate,
  type LibraryUpdate,
  libraryUpdateTo,
  NEVER_LOADED,
  readLibraryUpdate,
  type VersionedLibraries,
  writeLibraryUpdate,
} from "./library-format.ts";
export { LuaRuntimes } from "./lua-runtimes.ts";
export type { ScriptEffect } from "./redis-calls.ts";
export { NO_SCRIPT, type ScriptDependencies, type ScriptProgress, ShardScripts } from "./shard-scripts.ts";
export { StoredLibraries } from "./stored-libraries.ts";
export { type ScriptSources, ScriptTexts } from "./texts.ts";
