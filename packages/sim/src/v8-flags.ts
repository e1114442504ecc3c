/**
 * Every simulated node allocates WebAssembly memories, and V8 would run a full garbage collection for each 64 MiB of them.
 * Other versions of Node may lack the first flag, and refuse to start with it.
 */
const FEWER_FULL_COLLECTIONS = process.versions.node.startsWith("26.")
  ? ["--external-memory-accounted-in-global-limit", "--initial-old-space-size=512"]
  : [];

/**
 * The V8 flags for processes that run simulations or unit tests. They allocate many short-lived objects, and every core
 * has one such process, so the garbage collector gains from a large young generation, and not from more threads.
 */
export const V8_FLAGS: readonly string[] = [
  "--min-semi-space-size=32",
  "--max-semi-space-size=64",
  "--single-threaded-gc",
  // The next simulation needs the same code again.
  "--no-flush-bytecode",
  ...FEWER_FULL_COLLECTIONS,
];
