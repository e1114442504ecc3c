import { type ErrorCode, InvariantViolation, SherdError } from "sherd/core/base";
import type { Violation } from "../world/index.ts";
import type { Invariant } from "./invariants.ts";

/**
 * How a bug shows: a checker reports an invariant, an assertion of core fails with a message that contains the text, or
 * a node ends with the error.
 */
export type Expectation = Invariant | { readonly assertion: string } | { readonly error: ErrorCode | "ShortInput" };

/** Hooks that no longer fit the code that they wrap cause such errors, which a node may wrap in one of its own. */
const isProgrammingError = (error: unknown): boolean =>
  [TypeError, ReferenceError, RangeError, SyntaxError].some((kind) => error instanceof kind) ||
  (error instanceof Error && isProgrammingError(error.cause));

function matches({ invariant, cause }: Violation, expected: Expectation): boolean {
  if (typeof expected === "string") return invariant === expected;
  if ("assertion" in expected) return cause instanceof InvariantViolation && cause.message.includes(expected.assertion);
  return cause instanceof Error && (cause instanceof SherdError ? cause.code : cause.name) === expected.error;
}

export const isExpected = (violation: Violation, expected: Expectation | readonly Expectation[]): boolean =>
  !isProgrammingError(violation) && [expected].flat().some((one) => matches(violation, one));
