/**
 * Thrown when an internal invariant does not hold. The process must exit, because continuing could lose or corrupt
 * data.
 */
export class InvariantViolation extends Error {
  override readonly name = "InvariantViolation";
}

/** Assertions stay enabled in production. `message` states the condition that must hold, not the failure. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new InvariantViolation(`invariant violated: ${message}`);
}

/** Marks a branch that the type system rules out. */
export function unreachable(value: never): never {
  throw new InvariantViolation(`unreachable: ${JSON.stringify(value)}`);
}

const fatalErrors: WeakSet<object> = new WeakSet();

/** Marks an exception that has interrupted a change of the store, so that no caller turns it into an error reply. */
export function markFatal(error: unknown): void {
  if (error instanceof Error) fatalErrors.add(error);
}

export const isMarkedFatal = (error: unknown): boolean => error instanceof Error && fatalErrors.has(error);
