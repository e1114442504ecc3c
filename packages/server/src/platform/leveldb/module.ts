import { readFileSync } from "node:fs";

let module: WebAssembly.Module | undefined;

/** LevelDB, compiled once for all engines of the process. */
export function levelModule(): WebAssembly.Module {
  module ??= new WebAssembly.Module(readFileSync(new URL("../../../wasm/leveldb.wasm", import.meta.url)));
  return module;
}
