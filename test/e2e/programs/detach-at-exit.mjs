// Loaded before a node. V8 reports only a thread's first detached buffer, so reporting this one proves that there was
// no earlier one.
import { setFlagsFromString } from "node:v8";

process.on("exit", () => {
  setFlagsFromString("--trace-protector-invalidation");
  const buffer = new ArrayBuffer(8);
  structuredClone(buffer, { transfer: [buffer] });
});
