import { createRequire } from "node:module";

/** The part of `node:ffi` that is used here. Node has it from version 26 on. */
interface Ffi {
  dlopen(
    library: string,
    functions: Readonly<Record<string, { readonly arguments: readonly string[]; readonly return: string }>>,
  ): { readonly functions: { malloc_trim(padBytes: bigint): number } };
}

/**
 * Returns a function that makes glibc give back the free pages inside its heaps, which no setting does. It takes a few
 * milliseconds. The result is undefined with another C library, or if Node cannot call C functions.
 */
export function loadMallocTrim(): (() => void) | undefined {
  // The module is experimental, and its warning would be the node's only output on standard error.
  const { emitWarning } = process;
  process.emitWarning = () => {};
  try {
    const ffi = createRequire(import.meta.url)("node:ffi") as Ffi;
    const { functions } = ffi.dlopen("libc.so.6", { malloc_trim: { arguments: ["u64"], return: "i32" } });
    const trim = (): void => void functions.malloc_trim(0n);
    // A later Node may read the signature differently, and must fail here.
    trim();
    return trim;
  } catch {
    return undefined;
  } finally {
    process.emitWarning = emitWarning;
  }
}
