import type { Lz4 } from "../../core/env/index.ts";
import type { Exports } from "./exports.ts";
import { levelModule } from "./module.ts";

/** An instance of LevelDB's module without a database. It is created at the first use, and keeps its buffers. */
let instance: Exports | undefined;

function instantiate(): Exports {
  const refuse = (name: string) => (): never => {
    throw new Error(`the LZ4 codec has called "${name}" of its host`);
  };
  const host = new Proxy({}, { get: (_target, name: string) => refuse(name) });
  const created = new WebAssembly.Instance(levelModule(), { host }).exports as unknown as Exports;
  created.__wasm_call_ctors();
  return created;
}

function convert(direction: "compress" | "decompress", bytes: Uint8Array, bytesMax: number): Uint8Array | undefined {
  instance ??= instantiate();
  const at = instance.reserveInput(bytes.length);
  new Uint8Array(instance.memory.buffer).set(bytes, at);
  const length = instance[direction](bytesMax);
  return length > 0 ? new Uint8Array(instance.memory.buffer, instance.output(), length).slice() : undefined;
}

export const lz4: Lz4 = {
  compress: (bytes, bytesMax) => convert("compress", bytes, bytesMax),
  decompress: (bytes, bytesMax) => convert("decompress", bytes, bytesMax),
};
