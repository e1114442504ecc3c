/**
 * Every simulated node allocates WebAssembly memories, and V8 would run a full garbage collection for each 64 MiB of them.
 * With these flags, they count toward the limit of the heap instead. That limit must be far away, because the memories are
 * large although few of their pages are touched, and V8 collects garbage all the time once it is reached.
 * Other versions of Node may lack these flags, and refuse to start with them.
 */
const FEWER_FULL_COLLECTIONS = process.versions.node.startsWith("26.")
  ? [
      "--external-memory-accounted-in-global-limit",
      "--external-memory-max-growing-factor=1.15",
      "--initial-old-space-size=512",
      "--max-old-space-size=131072",
    ]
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
