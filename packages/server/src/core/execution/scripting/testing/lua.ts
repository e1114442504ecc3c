import { readFileSync } from "node:fs";
import { latin1 } from "../../../base/index.ts";
import { LuaRuntimes } from "../index.ts";
import { LUA_OF_LEVEL_2 } from "../limits.ts";

export const readModule = (file: string): Uint8Array =>
  readFileSync(new URL(`../../../../../wasm/${file}`, import.meta.url));

/** All tests of a file share these runtimes. They have the low limits of format level 2, which tests reach quickly. */
export const testLua: LuaRuntimes = new LuaRuntimes(readModule, latin1, {
  instructionsMax: LUA_OF_LEVEL_2.instructionsMax,
  memoryBytesMax: LUA_OF_LEVEL_2.memoryBytesMax,
});
