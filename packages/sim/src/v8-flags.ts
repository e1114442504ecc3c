/** Other versions of Node may lack these flags, and refuse to start with them. */
const onNode26 = (...flags: string[]): string[] => (process.versions.node.startsWith("26.") ? flags : []);

/**
 * The V8 flags for processes that run unit tests. They allocate many short-lived objects, and every core has one such
 * process, so the garbage collector gains from a large young generation, and not from more threads.
 */
export const TEST_V8_FLAGS: readonly string[] = [
  "--min-semi-space-size=32",
  "--max-semi-space-size=64",
  "--single-threaded-gc",
  // The next simulation needs the same code again.
  "--no-flush-bytecode",
  // Every simulated node allocates WebAssembly memories, and V8 would run a full collection for each 64 MiB of them.
  ...onNode26("--external-memory-accounted-in-global-limit", "--initial-old-space-size=512"),
];

/**
 * The V8 flags for processes that run only simulations. Their WebAssembly memories are large but hardly touched, and V8
 * collects garbage all the time once they reach its limit, so that is raised. Unit tests keep the limit, because some
 * would otherwise pile up many gigabytes of real garbage.
 */
export const V8_FLAGS: readonly string[] = [
  ...TEST_V8_FLAGS,
  ...onNode26("--external-memory-max-growing-factor=1.15", "--max-old-space-size=131072"),
];
