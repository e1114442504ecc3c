/**
 * The V8 flags for processes that run simulations or unit tests. They allocate many short-lived objects, and every core
 * has one such process, so the garbage collector gains from a large young generation, and not from more threads.
 */
export const V8_FLAGS: readonly string[] = [
  "--min-semi-space-size=32",
  "--max-semi-space-size=64",
  "--single-threaded-gc",
];
