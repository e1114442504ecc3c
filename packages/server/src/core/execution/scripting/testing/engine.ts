import { readFileSync } from "node:fs";
import { latin1 } from "../../../base/index.ts";
import { ScriptEngine } from "../index.ts";

/** All tests of a file share one engine, because an instance reserves 64 MiB. */
export const testEngine: ScriptEngine = new ScriptEngine(
  () => readFileSync(new URL("../../../../../wasm/lua.wasm", import.meta.url)),
  latin1,
);
