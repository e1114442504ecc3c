// Loaded before a node. V8 tells only of the first buffer that is detached in a thread: if it tells of this one, none was before.
import { setFlagsFromString } from "node:v8";

process.on("exit", () => {
  setFlagsFromString("--trace-protector-invalidation");
  const buffer = new ArrayBuffer(8);
  structuredClone(buffer, { transfer: [buffer] });
});
