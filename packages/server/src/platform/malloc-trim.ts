import { createRequire, isBuiltin } from "node:module";
import { systemFileText } from "./system-file.ts";

/** The part of `node:ffi` that is used here. Node has it from version 26 on. */
interface Ffi {
  dlopen(
    library: string,
    functions: Readonly<Record<string, { readonly arguments: readonly string[]; readonly return: string }>>,
  ): { readonly functions: { malloc_trim(padBytes: bigint): number } };
}

const MAPPINGS = "/proc/self/maps";
const GLIBC = "libc.so.6";

/** Before glibc 2.34, the library's file has the version in its name. */
const usesGlibc = (): boolean => /\/libc(\.so\.6|-2\.\d+\.so)\b/.test(systemFileText(MAPPINGS));

/**
 * Returns a function that makes glibc give back the free pages inside its heaps, which no setting does. It takes a few
 * milliseconds. The result is undefined with another C library, or if Node cannot call C functions. Any other
 * failure also calls `onFailed`.
 */
export function loadMallocTrim(onFailed: (error: Error) => void): (() => void) | undefined {
  if (!isBuiltin("node:ffi") || !usesGlibc()) return undefined;
  // The module is experimental, and its warning would be the node's only output on standard error.
  const { emitWarning } = process;
  process.emitWarning = () => {};
  try {
    const ffi = createRequire(import.meta.url)("node:ffi") as Ffi;
    const { functions } = ffi.dlopen(GLIBC, { malloc_trim: { arguments: ["u64"], return: "i32" } });
    const trim = (): void => void functions.malloc_trim(0n);
    // A later Node may read the signature differently, and must fail here.
    trim();
    return trim;
  } catch (error) {
    onFailed(error as Error);
    return undefined;
  } finally {
    process.emitWarning = emitWarning;
  }
}
