import { type Level, rulesAt } from "../../base/index.ts";
import { LUA_OF_LEVEL_2, LUA_OF_LEVEL_3, type LuaBuild } from "./limits.ts";
import { LuaRuntime } from "./runtime.ts";

/**
 * The Lua runtimes that all shards of a node share. A script can observe which build of Lua runs it, so each format
 * level has its own.
 */
export class LuaRuntimes {
  readonly #level2: LuaRuntime;
  readonly #level3: LuaRuntime;

  /**
   * `readModule` returns the bytes of a file in `packages/server/wasm`, and is called when the first script needs it.
   *
   * `limits` overrides the limits of both builds, and must be the same on all replicas. The simulator and the tests
   * lower the limits, because endless loops would otherwise take most of their time.
   */
  constructor(
    readModule: (file: string) => Uint8Array,
    latin1: (bytes: Uint8Array) => string,
    limits: Partial<Omit<LuaBuild, "file">> = {},
  ) {
    this.#level2 = new LuaRuntime(readModule, latin1, { ...LUA_OF_LEVEL_2, ...limits });
    this.#level3 = new LuaRuntime(readModule, latin1, { ...LUA_OF_LEVEL_3, ...limits });
  }

  /** Makes the next script run in a new instance. No script may be running. */
  discardInstances(): void {
    this.#level2.discardInstance();
    this.#level3.discardInstance();
  }

  at(level: Level): LuaRuntime {
    return rulesAt(level).usesSecondLuaBuild ? this.#level3 : this.#level2;
  }
}
